# SPDX-License-Identifier: Apache-2.0
"""The convergence experiment: its simulated ranks against real ones, its rules, and its command."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from needs import NEW_TORCH_PYTHON, skip_or_fail
from torch_ranks import HELPERS, ROOT

sys.path.insert(0, str(Path(__file__).parents[1] / "browser"))  # for chromium.py, whatever pytest's import mode

from chromium import Browser, find  # noqa: E402

ENVIRONMENT = {**os.environ, "PYTHONPATH": str(ROOT / "reports"), "OMP_NUM_THREADS": "1"}
# Where messages are summed, the order of the sum is Gloo's. All other variants must have the same bits.
SUMMED = {
    "dense": 1e-6,
    "PyTorch fp16": 2e-3,
    "PyTorch PowerSGD rank 2": 1e-4,
    "randk 0.01": 1e-6,
    "fp16": 2e-3,
    "bf16": 1e-2,
}


def launch(*commands):
    if not Path(NEW_TORCH_PYTHON).exists():
        skip_or_fail(f"there is no {NEW_TORCH_PYTHON}: run ci/setup.sh --tests")
    started = [subprocess.Popen([NEW_TORCH_PYTHON, *map(str, command)], env=ENVIRONMENT) for command in commands]
    try:
        assert [process.wait(timeout=600) for process in started] == [0] * len(started)
    finally:
        for process in started:
            process.kill()


@pytest.fixture(scope="module", params=[2, pytest.param(4, marks=pytest.mark.nightly)])
def ranks(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp("ranks")
    launch(*([HELPERS / "train_convergence.py", rank, request.param, directory] for rank in range(request.param)))
    return json.loads((directory / "ranks.json").read_text())


@pytest.fixture(scope="module")
def commands(tmp_path_factory):
    directory = tmp_path_factory.mktemp("commands")
    launch([HELPERS / "convergence_commands.py", directory])
    return {**json.loads((directory / "commands.json").read_text()), "page": directory / "whole/report.html"}


@pytest.mark.parametrize(("task", "count"), [("images", 20), ("text", 10)])
def test_simulated_ranks_equal_real_ones(ranks, task, count):
    assert len(ranks[task]) == count
    for name, found in ranks[task].items():
        assert found["gradients"] < 1e-5, name
        assert found["mean"] <= SUMMED.get(name, 0), name
        # In a whole training, rounding moves a few elements across a compressor's threshold.
        assert found["training"] < 0.02, name
        if "16" not in name and name not in ("dense", "int8"):
            assert found["dense training"] > 10 * found["training"], name


def test_all_has_every_compressor(ranks):
    program = os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise")
    listed = subprocess.run([program, "list", "compressors", "--format", "json"], capture_output=True, check=True)
    known = {compressor["id"] for compressor in json.loads(listed.stdout)["compressors"]}
    assert {spec.split(",")[0] for spec in ranks["compressors"]} == known - {"none"}


def test_steps_rates_and_times_follow_from_the_losses(commands):
    rows = {row[0]: row[1:] for row in commands["made up"]["rows"]}
    assert rows["dense"] == ["100", "50.0 s (500 ms)", "50.0 s (500 ms)", "3.000", "", "50.0 %", "0.0039"]
    # It reaches the loss at the first evaluation after step 150 of 200, and its first 2 steps are dense.
    assert rows["PyTorch PowerSGD rank 2"] == [
        "160",
        "4.2 s (20.0 ms)",
        "not timed",
        "4.500",
        "+50.0 % (+50.0 to +50.0)",
        "50.0 %",
        "0.00049",
    ]
    assert rows["topk 0.01 merged"][:2] == ["320", "9.6 s (30.0 ms)"]
    assert rows["topk 0.01 layer by layer"][:2] == ["not reached", "not reached (30.0 ms)"]
    assert rows["onebit"][3:] == ["diverged", "at every rate", "", "none"]


def test_int8_and_int4_get_the_dense_rate_even_where_another_is_better(commands):
    rates = {row[0]: row[-1] for row in commands["made up"]["rows"]}
    assert rates["int8"] == rates["int4"] == rates["dense"] != rates["qsgd"]


def test_more_ranks_make_other_runs(commands):
    assert "AdamW, 16 ranks" in commands["16 ranks"]["out"]
    of_16, of_4 = (commands[name]["out"].partition("| dense |")[2].split("|") for name in ("16 ranks", "whole"))
    assert float(of_16[1]) != float(of_4[2])


def test_the_winner_is_named_whoever_it_is(commands):
    assert commands["made up"]["verdicts"] == [
        "At <100> Mbit/s, PyTorch PowerSGD rank 2 (4.2 s) reaches the dense result first. "
        "The best of Mergewise is topk 0.01 merged (9.6 s).",
        "At 1 Gbit/s, topk 0.01 merged (9.6 s) reaches the dense result first. The best without Mergewise is "
        "PyTorch fp16 (25.0 s). This leaves out PyTorch PowerSGD rank 2, for lack of a step time.",
        "Merged top-k has a lower loss than layer-by-layer top-k in 3 of 3 pairs of runs.",
    ]


def test_a_run_learns_or_ends_early(commands):
    assert commands["learned"]["steps"] == list(range(6, 61, 6)) and commands["learned"]["accuracy"] > 0.8
    assert commands["diverged"]["steps"] == [] and commands["diverged"]["accuracy"] is None


def test_the_command_shows_progress_and_resumes(commands):
    whole, again, resumed = commands["whole"], commands["again"], commands["resumed"]
    assert whole["code"] == again["code"] == resumed["code"] == 0
    assert whole["out"].count("\n| ") == 2 + 10 and whole["out"] == again["out"] == resumed["out"]
    assert "[10/10, " in whole["errors"]
    assert whole["errors"].count(" steps: ") >= 8 * 6
    assert again["errors"].count(" steps: ") == 0
    assert resumed["errors"].count(" steps: ") == 2 and "is damaged" in resumed["errors"]


def test_a_chosen_variant_has_the_row_that_it_has_among_all(commands):
    whole, chosen = (
        [line for line in commands[name]["out"].splitlines() if line.startswith("| ")][2:]
        for name in ("whole", "chosen")
    )
    assert chosen == [whole[0], whole[7]] and chosen[1].startswith("| topk 0.01 compact |")


@pytest.mark.parametrize(
    ("case", "cause"),
    [
        ("no images", "install Debian's dataset-fashion-mnist"),
        ("cut images", "313599 bytes of data, expected 313600"),
        ("no text", "No such file"),
        ("short text", "has 9 characters"),
        ("other encoding", "save the text as UTF-8"),
        ("few steps", "expected at least 10"),
        ("out is a file", "expected a writable directory"),
        ("no times", "expected step times"),
        ("other model", "has 5 weights"),
        ("other ranks", "measured on 2 ranks"),
        ("one rank", "expected 2 to 256"),
        ("times of 4", "on 4 ranks, expected 16"),
        ("zero time", "expected a positive time"),
    ],
)
def test_bad_input_is_named_before_any_training(commands, case, cause):
    found = commands["bad"][case]
    assert found["code"] == 2 and cause in found["errors"] and found["errors"].count("\n") == 1


def test_a_text_saved_on_windows_is_the_same_text(commands):
    assert commands["same text"] is True


@pytest.mark.parametrize("width", [1280, 400])
def test_the_page_fits_and_draws_each_variant_over_steps_and_time(commands, width):
    path = find()
    if path is None:
        skip_or_fail("no Chromium on PATH (Debian: apt-get install chromium)")
    assert "over time at &lt;100&gt; Mbit/s" in commands["page"].read_text()
    with Browser(path) as browser:
        browser.open(commands["page"], width)
        assert browser.evaluate("document.scrollingElement.scrollWidth") <= width
        lines = "[...document.querySelectorAll('.plot')].map(e => e.querySelectorAll('polyline').length)"
        assert browser.evaluate(lines) == [10, 10]
        shown = "[...document.querySelectorAll('polyline')].filter(e => e.getBoundingClientRect().width).length"
        assert browser.evaluate(shown) == 2 * 6
        browser.evaluate("document.querySelector('.names li:last-child label').click()")
        assert browser.evaluate(shown) == 2 * 7
        assert browser.complaints() == []


@pytest.mark.nightly
def test_debians_data_is_found(tmp_path):
    launch(["-m", "mergewise_torch.convergence", "--steps", 10, "--optimizer", "sgd", "--out", tmp_path])
    assert (tmp_path / "table.md").read_text().count("\n| dense | ") == 2


def test_the_experiment_on_buckets_sends_from_each_planned_bucket():
    launch(
        [HELPERS / "convergence_buckets.py", os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise")]
    )
