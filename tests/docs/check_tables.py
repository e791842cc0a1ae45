"""Compares the manual's hand-written tables with the code: error reasons, limits, headers and packages."""

import math
import re
from collections.abc import Iterator

from pages import MANUAL, ROOT, code_words, differences, finish, read, rows


def check_reasons() -> Iterator[str]:
    codes = re.findall(r'\{"(\w+)", absl::StatusCode::(\w+)\}', read(ROOT / "lib/base/status.cc"))
    documented = {name.strip("`"): code.strip("`") for name, code, *_ in rows(MANUAL / "errors.md", "reason")}
    yield from differences("reasons", documented, dict(codes))


def check_limits() -> Iterator[str]:
    constants = dict(re.findall(r"constexpr \w+ (k\w+) = (.*);", read(ROOT / "include/quorate/limits.h")))

    def evaluate(expression: str) -> int:
        if " - " in expression:
            left, right = expression.split(" - ")
            return evaluate(left) - evaluate(right)
        if " << " in expression:
            left, right = expression.split(" << ")
            return evaluate(left) << evaluate(right)
        if expression in constants:
            return evaluate(constants[expression])
        return int(expression.replace("'", "").rstrip("ul"))

    units = {"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40}
    documented = {name.strip("`"): math.prod(units.get(word) or int(word.replace(",", "")) for word in value.split())
                  for _, value, name, *_ in rows(MANUAL / "limits.md", "limit", "value", "constant")}
    yield from differences("limits", documented, {name: evaluate(name) for name in documented if name in constants})


def check_lists() -> Iterator[str]:
    include = ROOT / "include/quorate"
    headers = [str(header.relative_to(include)) for header in include.rglob("*.h")]
    documented = [name for row in rows(MANUAL / "api-index.md", "header") for name in code_words(row[0])]
    yield from differences("headers", dict.fromkeys(documented, "a row"), dict.fromkeys(headers, "a row"))

    documented = [name for row in rows(MANUAL / "install.md", "package") for name in code_words(row[0])]
    packages = [row.split()[3] for row in re.findall(r"^\w.*", read(ROOT / "cmake/packages.txt"), re.MULTILINE)]
    yield from (f"install.md lacks the package {name}" for name in packages if name not in documented)


if __name__ == "__main__":
    finish([*check_reasons(), *check_limits(), *check_lists()])
