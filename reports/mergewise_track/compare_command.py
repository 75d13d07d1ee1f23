# SPDX-License-Identifier: Apache-2.0
"""Reports the cases that got slower from BASE to NEW. Each is a result, or a directory with one result per run."""

import argparse
from pathlib import Path

from mergewise_track import exact, output, repeated_tables
from mergewise_track.cases import ExcludedRun
from mergewise_track.compare import compare
from mergewise_track.errors import BadInput
from mergewise_track.excluded_runs import notes_of
from mergewise_track.readers import deterministic_fields
from mergewise_track.readers.content import content_of
from mergewise_track.readers.files import MEASUREMENTS, read_side
from mergewise_track.sides import side_of
from mergewise_track.verdicts import Comparison


def declare(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("base", type=Path, metavar="BASE", help=f"the baseline: {MEASUREMENTS}")
    parser.add_argument("new", type=Path, metavar="NEW", help="the results to compare with the baseline")
    parser.add_argument(
        "--exact", action="store_true", help="compare the deterministic plans and predictions of `plan` and `simulate`"
    )
    parser.add_argument("--save", metavar="FILE", help="with --exact: save NEW as a small file for later use as BASE")
    output.add_pairing(parser)
    output.add_outputs(parser)


def run(options: argparse.Namespace) -> int:
    if options.exact:
        return _run_exact(options)
    if options.save:
        raise BadInput("--save needs --exact; `mergewise history add` stores measurements")
    inputs: list[Path] = []
    base_left_out: list[ExcludedRun] = []
    new_left_out: list[ExcludedRun] = []
    base = read_side(options.base, options.machine, inputs, base_left_out)
    new = read_side(options.new, options.machine, inputs, new_left_out)
    output.check_outputs(options, inputs)
    tests = repeated_tables.tests_to_split(base, new)
    base, new = repeated_tables.split(base, tests), repeated_tables.split(new, tests)
    notes = notes_of("base", base, base_left_out, new) + notes_of("new", new, new_left_out, base)
    rows = compare(base, new, options.threshold, options.match, notes=notes)
    comparison = Comparison(
        *output.labels(options, options.base, options.new),
        rows,
        options.threshold,
        notes=notes,
        sides={"base": side_of(base), "new": side_of(new)},
    )
    return output.publish(comparison, options)


def _is_saved_base(file: Path) -> bool:
    """Whether --save wrote this file. --save may overwrite only such a file, because a result holds much more."""
    if not file.is_file():
        return False
    with content_of(file) as content:
        return content.document().get("schema") == deterministic_fields.FACTS


def _run_exact(options: argparse.Namespace) -> int:
    inputs: list[Path] = []
    new = deterministic_fields.read_side(options.new, inputs)
    kept = list(inputs)
    # The first base is made by --save, while BASE is still absent.
    base = deterministic_fields.read_side(options.base, inputs) if options.base.exists() or not options.save else []
    output.check_outputs(options, inputs)
    if options.save:
        output.check_output(options.save, kept if _is_saved_base(options.base) else inputs)
        output.write(options.save, deterministic_fields.as_file(new))
    rows = exact.compare(base, new, options.match)
    return output.publish(Comparison(*output.labels(options, options.base, options.new), rows, None), options)
