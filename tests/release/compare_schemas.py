"""Checks that today's protobuf schemas have each field, enumerator and method of the last release, unchanged."""

import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from compile_examples import RELEASE, ROOT, extract
from google.protobuf import descriptor_pb2


def types_in(scope: str, messages: list, enums: list) -> Iterator[str]:
    for enum in enums:
        yield from (f"{scope}.{enum.name}.{value.name} = {value.number}" for value in enum.value)
    for message in messages:
        name = f"{scope}.{message.name}"
        for field in message.field:
            oneof = message.oneof_decl[field.oneof_index].name if field.HasField("oneof_index") else ""
            yield (f"{name}.{field.name} = {field.number}, of type {field.type_name or field.type}, with label "
                   f"{field.label} and oneof '{oneof}'")
        yield from types_in(name, message.nested_type, message.enum_type)


def declarations(folder: Path) -> Iterator[str]:
    with tempfile.NamedTemporaryFile() as output:
        subprocess.run(["protoc", f"-I{folder}", f"-o{output.name}", *folder.rglob("*.proto")], check=True)
        files = descriptor_pb2.FileDescriptorSet.FromString(output.read()).file
    for file in files:
        yield from types_in(file.package, file.message_type, file.enum_type)
        for service in file.service:
            yield from (f"{file.package}.{service.name}.{method.name}({method.input_type}) returns {method.output_type}"
                        for method in service.method)


def main() -> None:
    with tempfile.TemporaryDirectory() as temporary:
        if not extract("proto", temporary):
            return
        released = set(declarations(Path(temporary, "proto")))
    if missing := released - set(declarations(ROOT / "proto")):
        sys.exit("\n".join([f"today's schemas lack these declarations of {RELEASE}:", *sorted(missing)]))
    print(f"{len(released)} declarations of {RELEASE} are unchanged")


if __name__ == "__main__":
    main()
