"""Checks that each folder of lib/quorum includes only the folders before it, as lib/README.md lists them.

    check_quorum.py

The order covers the subfolders too, so they form no circle either. Nothing needs to be built.
"""

import re
import sys
from collections.abc import Iterator, Mapping

from check_layers import LIB, includes_of

QUORUM = LIB / "quorum"
TOP = "."

# The files of release 0.1 keep their place at the top, but each belongs to one folder.
OLD_FILES = {
    "guarded": "context", "strand": "context",
    "recover": "log", "snapshot_file": "log",
    "snapshot_schedule": "state/snapshots", "snapshot_worker": "state/snapshots",
    "pending": "state",
    "engine": TOP, "host_node": TOP, "quorum_node": TOP, "watchers": TOP,
}


def listed_order() -> list[str]:
    """Returns the folders in the README's table for lib/quorum, and then the top."""
    section = (LIB / "README.md").read_text().partition("\n## Inside `quorum`\n")[2]
    return [*re.findall(r"^\| `([\w/]+)` \|", section, re.MULTILINE), TOP]


def folder_of(path: str) -> str | None:
    folder, _, name = path.rpartition("/")
    return folder or OLD_FILES.get(name.partition(".")[0])


def problems(order: list[str], includes: Mapping[str, list[str]]) -> Iterator[str]:
    """`includes` has each file with the headers that it includes. All paths are relative to lib/quorum."""
    for path, headers in includes.items():
        folder = folder_of(path)
        if folder is None:
            yield f"{path} lies at the top; put it into a folder"
        elif folder not in order:
            yield f"lib/README.md has no row for {folder}, which has {path}"
        else:
            later = order[order.index(folder) + 1:]
            yield from (f"{path} is in {folder}, and includes {header}, which is in a later folder"
                        for header in headers if folder_of(header) in later)
    used = {folder_of(path) for path in includes}
    yield from (f"lib/README.md lists {folder}, which has no files" for folder in order if folder not in used)


def missed_mistakes(order: list[str], includes: Mapping[str, list[str]]) -> Iterator[str]:
    """Adds one mistake at a time, so that a renaming can't make the check idle."""
    mistakes = {
        "context/tenancy.h": "log/log_driver.h",
        "state/snapshots/checkpoint_store.h": "state/apply/commit_feed.h",
        "recover.h": "pending.h",
        "admin/health/health.h": "engine.h",
        "stray.h": "strand.h",
        "unlisted/file.h": "strand.h",
    }
    for path, header in mistakes.items():
        if not list(problems(order, {**includes, path: [header]})):
            yield f"the check accepts that {path} includes {header}"


def main() -> None:
    paths = sorted(str(file.relative_to(QUORUM)) for file in [*QUORUM.rglob("*.h"), *QUORUM.rglob("*.cc")])
    includes = {path: [header.removeprefix("quorum/") for header in includes_of(f"quorum/{path}")
                       if header.startswith("quorum/")] for path in paths}
    order = listed_order()
    if found := list(problems(order, includes)) or list(missed_mistakes(order, includes)):
        sys.exit("\n".join(found))
    print(f"the {len(order)} folders of lib/quorum form no circle")


if __name__ == "__main__":
    main()
