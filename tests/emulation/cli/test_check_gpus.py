# SPDX-License-Identifier: Apache-2.0
"""`mergewise check --device cuda`, whose ranks and pairs are connected by the mock NCCL."""

import json


def test_every_pair_of_hosts_is_connected_by_nccl_and_no_rate_is_shown(machine):
    command = (machine.program, "check", "--device", "cuda", "--format", "json",
               "--rendezvous", f"file:{machine.directory}")
    ranks = [machine.start(*command, RANK=str(rank), WORLD_SIZE="3", SLURMD_NODENAME=f"n{rank}", PTX_CALLS=".")
             for rank in range(3)]
    try:
        printed = [rank.communicate(timeout=120) for rank in ranks]
    finally:
        for rank in ranks:
            rank.kill()
    record = json.loads(printed[0][0] or "null")
    assert record, printed
    assert len({rank["environment"]["gpu"]["uuid"] for rank in record["ranks"]}) == 3
    assert all(rank["library"].startswith("NCCL") for rank in record["ranks"])
    assert record["links"] == [] and "emulated GPUs" in record["untimed"]
    assert {finding["kind"] for finding in record["findings"]} <= {"shared_processors", "one_processor"}
    # Only the probes of pairs gather.
    assert all(any("ncclAllGather" in name for _, name in machine.calls(rank)) for rank in range(3))


def test_ranks_on_one_gpu_need_mending(machine):
    output = machine.call(machine.program, "check", "--device", "cuda", "--ranks", 2, status=3, PTX_GPUS="1")
    assert "1 x Fake GPU" in output and "Fix: ranks 0-1 on " in output
    assert "use the same GPU" in output and "gave the right sum" not in output


def test_a_wrong_sum_fails_the_check_after_the_hosts_were_shown(machine):
    output = machine.call(machine.program, "check", "--device", "cuda", "--ranks", 2, status=3,
                          PTX_TROUBLE="wrong_sums@1")
    assert "2 x Fake GPU" in output and "an all-reduce of 1 from each of 2 ranks gave" in output
    assert "Verdict" not in output
