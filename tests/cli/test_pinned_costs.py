# SPDX-License-Identifier: Apache-2.0
"""A run says which costs it planned with, and a profile pins them."""

from processes import result_of


def test_a_measured_profile_pins_the_costs(program, make_config, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    config = make_config(strategies=["optimal"], workloads=[{"file": "it's mine.yaml"}])
    (tmp_path / "small.model.yaml").rename("it's mine.yaml")
    said = program.run("run", config, "-v").stdout
    assert "calibrated in this run; an all-reduce on 2 ranks" in said
    done = program.run(
        "calibrate",
        "--file",
        "it's mine.yaml",
        "--ranks",
        2,
        "--variants",
        "back_to_back",
        "--out",
        "profile.json",
        "--largest",
        "1KiB",
        "--collectives",
        "all_reduce",
    )
    assert [line.split()[0] for line in done.stdout.splitlines()[-4:]] == [
        "Verdict:",
        "Profile:",
        "Record:",
        "Cluster:",
    ]
    said = program.run("run", make_config(strategies=["optimal"], workloads=[{"profile": "profile.json"}]), "-v").stdout
    assert "pinned by the profile" in said and "calibrate" not in said
    assert result_of(tmp_path / "out/small")["calibrations"] == []
    assert "small, batch 2," in said
    assert "costs are those of 2 ranks" in program.run("run", config, "--ranks", 1).stderr
