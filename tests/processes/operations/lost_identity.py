"""A sole node loses meta.properties. Its operator follows the error, and gets the records back.

    lost_identity.py PROGRAM [CASE…]
"""

import re
import tempfile
from pathlib import Path

from mounts import Image
from nodes import require
from sole_node import run_cases, sole_node
from start import read_first, refusal, write


def follow(error: str, file: Path) -> None:
    lines = re.findall(r"`([a-z.]+=\S+)`", error)
    require(bool(lines) and str(file) in error and "join again" not in error, f"there is no way back: {error}")
    file.write_text("".join(f"{line}\n" for line in lines).replace("node.id=N", "node.id=1"))


def missing_or_empty() -> None:
    with sole_node({}) as node:
        write(node.servers, b"first")
        file = node.data(1) / "meta.properties"
        lines = {line for line in file.read_text().splitlines() if not line.startswith("#")}
        for lose in (file.unlink, lambda: file.write_text("")):
            node.stop(1)
            lose()
            follow(refusal("server", node.write_config(1)), file)
            require(set(file.read_text().split()) == lines, f"{file.read_text()} isn't {lines}")
            node.restart()
            require(read_first(node.servers) == b"first", "the record is lost")


def directory_of_partitions() -> None:
    with sole_node({}) as node:
        node.wipe(1)
        node.settings[1]["metadata.log.dir"] = node.folder / "metadata"
        node.restart()
        write(node.servers, b"first")
        node.stop(1)
        file = node.data(1) / "meta.properties"
        file.unlink()
        node.expect(1, "write the file again", "storage", "format", "--ignore-formatted", "-t", node.cluster_id)
        follow(refusal("server", node.write_config(1)), file)
        node.restart()
        require(read_first(node.servers) == b"first", "the record is lost")


def beside_an_empty_volume() -> None:
    with tempfile.TemporaryDirectory() as folder:
        image = Image(Path(folder))
        image.variables["CLUSTER_ID"] = "shop"
        image.start("var/lib/quorate")
        image.mount("/var/lib/kafka")
        file = image.root / "var/lib/quorate/meta.properties"
        file.unlink()
        follow(refusal("server", "--env", **image.variables), file)
        image.start("var/lib/quorate", "/var/lib/kafka/data is on a volume")


if __name__ == "__main__":
    run_cases(missing_or_empty, directory_of_partitions, beside_an_empty_volume)
