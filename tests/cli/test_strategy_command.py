# SPDX-License-Identifier: Apache-2.0
"""A user's own strategy, as a command that reads a profile and prints a plan."""

import json
import os
import signal
import sys
import time
from pathlib import Path

import pytest
from processes import ROOT, result_of, wait_until
from schemas import validator

pytestmark = pytest.mark.gated

JOB = ["--model", "resnet50", "--cluster", "ethernet_10g", "--ranks", 8]
EXAMPLE = ["--strategy-command", f"mine={sys.executable} {ROOT}/examples/my_rule.py"]


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def cases_of(out="out/small", strategy="mine"):
    result = result_of(Path(out))
    validator("result").validate(result)
    return [case for case in result["cases"] if case["strategy"] == strategy]


def test_the_example_has_one_plan_in_plan_simulate_and_an_export(program):
    plan = program.json("plan", *JOB, *EXAMPLE, "--json")
    assert plan["strategy"] == "mine" and len(plan["groups"]) > 2
    assert plan["group_bytes"][:-1] == sorted(plan["group_bytes"][:-1], reverse=True)
    assert program.json("plan", *JOB, *EXAMPLE, "--export", "ddp")["bucket_bytes"] == plan["group_bytes"]
    assert "mine" in program.run("simulate", *JOB, *EXAMPLE, "-o", "simulated").stdout
    (case,) = cases_of("simulated")
    assert (case["plan"]["groups"], case["predicted_ns"]) == (plan["groups"], plan["iteration_ns"])


@pytest.mark.sanitized
def test_rank_0_starts_it_once_for_each_set_and_a_result_never_does(program, make_config):
    config = make_config(strategies=["ddp"], compressors=["none", "topk"])
    rule = ["--strategy-command", "mine=cat >> seen; echo 'groups: [1, 3]'"]
    assert "ddp, mine" in program.run("run", *rule, config, "--dry-run").stdout
    assert program.run("run", *rule, config).returncode == 0
    assert program.run("run", "out/small/result.json").returncode == 0
    seen = [json.loads(line) for line in Path("seen").read_text().splitlines()]
    assert all(profile[name].pop("fit") for profile in seen for name in ("all_reduce", "all_gather", "reduce_scatter"))
    assert seen == list(result_of(Path("out/small"))["profiles"].values())
    for out in ("out/small", "out/small-repeat"):
        assert [(case["status"], case["verified"], case["plan"]["groups"]) for case in cases_of(out)] == [
            ("ok", True, [1, 3])
        ] * 2
    refusal = program.run("run", config, "--resume").stderr
    assert "--strategy-command `mine` was" in refusal and "is now not set" in refusal


@pytest.mark.sanitized
@pytest.mark.parametrize(
    ("command", "said"),
    [
        ("echo sorry >&2; exit 7", "exit code 7; its last output was `sorry`"),
        ("kill -9 $$", "signal 9"),
        ("no_such_program", "not found"),
        ("true", "it printed nothing"),
        ("echo 'groups: [2]'", "cover 2 tensors"),
        ("echo 'groups: [9, 4, 161]'", "no valid plan"),
        (r"printf '\377\033'", r"\xff\x1b"),
        ("yes", "more than 256"),
    ],
)
def test_a_failure_is_one_line_with_the_last_output(program, command, said):
    done = program.run("plan", *JOB, "--strategy-command", f"mine={command}")
    assert (done.returncode, done.stdout) == (3, "") and said in done.stderr.splitlines()[-1]


@pytest.mark.parametrize("keys", [{}, {"ranks": [1, 2]}, {"link": {"a_us": 100, "gbps": 1}}], ids=str)
def test_a_rule_that_splits_a_bucket_is_measured(program, make_config, keys):
    sends = [
        {"begin": 0, "end": 1, "collective": "reduce_scatter", "release": "when_ready"},
        {"begin": 1, "end": 3, "collective": "all_reduce", "release": "when_ready"},
        {"begin": 3, "end": 3, "collective": "all_reduce", "release": "when_ready", "norm": True},
        {"begin": 0, "end": 1, "collective": "all_gather", "release": "before_forward"},
    ]
    Path("plan.json").write_text(json.dumps({"groups": [1, 3], "sends": sends}))
    done = program.run("run", make_config(strategies=["ddp"], **keys), "--strategy-command", "mine=cat plan.json")
    assert done.returncode == 0, done.stderr
    assert {(case["status"], case["verified"], len(case["plan"]["sends"])) for case in cases_of()} == {("ok", True, 4)}
    assert program.run("run", make_config(strategies=["ddp"], **keys), "-o", "plain").returncode == 0
    done = program.run("run", "plain/result.json", "--strategy-command", "mine=cat plan.json", COLUMNS="400")
    if "link" in keys:  # The profile of an emulated link has the costs of every collective.
        assert done.returncode == 0, done.stderr
    else:
        assert done.returncode == 3 and "run the config with this command" in done.stdout, done.stdout


def test_it_can_call_mergewise_from_a_local_rank(program, make_config):
    inner = make_config("inner", strategies=["single"])
    command = f"mine={program.path} run {inner} -o inner >&2 && echo 'groups: [3]'"
    done = program.run("run", make_config(strategies=["ddp"]), "--strategy-command", command)
    assert done.returncode == 0, done.stderr
    assert [case["status"] for case in cases_of() + cases_of("inner", "single")] == ["ok", "ok"]


def test_it_gets_the_variables_of_the_user_but_not_of_a_launcher(program):
    names = "RANK WORLD_SIZE MASTER_ADDR TORCHELASTIC_RUN_ID SLURM_PROCID OMPI_COMM_WORLD_RANK PMI_RANK PMIX_RANK"
    launchers = dict.fromkeys([*names.split(), "PALS_RANKID", "PET_NNODES", "MERGEWISE_JOB"], "1")
    own = dict.fromkeys(["RANKING", "HOROVOD_CYCLE_TIME", "NCCL_ALGO"], "1")
    done = program.run("plan", *JOB, "--strategy-command", "mine=env >seen; echo 'groups: [161]'", **launchers, **own)
    assert done.returncode == 0, done.stderr
    seen = {line.partition("=")[0] for line in Path("seen").read_text().splitlines()}
    assert seen & (launchers | own).keys() == own.keys()


@pytest.mark.parametrize("command", ["plan", "simulate", "run"])
def test_its_standard_error_is_passed_on(program, make_config, command):
    job, tensors = ([make_config(strategies=["ddp"])], 3) if command == "run" else (JOB, 161)
    rule = f"mine=printf 'a %s' warning >&2; echo 'groups: [{tensors}]'"
    done = program.run(command, *job, "--strategy-command", rule, "--json")
    assert done.returncode == 0 and json.loads(done.stdout) and "a warning" in done.stderr.splitlines()


def test_a_failure_costs_no_other_case(program, make_config):
    config = make_config(strategies=["ddp"], compressors=["none", "topk"])
    done = program.run("run", config, "--strategy-command", "mine=mkdir once && echo 'groups: [3]'")
    assert done.returncode == 3 and done.stderr.count("File exists") == 1
    assert [case["status"] for case in cases_of() + cases_of(strategy="ddp")] == ["ok", "failed", "ok", "ok"]


def test_a_timeout_ends_all_of_its_processes_and_is_waited_for_once(program):
    done = program.run(
        "simulate",
        *JOB,
        "--network-gbps",
        "1,10,100",
        "--strategy-timeout",
        "1s",
        "-o",
        "out/small",
        "--strategy-command",
        "mine=sleep 100 & echo $! >> ids; echo thinking; wait",
    )
    assert done.returncode == 3 and "timed out" in done.stderr and "thinking" in done.stderr
    assert [case["status"] for case in cases_of() + cases_of(strategy="ddp")] == ["failed"] * 3 + ["ok"] * 3
    status = Path(f"/proc/{int(Path('ids').read_text())}/status")
    assert not status.exists() or "zombie" in status.read_text()


@pytest.mark.slow
def test_the_other_ranks_wait_longer_than_their_timeout(program, make_config):
    done = program.run(
        "run",
        make_config(strategies=["ddp"]),
        "--timeout",
        "4s",
        "--strategy-timeout",
        "1m",
        "--strategy-command",
        "mine=sleep 6; echo 'groups: [3]'",
    )
    assert done.returncode == 0, done.stderr


def test_a_signal_ends_a_run_that_waits_for_the_command(program, make_config):
    with program.start("run", make_config(), "--strategy-command", "mine=touch begun; sleep 100") as run:
        while not Path("begun").exists() and run.poll() is None:
            time.sleep(0.05)
        run.terminate()
        assert run.wait(40) == 3


def has_ended(pid):
    try:
        return "zombie" in Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


def test_it_has_its_own_group_and_no_socket_and_leaves_no_process(program, make_config):
    command = "sleep 100 & echo $! >helper; ls -l /proc/$$/fd >files; cat /proc/$$/stat >stat; echo 'groups: [3]'"
    assert program.run("run", make_config(strategies=["ddp"]), "--strategy-command", f"mine={command}").returncode == 0
    pid, _, _, _, group, *_ = Path("stat").read_text().split()
    assert group == pid and "socket:" not in Path("files").read_text()
    wait_until(lambda: has_ended(int(Path("helper").read_text())), 20, "the helper's end")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL], ids=lambda number: number.name)
def test_its_group_ends_when_we_get_a_signal(program, number):
    command = "trap '' INT TERM; (sleep 100 & echo $! $$ >starting); mv starting ids; sleep 100"
    # A shell's background job ignores SIGINT, and the program would inherit that from the tests.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with program.start("plan", *JOB, "--strategy-command", f"mine={command}") as planning:
        wait_until(Path("ids").exists, what="the command's start")
        os.kill(planning.pid, number)
        planning.wait(40)
    wait_until(lambda: all(map(has_ended, Path("ids").read_text().split())), 20, "the group's end")


@pytest.mark.parametrize("given", ["true", "=true", "mine=", "DDP=true", "plan=true", "a b=true", "<b>=true"])
def test_a_bad_name_is_refused(program, given):
    done = program.run("run", "demo", "--strategy-command", given)
    assert done.returncode == 2 and done.stderr.startswith("mergewise: --strategy-command: ")


@pytest.mark.parametrize("cluster", ["ethernet_10g", "h100_nvlink", "a100_measured", None])
def test_every_cost_has_a_line_and_the_input_is_a_valid_profile(program, make_config, cluster):
    command = (
        ("plan", *JOB[:2], "--cluster", cluster, "--ranks", 16)
        if cluster
        else ("run", make_config(strategies=["dear"], link={"a_us": 5000, "gbps": 1}))
    )
    program.run(*command, "--strategy-command", "mine=cat >input.json")
    profile = json.loads(Path("input.json").read_text())
    validator("profile").validate(profile)
    assert all(profile[name]["fit"]["a_ns"] > 0 for name in ("all_reduce", "all_gather", "reduce_scatter"))
    plan = program.json("plan", "--profile", "input.json", "--strategy", "single", "--json")
    fit = profile["all_reduce"]["fit"]
    assert not cluster or 0.5 < (fit["a_ns"] + fit["b_ns_per_byte"] * plan["group_bytes"][0]) / plan["comm_busy_ns"] < 2
