"""A table of all flags of etcd 3.3 to 3.7: how each affects a change of addresses, and which versions have it.

The names come from every tag from v3.3.0 to v3.7.3: from etcdmain/config.go, and since 3.6 also from AddFlags in
embed/config.go. A minor version has a flag if one of its patch releases has it.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

# rewritten  the flag contains addresses that the change replaces
# honoured   the tool reads the flag and follows it
# harmless   the flag does not affect the change
# noted      the flag causes a note
# refused    the flag causes an error
FlagKind = Literal["rewritten", "honoured", "harmless", "noted", "refused"]

# The minor versions of etcd 3 that the table covers.
MINORS = (3, 4, 5, 6, 7)
REWRITTEN = (
    "name listen-peer-urls listen-client-urls listen-metrics-urls initial-advertise-peer-urls advertise-client-urls"
    " initial-cluster listen-client-http-urls"
)
HONOURED = (
    "data-dir wal-dir quota-backend-bytes cert-file key-file client-cert-auth trusted-ca-file peer-cert-file"
    " peer-key-file peer-client-cert-auth peer-trusted-ca-file peer-cert-allowed-cn peer-cert-allowed-hostname"
    " peer-crl-file client-crl-file client-cert-allowed-hostname initial-cluster-state initial-cluster-token"
)
HARMLESS = (
    "snapshot-count heartbeat-interval election-timeout initial-election-tick-advance enable-v2 max-snapshots max-wals"
    " cors host-whitelist auto-compaction-retention auto-compaction-mode enable-pprof metrics max-txn-ops"
    " max-request-bytes grpc-keepalive-min-time grpc-keepalive-interval grpc-keepalive-timeout pre-vote"
    " strict-reconfig-check auth-token bcrypt-cost auth-token-ttl cipher-suites tls-min-version tls-max-version"
    " backend-bbolt-freelist-type backend-batch-interval backend-batch-limit max-concurrent-streams socket-reuse-port"
    " socket-reuse-address enable-grpc-gateway raft-read-timeout raft-write-timeout logger log-level log-format"
    " log-output log-outputs log-package-levels log-rotation-config-json enable-log-rotation debug proxy"
    " proxy-failure-wait proxy-refresh-interval proxy-dial-timeout proxy-write-timeout proxy-read-timeout"
    " v2-deprecation self-signed-cert-validity feature-gates max-learners version help unsafe-no-fsync"
    " next-cluster-version-compatible"
)

# Flags of etcd 0.x, which are accepted and have no effect.
IGNORED = (
    "cluster-active-size cluster-remove-delay cluster-sync-interval config force max-result-buffer max-retry-attempts"
    " peer-election-timeout peer-heartbeat-interval retry-interval snapshot test.coverprofile test.outputdir v vv"
)
# etcd 3.6 has these flags without the prefix `experimental-`. etcd 3.7 no longer accepts the prefix.
ONCE_EXPERIMENTAL = (
    "corrupt-check-time compact-hash-check-time compaction-batch-limit compaction-sleep-interval"
    " watch-progress-notify-interval warning-apply-duration warning-unary-request-duration"
    " bootstrap-defrag-threshold-megabytes memory-mlock snapshot-catchup-entries downgrade-check-time"
    " enable-distributed-tracing distributed-tracing-address distributed-tracing-service-name"
    " distributed-tracing-instance-id distributed-tracing-sampling-rate peer-skip-client-san-verification"
)

# Experimental flags that etcd 3.6 turned into values of --feature-gates.
FEATURE_GATES = {
    "experimental-initial-corrupt-check": "InitialCorruptCheck",
    "experimental-compact-hash-check-enabled": "CompactHashCheck",
    "experimental-enable-lease-checkpoint": "LeaseCheckpoint",
    "experimental-enable-lease-checkpoint-persist": "LeaseCheckpointPersist",
    "experimental-stop-grpc-service-on-defrag": "StopGRPCServiceOnDefrag",
    "experimental-txn-mode-write-with-shared-buffer": "TxnModeWriteWithSharedBuffer",
}

OTHER_EXPERIMENTAL = "experimental-enable-v2v3 experimental-backend-bbolt-freelist-type"
DISCOVERY_REASON = "discovery finds the members at the first start, but the plan needs an explicit list"
DISCOVERY_OPTIONS = (
    "discovery-cacert discovery-cert discovery-dial-timeout discovery-insecure-skip-tls-verify"
    " discovery-insecure-transport discovery-keepalive-time discovery-keepalive-timeout discovery-key"
    " discovery-password discovery-request-timeout discovery-user"
)
AUTO_TLS_REASON = "etcd generates its own certificates, so no address can be added to them and no CA can verify them"
REFUSED = {
    "force-new-cluster": "it removes all other members each time etcd starts",
    "config-file": "it makes etcd ignore all other flags, so the manifest does not show its configuration",
    "discovery": DISCOVERY_REASON,
    "discovery-srv": "the members are listed in DNS, so their addresses must be changed there",
    "discovery-srv-name": "the members are listed in DNS, so their addresses must be changed there",
    "discovery-fallback": DISCOVERY_REASON,
    "discovery-proxy": DISCOVERY_REASON,
    "discovery-token": DISCOVERY_REASON,
    "discovery-endpoints": DISCOVERY_REASON,
    **dict.fromkeys(DISCOVERY_OPTIONS.split(), "it is used with --discovery-endpoints, which is not supported"),
    "auto-tls": AUTO_TLS_REASON,
    "peer-auto-tls": AUTO_TLS_REASON,
    "peer-client-cert-file": "peers of etcd 3.5 and later authenticate with it, but the runbook uses --peer-cert-file",
    "peer-client-key-file": "it is used with --peer-client-cert-file, which is not supported",
    "client-cert-file": "the runbook uses the server certificate (--cert-file) instead",
    "client-key-file": "it is used with --client-cert-file, which is not supported",
    "ca-file": "it is the old name of --trusted-ca-file, and the runbook reads only the new name",
    "peer-ca-file": "it is the old name of --peer-trusted-ca-file, and the runbook reads only the new name",
}

SKIPPED_SAN_REASON = (
    "etcd does not compare a peer's address with its certificate, so it does not detect a wrong source address"
)
# The first and last minor version of the flags that not every version has.
VERSION_RANGES = {
    (3, 3): "ca-file peer-ca-file",
    (3, 4): "debug log-output log-package-levels",
    (3, 5): (
        "enable-v2 experimental-enable-v2v3 proxy proxy-dial-timeout proxy-failure-wait proxy-read-timeout"
        " proxy-refresh-interval proxy-write-timeout"
    ),
    (3, 6): (
        "discovery discovery-proxy experimental-corrupt-check-time experimental-initial-corrupt-check"
        " experimental-peer-skip-client-san-verification"
    ),
    (4, 4): "experimental-backend-bbolt-freelist-type next-cluster-version-compatible",
    (4, 6): (
        "experimental-compaction-batch-limit experimental-enable-lease-checkpoint"
        " experimental-enable-lease-checkpoint-persist experimental-warning-apply-duration"
        " experimental-watch-progress-notify-interval"
    ),
    (4, 7): (
        "backend-batch-interval backend-batch-limit bcrypt-cost client-cert-allowed-hostname discovery-srv-name"
        " enable-grpc-gateway host-whitelist listen-client-http-urls log-level log-outputs logger"
        " max-concurrent-streams"
        " peer-cert-allowed-hostname pre-vote tls-max-version tls-min-version unsafe-no-fsync"
    ),
    (5, 6): (
        "experimental-bootstrap-defrag-threshold-megabytes experimental-compact-hash-check-enabled"
        " experimental-compact-hash-check-time experimental-compaction-sleep-interval"
        " experimental-distributed-tracing-address experimental-distributed-tracing-instance-id"
        " experimental-distributed-tracing-sampling-rate experimental-distributed-tracing-service-name"
        " experimental-downgrade-check-time experimental-enable-distributed-tracing experimental-memory-mlock"
        " experimental-snapshot-catchup-entries experimental-stop-grpc-service-on-defrag"
        " experimental-txn-mode-write-with-shared-buffer"
    ),
    (5, 7): (
        "backend-bbolt-freelist-type client-cert-file client-key-file enable-log-rotation log-rotation-config-json"
        " peer-client-cert-file peer-client-key-file raft-read-timeout raft-write-timeout self-signed-cert-validity"
        " socket-reuse-address socket-reuse-port v2-deprecation"
    ),
    (6, 6): "experimental-warning-unary-request-duration",
    (6, 7): (
        "discovery-endpoints discovery-token feature-gates log-format max-learners"
        f" {DISCOVERY_OPTIONS} {ONCE_EXPERIMENTAL}"
    ),
}


@dataclass(frozen=True)
class EtcdFlag:
    """One flag, named without dashes.

    `why` explains a refused or noted flag. `first` and `last` are the first and last minor version that have it.
    """

    name: str
    kind: FlagKind
    why: str = ""
    first: int = MINORS[0]
    last: int = MINORS[-1]


def _build_table() -> dict[str, EtcdFlag]:
    formerly_experimental = ONCE_EXPERIMENTAL.split()
    kinds: dict[str, tuple[FlagKind, str]] = {name: ("rewritten", "") for name in REWRITTEN.split()}
    kinds |= {name: ("honoured", "") for name in HONOURED.split()}
    kinds |= {
        name: ("harmless", "")
        for name in (*HARMLESS.split(), *IGNORED.split(), *OTHER_EXPERIMENTAL.split(), *FEATURE_GATES)
    }
    kinds |= {f"{prefix}{name}": ("harmless", "") for name in formerly_experimental for prefix in ("", "experimental-")}
    kinds |= {
        f"{prefix}peer-skip-client-san-verification": ("noted", SKIPPED_SAN_REASON) for prefix in ("", "experimental-")
    }
    kinds |= {name: ("refused", why) for name, why in REFUSED.items()}
    versions = {name: minors for minors, names in VERSION_RANGES.items() for name in names.split()}
    return {
        name: EtcdFlag(name, kind, why, *versions.get(name, (MINORS[0], MINORS[-1])))
        for name, (kind, why) in kinds.items()
    }


TABLE = _build_table()


def look_up_flag(name: str) -> EtcdFlag | None:
    """Return the flag with this name (without dashes), or None if no etcd from 3.3 to 3.7 has it."""
    return TABLE.get(name)


def explain_missing_flag(name: str, minor: str) -> str:
    """Return why an etcd version such as "3.7" does not have this flag, or an empty string if it does.

    The result is also empty for a flag or a version that the table does not cover.
    """
    flag = TABLE.get(name)
    number = int(minor.removeprefix("3.") or 0) if minor.startswith("3.") else 0
    if not flag or number not in MINORS or flag.first <= number <= flag.last:
        return ""
    if number < flag.first:
        return f"the flag was added in etcd 3.{flag.first}"
    return f"the flag was removed after etcd 3.{flag.last}"


def replacement_of(name: str, minor: str) -> str:
    """Return what this etcd version has instead of a removed `experimental-` flag, or an empty string."""
    stable_name = name.removeprefix("experimental-")
    if name in FEATURE_GATES and not explain_missing_flag("feature-gates", minor):
        return f"--feature-gates={FEATURE_GATES[name]}=true"
    return (
        f"--{stable_name}"
        if stable_name != name and stable_name in TABLE and not explain_missing_flag(stable_name, minor)
        else ""
    )
