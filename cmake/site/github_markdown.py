"""Reads GitHub's Markdown, and rewrites what the Markdown of MkDocs would show differently."""
import re
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

# A link within the repository. Code spans match too, without a `path`, so that nothing inside them passes for a link.
LINK = re.compile(r"`[^`]*`|\[(?P<text>(?:`[^`]*`|[^][`])*)\]\((?P<path>[^)#:\s]*)(?P<anchor>#[^)\s]*)?\)")
ITEM = re.compile(r" *([*-]|\d+\.) +")


def classify(text: str) -> Iterator[tuple[str, bool]]:
    """Yields each line, and whether it belongs to a fenced block."""
    is_inside = False
    for line in text.splitlines():
        is_fence = line.lstrip().startswith("```")
        yield line, is_inside or is_fence
        is_inside ^= is_fence


def prose_lines(text: str) -> Iterator[str]:
    return (line for line, is_code in classify(text) if not is_code)


def title_of(page: Path) -> str:
    return page.read_text(encoding="utf-8").partition("\n")[0].lstrip("# ").replace("`", "")


def indent_lists(text: str) -> str:
    """GitHub aligns an item's further blocks with its text. MkDocs wants four spaces for each level, and a blank
    line before an item that follows such a block."""
    lines: list[str] = []
    columns: list[int] = []  # where the text of each open item begins
    was_code = is_in_first_block = False
    for line, is_code in classify(text):
        indent = len(line) - len(line.lstrip())
        item = None if is_code else ITEM.match(line)
        if line and not (is_code and was_code) and (item or is_code or not lines or not lines[-1]):
            columns = [column for column in columns if column <= indent]
        margin = min(columns[-1], indent) if columns else 0
        if item and not is_in_first_block:
            lines.append("")
        lines.append("    " * len(columns) + line[margin:] if line else "")
        if item:
            columns.append(item.end())
        is_in_first_block = bool(item or (is_in_first_block and line and not is_code))
        was_code = is_code
    return "\n".join(lines)


def convert(text: str, retarget: Callable[[str], str]) -> str:
    """Returns the page for MkDocs, with GitHub's anchors. `retarget` gives the new path of each link."""
    anchors: Counter[str] = Counter()

    def convert_link(link: re.Match[str]) -> str:
        return f"[{link['text']}]({retarget(link['path'])}{link['anchor'] or ''})" if link["path"] else link[0]

    def convert_line(line: str) -> str:
        if re.match(r"#+ ", line):
            words = re.sub(r"\]\(.*?\)", "", line.lstrip("# "))
            anchor = re.sub(r"[^\w -]", "", words.lower()).replace(" ", "-")
            line += f" {{#{anchor}-{anchors[anchor]}}}" if anchors[anchor] else f" {{#{anchor}}}"
            anchors[anchor] += 1
        if line.lstrip().startswith("|"):  # MkDocs would show the backslash of a bar in a code span
            line = re.sub(r"`[^`]*`", lambda span: span[0].replace("\\|", "|"), line)
        return LINK.sub(convert_link, line)

    return "".join(f"{line if is_code else convert_line(line)}\n" for line, is_code in classify(indent_lists(text)))
