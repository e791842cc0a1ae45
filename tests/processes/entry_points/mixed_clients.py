"""Lets the clients and members of this release and of 1.1 call each other, in both directions.

    mixed_clients.py QUORATE PROGRAM OLD_PROGRAM

Both programs are entry_point. Each kind of client writes and reads at the leader, and through a follower of the other
release, without and with TLS and `authorize`.
"""

import itertools
import sys
from concurrent.futures import ProcessPoolExecutor

from rig import CLIENT, IDS, Nodes, Service, require, service

# isort: split
from levels import LAST_RELEASE  # rig.py adds its folder to the path

QUORATE, NEW, OLD = sys.argv[1:4]
CLIENTS = {"old": (OLD, {}), "new": (NEW, {}), "new without gRPC": (NEW, {"without_grpc": 1})}


def certify(made: Service, *names: str) -> dict[str, dict[str, object]]:
    """Each certificate is its own authority. A member's `authorize` lets alice write and read, and members join."""
    trust = made.folder / "trust"
    for name in names:
        key, certificate = made.folder / f"{name}.key", made.folder / f"{name}.crt"
        Nodes.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                  f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate)
        key.write_text(key.read_text() + certificate.read_text())
    trust.write_text("".join((made.folder / f"{name}.crt").read_text() for name in names))
    return {name: {"key": made.folder / f"{name}.key", "trust": trust, "authorize": 1} for name in names}


def start_client(made: Service, program: str, server: int, **settings: object) -> None:
    made.launch(CLIENT, program=program, kind="client", members=made.members(server), **settings).must()


def lead_with_the_first_release(made: Service, other: str, **settings: object) -> tuple[int, int]:
    """Restarts a follower with the other program, and returns the leader and that follower."""
    made.await_in_sync()
    leader, follower, _ = made.leader_first()
    made.stop(follower)
    made.launch(follower, program=other, **settings).must()
    made.await_in_sync()
    return leader, follower


def call_each_other(leads: str, follows: str, is_secured: bool, follower_has_grpc: bool) -> None:
    with service("member", QUORATE, leads) as made:
        keys = certify(made, "member", "alice", "bob") if is_secured else {}
        made.found(level=LAST_RELEASE.quorum, **keys.get("member", {}))
        leader, follower = lead_with_the_first_release(made, follows,
                                                       **({} if follower_has_grpc else {"without_grpc": 1}))
        for (name, (program, own)), mode, forwards in itertools.product(CLIENTS.items(), ({}, {"unary": 1}), (0, 1)):
            settings = own | mode | ({"forwarding": 1} if forwards else {})
            start_client(made, program, follower, **settings, **keys.get("alice", {}))
            made.await_service(CLIENT)
            made.stop(CLIENT)
            if is_secured:
                start_client(made, program, follower, **settings, **keys["bob"])
                require("bob may not propose" in made.write(CLIENT).text, f"bob isn't refused as a {name} client")
                made.stop(CLIENT)
        made.await_service(*IDS)
        require(made.leader_first()[0] != follower, f"member {leader} has lost its leadership to the other release")
        print(f"{'old' if leads == OLD else 'new'} leader, {'with' if is_secured else 'without'} TLS, follower "
              f"{'with' if follower_has_grpc else 'without'} gRPC: all clients are served", flush=True)


if __name__ == "__main__":
    with ProcessPoolExecutor(2) as processes:
        runs = [processes.submit(call_each_other, leads, follows, is_secured, has_grpc) for is_secured in (False, True)
                for leads, follows, has_grpc in ((OLD, NEW, True), (NEW, OLD, True), (OLD, NEW, False))]
        for run in runs:
            run.result()
