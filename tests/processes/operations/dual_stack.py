"""Tests listeners on wildcard addresses, in a network namespace that has only loopback. Exits with 77 without one.

    dual_stack.py PROGRAM
"""

import fcntl
import socket
import struct
import subprocess
import sys

from nodes import free_ports, require, three_nodes
from sole_node import SoleNode

SKIPPED = 77
SIOCSIFFLAGS, IFF_UP = 0x8914, 1


def families(port: int) -> set[int]:
    found = set()
    for version, family, host in ((4, socket.AF_INET, "127.0.0.1"), (6, socket.AF_INET6, "::1")):
        with socket.socket(family) as probe:
            if probe.connect_ex((host, port)) == 0:
                found.add(version)
    return found


def check() -> None:
    try:
        with socket.socket(socket.AF_INET6) as probe:
            fcntl.ioctl(probe, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
            probe.bind(("::1", 0))
    except OSError:
        sys.exit(SKIPPED)
    four, pair, taken, http = free_ports(4)
    with three_nodes(sys.argv[1], {}, SoleNode) as node, socket.create_server(("127.0.0.1", taken)):
        listeners = {"PLAINTEXT": f"[::]:{node.port}", "FOUR": f"0.0.0.0:{four}", "FIRST": f"[::]:{pair}",
                     "SECOND": f"0.0.0.0:{pair}", "TAKEN": f"[::]:{taken}",
                     "CONTROLLER": f"127.0.0.1:{node.controller_ports[1]}"}
        text = ",".join(f"{name}://{address}" for name, address in listeners.items())
        node.settings[1] |= {
            "listeners": text,
            "advertised.listeners": text.replace("[::]", "[::1]").replace("0.0.0.0", "127.0.0.1"),
            "listener.security.protocol.map": ",".join(f"{name}:PLAINTEXT" for name in listeners),
            "quorate.http.listener": f"[::]:{http}",
        }
        node.restart()
        found = [families(port) for port in (four, node.port, pair, taken, http)]
        require(found == [{4}] + 4 * [{4, 6}], f"the ports take the IP versions {found}")
        node.tool("topics", "--list")


if __name__ == "__main__":
    if sys.argv[2:] == ["inside"]:
        check()
    else:
        # A chroot forbids the user namespace of -r, which root doesn't need.
        for flags in ("-rn", "-n"):
            if subprocess.call(["sh", "-c", f"unshare {flags} true"]) == 0:
                sys.exit(subprocess.call(["unshare", flags, sys.executable, "-B", *sys.argv, "inside"]))
        sys.exit(SKIPPED)
