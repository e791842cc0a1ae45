"""Generates the manual's tables of limits from quorate/limits.h, and fails if the page is stale.

Each section of the header becomes the table below the line "<!-- generated: TITLE -->". With QUORATE_REWRITE set, the
check rewrites the page instead of failing.
"""

import ast
import operator
import re
import sys

from pages import MANUAL, ROOT, as_markdown, check_or_rewrite, commented, read, table, with_block

PAGE = MANUAL / "limits.md"
CONSTANT = r"inline constexpr \w+ (k\w+) = (.*);"
UNITS = {"TiB": 1 << 40, "GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10, "bytes": 1}
OPERATIONS = {ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul, ast.LShift: operator.lshift}


def evaluate(expression: str, known: dict[str, int]) -> int:
    """Evaluates the arithmetic that C++ and Python share, and refuses any other expression."""
    def value_of(node: ast.expr) -> int:
        match node:
            case ast.Constant(int(number)):
                return number
            case ast.Name(name) if name in known:
                return known[name]
            case ast.BinOp(left, operation, right) if type(operation) in OPERATIONS:
                return OPERATIONS[type(operation)](value_of(left), value_of(right))
        sys.exit(f"can't evaluate this expression of limits.h: {expression}")

    return value_of(ast.parse(re.sub(r"(?<=\d)(?:'|u?l*\b)", "", expression), mode="eval").body)


def value_cell(name: str, value: int) -> str:
    if "Bytes" not in name:
        return f"{value:,}"
    return next(f"{value // size:,} {unit}" for unit, size in UNITS.items() if value % size == 0)


def main() -> None:
    header, page = read(ROOT / "include/quorate/limits.h"), read(PAGE)
    _, *sections = re.split(r"^// ---- (.*?) -+\n", header, flags=re.MULTILINE)
    values: dict[str, int] = {}
    for title, section in zip(sections[::2], sections[1::2], strict=True):
        body = []
        for comment, name, expression in commented(section, CONSTANT, "limits.h"):
            values[name] = evaluate(expression, values)
            body.append([as_markdown(comment), value_cell(name, values[name]), f"`{name}`"])
        page = with_block(page, title, table(["limit", "value", "constant"], body))
    if len(values) != header.count("constexpr "):
        sys.exit("each constant of limits.h must fit into one line, and be part of a section")
    check_or_rewrite(PAGE, page)


if __name__ == "__main__":
    main()
