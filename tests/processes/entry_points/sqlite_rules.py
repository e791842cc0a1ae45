"""Checks that an empty member replays a log of release 1.1 in which each of SQLite's rule sets has held.

    sqlite_rules.py QUORATE PROGRAM check|make

`make` needs the program entry_point of 1.1. It takes the application in sql_script.cc through STAGES, and writes the
same records in each. Their effects tell the rule sets apart, so a replay by the wrong rules ends with other rows. The
archive has the three directories with their untrimmed logs, and the rows as 1.1 read them.
"""

import json
import sys
import tarfile
from concurrent.futures import ProcessPoolExecutor
from typing import NamedTuple

from keepsake import RELEASES, await_levels, require_no_alarm, save, states_in, unpack
from rig import IDS, Service, require, service
from three_releases import await_schema

# isort: split
from levels import NEWEST  # rig.py adds its folder to the path

ARCHIVE = RELEASES / "1.1/sqlite_rules.tar.xz"
SCHEMA = ("CREATE TABLE words (word, time); CREATE TABLE marks (stage, record, value, UNIQUE (stage, record));"
          "CREATE TABLE parents (id PRIMARY KEY); CREATE TABLE children (parent REFERENCES parents)")
MIGRATIONS = (
    "CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT, mail UNIQUE); INSERT INTO users VALUES (1, 'a')",
    "INSERT INTO parents SELECT parent FROM children",
    "CREATE TEMP TABLE ids AS SELECT id FROM parents; INSERT INTO children SELECT id FROM ids; DROP TABLE ids")
# With snapshots, the first migration would trim the log.
PROGRAM = {"log_bytes": 0, "schema": SCHEMA, "foreign_keys_from": 2, "rules_2_from": 3}
# A record that takes effect leaves a mark. "own" ones use RunSql, and "client" ones RunClientSql.
RECORDS = {
    "own_fails": "own:{mark};{mark}",
    "client_fails": "client:{mark};{mark}",
    "orphan": "own:INSERT INTO children VALUES ('{stage}');{mark}",
    "random": "client:{mark};UPDATE marks SET value = random() || '@' || strftime('%s') "
              "WHERE rowid = last_insert_rowid()",
    "last_id": "client:INSERT INTO users VALUES (9223372036854775807, 'a') ON CONFLICT DO NOTHING;{mark}",
    "next_id": "client:INSERT INTO users (mail) VALUES ('{stage}');{mark}",
    "hides": "client:CREATE TABLE pragma_table_list (a);DROP TABLE pragma_table_list;{mark}",
}
TABLES = ("SELECT word || ':' || time FROM words", "SELECT stage || ':' || record || ':' || quote(value) FROM marks",
          "SELECT id FROM parents", "SELECT parent FROM children", "SELECT id || ':' || mail FROM users",
          "SELECT seq FROM sqlite_sequence")


class Stage(NamedTuple):
    name: str
    level: int
    migrations: int  # of the program; they wait for level 5
    marks: set[str]


STAGES = (Stage("none", 1, 0, {"own_fails", "orphan"}),
          Stage("early", 3, 1, {"own_fails", "orphan", "hides"}),
          Stage("first_without_keys", 5, 1, {"orphan", "random", "last_id", "next_id", "hides"}),
          Stage("first", 6, 2, {"random", "last_id", "next_id", "hides"}),
          Stage("second", 6, 3, {"random", "next_id"}))


def as_word(sql: str) -> str:
    """A space would end a command's argument."""
    return sql.replace(" ", "\t")


def select(made: Service, node: int, sql: str) -> list[str]:
    return made[node].ask("read", 0, as_word(sql)).must().split()


def rows_of(made: Service, node: int) -> list[list[str]]:
    return [select(made, node, f"{table} ORDER BY rowid") for table in TABLES]


def write_records(made: Service, stage: Stage) -> None:
    for name, text in RECORDS.items():
        if stage.migrations or text.startswith("own:"):  # RunClientSql needs a migration
            mark = f"INSERT INTO marks VALUES ('{stage.name}', '{name}', NULL)"
            made[1].ask("write", 0, as_word(text.format(mark=mark, stage=stage.name)), 0)
    marks = set(select(made, 1, f"SELECT record FROM marks WHERE stage = '{stage.name}'"))
    require(marks == stage.marks, f"under the rules '{stage.name}', these records take effect: {marks}")


def make(made: Service) -> None:
    for stage in STAGES:
        made.stop(*made.processes)
        made.found(**PROGRAM, level=stage.level, migrations="|".join(MIGRATIONS[:stage.migrations]))
        await_levels(made, quorum=stage.level)
        await_schema(made, stage.migrations if stage.level >= 5 else 0)
        write_records(made, stage)
    (made.folder / "data-rows.json").write_text(json.dumps(rows_of(made, 1)))
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        made.kill(*IDS)
        save(made, archive, "killed")
        made.start(*IDS)
        made.await_in_sync()
        made.stop(*IDS)
        save(made, archive, "stopped")


def require_rows(made: Service, node: int, expected: list[list[str]]) -> None:
    for table, rows, wanted in zip(TABLES, rows_of(made, node), expected, strict=True):
        require(rows == wanted, f"on {node}, {table} gives {rows} instead of {wanted}")


def replay(made: Service, node: int, expected: list[list[str]]) -> None:
    made.wipe(node)
    made.start(node)
    made.await_in_sync()
    require_rows(made, node, expected)
    calls = int(made[node].ask("read", 0, "calls").must())
    require(calls > len(made.writes), f"{node} was sent a checkpoint, and has applied only {calls} records")


def check(state: str) -> None:
    with service("member", sys.argv[1], sys.argv[2]) as made:
        unpack(made, ARCHIVE, state)
        expected = json.loads((made.folder / "data-rows.json").read_text())
        made.settings |= PROGRAM | {"migrations": "|".join(MIGRATIONS)}
        made.start(*IDS)
        made.await_in_sync()
        await_levels(made, **NEWEST._asdict())
        for node in IDS:
            require_rows(made, node, expected)
        replay(made, 3, expected)
        write_records(made, STAGES[-1]._replace(name="newest"))
        made.await_service(*IDS)
        replay(made, 2, rows_of(made, 1))
        require_no_alarm(made)
        require("replica_unsound" not in made.logs(), "a member has refused other records than its peers")
    print(f"{state}: an empty member ends with the rows of 1.1", flush=True)


if __name__ == "__main__":
    if {"check": False, "make": True}[sys.argv[3]]:
        with service("member", sys.argv[1], sys.argv[2]) as maker:
            make(maker)
    else:
        with ProcessPoolExecutor(2) as processes:
            list(processes.map(check, states_in(ARCHIVE)))
