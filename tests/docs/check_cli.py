"""Generates the manual's page of commands from the program's --help, and fails if the page is stale.

    check_cli.py PROGRAM

Everything below the line "<!-- generated: Commands -->" is generated. With QUORATE_REWRITE set, the check rewrites the
page instead of failing.
"""

import functools
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from pages import MANUAL, as_markdown, check_or_rewrite, finish, read, table

PAGE = MANUAL / "cli.md"
MARKER = "<!-- generated: Commands -->\n"
# A build without librdkafka lacks these commands.
OPTIONAL_COMMANDS = {"console-producer", "console-consumer"}
# The page explains these once, and again only for a command that gives them another meaning.
COMMON_FLAGS = ["--bootstrap-server", "--bootstrap-controller", "--command-config", "--timeout-ms", "--output"]

# CLI11 begins a description in this column, and on the next line if the name reaches it.
COLUMN = 30
SECTION = re.compile(r"^(Positionals|Options|Subcommands):\n((?:  .*\n)*)", re.MULTILINE)
ENTRY = re.compile(rf"^  (?:(\S.*)\n {{{COLUMN}}}|(\S.{{{COLUMN - 3}}}))(.*)", re.MULTILINE)


class Argument(NamedTuple):
    name: str  # a flag's long name
    syntax: str
    meaning: str
    is_required: bool
    rules: str  # which other arguments it needs or excludes


class Command(NamedTuple):
    path: tuple[str, ...]
    purpose: str
    usage: str
    arguments: list[Argument]
    footer: str
    subcommands: list["Command"]

    @property
    def name(self) -> str:
        return " ".join(["quorate", *self.path])


# ---- The help ----


@functools.cache
def help_of(program: str, *command: str) -> str:
    return subprocess.run([program, *command, "--help"], capture_output=True, encoding="utf-8", check=True).stdout


def argument_of(head: str, meaning: str) -> Argument:
    declaration, *rules = re.split(r" (Needs|Excludes): ", head)
    names, *marks = declaration.split()
    # The help marks an argument that takes several values with "...", and appends a flag's implied value to its type.
    value = [re.sub(r"=[a-z]+$", "", mark) for mark in marks[:1] if mark not in ("REQUIRED", "TEXT")]
    syntax = " ".join([names.replace(",", ", "), *value, *["..."] * ("..." in marks)])
    # CLI11 orders these flags by their addresses in memory, which differ between builds.
    sentences = [f" {verb} {', '.join(f'`{flag}`' for flag in sorted(flags.split()))}."
                 for verb, flags in zip(rules[::2], rules[1::2], strict=True)]
    name = next((name for name in names.split(",") if name.startswith("--")), names)
    return Argument(name, syntax, meaning, "REQUIRED" in marks, "".join(sentences))


def command_of(program: str, path: tuple[str, ...] = (), inherited_footer: str = "") -> Command:
    text = help_of(program, *path)
    purpose, usage, rest = text.split("\n", 2)
    arguments, subcommands = [], []
    footer = SECTION.sub("", rest).strip()
    for title, lines in SECTION.findall(rest):
        if unread := ENTRY.sub("", lines).strip():
            sys.exit(f"can't read this part of the help of quorate {' '.join(path)}: {unread}")
        for long_head, short_head, meaning in ENTRY.findall(lines):
            head = (long_head or short_head).strip()
            if title == "Subcommands":
                subcommands.append(command_of(program, (*path, head), footer))
            elif head != "-h,--help":
                arguments.append(argument_of(head, meaning))
    is_own = footer not in (inherited_footer, SECTION.sub("", help_of(program).split("\n", 2)[2]).strip())
    return Command(path, purpose, usage.removeprefix("Usage: "), arguments, footer if is_own else "", subcommands)


def descendants(command: Command) -> Iterator[Command]:
    for subcommand in command.subcommands:
        yield subcommand
        yield from descendants(subcommand)


def common_arguments(program: Command) -> dict[str, Argument]:
    """Returns each common flag as most commands have it."""
    counts = Counter(argument._replace(is_required=False, rules="")
                     for command in descendants(program) for argument in command.arguments)
    return {flag: next(argument for argument, _ in counts.most_common() if argument.name == flag)
            for flag in COMMON_FLAGS}


# ---- The page ----


def sentence(text: str) -> str:
    """The help omits the last period. Brackets at its end hold the default, except for an example after "as"."""
    text, default = re.fullmatch(r"(.*?)(?:(?<! as) \[([^\]]*)\])?", text).groups()
    return f"{as_markdown(text).removesuffix('.')}." + (f" Default: {as_markdown(default)}." if default else "")


def argument_table(arguments: list[Argument]) -> str:
    return table(["argument", "meaning"], ([f"`{argument.syntax}`", "Required. " * argument.is_required
                                            + sentence(argument.meaning) + argument.rules] for argument in arguments))


def overview(commands: list[Command]) -> str:
    return table(["command", "purpose"], ([f"[`{command.path[-1]}`](#{command.name.replace(' ', '-')})",
                                           sentence(command.purpose)] for command in commands))


def section(command: Command, common: dict[str, Argument]) -> Iterator[str]:
    yield f"{'#' * (len(command.path) + 1)} {command.name}"
    yield sentence(command.purpose)
    yield f"```\n{command.usage}\n```"
    shared = [argument for argument in command.arguments
              if argument.name in common and argument.meaning == common[argument.name].meaning]
    if own := [argument for argument in command.arguments if argument not in shared]:
        yield argument_table(own)
    if shared:
        flags = [f"`{' '.join(word for word in argument.syntax.split() if word[0] == '-')}`"
                 + " (required)" * argument.is_required for argument in shared]
        yield f"[Common flags](#common-flags): {', '.join(flags)}."
    if command.footer:
        yield as_markdown(command.footer)
    if command.subcommands:
        yield overview(command.subcommands)


def generated(program: Command) -> str:
    common = common_arguments(program)
    parts = ["## Commands", overview(program.subcommands), "## Common flags", argument_table(list(common.values()))]
    parts += [part for command in descendants(program) for part in section(command, common)]
    return "\n\n".join(parts) + "\n"


def without(page: str, commands: set[str]) -> str:
    for name in commands:
        page = re.sub(rf"^\| \[`{name}`\].*\n", "", page, flags=re.MULTILINE)
        page = re.sub(rf"^## quorate {name}\n.*?(?=^## )", "", page, flags=re.MULTILINE | re.DOTALL)
    return page


def main(path: str) -> None:
    if "\nSubcommands:\n" not in help_of(path):
        print("not compared: this release of CLI11 lays the help out in another way")
        return
    program, stored = command_of(path), read(PAGE)
    opening, marker, _ = stored.partition(MARKER)
    if not marker:
        sys.exit(f"{PAGE.name} lacks the line {MARKER}")
    page = f"{opening}{marker}\n{generated(program)}"
    if lacking := OPTIONAL_COMMANDS - {command.path[0] for command in program.subcommands}:
        is_stale = page != without(stored, lacking)
        finish([f"{PAGE.name} is stale. Regenerate it with a build that has librdkafka."] if is_stale else [])
    else:
        check_or_rewrite(PAGE, page, path)


if __name__ == "__main__":
    main(sys.argv[1])
