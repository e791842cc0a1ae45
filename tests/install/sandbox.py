"""Stands in for a container runtime. It runs the image's files, from build_image.sh, in Linux namespaces.

Each container gets an overlay of the image as its root, its own processes and host name, and an address on a bridge.
A name server on that bridge knows the containers. Everything lives in the script's own namespaces, and ends with it.
"""

import itertools
import json
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "processes/operations"))
from nodes import TIMEOUT_S, Nodes, require

PACKAGING = Path(__file__).resolve().parents[2] / "cmake/packaging"
GATEWAY = "10.77.0.1"
run = Nodes.run


def dockerfile(step: str) -> str:
    return re.findall(rf"^{step} (.*)", (PACKAGING / "Dockerfile").read_text(), re.MULTILINE)[-1]


class NameServer:
    def __init__(self) -> None:
        # For each name, the times of its changes and the new addresses. None means that the name doesn't exist.
        self.changes: dict[str, list[tuple[float, str | None]]] = defaultdict(list)
        self.lag_s: dict[str, float] = defaultdict(float)  # how late each asking address learns of a change
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((GATEWAY, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def set(self, name: str, address: str | None) -> None:
        self.changes[name].append((time.monotonic(), address))

    def serve(self) -> None:
        while True:
            query, asker = self.socket.recvfrom(512)
            end, labels = 12, []
            while query[end]:
                labels.append(query[end + 1:end + 1 + query[end]].decode())
                end += 1 + query[end]
            seen = time.monotonic() - self.lag_s[asker[0]]
            address = [None, *(new for at, new in self.changes[".".join(labels)] if at <= seen)][-1]
            answer = b""
            if address and query[end + 1:end + 3] == b"\0\1":  # a query for an IPv4 address
                answer = struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address)
            header = struct.pack(">HHHHH", 0x8180 if address else 0x8183, 1, bool(answer), 0, 0)
            self.socket.sendto(query[:2] + header + query[12:end + 5] + answer, asker)


@dataclass
class Spec:
    """The arguments of `docker run`. The defaults are the Dockerfile's."""

    name: str
    variables: dict[str, str] = field(default_factory=dict)
    volumes: dict[str, Path] = field(default_factory=dict)  # by target; a missing one begins as a copy of the target
    files: dict[str, Path] = field(default_factory=dict)  # read-only mounts, by target
    command: list[str] = field(default_factory=lambda: json.loads(dockerfile("CMD")))
    user: str = dockerfile("USER")
    read_only: bool = False


class Container:
    def __init__(self, sandbox: "Sandbox", spec: Spec, address: str) -> None:
        self.spec, self.address, self.names = spec, address, sandbox.names
        self.id = "c" + address.rpartition(".")[2]
        self.folder = sandbox.folder / self.id
        self.root = self.folder / "root"
        self.make_root(sandbox.image)
        run("ip", "netns", "add", self.id)
        run("ip", "link", "add", self.id, "up", "master", "bridge0", "type", "veth", "peer", "eth0", "netns", self.id)
        run("ip", "-n", self.id, "address", "add", f"{address}/24", "dev", "eth0")
        for link in ("lo", "eth0"):
            run("ip", "-n", self.id, "link", "set", link, "up")
        for name in (spec.name, self.id):
            self.names.set(name, address)
        enter = f'hostname {self.id} && mount -t proc proc {self.root}/proc && exec "$@"'
        with (self.folder / "log").open("wb") as log:
            self.process = subprocess.Popen(
                self.inside(spec.command, "unshare", "--uts", "--pid", "--kill-child", "sh", "-c", enter, "sh"),
                stdout=log, stderr=log)

    def make_root(self, image: Path) -> None:
        for name in ("root", "upper", "work"):
            (self.folder / name).mkdir(parents=True)
        run("mount", "-t", "overlay", "overlay", self.root, "-o",
            f"lowerdir={image},upperdir={self.folder}/upper,workdir={self.folder}/work")
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost\n{self.address} {self.id}\n")
        (self.root / "etc/resolv.conf").write_text(f"nameserver {GATEWAY}\n")
        volumes = {dockerfile("VOLUME"): self.folder / "anonymous"} | self.spec.volumes
        for path, source in sorted((volumes | self.spec.files).items(), key=lambda mount: mount[0].count("/")):
            target = self.root / path[1:]
            if not source.exists():
                run("cp", "-a", target, source)
            (target if source.is_dir() else target.parent).mkdir(parents=True, exist_ok=True)
            target.touch()
            run("mount", "--bind", "-o", "rw" if path in volumes else "ro", source, target)
        if self.spec.read_only:
            run("mount", "-o", "remount,bind,ro", self.root)

    def inside(self, command: list[str], *wrapper: str) -> list[str]:
        variables = [f"{name}={value}" for name, value in self.spec.variables.items()]
        return ["ip", "netns", "exec", self.id, *wrapper, "chroot", f"--userspec={self.spec.user}", "--groups=",
                str(self.root), "env", "-i", "PATH=/usr/sbin:/usr/bin", *dockerfile("ENV").split(), *variables,
                *command]

    def exec(self, script: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.inside(["sh", "-c", script]), capture_output=True, text=True, timeout=TIMEOUT_S,
                              check=False)

    def log(self) -> str:
        return (self.folder / "log").read_text(errors="replace")

    def require_running(self) -> None:
        require(self.process.poll() is None, f"{self.spec.name} exited with {self.process.returncode}:\n{self.log()}")

    def set_link(self, state: str) -> None:
        run("ip", "link", "set", self.id, state)

    def remove(self, stop: signal.Signals = signal.SIGTERM) -> int:
        """Signals the container's first process, and returns its exit code. The address then leads nowhere."""
        if self.process.poll() is None:
            os.kill(int(run("ps", "-o", "pid=", "--ppid", self.process.pid)), stop)
        code = self.process.wait(TIMEOUT_S)
        run("ip", "link", "delete", self.id)
        run("ip", "netns", "delete", self.id)
        run("umount", "--recursive", self.root)
        for name in (self.spec.name, self.id):
            self.names.set(name, None)
        return code


class Sandbox:
    def __init__(self, image: Path, folder: Path) -> None:
        self.image, self.folder = image, folder
        self.addresses = (f"10.77.0.{number}" for number in itertools.count(2))
        run("mount", "-t", "tmpfs", "tmpfs", "/run")  # holds the names of the network namespaces
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "bridge0", "up", "address", "02:00:00:00:00:01", "type", "bridge")
        run("ip", "address", "add", f"{GATEWAY}/24", "dev", "bridge0")
        (folder / "resolv.conf").write_text(f"nameserver {GATEWAY}\n")
        run("mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf")
        self.names = NameServer()

    def start(self, spec: Spec, address: str | None = None) -> Container:
        return Container(self, spec, address or next(self.addresses))


@contextmanager
def sandbox(image: Path) -> Iterator[Sandbox]:
    """Restarts the script in new namespaces. If the test fails, the containers' logs and volumes stay on disk."""
    if os.getpid() != 1:
        os.execvp("unshare", ["unshare", "--net", "--pid", "--kill-child", "--mount-proc", *sys.orig_argv])
    folder = Path(tempfile.mkdtemp(prefix="quorate-sandbox-"))
    try:
        yield Sandbox(image.resolve(), folder)
    except BaseException:
        print(f"Logs and volumes are in {folder}", file=sys.stderr)
        raise
    run("umount", "/etc/resolv.conf")
    shutil.rmtree(folder)
