# SPDX-License-Identifier: Apache-2.0
"""Declares the options that the comparing commands share, and writes a comparison in the requested formats."""

import argparse
import os
import sys
from collections.abc import Callable
from pathlib import Path

from mergewise_report.outputs import write_atomically

from mergewise_track import page, texts
from mergewise_track.cases import escape_ci_commands, printable
from mergewise_track.errors import BadInput
from mergewise_track.verdicts import Comparison

_FORMS = {"html": "HTML", "markdown": "Markdown", "junit": "JUnit XML"}


def _threshold(text: str) -> float:
    try:
        number = float(text.strip().removesuffix("%").replace(",", "."))
    except ValueError:
        number = -1
    if not 0 <= number <= 1000:
        raise argparse.ArgumentTypeError(f"'{text}' is no threshold, expected a percentage such as 5%")
    if 0.5 <= number < 1 and "%" not in text:
        raise argparse.ArgumentTypeError(f"'{text}' can be read in two ways: write {number:g}% or {100 * number:g}%")
    return number if number < 1 and "%" not in text else number / 100


def add_format(parser: argparse.ArgumentParser) -> None:
    either = parser.add_mutually_exclusive_group()
    either.add_argument(
        "--format", type=str.lower, choices=("table", "json"), default="table", help="output format (default: table)"
    )
    either.add_argument("--json", dest="format", action="store_const", const="json", help="short for --format json")


def add_threshold(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--threshold",
        type=_threshold,
        default=0.05,
        metavar="PERCENT",
        help="smallest change of a step or a benchmark that counts (default: 5%%; 5 and 0.05 mean the same). For a "
        "step's collectives, compute and compressor it is at least 20%%, and for its stalls at least 10%%",
    )


def add_machine(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--machine", metavar="NAME", help="machine name for files without one (default: this host)")


def add_pairing(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--match",
        action="append",
        default=[],
        metavar="FIELD=OLD:NEW",
        help="pair cases that differ on purpose, e.g. strategy=ddp:optimal; may be repeated",
    )
    add_machine(parser)
    for side in ("base", "new"):
        parser.add_argument(f"--label-{side}", metavar="TEXT", help=f"name of the {side} side, e.g. its commit")


def labels(options: argparse.Namespace, base: Path, new: Path) -> tuple[str, str]:
    return printable(options.label_base or str(base)), printable(options.label_new or str(new))


def add_outputs(parser: argparse.ArgumentParser) -> None:
    add_threshold(parser)
    add_format(parser)
    for form, what in _FORMS.items():
        parser.add_argument(
            f"--{form}",
            nargs="?",
            const="-",
            metavar="FILE",
            help=f"also write {what}; without FILE, print it instead of the table",
        )


def check_output(name: str | None, inputs: list[Path]) -> None:
    if name in (None, "-") or not (file := Path(str(name))).exists():
        return
    if file.is_dir():
        raise BadInput(f"{file} is a directory, expected a file to write")
    if any(source.exists() and file.samefile(source) for source in inputs):
        raise BadInput(f"{file} is the file to read, expected another to write")


def check_outputs(options: argparse.Namespace, inputs: list[Path]) -> None:
    names = [getattr(options, form) for form in _FORMS if getattr(options, form)] + ["-"] * (options.format == "json")
    if len(set(names)) < len(names):
        raise BadInput("two outputs go to one place, expected a file of its own for each")
    for name in names:
        check_output(name, inputs)


def write(name: str, text: str) -> None:
    """Writes to a file, or to standard output for "-". A closed pipe, as after `head`, is not an error."""
    if name in ("-", "/dev/stdout"):
        try:
            print(escape_ci_commands(text), end="", flush=True)
        except BrokenPipeError:
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    elif (file := Path(name)).exists() and not file.is_file():
        file.write_text(text, "utf-8")
    else:
        file.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(file.resolve(), text)


def publish(comparison: Comparison, options: argparse.Namespace, html: Callable[[Comparison], str] = page.build) -> int:
    """Prints and writes all that was asked for. Returns the exit code."""
    outputs = {options.html: html, options.markdown: texts.markdown, options.junit: texts.junit}
    printed = outputs.pop("-", texts.as_json if options.format == "json" else texts.terminal)
    write("-", printed(comparison))
    if os.environ.get("GITHUB_ACTIONS") == "true":
        if printed is texts.terminal:
            write("-", texts.annotations(comparison))
        else:
            sys.stderr.write(texts.annotations(comparison))
    for name, form in outputs.items():
        if name:
            write(name, form(comparison))
    if summary := os.environ.get("GITHUB_STEP_SUMMARY"):
        try:
            with open(summary, "a", encoding="utf-8") as file:
                file.write("\n" + texts.markdown(comparison))
        except OSError as error:  # A container may have the variable without the file.
            print(f"mergewise: note: no job summary, since {summary}: {error.strerror}", file=sys.stderr)
    return comparison.exit_code
