"""Compares the manual's tables with the code: configuration keys, error reasons, limits, headers and packages."""

import fnmatch
import math
import re
from collections.abc import Iterator
from dataclasses import dataclass

from pages import MANUAL, ROOT, code_words, differences, finish, read, rows

CONFIGURATION = MANUAL / "configuration.md"
KEY_ROW = re.compile(r'((?:(?:ClusterWide|PerBroker|Idle)\(\s*)*)'
                     r'(?:(?:Int|Short|Long|Double|Boolean|Text|List|Replicas)\(|Number\(KeyType::kPassword, )'
                     r'"([a-z0-9.]+)",\s*(kNone|kEndless|"[^"]*")')
# A node computes these defaults from its limit on open file descriptors.
COMPUTED_DEFAULTS = {"max.connections", "max.connections.per.ip"}


@dataclass
class Key:
    default: str | None
    is_dynamic: bool
    is_idle: bool
    broker_keys: list[str]


def keys_of(file: str) -> dict[str, Key]:
    text = read(ROOT / "lib/config" / file)
    matches = list(KEY_ROW.finditer(text))
    keys = {}
    for match, end in zip(matches, [match.start() for match in matches[1:]] + [len(text)], strict=True):
        wrappers, name, default = match.groups()
        # A topic key's definition ends with the names of the broker keys that supply its default.
        broker_keys = re.findall(r'"([a-z0-9]+(?:\.[a-z0-9]+)+)"', text[match.end():end])
        value = {"kNone": None, "kEndless": "no limit", '""': None}.get(default, default.strip('"'))
        is_dynamic = "ClusterWide" in wrappers or "PerBroker" in wrappers
        if "Replicas(" in match[0]:  # the string after this key's name is a description, not a default
            value = None
        keys[name] = Key(value, is_dynamic, "Idle" in wrappers, broker_keys)
    return keys


def default_of(cell: str) -> str | None:
    """Returns the default value in a table cell. Returns None if the cell shows no value, as in "required"."""
    if cell == "no limit":
        return cell
    return cell.strip("`") if re.fullmatch(r"`[^`]+`", cell) else None


def check_keys() -> Iterator[str]:
    topic_keys, broker_keys = keys_of("topic_keys.cc"), keys_of("broker_keys.cc")
    documented = {}
    for name, fallbacks, default, _ in rows(CONFIGURATION, "topic key"):
        same = code_words(name) if fallbacks == "the same" else []
        documented[code_words(name)[0]] = (default_of(default), code_words(fallbacks) or same)
    effective = {name: (key.default, key.broker_keys) for name, key in topic_keys.items() if not key.is_idle}
    yield from differences("topic keys (default, broker keys)", documented, effective)

    fallbacks = {name for key in topic_keys.values() for name in key.broker_keys}
    documented = {code_words(name)[0]: (default_of(default), "†" in name)
                  for name, default, _ in rows(CONFIGURATION, "key", "default")}
    effective = {name: (None if name in COMPUTED_DEFAULTS else key.default, key.is_dynamic)
                 for name, key in broker_keys.items() if not key.is_idle and name not in fallbacks}
    yield from differences("broker keys (default, dynamic)", documented, effective)

    patterns = [pattern for row in rows(CONFIGURATION, "keys", "reason") for pattern in code_words(row[0])]
    for name, key in (topic_keys | broker_keys).items():
        if key.is_idle != any(fnmatch.fnmatch(name, pattern) for pattern in patterns):
            yield f"the manual and the code disagree about whether the key {name} has any effect"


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
    for packages in re.findall(r"^SETUP_PACKAGES_\w+=\(([^)]*)\)", read(ROOT / "cmake/setup.sh"), re.MULTILINE):
        yield from (f"install.md lacks the package {name}" for name in packages.split() if name not in documented)


if __name__ == "__main__":
    finish([*check_keys(), *check_reasons(), *check_limits(), *check_lists()])
