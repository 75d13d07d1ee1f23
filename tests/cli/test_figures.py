# SPDX-License-Identifier: Apache-2.0
"""The published figures follow from the measurements and from today's program. ci/figures.sh rejects noisy runs."""

import itertools
import json
import re
import shutil
import sys
from contextlib import nullcontext
from statistics import geometric_mean, median

import pytest
from PIL import Image
from processes import ROOT

sys.path.insert(0, str(ROOT / "ci/figures"))

import figure_pages  # noqa: E402
import figure_runs  # noqa: E402
import front_page  # noqa: E402
import gpu_clusters  # noqa: E402
import launches  # noqa: E402
import papers_ranking  # noqa: E402
import picture  # noqa: E402
import scaling_figure  # noqa: E402
import standard_scores  # noqa: E402
import stored_launches  # noqa: E402
from markdown_text import tables_in  # noqa: E402

README = " ".join((ROOT / "README.md").read_text(encoding="utf-8").split())


def generated(name, page="docs/results.md"):
    text = (ROOT / page).read_text(encoding="utf-8")
    return re.search(rf"(?s)<!-- ci/figures.sh: {name} -->\n\n(.*?)\n\n<!-- end -->", text)[1]


def table(name):
    """Returns the first table of a generated part, as its cells by row and column."""
    rows = tables_in(generated(name).replace("`", ""))[0]
    first = next(iter(rows[0]))
    return {row.pop(first): row for row in rows}


def number(cell):
    return float(cell.split()[0].rstrip("\\*?").replace(",", "").replace("\N{MINUS SIGN}", "-"))


def demo_steps():
    """Returns each strategy's step in ms, from the tutorial's table."""
    shown = re.findall(
        r"(?m)^(\w+)  +\d+ +([\d.]+) .* \d+ %", (ROOT / "docs/tutorial.md").read_text("utf-8").partition("\n## 3. ")[0]
    )
    assert shown
    return {strategy: float(step) for strategy, step in shown}


def scores_by_ratio(verdict, compressor="none"):
    """Returns the changes in percent, by ratio and strategy."""
    return {
        score["comm_ratio"]: {row["label"]: 100 * row["change"]["value"] for row in score["rows"] if row["change"]}
        for score in verdict["scores"]
        if score["compressor"].startswith(compressor)
    }


def changes_by_model(verdict, cases, strategy, ratio):
    """Returns the change in percent on each model."""
    return {
        workload["name"].split()[0]: 100 * row["change"]["value"]
        for ranking in verdict["rankings"]
        for row in ranking["rows"]
        if row["label"] == strategy and (workload := cases[row["case"]]["workload"])["requested_comm_ratio"] == ratio
    }


def rows_by_model(verdict, cases, compressor):
    """Returns the rows of each model's ranking by label."""
    return {
        cases[ranking["baseline"]]["workload"]["name"].split()[0]: {row["label"]: row for row in ranking["rows"]}
        for ranking in verdict["rankings"]
        if ranking["compressor"].startswith(compressor)
    }


def test_the_scores_follow_from_the_jobs(program):
    stored = stored_launches.load(standard_scores.STUDY, ROOT)
    verdict = stored_launches.pooled_verdict(program.path, stored)
    for ratio in (1, 2):
        for strategy, score in scores_by_ratio(verdict)[ratio].items():
            changes = changes_by_model(verdict, stored[0]["cases"], strategy, ratio).values()
            mean = 100 * (geometric_mean(1 + change / 100 for change in changes) - 1)
            assert len(changes) == 4 and score == pytest.approx(mean, abs=0.11)


@pytest.mark.parametrize("step", figure_pages.launched_parts(figure_runs.PROGRAM))
def test_a_published_part_follows_from_its_trusted_launches(program, step):
    studies, parts = figure_pages.launched_parts(program.path)[step]
    stored = [result for study in studies for result in stored_launches.load(study, ROOT)]
    assert len(stored) == sum(study.launches for study in studies)
    assert all(result["trust"]["level"] != "distrusted" for result in stored)
    for (page, name), make in parts.items():
        shown, _, machine = generated(name, page).rpartition("\n\n")
        assert shown == make(stored).replace("\N{NO-BREAK SPACE}", " ")
        assert machine.endswith("idle.")
        assert all(result["environment"]["processor"]["model"] in machine for result in stored)


# This is nightly because measuring again takes hours, for which a commit that raises the method cannot wait.
@pytest.mark.nightly
@pytest.mark.parametrize("step", figure_pages.launched_parts(figure_runs.PROGRAM))
def test_the_published_launches_have_todays_method(program, tmp_path, step):
    today = program.json("simulate", "demo", "--out", tmp_path, "--no-report", "--json")["method"]
    studies = figure_pages.launched_parts(program.path)[step].studies
    methods = {result["method"] for study in studies for result in stored_launches.load(study, ROOT)}
    assert methods == {today}, f"run ci/figures.sh {step} write"


def test_no_low_curve_of_the_scaling_figure_rises(program):
    stored = stored_launches.load(scaling_figure.STUDY, ROOT)
    curves = {}
    for case, row in zip(stored[0]["cases"], stored_launches.pooled_verdict(program.path, stored)["rows"], strict=True):
        if case["ranks"] > 1:
            name = case["cluster"], case["compressor"], case["strategy"]
            curves.setdefault(name, []).append(row["efficiency"]["value"])
    assert not [curve for curve in curves.values() for a, b in itertools.pairwise(curve) if a + 0.02 < b < 0.9]


def test_the_readmes_answer_is_that_of_the_leading_launches(program):
    expected = front_page.answer(program.path, ROOT).replace("\N{NO-BREAK SPACE}", " ")
    assert generated("answer", "README.md") == expected, "run ci/figures.sh front_page"


def test_the_conclusions_on_the_papers_are_those_of_rank(program):
    stored = stored_launches.load(papers_ranking.STUDY, ROOT)
    verdict = stored_launches.pooled_verdict(program.path, stored)
    dense, sparse = (
        {row["label"]: row for row in score["rows"]} for score in verdict["scores"] if score["comm_ratio"] is None
    )
    jobs = {name: rows_by_model(verdict, stored[0]["cases"], name) for name in ("none", "topk")}

    def proven(outcome, compressor, strategy):
        return {model for model, job in jobs[compressor].items() if job[strategy]["change"]["verdict"] == outcome}

    assert dense["tuned"]["place"] == sparse["tuned"]["place"] == 1
    assert proven("faster", "none", "tuned") == proven("faster", "topk", "tuned") == {"densenet121"}
    assert not proven("faster", "none", "mg_wfbp") and proven("slower", "none", "mg_wfbp") == {"bert_base"}
    assert proven("slower", "topk", "mergecomp") == {"resnet50", "bert_base"}
    gains = proven("faster", "topk", "omgs")
    assert gains == {"densenet121", "inception_v3"}
    assert all(jobs["topk"][model][strategy]["leads"] for model in gains for strategy in ("omgs", "tuned"))


def test_the_validation_has_the_errors_of_the_readmes_launches():
    stored = stored_launches.load(papers_ranking.STUDY, ROOT)
    errors = [100 * abs(case["prediction_error"]) for result in stored for case in result["cases"]]
    page = " ".join((ROOT / "docs/validation.md").read_text(encoding="utf-8").split())
    assert f"papers_real` is {median(errors):.0f} %, and the largest is {max(errors):.0f} %" in page


def test_the_conclusions_on_the_standard_ranking_are_those_of_rank(program):
    stored = stored_launches.load(standard_scores.STUDY, ROOT)
    verdict = stored_launches.pooled_verdict(program.path, stored)
    low, high = (scores_by_ratio(verdict)[ratio] for ratio in (1, 2))

    def best_buckets(own):
        return min(own[name] for name in ("optimal", "robust", "mg_wfbp", "tuned"))

    assert best_buckets(low) < best_buckets(high) and high["deferred_gather"] < 2 * best_buckets(high)
    assert set(sorted(high, key=high.get)[:2]) == {"fsdp param_dtype=bf16", "megatron param_dtype=bf16"}
    best_at_2 = changes_by_model(verdict, stored[0]["cases"], "optimal", 2)
    assert min(best_at_2["resnet50"], best_at_2["inception_v3"]) > -1
    assert best_at_2["densenet121"] < sum(best_at_2.values()) / 2


@pytest.mark.slow
def test_what_the_results_say_of_compression_is_todays_prediction(program, tmp_path):
    flags = ("--comm-ratio", "1", "--out", tmp_path, "--no-report", "--json")
    verdict = program.json("simulate", "standard_compressed", *flags)["verdict"]
    top_k, dgc = (scores_by_ratio(verdict, compressor)[1] for compressor in ("topk", "dgc"))
    dense = scores_by_ratio(program.json("simulate", "standard", "--strategy", "ddp,robust", *flags)["verdict"])[1]
    assert top_k["robust"] == pytest.approx(dense["robust"], abs=1.5)
    assert max(top_k["omgs"], top_k["mergecomp max_groups=64 (extended)"]) < 0 < top_k["mergecomp max_groups=2"]
    assert dgc["omgs"] - dgc["robust"] > top_k["omgs"] - top_k["robust"] + 1


def test_what_the_manual_says_of_the_papers_costs_is_todays_prediction(program, tmp_path):
    result = program.json("simulate", "papers", "--out", tmp_path, "--no-report", "--json")
    jobs = rows_by_model(result["verdict"], result["cases"], "none")
    assert [model for model, job in jobs.items() if job["mg_wfbp"]["change"]["value"] < -0.02] == ["densenet121"]
    top_k, dgc = (scores_by_ratio(result["verdict"], compressor)[None] for compressor in ("topk", "dgc"))
    assert -10 < top_k["omgs"] < 0 < top_k["mergecomp"] and -10 < dgc["mergecomp"] < 0 < dgc["omgs"]


def test_the_readme_has_todays_prediction_for_mg_wfbp(program, tmp_path):
    (command,) = re.findall(r"mergewise (simulate standard [^`]*) ```", README)
    verdict = program.json(*command.split(), "--out", tmp_path, "--no-report", "--json")["verdict"]
    (row,) = (row for row in verdict["clusters"][0]["rows"] if row["label"] == "mg_wfbp")
    (ddp,) = (row for row in verdict["clusters"][0]["rows"] if row["label"] == "ddp")
    assert row["place"] == ddp["place"] and min(row["score"].values()) > -0.01
    assert "predicts no gain for MG-WFBP" in README


def test_the_manual_has_the_memory_of_the_papers_ranking(program):
    """The layers' buffers grow with the CPU's cache, until they hold all operands of a step."""
    needed = program.json("run", "papers_real", "--dry-run", "--json")["memory_bytes"] / 2**30
    ((least, most),) = re.findall(r"needs (\d) to (\d) GiB for each", (ROOT / "docs/papers.md").read_text("utf-8"))
    assert int(least) <= needed <= int(most)


def test_what_the_results_say_of_infiniband_follows_from_the_predictions():
    def predicted(strategy, cluster):
        cell = table("GPU clusters")[strategy][f"32 {cluster}, 100 Gbit/s InfiniBand"]
        return [] if cell == "n/a" else [float(score) for score in cell.split("/")]

    assert all(score > -4 for strategy in table("GPU clusters") for score in predicted(strategy, "RTX 2080 Ti"))
    assert sorted(round(-score) for score in predicted("megatron param_dtype=bf16", "A100")) == [6, 8]


def test_what_the_results_say_of_ethernet_follows_from_the_predictions():
    rows = {label: row for label, row in table("GPU clusters").items() if "reduce_dtype" not in label}
    clusters = [cluster for cluster in gpu_clusters.CLUSTERS if "Ethernet" in cluster]
    halved = []
    for cluster, assumption in itertools.product(clusters, (0, 1)):
        cells = {label: row[cluster] for label, row in rows.items() if row[cluster] != "n/a"}
        own = {label: float(cell.split("/")[assumption]) for label, cell in cells.items()}
        assert min(own, key=own.get) == gpu_clusters.HOOK
        halved += [(score, own) for label, score in own.items() if label.endswith("=bf16")]
    assert halved and all(score < min(own["priority"], own["deferred_gather"]) for score, own in halved)


@pytest.mark.slow
def test_the_predictions_for_gpu_clusters_are_todays(program):
    expected = gpu_clusters.all_entries(gpu_clusters.predict(program.path))
    assert generated("GPU clusters") == expected, "run ci/figures.sh gpu_clusters"


def test_the_readme_has_the_accuracy_on_unseen_runs():
    tables = tables_in((ROOT / "docs/validation.md").read_text(encoding="utf-8"))
    (described,) = (row for rows in tables for row in rows if "the job's description" in row.values())
    _, _, error, factor = described.values()
    assert f"{number(error):.0f} % in the median" in README and f"factor of {factor}" in README


def test_the_simulations_are_todays_and_only_what_was_measured_is_rewritten(program, tmp_path, monkeypatch):
    monkeypatch.setattr(figure_pages, "PROGRAM", program.path)
    monkeypatch.setattr(figure_pages.cluster_tables, "real_ddp", lambda record: record["printed"])
    pages = ("README.md", "docs/results.md", "docs/validation.md", "docs/tutorial.md", "docs/advice.md")
    pages += ("docs/papers.md",)
    (tmp_path / "docs").mkdir()
    for name in pages:
        shutil.copy(ROOT / name, tmp_path / name)
    record = {"machine": {"cpu": "Z80", "cores": 1, "virtual": False}, "busy": True, "printed": "A"}
    (tmp_path / "ddp.json").write_text(json.dumps(record))
    figure_pages.write(tmp_path, tmp_path)
    rewritten = "A\n\nMachine: Z80, 1 core, next to other work."
    for name in pages:
        expected = (ROOT / name).read_text("utf-8").replace(generated("ddp"), rewritten)
        assert (tmp_path / name).read_text("utf-8") == expected, "run ci/figures.sh write"


def test_the_tutorial_and_the_sample_report_show_the_same_run():
    report = " ".join((ROOT / "docs/sample-report.html").read_text("utf-8").split())
    assert all(f"{step} ms" in report for step in demo_steps().values())


def test_the_picture_is_todays(program, tmp_path):
    result = program.json(*picture.COMMAND.split(), "--out", tmp_path, "--format", "json")
    with Image.open(ROOT / "docs/report.png") as shown:
        assert shown.info["advised"] == picture.advised_step(result), "run ci/figures.sh picture"


@pytest.mark.parametrize(
    "fault", [{"flags": ["few_samples"]}, {"flags": ["machine_bound"]}, {"flags": ["unstable"]}, {"status": "partial"}]
)
def test_a_disturbed_demo_is_refused(fault):
    healthy = {"strategy": "ddp", "status": "ok", "flags": ["link_emulated", "oversubscribed"]}
    figure_runs.check_undisturbed({"cases": [healthy]})
    with pytest.raises(figure_runs.RunRejected, match="disturbed .wfbp"):
        figure_runs.check_undisturbed({"cases": [healthy, {**healthy, "strategy": "wfbp", **fault}]})


@pytest.mark.parametrize(("stolen", "busy", "kept"), [(0.01, False, True), (0.07, False, False), (0.07, True, True)])
def test_a_step_during_which_the_host_took_the_cores_is_refused(tmp_path, monkeypatch, stolen, busy, kept):
    clock = itertools.count(step=100)
    monkeypatch.setattr(figure_runs, "check_idle", lambda: None)
    monkeypatch.setattr(figure_runs, "core_times", lambda: figure_runs.CoreTimes(now := next(clock), now, now * stolen))
    refused = pytest.raises(figure_runs.RunRejected, match=r"took 7\.0 % of the cores' time")
    with nullcontext() if kept else refused, figure_runs.recording(tmp_path, "demo", busy):
        pass
    assert (tmp_path / "demo.json").exists() == kept


@pytest.mark.parametrize(
    ("commit", "cpu", "refusal"),
    [
        ("new", "Z80", "launch-2 was measured with the commit old, expected .* new"),
        ("old", "6502", "launch-2 was measured on Z80, expected this machine's 6502"),
    ],
)
def test_a_kept_launch_of_another_commit_or_processor_is_refused(tmp_path, commit, cpu, refusal):
    launch = tmp_path / "launch-2"
    launch.mkdir()
    (launch / "result.json").write_text(
        json.dumps({"environment": {"mergewise": {"git_revision": "old"}, "processor": {"model": "Z80"}}})
    )
    launches.check_kept_launches(tmp_path, "old", "Z80 (family 1, model 1)")
    with pytest.raises(figure_runs.RunRejected, match=refusal):
        launches.check_kept_launches(tmp_path, commit, cpu)


def test_no_launch_follows_a_distrusted_one(program, tmp_path, monkeypatch):
    def disturbed_run(*command):
        command[-1].mkdir()
        (command[-1] / "result.json").write_text(json.dumps({"trust": {"level": "distrusted", "text": "It drifted."}}))

    monkeypatch.setattr(launches, "PROGRAM", program.path)
    monkeypatch.setattr(launches, "on_hosts", disturbed_run)
    with pytest.raises(figure_runs.RunRejected, match=r"launch-1 was disturbed \(It drifted"):
        launches.measure(["run"], 3, tmp_path, {"machine": {"cpu": "Z80"}, "busy": True})
    assert [launch.name for launch in tmp_path.iterdir()] == ["launch-1"]


def test_a_distrusted_launch_beyond_the_wanted_ones_is_refused(program, tmp_path, monkeypatch):
    monkeypatch.setattr(launches, "PROGRAM", program.path)
    environment = {"mergewise": program.json("version", "--json"), "processor": {"model": "Z80"}}
    for name, level in (("launch-1", "trusted"), ("launch-2", "distrusted")):
        (tmp_path / name).mkdir()
        result = {"environment": environment, "trust": {"level": level, "text": ""}}
        (tmp_path / name / "result.json").write_text(json.dumps(result))
    with pytest.raises(figure_runs.RunRejected, match="launch-2 was disturbed"):
        launches.measure(["run"], 1, tmp_path, {"machine": {"cpu": "Z80"}, "busy": True})


def test_a_benchmark_that_shared_its_core_is_refused():
    figure_runs.check_had_a_core([{"name": "triad", "cpu_time": 9.9, "real_time": 10}])
    with pytest.raises(figure_runs.RunRejected, match="50% of a core"):
        figure_runs.check_had_a_core([{"name": "triad", "cpu_time": 5, "real_time": 10}])
