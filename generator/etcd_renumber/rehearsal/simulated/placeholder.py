"""A program that ignores its arguments and waits for a signal. It runs in place of every pod except etcd.

/proc must show exactly the name and the arguments from the manifest. An interpreter would reject the arguments or show
its own, and a user's machine may have no compiler. So this is a minimal static executable, with one system call in a
loop.
"""

from __future__ import annotations

import platform
import struct

from etcd_renumber.model.problem import Problem, Refused

# The ELF machine number and the machine code for each architecture.
CODE = {
    # mov eax,34 (pause); syscall; jmp to the start
    "x86_64": (62, bytes.fromhex("b822000000 0f05 ebf7")),
    # mov x0..x3,#0; mov x8,#73 (ppoll); svc #0; b to the start
    "aarch64": (
        183,
        struct.pack("<7I", 0xD2800000, 0xD2800001, 0xD2800002, 0xD2800003, 0xD2800928, 0xD4000001, 0x17FFFFFA),
    ),
}
BASE = 0x400000
HEADERS = 64 + 56


def program(machine: str = "") -> bytes:
    """Return the bytes of the ELF executable. Raises Refused if the architecture is not supported."""
    machine = machine or platform.machine()
    if machine not in CODE:
        fact = f"the rehearsal does not support the architecture {machine}"
        raise Refused(Problem(fact, hint="use an x86_64 or aarch64 machine", code="architecture-unsupported"))
    number, code = CODE[machine]
    size = HEADERS + len(code)
    ident = b"\x7fELF\x02\x01\x01" + bytes(9)
    head = ident + struct.pack("<HHIQQQIHHHHHH", 2, number, 1, BASE + HEADERS, 64, 0, 0, 64, 56, 1, 0, 0, 0)
    load = struct.pack("<IIQQQQQQ", 1, 5, 0, BASE, BASE, size, size, 0x1000)
    return head + load + code
