# SPDX-License-Identifier: Apache-2.0
"""Finds the profiles that the user means, and gets a plain SQLite export of each."""

import gzip
import lzma
import re
import shlex
import shutil
import subprocess
import sys
import zlib
from pathlib import Path

from mergewise_report.document import ResultError

REPORTS = (".nsys-rep", ".qdrep")
EXPORTS = (".sqlite", ".sqlite.gz", ".sqlite.xz")
WITH_PAYLOADS = "--include-blobs=true"  # They have the sizes and communicators of NCCL's calls.
_MAX_DEPTH = 3
_EXPORT_TIMEOUT_S = 3600


def profiles_in(paths: list[Path]) -> list[Path]:
    """Returns each profile once, with run2 before run10. Of a report and its export it takes one."""
    files = {file.resolve(): file for path in paths for file in (_listed(path) if path.is_dir() else [path])}
    for file in list(files.values()):
        if not file.is_file():
            raise ResultError(f"{file}: is no file, expected a profile of Nsight Systems")
        export = file.with_suffix(".sqlite" if file.suffix in REPORTS else "")
        if file.suffix in (*REPORTS, ".gz", ".xz") and export.resolve() in files and export.is_file():
            # Recording again replaces the report, and leaves the old export.
            stale = export.stat().st_mtime < file.stat().st_mtime and shutil.which("nsys")
            del files[(export if stale else file).resolve()]
    return sorted(files.values(), key=lambda file: re.sub(r"\d+", lambda digits: digits[0].zfill(20), str(file)))


def outdated_notes(files: list[Path]) -> list[str]:
    """Names the exports that are older than the report beside them."""
    notes = []
    for file in files:
        stem = re.sub(r"\.sqlite(\.gz|\.xz)?$", "", file.name, flags=re.IGNORECASE)
        for report in (file.with_name(stem + suffix) for suffix in REPORTS):
            if report.is_file() and file.stat().st_mtime < report.stat().st_mtime:
                notes.append(
                    f"{file} is older than {report.name}, so it may be of an earlier recording: export "
                    f"that again, with `nsys export --type sqlite --force-overwrite=true {WITH_PAYLOADS}`"
                )
    return notes if len(notes) < 3 else [notes[0], f"{len(notes) - 1} more exports are older than their reports"]


def _listed(directory: Path) -> list[Path]:
    for depth in range(_MAX_DEPTH + 1):
        entries = directory.glob("/".join(["[!.]*"] * (depth + 1)))
        if found := [entry for entry in entries if entry.name.lower().endswith(REPORTS + EXPORTS)]:
            return found
    raise ResultError(f"{directory}: contains no profile of Nsight Systems (*.sqlite or *.nsys-rep): give the files")


def plain_export(file: Path, scratch: Path) -> Path:
    """Returns `file`, or the path `scratch` after writing the export to it."""
    suffix = file.suffix.lower()
    if suffix in REPORTS:
        _export(file, scratch)
    elif suffix in (".gz", ".xz"):
        try:
            with gzip.open(file) if suffix == ".gz" else lzma.open(file) as packed, scratch.open("wb") as plain:
                shutil.copyfileobj(packed, plain)
        except (EOFError, gzip.BadGzipFile, lzma.LZMAError, zlib.error) as error:
            raise ResultError(f"{file}: is cut off or damaged ({error}): copy it again") from None
    else:
        return file
    return scratch


def _run(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, errors="replace", timeout=_EXPORT_TIMEOUT_S, check=False
    )


def _export(report: Path, target: Path) -> None:
    command = ["nsys", "export", "--type", "sqlite", "--force-overwrite=true"]
    by_hand = shlex.join([*command, WITH_PAYLOADS, "--output", str(report.with_suffix(".sqlite")), str(report)])
    if not shutil.which("nsys"):
        raise ResultError(
            f"{report}: only nsys can read it, which is not on PATH: run `{by_hand}` where it is "
            "installed, and give the export"
        )
    print(f"Exporting {report} with nsys ...", file=sys.stderr)
    try:
        usage = _run(["nsys", "export", "--help"])
        command += [WITH_PAYLOADS] if "--include-blobs" in usage.stdout + usage.stderr else []
        done = _run([*command, "--output", str(target), str(report.absolute())])
    except subprocess.TimeoutExpired:
        raise ResultError(f"{report}: nsys did not export it within an hour: run `{by_hand}`") from None
    if done.returncode != 0 or not target.is_file():
        said = " ".join((done.stderr.strip() or done.stdout).split())[-300:]
        raise ResultError(
            f"{report}: nsys cannot export it ({said}): check that the file is whole, and run "
            f"`{by_hand}` with an nsys that is as new as the one that recorded it"
        )
