"""Compiles the examples of the last release, from the git history, against today's headers.

    compile_examples.py COMPILER [FLAG...]
"""

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RELEASE, COMMIT = Path(__file__).with_name("releases.txt").read_text().split()[-2:]
BARE_CORE = "tests/install/raft"  # the manual's sample
# The breaks that the changelog lists: a file, and the lines that its owner deletes.
BREAKS = {"examples/custom_adapters/unix_transport.cc": r"^.* carries_(standing|repairs)\(\) const override .*\n"}


def extract(folder: str, to: str) -> bool:
    """Copies a folder of the last release, unless the checkout lacks its commit."""
    archive = subprocess.run(["git", "-C", ROOT, "archive", COMMIT, folder], stdout=subprocess.PIPE, check=False)
    if archive.returncode != 0:
        print(f"skipped: the folder {folder} of {RELEASE}, because this checkout lacks commit {COMMIT}")
        return False
    subprocess.run(["tar", "-x", "-C", to], input=archive.stdout, check=True)
    return True


def generate_headers(folder: Path) -> None:
    plugin = f"--plugin=protoc-gen-grpc={shutil.which('grpc_cpp_plugin')}"
    for schema in folder.rglob("*.proto"):
        subprocess.run(["protoc", "--cpp_out=.", "--grpc_out=.", plugin, schema.name], cwd=schema.parent, check=True)


def mend_breaks(root: str) -> None:
    for name, pattern in BREAKS.items():
        file = Path(root, name)
        text, count = re.subn(pattern, "", file.read_text(), flags=re.MULTILINE)
        if count == 0:
            sys.exit(f"{name} of {RELEASE} lacks the break that is listed for it")
        file.write_text(text)


def main() -> None:
    command = [*sys.argv[1:], "-std=c++20", f"-I{ROOT}/include", f"-I{ROOT}/tests"]
    with tempfile.TemporaryDirectory() as temporary:
        if not extract("examples", temporary) or not extract(BARE_CORE, temporary):
            return
        mend_breaks(temporary)
        examples = Path(temporary, "examples")
        sources = [source for source in sorted(examples.rglob("*.cc")) if any(
            '#include "quorate/' in file.read_text() for file in [source, *source.parent.glob("*.h")])]
        sources.append(Path(temporary, BARE_CORE, "main.cc"))
        generate_headers(examples)
        # Most of the time goes into types.h, which the other headers include anyway.
        common = Path(temporary, "common.h")
        common.write_text('#include "quorate/types.h"\n')
        subprocess.run([*command, "-x", "c++-header", common, "-o", f"{common}.gch"], check=True)
        adapters = f"-I{examples}/custom_adapters"  # embedded_kafka uses them too
        failed = [str(source.relative_to(temporary)) for source in sources
                  if subprocess.call([*command, adapters, "-fsyntax-only", "-include", common, source]) != 0]
    if failed:
        sys.exit(f"today's headers break {', '.join(failed)}")
    print(f"{len(sources)} files of {RELEASE} compile")


if __name__ == "__main__":
    main()
