# SPDX-License-Identifier: Apache-2.0
"""Measures a config in trusted launches, keeps them in the repository, and pools them."""

import gzip
import json
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import launches
from demo_files import report_of, without_this_machine
from figure_runs import PROGRAM, Json, output_of
from guide_pictures import all_but, screenshot


class Study(NamedTuple):
    config: str
    flags: tuple[str, ...] = ()
    launches: int = 3
    directory: str = ""  # that of its machine, unless it ran on CPUs

    @property
    def stored(self) -> str:
        return str(Path("docs/measurements", self.directory, self.config))


def measure(study: Study, out: Path, record: Json) -> None:
    launches.measure([PROGRAM, "run", study.config, *study.flags], study.launches, out / study.config, record)


def publishable(result: Json) -> Json:
    """Returns a launch without its timelines, which are most of its size."""
    result = without_this_machine(result)
    for case in result["cases"]:
        case.update(spans=[], predicted_spans=[])
    return result


def measured(study: Study, out: Path) -> list[Json]:
    files = sorted((out / study.config).glob("launch-*/result.json"))
    return [publishable(json.loads(file.read_text())) for file in files]


def store(study: Study, results: list[Json], root: Path) -> None:
    (root / study.stored).mkdir(parents=True, exist_ok=True)
    for earlier in (root / study.stored).glob("launch-*.json.gz"):
        earlier.unlink()
    for number, result in enumerate(results, 1):
        text = json.dumps(result, separators=(",", ":"))
        # Without a time stamp, the same launch gives the same file.
        (root / study.stored / f"launch-{number}.json.gz").write_bytes(gzip.compress(text.encode(), mtime=0))


def load(study: Study, root: Path) -> list[Json]:
    files = sorted((root / study.stored).glob("launch-*.json.gz"))
    return [json.loads(gzip.decompress(file.read_bytes())) for file in files]


@contextmanager
def _ranked(program: Path, results: list[Json]) -> Iterator[tuple[Path, Json]]:
    """Yields a directory of the launches, and what `rank` concludes from them. One launch has its own verdict."""
    with tempfile.TemporaryDirectory() as directory:
        for number, result in enumerate(results, 1):
            launch = Path(directory, f"launch-{number}")
            launch.mkdir()
            (launch / "result.json").write_text(json.dumps(result))
        if len(results) == 1:
            yield launch, results[0]["verdict"]
        else:
            yield Path(directory), json.loads(output_of(program, "rank", directory, "--json", "--no-report"))["verdict"]


def pooled_verdict(program: Path, results: list[Json]) -> Json:
    with _ranked(program, results) as (_, verdict):
        return verdict


def report_page(study: Study, program: Path, results: list[Json]) -> str:
    with _ranked(program, results) as (directory, _):
        return report_of(directory, f"out/{study.config}")


def draw(study: Study, program: Path, results: list[Json], selector: str, picture: Path) -> None:
    """Takes a picture of the selected part of the launches' report."""
    with tempfile.TemporaryDirectory() as directory:
        page = Path(directory, "report.html")
        page.write_text(report_page(study, program, results), encoding="utf-8")
        screenshot(page, picture, all_but(selector))
