"""Reads the Markdown pages of the repository, and keeps their generated parts up to date."""

import os
import re
import sys
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MANUAL = ROOT / "docs/manual"
FOLDERS = ["bench", "cmake", "docs", "examples", "include", "lib", "proto", "tests"]
FENCED = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
# A quotation, a JSON document, or a word without the punctuation around it.
WORD = re.compile(r"`[^`]+`|\{.*\}|[^\s(]\S*?(?=(?:'s)?[.,;:)]*(?:\s|$))")
# A flag, a name with punctuation or capitals inside, or anything that Markdown would interpret.
LOOKS_LIKE_CODE = re.compile(r"^--|[a-zA-Z][.:/]+\w|^(?:k|[A-Z][a-z]+)[A-Z][a-z]|[*_=\\<>{}]|\(\)")


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8")


def all_pages() -> list[Path]:
    return sorted([*ROOT.glob("*.md"), *(page for folder in FOLDERS for page in (ROOT / folder).rglob("*.md"))])


def prose(page: Path) -> str:
    """Returns the page without its code blocks."""
    return FENCED.sub("", read(page))


def rows(page: Path, *header: str) -> list[list[str]]:
    """Returns the body rows of every table in `page` whose column titles begin with the titles in `header`."""
    found = []
    for table in re.findall(r"(?:^\|.*\n)+", prose(page), re.MULTILINE):
        head, _, *body = [[cell.strip() for cell in line[1:-1].split("|")] for line in table.splitlines()]
        if tuple(head[:len(header)]) == header:
            found += body
    if not found:
        sys.exit(f"{page.name} has no table with the columns {', '.join(header)}")
    return found


def code_words(cell: str) -> list[str]:
    return re.findall(r"`([^`]+)`", cell)


def differences(subject: str, documented: dict, actual: dict) -> list[str]:
    missing = "nothing"
    return [f"{subject}: for {key} the manual has {documented.get(key, missing)}, the code {actual.get(key, missing)}"
            for key in sorted(documented.keys() | actual.keys())
            if documented.get(key, missing) != actual.get(key, missing)]


def finish(problems: Iterable[str]) -> None:
    report = "\n".join(problems)
    if report:
        sys.exit(report)
    print("ok")


# ---- Generated parts ----


def as_markdown(text: str) -> str:
    """Marks up a comment or a help text. Names become code, and the paths of the manual's pages become links."""
    def marked(word: re.Match) -> str:
        if page := re.fullmatch(r"docs/manual/([\w-]+\.md)", word[0]):
            return f"[{page[1]}]({page[1]})"
        return f"`{word[0]}`" if "`" not in word[0] and LOOKS_LIKE_CODE.search(word[0]) else word[0]

    return WORD.sub(marked, text)


def table(titles: list[str], body: Iterable[list[str]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |" for cells in [titles, *body]]
    return "\n".join([lines[0], "|---" * len(titles) + "|", *lines[1:]])


def commented(source: str, declaration: str, where: str) -> list[tuple[str, ...]]:
    """Returns the comment above each declaration, and the pattern's groups. Exits if a declaration has no comment."""
    found = []
    for match in re.finditer(rf"((?:^ *// .*\n)*)^ *{declaration}", source, re.MULTILINE):
        if not match[1]:
            sys.exit(f"the manual needs a comment above this line of {where}: {match[0].strip()}")
        found.append((" ".join(re.findall(r"^ *// (.*)", match[1], re.MULTILINE)), *match.groups()[1:]))
    return found


def with_block(page: str, title: str, block: str) -> str:
    """Replaces the paragraph or table below the line "<!-- generated: TITLE -->"."""
    marker = f"<!-- generated: {title} -->"
    page, count = re.subn(rf"{re.escape(marker)}\n\n(?:.+\n)+", lambda _: f"{marker}\n\n{block}\n", page)
    return page if count == 1 else sys.exit(f"the page needs one paragraph below {marker}")


def check_or_rewrite(page: Path, generated: str, arguments: str = "") -> None:
    """Ends a generator. Fails if the page is stale, or rewrites the page if QUORATE_REWRITE is set."""
    if generated != read(page):
        if "QUORATE_REWRITE" not in os.environ:
            command = f"QUORATE_REWRITE=1 python3 -B tests/docs/{Path(sys.argv[0]).name} {arguments}"
            sys.exit(f"{page.name} is stale. To regenerate it, run:\n{command.strip()}")
        page.write_text(generated, encoding="utf-8")
    finish([])
