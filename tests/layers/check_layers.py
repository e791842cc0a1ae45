"""Checks that quorate::cluster has nothing of the broker layer: no library, no header and no symbol.
Checks likewise that a client and a member that serves it have nothing of gRPC, and runs them.

    check_layers.py NM LIBRARIES CLUSTER_PROGRAM NODE_PROGRAM MEMBER_PROGRAM

CMakeLists.txt writes LIBRARIES. The programs link quorate::cluster, quorate::node and quorate::member, and use no
TestCluster. Each forbidden pattern must match in the layer above, so that a renaming can't make a check idle.
"""

import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import NamedTuple

LIB = Path(__file__).resolve().parents[2] / "lib"

CLUSTER_LIBRARIES = [f"^quorate::{name}$" for name in ("wire_core", "config", "metadata", "controller", "partition")]
BROKER_LIBRARIES = [
    *(f"^quorate::{name}$" for name in ("journal", "groups", "transactions", "shares", "broker", "wire", "oauth")),
    "gRPC::", "LIBSNAPPY", "LIBLZ4", "LIBZSTD", "LIBJANSSON", "LIBCURL",
]
BROKER_HEADERS = ["^broker/", "^transport/grpc_"]
# These are mangled names. zlib's deflate is allowed, because it compresses the status page.
BROKER_SYMBOLS = ["7quorate7journal", "7quorate6groups", "7quorate12transactions", "7quorate6shares", "7quorate5oauth",
                  "^_ZN4grpc", "^_ZN6snappy", "^LZ4F_", "^ZSTD_", "^inflate", "^json_", "^curl_"]
TEST_CLUSTER_SYMBOLS = ["11TestCluster", "13ClusterFaults"]


class Library(NamedTuple):
    file: str
    links: list[str]
    sources: list[str]


def read_libraries(path: Path) -> dict[str, Library]:
    rows = (line.split("\t") for line in path.read_text().splitlines())
    return {name: Library(file, links.split(";"), sources.split(";")) for name, file, links, sources in rows}


def closure(first: Iterable[str], neighbours: Callable[[str], Iterable[str]]) -> set[str]:
    found, due = set(), list(first)
    while due:
        if (name := due.pop()) not in found:
            found.add(name)
            due += neighbours(name)
    return found


@cache
def includes_of(path: str) -> list[str]:
    file = LIB / path
    return re.findall(r'^#include "(.*)"', file.read_text(), re.MULTILINE) if file.is_file() else []


def only_above(patterns: list[str], what: str, below: Iterable[str], above: Iterable[str]) -> Iterator[str]:
    lower, upper = "\n".join(["", *below]), "\n".join(["", *above])
    for pattern in patterns:
        search = re.compile(pattern.replace("^", "\n") + ".*", re.MULTILINE).search  # a literal start is far faster
        if found := search(lower):
            yield f"{what} has {found[0].strip()}"
        if not search(upper):
            yield f"{pattern} matches nothing above {what}; update the pattern"


def problems(nm: str, libraries: dict[str, Library], cluster_program: str, node_program: str,
             member_program: str) -> Iterator[str]:
    def links(layer: str) -> set[str]:
        return closure([f"quorate::{layer}"], lambda name: libraries[name].links if name in libraries else [])

    def parts(layer: str) -> list[Library]:
        return [libraries[name] for name in links(layer) & libraries.keys()]

    def headers(layer: str) -> set[str]:
        return closure((source for part in parts(layer) for source in part.sources), includes_of)

    def symbols(*arguments: str) -> set[str]:
        listing = subprocess.check_output([nm, "--no-sort", "--portability", *arguments], text=True)
        return {line.partition(" ")[0] for line in listing.splitlines()}

    for layer in ("multiraft", "service"):
        yield from only_above(CLUSTER_LIBRARIES, f"quorate::{layer}", links(layer), links("cluster"))
    yield from only_above(BROKER_LIBRARIES, "quorate::cluster", links("cluster"), links("node"))
    yield from only_above(BROKER_HEADERS, "quorate::cluster", headers("cluster"), headers("node"))
    yield from only_above(["gRPC::"], "quorate::member", links("member"), links("service"))
    yield from only_above(["^transport/grpc_"], "quorate::member", headers("member"), headers("service"))

    # A program links only the objects that it uses. Another program, or a shared library, may use any of them.
    archives = [part.file for part in parts("cluster")]
    needed = symbols("--undefined-only", *archives) - symbols("--defined-only", *archives)
    yield from (f"quorate::cluster needs {name}" for name in needed if re.match(r"_Z(NK?|T[VI]N)7quorate", name))
    of_node = symbols(node_program)
    yield from only_above(BROKER_SYMBOLS, "quorate::cluster", needed, of_node)
    yield from only_above(BROKER_SYMBOLS, cluster_program, symbols(cluster_program), of_node)
    yield from only_above(["^_ZN4grpc"], member_program, symbols(member_program), of_node)
    with tempfile.TemporaryDirectory() as folder:
        if subprocess.run([member_program, f"{folder}/member"], check=False).returncode != 0:
            yield "a client without gRPC can't write to a member without gRPC"
    yield from only_above(TEST_CLUSTER_SYMBOLS, node_program, of_node, symbols(libraries["quorate::test_cluster"].file))


def main() -> None:
    nm, libraries, *programs = sys.argv[1:]
    if found := list(problems(nm, read_libraries(Path(libraries)), *programs)):
        sys.exit("\n".join(found))
    print("each layer links without those above it")


if __name__ == "__main__":
    main()
