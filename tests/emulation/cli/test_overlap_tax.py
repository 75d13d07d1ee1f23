# SPDX-License-Identifier: Apache-2.0
"""Sweeps of NCCL's settings."""

import pytest
from processes import ROOT


def run_shipped_config(machine, changes):
    """With a tiny network and three blocks a case. Returns the cases by their setting."""
    text = (ROOT / "configs/overlap_tax.yaml").read_text()
    small = {"model: bert_base, batch: 32": f"file: {ROOT}/configs/models/tiny.yaml", "5, max: 100": "1, max: 3"}
    for old, new in (small | changes).items():
        assert old in text
        text = text.replace(old, new)
    (machine.directory / "config.yaml").write_text(text)
    machine.call(machine.program, "run", "config.yaml", "--out", ".", PTX_CALLS=".")
    return {case["sweep"]: case for case in machine.result()["cases"]}


def test_all_settings_replay_one_plan_in_turns(machine):
    cases = run_shipped_config(machine, {})
    assert len(cases) == 10 and len({case["plan"]["hash"] for case in cases.values()}) == 1
    assert all(case["verified"] and case["tax_ns"] is not None and "not_used" not in case for case in cases.values())
    assert [setting for setting, case in cases.items() if case["predicted_ns"]] == ["unchanged"]
    assert "1 of 1 buffers registered" in cases["register_buffers=true"]["communicator"]
    for ctas, policy in [(0, 0), (1, 0), (32, 0), (0, 1), (0, 2)]:
        assert (1, f"ncclCommInitRankConfig with 0 to {ctas} CTAs by policy {policy}") in machine.calls(1)
    order = [block.rpartition("/")[2] for block in machine.result()["order"]]
    assert set(order[:10]) == set(order[10:20]) == set(cases)


def test_one_gpu_runs_each_number_of_ctas_on_its_own_link_and_skips_the_rest(machine):
    cases = run_shipped_config(machine, {"ranks: [2]": "ranks: [1]", "# link:": "link:"})
    assert "by 4 thread blocks" in cases["max_ctas=4"]["communicator"]
    assert cases["max_ctas=4"]["link"]["collectives"] == cases["unchanged"]["link"]["collectives"] == 3
    assert cases["register_buffers=true"]["reason"].startswith("not used because NCCL sends nothing")


@pytest.mark.parametrize("keys", [{"graphs": True}, {"compressors": ["topk"]}])
def test_a_sweep_goes_with_several_numbers_of_ranks(machine, keys):
    machine.run(ranks=[2, 3], nccl={"max_ctas": 4}, nccl_sweep=[{"register_buffers": True}], **keys)
    cases = machine.result()["cases"]
    assert [case["sweep"] for case in cases] == ["unchanged", "register_buffers=true"] * 2
    assert all(case["verified"] and "at most 4 CTAs" in case["communicator"] for case in cases)
    assert ("compressed messages" in cases[1].get("not_used", "")) == ("compressors" in keys)


@pytest.mark.parametrize(
    ("variables", "reason"),
    [
        ({"PTX_TROUBLE": "no_registration", "PTX_NCCL_VERSION": "22809"}, "NCCL gave no window"),
        ({"PTX_TROUBLE": "no_registration", "PTX_NCCL_VERSION": "23007"}, "NCCL gave no window"),
        ({"PTX_TROUBLE": "no_registration", "NCCL_WIN_ENABLE": "0"}, "NCCL_WIN_ENABLE is 0"),
        ({"PTX_TROUBLE": "refused_buffers"}, "NCCL rejected the buffer: the fake's last error"),
    ],
)
def test_a_registration_without_effect_says_why(machine, variables, reason):
    for keys in ({"nccl": {"register_buffers": True}}, {"nccl_sweep": [{"register_buffers": True}]}):
        output = machine.run(ranks=[2], NCCL_LOCAL_REGISTER="0", **keys, **variables)
        assert output.count(f"register_buffers not used because {reason}") == 1


@pytest.mark.parametrize(
    ("keywords", "message"),
    [
        ({"nccl_sweep": [{"max_ctas": 2}], "NCCL_MAX_CTAS": "8"}, "NCCL_MAX_CTAS would override"),
        ({"nccl_sweep": [{"max_ctas": 2}, {"cta_policy": "zero"}]}, "in setting 2 of 'nccl_sweep'"),
        ({"nccl_sweep": [{"max_ctas": 2}], "NCCL_MIN_NCHANNELS": "8"}, "NCCL_MIN_NCHANNELS would override"),
        ({"nccl_sweep": [{"max_ctas": 2}] * 2}, "already given"),
        ({"nccl_sweep": [{"min_ctas": 4}], "nccl": {"max_ctas": 2}}, "smaller than min_ctas"),
        ({"nccl_sweep": [{}]}, "measured anyway"),
        ({"nccl_sweep": [{"max_ctas": ctas} for ctas in range(1, 34)]}, "at most 32"),
    ],
)
def test_a_sweep_that_would_mislead_is_rejected(machine, keywords, message):
    assert message in machine.run(status=2, **keywords)


def test_one_rank_without_a_link_has_nothing_to_sweep(machine):
    assert "skipped: not used because one rank sends nothing" in machine.run(nccl_sweep=[{"max_ctas": 2}])


def test_resuming_keeps_what_only_gpus_record(machine):
    keys = {"ranks": [2], "graphs": True, "nccl_sweep": [{"max_ctas": 2}]}
    machine.run(**keys)
    before = machine.result()
    assert all(case["launches"] and case["sweep"] for case in before["cases"])
    machine.run("--resume", **keys)
    after = machine.result()
    assert after.pop("resumed") and after == before
