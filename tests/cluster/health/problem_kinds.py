"""Checks that the table of problems is the only place that ranks one, and that no code edits one's text."""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
TABLE = ROOT / "lib/base/problem_kinds.cc"
KEYS = set(re.findall(r'^    \{"([\w/]+)", k[A-Z]', TABLE.read_text(), re.MULTILINE))
FIELD = r"[\w)\]](\.|->)(message|remedy)\b"
EDITS_TEXT = rf"{FIELD}( \+?= |\.(append|assign|insert|replace|erase)\()|&[\w.>()-]*{FIELD}[,)]"

faults = []
for source in sorted({*ROOT.glob("lib/**/*.cc"), *ROOT.glob("lib/**/*.h")}):
    if source == TABLE:  # it words the remedies, and fills in their arguments
        continue
    text = source.read_text()
    if re.search("HealthProblem|MakeProblem", text) and re.search(EDITS_TEXT, text):
        faults.append(f"{source} edits a problem's text: word it where it is found, or call QuoteProblem")
    for argument in re.findall(r"MakeProblem\(\s*(?:[^,]*owner[^,]*,)?([^,]+),", text):
        named = re.findall(r'"([\w/]+)"', argument)
        for constant in re.findall(r"\bk[A-Z]\w+", argument):
            named += re.findall(rf'{constant}\[\] = "(\w+)"', text)
        faults += [f"{source} makes the problem {key}, which has no row" for key in named if key not in KEYS]
    if re.search(r"Raise\(\s*\{|\.severity = HealthSeverity|HealthSeverity::k\w+,\s+Blocks::", text):
        faults.append(f"{source} ranks a problem itself: add a row to {TABLE.name}, and call MakeProblem")
sys.exit("\n".join(faults) or None)
