# SPDX-License-Identifier: Apache-2.0
"""What users of nccl-tests, hyperfine, Google Benchmark and torchrun type first works, or gets the right hint."""

import json
from pathlib import Path
from typing import Any

import pytest

WARM_UP = "the warm-up is automatic"
# Each hint must be in the message about each of its flags.
FLAGS = {
    WARM_UP: ["--warmup 3", "-w 3", "--warmup_iters 5", "-w5", "--budget 5s --warmup 3"],
    "'--samples'": ["-n 20", "--iters 20", "--iterations 20", "--sampels 3", "-n20"],
    "--samples sets their maximum": ["--min-samples 20", "--samples 50 --min-samples 20"],
    "'--ranks'": ["-g 2", "--ngpus 2", "--gpus 2", "--nproc 2", "--nproc-per-node 4", "--nproc_per_node=4", "-np 4"],
    "--ranks N starts local ranks": ["--world-size 4"],
    "`mergewise calibrate`": ["-b 8 -e 128M"],
    "'--grad-dtype'": ["--datatype half"],
    "'--launches'": ["--runs 5", "-r 5", "--min-runs 5"],
    "'--out'": ["--export-json r.json"],
    "--out names the directory": ["--json r.json"],
    "--out is a directory": ["-o r.json --dry-run"],
    "'--format csv'": ["--export-csv r.csv", "--csv r.csv"],
    "'--format markdown'": ["--export-markdown r.md", "--md r.md"],
    "mergewise_steps, and this command has --strategy": ["--benchmark_filter=ddp"],
    "mergewise_steps, and this command has --launches": ["--benchmark_repetitions=3"],
    "mergewise_steps, and this command has --format": ["--benchmark_format=json"],
    "mergewise_steps, and this command has --out": ["--benchmark_out=r.json"],
    "mergewise_steps, and this command has --budget": ["--benchmark_min_time=2s"],
    "mergewise_steps, and this command has --dry-run": ["--benchmark_list_tests"],
    "mergewise_steps\n": ["--benchmark_color=false"],
    "'--dry-run'": ["--list"],
    "'--strategy'": ["--filter ddp", "--strategies ddp,wfbp", "--stratgy ddp"],
    "'--budget'": ["--min-time 5"],
    "{target: 0.01}": ["--max-noise 1"],
    "'--device'": ["--devices 0,1"],
    "cuda": ["--device 0", "--device cuda:0"],
    "CUDA_VISIBLE_DEVICES": ["--gpu 0"],
    "srun, mpirun or torchrun": ["--nnodes 2", "--nodes 2"],
    "'--device cuda'": ["--backend nccl"],
    "'--arithmetic'": ["--dtype bf16", "--amp"],
    "'--arithmetic bf16'": ["--bf16"],
    "'--arithmetic fp16'": ["--fp16"],
    "'--batch'": ["--batch-size 64"],
    "'--network-gbps'": ["--bandwidth 10"],
    "such as 50,10": ["--link 10"],
    "'--model'": ["--models resnet18,resnet50"],
    "without a flag": ["--config ci"],
    "`seed` in the config": ["--seed 3"],
    "standard error": ["--quiet"],
    "'--compressor fp16'": ["--fp16-allreduce"],
    "'--compressor'": ["--comm-hook fp16"],
    "--compressor topk,density=0.01": [
        "--density 0.01",
        "--compressor topk --density 0.01",
        "--compressor topk:0.01",
        "--compressor topk=0.01",
        "--option density=0.01",
    ],
    "'--strategy single'": ["--no-overlap"],
    "`buffers: copy`": ["--gradient-as-bucket-view"],
    "'--bucket-cap-mb'": ["--bucket-size 25"],
    "report.html is always written": ["--html report.html"],
}
COMMANDS = {
    "resnet50": "`mergewise run --model resnet50`",
    "--model resnet50": "`mergewise run --model resnet50`",
    "benchmark": "`mergewise run`",
    "bench demo": "`mergewise run demo`",
    "demo": "`mergewise run demo`",
    "mine.yaml --ranks 4": "`mergewise run mine.yaml --ranks 4`",
    "--list": "`mergewise list`",
    "plot": "did you mean 'report'?",
    "tune": "did you mean 'recommend'?",
    "allreduce": "did you mean 'calibrate'?",
    "predict": "did you mean 'simulate'?",
    "models": "did you mean 'list models'?",
    "rnu": "did you mean 'run'?",
    "simulat": "did you mean 'simulate'?",
    "train": "unknown command 'train'. Valid",
    "replay": "unknown command 'replay'. Valid",
    "simulate --model resnet18 --link 500,1": "--network-gbps",
    "calibrate -e 128M": "'--largest'",
    "run --model resnet18 --json r.json": "--out names the directory",
}
KEYS = [
    ({"warmup": 3}, WARM_UP),
    ({"iterations": {"warmup": 3}}, WARM_UP),
    ({"samples": 20}, "'iterations'"),
    ({"repetitions": 3}, "--launches"),
    ({"dtype": "bf16"}, "'grad_dtype'"),
    ({"backend": "nccl"}, "'collective'"),
    ({"gpus": 2}, "'ranks'"),
    ({"timeout": "30s"}, "`budget` limits"),
    ({"output": "res"}, "--out"),
    ({"compressor": "topk"}, "'compressors'"),
    ({"density": 0.01}, "{topk: {density: 0.01}}"),
    ({"bucket_cap_mb": [1, 25]}, "{ddp: {bucket_cap_mb: [1, 25]}}"),
    ({"gpu": "v100"}, "{accelerator: v100}"),
    ({"link": 10}, "{a_us: 50, gbps: 10}"),
    ({"batch_size": 32}, "each workload its `batch`"),
    ({"models": ["resnet18"]}, "'workloads'"),
    ({"model": "resnet18"}, "'workloads'"),
    ({"workloads": [{"model": "resnet18", "batch_size": 8}]}, "'batch'"),
]


@pytest.mark.parametrize(("flag", "hint"), [(flag, hint) for hint, flags in FLAGS.items() for flag in flags])
def test_a_flag_gets_the_hint_of_its_meaning(program: Any, flag: str, hint: str) -> None:
    done = program.run("run", "ci", *flag.split())
    assert done.returncode == (0 if "--dry-run" in flag else 2)
    assert hint in done.stderr


@pytest.mark.parametrize("flag", ["--lint", "--filer-out", "--mods", "--rounds", "--bench", "-x"])
def test_a_flag_that_only_looks_like_another_gets_no_hint(program: Any, flag: str) -> None:
    expected = ", did you mean '--link'?" if flag == "--lint" else ""  # That one is a single slip.
    assert program.run("run", "ci", flag).stderr.splitlines()[0] == f"mergewise: not expected: {flag}{expected}"


@pytest.mark.parametrize("typed", ["recommend --model resnet18 --csv", "plan --md", "run ci --ranks 2 --gpus"])
def test_no_hint_names_what_the_command_would_refuse_or_has_got(program: Any, typed: str) -> None:
    words = typed.split()
    assert program.run(*words).stderr.splitlines()[0] == f"mergewise: not expected: {words[-1]}"


@pytest.mark.parametrize("typed", COMMANDS)
def test_a_missing_command_is_named(program: Any, typed: str) -> None:
    done = program.run(*typed.split())
    assert done.returncode == 2
    assert COMMANDS[typed] in done.stderr


@pytest.mark.parametrize(("keys", "hint"), KEYS)
def test_a_key_gets_the_hint_of_its_meaning(program: Any, make_config: Any, keys: dict[str, Any], hint: str) -> None:
    done = program.run("run", make_config(**keys), "--dry-run")
    assert done.returncode == 2
    assert hint in done.stderr.partition("Valid:")[0]


@pytest.mark.parametrize(
    ("short", "long", "flags"),
    [
        ({"iterations": 3}, {"iterations": {"max": 3, "block": 3}}, []),
        ({"iterations": 20}, {"iterations": {"max": 20}}, []),
        ({"workloads": ["ResNet-18"]}, {"workloads": [{"model": "resnet18", "batch": 64}]}, []),
        ({"workloads": ["resnet18"]}, {"workloads": [{"model": "resnet18", "comm_ratio": 1}]}, ["--comm-ratio", 1]),
        ({"device": "cuda"}, {"device": "cuda", "collective": "nccl"}, []),
    ],
)
def test_a_short_form_means_the_long_one(
    program: Any, make_config: Any, short: dict[str, Any], long: dict[str, Any], flags: list[Any]
) -> None:
    def dry_run(config: Path) -> Any:
        return json.dumps(program.json("run", config, "--dry-run", "--json", *flags))

    assert dry_run(make_config(**short)) == dry_run(make_config(**long))
