"""The record of a rehearsal, from which run.json and the reports are written."""

from __future__ import annotations

import platform
import subprocess
from datetime import datetime
from itertools import pairwise

from etcd_renumber import __version__
from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.run import LoadRecord, MappedMember, Run
from etcd_renumber.rehearsal.binaries.etcd_choice import EtcdChoice
from etcd_renumber.rehearsal.lab.load import WriteLoad
from etcd_renumber.rehearsal.limitations import describe_simulation
from etcd_renumber.rehearsal.options import Options, format_options
from etcd_renumber.rehearsal.runner import PlanOutcome

# The record names at most this many lost keys, and this many stale reads.
MAX_EXAMPLES = 20
# Writes are counted per time interval ("bin"). A long run gets wider bins instead of more of them.
MIN_BIN_SECONDS = 0.25
MAX_BINS = 480


def build_run(outcome: PlanOutcome, options: Options, etcd: EtcdChoice, began: datetime) -> Run:
    """Return the record of a finished rehearsal."""
    runner = outcome.runner
    change = runner.driver.change
    mapping = change.cluster.mapping
    return Run(
        kind="rehearsal",
        cluster=mapping.cluster,
        change=mapping.change,
        method=mapping.method,
        digest=change.digest,
        folder_sha256=sha256((runner.driver.folder / SHA256SUMS).read_bytes()),
        began=began.strftime("%Y-%m-%dT%H:%M:%SZ"),
        seconds=round(runner.writer.stopped - runner.start_time, 3),
        faults=outcome.faults,
        versions=_versions(etcd),
        assumed=describe_simulation(change, options.snapshot),
        options=format_options(options),
        members=tuple(
            MappedMember(member.name, str(member.old), str(member.new), member.stays) for member in mapping.members
        ),
        lines=tuple(runner.results),
        load=_summarize_load(runner.writer, options.writers, runner.start_time, outcome.lost_keys),
        before=outcome.before.members,
        after=outcome.after.members,
        cluster_ids=(outcome.before.cluster_id, outcome.after.cluster_id),
        terms=(outcome.before.raft_term, outcome.after.raft_term),
    )


def _summarize_load(writer: WriteLoad, writer_count: int, start_time: float, lost_keys: tuple[str, ...]) -> LoadRecord:
    """Count the writes and reads, and find the longest time without an acknowledged write."""
    seconds = writer.stopped - start_time
    write_times = sorted(at - start_time for _, at in writer.acked)

    bin_seconds = max(MIN_BIN_SECONDS, round(seconds / MAX_BINS, 2))
    writes_per_bin = [0] * (int(seconds / bin_seconds) + 1)
    for at in write_times:
        index = min(max(int(at / bin_seconds), 0), len(writes_per_bin) - 1)
        writes_per_bin[index] += 1

    gap, gap_start = max((end - start, start) for start, end in pairwise([0.0, *write_times, seconds]))
    return LoadRecord(
        writers=writer_count,
        acked=len(writer.acked),
        failed=len(writer.failed),
        refused=len(writer.refused),
        lost=lost_keys[:MAX_EXAMPLES],
        lost_count=len(lost_keys),
        gap=round(gap, 3),
        gap_at=round(gap_start, 3),
        bin=bin_seconds,
        rate=tuple(writes_per_bin),
        read=writer.read,
        unread=writer.unread,
        back=tuple(description for _, description in writer.stale_reads[:MAX_EXAMPLES]),
    )


def _versions(etcd: EtcdChoice) -> dict[str, str]:
    openssl = subprocess.run(["openssl", "version"], capture_output=True, text=True, check=False).stdout.split()
    return {
        "etcd": f"{etcd.version}: {etcd.reason}",
        "etcd-renumber": __version__,
        "kernel": platform.release(),
        "openssl": openssl[1] if len(openssl) > 1 else "unknown",
    }
