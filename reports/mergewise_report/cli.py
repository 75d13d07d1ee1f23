# SPDX-License-Identifier: Apache-2.0
"""The command `mergewise-report`. Exit codes: 0 fine, 2 bad input, bad usage or no place to write."""

import argparse
import os
import subprocess
import sys
from collections.abc import Container
from pathlib import Path

from mergewise_cli.command_line import Parser, fit_to_standard_error
from mergewise_export import __version__
from mergewise_torch.binary import find_binary

from mergewise_report import launches, tracking_commands
from mergewise_report.asked_figures import with_figures
from mergewise_report.document import Node, ResultError, read
from mergewise_report.older_builds.advice import with_advice
from mergewise_report.outputs import is_our_page, reject_foreign_file, reject_input_as_output, write_atomically
from mergewise_report.results import Result

_FORMS = {"csv": "write cases.csv and samples.csv, and the tables of scores and launches", "svg": "write SVG figures", "pdf": "write PDF figures"}
_EXIT_CODES = "Exit codes: 0 success, 2 bad input or usage, or no place to write."
_BESIDE_THE_RESULT = "\0"  # No path has this character.
_HTML_EXAMPLES = [
    ("Write the page of a result", "mergewise report html out/demo/result.json -o report.html"),
    ("Show two results on one page", "mergewise report html old.json new.json -o both.html"),
]
_EXPORT_EXAMPLES = [
    ("Write its tables and figures into out/demo/export", "mergewise report export out/demo/result.json"),
    ("Write only the tables", "mergewise report export out/demo/result.json --csv -o tables"),
]


def main(arguments=None):
    is_program = arguments is None
    arguments = sys.argv[1:] if is_program else list(arguments)
    if arguments and arguments[0] in tracking_commands.COMMANDS:
        return tracking_commands.run(arguments, replace_process=is_program)
    if arguments[:1] == ["diagnose-nsight"]:
        from mergewise_report.nsight import command

        return command.main(arguments[1:])
    parser = Parser(
        prog="mergewise report",
        description="Creates reports from Mergewise result files. `mergewise report` and `mergewise-report` are the "
        "same. With `--format summary`, `json`, `csv` or `markdown`, it prints one result as `run` does, and with "
        "`--format table` as `run --verbose` does. It also runs "
        "compare, ab, history and import nccl-tests, as `mergewise` does.",
        examples=[("Write report.html next to a result", "mergewise report out/demo/result.json"),
                  ("Print all its tables", "mergewise report out/demo --format table"), _EXPORT_EXAMPLES[0]],
        epilog=_EXIT_CODES,
    )
    parser.add_argument("-V", "--version", action="version", version=f"mergewise-report {__version__}",
                        help="print the version")
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    html = commands.add_parser(
        "html",
        help="write a self-contained HTML report",
        description="Writes one HTML file that works "
        "offline and without JavaScript. Several results become sections of one report.",
        examples=_HTML_EXAMPLES,
        epilog=_EXIT_CODES,
    )
    html.add_argument(
        "results",
        nargs="+",
        metavar="RESULT",
        help="the result.json of `mergewise run`, `simulate` or `recommend`, a directory of launches, "
        "or the output of `reproduce` or `diagnose`",
    )
    _add_measured(html)
    _add_baseline(html)
    html.add_argument("-o", "--output", "--out", required=True, metavar="FILE", help="HTML file to write")
    _add_export(commands)
    is_short = bool(arguments) and _names_a_result(arguments[0], commands.choices)
    try:
        if is_short and {"--format", "--json"} & {word.partition("=")[0] for word in arguments} and not (
                {"--help", "-h"} & set(arguments)):
            return _printed_by_binary(arguments)
        if is_short and (forms := {"--markdown", "--csv"} & set(arguments)):
            raise ResultError(f"there is no option {min(forms)} here: write `--format {min(forms)[2:]}`")
        if is_short:
            arguments = ["html", f"--output={_BESIDE_THE_RESULT}", *arguments]
        options = parser.parse(arguments)
        options.results, options.measured = (list(map(launches.file_of, paths)) for paths in (options.results, options.measured))
        if options.output == _BESIDE_THE_RESULT:
            options.output = str(_page_for([Path(path) for path in options.results]))
            reject_foreign_file(Path(options.output), is_our_page)
        code = _export(options) if options.command == "export" else _html(options)
        if is_short:
            print(f"Report: {options.output}")
        return code
    except ResultError as error:
        print(fit_to_standard_error(f"mergewise: {error}"), file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130


def _printed_by_binary(arguments: list[str]) -> int:
    if (binary := find_binary()) is None:
        raise ResultError("--format needs the `mergewise` binary: install it, or take `mergewise report export --csv`")
    return subprocess.run([binary, "report", *arguments], check=False).returncode


def _names_a_result(word: str, commands: Container[str]) -> bool:
    return word not in commands and not word.startswith("-") and (word.endswith(".json") or os.path.exists(word))


def _page_for(results: list[Path]) -> Path:
    """Returns the path at which the binary writes the page of a result. A page of several must not replace that one."""
    result = results[0]
    if len(results) > 1:
        return result.with_name("joint-report.html")
    kind, dash, time = result.stem.partition("-")
    return result.with_name(f"report{dash}{time}.html" if kind in ("result", "launches") else f"{result.stem}.report.html")


def _add_measured(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--measured",
        nargs="+",
        default=[],
        metavar="RESULT",
        help="measured results whose prediction errors are drawn as error bands around simulated curves; a band "
        "reaches from the 10th to the 90th percentile, or covers all errors if there are fewer than ten",
    )


def _add_baseline(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--baseline",
        default="",
        metavar="STRATEGY",
        help="add a table of this strategy's gain on each rival, and draw the curves of changes against it",
    )


def _add_export(commands: argparse._SubParsersAction) -> None:
    export = commands.add_parser(
        "export",
        help="write tables and figures as separate files, e.g. for papers",
        description="Writes tables and stand-alone figures into a directory. The default is all three formats.",
        examples=_EXPORT_EXAMPLES,
        epilog=_EXIT_CODES,
    )
    export.add_argument(
        "results", nargs="+", metavar="RESULT",
        help="the result.json of `mergewise run`, `simulate` or `recommend`, or a directory of launches",
    )
    for form, what in _FORMS.items():
        export.add_argument(f"--{form}", action="store_true", help=what)
    export.add_argument("--paper", action="store_true",
                        help="write only the main figures, at their printed width and without captions, and the tables as LaTeX")
    _add_measured(export)
    _add_baseline(export)
    export.add_argument(
        "-o", "--output", "--out", metavar="DIR", help="directory (default: export, next to the first result)"
    )


def _export(options: argparse.Namespace) -> int:
    results = [with_figures(launches.result_or_launches(read(path)), options.baseline) for path in options.results]
    errors = _errors(results, options.measured)
    forms = [form for form in _FORMS if getattr(options, form)] or (["svg", "pdf"] if options.paper else list(_FORMS))
    folder = Path(options.output or Path(options.results[0]).parent / "export")
    from mergewise_report.export.directory import write  # It needs matplotlib, which errors should not wait for.

    names = write(results, forms, folder, _inputs(options, results), errors, options.paper)
    print(f"Export: {folder} ({len(names)} {'file' if len(names) == 1 else 'files'})")
    return 0


def _html(options):
    documents = [read(path) for path in options.results]
    page = _page_of_its_own(documents, bool(options.measured or options.baseline))
    results = [] if page else [with_figures(launches.result_or_launches(root), options.baseline) for root in documents]
    page = page or _result_page(results, options.measured)
    reject_input_as_output(options.output, _inputs(options, results))
    write_atomically(Path(options.output), page)
    return 0


def _page_of_its_own(documents: list[Node], has_options: bool) -> str | None:
    """The page of the papers or of a diagnosis, or None where all documents are results."""
    from mergewise_report import diagnosis, reproduction  # Jinja2 takes a while, in which Ctrl-C must be caught.

    kinds = {reproduction.SCHEMA: "reproduction", diagnosis.SCHEMA: "diagnosis"}
    found = [(root, kind) for root in documents for schema, kind in kinds.items() if root["schema"].value == schema]
    if not found:
        return None
    root, kind = found[0]
    if len(documents) > 1 or has_options:
        raise ResultError(f"{root.file}: is a {kind}, which has a page of its own; give it alone")
    if kind == "reproduction":
        return reproduction.build(reproduction.papers_from(root))
    from mergewise_report import diagnosis_page  # It needs matplotlib, which errors should not wait for.

    return diagnosis_page.of_document(root)


def _inputs(options: argparse.Namespace, results: list[Result]) -> list[str]:
    return [*options.results, *options.measured, *(launch.file for result in results for launch in result.launches)]


def _result_page(results: list[Result], measured: list[str]) -> str:
    errors = _errors(results, measured)
    from mergewise_report.page import build  # matplotlib takes a second; errors should not wait

    return build([with_advice(result) for result in results], errors=errors)


def _errors(results, paths):
    """The errors of prediction of measured results, or None where no files were given."""
    if not paths:
        return None
    if not any(result.simulated for result in results):
        raise ResultError("--measured is for simulated results, but none of these is simulated")
    from mergewise_report.prediction_error import errors_of  # late, like page: numpy takes a while

    measured = [launches.result_or_launches(read(path)) for path in paths]
    return errors_of([launch for result in measured for launch in result.launches or (result,)])
