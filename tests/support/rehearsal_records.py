"""Sample records of rehearsals, for tests of reports that need no test cluster."""

from dataclasses import replace

from etcd_renumber.model.control_plane_run import ControlPlane, ControlPlaneHost, Lease
from etcd_renumber.model.run import LoadRecord, MappedMember, RegisteredMember, Run, StepRecord
from harness.scenario import hosts

NAMES = ("master1", "master2", "master3")
LOAD = LoadRecord(
    writers=4, acked=2400, failed=1, refused=7, lost=(), lost_count=0, gap=0.42, gap_at=21.0, bin=0.25,
    rate=tuple(15 for _ in range(160)), read=380, unread=1, back=(),
)  # fmt: skip


def registered_members(side: str) -> tuple[RegisteredMember, ...]:
    return tuple(
        RegisteredMember(m.name, f"a{n}", f"https://{getattr(m, side)}:2380", "") for n, m in enumerate(hosts(3))
    )


def sample_run(**changes: object) -> Run:
    """Return a successful rehearsal of 40 seconds: a preflight, a new address and a move on each of three hosts."""
    steps = []
    for n, name in enumerate(NAMES):
        steps.append(StepRecord(n + 1, name, "phase", "preflight", at=n * 2.0, seconds=2.0, acked=30, term=2))
        steps.append(StepRecord(n + 4, name, "address", "add", at=6.0 + n, seconds=0.2, acked=60))
        steps.append(
            StepRecord(n + 7, name, "phase", "move", at=10.0 + n * 10, seconds=9.0, gap=0.42, acked=90, term=3)
        )
    run = Run(
        kind="rehearsal", cluster="prod", change="CHG-1", method="rolling", digest="0123456789ab",
        folder_sha256="ab" * 32,
        began="2030-01-02T03:04:05Z", seconds=40.0, faults=(), versions={"etcd": "3.4.23: asked for"},
        assumed=("network: one link",), options=(),
        members=tuple(MappedMember(m.name, m.old, m.new, False) for m in hosts(3)),
        lines=tuple(sorted(steps, key=lambda step: step.line)), load=LOAD,
        before=registered_members("old"), after=registered_members("new"),
        cluster_ids=("c1", "c1"), terms=(2, 3),
    )  # fmt: skip
    return replace(run, **changes)  # type: ignore[arg-type]


# The fault has the wording of release 0.3.0, whose records must still be readable.
FAILED = sample_run(
    faults=("line 8, move on master2: exit 5, not 0, in the step: the gate",),
    lines=(StepRecord(8, "master2", "phase", "move", 10.0, 9.0, exit=5, said=("    <script>alert(1)</script> | x",)),),
)
CONTROL_PLANE = ControlPlane(
    kubernetes="1.24.3", own_bytes=True, endpoint="api.cluster.test:6443", acked=9000, failed=3, timeouts=0, refused=2,
    lost_count=0, gap=0.21, gap_at=12.0, hosts=(ControlPlaneHost("master1", (8.5,), (2.1,), "192.168.110.10"),),
    leases=(Lease("kube-scheduler", 40, 12.0, True), Lease("master1", 9, 10.1, False)),
    left=("ConfigMap kube-system/kubeadm-config",), unlike=("the pod network is flannel",),
)  # fmt: skip
MOVE_STEP = StepRecord(10, "master1", "phase", "move", 10.0, 9.0, gap=0.4, acked=90, term=3, api_gap=0.21, api_away=8.5)
