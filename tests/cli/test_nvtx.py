# SPDX-License-Identifier: Apache-2.0
"""What a profiler sees of a run: its NVTX ranges."""

import json
import re
from collections import Counter

import pytest
from needs import need_nvtx_recorder

RANGE = re.compile(r"(?P<what>[\w ,]*?) of (?P<plan>\w+)(, (?P<bytes>\d+) bytes)?, rank (?P<rank>\d)")
TENSORS = [(4000, 0.5), (400, 0.2), (40000, 1.0)]


@pytest.fixture
def profiled(program, tmp_path):
    """Runs a config with a profiler that writes down its ranges (tests/emulation/nvtx); returns a list of events for each rank."""
    recorder = need_nvtx_recorder(program.path)

    def run(config, level):
        done = program.run("run", config, "--out", tmp_path / "out", "--nvtx", level,
                           NVTX_INJECTION64_PATH=str(recorder), MERGEWISE_NVTX_RECORD=str(tmp_path))
        assert done.returncode == 0, done.stderr
        return [[json.loads(line) for line in file.read_text().splitlines()] for file in tmp_path.glob("*.jsonl")]

    return run


def ranges_of(events, thread):
    """The ranges of a thread as (text, payload, ranges inside), in their order; all of them must have ended."""
    open_ranges = [("", 0, [])]
    for event in events:
        if event["thread"] != thread:
            continue
        assert event["domain"] == "mergewise"
        if "push" in event:
            child = (event["push"], event["payload"], [])
            open_ranges[-1][2].append(child)
            open_ranges.append(child)
        else:
            open_ranges.pop()
    assert len(open_ranges) == 1
    return open_ranges[0][2]


def outline(ranges, depth=0):
    """What the ranges are, indented by how deep they lie."""
    lines = []
    for text, _, inside in ranges:
        lines += ["  " * depth + RANGE.fullmatch(text)["what"], *outline(inside, depth + 1)]
    return lines


def iterations_of(events, plan):
    """The outlines of a strategy's iterations, each different one once."""
    outermost = ranges_of(events, "mw-compute")
    timed = [one for text, _, inside in outermost if text.startswith("step of ") for one in inside]
    found = [outline(inside) for text, _, inside in outermost + timed if text.startswith(f"iteration of {plan},")]
    assert found
    return [list(once) for once in {tuple(lines) for lines in found}]


def test_ranges_follow_an_iteration_on_the_threads_that_do_its_work(profiled, make_config):
    ranks = profiled(make_config(tensors=TENSORS, strategies=["wfbp"]), "layers")
    assert len(ranks) == 2
    for events in ranks:
        assert iterations_of(events, "wfbp") == [[
            "forward",
            "backward, group 0", "  backward, tensor 0",
            "backward, group 1", "  backward, tensor 1",
            "backward, group 2", "  backward, tensor 2",
            "update, group 0", "update, group 1", "update, group 2"]]
        collectives = outline(ranges_of(events, "mw-comm"))
        assert collectives == [f"collective, group {i % 3}" for i in range(len(collectives))]


def test_ranges_say_group_bytes_and_rank(profiled, make_config):
    ranks = profiled(make_config(tensors=TENSORS, strategies=["wfbp"]), "groups")
    seen = {(text, payload) for events in ranks for text, payload, _ in ranges_of(events, "mw-comm")}
    assert seen == {(f"collective, group {group} of wfbp, {size} bytes, rank {rank}", size)
                    for group, (size, _) in enumerate(TENSORS) for rank in range(2)}


def test_groups_leave_out_layers_and_show_compression(profiled, make_config):
    ranks = profiled(make_config(strategies=["single"], compressors=["topk"]), "groups")
    for events in ranks:
        assert iterations_of(events, "single") == [[
            "forward", "backward, group 0", "compress, group 0", "update, group 0", "  decompress, group 0"]]


def test_the_rounds_of_int8_lie_inside_their_collective(profiled, make_config):
    ranks = profiled(make_config(strategies=["single"], compressors=["int8"]), "groups")
    assert len(ranks) == 2
    for events in ranks:
        assert {tuple(outline([one])) for one in ranges_of(events, "mw-comm")} == {
            ("collective, group 0", "  all_to_all, group 0", "  reduce, group 0", "  all_gather, group 0")}


def test_an_unknown_level_is_refused_before_a_rank_starts(program, make_config):
    done = program.run("run", make_config(), "--nvtx", "layer")
    assert done.returncode == 2
    assert "unknown NVTX level 'layer', did you mean 'layers'?" in done.stderr


def test_every_iteration_lies_in_a_block_that_names_its_case_and_phase(profiled, make_config, tmp_path):
    ranks = profiled(make_config(strategies=["ddp", {"ddp": {"cap_bytes": 400}}, "mergecomp"], ranks=[1, 2],
                                 compressors=["none", "int8"], iterations={"block": 2, "max": 4}), "groups")
    iterations, block = Counter(), None
    for event in max(ranks, key=len):
        if not event["thread"].startswith("mw-"):
            block = event.get("push")
        elif event.get("push", "").startswith("iteration of"):
            iterations[block] += 1
    assert None not in iterations
    assert {name.rpartition(", ")[2] for name in iterations} == {
        "search", "verification", "compute alone", "warm-up", "measurement", "timeline"}
    assert [count for name, count in iterations.items() if name.endswith("measurement")] == [4] * 12
    last = json.loads((tmp_path / "out/result.json").read_text())["cases"][-1]
    assert iterations["small, batch 2, 2 ranks, mergecomp, int8, warm-up"] == len(last["warmup_ns"])


def test_only_the_timed_steps_have_a_range_with_their_case(profiled, make_config, tmp_path):
    ranks = profiled(make_config(strategies=["ddp", "dear", "mergecomp"], iterations={"block": 2, "max": 4}), "groups")
    cases = json.loads((tmp_path / "out/result.json").read_text())["cases"]
    assert len(ranks) == 2
    for events in ranks:
        steps = Counter(text for text, _, _ in ranges_of(events, "mw-compute") if text.startswith("step of "))
        assert steps == {f"step of small, batch 2, {case['strategy']}, none": len(case["samples_ns"]) for case in cases}


@pytest.mark.parametrize(("words", "level"), [
    (["--nvtx", "ci"], "groups"), (["ci", "--nvtx"], "groups"), (["--nvtx", "layers", "ci"], "layers"), (["ci"], "off")])
def test_the_flag_needs_no_level_and_leaves_the_config_alone(program, words, level):
    if level != "off":
        need_nvtx_recorder(program.path)  # A build without NVTX rejects the flag, also in a dry run.
    config = program.json("run", "--dry-run", "--json", *words)["config"]
    assert (config["name"], config["nvtx"]) == ("ci", level)


@pytest.mark.parametrize(("keys", "flags", "has_ranges"), [
    ({}, [], True), ({}, ["--nvtx", "off"], False), ({"nvtx": "off"}, [], False)])
def test_nsight_systems_gets_ranges_unless_the_user_chose_a_level(program, make_config, tmp_path, keys, flags, has_ranges):
    done = program.run("run", make_config(strategies=["single"], **keys), "--out", tmp_path / "out", *flags,
                       NSYS_PROFILING_SESSION_ID="1", NVTX_INJECTION64_PATH=str(need_nvtx_recorder(program.path)),
                       MERGEWISE_NVTX_RECORD=str(tmp_path))
    assert done.returncode == 0, done.stderr
    assert any("collective, group 0" in file.read_text() for file in tmp_path.glob("*.jsonl")) == has_ranges
