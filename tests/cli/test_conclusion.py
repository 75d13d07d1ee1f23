# SPDX-License-Identifier: Apache-2.0
"""A run pairs strategies with compressors, names its winners, and spends a small budget on whole models."""

import html
import json
import re
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import result_of

pytestmark = pytest.mark.gated


def models(make_config: Any, count: int, backward_ms: float) -> list[dict[str, str]]:
    for index in range(count):
        make_config(f"net{index}", tensors=[(40000, backward_ms / 2)] * 2)
    return [{"file": f"net{index}.model.yaml"} for index in range(count)]


def test_several_models_end_with_a_table_and_a_list_for_each_compressor(
    program: Any, make_config: Any, tmp_path: Path
) -> None:
    config = make_config(
        workloads=models(make_config, 2, 2),
        strategies=["ddp", "wfbp", "mg_wfbp"],
        search="model",
        compressors=["none", {"topk": {"density": 0.01}}],
        link={"a_us": 100, "gbps": 0.2},
        strategies_by_compressor={"TopK": ["ddp", "omgs", "mergecomp"]},
    )
    done = program.run("run", config, "--out", tmp_path, "-v")
    assert done.returncode == 0, done.stderr
    result = result_of(tmp_path)
    cases, page = result["cases"], page_of(tmp_path / "result.json")
    assert [case["strategy"] for case in cases] == ["ddp", "wfbp", "mg_wfbp", "ddp", "omgs", "mergecomp"] * 2
    assert done.stdout.count("link_emulated") == 1 and done.stdout.count("Uncertain costs") <= 1
    between = done.stdout[done.stdout.index("Hosts:") : done.stdout.index("Result:")]
    assert len(re.findall(r"\n +net0 +net1\n(?!strategy)", between)) == between.count("score [95 %]") == 2
    assert "against DDP's default with topk density=0.01, in percent" in page and page.count("(MergeComp)") == 1
    assert "MergeComp predicted" in page and "MergeComp predicted" in done.stdout
    verdict = result["verdict"]
    assert [headline["compressor"] for headline in verdict["headlines"]] == ["none", "topk density=0.01"]
    assert re.search(r"(?s)Without compression, .*With topk density=0.01, .*itself, which is lossy.* on net1", between)
    assert program.run("run", config, "--out", tmp_path, "--resume").returncode == 0
    assert result_of(tmp_path)["verdict"] == verdict


def test_one_model_gets_one_table_then_its_conclusion_and_advice_in_the_same_words(
    program: Any, make_config: Any, tmp_path: Path
) -> None:
    config = make_config(
        tensors=[(40000, 40)] * 3,
        strategies=["ddp", "optimal", "robust"],
        compressors=["none", "topk"],
        strategies_by_compressor={"topk": ["ddp"]},
        link={"a_us": 100, "gbps": 0.008},
        iterations={"block": 1, "max": 10},
    )
    done = program.run("run", config, "--out", tmp_path)
    text, page, result = done.stdout, page_of(tmp_path / "result.json"), result_of(tmp_path)
    conditions = "Compute: simulated (the layers only wait). Link: emulated"
    winner = " ".join(program.run("report", tmp_path, "--format", "table").stdout.split())
    advice = result["advice"]["headline"]
    assert text.index(conditions) < text.index("vs DDP") < text.index("\nhidden: ") < text.index(f"Advice: {advice}")
    assert text.count("step ms") == 1 and "against default" not in text and "samples/s" not in text + page
    name, gain = re.match(r"`(\w+)` saves ([\d.]+ %)", advice).groups()
    assert f"`{name}` is at -{gain}" in winner and re.search(rf"(?m)^{name} +\d .* -{gain}", text)
    assert re.search(rf"(?m)^  uncompressed +{name} and \w+ tie at -{gain}", text.partition("Advice:")[0])
    parts = (
        conditions,
        f"Without compression, {name} ties for first place",
        f"−{gain} step time",
        "Ranking:",
        f"{gain} of the step",
    )
    assert list(map(page.index, parts)) == sorted(map(page.index, parts))
    phases = [line.partition(", at most")[0] for line in done.stderr.splitlines()]
    assert len(phases) == len(set(phases)) and "optimal" not in done.stderr
    for parts in (case["breakdown"] for case in result["cases"]):
        assert parts["exposed_ns"] == pytest.approx(parts["labels_ns"]["transfer"] + parts["labels_ns"]["wait"])


def test_one_rank_behind_an_emulated_link_is_not_ranked(program: Any, make_config: Any, tmp_path: Path) -> None:
    done = program.run("run", make_config(ranks=[1], link={"a_us": 100, "gbps": 1}), "--out", tmp_path)
    assert "Link: none" in done.stdout and "hidden" not in done.stdout
    assert result_of(tmp_path)["verdict"]["headlines"] == []


def test_the_screen_and_the_page_name_the_gpu_whose_times_the_layers_wait_for(program: Any, tmp_path: Path) -> None:
    job = ("--model", "resnet18", "--batch", 1, "--gpu", "a100", "--strategy", "single", "--samples", 1)
    done = program.run("run", *job, "--ranks", 1, "--out", tmp_path, COLUMNS="300")
    line = "Compute: simulated (the layers only wait for the A100's times)."
    assert line in done.stdout and line in html.unescape(page_of(tmp_path / "result.json")), done.stderr


def test_real_gemms_are_planned_with_costs_beside_compute_and_share_their_rounds(
    program: Any, make_config: Any, tmp_path: Path
) -> None:
    config = make_config(
        workloads=[{"file": str(Path(__file__).parents[2] / "configs/models/tiny.yaml")}],
        compute={"mode": "gemm"},
        iterations={"block": 2, "max": 30, "target": 0.1},
    )
    done = program.run("run", config, "--out", tmp_path)
    assert "Compute: real GEMMs. Link: real, within one host." in done.stdout, done.stderr
    result = result_of(tmp_path)
    (profile,) = result["profiles"].values()
    assert set(profile["all_reduce"]["variants"]) == {"back_to_back", "beside_compute"}
    assert len({len(case["rounds"]) for case in result["cases"]}) == 1


@pytest.mark.parametrize(
    ("pairs", "said"),
    [
        ({"int8": ["ddp"]}, "'int8' is not in `compressors`"),
        ({"tpok": ["ddp"]}, "did you mean 'topk'"),
        ({"topk": []}, "the list is empty"),
        ({"topk": ["bytescheduler"]}, "cannot be replayed"),
        (["ddp"], "expected a map"),
        ({"topk": ["ddp"], "TOPK": ["omgs"]}, "twice"),
    ],
)
def test_a_wrong_pair_is_named(program: Any, make_config: Any, pairs: object, said: str) -> None:
    done = program.run("run", make_config(compressors=["topk"], strategies_by_compressor=pairs), "--dry-run")
    assert done.returncode == 2 and said in done.stderr


def test_the_stored_config_is_valid_after_another_compressor_was_chosen(program: Any, tmp_path: Path) -> None:
    found = program.json("run", "demo", "--dry-run", "--format", "json", "--compressor", "int8")
    (tmp_path / "again.yaml").write_text(json.dumps(found["config"]))
    assert program.json("run", tmp_path / "again.yaml", "--dry-run", "--format", "json")["cases"] == found["cases"]


def test_a_small_budget_finishes_the_first_models_and_each_resume_more(
    program: Any, make_config: Any, tmp_path: Path
) -> None:
    config = make_config(
        workloads=models(make_config, 30, 100), strategies=["single"], ranks=[1], iterations={"block": 1, "max": 5}
    )
    dry = program.json("run", config, "--dry-run", "--format", "json", "--budget", "4s")
    assert (dry["fitting_cases"], dry["cases"]) == (6, 30)
    starved = program.run("run", config, "--out", tmp_path, "--budget", "150ms")
    assert starved.returncode == 3 and "30 of 30 cases remain" in starved.stderr
    (budget,) = re.findall(r"at least --budget (\w+)", starved.stderr)
    finished = 0
    for _ in range(2):
        done = program.run("run", config, "--out", tmp_path, "--budget", budget, "--resume")
        result = result_of(tmp_path)
        before, finished = finished, sum(case["status"] == "ok" for case in result["cases"])
        assert before < finished and done.returncode == 3 and not result["complete"]
        assert f"{30 - finished} of 30 cases remain" in done.stderr


def test_a_compressor_that_the_budget_leaves_out_keeps_the_advice_open(
    program: Any, make_config: Any, tmp_path: Path
) -> None:
    config = make_config(
        tensors=[(4000, 100)],
        strategies=["ddp"],
        compressors=["none", "int8"],
        budget="8s",
        strategies_by_compressor={"int8": [{"ddp": {"cap_bytes": 10**6 + i}} for i in range(20)]},
    )
    assert program.run("run", config, "--out", tmp_path).returncode == 3
    result = result_of(tmp_path)
    assert [case["status"] for case in result["cases"]] == ["ok"] + ["partial"] * 20
    assert result["advice"]["settings"][0]["outcome"] == "undecided"
