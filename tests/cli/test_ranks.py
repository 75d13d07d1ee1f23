# SPDX-License-Identifier: Apache-2.0
"""Ranks started by hand, and ranks that die, stall, are missing or are told to stop."""

import json
import os
import signal
import socket

import pytest

from control_relay import traffic_of
from processes import end, kill_a_rank, lines_until, ranks_of, result_of, wait_for_a_block, wait_until

pytestmark = pytest.mark.gated


def start_ranks(program, config, out, ranks, *arguments, world_size=None):
    """One process per rank as a launcher would start them."""
    return [program.start("run", config, "--out", out, *arguments, RANK=str(rank),
                          WORLD_SIZE=str(world_size or len(ranks)), LOCAL_RANK=str(rank)) for rank in ranks]


@pytest.mark.parametrize("kind", ["file", "tcp"])
def test_ranks_started_by_hand_meet(program, make_config, tmp_path, kind):
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    (tmp_path / "meet").mkdir()
    where = f"file:{tmp_path / 'meet'}" if kind == "file" else f"tcp:127.0.0.1:{port}"
    out = tmp_path / "out"
    processes = start_ranks(program, make_config(ranks=[3], strategies=["ddp"]), out, range(3),
                            "--rendezvous", where, "--interface", "lo")
    outputs = [process.communicate(timeout=120) for process in processes]
    assert [process.returncode for process in processes] == [0, 0, 0], outputs
    assert outputs[1] == ("", "")  # only rank 0 prints
    assert outputs[2] == ("", "")
    assert result_of(out)["cases"][0]["verified"] is True


def test_timelines_go_to_rank_0_alone(program, make_config, tmp_path):
    ranks, buckets = 2, 60
    config = make_config(tensors=[(400, 0.02)] * buckets, ranks=[ranks], strategies=["wfbp"],
                         iterations={"block": 1, "max": 2})

    def start_rank(rank, rendezvous):
        return start_ranks(program, config, tmp_path / "out", [rank], "--rendezvous", rendezvous,
                           "--interface", "lo", world_size=ranks)[0]

    traffic = traffic_of(start_rank, ranks)
    assert traffic.received > (ranks - 1) * buckets * 2 * 8  # two timestamps for each bucket, at the least
    assert traffic.sent < traffic.received / 2
    assert result_of(tmp_path / "out")["cases"][0]["breakdown"]["busy_ns"] > 0


def server_below_a_free_port():
    """The port after one that the system chose is often that of a connection which an earlier test closed."""
    for _ in range(100):
        server = socket.create_server(("127.0.0.1", 0))
        try:
            socket.create_server(("127.0.0.1", server.getsockname()[1] + 1)).close()
            return server
        except OSError:
            server.close()
    raise AssertionError("no two ports in a row are free")


def assert_runs_beside_agent(program, config, out, port, **variables):
    agents = {"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(port), "TORCHELASTIC_USE_AGENT_STORE": "True"}
    processes = [program.start("run", config, "--out", out, "--interface", "lo",
                               RANK=str(rank), WORLD_SIZE="2", LOCAL_RANK=str(rank), **agents, **variables)
                 for rank in range(2)]
    outputs = [process.communicate(timeout=120) for process in processes]
    assert [process.returncode for process in processes] == [0, 0], outputs


def test_torchruns_agent_keeps_its_port(program, make_config, tmp_path):
    config = make_config(ranks=[2], strategies=["single"])
    with server_below_a_free_port() as agent:
        assert_runs_beside_agent(program, config, tmp_path / "out", agent.getsockname()[1])


def test_torchrun_on_one_host_does_not_need_the_port_after_its_agents(program, make_config, tmp_path):
    config = make_config(ranks=[2], strategies=["single"])
    with server_below_a_free_port() as agent:
        port = agent.getsockname()[1]
        with socket.create_server(("127.0.0.1", port + 1)):
            assert_runs_beside_agent(program, config, tmp_path / "out", port, LOCAL_WORLD_SIZE="2")


def test_a_launcher_without_a_meeting_place_is_told_so(program, make_config, tmp_path):
    done = program.run("run", make_config(), "--out", tmp_path / "out", RANK="0", WORLD_SIZE="2")
    assert done.returncode == 2
    assert "--rendezvous" in done.stderr


def test_a_missing_rank_is_named(program, make_config, tmp_path):
    (tmp_path / "meet").mkdir()
    processes = start_ranks(program, make_config(ranks=[3]), tmp_path / "out", [0, 1], "--rendezvous",
                            f"file:{tmp_path / 'meet'}", "--interface", "lo", "--timeout", "8s", world_size=3)
    errors = [process.communicate(timeout=60)[1] for process in processes]
    assert [process.returncode for process in processes] == [3, 3]
    assert "rank 2" in errors[0]


def test_a_rank_that_dies_at_the_meeting_is_named_with_its_host(program, make_config, tmp_path):
    where = ("run", make_config(ranks=[3]), "--out", tmp_path, "--rendezvous", f"file:{tmp_path}", "--interface", "lo",
             "--timeout", "6s")
    first, second = (program.start(*where, RANK=str(rank), WORLD_SIZE="3", SLURMD_NODENAME=f"n{rank}") for rank in (0, 1))
    lines_until(first, "for rank 2 of 3")
    second.kill()
    end(second, 60)
    code, errors = end(first, 60)
    assert code == 3 and "rank 1 on n1 came to the rendezvous" in errors


def test_another_world_size_is_refused(program, make_config, tmp_path):
    (tmp_path / "meet").mkdir()
    where = ("--rendezvous", f"file:{tmp_path / 'meet'}", "--interface", "lo", "--timeout", "60s")
    config = make_config(ranks=[2])
    processes = (start_ranks(program, config, tmp_path / "out", [0], *where, world_size=2) +
                 start_ranks(program, config, tmp_path / "out", [1], *where, world_size=3))
    errors = [process.communicate(timeout=60)[1] for process in processes]
    assert all(process.returncode in (2, 3) for process in processes)
    assert any("3" in error and "2" in error and "world size" in error.lower() for error in errors), errors


def test_a_port_in_use_is_named(program, make_config, tmp_path):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        done = program.run("run", make_config(), "--out", tmp_path / "out", "--rendezvous", f"tcp:127.0.0.1:{port}",
                           RANK="0", WORLD_SIZE="2", LOCAL_RANK="0")
    assert done.returncode == 2
    assert str(port) in done.stderr


@pytest.mark.parametrize("victim", [0, 1, 2])
@pytest.mark.sanitized
def test_a_killed_rank_is_named_once_and_nothing_finished_is_lost(program, make_config, tmp_path, victim):
    out = tmp_path / "out"
    # The first workload is quick, the second takes long enough to be killed in.
    config = make_config("quick", ranks=[3], deadline="60s", strategies=["wfbp", "single"],
                         iterations={"block": 2, "max": 10, "target": 0.9})
    make_config("endless", tensors=[(4000, 200.0), (400000, 200.0)])
    document = json.loads(config.read_text())
    document["workloads"].append({"file": "endless.model.yaml"})
    config.write_text(json.dumps(document))
    process = program.start("run", config, "--out", out)
    lines_until(process, "endless, 3 ranks: measuring")
    wait_for_a_block(ranks_of(process.pid)[victim])
    told = kill_a_rank(process, 3, victim)
    assert "bucket" in told
    assert "endless" in told
    cases = result_of(out)["cases"]
    assert [case["status"] for case in cases if case["workload"]["name"] == "quick"] == ["ok", "ok"]
    if victim != 0:  # rank 0 is the one that writes
        assert {case["status"] for case in cases if case["workload"]["name"] == "endless"} <= {"partial"}


@pytest.mark.parametrize(("victim", "form"), [(0, "table"), (1, "json")])
def test_the_table_of_what_is_finished_is_printed_once(program, make_config, tmp_path, victim, form):
    make_config("endless", tensors=[(4000, 200.0)])
    config = make_config("quick", strategies=["single"],
                         workloads=[{"file": "quick.model.yaml"}, {"file": "endless.model.yaml"}])
    process = program.start("run", config, "--out", tmp_path, "--format", form)
    lines_until(process, "endless, 2 ranks: measuring")
    os.kill(ranks_of(process.pid)[victim], signal.SIGKILL)
    out, errors = process.communicate(timeout=60)
    table, other = (out, errors) if form == "table" else (errors, out)
    assert table.count("quick, batch 2, 2 ranks") == 1 and f"Result: {tmp_path}/result.json" in table
    assert "endless, batch" not in table and "quick, batch" not in other


def test_a_stopped_rank_is_named_as_stalled(program, long_config, tmp_path):
    process = program.start("run", long_config, "--out", tmp_path / "out")
    lines_until(process, "measuring")
    ranks = wait_until(lambda: len(ranks_of(process.pid)) == 2 and ranks_of(process.pid), what="two ranks")
    os.kill(ranks[1], signal.SIGSTOP)
    code, errors = end(process, 90)
    assert code == 3
    assert "rank 1" in errors
    assert "stalled" in errors


@pytest.mark.parametrize("sent", [signal.SIGINT, signal.SIGTERM, signal.SIGUSR1], ids=lambda s: s.name)
def test_a_signal_keeps_what_was_measured(program, long_config, tmp_path, sent):
    out = tmp_path / "out"
    process = program.start("run", long_config, "--out", out)
    lines_until(process, "measuring")
    process.send_signal(sent)
    code, errors = end(process, 60)
    assert code == 3
    assert "stopped by a signal" in errors
    result = result_of(out)
    assert result["complete"] is False
    assert {case["status"] for case in result["cases"]} == {"partial"}
    assert any(case["samples_ns"] for case in result["cases"])
    assert not ranks_of(process.pid)


def test_a_signal_to_one_rank_names_it(program, long_config, tmp_path):
    process = program.start("run", long_config, "--out", tmp_path, SLURMD_NODENAME="n07")
    lines_until(process, "measuring")
    os.kill(ranks_of(process.pid)[1], signal.SIGTERM)
    code, errors = end(process, 60)
    assert code == 3 and errors.count("mergewise:") == 1 and "stopped by a signal to rank 1 on n07;" in errors


def test_one_signal_ends_a_block_that_outlasts_the_deadline(program, make_config, tmp_path):
    process = program.start("run", make_config(tensors=[(4, 200000.0)], ranks=[1], deadline="1s"), "--out", tmp_path)
    lines_until(process, "preparing")
    process.terminate()
    code, errors = end(process, 60)
    assert code == 3 and "stopped by a signal" in errors


def test_local_ranks_do_not_outlive_a_killed_parent(program, long_config, tmp_path):
    process = program.start("run", long_config, "--out", tmp_path / "out")
    lines_until(process, "measuring")
    ranks = wait_until(lambda: len(ranks_of(process.pid)) == 2 and ranks_of(process.pid), what="two ranks")
    process.kill()
    process.wait()

    def gone(pid):
        try:
            return open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()[0] == "Z"
        except OSError:
            return True

    wait_until(lambda: all(gone(pid) for pid in ranks), what="the end of the ranks")


@pytest.mark.parametrize("command", ["run", "check", "calibrate", "recommend"])
def test_the_timeout_ends_the_wait_and_is_the_hint_for_deadline(program, make_config, tmp_path, command):
    arguments = {"run": (make_config(ranks=[2]), "--out", tmp_path / "out"), "check": (),
                 "calibrate": ("--out", tmp_path / "profile.json"),
                 "recommend": ("--model", "resnet50", "--accelerator", "v100", "--out", tmp_path / "out")}[command]
    arguments += ("--rendezvous", f"file:{tmp_path}")
    done = program.run(command, *arguments, "--timeout", "0.25s", RANK="1", WORLD_SIZE="2")
    assert done.returncode == 3 and "found no rank 0" in done.stderr and "within 250" in done.stderr, done.stderr
    done = program.run(command, *arguments, "--deadline", "0.25s")
    assert done.returncode == 2 and "'--timeout'?" in done.stderr, done.stderr
