# SPDX-License-Identifier: Apache-2.0
"""The advice never chooses `defer_updates`, but shows it as an experiment where the call can run and pays."""

import ast
import json
import re
from pathlib import Path

import pytest
from advice_text import advice_html
from processes import result_of

JOB = "--model resnet50 --batch 64 --gpu v100 --nodes 2 --network-gbps 4.5"
SLOW_JOB = JOB.replace("gbps 4.5", "gbps 3")


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def printed(program, command):
    done = program.run(*command.split(), timeout=900, COLUMNS="600")
    assert done.returncode == 0, done.stderr
    return done.stdout


def ask(program, flags, command="simulate"):
    return printed(program, f"{command} {flags} -o out"), result_of(Path("out"))["advice"]["settings"][0]


def plan_named_in(text):
    return json.loads(Path(ast.literal_eval(re.search(r'defer_updates\(.*plan=(".*?")\)', text)[1])).read_text())


def offers(setting):
    """Returns the call's candidate, if it has one."""
    return next((candidate for candidate in setting["candidates"] if "defer_updates" in candidate), None)


def test_the_printed_line_names_the_plan_that_has_the_promised_step(program):
    text, setting = ask(program, f"{JOB} --compressor none")
    call, advised = offers(setting), setting["candidates"][setting["advised"]]
    assert "defer_updates" not in advised and "defer_updates" not in setting["code"] + setting["headline"]
    assert re.search(r"(?m)^defer_updates .* experimental$", text) and "NCCL_LAUNCH_ORDER_IMPLICIT" not in text
    (note,) = (note for note in setting["notes"] if "defer_updates" in note)
    assert "broadcast_buffers=False" in note and "export your own model" in note
    planned = json.loads(printed(program, f"plan {JOB} --strategy deferred_gather --format json"))
    saved = plan_named_in(text)
    assert {"tensors", "shapes", "groups", "sends"} <= saved.keys() and saved.items() <= planned.items()
    assert call["step_ns"] == pytest.approx(planned["iteration_ns"])
    assert advised["step_ns"] - call["step_ns"] >= 0.05 * setting["candidates"][setting["baseline"]]["step_ns"]
    assert call["plan_file"] in advice_html("out/result.json")


def test_a_moved_result_names_its_plan_or_says_that_it_is_missing(program):
    _, setting = ask(program, f"{JOB} --compressor none")
    Path("out").rename('a"b')
    assert plan_named_in(printed(program, 'diagnose a"b --advice'))["strategy"] == "deferred_gather"
    Path('a"b', offers(setting)["plan_file"]).unlink()
    assert "That file is missing" in printed(program, 'diagnose a"b --advice')


def test_the_saved_plan_is_no_case_of_a_comparison(program):
    ask(program, f"{JOB} --compressor none")
    Path("base").mkdir()
    Path("base/result.json").write_bytes(Path("out/result.json").read_bytes())
    assert "missing" not in printed(program, "compare --exact base out")


@pytest.mark.parametrize("job", [JOB, SLOW_JOB])
def test_the_advice_is_that_of_a_framework_without_the_call(program, job):
    def chosen(setting):
        return [setting["candidates"][setting[key]]["step_ns"] for key in ("advised", "lossless")]

    (text, shown), (_, without) = ask(program, job), ask(program, f"{job} --framework lightning")
    assert shown["outcome"] == "compress" and chosen(shown) == chosen(without) and not offers(without)
    assert plan_named_in(text)["strategy"] == "deferred_gather" and "the best lossless setting is" in text


@pytest.mark.parametrize(
    ("flags", "reason"),
    [
        (SLOW_JOB.replace("gbps 3", "gbps 8") + " --arithmetic fp16", "loss scaling"),
        (f"{SLOW_JOB} --option find_unused_parameters=true", "declines `find_unused_parameters`"),
        ("--model bert_base --batch 32 --gpu v100 --nodes 2 --network-gbps 10", "could cost the host"),
        ("--model vgg16 --batch 16 --gpu v100 --gpu-memory 5GiB --nodes 2 --network-gbps 25", "too much memory"),
    ],
)
def test_a_job_that_cannot_use_the_call_is_told_why(program, flags, reason):
    text, setting = ask(program, flags)
    assert not offers(setting) and reason in text and not list(Path("out").glob("plan-*"))


@pytest.mark.parametrize(
    "flags", [JOB.replace("gbps 4.5", "gbps 100"), f"{JOB} --strategy fsdp", f"{JOB} --strategy wfbp"]
)
def test_it_is_only_for_a_job_under_ddp_that_gains(program, flags):
    assert not offers(ask(program, flags)[1])


@pytest.mark.parametrize(
    ("framework", "is_shown"),
    [
        ("accelerate", True),
        ("lightning", False),
        ("trainer", False),
        ("trainer --option find_unused_parameters=false", False),
    ],
)
def test_a_framework_with_a_collective_between_its_steps_gets_no_word_of_it(program, framework, is_shown):
    assert ("defer_updates" in ask(program, f"{JOB} --compressor none --framework {framework}")[0]) == is_shown


def test_a_large_sweep_stores_no_plans(program):
    text, setting = ask(
        program, f"{JOB} --strategy ddp --compressor none --network-latency-us " + ",".join(map(str, range(10, 35)))
    )
    assert "plan" not in offers(setting)
    assert "mergewise plan --strategy deferred_gather -o plan.json" in text


def write_model(scale=1):
    tensors = [{"name": f"t{index}", "bytes": int(250_000 * scale), "backward_ms": 10 * scale} for index in range(8)]
    Path("model.json").write_text(
        json.dumps({"schema": "mergewise/model/1", "name": "own", "forward_ms": 80 * scale, "tensors": tensors})
    )
    return "--model model.json --link 100,0.1"


@pytest.mark.slow
def test_a_run_offers_the_call_only_if_it_measured_its_plan(program):
    job = write_model(2) + " --samples 10"
    text, setting = ask(program, f"{job} --strategy ddp,deferred_gather -v", "run")
    assert not offers(setting)["predicted"] and not setting["code"]
    assert "deferred_gather [1] is the fastest" in text and "not for ddp" not in text.lower()
    assert "[1] needs the experimental defer_updates" in text and "its default had no rival" in text
    assert (
        plan_named_in(text).items()
        <= json.loads(printed(program, "plan out/result.json --strategy deferred_gather --format json")).items()
    )
    assert not offers(ask(program, f"{job} --strategy ddp,optimal", "run")[1])


@pytest.mark.extended
def test_recommend_offers_the_call_and_still_writes_buckets_for_ddp(program):
    # No machine uses this budget up, so every plan gets all its samples.
    text, setting = ask(program, write_model(0.5) + " --budget 1h -v", "recommend")
    assert offers(setting) and "defer_updates" not in setting["code"]
    assert plan_named_in(text)["strategy"] == "deferred_gather"
    assert json.loads(Path("out/plan.json").read_text())["needs"] == "ddp"
