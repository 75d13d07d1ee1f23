# SPDX-License-Identifier: Apache-2.0
"""The frameworks' rules from outside."""

import json


def test_the_distributed_optimizer_is_calibrated_replayed_and_verified(program, make_config, tmp_path):
    strategies = ["megatron", {"megatron": {"distributed_optimizer": True, "bucket_size": 1000}}]
    done = program.run("run", make_config(strategies=strategies, ranks=[3]), "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    plain, halves = json.loads((tmp_path / "out/result.json").read_text())["cases"]
    assert (plain["verified"], plain["within_optimal"], plain["plan"]["groups"]) == (True, True, [3])
    assert (halves["verified"], halves["within_optimal"], halves["plan"]["groups"]) == (True, False, [1, 3])
    # 1000 elements become 1152, a multiple of lcm(3, 128). 100 and 10000 end at 10128, and become 10368.
    assert [(send["collective"], send["padding_bytes"] // 4) for send in halves["plan"]["sends"]] == [
        ("reduce_scatter", 152), ("reduce_scatter", 268), ("all_gather", 268), ("all_gather", 152)]
