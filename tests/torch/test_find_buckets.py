# SPDX-License-Identifier: Apache-2.0
"""find_buckets in real processes with Gloo, held against what DistributedDataParallel itself logs and computes."""

import functools
import json
import os
import subprocess
from collections import Counter
from pathlib import Path

import pytest
from needs import NEW_TORCH_PYTHON, TORCH_PYTHON, skip_or_fail

HERE = Path(__file__).parent
ROOT = HERE.parents[1]
MODELS = ["resnet18", "gpt", "odd"]
KINDS = ["accumulation", "static_graph", "fp16", "bf16", "mixed", "sparse", "given_ddp", "compiled"]
LAUNCHES = {
    2: (NEW_TORCH_PYTHON, 2, [*MODELS, *KINDS, "left_alone", "two_rivals", "remembered", "random_plans", "refusals",
                              "given_static_ddp", "fails_later"]),
    4: (NEW_TORCH_PYTHON, 4, [*MODELS, "fails_later"]),
    "older": (TORCH_PYTHON, 2, ["gpt", "left_alone", "refusals", "given_static_ddp", "fails_later"]),
}


@pytest.fixture(scope="module")
def of(tmp_path_factory):
    """What each rank of a launch found in a scenario. Each launch is made once, when it is first asked for."""

    @functools.cache
    def launch(name):
        python, size, scenarios = LAUNCHES[name]
        if not Path(python).exists() or subprocess.run([python, "-c", "import torch"], check=False).returncode != 0:
            skip_or_fail(f"{python} has no PyTorch: run ci/setup.sh --tests")
        folder = tmp_path_factory.mktemp("buckets")
        environment = {**os.environ, "PYTHONPATH": str(ROOT / "reports"), "OMP_NUM_THREADS": "1"}
        started = []
        for rank in range(size):
            with open(folder / f"{rank}.out", "w") as out, open(folder / f"{rank}.err", "w") as errors:
                command = [python, HERE / "train_buckets.py", str(rank), str(size), folder, *scenarios]
                started.append(subprocess.Popen(command, stdout=out, stderr=errors, env=environment))
        try:
            for rank, process in enumerate(started):
                assert process.wait(timeout=600) == 0, (folder / f"{rank}.err").read_text()
        finally:
            for process in started:
                process.kill()
        return [json.loads((folder / f"{rank}.out").read_text().splitlines()[-1]) for rank in range(size)]

    def outcomes(name, scenario):
        ranks = launch(name)
        failures = [value["failed"] for found in ranks for value in found.values()
                    if isinstance(value, dict) and "failed" in value]
        assert not failures, "\n".join(failures)
        return [found[scenario] for found in ranks]

    return outcomes


def chosen(outcome):
    """The contender whose caps were returned; it must be another than today's."""
    return next(one for one in outcome["contenders"][1:] if one["buckets"]["caps"].items() <= outcome["found"].items())


@pytest.mark.parametrize(("size", "model"), [(size, model) for size in (2, 4) for model in MODELS] + [("older", "gpt")])
class TestAModel:
    def test_ddp_builds_the_planned_buckets(self, of, size, model):
        for outcome in of(size, model):
            assert outcome["built"] == chosen(outcome)["buckets"]["sizes"]
            assert all(one["built"] == one["buckets"]["sizes"] for one in outcome["contenders"])

    def test_all_ranks_get_the_same_and_the_first_says_it(self, of, size, model):
        first, *others = of(size, model)
        assert f"{len(first['built'])} buckets" in first["said"] or "one bucket" in first["said"]
        assert "% faster" in first["said"] and first["said"].count("\n") == 1
        assert all(other["found"] == first["found"] and other["said"] == "" for other in others)

    def test_weights_buffers_gradients_and_random_state_are_as_before(self, of, size, model):
        assert all(outcome["unchanged"] and outcome["steps"] >= 20 for outcome in of(size, model))

    def test_five_steps_are_those_of_a_plain_ddp(self, of, size, model):
        for outcome in of(size, model):
            assert outcome["by_hand"] == 0 and outcome["moved"] > 0
            # Other buckets change the order in which more than two ranks are added.
            assert outcome["default"] <= (0.01 * outcome["moved"] if size == 4 else 0)


@pytest.mark.parametrize("kind", KINDS)
def test_other_kinds_of_training_get_their_planned_buckets(of, kind):
    for outcome in of(2, kind):
        assert "bucket_cap_mb" not in outcome["found"] and outcome["steps"] >= 20
        for one in (outcome["contenders"][0], chosen(outcome)):
            more = Counter(one["built"])
            more.subtract(one["buckets"]["sizes"])
            assert sorted(count for count in more.values() if count) == ([1] if kind == "sparse" else [])


def test_the_arguments_come_back(of):
    assert of(2, "odd")[0]["found"].keys() == {"find_unused_parameters", "bucket_cap_mb_list"}
    assert of(2, "accumulation")[0]["found"]["gradient_as_bucket_view"] is True


def test_a_given_ddp_hands_on_its_arguments_and_still_trains(of):
    assert all(outcome["found"]["find_unused_parameters"] and outcome["trains"] for outcome in of(2, "given_ddp"))


@pytest.mark.parametrize("launch", [2, "older"])
def test_a_ddp_with_a_static_graph_is_refused_before_its_first_step_and_goes_on_averaging(of, launch):
    for outcome in of(launch, "given_static_ddp"):
        assert all("static_graph=True) that has made no step" in told for told in outcome["told"])
        assert outcome["steps"] >= 20 and outcome["averages"] == 6 * [True]


def test_each_block_of_a_compiled_ddp_has_a_graph_of_its_own(of):
    outcome = of(2, "compiled")[0]
    assert outcome["graphs"] >= sum(len(one["step_ns"]) for one in outcome["contenders"])


def test_a_default_that_wins_is_left(of):
    outcome = of(2, "left_alone")[0]
    assert outcome["found"] == {} and "your default is within 1 % of the best there is: leave it" in outcome["said"]


def test_one_of_two_rivals_leaves_early_and_ddps_own_buckets_count(of):
    outcome = of(2, "two_rivals")[0]
    assert [len(one["step_ns"]) for one in outcome["contenders"]] == [10, 10, 3]
    assert outcome["found"] == {"bucket_cap_mb_list": [1]} and "this one bucket" in outcome["said"]


def test_an_older_pytorch_gets_a_single_cap(of):
    if of("older", "takes_list")[0]:
        skip_or_fail(f"{TORCH_PYTHON} has no PyTorch before 2.11")
    assert of("older", "gpt")[0]["found"].keys() == {"bucket_cap_mb"}
    assert "leave it" in of("older", "left_alone")[0]["said"]


def test_the_answer_is_kept_for_the_same_job_only(of):
    for outcome in of(2, "remembered"):
        assert outcome["second"]["found"] == outcome["first"]["found"] and outcome["second"]["steps"] == 0
        assert all(outcome[name]["steps"] >= 20 for name in ("other_shapes", "damaged", "nowhere"))
    first = of(2, "remembered")[0]
    assert "to measure again, delete" in first["second"]["said"] and "could not be kept" in first["nowhere"]["said"]


def test_exported_lists_come_back_from_ddp_as_planned(of):
    pairs = of(2, "random_plans")[0]
    assert sum(len(pair["planned"]) for pair in pairs) > 3 * len(pairs)
    for pair in pairs:
        # The order of several buckets that never fill up is that of a hash table.
        order = list if pair["in_order"] else sorted
        assert order(pair["built"]) == order(pair["planned"])


@pytest.mark.parametrize("launch", [2, "older"])
@pytest.mark.parametrize(("case", "words"), [
    ("no backward", "nothing was reduced in a step on rank 0, since no parameter got a gradient"),
    ("bare model", "nothing was reduced in a step on rank 0, since it never called m"),
    ("no_sync", "nothing was reduced in a step on rank 0, since no backward pass reached"),
    ("one rank", "failed on rank 1 with ZeroDivisionError"),
    ("unused", "find_unused_parameters=True"),
    ("other model", "rank 1 has other parameters than rank 0"),
    ("argument", "has no argument 'find_unused'"),
    ("budget", "expected a number of seconds"),
    ("no program", "does not find at MERGEWISE_PROGRAM=/nowhere/mergewise")])
def test_an_error_is_the_same_on_all_ranks(of, launch, case, words):
    first, second = (told[case] for told in of(launch, "refusals"))
    assert words in first and first == second


@pytest.mark.parametrize("launch", LAUNCHES)
def test_a_rank_that_fails_inside_the_trial_is_named_on_all(of, launch):
    assert set(of(launch, "fails_later")) == {"find_buckets failed on rank 1 with MemoryError: out of memory"}
