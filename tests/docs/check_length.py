"""Checks that the documentation stays short enough to read. It counts words as `wc -w` does."""

from pages import ROOT, finish, read

WORDS_LIMIT = 50_000

if __name__ == "__main__":
    pages = [ROOT / "README.md", ROOT / "CHANGELOG.md", *(ROOT / "docs").rglob("*.md"), *(ROOT / "bench").rglob("*.md")]
    words = sum(len(read(page).split()) for page in pages)
    problem = f"README.md, CHANGELOG.md, docs/ and bench/ have {words:,} words, and must stay under {WORDS_LIMIT:,}"
    finish([problem] if words >= WORDS_LIMIT else [])
