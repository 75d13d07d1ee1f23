# SPDX-License-Identifier: Apache-2.0
"""Runs examples/time_step.py, which times a step with and without communication, on two Gloo ranks."""

import json
import subprocess
from pathlib import Path

import pytest
from needs import NEW_TORCH_PYTHON, skip_or_fail
from torch_ranks import ROOT, free_port, rank_environment

SNIPPET = (ROOT / "examples/time_step.py").read_text()
# Each step notes its collectives and GEMMs. It also advances a clock by 10 ms and a further 1 ms for each collective,
# and rank 1 needs twice as long, so the printed times are known.
TRAINING = """
import json
from pathlib import Path
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard

dist.init_process_group("gloo")
rank, kind = dist.get_rank(), sys.argv[1]
model = torch.nn.Sequential(torch.nn.Linear(7, 9), torch.nn.Linear(9, 3))
if kind == "ddp":
    model = torch.nn.parallel.DistributedDataParallel(model)
else:
    mesh = init_device_mesh("cpu", (2, 1) if kind == "hsdp" else (1, 2), mesh_dim_names=("replicate", "shard"))
    for module in (*model, model):
        fully_shard(module, mesh=mesh if kind == "hsdp" else mesh["shard"],
                    mp_policy=MixedPrecisionPolicy(torch.bfloat16, reduce_dtype=torch.float32))
optimizer = torch.optim.Adam(model.parameters())
steps, clock = [], [0.0]
time = mock.Mock(perf_counter=lambda: clock[0])


def own_weights():
    return torch.cat([(weight if kind == "ddp" else weight.to_local()).flatten() for weight in model.parameters()])


def step():
    before = own_weights()
    with torch.profiler.profile() as profile:
        optimizer.zero_grad()
        for _ in range(2):
            model(torch.randn(4, 7)).square().mean().backward()
        optimizer.step()
    names = [event.name for event in profile.events()]
    steps.append({"collectives": sum(name.startswith("c10d::") for name in names),
                  "gemms": sum(name in ("aten::mm", "aten::addmm") for name in names),
                  "updated": bool(own_weights().isfinite().all() and not own_weights().equal(before))})
    clock[0] += (1 + rank) * (10 + steps[-1]["collectives"]) / 1000
    Path(f"{rank}.json").write_text(json.dumps(steps))


try:
    time_step(model, step)
finally:
    print("The training continued, or saved its weights.")
"""


@pytest.mark.parametrize("kind", ["ddp", "fsdp", "hsdp"])
def test_the_second_time_has_the_same_work_and_no_collective(kind: str, tmp_path: Path) -> None:
    if not Path(NEW_TORCH_PYTHON).exists():
        skip_or_fail(f"there is no {NEW_TORCH_PYTHON} with PyTorch: run ci/setup.sh --tests")
    (tmp_path / "train.py").write_text(SNIPPET + TRAINING)
    done = subprocess.run(
        [
            NEW_TORCH_PYTHON,
            "-m",
            "torch.distributed.run",
            "--nproc-per-node=2",
            "--master-port",
            free_port(),
            "train.py",
            kind,
        ],
        cwd=tmp_path,
        env=rank_environment(),
        timeout=300,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    for rank in range(2):
        steps = json.loads((tmp_path / f"{rank}.json").read_text())
        assert [step["collectives"] > 0 for step in steps] == [True] * 25 + [False] * 25
        assert all(step["updated"] and step["gemms"] == steps[0]["gemms"] > 0 for step in steps)
    assert done.stdout == f"--step-ms {2 * (10 + steps[24]['collectives']):.1f} --compute-ms 20.0\n"
