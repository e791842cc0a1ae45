"""Generates parts of the manual's page of problems from lib/base/problem_kinds.cc, and fails if the page is stale.

Each kind has a section, whose text says who reports the kind and what it means. The quotation at the end of each
section is generated, and so is the paragraph or table below each line "<!-- generated: TITLE -->".
With QUORATE_REWRITE set, the check rewrites the page instead of failing.
"""

import re
import sys
from typing import NamedTuple

from pages import MANUAL, ROOT, check_or_rewrite, finish, read, with_block

PAGE = MANUAL / "problems.md"
SOURCE = ROOT / "lib/base/problem_kinds.cc"

STRING = r'"(?:[^"\\]|\\.)*"'
TEXT = rf"{STRING}(?:\s+{STRING})*"
ROW = rf'\{{"([\w/]+)", (k\w+), (k\w+)(?:,\s+(k\w+|{TEXT}))?\}}'
COMMAND = r"quorate [a-z-]+(?: set| [a-z][a-z-]{3,})?(?: --[\w=-]+| \d+| [A-Z_]{2,})*|ulimit -n"
NAME = r"\w+(?:(?:[./_=]|::)\w[\w-]*)+|\b\w*[a-z][A-Z]\w+|::"
SECTION = re.compile(r"^### `(\w+)`\n\n(.*?)(?=^#|\Z)", re.MULTILINE | re.DOTALL)

SEVERITIES = {"kError": "An error", "kWarning": "A warning", "kNotice": "A notice"}
PROBES = {"kLiveness": "`live`", "kReadiness": "`ready`", "kNextStop": "`in-sync`", "kNothing": "no probe"}
REPORTERS = ["Member", "Host", "Cluster"]

# The code names the cases of a kind, and only the page puts them into words. The first three apply to any kind.
CASES = {
    "host": "On a host",
    "topic": "On an instance, for its sharded state",
    "node": "On a node, for the controllers' quorum",
    "apply_behind/refusing": "From 2 s on",
    "apply_hangs/callback": "For a publisher, watcher or callback",
    "certificate_expiring/invalid": "Once the certificate is invalid",
    "certificate_refused/since_start": "If so since the start",
    "clients_refused/timestamps": "For timestamps",
    "data_plane_hangs/stopped": "If the call has outlasted the instance's shutdown",
    "disk_full": "Once the reserve is reached",
    "disk_full/behind": "Once a member has no room for committed records",
    "disk_full/near": "While a member or host still has its reserve",
    "follower_silent/new": "In the first 2 s of the leader's term",
    "follower_silent/outside": "For a replica outside the ISR",
    "host_down/refused": "If it runs, but the connection is refused",
    "issuer_keys_missing/since_start": "If so since the start",
    "messages_stuck/conflict": "If sender and receiver disagree about the past",
    "no_leader/empty": "While the log is empty",
    "no_leader/reached": "If all voters are connected",
    "no_leader/repair": "During a repair at the start",
    "partitions_waiting/lease": "As a node's own problem",
    "partitions_without_majority/failed": "If its replicas have failed",
    "raft_replica_failed/ahead": "If the replica has halted because its leader runs on an older copy",
    "raft_replica_failed/undeclared": "If the topic isn't declared",
    "readers_hang/all": "Once the queries hold all readers",
    "records_refused/directory": "For one partition's directory or linked disk",
    "replicas_copying/closed": "While a replica isn't open",
    "single_copy/growing": "If the topic has yet to grow",
    "too_few_replicas/growing": "If the topic has yet to grow",
    "topic_missing/deleted": "If the topic was deleted",
    "topic_missing/others": "If the topic needs further instances",
    "transaction_open/hanging": "If the transaction hangs",
    "under_replicated/no_spare": "If the partition can't spare another replica",
}


class Row(NamedTuple):
    key: str
    severity: str
    blocks: str
    remedy: str


# ---- The code's tables ----


def elements(source: str, array: str, pattern: str) -> list:
    """Returns the pattern's groups for each element. Exits if the array has anything else, so that no row is missed."""
    body = re.search(rf" {array}\[\] = \{{(.*?)\}};\n", source, re.DOTALL)
    if not body:
        sys.exit(f"{SOURCE.name} has no array {array}")
    if rest := re.sub(pattern, "", body[1]).strip(", \n"):
        sys.exit(f"can't read this part of {array} in {SOURCE.name}: {rest}")
    return re.findall(pattern, body[1])


def unquoted(literals: str) -> str:
    return "".join(literal[1:-1] for literal in re.findall(STRING, literals)).replace('\\"', '"')


def rows_by_kind(source: str) -> dict[str, list[Row]]:
    constants = dict(re.findall(rf"constexpr char (k\w+)\[\] =\s+({TEXT});", source))
    kinds: dict[str, list[Row]] = {}
    for array in re.findall(r"constexpr ProblemKind (k\w+)\[\]", source):
        for key, severity, blocks, remedy in elements(source, array, ROW):
            text = unquoted(constants[remedy] if remedy.startswith("k") else remedy)
            kinds.setdefault(key.partition("/")[0], []).append(Row(key, severity, blocks, text))
    return kinds


# ---- Markdown ----


def link(kind: str) -> str:
    return f"[`{kind}`](#{kind})"


def marked_up(remedy: str) -> str:
    """A remedy is plain text, because programs print it. Its commands and names become code."""
    return re.sub(f"{COMMAND}|{NAME}", r"`\g<0>`", remedy.removesuffix(".")) + "."


def case_of(key: str) -> str:
    case = key.partition("/")[2]
    words = CASES.get(key, CASES.get(case) if case else "Normally")
    return words or sys.exit(f"say when {key} applies, in CASES of {__file__}")


def ranking(row: Row) -> str:
    remedy = f"Remedy: {marked_up(row.remedy)}" if row.remedy else "The remedy depends on the cause."
    return f"{SEVERITIES[row.severity]} that fails {PROBES[row.blocks]}. {remedy}"


def quotation(rows: list[Row]) -> str:
    if len(rows) == 1:
        return f"> {ranking(rows[0])}"
    return "\n".join(f"> * *{case_of(row.key)}:* {ranking(row)}" for row in rows)


def names_on_node(source: str) -> str:
    lines = ["| a member or host says | for the controllers, a node says | for a Raft topic, an instance says |",
             "|---|---|---|"]
    for names in elements(source, "kNamesOnNode", r'\{"(\w+)", "(\w*)", "(\w+)"\}'):
        lines.append("|" + "".join(f" {link(name)} |" if name else " |" for name in names))
    return "\n".join(lines)


# ---- The page ----


def with_quotation(section: re.Match, kinds: dict[str, list[Row]]) -> str:
    meaning = re.sub(r"^>.*\n?", "", section[2], flags=re.MULTILINE).strip()
    return f"### `{section[1]}`\n\n{meaning}\n\n{quotation(kinds[section[1]])}\n\n"


def main() -> None:
    source, stored = read(SOURCE), read(PAGE)
    kinds = rows_by_kind(source)
    sections = SECTION.findall(stored)
    listed = [kind for kind, _ in sections]
    faults = [f"{PAGE.name} lacks a section for {kind}" for kind in kinds if kind not in listed]
    faults += [f"{PAGE.name} has a section for {kind}, which has no row" for kind in listed if kind not in kinds]
    faults += [f"the section {kind} must say who reports it, as in **Member:**" for kind, text in sections
               if not any(f"**{reporter}:**" in text for reporter in REPORTERS)]
    if listed != sorted(set(listed)):
        faults.append(f"{PAGE.name} must have one section for each kind, in alphabetical order")
    if faults:
        finish(faults)

    page = SECTION.sub(lambda section: with_quotation(section, kinds), stored).rstrip() + "\n"
    for reporter in REPORTERS:
        links = [link(kind) for kind, text in sections if f"**{reporter}:**" in text]
        page = with_block(page, reporter, ",\n".join(links))
    page = with_block(page, "Other names", names_on_node(source))
    page = with_block(page, "Same names", ",\n".join(map(link, elements(source, "kSameOnNode", r'"(\w+)"'))))
    check_or_rewrite(PAGE, page)


if __name__ == "__main__":
    main()
