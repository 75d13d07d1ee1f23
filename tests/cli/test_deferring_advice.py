# SPDX-License-Identifier: Apache-2.0
"""The advice offers `defer_updates` where the call can run and pays, and says what it compared."""

import ast
import json
import re
from pathlib import Path

import pytest
from mergewise_report.advice_view import advice_html
from processes import result_of

JOB = "--model resnet50 --batch 64 --gpu v100 --nodes 2 --network-gbps 4.5"
SLOW_JOB = JOB.replace("gbps 4.5", "gbps 3")


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def printed(program, command):
    done = program.run(*command.split(), COLUMNS="400")
    assert done.returncode == 0, done.stderr
    return done.stdout


def ask(program, flags, command="simulate"):
    return printed(program, f"{command} {flags} -o out"), result_of(Path("out"))["advice"]["settings"][0]


def plan_named_in(text):
    return json.loads(Path(ast.literal_eval(re.search(r'defer_updates\(.*plan=(".*?")\)', text)[1])).read_text())


def offers(setting):
    return any("defer_updates" in candidate for candidate in setting["candidates"])


def test_the_printed_line_names_the_plan_that_has_the_promised_step(program):
    text, setting = ask(program, f"{JOB} --compressor none")
    advised, other = (setting["candidates"][setting[key]] for key in ("advised", "without_defer_updates"))
    assert setting["outcome"] == "defer" and not advised["lossy"] and "defer_updates" not in other
    assert "experimental" in text and "NCCL_LAUNCH_ORDER_IMPLICIT=1" in text and "Without the call" in text
    planned = json.loads(printed(program, f"plan {JOB} --strategy deferred_gather --format json"))
    saved = plan_named_in(text)
    assert {"tensors", "shapes", "groups", "sends"} <= saved.keys() and saved.items() <= planned.items()
    assert advised["step_ns"] == pytest.approx(planned["iteration_ns"])
    assert other["step_ns"] - advised["step_ns"] >= 0.05 * setting["candidates"][setting["baseline"]]["step_ns"]
    assert advised["plan_file"] in advice_html("out/result.json")


def test_a_moved_result_names_its_plan_or_says_that_it_is_missing(program):
    _, setting = ask(program, f"{JOB} --compressor none")
    Path("out").rename('a"b')
    assert plan_named_in(printed(program, 'diagnose a"b --advice'))["strategy"] == "deferred_gather"
    Path('a"b', setting["candidates"][setting["advised"]]["plan_file"]).unlink()
    assert "That file is missing" in printed(program, 'diagnose a"b --advice')


def test_the_saved_plan_is_no_case_of_a_comparison(program):
    ask(program, f"{JOB} --compressor none")
    Path("base").mkdir()
    Path("base/result.json").write_bytes(Path("out/result.json").read_bytes())
    assert "missing" not in printed(program, "compare --exact base out")


def test_a_lossy_setting_must_beat_the_call(program):
    _, setting = ask(program, JOB)
    lossy = min(candidate["step_ns"] for candidate in setting["candidates"] if candidate["lossy"])
    assert setting["outcome"] == "defer" and lossy < setting["candidates"][setting["advised"]]["step_ns"] <= 1.1 * lossy
    text, setting = ask(program, SLOW_JOB)
    assert setting["outcome"] == "compress" and "NCCL_LAUNCH_ORDER_IMPLICIT=1" in text
    assert "The best lossless setting is the experimental `mergewise.defer_updates(" in text
    assert plan_named_in(text)["strategy"] == "deferred_gather"


@pytest.mark.parametrize(("flags", "reason"), [
    (SLOW_JOB.replace("gbps 3", "gbps 8") + " --arithmetic fp16", "loss scaling"),
    (f"{SLOW_JOB} --option find_unused_parameters=true", "declines `find_unused_parameters`"),
    (f"{SLOW_JOB} --framework trainer", "declines `find_unused_parameters`"),
    ("--model bert_base --batch 32 --gpu v100 --nodes 2 --network-gbps 10", "could cost the host"),
    ("--model vgg16 --batch 16 --gpu v100 --gpu-memory 5GiB --nodes 2 --network-gbps 25", "too much memory")])
def test_a_job_that_cannot_use_the_call_is_told_why(program, flags, reason):
    text, setting = ask(program, flags)
    assert not offers(setting) and reason in text and not list(Path("out").glob("plan-*"))


@pytest.mark.parametrize("flags", [
    JOB.replace("gbps 4.5", "gbps 100"), f"{JOB} --strategy fsdp", f"{JOB} --strategy wfbp"])
def test_it_is_only_for_a_job_under_ddp_that_gains(program, flags):
    assert not offers(ask(program, flags)[1])


@pytest.mark.parametrize(("flags", "line"), [
    ("--framework accelerate", "accelerator.prepare()"), ("--framework lightning", "configure_optimizers()"),
    ("--framework trainer --option find_unused_parameters=false", "trainer.create_optimizer()")])
def test_a_framework_is_told_where_the_call_goes(program, flags, line):
    code = ask(program, f"{JOB} --compressor none {flags}")[1]["code"]
    assert line in code and ast.parse(code)


def test_a_large_sweep_stores_no_plans(program):
    text, setting = ask(program, f"{JOB} --strategy ddp --compressor none --network-latency-us "
                        + ",".join(map(str, range(10, 35))))
    assert setting["outcome"] == "defer" and "plan" not in setting["candidates"][setting["advised"]]
    assert "mergewise plan --strategy deferred_gather -o plan.json" in text


def write_model():
    tensors = [{"name": f"t{index}", "bytes": 250_000, "backward_ms": 10} for index in range(8)]
    Path("model.json").write_text(json.dumps(
        {"schema": "mergewise/model/1", "name": "own", "forward_ms": 80, "tensors": tensors}))
    return "--model model.json --link 100,0.1"


@pytest.mark.slow
def test_a_run_offers_the_call_only_if_it_measured_its_plan(program):
    job = write_model() + " --samples 10"
    text, setting = ask(program, f"{job} --strategy ddp,deferred_gather", "run")
    assert setting["outcome"] == "defer" and not setting["candidates"][setting["advised"]]["predicted"]
    assert "DDP follows `deferred_gather` only with `defer_updates`" in text
    assert "No other buckets for DDP were compared" in text and "No other lossless setting of DDP was measured" in text
    assert plan_named_in(text).items() <= json.loads(
        printed(program, "plan out/result.json --strategy deferred_gather --format json")).items()
    assert not offers(ask(program, f"{job} --strategy ddp,optimal", "run")[1])


@pytest.mark.extended
def test_recommend_offers_the_call_and_still_writes_buckets_for_ddp(program):
    # Half of this budget gives each plan four to six samples, which can be too few for an advice.
    text, setting = ask(program, write_model() + " --budget 60s", "recommend")
    assert setting["outcome"] == "defer" and plan_named_in(text)["strategy"] == "deferred_gather"
    assert json.loads(Path("out/plan.json").read_text())["needs"] == "ddp"
