"""Checks that the top folders of lib/ form no circle, and that each has the one layer which lib/README.md gives it.

    check_layout.py LIBRARIES

A folder has one layer if only that layer's targets compile its files, and it includes nothing of a higher one. The
wiring may have parts of all layers. CMakeLists.txt writes LIBRARIES; nothing needs to be built.
"""

import os
import re
import sys
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

from check_layers import LIB, Library, closure, includes_of, read_libraries

LAYERS = ["all", "consensus", "cluster", "broker", "wiring"]
WIRING = {"node", "cli"}
# What an application of each layer can link. All other targets are the broker layer's.
ENTRIES = {"consensus": ("member", "multiraft", "service", "status", "sqlite", "rocksdb", "testing"),
           "cluster": ("cluster",)}


def listed_folders() -> list[tuple[str, str]]:
    """Returns the layer and the folder of each row in the README's table."""
    return re.findall(r"^\| (\w+) \| `([\w/]+)` \|", (LIB / "README.md").read_text(), re.MULTILINE)


def top_of(path: str) -> str:
    return path.partition("/")[0]


def table_problems(rows: list[tuple[str, str]], layers: dict[str, str]) -> Iterator[str]:
    folders = {str(path.relative_to(LIB)) for pattern in ("*", "cluster/*", "broker/*") for path in LIB.glob(pattern)
               if path.is_dir()}
    for folder in sorted(folders - layers.keys() - {folder for _, folder in rows}):
        yield f"lib/README.md has no row for {folder}"
    for layer, folder in rows:
        if not (LIB / folder).is_dir():
            yield f"lib/README.md lists {folder}, which doesn't exist"
        if layer != layers[top_of(folder)] or layer not in LAYERS or (layer == "wiring") != (top_of(folder) in WIRING):
            yield f"{folder} can't have the layer {layer}"


def include_problems(layers: dict[str, str]) -> Iterator[str]:
    uses: dict[str, set[str]] = {top: set() for top in layers}
    for path in sorted(str(file.relative_to(LIB)) for file in [*LIB.rglob("*.h"), *LIB.rglob("*.cc")]):
        top = top_of(path)
        for header in includes_of(path):
            other = top_of(header)
            if other == top or other not in layers:
                continue
            uses[top].add(other)
            if LAYERS.index(layers[other]) > LAYERS.index(layers[top]):
                yield f"{path} includes {header}, which is in a higher layer"
    try:
        TopologicalSorter(uses).prepare()
    except CycleError as error:
        yield f"these folders include each other in a circle: {', '.join(error.args[1])}"


def target_problems(layers: dict[str, str], libraries: dict[str, Library]) -> Iterator[str]:
    linked = {layer: closure((f"quorate::{name}" for name in names),
                             lambda name: libraries[name].links if name in libraries else [])
              for layer, names in ENTRIES.items()}
    for name, library in libraries.items():
        layer = next((layer for layer in ENTRIES if name in linked[layer]), "broker")
        allowed = {layer, "wiring", "all"} if layer == "consensus" else {layer, "wiring"}
        for source in filter(None, library.sources):
            path = os.path.relpath(os.path.realpath(source), LIB)
            if layers[top_of(path)] not in allowed:
                yield f"{name} is in the {layer} layer, but compiles {path}"


def main() -> None:
    rows = listed_folders()
    layers = {top_of(folder): layer for layer, folder in rows}
    found = list(table_problems(rows, layers))
    found = found or [*include_problems(layers), *target_problems(layers, read_libraries(Path(sys.argv[1])))]
    if found:
        sys.exit("\n".join(found))
    print(f"{len(layers)} folders form no circle, and each but the wiring has one layer")


if __name__ == "__main__":
    main()
