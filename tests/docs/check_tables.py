"""Compares the manual's hand-written tables with the code: the lists of headers and of packages."""

import re
from collections.abc import Iterator

from pages import MANUAL, ROOT, code_words, differences, finish, read, rows


def check_lists() -> Iterator[str]:
    include = ROOT / "include/quorate"
    headers = [str(header.relative_to(include)) for header in include.rglob("*.h")]
    documented = [name for row in rows(ROOT / "cmake/reference/index.md", "header") for name in code_words(row[0])]
    yield from differences("headers", dict.fromkeys(documented, "a row"), dict.fromkeys(headers, "a row"))

    documented = [name for row in rows(MANUAL / "install.md", "package") for name in code_words(row[0])]
    packages = [row.split()[3] for row in re.findall(r"^\w.*", read(ROOT / "cmake/packages.txt"), re.MULTILINE)]
    yield from (f"install.md lacks the package {name}" for name in packages if name not in documented)


if __name__ == "__main__":
    finish(check_lists())
