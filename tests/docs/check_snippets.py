"""Checks the C++ snippets of the README and the manual.

    check_snippets.py COMPILER [INCLUDE_DIRECTORY;...]

A snippet below a line `<!-- from PATH -->` quotes the source file PATH, which is a tested program. The snippet's
lines must appear in that file in the same order. `// …` stands for lines that are left out. All other snippets are
compiled together, each in a namespace of its own.
"""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from pages import MANUAL, ROOT, finish, read

SNIPPET = re.compile(r"^(?:<!-- from (\S+) -->\n)?```(?:cpp|c\+\+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
INCLUDE = re.compile(r"^#include .*", re.MULTILINE)


def unindented(text: str) -> str:
    return "".join(f"\n{line.strip()}" for line in text.strip().splitlines()) + "\n"


def misquoted(page: Path, source: str, snippet: str) -> Iterator[str]:
    rest = unindented(read(ROOT / source))
    for part in map(unindented, snippet.split("// …")):
        if part not in rest:
            yield f"{page.relative_to(ROOT)} quotes lines that {source} doesn't have:{part}"
            return
        rest = rest[rest.index(part) + len(part) - 1:]


def main() -> None:
    compiler, *directories = sys.argv[1:]
    problems: list[str] = []
    includes: list[str] = []
    bodies: list[str] = []
    quotes = 0
    for page in [ROOT / "README.md", *sorted(MANUAL.rglob("*.md"))]:
        text = read(page)
        for match in SNIPPET.finditer(text):
            source, snippet = match.groups()
            if source:
                quotes += 1
                problems += misquoted(page, source, snippet)
                continue
            line = text.count("\n", 0, match.start(2)) + 1
            includes += INCLUDE.findall(snippet)
            bodies.append(f'namespace snippet_{len(bodies)} {{\n#line {line} "{page}"\n{INCLUDE.sub("", snippet)}}}')
    if not quotes or not bodies:
        problems.append(f"found {quotes} quoted snippets and {len(bodies)} to compile; expected at least one of each")

    command = [compiler, "-std=c++20", "-fsyntax-only", "-Werror=unused-result", f"-I{ROOT / 'include'}"]
    command += [f"-I{directory}" for directory in ";".join(directories).split(";") if directory]
    compiled = subprocess.run([*command, "-x", "c++", "-"], input="\n".join(includes + bodies), encoding="utf-8",
                              capture_output=True, check=False)
    if compiled.returncode != 0:
        problems.append(f"the snippets don't compile:\n{compiled.stderr}")
    finish(problems)


if __name__ == "__main__":
    main()
