# SPDX-License-Identifier: Apache-2.0
"""Chooses the file names of an export, and writes its tables and figures into one directory."""

import codecs
import re
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from mergewise_report import metrics, untimed
from mergewise_report.document import ResultError
from mergewise_report.export import csv_export
from mergewise_report.export.figure_export import render_file
from mergewise_report.export.latex_export import is_unedited, latex_tables
from mergewise_report.export.standalone_figures import StandaloneFigure, cautions, standalone_figures
from mergewise_report.outputs import reject_foreign_file, reject_input_as_output, write_atomically
from mergewise_report.page import run_view
from mergewise_report.prediction_error import Errors
from mergewise_report.results import Result
from mergewise_report.scaling_tables import scaling_jobs
from mergewise_report.strategy_descriptions import with_readable_names

_MAX_TITLE_LENGTH = 60
# The names of figures are peculiar, so it is enough that our library drew them.
_IS_OURS: dict[str, Callable[[bytes], bool]] = {
    ".csv": lambda content: content.removeprefix(codecs.BOM_UTF8).startswith(b"file,run,"),
    ".tex": lambda content: is_unedited(content.decode(errors="replace")),
    ".svg": lambda content: b"Matplotlib" in content,
    ".pdf": lambda content: b"Matplotlib" in content,
}


def write(
    results: Sequence[Result],
    forms: Sequence[str],
    directory: Path,
    inputs: Sequence[str],
    errors: Errors | None = None,
    paper: bool = False,
) -> list[str]:
    """Writes the files and returns their names. Nothing is written if one would overwrite a file that is not ours."""
    tables = csv_export.files(results) if "csv" in forms else {}
    has_figures = set(forms) != {"csv"}
    shown = map(with_readable_names, results) if paper else results
    runs = [run_view(result, f"r{index}", errors) for index, result in enumerate(shown, 1) if has_figures]
    drawn = [standalone_figures(run, paper) for run in runs]
    if paper and (latex := [(table, cautions(run)) for run in runs for table in run.scaling_tables + run.rival_tables]):
        has_scaling = any(run.scaling_tables for run in runs)
        tables["scaling.tex" if has_scaling else "rivals.tex"] = lambda _: latex_tables(latex)
    figures = {
        f"{_stem(standalone)}.{form}": standalone
        for form in forms
        if form != "csv"
        for own in drawn
        for standalone in own
    }
    names = [*tables, *figures]
    reject_input_as_output(directory, inputs)
    _make(directory)
    for name in names:
        reject_input_as_output(directory / name, inputs)
        reject_foreign_file(directory / name, _IS_OURS[Path(name).suffix])
    for name, make_text in tables.items():
        write_atomically(directory / name, make_text(results))
    for name, standalone in figures.items():
        _write_figure(directory / name, standalone, paper)
    # A caption also says what is simulated or left out, which the paper's own caption must not lose.
    for stem, caption in {_stem(figure): figure.caption for figure in figures.values() if paper}.items():
        print(f"{stem}: {caption}")
    for result in results:
        if result.lacks_scaling and scaling_jobs(result):
            remedy = "export a file where the `mergewise` binary is installed and can read it"
            print(f"mergewise: note: {result.file}: stores no efficiency or speed-up; {remedy}", file=sys.stderr)
    for result, own in zip(results, drawn, strict=False):
        if not own:
            print(f"mergewise: note: {result.file}: has no figure, because {_why_no_figure(result)}", file=sys.stderr)
    return names


def _why_no_figure(result: Result) -> str:
    if not result.cases:
        return "it has no cases"
    if untimed.verdicts(result):
        return "its GPUs were emulated or shared, so its times say nothing about speed"
    if any(metrics.time_of(case, result.simulated) is not None for case in result.cases):
        return "it has too many comparison groups for a figure of each; use --csv"
    reason = next(filter(None, (case.reason for case in result.cases)), "")
    return "none of its cases has a time" + f" ({reason})" * bool(reason)


def _stem(standalone: StandaloneFigure) -> str:
    """Returns a unique file name without extension. It has only ASCII letters, digits and hyphens, for LaTeX's sake."""
    title = re.sub(r"[^a-z0-9]+", "-", standalone.title.lower().replace("µ", "u")).strip("-")
    return f"{standalone.drawing.ident}-{title[:_MAX_TITLE_LENGTH]}".rstrip("-")


def _make(directory: Path) -> None:
    try:
        directory.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise ResultError(
            f"{directory}: cannot be made a directory: {error.strerror}; name another with --out"
        ) from None


def _write_figure(path: Path, standalone: StandaloneFigure, paper: bool) -> None:
    content, lacks_letters = render_file(standalone, path.suffix[1:], paper)
    write_atomically(path, content)
    if lacks_letters:
        print(f"mergewise: note: {path}: shows boxes for letters that its font lacks; use --svg", file=sys.stderr)
