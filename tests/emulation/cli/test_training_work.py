# SPDX-License-Identifier: Apache-2.0
"""What a run records about its convolutions, precision, libraries and clocks."""

import json
from pathlib import Path
from typing import Any

import pytest

MIXED = {"mode": "gemm", "precision": "mixed"}
WINDOW = {"input": [2, 4, 4], "kernel": 3, "padding": 1}


def convnet(machine: Any, first: dict[str, Any] | None = WINDOW) -> list[dict[str, str]]:
    """Two convolutions, of which the second has a stride."""
    layers = [
        {
            "name": name,
            "kind": "conv",
            "tensors": [f"{name}.weight"],
            "output": [2, side, side],
            "inputs": 32,
            "activations": 64,
            "products": [{"m": side * side, "n": 2, "k": 18}],
        }
        | ({"convolution": shape} if shape else {})
        for name, side, shape in (("a", 4, first), ("b", 2, WINDOW | {"stride": [2, 2]}))
    ]
    (machine.directory / "net.yaml").write_text(
        json.dumps(
            {
                "schema": "mergewise/model/1",
                "name": "net",
                "batch": 2,
                "forward_us": 1,
                "input_shape": [2, 4, 4],
                "layers": layers,
                "tensors": [{"name": f"{name}.weight", "shape": [2, 2, 3, 3], "backward_us": 1} for name in "ba"],
            }
        )
    )
    return [{"file": "net.yaml"}]


def test_mixed_precision_runs_cudnn_in_bf16_also_in_a_graph(machine: Any) -> None:
    said = machine.run(
        "-v", workloads=convnet(machine), compute=MIXED, graphs=True, ranks=[2], PTX_CALLS=".", PTX_NCCL_VERSION="22809"
    )
    assert "The layers ran in bf16, and 2 of 2 convolutions with cuDNN." in said
    # The only GEMM is the load beside which the collectives are calibrated.
    assert {(gpu, name) for gpu, name in machine.calls(1) if name.startswith(("cudnnConv", "cublasGemm"))} == {
        (1, "cublasGemmEx"),
        *((1, f"cudnnConvolution{name} bf16 NHWC") for name in ("Forward", "BackwardData", "BackwardFilter")),
    }
    result = machine.result()
    assert result["config"]["compute"]["precision"] == "bf16"
    assert (
        result["environment"]["gpu"]["libraries"].items()
        > {"cublas": "13.1.2", "cudnn": "9.19.0", "nccl": "2.28.9"}.items()
    )


@pytest.mark.parametrize(
    ("first", "keys", "gemm", "reason"),
    [
        (WINDOW, {"compute": MIXED | {"convolutions": "gemm"}}, 2, "the config has 'convolutions: gemm'"),
        (None, {}, 1, "the model file lacks their geometry"),
        (
            WINDOW,
            {"PTX_TROUBLE": "refused_strides"},
            1,
            "BackwardFilter of cuDNN 9.19.0 returned CUDNN_STATUS_NOT_SUPPORTED",
        ),
        (WINDOW, {"PTX_TROUBLE": "refused_gpu@1", "ranks": [2]}, 2, "ARCH_MISMATCH on rank 1"),
    ],
)
def test_the_result_counts_the_convolutions_that_stay_gemms(
    machine: Any, first: dict[str, Any] | None, keys: dict[str, Any], gemm: int, reason: str
) -> None:
    said = machine.run("-v", workloads=convnet(machine, first), **{"compute": MIXED} | keys)
    compute = machine.result()["cases"][0]["compute"]
    assert (compute["cudnn_convolutions"], compute["gemm_convolutions"]) == (2 - gemm, gemm)
    assert compute["gemm_reason"].endswith(reason) and f"{gemm} of 2 convolutions as GEMMs" in said


@pytest.mark.parametrize(
    ("keys", "launch", "has_failed"),
    [
        ({}, "graph", False),
        ({"nvtx": "groups"}, "direct", False),
        ({"PTX_TROUBLE": "uncapturable_cudnn@1"}, "direct", True),
    ],
)
def test_the_result_says_how_the_convolutions_were_launched(
    machine: Any, keys: dict[str, Any], launch: str, has_failed: bool
) -> None:
    said = " ".join(machine.run("-v", workloads=convnet(machine), compute=MIXED, ranks=[2], **keys).split())
    compute = machine.result()["cases"][0]["compute"]
    assert compute["convolution_launch"] == launch and machine.verified()
    assert compute.get("capture_error", "").endswith("on rank 1") == ("their capture failed" in said) == has_failed


@pytest.mark.parametrize("frozen", [False, True])
def test_recorded_shapes_run_without_the_gradients_of_frozen_layers(machine: Any, frozen: bool) -> None:
    shapes = json.loads((Path(__file__).parents[2] / "golden/shapes/partly_frozen.json").read_text())
    shapes["layers"][1].update(frozen=frozen, first=not frozen)
    (machine.directory / "net.yaml").write_text(json.dumps(shapes))
    said = machine.run("-v", workloads=[{"model": "net.yaml", "batch": 3}], compute=MIXED, ranks=[2], PTX_CALLS=".")
    calls = {name.split()[0] for _, name in machine.calls(1)}
    assert "3 of 3 convolutions with cuDNN" in said and machine.verified()
    assert any(name.startswith("cublasGemm") for name in calls)
    assert ("cudnnConvolutionBackwardFilter" in calls) != frozen


def test_a_resumed_run_does_not_mix_the_two_ways(machine: Any) -> None:
    keys = {"workloads": convnet(machine), "compute": MIXED, "compressors": ["none", "fp16"]}
    machine.run(**keys)
    result = machine.result()
    result["cases"][1]["status"] = "partial"
    (machine.directory / "result.json").write_text(json.dumps(result))
    assert "cuDNN ran 2 convolutions of 'net' and now runs 0" in machine.run(
        "--resume", status=3, PTX_TROUBLE="refused_gpu", **keys
    )
    machine.run("--resume", **keys)
    assert machine.result()["cases"][0] == result["cases"][0]


@pytest.mark.parametrize(
    ("variables", "mhz", "reasons"), [({}, 1410, []), ({"PTX_TROUBLE": "hot_gpu@1"}, 585, ["sw_thermal_slowdown"])]
)
def test_one_throttled_rank_flags_the_case(
    machine: Any, variables: dict[str, str], mhz: int, reasons: list[str]
) -> None:
    machine.run(ranks=[2], **variables)
    (case,) = machine.result()["cases"]
    assert case["clocks"] == {
        "sm_mhz": mhz,
        "max_sm_mhz": 1590,
        "memory_mhz": 5001,
        "power_limit_w": 70,
        "throttled_by": reasons,
        "readings": 2,
    }
    assert ("throttled" in case["flags"]) == bool(reasons)


def test_without_nvml_no_clocks_are_recorded(machine: Any) -> None:
    machine.run(PTX_TROUBLE="no_nvml")
    assert "clocks" not in machine.result()["cases"][0]
