# SPDX-License-Identifier: Apache-2.0
"""Checks the manual's run config, commands, example jobs and diagram of buckets against the binary."""

from __future__ import annotations

import json
import re
import runpy
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest
from processes import ROOT, result_of
from schemas import SCHEMAS

if TYPE_CHECKING:
    from conftest import Program

Row = dict[str, str]
Refusal = Callable[..., str]


def rows_of(text: str, first_column: str) -> dict[str, Row]:
    """The rows of all Markdown tables that begin with this column, by their first cell."""
    rows: dict[str, Row] = {}
    for table in re.findall(rf"^\| {first_column} \|.*\n(?:\|.*\n)+", text, re.MULTILINE):
        head, _, *body = ([cell.strip() for cell in line[1:-1].split("|")] for line in table.splitlines())
        for cells in body:
            name = cells[0].strip("`")
            assert name not in rows, f"{name} has two rows"
            rows[name] = dict(zip(head, cells, strict=True))
    assert rows, f"no table begins with the column '{first_column}'"
    return rows


CONFIG_PAGE = (ROOT / "docs/reference/config.md").read_text()
COMMANDS_PAGE = (ROOT / "docs/reference/commands.md").read_text()
# These are the keys of docs/schema/config.schema.json, in the words that the generated page has for them.
ALL_KEYS: dict[str, Row] = runpy.run_path(str(ROOT / "ci/reference.py"))["config_entries"]()
KEYS = {key: row for key, row in ALL_KEYS.items() if row["group"] != "simulation"}


def read_only_by(command: str) -> set[str]:
    keys = SCHEMAS["config"]["properties"]
    return {key for key, node in keys.items() if node.get("x-read-by", ["run"]) == [command]}


# These are the required keys of a config, at its top level ("") and in each map that has some.
REQUIRED: dict[str, dict[str, Any]] = {
    "": {"name": "manual", "workloads": [{"model": "resnet50", "batch": 1}], "strategies": ["single"]},
    "workloads": {"model": "resnet50", "batch": 1},
    "link": {"a_us": 1, "gbps": 1},
}
NEEDED_BESIDE = {"link.follows_batch": {"min_backward": "100ms"}, "min_latency": {"min_backward": "100ms"}}
# With this option a rank under a launcher stops after the last check of its config, before it measures or connects.
ONLY_CHECK = ("--rank", 0, "--world-size", 4, "--launches", 2)
ALL_CHECKS_PASSED = "--launches starts the ranks anew"


def config_with(key: str, value: object) -> dict[str, Any]:
    """Returns the smallest config with this value for a key such as `compute.mode`. None leaves the key out."""
    parent, _, name = key.rpartition(".")
    changed = {k: v for k, v in {**REQUIRED.get(parent, {}), name: value}.items() if v is not None}
    return config_with(parent, [changed] if parent == "workloads" else changed) if parent else changed


def valid_names(message: str) -> set[str]:
    """Returns the valid values that an error message lists, if it lists any."""
    return set(re.findall(r"\w+", message.partition("Valid: ")[2]))


def as_documented(value: object) -> str:
    """A value of a result's config as the page writes it."""
    text = json.dumps(value).replace('"', "")
    return "`{}`".format(re.sub(r"000ms$", "s", text))


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """Holds the files that the page's examples name."""
    tiny = {"name": "tiny", "forward_ns": 1000, "tensors": [{"name": "t", "bytes": 400, "backward_ns": 1000}]}
    cost = {"model": "linear", "a_ns": 1000, "b_ns_per_byte": 1}
    (tmp_path / "mine.yaml").write_text(json.dumps({"schema": "mergewise/model/1", **tiny}))
    (tmp_path / "profile.json").write_text(json.dumps({"schema": "mergewise/profile/1", **tiny, "all_reduce": cost}))
    return tmp_path


@pytest.fixture
def refusal(program: Program, folder: Path) -> Refusal:
    """The program's first objection to a config; lines of YAML replace the keys that they name."""

    def ask(config: dict[str, Any], yaml: str = "") -> str:
        replaced = re.findall(r"^(\w+):", yaml, re.MULTILINE)
        lines = [f"{key}: {json.dumps(value)}" for key, value in config.items() if key not in replaced]
        (folder / "config.yaml").write_text("\n".join([*lines, yaml]))
        done = program.run("run", folder / "config.yaml", *ONLY_CHECK, CUDA_VISIBLE_DEVICES="")
        assert done.returncode == 2, done.stderr
        return str(done.stderr)

    return ask


def test_the_schema_has_exactly_the_keys_of_the_reader(refusal: Refusal) -> None:
    known = valid_names(refusal(config_with("no_such_key", 1)))
    # The keys of the first map are the ids of the compressors, and those of the second are the keys of `compute`.
    for parent in sorted(known - {"strategies_by_compressor", "compute_on_gpus"}):
        known |= {f"{parent}.{name}" for name in valid_names(refusal(config_with(f"{parent}.no_such_key", 1)))}
    ignored = read_only_by("simulate")
    assert set(KEYS) == known - ignored and ignored < known
    assert ALL_KEYS.keys() - KEYS.keys() == ignored
    assert [key for key, row in KEYS.items() if not all(row.values())] == []


def test_the_page_has_a_table_for_every_group_of_keys() -> None:
    assert set(re.findall(r"config_keys (\w+) -->", CONFIG_PAGE)) == {row["group"] for row in ALL_KEYS.values()}


def test_the_values_are_those_that_the_reader_asks_for(refusal: Refusal) -> None:
    for key, row in KEYS.items():
        values, said = row["values"], refusal(NEEDED_BESIDE.get(key, {}) | config_with(key, "no such value"))
        if "'s id" not in values:  # For ids, the page refers to `mergewise list`.
            assert set(re.findall(r"`(\w+)`", values)) == valid_names(said), key
        for kind in ("true or false", "a duration"):
            assert (values == kind) == (kind in said), key
        documented = re.findall(r"(\d[\de-]*) (?:to|and below) (\d[\de-]*)", values)
        asked = re.findall(r"from (\S+) to (\S+)", said)
        assert [(float(a), float(b)) for a, b in documented] == [(float(a), float(b)) for a, b in asked], key


def test_the_required_keys_are_those_that_the_reader_misses(refusal: Refusal) -> None:
    assert ALL_CHECKS_PASSED in refusal(REQUIRED[""])
    given = [f"{parent}.{name}".lstrip(".") for parent, names in REQUIRED.items() for name in names]
    missed = {key for key in given if "is missing here" in refusal(config_with(key, None))}
    assert {key for key, row in KEYS.items() if row["default"] == "required"} == missed


def test_the_defaults_are_those_of_a_run(program: Program, folder: Path) -> None:
    (folder / "config.yaml").write_text(json.dumps(config_with("workloads", [{"profile": "profile.json"}])))
    done = program.run("run", folder / "config.yaml", "--out", folder / "out")
    assert done.returncode == 0, done.stderr
    found = {}
    for key, value in result_of(folder / "out")["config"].items():
        if isinstance(value, dict):
            found.update({f"{key}.{name}": as_documented(inner) for name, inner in value.items()})
        elif key not in REQUIRED[""]:
            found[key] = as_documented(value)
    defaults = {key: row["default"] for key, row in KEYS.items() if row["default"].startswith("`")}
    assert {key: value for key, value in defaults.items() if not key.startswith("nccl.")} == {
        "workloads.keep_batch": "`false`",
        "search": "`replay`",
        "compute.convolutions": "`cudnn`",
        "compute.compressors": "`real`",
        "compute.host": "`eager`",
        "link.only_on_one_host": "`false`",
        "link.only_on_one_gpu": "`false`",
        "link.follows_batch": "`false`",
        "ratio_of": "`uncompressed`",
        **found,
        "ranks": "`all`",
    }  # A result omits the first of these defaults, and has numbers for the last.
    assert found["ranks"] == "`[2]`"


def test_the_defaults_of_nccl_change_nothing(refusal: Refusal) -> None:
    """Without a GPU, no result shows these defaults, so this test relies on configs that reject other values.

    An emulated link rejects a change of any key but `max_ctas` and `merge`. `buffers: copy` rejects a change of
    `merge`. The default of `max_ctas` is not checked.
    """
    defaults = ", ".join(
        f"{key.removeprefix('nccl.')}: {row['default'].strip('`')}"
        for key, row in KEYS.items()
        if key.startswith("nccl.")
    )
    config = {**config_with("link.ranks", 2), "device": "cuda", "collective": "nccl", "buffers": "copy"}
    assert refusal(config, f"nccl: {{{defaults}}}") == refusal(config) != refusal(config, "nccl: {min_ctas: 1}")


def test_the_examples_pass_every_check(program: Program, refusal: Refusal) -> None:
    (whole,) = re.findall(r"```yaml\n(.*?)```", CONFIG_PAGE, re.DOTALL)
    assert ALL_CHECKS_PASSED in refusal({}, whole)
    on_gpu = {**REQUIRED[""], "device": "cuda", "collective": "nccl"}
    only_the_gpu_is_missing = refusal(on_gpu)
    assert "config.yaml" not in only_the_gpu_is_missing
    for key, row in KEYS.items():
        example = row["example"]
        assert all(f"{name}: " in example for name in key.split(".")), f"the example of {key} does not show it"
        on_cpu = refusal(REQUIRED[""] | NEEDED_BESIDE.get(key, {}), example)
        if row["group"] == "gpu":
            assert "'device: cpu'" in on_cpu, key
            assert refusal(on_gpu, example) == only_the_gpu_is_missing, key
        elif key == "workloads.lora":  # This tier's Python has no PyTorch. tests/torch/shapes has the answers.
            assert "pip install torch transformers peft" in on_cpu
        elif key == "nvtx" and not (program.path.parent / "nvtx_recorder.so").exists():
            # The recorder is built wherever NVTX's headers are. A build without them must reject this valid example.
            assert "built without NVTX" in on_cpu
        else:
            assert ALL_CHECKS_PASSED in on_cpu, key


def test_a_simulation_reads_the_keys_that_the_schema_says(program: Program, folder: Path) -> None:
    (folder / "config.yaml").write_text("\n".join(row["example"] for key, row in ALL_KEYS.items() if "." not in key))
    done = program.run("simulate", folder / "config.yaml", "--out", folder / "out")
    assert done.returncode == 0, done.stderr
    ignored = done.stderr.partition("only `mergewise run` reads: ")[2].splitlines()[0]
    assert set(ignored.split(", ")) == read_only_by("run")


def test_the_help_lists_the_commands_that_the_program_accepts(program: Program) -> None:
    accepted = valid_names(program.run("no_such_command").stderr)
    listed = "".join(re.findall(r"(?m)^(?!Options)\S.*:\n((?:.+\n)+)", program.run("--help").stdout))
    assert set(re.findall(r"(?m)^  (\S+)  ", listed)) == accepted != set()


def test_the_exit_codes_are_those_of_the_help(program: Program) -> None:
    sentence = program.run("--help").stdout.partition("Exit codes:")[2].partition(".")[0]
    assert list(rows_of(COMMANDS_PAGE, "code")) == re.findall(r"\d+", sentence)


def test_the_diagram_of_buckets_shows_the_planners_times(program: Program, tmp_path: Path) -> None:
    labels = re.findall(r">([^<]+)</text>", (ROOT / "docs/images/buckets.svg").read_text())
    backward, latency, transfer = (int(label.split()[-2]) * 10**6 for label in labels if ": " in label)
    (tmp_path / "toy.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "toy",
                "forward_ns": 0,
                "tensors": [{"name": f"t{index}", "bytes": transfer, "backward_ns": backward} for index in range(6)],
                "all_reduce": {"model": "linear", "a_ns": latency, "b_ns_per_byte": 1},
            }
        )
    )
    planned = []
    for strategy in ("wfbp", "single", "optimal"):
        done = program.run("plan", "--profile", tmp_path / "toy.json", "--strategy", strategy, "--json")
        plan = json.loads(done.stdout)
        planned += [", ".join(map(str, range(begin + 1, end + 1))) for begin, end in pairwise([0, *plan["groups"]])]
        planned.append(f"{plan['iteration_ns'] / 1e6:g} ms")
    assert [label for label in labels[labels.index("one bucket per tensor") :] if label[0].isdigit()] == planned


@pytest.mark.parametrize("page", ["README.md", "docs/advice.md", "docs/troubleshooting.md"])
def test_the_example_jobs_get_advice(program: Program, tmp_path: Path, page: str) -> None:
    jobs = re.findall(r"(?m)^ *mergewise (simulate .*)", (ROOT / page).read_text().replace("\\\n", ""))
    assert jobs
    for job in jobs:
        settings = program.json(*job.split(), "--no-report", "--out", tmp_path, "--json")["advice"]["settings"]
        assert settings and all(setting["advised"] is not None for setting in settings), job
