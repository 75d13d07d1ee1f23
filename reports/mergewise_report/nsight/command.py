# SPDX-License-Identifier: Apache-2.0
"""Continues `mergewise diagnose` for profiles. The binary has checked the options."""

import argparse
import json
import resource
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from mergewise_cli.command_line import fit_to_standard_error
from mergewise_export.available_memory import free_bytes

from mergewise_report.document import ResultError, read
from mergewise_report.nsight import case_table, cases
from mergewise_report.nsight.database import Export
from mergewise_report.nsight.files import outdated_notes, plain_export, profiles_in
from mergewise_report.nsight.ranks import training_in
from mergewise_report.nsight.trace import write_traces
from mergewise_report.outputs import is_our_document, is_our_page, reject_foreign_file, write_atomically

_BYTES_PER_EVENT = 1200  # The memory to allow for each event, which is twice what reading needs.


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="mergewise diagnose")
    for name in ("program", "out", "format", "step", "cluster", "profile-out", "framework"):
        parser.add_argument(f"--{name}", required=True)
    for name in ("world-size", "report"):
        parser.add_argument(f"--{name}", required=True, type=int)
    parser.add_argument("files", nargs="+", type=Path)
    options = parser.parse_args(arguments)
    # The temporary files can have gigabytes, so a signal must not leave them behind.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        with tempfile.TemporaryDirectory(prefix="mergewise-") as scratch:
            return _diagnose(options, Path(scratch))
    except BrokenPipeError:
        return 0
    except (ResultError, OSError) as error:
        print(fit_to_standard_error(f"mergewise: {error}"), file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    except MemoryError:
        pass  # The memory is free again only after this block.
    print(
        fit_to_standard_error(
            f"mergewise: {options.files[0]}: does not fit into the memory that is left: give "
            "it more, or record fewer steps, as with `nsys profile --duration`"
        ),
        file=sys.stderr,
    )
    return 2


def _fit_into_memory(exports: list[Export]) -> list[str]:
    limits = [resource.getrlimit(kind)[0] for kind in (resource.RLIMIT_AS, resource.RLIMIT_DATA)]
    room = min([free_bytes() or sys.maxsize, *(limit for limit in limits if limit != resource.RLIM_INFINITY)])
    share = min(export.keep_first(room // _BYTES_PER_EVENT) for export in exports)
    return [
        f"only the first {100 * share:.0f} % of the events are read, because {room / 2**30:.1f} GiB of memory do "
        "not hold all"
    ] * (share < 1)


def _diagnose(options: argparse.Namespace, scratch: Path) -> int:
    files = profiles_in(options.files)
    if Path(options.profile_out).is_file() and any(file.samefile(options.profile_out) for file in files):
        raise ResultError(f"--profile-out {options.profile_out} is a file to read, expected another")
    exports = [Export(file, plain_export(file, scratch / f"{index}.sqlite")) for index, file in enumerate(files)]
    of_run = {export: export.processes_with_range(cases.ITERATION) for export in exports}
    if any(of_run.values()):
        if options.step or options.world_size or options.cluster or options.profile_out:
            raise ResultError(
                f"{files[0]} is a profile of `mergewise run` and not of a training: give it without "
                "--step, --world-size, --cluster or --profile-out"
            )
        diagnosis = cases.diagnosis_of_run(of_run)
        diagnosis["notes"] += outdated_notes(files)
        _write_cases(diagnosis, options)
        return 0
    notes = outdated_notes(files) + _fit_into_memory(exports)
    training = training_in(exports, options.step, options.world_size or None)
    training.notes[:0] = notes
    write_traces(training, scratch)
    given = {
        "out": options.out,
        "format": options.format,
        "cluster": options.cluster,
        "profile-out": options.profile_out,
        "framework": options.framework,
    }
    words = [f"--{name}={value}" for name, value in given.items() if value] + ["--no-report"]
    code = subprocess.call([options.program, "diagnose", scratch, *words])
    if code == 0:
        _write_page(options)
    return code if code >= 0 else 128 - code


def _write_cases(diagnosis: dict[str, Any], options: argparse.Namespace) -> None:
    file, text = Path(options.out, "diagnosis.json"), json.dumps(diagnosis)
    reject_foreign_file(file, is_our_document)
    reject_foreign_file(file.with_suffix(".report.html"), is_our_page)
    file.with_suffix(".report.html").unlink(missing_ok=True)
    write_atomically(file, text + "\n")
    for note in diagnosis["notes"]:
        print(f"mergewise: note: {note}", file=sys.stderr)
    print(text if options.format == "json" else case_table.as_text(case_table.cases_from(read(file))), flush=True)
    _write_page(options)


def _write_page(options: argparse.Namespace) -> None:
    if not options.report:
        return
    from mergewise_report import diagnosis_page  # It needs matplotlib, which the conversion does not.

    page = Path(options.out, "diagnosis.report.html")
    write_atomically(page, diagnosis_page.of_document(read(page.with_name("diagnosis.json"))))
    print(f"Report: {page}", file=sys.stderr if options.format == "json" else sys.stdout, flush=True)
