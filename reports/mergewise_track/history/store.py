# SPDX-License-Identifier: Apache-2.0
"""The SQLite file of a history. CI copies it as one file, so it has a rollback journal and no write-ahead log."""

import hashlib
import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import msgspec

from mergewise_track.errors import BadInput, NotMeasured
from mergewise_track.history.records import Addition, Anchor, History, Series

_APPLICATION_ID = int.from_bytes(b"MWhi", "big")
WAIT_S = 120.0
# Step N takes a file from version N to N + 1. A step that was released is never changed.
MIGRATIONS = [[
    f"PRAGMA application_id = {_APPLICATION_ID}",
    "CREATE TABLE series (id INTEGER PRIMARY KEY, name TEXT NOT NULL, unit TEXT NOT NULL, machine TEXT NOT NULL, "
    "UNIQUE (name, unit, machine))",
    "CREATE TABLE additions (id INTEGER PRIMARY KEY, label TEXT NOT NULL, added TEXT NOT NULL, "
    "software TEXT NOT NULL, digest TEXT NOT NULL UNIQUE)",
    "CREATE TABLE points (addition INTEGER REFERENCES additions, series INTEGER REFERENCES series, "
    "value REAL CHECK (value > 0), problem TEXT, PRIMARY KEY (addition, series)) WITHOUT ROWID",
    "CREATE TABLE anchors (id INTEGER PRIMARY KEY, label TEXT NOT NULL, moved TEXT NOT NULL)",
]]


def _migrate(db: sqlite3.Connection, file: Path) -> None:
    (version,), (owner,) = (db.execute(f"PRAGMA {name}").fetchone() for name in ("user_version", "application_id"))
    if owner != _APPLICATION_ID and db.execute("SELECT 1 FROM sqlite_master").fetchone():
        raise BadInput(f"{file} is a database of another program, expected a history: choose another --db")
    if version > len(MIGRATIONS):
        raise BadInput(f"{file} has version {version}, expected at most {len(MIGRATIONS)}: update Mergewise")
    for number, statements in enumerate(MIGRATIONS[version:], version + 1):
        for statement in [*statements, f"PRAGMA user_version = {number}"]:
            db.execute(statement)


@contextmanager
def _connected(file: Path) -> Iterator[sqlite3.Connection]:
    try:
        with closing(sqlite3.connect(file.absolute(), timeout=WAIT_S, isolation_level=None)) as db:
            yield db
    except sqlite3.Error as error:
        if "locked" in str(error):
            raise NotMeasured(f"another job has held {file} for {WAIT_S:g} s: try again when it has ended") from None
        raise BadInput(f"{file} cannot be used as a history ({error}): restore it, or choose another --db") from None


@contextmanager
def changing(file: Path) -> Iterator[sqlite3.Connection]:
    """One transaction, which waits for other writers. Makes the file where there is none."""
    file.parent.mkdir(parents=True, exist_ok=True)
    with _connected(file) as db:
        db.execute("BEGIN IMMEDIATE")
        _migrate(db, file)
        yield db
        db.execute("COMMIT")


def read(file: Path) -> History:
    """An older file is migrated in a copy, so that reading needs no right to write."""
    if not file.exists():
        raise NotMeasured(f"there is no history {file}: name it with --db, or begin one with `mergewise history add`")
    with _connected(file) as source, closing(sqlite3.connect(":memory:")) as db:
        # This takes the lock with a time-out; the copying by itself would wait for ever.
        source.execute("BEGIN")
        source.execute("SELECT count(*) FROM sqlite_master").fetchone()
        source.backup(db)
        _migrate(db, file)
        series = {key: Series(name, unit, tuple(json.loads(machine).items()))
                  for key, name, unit, machine in db.execute("SELECT id, name, unit, machine FROM series ORDER BY id")}
        index = {key: place for place, key in enumerate(series)}
        additions = {key: Addition(label, added, json.loads(software), {}) for key, label, added, software
                     in db.execute("SELECT id, label, added, software FROM additions ORDER BY added, id")}
        for addition, key, value in db.execute("SELECT addition, series, coalesce(value, problem) FROM points"):
            additions[addition].values[index[key]] = value
        return History(list(series.values()), list(additions.values()), anchors(db))


def anchors(db: sqlite3.Connection) -> list[Anchor]:
    return [Anchor(*row) for row in db.execute("SELECT label, moved FROM anchors ORDER BY id")]


def move_anchor(db: sqlite3.Connection, anchor: Anchor) -> None:
    db.execute("INSERT INTO anchors (label, moved) VALUES (?, ?)", (anchor.label, anchor.moved))


def merge(db: sqlite3.Connection, history: History) -> int:
    """Adds the additions that are not there yet, by label and content. Returns how many they were."""
    rows = [(series.name, series.unit, json.dumps(dict(series.machine), sort_keys=True)) for series in history.series]
    db.executemany("INSERT OR IGNORE INTO series (name, unit, machine) VALUES (?, ?, ?)", rows)
    keys = {tuple(row): key for key, *row in db.execute("SELECT id, name, unit, machine FROM series")}
    count = 0
    for addition in history.additions:
        values = sorted({keys[rows[index]]: value for index, value in addition.values.items()}.items())
        digest = hashlib.sha256(msgspec.msgpack.encode([addition.label, values])).hexdigest()
        done = db.execute("INSERT OR IGNORE INTO additions (label, added, software, digest) VALUES (?, ?, ?, ?)",
                          (addition.label, addition.added, json.dumps(addition.software), digest))
        if done.rowcount:
            count += 1
            db.executemany("INSERT INTO points (addition, series, value, problem) VALUES (?, ?, ?, ?)",
                           [(done.lastrowid, key, *((None, value) if isinstance(value, str) else (value, None)))
                            for key, value in values])
    return count
