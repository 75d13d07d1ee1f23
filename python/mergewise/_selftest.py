# SPDX-License-Identifier: Apache-2.0
"""The PyTorch step of `mergewise selftest`: two ranks train a few steps with `compress_gradients`.

Its argument is the number of usable GPUs. It prints its verdict as bench/measure/selftest/in_child.hpp describes.
"""

import copy
import importlib.metadata
import multiprocessing
import multiprocessing.connection
import os
import sys
import tempfile
import traceback

import torch
import torch.distributed as dist

import mergewise

RANKS = 2
STEPS = 5
MAX_ERROR = 0.1  # of the whole gradient, relative to the exact mean


def _require(condition: object, problem: str) -> None:
    if not condition:
        raise RuntimeError(problem)


def _gradient(model: torch.nn.Module, inputs: torch.Tensor) -> torch.Tensor:
    model.zero_grad()
    torch.autograd.backward(torch.nn.functional.mse_loss(model(inputs), inputs[:, :8]))
    return torch.cat([one.grad.flatten() for one in model.parameters() if one.grad is not None])


def _train(rank: int, device: torch.device) -> float:
    """Returns the largest relative error of a step's gradient."""
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(128, 256), torch.nn.Tanh(), torch.nn.Linear(256, 8)).to(device)
    uncompressed = copy.deepcopy(model)
    ddp = torch.nn.parallel.DistributedDataParallel(model)
    compression = mergewise.compress_gradients(ddp, "int8")
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    errors = []
    for step in range(STEPS):
        batches = torch.randn(RANKS, 32, 128).to(device)
        uncompressed.load_state_dict(model.state_dict())
        exact = _gradient(uncompressed, batches.flatten(0, 1))
        found = _gradient(ddp, batches[rank])
        errors.append(float(torch.linalg.norm(found - exact) / torch.linalg.norm(exact)))
        _require(errors[-1] < MAX_ERROR, f"the gradient of step {step} is off by {100 * errors[-1]:.0f} %")
        of_rank_0 = found.clone()
        dist.broadcast(of_rank_0, 0)
        _require(found.equal(of_rank_0), f"the ranks got different gradients in step {step}")
        optimizer.step()
    _require(compression.lossy_steps == STEPS, f"only {compression.lossy_steps} of {STEPS} steps were compressed")
    return max(errors)


def _run_rank(rank: int, gpus: int, store: str) -> None:
    try:
        torch.set_num_threads(1)
        gpus = min(gpus, RANKS) if gpus and torch.cuda.is_available() else 0
        device = torch.device("cuda", rank % gpus) if gpus else torch.device("cpu")
        if gpus:
            torch.cuda.set_device(device)
        backend = "nccl" if gpus == RANKS else "gloo"
        dist.init_process_group(backend, store=dist.FileStore(store, RANKS), rank=rank, world_size=RANKS)
        error = _train(rank, device)
        dist.barrier()
    except Exception as problem:  # Whatever goes wrong is this step's result.
        print(
            f"\nselftest failed: PyTorch {torch.__version__}, rank {rank}: {problem}\n{traceback.format_exc()}",
            flush=True,
        )
        os._exit(1)
    if rank == 0:
        where = ("the CPU", "one GPU", "two GPUs")[gpus]
        print(
            f"\nselftest passed: PyTorch {torch.__version__} trained {STEPS} steps with int8 on {where} "
            f"over {backend}, within {100 * error:.1f} % of the exact gradients",
            flush=True,
        )


def main(gpus: int) -> int:
    if not dist.is_available() or tuple(map(int, torch.__version__.split(".")[:2])) < (2, 11):
        print(f"selftest skipped: it needs PyTorch 2.11 or later with torch.distributed, found {torch.__version__}")
        return 0
    # Importing PyTorch has left a bundle's wheel open in this cache, and forked ranks would share its file position.
    importlib.metadata.MetadataPathFinder().invalidate_caches()
    with tempfile.TemporaryDirectory() as directory:
        # Forking saves importing PyTorch again. It is safe because this process has not started CUDA.
        ranks = [
            multiprocessing.get_context("fork").Process(
                target=_run_rank, args=(rank, gpus, f"{directory}/store"), daemon=True
            )
            for rank in range(RANKS)
        ]
        for process in ranks:
            process.start()
        while (running := [one.sentinel for one in ranks if one.is_alive()]) and not any(one.exitcode for one in ranks):
            multiprocessing.connection.wait(running)
    code = next((one.exitcode for one in ranks if one.exitcode), 0)
    if code < 0:
        print(f"\nselftest failed: a rank of PyTorch {torch.__version__} crashed with signal {-code}")
    return int(code != 0)


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1])))
