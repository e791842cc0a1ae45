"""Compiles the examples of each release, from the git history, against today's headers.

    compile_examples.py COMPILER [FLAG...]
"""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def releases() -> list[list[str]]:
    lines = Path(__file__).with_name("releases.txt").read_text().splitlines()
    return [line.split() for line in lines if not line.startswith("#")]


def generate_headers(folder: Path) -> None:
    plugin = f"--plugin=protoc-gen-grpc={shutil.which('grpc_cpp_plugin')}"
    for schema in folder.rglob("*.proto"):
        subprocess.run(["protoc", "--cpp_out=.", "--grpc_out=.", plugin, schema.name], cwd=schema.parent, check=True)


def main() -> None:
    command = [*sys.argv[1:], "-std=c++20", f"-I{ROOT}/include", f"-I{ROOT}/tests"]
    seen, failed = set(), []
    with tempfile.TemporaryDirectory() as temporary:
        # Most of the time goes into types.h, which the other headers include anyway.
        common = Path(temporary, "common.h")
        common.write_text('#include "quorate/types.h"\n')
        subprocess.run([*command, "-x", "c++-header", common, "-o", f"{common}.gch"], check=True)
        for release, commit in releases():
            archive = subprocess.run(["git", "-C", ROOT, "archive", f"--prefix={release}/", commit, "examples"],
                                     stdout=subprocess.PIPE, check=False)
            if archive.returncode != 0:
                print(f"skipped: the examples of {release}, because this checkout lacks commit {commit}")
                continue
            subprocess.run(["tar", "-x", "-C", temporary], input=archive.stdout, check=True)
            generate_headers(Path(temporary, release))
            adapters = f"-I{temporary}/{release}/examples/custom_adapters"  # embedded_kafka uses them too
            for source in sorted(Path(temporary, release).rglob("*.cc")):
                text = "".join(file.read_text() for file in [source, *sorted(source.parent.glob("*.h"))])
                if source.name.endswith(".pb.cc") or text in seen or '#include "quorate/' not in text:
                    continue
                seen.add(text)
                if subprocess.call([*command, adapters, "-fsyntax-only", "-include", common, source]) != 0:
                    failed.append(str(source.relative_to(temporary)))
    if failed:
        sys.exit(f"today's headers break {', '.join(failed)}")
    print(f"{len(seen)} different files compile")


if __name__ == "__main__":
    main()
