"""Writes what MkDocs builds the site from: FOLDER/mkdocs.yml, and FOLDER/pages in the layout of the repository.

The pages are those of docs/, and all that their links lead to. A source file or a folder gets a page that shows it, so
the site needs no repository to link to.

usage: stage.py FOLDER
"""
import json
import os
import re
import shutil
import sys
from pathlib import Path

from github_markdown import convert
from navigation import Menu, navigation

HERE = Path(__file__).resolve().parent
IMAGES = {".png", ".svg"}
LANGUAGES = {".cc": "cpp", ".h": "cpp", ".json": "json", ".pml": "promela", ".proto": "protobuf", ".py": "python",
             ".service": "ini", ".sh": "sh", ".yaml": "yaml", "CMakeLists.txt": "cmake", "Dockerfile": "docker"}
UNSEARCHED = "---\nsearch:\n  exclude: true\nhide: [navigation, toc]\n---\n"
FOUND_LATER = "---\nsearch:\n  boost: 0.3\n---\n"  # most who search want the manual


def page_of(source: Path) -> Path:
    """Returns the page that shows a file or a folder."""
    if source.is_dir():
        return source / "README.md"
    return source if source.suffix in {".md", *IMAGES} else source.with_name(f"{source.name}.md")


def show_file(file: Path) -> str:
    text = file.read_text(encoding="utf-8")
    fence = "```" + max(re.findall("`+", text), key=len, default="")
    return f"{fence}{LANGUAGES.get(file.suffix, LANGUAGES.get(file.name, 'text'))}\n{text.rstrip()}\n{fence}\n"


def list_folder(folder: Path) -> str:
    names = [each.name for each in sorted(folder.iterdir()) if each.name not in ("__pycache__", "build")]
    return "".join(f"* [`{name}`]({name})\n" for name in names if not name.startswith("."))


class Stage:
    def __init__(self, root: Path, pages: Path) -> None:
        self.root = root
        self.pages = pages
        self.added: set[Path] = set()
        self.linked: list[Path] = []  # not yet written; a chain of links can be too long for recursion

    def add(self, source: Path) -> None:
        """Writes the page for `source`, and for all that it links to."""
        self.linked.append(source)
        while self.linked:
            self.write(self.linked.pop())

    def write(self, source: Path) -> None:
        page = page_of(source)
        if page in self.added:
            return
        self.added.add(page)
        output = self.pages / page.relative_to(self.root)
        output.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix in IMAGES:
            shutil.copy(source, output)
        else:
            output.write_text(self.render(source, page), encoding="utf-8")

    def render(self, source: Path, page: Path) -> str:
        def retarget(link: str) -> str:
            target = (page.parent / link).resolve()
            if not target.exists() or not target.is_relative_to(self.root):
                return link  # MkDocs reports it
            self.linked.append(target)
            return os.path.relpath(page_of(target), page.parent)

        if page.exists():
            text = convert(page.read_text(encoding="utf-8"), retarget)
            if "```mermaid" in text:
                mermaid = os.path.relpath(self.root / "assets/mermaid.js", page.parent)
                text += f'\n<script src="{mermaid}"></script>\n'
            return text if page.is_relative_to(self.root / "docs/manual") else FOUND_LATER + text
        body = convert(list_folder(source), retarget) if source.is_dir() else show_file(source)
        return f"{UNSEARCHED}# `{source.relative_to(self.root)}`\n\n{body}"


def stage(root: Path, folder: Path) -> None:
    pages = Stage(root, folder / "pages")
    for page in [root / "README.md", root / "CHANGELOG.md", *sorted((root / "docs").rglob("*.md"))]:
        pages.add(page)
    home: Menu = [{"quorate": "README.md"}, {"All pages": "docs/README.md"}, {"Changelog": "CHANGELOG.md"}]
    made = sorted(f"/{page.relative_to(root)}" for page in pages.added
                  if not (page.exists() and page.is_relative_to(root / "docs")))
    settings = {"INHERIT": str(HERE / "mkdocs.yml"), "docs_dir": "pages", "site_dir": "../site",
                "nav": [{"Home": home}, *navigation(root), {"C++ API": "api/index.html"}],
                "not_in_nav": "\n".join(made)}
    (folder / "mkdocs.yml").write_text(json.dumps(settings, indent=2, ensure_ascii=False), encoding="utf-8")


if __name__ == "__main__":
    stage(HERE.parents[1], Path(sys.argv[1]))
