# SPDX-License-Identifier: Apache-2.0
"""Tests reading the output of nccl-tests and rccl-tests after launchers, CI systems and people have altered it."""

import json
import re
from pathlib import Path

import needs
import pytest
from mergewise_track.cases import name_of
from mergewise_track.errors import BadInput
from mergewise_track.readers.files import read_side
from nccl_samples import END, FAILURE, SIDE, SIZES, UNITS, columns, head, log, pieces, rows, time_of
from samples import side

SMALL = "all_reduce of 4 KiB, float sum, out of place, 4 ranks"


def read(text, name="run.log"):
    Path(name).write_text(text)
    left_out = []
    return read_side(Path(name), left_out=left_out), left_out


def cases(text, name="run.log"):
    measurements, left_out = read(text, name)
    assert not left_out
    return [(name_of(case.fields), case.value, case.machine) for case in measurements]


def collectives(text, name="run.log"):
    return list(dict.fromkeys(case[0].partition(" of ")[0] for case in cases(text, name)))


def as_json(factor=1.0, **keys):
    return json.dumps(
        {
            "version": 1,
            "args": ["./all_reduce_perf"],
            "env": [],
            "nccl_version": 22703,
            "config": {
                "devices": [
                    {"hostname": f"n0{1 + rank // 2}", "pid": 4100 + rank, "device_info": "H100 80GB HBM3"}
                    for rank in range(4)
                ]
            },
            "results": [
                {
                    "size": size,
                    "count": size // 4,
                    "type": "float",
                    "redop": "sum",
                    "root": "    -1",
                    **dict.fromkeys(("out_of_place", "in_place"), {"time": time_of(size, factor), "nwrong": 0.0}),
                }
                for size in SIZES
            ],
            "out_of_bounds": {"count": 0, "okay": "true"},
            "errors": [""],
            **keys,
        }
    )


def test_a_plain_log_gives_its_times_and_its_machine():
    found = cases(log())
    assert found[0] == (SMALL, pytest.approx(20100), {"gpu": "H100 80GB HBM3", "ranks": "4", "network": "2 hosts"})
    assert found[3][:2] == ("all_reduce of 4 MiB, float sum, in place, algbw, 4 ranks", pytest.approx(2**22 / 122.4e-6))
    assert {(case.legacy, case.launch.hosts) for case in read(log())[0]} == {(None, ("n01", "n02"))}


def test_cycles_count_by_their_median():
    assert cases(head() + columns() + rows(9) + rows(2) + rows(2) + rows(2) + rows(1) + END) == cases(log(2))


@pytest.mark.parametrize(
    "prefix",
    [
        " 0: ",
        "[1,0]<stdout>:",
        "[prterun-n01-77@1,0]<stdout>: ",
        "[0] ",
        "n01: ",
        "    [1,0]<stdout>:",
        "n01 0: ",
        "2026-03-03T10:00:{:02}.123456789Z ",
        "[pod/speed-7f/main] 2026-03-03T10:00:{:02}.1Z ",
        "10:00:{:02}  0: ",
        "[2026-03-03T10:00:{:02}.123Z] 0: ",
        "2026-03-03T10:00:{:02}.000000Z 01O ",
        "speed-1  | ",
        "{:6}\t",
        "speed\t1 Run the tests\t2026-03-03T10:00:{:02}.1Z ",
        "Tue Mar  3 10:00:{:02} 2026<stdout>:",
        "> ",
        "[{:5}.25] ",
        "Tue Mar  3 10:00:{:02} 2026[1,0]<stdout>:",
        "\x1b[36mspeed-1  |\x1b[0m ",
    ],
)
def test_any_prefix_is_read(prefix):
    for text in (log(), log(between="\n[1767225600.123456] [n01:7    :0]  ucp_context.c:1849 UCX  WARN  a 1 2\n")):
        lines = (log(2, pid=7) + text).splitlines(keepends=True)
        assert cases("".join(prefix.format(at) + line for at, line in enumerate(lines))) == cases(log(2) + log())


@pytest.mark.parametrize(
    "between",
    [
        "[1,0]<stdout>:",
        "[0] ",
        "\nn01:7:9 [0] transport/net_ib.cc:115 NCCL WARN NET/IB : Got async event 1 2.0 3.0 4\n",
        "\n[2026-03-03 10:00:00] n01:7:9 [0] misc/ibvwrap.cc:5 NCCL WARN a\n",
        "n01:7:9 [0] NCCL INFO Ring 0 : 1 2 3 4\n",
        "libfabric:7:1767225600::core:mr:f():82<warn> 1.0 2.0 3.0 4\n",
        "\nWarning: 3 4 int values\n 1 2 3 4\n",
        "[1,3]<stdout>:n02:7:9 [1] NCCL INFO half of a li[1,0]<stdout>:",
    ],
)
def test_text_inside_a_row_is_passed_over(between):
    tag = "[1,0]<stdout>:" * ("<" in between[:9])
    assert cases(tag + log(between=between).replace("\n", "\n" + tag)) == cases(log())


def test_a_tag_may_cut_a_number():
    assert cases(re.sub("(?m)^", "[1,0]<stdout>:", log()).replace("20.10", "2[1,0]<stdout>:0.10")) == cases(log())


@pytest.mark.parametrize(
    ("names", "units", "cells", "both"),
    [
        (" i_min i_max i_p99 i_cv%", " (us) (us) (us) (%)", "  19.50  22.10  22.00  3.10", True),
        (" timestamp", " %Y-%m-%d %H:%M:%S", "  2026-03-03 10:00:00", False),
        (" algo proto nchannels", "", "  RING  LL  4", False),
        (" algo proto nchannels", "", "  RING  LL  4", True),
    ],
)
@pytest.mark.parametrize("test", ["all_reduce", "hypercube"])
def test_more_columns_change_nothing(names, units, cells, both, test):
    text = head(test) + columns().replace(SIDE * 2, SIDE + names * both + SIDE + names).replace(
        UNITS * 2, UNITS + units * both + UNITS + units
    )
    for size in SIZES:
        start, first, second = pieces(size, time_of(size), test)
        text += start + first + cells * both + second + cells + "\n"
    assert cases(text + END) == cases(log(test=test))


def test_a_table_of_in_place_results_is_named_so():
    table = columns().replace("out-of-place", "").replace(SIDE, "", 1).replace(UNITS, "", 1)
    case = read(head() + table + "".join(pieces(4096, 20)[:2]) + "\n" + END)[0][0]
    assert (name_of(case.fields), name_of(case.legacy.fields)) == (SMALL.replace("out of", "in"), SMALL)


def test_a_time_with_two_digits_is_taken_from_its_bandwidth():
    row = "17179869184 4294967296 float sum -1" + " 1.1e+07 1.63 2.44 0" * 2 + "\n"
    assert cases(head() + columns() + row + END)[0][1] == pytest.approx(1.63e9)


def test_a_damaged_row_is_refused_with_its_line():
    with pytest.raises(BadInput, match="run.log: line 14 is cut off"):
        read(log().replace("".join(pieces(4096, 20.1)), "".join(pieces(4096, 20.1)[:2])))


@pytest.mark.parametrize(
    "dead",
    [
        FAILURE + "\n",
        head() + FAILURE + "\n",
        head() + columns() + rows() + pieces(8, 1)[0] + FAILURE + "\n",
        head() + columns() + FAILURE + "\n .. n02 pid 4102: Test failure common.cu:400\n",
    ],
)
def test_a_launch_that_died_is_named_and_spares_the_others(dead):
    for text, count in ((dead, 0), (dead + log(), 1), (log() + dead, 1), (log(2) + dead + log(), 2)):
        measurements, [died] = read(text)
        assert (died.kind, died.error, died.launch.file) == ("died", FAILURE, "run.log")
        assert [case.fields["ranks"] for case in measurements] == ["4"] * 4 * count


@pytest.mark.parametrize("text", [log(), as_json()], ids=["table", "json"])
def test_a_launch_that_is_cut_off_anywhere_has_died(text):
    for end in range(40, text.index("ut of bounds" if "#" in text else '"errors'), 23):
        measurements, [died] = read(text[:end])
        assert not measurements and died.kind == "died" and "cut off" in died.cause


@pytest.mark.parametrize(
    ("after", "error"),
    [
        ("slurmstepd: error: *** STEP 7.0 ON n01 CANCELLED DUE TO TIME LIMIT ***", "slurmstepd: error"),
        ("n01:7:9 [0] init.cc:5 NCCL WARN no memory", "NCCL WARN no memory"),
        ("n01: Test timeout (9s) a.cu:3", "n01: Test"),
    ],
)
def test_the_cause_of_a_death_is_kept(after, error):
    [died] = read(head() + columns() + after)[1]
    assert died.error.startswith(error) and (died.test, died.launch.hosts) == ("all_reduce", ("n01", "n02"))


def test_json_without_its_summary_has_died():
    measurements, [died] = read(as_json(out_of_bounds=None, errors=["no route"]))
    assert not measurements and (died.kind, died.error) == ("died", "no route")
    assert read(as_json(errors=["a warning"]))[0][0].software["NCCL's last warning"] == "a warning"


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (log().replace("13.2 ", "13.2 FAILED"), "NCCL_TESTS_MIN_BW"),
        (log().replace(": 0 OK", ": 2 FAILED"), "wrong"),
        (as_json(average_bus_bandwidth={"okay": "false"}), "NCCL_TESTS_MIN_BW"),
        (log().replace("20.10", "-nan"), "number"),
        (as_json().replace("20.1", '"nan"'), "number"),
    ],
    ids=range(5),
)
def test_what_the_test_calls_failed_has_no_value(text, problem):
    case = read(text)[0][0]
    assert case.failed and case.value is None and problem in case.problem.text


def test_tests_that_ran_side_by_side_are_told_apart_or_refused():
    mixed = list(zip(log().splitlines(), log(2, pid=7).splitlines(), strict=True))
    assert cases("".join(f"n01: {first}\nn011: {other}\n" for first, other in mixed)) == cases(log() + log(2))
    with pytest.raises(BadInput, match="several tests is mixed"):
        read("".join(f"{first}\n{other}\n" for first, other in mixed))


def test_ranks_do_not_depend_on_the_gpus_name_or_a_whole_list():
    case = read(log(gpu=""))[0][0]
    assert case.machine == {"ranks": "4", "network": "2 hosts"}
    assert "ranks" not in case.legacy.fields and list(case.legacy.machine) == ["machine"]
    case = read(re.sub(r"#  Rank +([0-9]|1[0-4]) .*\n", "", log(ranks=16, per_host=4)))[0][0]
    assert (case.machine["ranks"], case.machine["network"], case.legacy.machine["ranks"]) == ("16", "4 hosts", "1")


def test_groups_belong_to_the_machine(mergewise):
    side("a", lambda noise: log(noise, groups=2))
    side("b", lambda noise: log(2 * noise))
    case = mergewise("compare a b --format json").cases[SMALL]
    assert case["verdict"] == "not comparable" and "groups: 2, each on 2 hosts -> none" in case["advice"]


def test_settings_and_versions_are_shown(mergewise):
    said = (
        "n01:7:9 [0] NCCL INFO NCCL version 2.28.9+cuda13\nn01:7:9 [0] NCCL INFO NCCL_ALGO set by environment to "
        "Tree\nn02:7:9 [0] NCCL INFO NCCL_NTHREADS set by environment to 64.\n#\n#    "
    )
    side("a", log)
    side("b", lambda noise: log(noise).replace("graph: 0", "graph: 1").replace("#\n#    ", said))
    assert mergewise("compare a b --format json").cases[SMALL]["changed"] == [
        "NCCL: 2.27.3 -> 2.28.9",
        "NCCL_ALGO: none -> Tree",
        "NCCL_NTHREADS: none -> 64",
        "graph: 0 -> 1",
    ]
    assert read(log().replace("nccl-", "rccl-"))[0][0].software["RCCL"] == "2.27.3"


def test_a_table_and_its_json_are_one_launch():
    files = {"1.json": as_json(1.00011), "1.log": log(1.00011), "2.log": log(1.0004), "3.log": log(1.00011, pid=7)}
    for name, text in files.items():
        Path(name).write_text(text)
    left_out = []
    assert {case.launch.file for case in read_side(Path(), left_out=left_out)} == {"1.json", "2.log", "3.log"}
    assert [str(run) for run in left_out] == ["1.log: it is the same run as 1.json"]


@pytest.mark.parametrize(
    ("file", "test", "found", "legacy"),
    [
        ("nightly-reduced-1.log", "all_reduce", "all_reduce", "reduce"),
        ("AllGather_0.log", "all_gather", "all_gather", ""),
        ("gather-logs.txt", "all_reduce", "all_reduce", "gather"),
        ("reduce.log", "all_reduce", "all_reduce", "reduce"),
        ("all_reduce.log", "sendrecv", "sendrecv", "all_reduce"),
        ("1.log", "sendrecv", "sendrecv", "all_reduce"),
        ("1.log", "alltoall", "alltoall", "all_gather or alltoall"),
        ("nccl-scatter.log", "scatter", "scatter", ""),
        ("scattered.log", "gather", "gather or scatter", "scatter"),
        ("1.log", "broadcast", "broadcast", ""),
        ("1.log", "reduce_scatter", "reduce_scatter", ""),
        ("hypercube", "hypercube", "hypercube", ""),
        ("1.log", "all_gather", "all_gather", "all_gather or alltoall"),
        ("1.log", "reduce", "reduce", ""),
    ],
)
def test_a_guess_of_the_collective_fits_the_rows(file, test, found, legacy):
    case = read(log(test=test, named=False), file)[0][0]
    assert case.fields["name"].startswith(f"{found} of ")
    assert (case.legacy.fields["name"].partition(" of ")[0] if case.legacy else "") == legacy


def test_what_else_tells_the_collective():
    def unchecked(factor, test):
        return re.sub(r"(?m)     0( |$)", r"   N/A\1", log(factor, test, named=False))

    assert collectives(log(kind="f8e4m3", named=False)) == ["all_reduce"]
    assert collectives(unchecked(1, "all_reduce") + unchecked(1, "sendrecv")) == ["all_reduce", "sendrecv"]
    assert collectives("+ srun ./alltoall_perf -b 8\n" + unchecked(1, "alltoall")) == ["alltoall"]
    assert collectives(log(test="all_reduce_bias").replace("ce_bias_perf", "ce_bias_perf_mpi")) == ["all_reduce_bias"]
    assert len({case[0] for case in cases(unchecked(1, "all_gather") + unchecked(2, "alltoall"))}) == 8


def test_runs_of_one_file_with_other_settings_are_other_cases():
    found = [case[0] for case in cases(log() + log(2).replace("graph: 0", "graph: 1"))]
    assert found[::4] == [SMALL.replace(", 4 r", f", graph={graph}, 4 r") for graph in (0, 1)]


@pytest.mark.parametrize(
    "layout",
    [
        json.dumps,
        lambda lines: "\n".join(map(json.dumps, lines)),
        lambda lines: f"```json\n{json.dumps(lines, indent=1)}\n```\n",
    ],
)
def test_rccls_json_gives_the_cases_of_its_table(layout):
    lines = [
        {
            "numCycle": 0,
            "name": "AllReduce",
            "nodes": 2,
            "ranks": 2,
            "ranksPerNode": 1,
            "gpusPerRank": 2,
            "size": size,
            "type": "float",
            "redop": "sum",
            "inPlace": place,
            "time": round(time_of(size), 2),
            "algBw": 1,
            "busBw": 1,
            "wrong": "0",
        }
        for size in SIZES
        for place in (0, 1)
    ]
    assert cases(layout(lines)) == cases(log(gpu=""))
    with pytest.raises(BadInput, match="damaged"):
        read(layout(lines).replace('"0"', '"0",', 1))


def test_every_finished_table_of_the_real_logs_is_read():
    deaths = {
        "alcf_sophia_died.dat",
        "h100_pair_first_test_died.log",
        "h100_pair_nccl_failure.log",
        "rccl_hisohara_3.log",
    }
    logs = needs.reference_or_skip("nccl_tests/README.md") / "nccl_tests"
    files = [file for file in logs.iterdir() if file.name != "README.md"]
    assert len(files) >= 45
    for file in files:
        left_out, text = [], file.read_text(errors="replace")
        measurements = read_side(file, left_out=left_out)
        assert [run.kind for run in left_out] == ["died"] * (file.name in deaths), file
        assert all("Test NCCL failure" in run.error for run in left_out if "Test NCCL failure" in text), file
        assert len({case.launch for case in measurements}) == text.count("Out of bounds values"), file

        times = set(map(float, re.findall(r" ([\d.]+)(?= +\d+\.\d+ +\d+\.\d+ )", text)))
        for case in measurements:
            size, _, unit = re.search(r" of ([\d.]+)( (\w+))", case.fields["name"]).groups()
            count = float(size) * 1024 ** "BKMG".index(unit[0])
            us = case.value / 1e3 if case.unit == "ns" else count / case.value * 1e6
            assert (us > 1e7 or round(us, 2) in times) and " or " not in case.fields["name"], (file, case.fields)
