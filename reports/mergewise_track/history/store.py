# SPDX-License-Identifier: Apache-2.0
"""Stores a history in one SQLite file.

CI jobs copy the history as a single file, so it uses a rollback journal instead of a write-ahead log.
"""

import errno
import fcntl
import hashlib
import json
import math
import sqlite3
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from pathlib import Path
from typing import TypeVar

import msgspec

from mergewise_track.details import Details
from mergewise_track.errors import BadInput, NotMeasured
from mergewise_track.excluded_runs import Note
from mergewise_track.history import ingest
from mergewise_track.history.records import Addition, Baseline, History, Series

_APPLICATION_ID = int.from_bytes(b"MWhi", "big")
WAIT_S = 120.0
Outcome = TypeVar("Outcome")
# Step N takes a file from version N to N + 1. A step that was released is never changed.
MIGRATIONS = [
    [
        f"PRAGMA application_id = {_APPLICATION_ID}",
        "CREATE TABLE series (id INTEGER PRIMARY KEY, name TEXT NOT NULL, unit TEXT NOT NULL, machine TEXT NOT NULL, "
        "UNIQUE (name, unit, machine))",
        "CREATE TABLE additions (id INTEGER PRIMARY KEY, label TEXT NOT NULL, added TEXT NOT NULL, "
        "software TEXT NOT NULL, digest TEXT NOT NULL UNIQUE)",
        "CREATE TABLE points (addition INTEGER REFERENCES additions, series INTEGER REFERENCES series, "
        "value REAL CHECK (value > 0), problem TEXT, PRIMARY KEY (addition, series)) WITHOUT ROWID",
        "CREATE TABLE anchors (id INTEGER PRIMARY KEY, label TEXT NOT NULL, moved TEXT NOT NULL)",
    ],
    [
        "ALTER TABLE additions ADD COLUMN place INTEGER NOT NULL DEFAULT 0",
        "ALTER TABLE additions ADD COLUMN date TEXT NOT NULL DEFAULT ''",
        "ALTER TABLE additions ADD COLUMN naming INTEGER NOT NULL DEFAULT 1",
        "ALTER TABLE additions ADD COLUMN origin TEXT NOT NULL DEFAULT ''",
        "ALTER TABLE additions ADD COLUMN left_out TEXT NOT NULL DEFAULT '[]'",
        "CREATE TABLE corrections (name TEXT PRIMARY KEY, value TEXT NOT NULL)",
    ],
    [
        "ALTER TABLE points ADD COLUMN details TEXT",
    ],
]


def _migrate(db: sqlite3.Connection, file: Path) -> None:
    (version,), (owner,) = (db.execute(f"PRAGMA {name}").fetchone() for name in ("user_version", "application_id"))
    if owner != _APPLICATION_ID and db.execute("SELECT 1 FROM sqlite_master").fetchone():
        raise BadInput(f"{file} is a database of another program, expected a history: choose another --db")
    if version > len(MIGRATIONS):
        raise BadInput(f"{file} has version {version}, expected at most {len(MIGRATIONS)}: update Mergewise")
    for number, statements in enumerate(MIGRATIONS[version:], version + 1):
        for statement in [*statements, f"PRAGMA user_version = {number}"]:
            db.execute(statement)


def _lacks_locks(file: Path) -> bool:
    """SQLite reports a file system without locks as an I/O error or as a busy file."""
    try:
        with file.open("rb") as stream:
            fcntl.lockf(stream, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError as error:
        return error.errno in (errno.ENOLCK, errno.ENOSYS, errno.EOPNOTSUPP)
    return False


@contextmanager
def _connected(file: Path) -> Iterator[sqlite3.Connection]:
    try:
        with closing(sqlite3.connect(file.absolute(), timeout=WAIT_S, isolation_level=None)) as db:
            yield db
    except sqlite3.Error as error:
        if _lacks_locks(file):
            raise BadInput(
                f"{file} is on a file system without locks, which a history needs: choose a --db on another "
                "one, or mount it with locks (on Lustre, -o flock)"
            ) from None
        if "locked" in str(error):
            raise NotMeasured(f"another job has locked {file} for {WAIT_S:g} s: try again when it has ended") from None
        # An exceeded quota or file size limit is an I/O error to SQLite.
        if any(cause in str(error) for cause in ("disk is full", "disk I/O error", "readonly", "unable to open")):
            raise BadInput(
                f"{file} cannot be used as a history now ({error}), and is unchanged: check the free space, "
                "the quota and the permissions there, or choose another --db"
            ) from None
        raise BadInput(f"{file} cannot be used as a history ({error}): restore it, or choose another --db") from None


@contextmanager
def changing(file: Path) -> Iterator[sqlite3.Connection]:
    """Opens a write transaction, waiting for other writers. Creates the file if it does not exist."""
    file.parent.mkdir(parents=True, exist_ok=True)
    with _connected(file) as db:
        db.execute("BEGIN IMMEDIATE")
        _migrate(db, file)
        yield db
        db.execute("COMMIT")


def _expect(file: Path) -> None:
    if not file.exists():
        raise NotMeasured(f"there is no history {file}: name it with --db, or begin one with `mergewise history add`")


def read(file: Path) -> History:
    """Reads a history. An older format is migrated in memory, so that reading needs no write permission."""
    _expect(file)
    with _connected(file) as source, closing(sqlite3.connect(":memory:")) as db:
        # Take the lock here, with a timeout, because backup() alone would wait forever.
        source.execute("BEGIN")
        source.execute("SELECT count(*) FROM sqlite_master").fetchone()
        source.backup(db)
        _migrate(db, file)
        return load(db)


def load(db: sqlite3.Connection) -> History:
    return _load(db, None)[0]


def _with_runs(db: sqlite3.Connection, runs: set[str]) -> set[int]:
    query = (
        "SELECT DISTINCT addition FROM points, json_each(details, '$.runs') AS run "
        "WHERE run.key IN (SELECT value FROM json_each(?))"
    )
    return {key for (key,) in db.execute(query, [json.dumps(list(runs))])} if runs else set()


def _load(db: sqlite3.Connection, wanted: set[int] | None) -> tuple[History, dict[int, str]]:
    """Reads the points of the `wanted` additions, or of all. The others get only their series and their problems.

    Also returns the stored digest of each of those others, by its id().
    """
    series = {
        key: Series(name, unit, tuple(json.loads(machine).items()))
        for key, name, unit, machine in db.execute("SELECT id, name, unit, machine FROM series ORDER BY id")
    }
    index = {key: place for place, key in enumerate(series)}
    rows = db.execute(
        "SELECT id, label, added, software, date, naming, origin, left_out FROM additions ORDER BY added, place, id"
    )
    additions = {
        key: Addition(
            label, added, json.loads(software), {}, date, naming, origin, msgspec.json.decode(left_out, type=list[Note])
        )
        for key, label, added, software, date, naming, origin, left_out in rows
    }
    decode = msgspec.json.Decoder(Details).decode
    outlines: dict[tuple[object, ...], dict[int, float | str]] = {}  # Most nights have the same series.
    unread = {}
    for key, digest in db.execute("SELECT id, digest FROM additions"):
        addition = additions[key]
        if wanted is None or key in wanted:
            query = "SELECT series, coalesce(value, problem), details FROM points WHERE addition = ?"
            for own, value, details in db.execute(query, [key]):
                addition.values[index[own]] = value
                if details:
                    addition.details[index[own]] = decode(details)
        elif outline := tuple(db.execute("SELECT series, problem FROM points WHERE addition = ?", [key])):
            if outline not in outlines:
                outlines[outline] = {index[own]: math.nan if problem is None else problem for own, problem in outline}
            addition.values, unread[id(addition)] = outlines[outline], digest
    corrections = {name: json.loads(value) for name, value in db.execute("SELECT name, value FROM corrections")}
    return History(list(series.values()), list(additions.values()), anchors(db), **corrections), unread


def anchors(db: sqlite3.Connection) -> list[Baseline]:
    return [Baseline(*row) for row in db.execute("SELECT label, moved FROM anchors ORDER BY id")]


def move_baseline(db: sqlite3.Connection, baseline: Baseline) -> None:
    db.execute("INSERT INTO anchors (label, moved) VALUES (?, ?)", (baseline.label, baseline.moved))


def _series_keys(db: sqlite3.Connection, history: History) -> list[int]:
    """Returns the id of each series in the file, and inserts those that it lacks."""
    rows = [(series.name, series.unit, json.dumps(dict(series.machine), sort_keys=True)) for series in history.series]
    db.executemany("INSERT OR IGNORE INTO series (name, unit, machine) VALUES (?, ?, ?)", rows)
    ids = {tuple(row): key for key, *row in db.execute("SELECT id, name, unit, machine FROM series")}
    return [ids[row] for row in rows]


def _points(addition: Addition, keys: list[int]) -> list[tuple[int, float | str]]:
    return sorted({keys[index]: value for index, value in addition.values.items()}.items())


def _digest(identity: list[str], points: list[tuple[int, float | str]]) -> str:
    return hashlib.sha256(msgspec.msgpack.encode([*identity, points])).hexdigest()


def save(db: sqlite3.Connection, history: History, unread: Mapping[int, str] | None = None) -> None:
    """Replaces the file's content with this history. The values of unchanged additions are not rewritten."""
    keys = _series_keys(db, history)
    stale = dict(db.execute("SELECT digest, id FROM additions"))
    digests: set[str] = set()
    used: set[int] = set()
    for place, addition in enumerate(history.additions):
        used.update(addition.values)
        stored_digest = (unread or {}).get(id(addition))
        values = [] if stored_digest else _points(addition, keys)
        if (digest := stored_digest or _digest(addition.identity, values)) in digests:
            continue
        digests.add(digest)
        if (key := stale.pop(digest, None)) is None:
            key = db.execute(
                "INSERT INTO additions (label, added, software, digest) VALUES (?, '', '', ?)", (addition.label, digest)
            ).lastrowid
            details = {keys[index]: msgspec.json.encode(stored).decode() for index, stored in addition.details.items()}
            db.executemany(
                "INSERT INTO points (addition, series, value, problem, details) VALUES (?, ?, ?, ?, ?)",
                [
                    (key, series, *((None, value) if isinstance(value, str) else (value, None)), details.get(series))
                    for series, value in values
                ],
            )
        db.execute(
            "UPDATE additions SET added = ?, software = ?, place = ?, date = ?, naming = ?, origin = ?, "
            "left_out = ? WHERE id = ?",
            (
                addition.added,
                json.dumps(addition.software),
                place,
                addition.date,
                addition.naming,
                addition.origin,
                msgspec.json.encode(addition.left_out).decode(),
                key,
            ),
        )
    for statement in ("DELETE FROM points WHERE addition = ?", "DELETE FROM additions WHERE id = ?"):
        db.executemany(statement, [(key,) for key in stale.values()])
    unused = set(db.execute("SELECT id FROM series")) - {(keys[at],) for at in used}
    db.executemany("DELETE FROM series WHERE id = ?", unused)
    db.execute("DELETE FROM anchors")
    for baseline in history.anchors:
        move_baseline(db, baseline)
    db.executemany(
        "INSERT OR REPLACE INTO corrections (name, value) VALUES (?, ?)",
        [(name, json.dumps(getattr(history, name))) for name in ("case_anchors", "renamed", "removed")],
    )


@contextmanager
def editing(file: Path) -> Iterator[History]:
    """Yields the history in a file, and saves it when the block ends without an error."""
    _expect(file)
    with changing(file) as db:
        history = load(db)
        yield history
        save(db, history)


def add(file: Path, runs: set[str], edit: Callable[[History], Outcome]) -> tuple[History, Outcome]:
    """Applies an edit that adds these runs, and saves the history. Creates the file if it does not exist.

    The edit sees only the values of additions that share a run, so a long history costs little memory. It is repeated
    on the whole history if it changed one of the others, or brought their values again.
    """
    with changing(file) as db:
        history, unread = _load(db, _with_runs(db, runs))
        outlines = [(addition, addition.values) for addition in history.additions if id(addition) in unread]
        outcome = edit(history)
        db.execute("SAVEPOINT trial")
        keys = _series_keys(db, history)
        digests = {
            _digest(identity, _points(addition, keys))
            for addition in history.additions
            if id(addition) not in unread
            for identity in (addition.identity, [addition.label])
        }
        if any(addition.values is not values for addition, values in outlines) or digests & set(unread.values()):
            db.execute("ROLLBACK TO trial")
            history, unread = _load(db, None)
            outcome = edit(history)
        save(db, history, unread)
    return history, outcome


def merge(db: sqlite3.Connection, other: History) -> int:
    """Adds the additions of `other` that are new by label and content. Returns their number."""
    history = load(db)
    count = ingest.merge(history, other)
    save(db, history)
    return count
