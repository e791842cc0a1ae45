"""Generates the manual's table of reasons, and fails if the page is stale.

The meanings are the comments in quorate/status.h, the names and codes come from lib/base/status.cc, and
lib/base/retry.h says which reasons are retriable. With QUORATE_REWRITE set, the check rewrites the page instead.
"""

import re
import sys

from pages import MANUAL, ROOT, as_markdown, check_or_rewrite, commented, read, table, with_block

PAGE = MANUAL / "errors.md"
# The conditions for which IsRetriable is false.
FINAL = {"kNone", "kNeverThisNode"}


def part_of(path: str, pattern: str) -> str:
    found = re.search(pattern, read(ROOT / path), re.DOTALL)
    return found[1] if found else sys.exit(f"{path} has nothing that matches {pattern}")


def retry_conditions() -> dict[str, str]:
    switch = part_of("lib/base/retry.h", r"RetryConditionOf\(Reason reason\) \{(.*?)\n\}")
    return {reason: condition
            for cases, condition in re.findall(r"((?:\s*case Reason::\w+:)+)\s*return RetryCondition::(\w+);", switch)
            for reason in re.findall(r"Reason::(\w+)", cases)}


def main() -> None:
    enumerators = part_of("include/quorate/status.h", r"enum class Reason .*?\{\n(.*?)\};")
    reasons = commented(enumerators, r"(k\w+),", "status.h")
    codes = re.findall(r'\{"(\w+)", absl::StatusCode::(\w+)\}', read(ROOT / "lib/base/status.cc"))
    if [reason[1:].lower() for _, reason in reasons] != [name.replace("_", "") for name, _ in codes]:
        sys.exit("status.h and status.cc must have the same reasons, in the same order")
    conditions = retry_conditions()
    body = [[f"`{name}`", f"`{code}`", "no" if conditions[reason] in FINAL else "yes", as_markdown(comment)]
            for (comment, reason), (name, code) in zip(reasons, codes, strict=True)]
    block = table(["reason", "`absl` code", "retriable", "meaning and remedy"], body)
    check_or_rewrite(PAGE, with_block(read(PAGE), "Reasons", block))


if __name__ == "__main__":
    main()
