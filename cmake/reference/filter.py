"""Doxygen's input filter. It prints a public header with its plain comments in Doxygen's form.

Each header becomes a page in the group under which index.md lists it. That index becomes the main page.

usage: filter.py FILE
"""
import re
import sys
from collections.abc import Iterator
from itertools import groupby
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
INDEX = ROOT / "cmake/reference/index.md"
HEADERS = ROOT / "include/quorate"


def label(name: str) -> str:
    return re.sub(r"\W+", "_", name.lower())


def read_sections() -> dict[str, list[str]]:
    """Returns the paragraphs and tables of each group."""
    text = INDEX.read_text()
    sections = (section.strip().split("\n\n") for section in text.split("\n## ")[1:])
    return {group: blocks for group, *blocks in sections}


def headers_in(block: str) -> dict[str, str]:
    """Returns the headers and their summaries, if the block is a table of headers."""
    rows = re.findall(r"^\| (`.*?) \| (.*) \|$", block, re.MULTILINE) if block.startswith("| header |") else []
    return {header: summary for names, summary in rows for header in re.findall(r"`(.*?)`", names)}


def escape(text: str) -> str:
    """Keeps Doxygen from reading commands or tags into the text outside backquotes."""
    return re.sub(r'(`[^`]*`)|[\\@<>&#%$"]|--|(?<!\w)::', lambda found: found[1] or "\\" + found[0], text)


def document(comment: list[str]) -> Iterator[str]:
    """Converts a run of comment lines. A paragraph that is indented throughout is an example or a table."""
    lines = [line.lstrip()[3:] for line in comment]
    paragraphs = "\n".join(lines).strip("\n").split("\n\n")
    for is_code, run in groupby(paragraphs, lambda text: all(line.startswith("  ") for line in text.splitlines())):
        text = "\n\n".join(run)
        text = f"\\code\n{text}\n\\endcode" if is_code else escape(text)
        yield from (f"/// {line}" for line in f"{text}\n".split("\n"))


def convert_code(line: str, page: str) -> str:
    if re.fullmatch(r"namespace quorate[\w:]* \{", line):
        return f"{line}\n/// \\addtogroup {page}\n/// @{{\n"
    if line.startswith("}  // namespace quorate"):
        return "/// @}\n}"
    code, separator, comment = line.partition("  // ")
    return f"{code}  ///< {escape(comment)}" if separator and code.rstrip().endswith((";", ",")) else line


def convert_header(path: Path) -> Iterator[str]:
    name = path.relative_to(HEADERS).as_posix()
    group, summary = next((group, headers[name]) for group, blocks in read_sections().items()
                          for headers in map(headers_in, blocks) if name in headers)
    runs = groupby(path.read_text().splitlines(), lambda line: line.lstrip().startswith("//"))
    yield f"/// \\defgroup {label(name)} {name}\n/// \\ingroup {label(group)}\n/// \\brief {escape(summary)}\n///"
    yield from document([line for line in next(runs)[1] if not line.startswith("// File:")])
    yield ""
    for is_comment, run in runs:
        lines = list(run)
        if not is_comment:
            yield from (convert_code(line, label(name)) for line in lines)
        else:
            yield from document([line for line in lines if not re.fullmatch(r"\s*// ----.*--", line)])


def main_page() -> Iterator[str]:
    groups = read_sections()
    yield "/// \\mainpage API reference"
    for group, blocks in groups.items():
        yield f"/// ## {group}"
        for block in blocks:
            if headers := headers_in(block):
                yield "/// | header | contents |\n/// |---|---|"
                yield from (f"/// | \\ref {label(name)} | {escape(summary)} |" for name, summary in headers.items())
            else:
                yield from (f"/// {line if line.startswith('|-') else escape(line)}" for line in block.splitlines())
            yield "///"
    yield from (f"\n/// \\defgroup {label(group)} {group}" for group in groups)


if __name__ == "__main__":
    given = Path(sys.argv[1]).resolve()
    print("\n".join(main_page() if given == INDEX else convert_header(given)))
