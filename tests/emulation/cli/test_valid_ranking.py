# SPDX-License-Identifier: Apache-2.0
"""Nothing favours a strategy on GPUs by accident. The emulated NCCL rejects every misaligned collective."""

import json
import re
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

ROOT = Path(__file__).resolve().parents[3]
GEMM = {"mode": "gemm", "precision": "bf16"}
COST = {"model": "linear", "a_ns": 50e3, "b_ns_per_byte": 1}


def profile(machine: Any, elements: list[int], dtype: str = "fp32") -> list[dict[str, str]]:
    tensors = [
        {"name": f"t{index}", "bytes": count * (4 if dtype == "fp32" else 2), "backward_ns": 1e4}
        for index, count in enumerate(elements)
    ]
    kernels = {name: {"compress": COST, "decompress": COST} for name in machine.compressors() if name != "none"}
    (machine.directory / "pinned.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "small",
                "forward_ns": 1e4,
                "tensors": tensors,
                "grad_dtype": dtype,
                "compressors": kernels,
            }
            | dict.fromkeys(("all_reduce", "all_gather", "reduce_scatter", "all_to_all"), COST)
        )
    )
    return [{"profile": "pinned.json"}]


def dry_run(machine: Any, *config: object) -> dict[str, Any]:
    with machine.start(machine.program, "run", *config, "--dry-run", "--format", "json") as process:
        return json.loads(process.communicate(timeout=120)[0])


@pytest.mark.parametrize("dtype", ["fp32", "bf16", "fp16"])
def test_every_compressor_is_aligned(machine: Any, dtype: str) -> None:
    names = [name for name in machine.compressors() if dtype == "fp32" or name not in ("fp16", "bf16")]
    variants = [{"topk": {"messages": 2, "density": 0.1}}, {"randk": {"density": 0.1}}]
    machine.run(workloads=profile(machine, [1, 53, 31, 62], dtype), compressors=names + variants, ranks=[3])
    assert len(machine.verified()) == len(names + variants)


@pytest.mark.parametrize(
    "nccl", [{}, {"uneven_shards": "grouped"}, {"uneven_shards": "padded"}, {"merge": "group_call"}]
)
def test_equal_shards_of_an_odd_size_are_aligned(machine: Any, nccl: dict[str, str]) -> None:
    machine.run(workloads=profile(machine, [6, 38, 2], "bf16"), strategies=["dear"], ranks=[2], nccl=nccl)
    assert machine.verified() == {("dear", "none")}


def nccl_calls(machine: Any, *arguments: object, **keys: Any) -> set[str]:
    """Runs the config of these keys, or else the arguments, and returns the names of rank 0's collectives."""
    (machine.directory / "calls.0").unlink(missing_ok=True)
    if keys:
        machine.run(**keys, PTX_CALLS=".")
    else:
        machine.call(machine.program, "run", *arguments, PTX_CALLS=".")
    calls = (machine.directory / "calls.0").read_text()
    return set(re.findall(r"\bnccl(?:Reduce|Broadcast|ReduceScatter|AllGather)\b", calls))


def test_each_half_of_an_uneven_bucket_is_one_call_and_an_older_run_keeps_its_calls(machine: Any) -> None:
    keys = {"workloads": profile(machine, [1000, 2047, 3]), "strategies": [{"dear": {"cap_bytes": 1}}], "ranks": [3]}
    assert "ncclReduce" in nccl_calls(machine, **keys, nccl={"merge": "group_call"})
    assert machine.result()["config"]["nccl"]["uneven_shards"] == "grouped"
    assert nccl_calls(machine, **keys) == nccl_calls(machine, "result.json") == {"ncclReduceScatter", "ncclAllGather"}
    (machine.directory / "older.json").write_text(json.dumps(machine.result() | {"method": 5}))
    assert nccl_calls(machine, "older.json") == {"ncclReduce", "ncclBroadcast"}


def test_a_calibration_on_three_ranks_times_the_calls_of_the_replay(machine: Any) -> None:
    assert nccl_calls(machine, strategies=["dear", "horovod"], ranks=[3]) == {"ncclReduceScatter", "ncclAllGather"}
    horovod = machine.result()["cases"][1]
    assert (horovod["options"]["completion"], horovod["named_options"]) == ("async", {})


@pytest.mark.parametrize(
    ("version", "trouble", "way"),
    [
        ("22809", "no_nvml", "as windows"),
        ("22809", "no_registration", "by ncclCommRegister"),
        ("23007", "no_registration", "by ncclCommRegister"),
        ("22105", "no_nvml", "by ncclCommRegister"),
    ],
)
def test_a_case_says_how_its_buffers_were_registered(machine: Any, version: str, trouble: str, way: str) -> None:
    machine.run(
        workloads=profile(machine, [9]),
        ranks=[2],
        nccl={"register_buffers": True},
        PTX_NCCL_VERSION=version,
        PTX_TROUBLE=trouble,
    )
    (case,) = machine.result()["cases"]
    assert f"1 of 1 buffers registered {way}," in case["communicator"] and not case.get("not_used")
    assert case["enqueue_ns"] > 0


@pytest.mark.parametrize(
    ("compressor", "dtype", "keys"),
    [
        ("none", "bf16", {"nccl_sweep": [{"max_ctas": 2}]}),
        ("none", "fp32", {"buffers": "copy"}),
        ("int8", "bf16", {}),
        ("topk", "bf16", {"strategies": ["single"]}),
        ("fp16", "fp32", {}),
        ("qsgd", "fp32", {}),
    ],
)
def test_the_dry_run_knows_the_memory(machine: Any, compressor: str, dtype: str, keys: dict[str, Any]) -> None:
    keys = keys | {"workloads": profile(machine, [50_000] * 4, dtype), "compressors": [compressor], "ranks": [2]}
    machine.run(**keys, PTX_MEMORY=".", PTX_RACES="0")
    peak = int((machine.directory / "peak.0").read_text())
    assert dry_run(machine, "config.yaml")["memory_bytes"] == pytest.approx(peak, rel=0.15)


def test_large_jobs_fit(machine: Any) -> None:
    cluster = dry_run(machine, "cluster", "--ranks", 32)
    assert cluster["memory_bytes"] < 13 * 2**30 and cluster["fitting_cases"] == cluster["cases"]
    llama = machine.config(
        workloads=[{"model": "llama_3_8b", "batch": 1, "sequence_length": 2048}],
        strategies=["ddp"],
        compressors=["int8"],
        grad_dtype="bf16",
        compute=GEMM,
        ranks=[32],
    )
    assert dry_run(machine, llama)["memory_bytes"] <= 76 * 2**30


def test_a_transposed_convolution_swaps_the_roles_of_cudnn(machine: Any) -> None:
    layer = {
        "name": "up",
        "kind": "conv",
        "tensors": ["up.weight"],
        "output": [8, 9, 9],
        "inputs": 256,
        "first": True,
        "activations": 904,
        "products": [{"m": 16, "n": 128, "k": 16}],
    }
    geometry = {"input": [16, 4, 4], "kernel": 4, "stride": 2, "padding": 1, "transposed": True}

    def run(status: int = 0, **keys: Any) -> str:
        (machine.directory / "model.yaml").write_text(
            yaml.dump(
                {
                    "schema": "mergewise/model/1",
                    "name": "up",
                    "batch": 1,
                    "forward_us": 9,
                    "layers": [layer | keys],
                    "input_shape": [16, 4, 4],
                    "tensors": [{"name": "up.weight", "shape": [16, 8, 4, 4], "backward_us": 9}],
                }
            )
        )
        return machine.run(
            "-v", workloads=[{"file": "model.yaml"}], compute=GEMM, ranks=[1], status=status, PTX_CALLS="."
        )

    run(convolution=geometry)
    roles = {name.split()[0] for _, name in machine.calls(0) if name.startswith("cudnnConvolution")}
    assert roles == {"cudnnConvolutionBackwardData", "cudnnConvolutionBackwardFilter"}
    assert "3-D" in run(axes=3)
    assert "expected 8 x 8 pixels" in run(2, convolution=geometry | {"stride": 1})


def test_a_result_is_repeated_with_real_gemms_and_a_sweep(machine: Any) -> None:
    machine.run(
        "--strategy-command",
        f"mine={sys.executable} {ROOT}/examples/my_rule.py",
        compute=GEMM,
        ranks=[2],
        strategies=["optimal"],
        nccl_sweep=[{"max_ctas": 2}],
    )
    first = machine.result()
    (machine.directory / "result.json").rename(machine.directory / "first.json")
    machine.call(machine.program, "run", "first.json", "-o", ".")
    again = machine.result()
    assert again["calibrations"] == [] and [case["verified"] for case in again["cases"]] == [True] * 4
    for case in first["cases"] + again["cases"]:
        assert case["compute"].pop("unpaced_ns") > 0  # Each run measures it.
    for key in ("strategy", "sweep", "plan", "compute"):
        assert [case[key] for case in again["cases"]] == [case[key] for case in first["cases"]]


def half_weights(dtype: str) -> list[dict[str, Any]]:
    return [
        {"megatron": {"distributed_optimizer": True, "bucket_size": 900, "param_dtype": dtype}},
        {
            "fsdp": {
                "reshard_after_forward": False,
                "prefetch": "all",
                "reduce_scatter_buffers": "all",
                "unit_bytes": 4000,
                "param_dtype": dtype,
            }
        },
    ]


@pytest.mark.parametrize(
    ("dtype", "keys"),
    [
        ("bf16", {}),
        ("fp16", {"nccl": {"uneven_shards": "grouped"}}),
        ("bf16", {"nccl": {"uneven_shards": "padded"}}),
        ("fp16", {"nccl": {"merge": "group_call"}}),
        ("bf16", {"nccl": {"register_buffers": True}}),
        ("bf16", {"buffers": "copy"}),
    ],
    ids=str,
)
def test_half_weights_arrive_from_uneven_shards(machine: Any, dtype: str, keys: dict[str, Any]) -> None:
    machine.run(workloads=profile(machine, [1000, 2047, 3]), strategies=half_weights(dtype), ranks=[3], **keys)
    assert [(case["verified"], case["gathered_dtype"]) for case in machine.result()["cases"]] == [(True, dtype)] * 2


@pytest.mark.parametrize(("trouble", "said"), [("wrong_sums@1", "loses gradients"), ("wrong_gathers", "loses weights")])
def test_each_half_is_verified_where_only_weights_are_gathered(machine: Any, trouble: str, said: str) -> None:
    machine.run(
        workloads=profile(machine, [1000, 2047, 3]),
        strategies=half_weights("bf16"),
        ranks=[2],
        status=3,
        PTX_TROUBLE=trouble,
    )
    assert [said in case["reason"] for case in machine.result()["cases"]] == [True] * 2
