# SPDX-License-Identifier: Apache-2.0
"""`rank`, `--resume`, `compare`, `history` and the page of several results compare what their runs measured."""

import json
import shutil
import sys
from pathlib import Path
from typing import Any

import pytest
from mergewise_report.facts import of_environment
from mergewise_report.older_builds.facts import facts_of
from page_text import page_of
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

RULE = ("--strategy-command", f"mine={sys.executable} rule.py")
STEERING = ("NCCL_TOPO_FILE", "NCCL_GRAPH_FILE", "CUDA_MPS_ACTIVE_THREAD_PERCENTAGE")


@pytest.fixture(scope="module")
def first(program: Any, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Has a config with a plan file and a rule, and its first launch."""
    directory = tmp_path_factory.mktemp("first")
    (directory / "net.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "net",
                "ranks": 2,
                "forward_ns": 1e6,
                "tensors": [{"name": f"t{i}", "bytes": 400, "backward_ns": 1e5} for i in range(2)],
                "all_reduce": {"model": "linear", "a_ns": 1e5, "b_ns_per_byte": 1},
            }
        )
    )
    (directory / "plan.json").write_text('{"groups": [2]}')
    (directory / "rule.py").write_text("print(dict(groups=[2]))")
    (directory / "c.yaml").write_text(
        "{name: c, workloads: [{profile: net.json}], ranks: [2], "
        "strategies: [ddp, {plan: {file: plan.json}}], iterations: {block: 2, max: 2}}"
    )
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(directory)
        done = program.run("run", "c.yaml", *RULE, "--out", "made", NCCL_DEBUG="WARN", NCCL_ALGO="Ring")
    assert done.returncode == 0, done.stderr
    return directory


@pytest.fixture(autouse=True)
def site(first: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.chdir(first)
    monkeypatch.setenv("NCCL_ALGO", "Ring")
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "reports"))
    inputs = {file: file.read_text() for file in first.iterdir() if file.is_file()}
    shutil.copytree("made", "out/launch-1")
    yield
    shutil.rmtree("out")
    for file, text in inputs.items():
        file.write_text(text)


@pytest.mark.parametrize(
    ("file", "flags", "variables", "said", "resumes"),
    [
        (None, ("--strategy-command", "mine=echo {groups: [2]}"), {}, "--strategy-command `mine`", False),
        (("plan.json", '{"groups": [1, 2]}'), RULE, {}, "the plan in `plan.json`", False),
        (("rule.py", "print(dict(groups=[1, 2]))"), RULE, {}, "the script of `mine`", False),
        *((None, RULE, {name: "50"}, f"the variable `{name}`", False) for name in STEERING),
        (None, RULE, {"NCCL_IB_DISABLE": "1"}, "the variable `NCCL_IB_DISABLE`", False),
        (None, RULE, {"NCCL_DEBUG": "INFO", "SLURM_JOB_ID": "7", "CUDA_HOME": "/other"}, "", True),
    ],
    ids=["command", "plan", "script", *STEERING, "variable", "nothing"],
)
def test_another_benchmark_is_neither_pooled_nor_resumed(
    program: Any,
    file: tuple[str, str] | None,
    flags: tuple[str, ...],
    variables: dict[str, str],
    said: str,
    resumes: bool,
) -> None:
    if file:
        Path(file[0]).write_text(file[1])
    assert program.run("run", "c.yaml", *flags, "--out", "out/launch-2", **variables).returncode == 0
    done = program.run("rank", "out")
    assert done.returncode == (2 if said else 0) and said in " ".join(done.stderr.split()), done.stderr
    done = program.run("run", "c.yaml", *flags, "--out", "out/launch-1", "--resume", **variables)
    assert done.returncode == 0 if resumes else done.returncode == 2 and said in " ".join(done.stderr.split())


def test_a_repetition_is_pooled_unless_it_replaces_the_rule(program: Any) -> None:
    for flags, code in (((), 0), (("--strategy-command", "mine=echo {groups: [2]}"), 2)):
        assert program.run("run", "made", *flags, "--out", "out/launch-2").returncode == 0
        assert program.run("rank", "out").returncode == code
        assert ("mine's command" in program.run("compare", "made", "out/launch-2").stdout) == bool(code)


def test_tracking_and_the_page_name_what_differs(program: Any) -> None:
    Path("c.yaml").write_text(Path("c.yaml").read_text().replace("block: 2", "block: 1"))
    assert program.run("run", "c.yaml", *RULE, "--link", "100us,1gbit", "--out", "out/other").returncode == 0
    for label, result in enumerate(("made", "out/other")):
        assert program.run("history", "add", result, "--label", label, "--db", "out/h.db").returncode == 0
    for command in (("compare", "made", "out/other"), ("history", "check", "--db", "out/h.db")):
        assert "the config's iterations.block: 2 -> 1" in json.loads(program.run(*command, "--json").stdout)["changed"]
    page = page_of(Path("out/launch-1/result.json"), Path("out/other/result.json"))
    assert "real link iterations.block=2 emulated link of 100 µs and 1 Gbit/s iterations.block=1" in page


def test_python_finds_the_same_facts_in_an_environment() -> None:
    result = result_of(Path("made"))
    found = of_environment(result["environment"])
    assert found["variables"]["NCCL_ALGO"] == "Ring" and "NCCL_DEBUG" not in found["variables"]
    assert "version.mergewise" in found and found.items() <= result["facts"].items()


def test_python_finds_the_same_facts_in_a_result_that_stores_none() -> None:
    result = result_of(ROOT / "tests/golden/old_results/70046147")
    stored = result.pop("facts")
    assert facts_of(result) == {name: value for name, value in stored.items() if name not in ("scripts", "plan_files")}


def test_resuming_measures_a_failed_case_again_and_keeps_the_order(program: Any) -> None:
    Path("c.yaml").write_text(Path("c.yaml").read_text().replace("ranks: [2]", "ranks: [1, 2]"))
    Path("rule.py").write_text(
        "import json, os, sys\nassert json.load(sys.stdin)['ranks'] == 2 or os.path.exists('out/fixed')\n"
        "print(dict(groups=[2]))"
    )
    assert program.run("run", "c.yaml", *RULE, "--out", "out/run").returncode == 3
    before = result_of(Path("out/run"))["cases"]
    assert [case["status"] for case in before] == ["ok", "ok", "failed", "ok", "ok", "ok"]
    Path("out/fixed").touch()
    after = program.json("run", "c.yaml", *RULE, "--out", "out/run", "--resume", "--json")["cases"]
    assert [(case["status"], case["ranks"]) for case in after] == [("ok", 1)] * 3 + [("ok", 2)] * 3
    assert after[3:] == before[3:]


def test_a_script_that_never_worked_may_be_fixed_before_resuming(program: Any) -> None:
    for script, code in (("raise SystemExit(1)", 3), ("print(dict(groups=[2]))", 0)):
        Path("rule.py").write_text(script)
        assert program.run("run", "c.yaml", *RULE, "--out", "out/run", "--resume").returncode == code


# These two commands derive the facts as a run does, so an edit must reach the part of the result that a fact is from.
SOURCES = {
    "models": "setup.networks",
    "commands": "setup.strategy_commands",
    "variables": "environment.settings.NCCL_ALGO",
    "version.mergewise": "environment.mergewise.version",
    "version.commit": "environment.mergewise.git_revision",
    "version.method": "method",
}
# A requeued job may find another build.
IRRELEVANT = {"rank": set(), "resume": {"version.mergewise", "version.commit"}}


def edited(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: edited(own) for key, own in value.items()}
    if isinstance(value, list):
        return list(map(edited, value))
    if isinstance(value, bool):
        return not value
    return value + "x" if isinstance(value, str) else 2 * (value or 1)


@pytest.mark.slow
@pytest.mark.parametrize("command", IRRELEVANT)
def test_rank_and_resume_name_each_fact_unless_it_is_irrelevant(program: Any, command: str) -> None:
    unnamed = set()
    Path("out/launch-2").mkdir()
    for name in result_of(Path("made"))["facts"].keys() - {"interfaces"}:
        part = result = result_of(Path("made")) | {"run_id": "other"}
        source = SOURCES.get(
            name, name if name.startswith("config.") else "setup." + name.replace("machine.", "machines.0.")
        )
        *parents, key = source.split(".")
        for parent in parents:
            part = part[int(parent) if parent.isdigit() else parent]
        part[key] = edited(part.get(key, ""))
        Path("out/launch-2/result.json").write_text(json.dumps(result))
        words = ("rank", "out") if command == "rank" else ("run", "c.yaml", *RULE, "--out", "out/launch-2", "--resume")
        done = program.run(*words)
        if done.returncode != 2 or "damaged" in done.stderr:
            unnamed.add(name)
    assert unnamed == IRRELEVANT[command]
