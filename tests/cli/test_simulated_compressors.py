# SPDX-License-Identifier: Apache-2.0
"""`compute: {compressors: simulated}` waits for a compressor's costs, and sends messages of the real sizes."""

import json
from pathlib import Path

import pytest
from processes import result_of

FEW = {"block": 1, "max": 2}
SIMULATED = {"compressors": "simulated"}


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def line(latency_ns):
    return {"model": "linear", "a_ns": latency_ns, "b_ns_per_byte": 0}


def profile(**compressors):
    Path("job.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "job",
                "forward_ns": 1e6,
                "ranks": 2,
                "compressors": compressors,
                "tensors": [{"name": f"w{index}", "bytes": 65536, "backward_ns": 1e6} for index in range(3)],
                **dict.fromkeys(("all_reduce", "all_gather", "all_to_all"), line(1e4)),
            }
        )
    )
    return [{"profile": "job.json"}]


@pytest.mark.sanitized
@pytest.mark.parametrize(
    ("compressor", "kernel", "buffers"),
    [("topk", "compress", "copy"), ("dgc", "decompress", "slice"), ("int8", "reduce", "slice")],
)
def test_a_run_and_its_repetition_wait_for_the_given_cost(program, make_config, compressor, kernel, buffers):
    costs = {"compress": line(0), "decompress": line(0), kernel: line(2e7)}
    config = make_config(
        workloads=profile(**{compressor: costs}),
        compressors=[compressor],
        strategies=["wfbp"],
        compute=SIMULATED,
        iterations=FEW,
        buffers=buffers,
    )
    done = program.run("run", config)
    assert done.returncode == 0 and "Compressors: simulated." in done.stdout, done.stderr
    Path("job.json").unlink()
    for result in (result_of(Path("out/small")), program.json("run", "out/small", "--json")):
        (case,) = result["cases"]
        assert case["verified"] and case["compression"]["simulated"] and max(case["samples_ns"]) > 4e7


def test_messages_have_the_real_sizes_and_costs_are_those_of_simulate(program, make_config):
    keys = {
        "compressors": ["fp16", "topk", "dgc", "onebit", "int4"],
        "strategies": ["single", "ddp"],
        "iterations": FEW,
        "workloads": [{"file": "small.model.yaml"}],
        "tensors": [(400000, 1)] * 2,
    }
    real = program.json("run", make_config(**keys), "--json")
    config = make_config(
        **keys, compute=SIMULATED | {"accelerator": "a100"}, clusters=["ethernet_10g"], accelerators=["a100"]
    )
    ran, predicted = (program.json(command, config, "--json") for command in ("run", "simulate"))
    assert not any("compress" in calibration["collective"] for calibration in ran["calibrations"])
    for case, other, modeled in zip(ran["cases"], real["cases"], predicted["cases"], strict=True):
        own = case["compression"]
        tolerance = 0.5 if own["id"] == "dgc" else 0  # The sizes of DGC's messages depend on its state.
        assert own["message_bytes"] == pytest.approx(other["compression"]["message_bytes"], rel=tolerance)
        assert own["planned_compress_ns"] + own["planned_decompress_ns"] == pytest.approx(modeled["compression_ns"])


def test_real_kernels_that_miss_their_given_costs_get_a_note(program, make_config):
    config = make_config(
        workloads=profile(topk={"compress": line(1e9), "decompress": line(0)}),
        compressors=["topk"],
        strategies=["wfbp"],
        iterations=FEW,
    )
    said = " ".join(program.run("run", config).stdout.split())
    assert "The plans for topk assume" in said and "Compressors: simulated." not in said


def test_real_gemms_are_refused(program, make_config):
    done = program.run("run", make_config(compute=SIMULATED | {"mode": "gemm"}))
    assert done.returncode == 2 and "need simulated layers" in done.stderr
