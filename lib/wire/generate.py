#!/usr/bin/env python3
"""Turns the definitions of Kafka's APIs (wire/messages/*.def) into C++.

From NAME.def it writes wire/messages/NAME.h with the structs, and NAME.cc with their Describe functions
(wire/describe.h). From all files together it writes the API keys, the table of versions, and wire/all_apis.h.
docs/internals/formats/messages.md describes the syntax.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

# Each type of a definition, with its C++ type and its usual default.
PRIMITIVES: dict[str, tuple[str, str | None]] = {
    "bool": ("bool", "false"),
    "int8": ("int8_t", "0"),
    "int16": ("int16_t", "0"),
    "uint16": ("uint16_t", "0"),
    "int32": ("int32_t", "0"),
    "int64": ("int64_t", "0"),
    "float64": ("double", "0"),
    "error": ("ErrorCode", "kNone"),
    "uuid": ("Uuid", None),
    "string": ("std::string", None),
    "bytes": ("std::string", None),
    "records": ("Records", None),
    "records_view": ("absl::string_view", None),
}
# Each header, with the names that need it.
INCLUDES = {
    "<cstdint>": "int",
    "<optional>": "std::optional",
    "<string>": "std::string",
    "<vector>": "std::vector",
    '"absl/strings/string_view.h"': "absl::string_view",
    '"quorate/types.h"': "Uuid",
    '"wire/api.h"': "ApiKey",
    '"wire/errors.h"': "ErrorCode",
    '"wire/rule.h"': " Records ",
}

API = re.compile(r"api (\w+) key (\d+) versions (\d+)-(\d+)(?: flexible (\d+))?(?: served (\d+))?")
CONSTANT = re.compile(r"const (k\w+) (\w+) (\S+)")
STRUCT = re.compile(r"struct (\w+)")
FIELD = re.compile(
    r"(?P<name>\w+) (?P<array>\[\])?(?P<type>\w+)(?: tag (?P<tag>\d+))?(?: since (?P<since>\d+))?"
    r"(?: until (?P<until>\d+))?(?P<nullable> nullable(?: (?P<nullable_since>\d+))?)?(?: default (?P<default>\S+))?"
)


class DefinitionError(Exception):
    """A mistake in a definition. Its text begins with the place."""


@dataclass
class Line:
    place: str
    text: str  # without its indentation and its comment
    above: list[str]  # the comment lines before it
    beside: str  # the comment at its end
    children: list[Line] = field(default_factory=list)

    def error(self, what: str) -> DefinitionError:
        return DefinitionError(f"{self.place}: {what}")

    def commented(self, code: list[str]) -> list[str]:
        return [*self.above, f"{code[0]}  {self.beside}".rstrip(), *code[1:]]


@dataclass
class Api:
    line: Line
    name: str
    key: int
    versions: str  # the members of wire::Api from min_version on
    has_messages: bool = False


@dataclass
class Field:
    line: Line
    name: str
    type: str
    is_array: bool
    tag: str | None
    since: str | None
    until: str | None
    is_nullable: bool
    nullable_since: str | None
    default: str | None

    @property
    def member(self) -> str:
        return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", self.name).lower()

    def declaration(self) -> str:
        cpp_type, default = PRIMITIVES.get(self.type, (self.type, None))
        if self.is_array:
            cpp_type, default = f"std::vector<{cpp_type}>", None
        default = f"{cpp_type}()" if self.default == "empty" else self.default or default
        if self.is_nullable:
            cpp_type = f"std::optional<{cpp_type}>"
        return f"{cpp_type} {self.member}{f' = {default}' if default else ''};"

    def description(self) -> str:
        rule = ["kBytes"] if self.type == "bytes" else []
        calls = {"Tag": self.tag, "Since": self.since, "Until": self.until, "NullableSince": self.nullable_since}
        if self.tag and self.type in PRIMITIVES and not self.is_array:
            calls["Default"] = self.default
        rule += [f"{name}({value})" for name, value in calls.items() if value is not None]
        arguments = [f'"{self.name}"', f"m.{self.member}", ".".join(rule)]
        return f"f({', '.join(filter(None, arguments))});"


@dataclass
class Struct:
    line: Line
    name: str
    nested: list[Struct] = field(default_factory=list)
    fields: list[Field] = field(default_factory=list)
    api: Api | None = None  # set for a request or a response
    is_compared: bool = False  # a tagged field is left out if it equals its default

    def declaration(self) -> list[str]:
        body: list[str] = []
        if self.api:
            body.append(f"static constexpr ApiKey kKey = ApiKey::k{self.api.name};")
            if self.name.endswith("Request"):
                body.append(f"using Response = {self.api.name}Response;")
        for struct in self.nested:
            body += struct.declaration()
        for each in self.fields:
            body += each.line.commented([each.declaration()])
        if self.is_compared:
            body.append(f"friend bool operator==(const {self.name}&, const {self.name}&) = default;")
        return self.line.commented([f"struct {self.name} {{", *indented(body), "};"])

    def descriptions(self, scope: str = "") -> Iterator[str]:
        for struct in self.nested:
            yield from struct.descriptions(f"{scope}{self.name}::")
        parameters = ("Fields& f, {}& m" if self.fields else "Fields&, {}&").format(scope + self.name)
        yield f"void Describe({parameters}) {{"
        yield from indented([each.description() for each in self.fields])
        yield "}"
        if self.api:
            yield f"QUORATE_WIRE_MESSAGE({self.name})"


def indented(lines: list[str]) -> list[str]:
    return [f"  {line}" for line in lines]


def read_lines(path: Path) -> list[Line]:
    """Returns the lines without indentation. The lines that are indented below one are its children."""
    levels: list[list[Line]] = [[]]
    above: list[str] = []
    for number, raw in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        code, slashes, comment = raw.partition("//")
        if not code.strip():
            above = [*above, slashes + comment] if slashes else []
            continue
        line = Line(f"{path}:{number}", " ".join(code.split()), above, slashes + comment)
        above = []
        depth, odd = divmod(len(code) - len(code.lstrip()), 2)
        if odd or depth >= len(levels):
            raise line.error("each level is indented by two spaces")
        levels[depth].append(line)
        levels[depth + 1 :] = [line.children]
    return levels[0]


def parse_field(line: Line, structs: dict[str, Struct]) -> Field:
    match = FIELD.fullmatch(line.text)
    if not match or line.children:
        raise line.error("expected NAME TYPE [tag N] [since N] [until N] [nullable [N]] [default VALUE]")
    parsed = Field(line, match["name"], match["type"], bool(match["array"]), match["tag"], match["since"],
                   match["until"], bool(match["nullable"]), match["nullable_since"], match["default"])
    if parsed.type not in PRIMITIVES and parsed.type not in structs:
        raise line.error(f"{parsed.type} is neither a basic type nor a struct above this line")
    if parsed.tag and (parsed.until or parsed.nullable_since or parsed.type == "bytes"):
        raise line.error("a tagged field can't have `until`, `nullable N` or the type bytes")
    if parsed.tag and parsed.type in structs and not parsed.is_array:
        structs[parsed.type].is_compared = True
    return parsed


def parse_struct(line: Line, name: str, outer: dict[str, Struct]) -> Struct:
    struct = Struct(line, name)
    visible = dict(outer)
    for child in line.children:
        if match := STRUCT.fullmatch(child.text):
            visible[match[1]] = parse_struct(child, match[1], visible)
            struct.nested.append(visible[match[1]])
        else:
            struct.fields.append(parse_field(child, visible))
    tags = [int(each.tag) for each in struct.fields if each.tag]
    if tags != sorted(set(tags)):
        raise line.error("tagged fields must be in the order of their tags")
    return struct


class Definition:
    """The contents of one file."""

    def __init__(self, path: Path) -> None:
        self.stem = path.stem
        self.apis: list[Api] = []
        self.constants: list[str] = []
        self.structs: dict[str, Struct] = {}
        for line in read_lines(path):
            if match := API.fullmatch(line.text):
                self.add_api(line, match)
            elif match := STRUCT.fullmatch(line.text):
                self.structs[match[1]] = parse_struct(line, match[1], self.structs)
            elif (match := CONSTANT.fullmatch(line.text)) and match[2] in PRIMITIVES:
                cpp_type = "absl::string_view" if match[2] == "string" else PRIMITIVES[match[2]][0]
                self.constants += line.commented([f"inline constexpr {cpp_type} {match[1]} = {match[3]};"])
            else:
                raise line.error("expected `api NAME key N versions N-N [flexible N] [served N]`, `struct` or `const`")

    def add_api(self, line: Line, match: re.Match[str]) -> None:
        name, key, oldest, newest, flexible, served = match.groups()
        api = Api(line, name, int(key), f"{oldest}, {newest}, {flexible or 'INT16_MAX'}, {served or oldest}")
        self.apis.append(api)
        if not line.children:
            return
        if [child.text for child in line.children] != ["request", "response"]:
            raise line.error("an API has a `request` and a `response`, or neither")
        api.has_messages = True
        line.children[0].above = line.above + line.children[0].above
        for child in line.children:
            message = parse_struct(child, name + child.text.title(), self.structs)
            message.api = api
            self.structs[message.name] = message

    def header(self) -> str:
        body = self.constants + [f"struct {api.name}Response;" for api in self.apis if api.has_messages]
        for struct in self.structs.values():
            body += ["", *struct.declaration()]
        code = [line.partition("//")[0] for line in body]
        return cpp_file([header for header, name in INCLUDES.items() if any(name in line for line in code)], body)

    def source(self) -> str:
        body = [line for struct in self.structs.values() for line in struct.descriptions()]
        return cpp_file([f'"wire/messages/{self.stem}.h"', '"wire/describe.h"'], body)


def cpp_file(includes: list[str], body: list[str]) -> str:
    lines = [f"#include {header}" for header in includes]
    return "\n".join([*lines, "", "namespace quorate::wire {", "", *body, "", "}  // namespace quorate::wire", ""])


def sorted_apis(definitions: list[Definition]) -> list[Api]:
    by_key: dict[int, Api] = {}
    for definition in definitions:
        for api in definition.apis:
            if by_key.setdefault(api.key, api) is not api:
                raise api.line.error(f"{by_key[api.key].name} has the key {api.key} already")
    return [by_key[key] for key in sorted(by_key)]


def outputs(definitions: list[Definition]) -> dict[str, str]:
    apis = sorted_apis(definitions)
    with_structs = [definition for definition in definitions if definition.structs]
    keys = [f"k{api.name} = {api.key}," for api in apis]
    rows = [f'{{ApiKey::k{api.name}, {str(api.has_messages).lower()}, "{api.name}", {api.versions}}},' for api in apis]
    visits = [f"visit.template operator()<{api.name}Request>();" for api in apis if api.has_messages]
    files = {
        "api_keys.inc": "\n".join([*keys, ""]),
        "api_rows.inc": "\n".join([*rows, ""]),
        "all_apis.h": cpp_file(
            [f'"wire/messages/{definition.stem}.h"' for definition in with_structs],
            ["template <typename Visit>", "void ForEachRequestType(Visit visit) {", *indented(visits), "}"],
        ),
    }
    for definition in with_structs:
        files[f"messages/{definition.stem}.h"] = definition.header()
        files[f"messages/{definition.stem}.cc"] = definition.source()
    return files


def write(folder: Path, files: dict[str, str]) -> None:
    """Leaves an unchanged file alone, so that its users aren't compiled again. Removes the files of earlier runs."""
    (folder / "messages").mkdir(parents=True, exist_ok=True)
    for stale in {*folder.glob("messages/*.h"), *folder.glob("messages/*.cc")} - {folder / name for name in files}:
        stale.unlink()
    for name, body in files.items():
        text = "// Generated by lib/wire/generate.py from lib/wire/messages/*.def. Don't edit.\n"
        text += ("#pragma once\n" if name.endswith(".h") else "") + body
        path = folder / name
        if not path.exists() or path.read_text(encoding="utf-8") != text:
            path.write_text(text, encoding="utf-8")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", type=Path, help="the folder that sources include as wire/")
    parser.add_argument("definitions", type=Path, nargs="+")
    arguments = parser.parse_args()
    try:
        write(arguments.output, outputs([Definition(path) for path in arguments.definitions]))
    except DefinitionError as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
