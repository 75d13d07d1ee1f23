# SPDX-License-Identifier: Apache-2.0
"""No rival of a standard config gains more than a point from another value of one of its options."""

import json
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

CONFIGS = ["standard", "standard_compressed"]
MIB = 2**20
SIZES = [size * MIB for size in (1, 4, 16, 64, 256)]
GRIDS = {
    "cap_bytes": SIZES,
    "fusion_bytes": [*SIZES, 1024 * MIB],
    "unit_bytes": SIZES,
    "bucket_size": [size // 4 for size in SIZES],
    "min_elements": [1024, 65536, MIB],
    "cycle_ns": [100_000, 1_000_000, 5_000_000, 25_000_000],
    "max_groups": [1, 2, 4, 8, 16, 256],
    "prefetch": [1, 2, 8],
    "reduce_scatter_buffers": [1, 2, 8],
    "shard_ranks": [2],
}
NO_RIVALS = {
    **dict.fromkeys(["ddp", "wfbp", "single"], "It is a baseline, which shows what happens without tuning."),
    **dict.fromkeys(["optimal", "robust", "priority", "deferred_gather"], "It is one of our own planners."),
}
SAME_TYPE = "The first entries move only fp32, and 16-bit weights have entries of their own."
EXCEPTIONS = {
    ("megatron", "param_dtype"): SAME_TYPE,
    ("fsdp", "param_dtype"): SAME_TYPE,
    ("fsdp", "reduce_dtype"): SAME_TYPE,
    ("fsdp", "checkpointing"): "It saves memory by computing more, and is refused beside a tuned size of the units.",
    ("megatron", "distributed_optimizer"): "Without it, Megatron all-reduces buckets of one size, which `tuned` ranks. "
    "That gains 1.5 points at a ratio of 1, and loses over 10 at the others.",
    ("mergecomp", "min_gain"): "The paper's search stops at a small gain, so this option is part of its rule.",
    ("horovod", "completion"): "Horovod has no such setting, and the ranking follows its rule for NCCL.",
}


@pytest.fixture(autouse=True)
def _in_a_directory_of_its_own(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def entries_of(config):
    """Returns the options of each strategy's first entry."""
    entries = [{entry: {}} if isinstance(entry, str) else entry for entry in config["strategies"]]
    return {name: options for entry in reversed(entries) for name, options in entry.items()}


def scores_of(program, config, strategy, options):
    """Returns the strategy's change in points for each compressor and ratio, or nothing if it refuses the options."""
    Path("variant.yaml").write_text(json.dumps(config | {"strategies": ["ddp", {strategy: options}]}))
    done = program.run("simulate", "variant.yaml", "--json", timeout=600)
    if done.returncode == 2 and f"strategy '{strategy}'" in done.stderr:
        return {}
    assert done.returncode == 0, done.stderr
    result = json.loads(done.stdout)
    return {
        (score["compressor"], score["comm_ratio"]): 100 * row["change"]["value"]
        for score in result["verdict"]["scores"]
        for row in score["rows"]
        if result["cases"][row["cases"][0]]["strategy"] == strategy
    }


def options_of(program, strategy):
    """Returns the strategy's options that are no exception."""
    entries = program.json("list", "strategies", "--json")["strategies"]
    (listed,) = [entry for entry in entries if entry["id"] == strategy]
    return [option for option in listed["options"] if (strategy, option["name"]) not in EXCEPTIONS]


def gains_of(program, config, strategy, entered):
    """Returns the most points that each other value of one option gains in any score."""
    own = scores_of(program, config, strategy, entered)
    assert own, f"{strategy} has no score"
    gains = {}
    for option in options_of(program, strategy):
        name = option["name"]
        present = str(entered.get(name, option["default"]))
        values = [value for value in [*option["choices"], *GRIDS.get(name, [])] if str(value) != present]
        assert values, f"GRIDS has no numbers for {name} of {strategy}"
        for value in values:
            if scores := scores_of(program, config, strategy, entered | {name: value}):
                gains[name, value] = max(own[key] - score for key, score in scores.items())
    return gains


def rivals_of(config):
    return {strategy: entered for strategy, entered in entries_of(config).items() if strategy not in NO_RIVALS}


@pytest.mark.parametrize("name", CONFIGS)
def test_no_other_value_of_an_option_gains_a_point(program, name):
    if program.sanitized:
        pytest.skip("all jobs take too long under ASan, so another test tries every value on two jobs")
    config = program.json("simulate", name, "--json")["config"]
    gains = {
        (strategy, *variant): gain
        for strategy, entered in rivals_of(config).items()
        for variant, gain in gains_of(program, config, strategy, entered).items()
    }
    print(*(f"{variant}: {gain:+.2f}" for variant, gain in gains.items()), sep="\n")
    assert {variant: gain for variant, gain in gains.items() if gain > 1} == {}


@pytest.mark.parametrize("name", CONFIGS)
def test_no_option_escapes_because_its_values_are_refused(program, name):
    config = program.json("simulate", name, "--model", "resnet50", "--json")["config"]
    config["workloads"] = [{"model": "resnet50", "batch": 64, "comm_ratio": [1, 1.5]}]  # One job has no scores.
    for strategy, entered in rivals_of(config).items():
        compared = {option for option, _ in gains_of(program, config, strategy, entered)}
        assert compared == {option["name"] for option in options_of(program, strategy)}, strategy


def test_a_rival_below_its_best_is_found(program):
    config = program.json("simulate", "standard", "--model", "resnet50", "--json")["config"]
    assert gains_of(program, config, "dear", {"cap_bytes": "tuned"})["prefetch", "all"] > 1


def test_the_entries_with_half_weights_differ_in_nothing_else(program):
    config = program.json("run", "standard", "--dry-run", "--json")["config"]
    first = entries_of(config)
    assert config["strategies"][-2:] == [{name: first[name] | {"param_dtype": "bf16"}} for name in ("megatron", "fsdp")]
