"""Finds the batches in a quorum member's directory. docs/internals/formats describes the files."""

import os
import struct
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

SEGMENT_HEADER_BYTES = 4096
FRAME_HEADER_BYTES = 32
MASK_BYTES = 32


def read_unmasked(file: BinaryIO, length: int, position: int) -> bytes:
    """Reads from a snapshot, or from a segment of either version."""
    stored, header = os.pread(file.fileno(), length, position), os.pread(file.fileno(), 56 + MASK_BYTES, 0)
    if not header.startswith(b"QRS1\x02"):
        return stored
    mask = (header[56:] * (length // MASK_BYTES + 2))[position % MASK_BYTES:][:len(stored)]
    return (int.from_bytes(stored, "little") ^ int.from_bytes(mask, "little")).to_bytes(len(stored), "little")


@dataclass(frozen=True)
class Batch:
    path: Path
    position: int
    offset: int  # of its first record
    content: bytes

    def is_on_disk(self) -> bool:
        with suppress(FileNotFoundError), self.path.open("rb") as file:
            return read_unmasked(file, len(self.content), self.position) == self.content
        return False

    def flip(self, bit: int) -> "Batch":
        """Flips a bit in the file, and returns the damaged batch."""
        content = bytearray(self.content)
        content[bit // 8] ^= 1 << bit % 8
        with self.path.open("r+b") as file:
            stored = os.pread(file.fileno(), 1, self.position + bit // 8)
            os.pwrite(file.fileno(), bytes(byte ^ 1 << bit % 8 for byte in stored), self.position + bit // 8)
        return Batch(self.path, self.position, self.offset, bytes(content))


def snapshots(directory: Path) -> list[Path]:
    """Returns the snapshots, oldest first."""
    return sorted(directory.glob("[0-9]*-[0-9]*.checkpoint"))


def snapshot_ends(directory: Path) -> list[int]:
    return [int(path.name.partition("-")[0]) for path in snapshots(directory)]


def log_batches(directory: Path) -> Iterator[Batch]:
    for path in sorted(directory.glob("[0-9]*.log")):
        with suppress(FileNotFoundError), path.open("rb") as file:
            position = SEGMENT_HEADER_BYTES
            while (header := read_unmasked(file, FRAME_HEADER_BYTES, position)).startswith(b"QRF1"):
                length, offset = struct.unpack_from("<Iq", header, 4)
                position += FRAME_HEADER_BYTES
                yield Batch(path, position, offset, read_unmasked(file, length, position))
                position += length + -length % 8


def whole_snapshots(directory: Path) -> Iterator[Batch]:
    """Yields each snapshot as one batch, because a snapshot consists only of batches.

    Skips a snapshot that ends before the log begins, as after a repair. The member has no use for it."""
    log_start = min((int(path.stem) for path in directory.glob("[0-9]*.log")), default=0)
    for path in snapshots(directory):
        if int(path.name.partition("-")[0]) >= log_start:
            with suppress(FileNotFoundError):
                yield Batch(path, 0, 0, path.read_bytes())
