"""Runs one node on hard-linked backups, linked disks, overlayfs and ext4 with data=journal.

Usage: file_systems.py PROGRAM [CASE...]. A case that needs a mount is skipped where mounting isn't permitted.
"""

import hashlib
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from nodes import TIMEOUT_S, Nodes, require, three_nodes, wait_until


class CannotMountError(Exception):
    pass


class Single(Nodes):
    """One node with the topic t."""

    def __init__(self, program: str, folder: Path, settings: dict[str, object]) -> None:
        super().__init__(program, folder, settings)
        self.broker_ports = {1: self.broker_ports[1]}
        self.controller_ports = {1: self.controller_ports[1]}
        self.servers = f"127.0.0.1:{self.broker_ports[1]}"
        self.home = folder / "data"

    def data(self, _node: int) -> Path:
        return self.home

    def up(self) -> None:
        self.start(1)
        self.wait_until_ready()

    def begin(self) -> list[bytes]:
        """Leaves a stopped node with some records in a segment."""
        self.format(1)
        self.up()
        self.tool("topics", "--create", "--topic", "t")
        written = self.write(b"a")
        self.stop(1)
        return written

    def write(self, prefix: bytes, count: int = 100, size: int = 100) -> list[bytes]:
        values = [(prefix + b"%d" % n).ljust(size) for n in range(count)]
        errors = []
        # Only idempotence keeps the order when a batch is refused: librdkafka has queued the next one by then.
        producer = Producer({"bootstrap.servers": self.servers, "enable.idempotence": True, "log_level": 0})
        for value in values:
            producer.produce("t", value, partition=0, on_delivery=lambda error, _: errors.append(error))
        producer.list_topics("t", TIMEOUT_S)
        require(producer.flush(TIMEOUT_S) == 0 and not any(errors), f"a write failed: {errors}")
        return values

    def expect(self, values: list[bytes], start: int = 0) -> None:
        consumer = Consumer({"bootstrap.servers": self.servers, "group.id": "g", "enable.auto.commit": False,
                             "fetch.wait.max.ms": 10, "log_level": 0})
        bounds = consumer.get_watermark_offsets(TopicPartition("t", 0), TIMEOUT_S)
        require(bounds == (start, len(values)), f"the log spans {bounds}, not {start} to {len(values)}")
        consumer.assign([TopicPartition("t", 0, start)])
        found = [record.value() for record in consumer.consume(len(values) - start, TIMEOUT_S)]
        consumer.close()
        require(found == values[start:], f"read {len(found)} records, which aren't the {len(values) - start} written")

    def await_lacking_records(self) -> None:
        command = [self.program, "health", "--bootstrap-server", self.servers]

        def is_reported() -> bool:
            result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
            return result.returncode != 0 and "t-0 with damaged or missing records" in result.stdout + result.stderr

        wait_until("the health check names the partition", is_reported)

    @contextmanager
    def mounted(self, *what: object) -> Iterator[Path]:
        path = self.folder / "mounted"
        path.mkdir(exist_ok=True)
        result = subprocess.run(["mount", *map(str, what), path], capture_output=True, text=True, check=False)
        if result.returncode != 0:
            raise CannotMountError(result.stderr)
        try:
            yield path
        finally:
            self.kill(*list(self.processes))
            self.run("umount", path)

    @contextmanager
    def on_overlay(self) -> Iterator[None]:
        """Makes the data directory a lower layer, as in a container's image."""
        upper, work = self.folder / "upper", self.folder / "work"
        upper.mkdir()
        work.mkdir()
        layers = f"lowerdir={self.home},upperdir={upper},workdir={work},redirect_dir=off"
        with self.mounted("-t", "overlay", "-o", layers, "overlay") as path:
            self.home = path
            yield

    def ext4_image(self) -> Path:
        if shutil.which("mkfs.ext4") is None:
            raise CannotMountError("mkfs.ext4 is missing")
        image = self.folder / "disk.img"
        self.run("mkfs.ext4", "-q", image, "2G")
        return image


def digests(folder: Path) -> set[tuple[str, bytes]]:
    return {(str(path), hashlib.sha1(path.read_bytes()).digest()) for path in folder.rglob("*") if path.is_file()}


@contextmanager
def unchanged(folder: Path) -> Iterator[None]:
    before = digests(folder)
    yield
    changed = sorted({path for path, _ in before ^ digests(folder)})
    require(not changed, f"these files have changed: {changed}")


def hard_linked_backup(node: Single) -> None:
    common = node.begin()
    with next(node.home.glob("t-0/*.log")).open("ab") as segment:
        segment.write(bytes(4096))  # as a crash leaves it
    original, backup, untouched = node.home, node.folder / "backup", node.folder / "untouched"
    for copy in (backup, untouched):
        node.run("cp", "-al", original, copy)
    with unchanged(untouched):
        for home, other in ((original, backup), (backup, original)):
            node.home = home
            with unchanged(other):
                node.up()
                own = node.write(node.home.name.encode())
                node.stop(1)
                node.up()
                node.expect(common + own)
                node.stop(1)


def backup_of_running_node(node: Single) -> None:
    common = node.begin()
    node.up()
    common += node.write(b"b")
    original, backup = node.home, node.folder / "backup"
    copy = ["cp", "-alfT", original, backup]
    wait_until("no file vanishes under cp", lambda: subprocess.run(copy, check=False).returncode == 0)
    own = node.write(b"c")
    node.stop(1)
    for home, values in ((backup, common), (original, common + own)):
        node.home = home
        node.up()
        node.expect(values)
        node.stop(1)


def segments_removed_by_hand(node: Single) -> None:
    values = node.begin()
    node.up()
    values += node.write(b"b", 3, 700_000)
    node.stop(1)
    oldest, second, *_ = sorted(node.home.glob("t-0/*.log"))
    archived = oldest.rename(node.folder / oldest.name)
    node.up()
    node.expect(values, int(second.stem))
    node.stop(1)
    archived.rename(oldest)
    node.up()
    wait_until("the segment counts again", lambda: node.any_log_has("event=batches_intact_again"))
    wait_until("the log starts at 0", lambda: "t:0:0" in node.tool("get-offsets", "--topic", "t", "--time", "earliest"))
    node.expect(values)


def partition_on_another_disk(node: Single) -> None:
    image, after_power_loss = node.ext4_image(), node.folder / "after.img"
    with node.mounted("-o", "loop,commit=300", image) as disk:
        values = node.begin()
        shutil.move(node.home / "t-0", disk / "t-0")
        (node.home / "t-0").symlink_to(disk / "t-0")
        node.run("sync", "-f", disk)
        node.up()
        values += node.write(b"b")
        node.stop(1)
        node.run("cp", image, after_power_loss)
    with node.mounted("-o", "loop", after_power_loss) as disk:
        require(values[-1] in next(disk.glob("t-0/*.log")).read_bytes(), "the other disk wasn't synced")
        node.up()
        node.expect(values)


def directory_removed_by_hand(node: Single) -> None:
    node.begin()
    shutil.rmtree(node.home / "t-0")
    node.up()
    node.await_lacking_records()


def linked_disk_absent(node: Single) -> None:
    values = node.begin()
    target, away = node.folder / "linked", node.folder / "away"
    (node.home / "t-0").rename(away)
    (node.home / "t-0").symlink_to(target)

    def start_without_disk() -> None:
        node.up()
        node.await_lacking_records()
        errors = []
        producer = Producer({"bootstrap.servers": node.servers, "message.timeout.ms": 2000, "log_level": 0})
        producer.produce("t", b"refused", partition=0, on_delivery=lambda error, _: errors.append(error))
        producer.flush(TIMEOUT_S)
        require(any(errors), "a write was acknowledged")
        require("event=partition_disk_absent" in node.log(1, node.log_offsets[1]), "the log doesn't name the cause")

    start_without_disk()  # the link dangles
    node.stop(1)
    target.mkdir()
    start_without_disk()  # the link leads to an empty mount point
    require(not any(target.iterdir()), "the node wrote onto the bare mount point")
    away.rename(target)
    values += node.write(b"b", 1)
    node.expect(values)
    require(not node.any_log_has("event=batch_damaged"), "the records counted as damaged")


def topic_in_lower_layer(node: Single) -> None:
    node.begin()
    with node.on_overlay():
        node.up()
        node.tool("topics", "--delete", "--topic", "t")

        def is_removed() -> bool:
            node.require_running()
            return not (node.home / "t-0").exists()

        wait_until("the directory is removed", is_removed)
        node.tool("topics", "--create", "--topic", "t")
        node.expect(node.write(b"b"))
        node.stop(1)


def stray_in_lower_layer(node: Single) -> None:
    node.begin()
    (node.home / "t-0/partition.metadata").write_text(f"version: 0\ntopic_id: {node.cluster_id}")
    files = {path.name: path.read_bytes() for path in node.home.glob("t-0/*")}
    with node.on_overlay():
        node.up()
        node.write(b"b")
        node.stop(1)
        kept = {path.name: path.read_bytes() for path in node.home.glob("t-0.*-stray/*")}
        require(kept == files, f"of another topic's files, only {sorted(kept)} were set aside")


def journalled_data(node: Single) -> None:
    """Only direct I/O recycles segments, and here it would change pages that a slow consumer's socket still holds."""
    # Segments that roll too often would pause the direct writes.
    node.settings[1] |= {"quorate.data.direct.bytes": 1024, "log.segment.bytes": 256 << 20}
    with node.mounted("-o", "loop,data=journal", node.ext4_image()) as disk:
        node.home = disk / "data"
        values = node.begin()
        node.up()
        while not node.any_log_has("event=direct_io_unavailable"):
            require(len(values) < 400, "the node takes buffered writes for direct I/O")
            values += node.write(b"b", 20, 600_000)
        node.expect(values)


def full_journal(node: Single) -> None:
    """The data directory's own disk has room, so only the journal knows why it refuses the partition's records."""
    node.settings[1] |= {"quorate.data.journal.bytes": 64 << 20, "quorate.data.flush": "none"}
    with node.mounted("-t", "tmpfs", "-o", "size=2m", "tmpfs") as disk:
        values = node.begin()
        shutil.move(node.home / "t-0", disk)
        (node.home / "t-0").symlink_to(disk / "t-0")
        node.up()
        command = [node.program, "health", "--bootstrap-server", node.servers, "--output", "json"]

        def is_reported() -> bool:
            found = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False).stdout
            return all(part in found for part in ("records_refused", "the directory of t-0", "No space left"))

        with ThreadPoolExecutor() as pool:
            written = pool.submit(node.write, b"b", 160, 500_000)
            wait_until("the health check names the partition", is_reported, 30)
            node.run("mount", "-o", "remount,size=200m", disk)
            node.expect(values + written.result())
        node.tool("health", "--wait", 30)


CASES = (hard_linked_backup, backup_of_running_node, segments_removed_by_hand, partition_on_another_disk,
         directory_removed_by_hand, linked_disk_absent, topic_in_lower_layer, stray_in_lower_layer, journalled_data,
         full_journal)


def main() -> None:
    # Private mounts disappear with this process, whatever ends it.
    private = ["unshare", "--mount", "env", "QUORATE_OWN_MOUNTS=1"]
    if "QUORATE_OWN_MOUNTS" not in os.environ and subprocess.run([*private, "true"], check=False).returncode == 0:
        os.execvp(private[0], [*private, sys.executable, "-B", *sys.argv])
    program, *names = sys.argv[1:]
    cases = {case.__name__: case for case in CASES}
    settings = {"log.segment.bytes": 1 << 20, "offsets.topic.num.partitions": 1}
    for name in names or cases:
        with three_nodes(program, settings, Single) as node:
            try:
                cases[name](node)
                print(f"{name}: passed", flush=True)
            except CannotMountError as error:
                print(f"skipped: {name}: {error}", flush=True)


if __name__ == "__main__":
    main()
