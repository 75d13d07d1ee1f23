# SPDX-License-Identifier: Apache-2.0
"""Tests what the tracker blames on a cluster whose scheduler picks other nodes and GPUs for every job."""

import errno
import fcntl
import json
import sqlite3
from pathlib import Path
from unittest.mock import Mock

import pytest
from cluster_nights import FAULTS, cause_rates, red_rate
from mergewise_track.software_changes import software_changes
from nccl_samples import log
from samples import name, nvbench, result, side

PAIRS = ["12", "34", "15", "26", "13", "45", "24", "36", "25", "14", "16", "35"]
DB = Path("mergewise-history.db")


def add_nights(mergewise, pairs, factor, first=0):
    for night, pair in enumerate(pairs, first):
        hosts = [f"n{number}" for number in pair]
        Path("r").write_text(
            result(
                {"ddp": factor * (1 + night % 3 / 200) * (1.4 if "5" in pair else 1)},
                {"host": {"name": hosts[0]}},
                hosts=hosts,
            )
        )
        mergewise(f"history add r --label d{night}")
    mergewise("history baseline d1")
    return mergewise("history check --html page.html")


def test_a_slower_fabric_is_not_blamed_on_rotating_hosts(mergewise):
    add_nights(mergewise, [pair for pair in PAIRS if "5" not in pair], 1)
    done = add_nights(mergewise, ["46", "78", "23"], 1.3, 8)
    assert done.code == 1 and "a step at d8: fix it" in done.out
    for text in (done.out, Path("page.html").read_text()):
        assert "from the fast: hosts." in text and "Changed software" not in text and "No change" not in text


def test_a_bad_node_fails_its_nights_and_hides_no_other_change(mergewise):
    done = add_nights(mergewise, PAIRS, 1)
    assert done.code == 1 and "exclude n5," in done.out and "the last 4 entries with n5 are 41 % slower" in done.out
    mergewise("history baseline d11")
    assert mergewise("history check").code != 1
    done = add_nights(mergewise, ["12"], 1, 12)
    assert done.code == 0 and "Slow host: " in done.out and "noisy" not in done.out
    assert add_nights(mergewise, ["34", "26"], 1.15, 13).code == 1
    assert mergewise("history check --format json").cases[name("ddp")]["began"] == "d13"


def test_a_node_is_named_after_it_broke_and_until_it_is_repaired(mergewise):
    add_nights(mergewise, ["15", "25", "35"], 1 / 1.4)
    assert "exclude n5," in add_nights(mergewise, PAIRS, 1, 3).out
    assert "Slow host" not in add_nights(mergewise, ["45"], 1 / 1.4, 15).out


@pytest.mark.parametrize(
    ("key", "old", "new", "changed"),
    [
        ("driver", "aabb", "bb", []),
        ("driver", "aabb", "cc", ["driver: b -> c"]),
        ("driver", "aaaa", "ba", []),
        ("NCCL_COMM_ID", "abcd", "ef", []),
        ("revision", "abcd", "ef", ["revision: d -> e"]),
        ("host", "abcd", "ef", []),
        ("host", "abab", "cdcd", ["hosts: a b -> c d"]),
        ("host", "abcdabcd", "eee", ["e took part in all 3 new runs, and in none of the 8 before"]),
    ],
)
def test_only_what_separates_the_sides_has_changed(key, old, new, changed):
    found = software_changes(*([{key: value} for value in values] for values in (old, new)), in_order=True)
    assert list(map(str, found.changed)) == changed
    assert bool(found.varying) != bool(changed) and not found.unchanged


def cause_with(mergewise, old, new):
    side("a", lambda noise: f"{old}\n{log(noise)}")
    side("b", lambda noise: f"{new}\n{log(1.3 * noise)}")
    return next(iter(mergewise("compare a b --format json").cases.values()))["cause"]


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("n01:7:7 [0] NCCL INFO cudaDriverVersion 120{}0", "CUDA driver: 12.4 -> 12.8"),
        ("| NVIDIA-SMI 550.1   Driver Version: 550.{}   CUDA Version: 12.4 |", "driver: 550.4 -> 550.8"),
        *(
            (line, "NCCL_MAX_CTAS: 4 -> 8")
            for line in (
                "n01:7:7 [0] NCCL INFO NCCL_MAX_CTAS set by environment to {}.",
                "+ export 'NCCL_MAX_CTAS={}'",
                'declare -x NCCL_MAX_CTAS="{}"\r',
                "srun --export=NCCL_MAX_CTAS={},A=1 all_reduce_perf",
            )
        ),
    ],
)
def test_the_driver_and_the_settings_are_read_from_a_log(mergewise, line, said):
    assert cause_with(mergewise, line.format(4), line.format(8))["changed"] == {"software and hosts": [said]}


@pytest.mark.parametrize("new", ["", "Driver Version: 550.4"])
def test_what_a_side_lacks_is_neither_cleared_nor_blamed(mergewise, new):
    cause = cause_with(mergewise, "", new)
    assert not cause["changed"] and cause["not_recorded"][-2:] == ["driver", "NCCL_* settings"]
    assert set(cause["unchanged"]) == {"NCCL's version", "nccl-tests", "hosts", "the test's options"}


def on_gpus(*numbers, factor=1):
    """Each further GPU of the file is slower."""
    document = json.loads(nvbench())
    document["devices"] = [{"id": number, "name": "A100"} for number in range(8)]
    document["benchmarks"][0]["states"] = [
        state | {"device": number, "name": state["name"].replace("=0", f"={number}")}
        for at, number in enumerate(numbers, 1)
        for state in json.loads(nvbench(at * factor, is_skipped=True, skip_reason="too large"))["benchmarks"][0][
            "states"
        ]
    ]
    return json.dumps(document)


def test_nvbench_pairs_devices_by_position_and_misses_no_skipped_case(mergewise):
    Path("a").write_text(on_gpus(0, 1))
    Path("b").write_text(on_gpus(1, 4))
    assert mergewise("compare a b").out.endswith("No regression: 4 same, 2 skipped.\n")
    Path("a").write_text(nvbench())
    assert mergewise("compare a b").code == 1


@pytest.mark.parametrize("files", [[(1, 2)], [(2, 7)], [(1,), (2,)]])
def test_series_that_were_named_by_gpu_numbers_continue(mergewise, files):
    series = [
        {"name": f"copy Device={number} Elements=2^10", "unit": "ns", "machine": [["gpu", "A100"]]} for number in (1, 2)
    ]
    Path("old").write_text(
        json.dumps(
            {
                "schema": "mergewise/history/1",
                "series": series,
                "anchors": [{"label": "0", "moved": ""}],
                "additions": [
                    {
                        "label": f"{day}",
                        "added": f"2020-01-1{day}T00:00:00Z",
                        "software": {},
                        "naming": 2,
                        "values": {0: 1e6 + day, 1: 2e6 + day},
                    }
                    for day in range(8)
                ],
            }
        )
    )
    mergewise("history import old")
    for at, numbers in enumerate(files):
        Path(f"{at}").write_text(on_gpus(*numbers, factor=at + 1))
    for label in ("x", "y"):
        mergewise("history add --label", label, *range(len(files)))
        assert "No regression: 2 unclear, 2 same, 2 skipped." in mergewise("history check").out
    assert "Added 0 of 8" in mergewise("history import old").out


def test_a_file_system_without_locks_is_not_called_damage(mergewise, monkeypatch):
    DB.touch()
    monkeypatch.setattr(sqlite3, "connect", Mock(side_effect=sqlite3.OperationalError("disk I/O error")))
    assert "check the free space" in mergewise("history list").err
    monkeypatch.setattr(fcntl, "lockf", Mock(side_effect=OSError(errno.ENOSYS, "")))
    done = mergewise("history list")
    assert done.code == 2 and "without locks" in done.err


@pytest.mark.nightly
@pytest.mark.parametrize("fault", FAULTS)
def test_planted_causes_are_named_and_noise_is_not(fault):
    right, wrong = cause_rates(fault, 300)
    assert wrong <= 0.03 and (right >= 0.95 or fault not in ("driver", "node"))


@pytest.mark.nightly
def test_the_recipe_sees_a_fast_link_lose_a_fifth():
    assert red_rate(0, 100) <= 0.01 and red_rate(1, 100) >= 0.8 and red_rate(2, 100) >= 0.99
