# SPDX-License-Identifier: Apache-2.0
"""`mergewise check`, and the slow links that runs and calibrations name, on local ranks and on emulated hosts."""

import json
import os
import subprocess
from pathlib import Path

import jsonschema
import pytest
from needs import skip_or_fail
from processes import ROOT, end, result_of

# What n1 sends is held to a fiftieth of the others' rate, which no load on the machine evens out.
SLOW_N1 = """
export SLURMD_NODENAME=n$RANK
if [ $RANK = 1 ]; then tc qdisc replace dev eth0 root tbf rate 8mbit burst 16k latency 200ms; fi
if [ $RANK = 0 ]; then exec "$@" >"$0"; else exec "$@"; fi
"""


@pytest.fixture
def on_three_hosts(program, tmp_path):
    """Runs the program where n1 sends slowly; gives the exit code and what rank 0 printed."""
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "true"], capture_output=True).returncode != 0:
        skip_or_fail("needs root and network namespaces")

    def run(*arguments):
        printed = tmp_path / "printed"
        command = [ROOT / "ci/cluster.sh", 3, "400mbit", "--", "sh", "-c", SLOW_N1, printed, program.path, *arguments]
        with subprocess.Popen(list(map(str, command)), stderr=subprocess.PIPE, text=True) as cluster:
            try:
                errors = cluster.communicate(timeout=120)[1]
            finally:
                cluster.terminate()
        assert printed.read_text(), errors
        return cluster.returncode, printed.read_text()

    return run


def by_hand(program, folder: Path, variables: list[dict[str, str]], *arguments: object) -> list[subprocess.Popen]:
    return [
        program.start(
            "check", "--rank", rank, "--world-size", len(variables), "--rendezvous", f"file:{folder}", *arguments, **own
        )
        for rank, own in enumerate(variables)
    ]


def test_a_single_rank_is_fine(program):
    done = program.run("check", SLURMD_NODENAME="n\x1b7")
    assert done.returncode == 0, done.stderr
    assert "1 rank on 1 host" in done.stdout and "\nn\\x1b7 " in done.stdout
    assert done.stdout.endswith("Verdict: nothing to fix.\n")


def test_problems_also_reach_stderr_when_the_report_goes_to_a_file(program, tmp_path):
    command = ["taskset", "-c", str(min(os.sched_getaffinity(0))), program.path, "check", "--ranks", "2"]
    with (tmp_path / "report").open("w") as report:
        done = subprocess.run(command, stdout=report, stderr=subprocess.PIPE, text=True, timeout=120)
    assert done.returncode == 3 and "\nFix: " in (tmp_path / "report").read_text()
    assert done.stderr.startswith("mergewise: ") and "share 1 core" in done.stderr


def test_local_ranks_on_one_core_are_a_problem(program):
    processor = min(os.sched_getaffinity(0))
    done = subprocess.run(
        ["taskset", "-c", str(processor), program.path, "check", "--ranks", "2"],
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert (done.returncode, done.stderr) == (3, "")
    assert f"share 1 core ({processor}): start fewer ranks" in done.stdout
    assert done.stdout.count("Verdict: 1 thing to fix.") == 1


def test_a_setting_that_differs_is_named_and_all_ranks_end_with_3(program, tmp_path):
    variables = [{"SLURMD_NODENAME": "a"}, {"SLURMD_NODENAME": "b", "NCCL_ALGO": "Tree\udcff"}]
    first, second = by_hand(program, tmp_path, variables, "--format", "json")
    record = json.loads(first.communicate(timeout=120)[0])
    assert (first.returncode, end(second, 60)[0]) == (3, 3)
    (finding,) = (one for one in record["findings"] if one["kind"] == "differs")
    assert finding["text"] == "NCCL_ALGO is not set on a; 'Tree\ufffd' on b" and finding["hosts"] == ["b"]
    assert [(link["from"], link["to"]) for link in record["links"]] == [("a", "b"), ("b", "a")]
    assert [rank["host"] for rank in record["ranks"]] == record["hosts"] == ["a", "b"] and not record["fine"]
    schema = json.loads((ROOT / "docs/schema/check.schema.json").read_text())
    jsonschema.validate(record, schema)
    assert set(record) == set(schema["properties"])
    assert set(record["ranks"][0]) == set(schema["properties"]["ranks"]["items"]["properties"])


@pytest.mark.parametrize("arguments", [("--budget", "soon"), ("--device", "tpu"), ("--interface", "none0")])
def test_bad_input_is_refused(program, arguments):
    done = program.run("check", *arguments)
    assert done.returncode == 2 and arguments[1] in done.stderr and not done.stdout


@pytest.mark.extended
def test_check_names_the_host_that_sends_slowly(on_three_hosts):
    code, printed = on_three_hosts("check")
    assert code == 3 and "3 ranks on 3 hosts" in printed and "Links of 3 pairs" in printed
    assert "\nFix: n1 sends at 0." in printed
    assert "\nNote: n1 to n" in printed and "less than a tenth of the 10 Gbit/s that eth0 reports" in printed


@pytest.mark.extended
def test_a_run_warns_of_it_and_records_links_and_arrivals(on_three_hosts, make_config, tmp_path):
    config = make_config(tensors=[(400, 0.5), (400, 0.2)], ranks=[3], strategies=["wfbp", "single"])
    code, printed = on_three_hosts("run", config, "--out", tmp_path / "out")
    assert code == 0 and printed.partition("\nWarnings:\n")[2].count("n1 sends at 0.") == 1
    result = result_of(tmp_path / "out")
    schema = json.loads((ROOT / "docs/schema/result.schema.json").read_text())
    schema["$defs"]["profile"] = json.loads((ROOT / "docs/schema/profile.schema.json").read_text())
    jsonschema.Draft202012Validator(schema).validate(result)
    for case, ends in zip(result["cases"], ([1, 2], [1]), strict=True):
        assert ("slow_link", ["n1"]) in [(one["kind"], one["hosts"]) for one in case["findings"]]
        assert len(case["neighbours"]) == 6 and case["arrivals"]["ends"] == ends
        assert len(case["arrivals"]["late_ns"]) == 3 and sum(case["arrivals"]["last"]) == pytest.approx(1)


@pytest.mark.extended
def test_a_calibration_has_it_in_its_verdict(on_three_hosts, tmp_path):
    least = "--largest", "4", "--collectives", "all_reduce", "--variants", "isolated"
    code, printed = on_three_hosts(
        "calibrate", *least, "--budget", "10m", "--format", "json", "--out", tmp_path / "profile.json"
    )
    record = json.loads(printed)
    assert code == 0 and len(record["neighbours"]) == 6 and "n1 sends at 0." in record["verdict"]
