# SPDX-License-Identifier: Apache-2.0
"""Writes or loads the pickles and checkpoints of a release in tests/golden/old_checkpoints, as one of two ranks.

Usage: saved_objects.py DIRECTORY write|load RELEASE_DIRECTORY. `load` writes what it found to DIRECTORY/RANK.json.
The script uses only public names, so that it runs with every release.
"""

import json
import os
import pickle
import sys
from dataclasses import asdict
from functools import partial
from pathlib import Path

import mergewise_torch
import torch
import torch.distributed as dist
from torch.distributed.device_mesh import DeviceMesh
from torch.distributed.fsdp import fully_shard
from torch.nn.parallel import DistributedDataParallel

RANK = int(os.environ["RANK"])
TOP_K = "topk,density=0.25"
ERRORS = ("BucketError", "CompressionError", "PlanError", "UnusedParameterError")
FUNCTIONS = ("tune", "find_buckets", "compression", "load_plan")
# With a strategy, the result of tune() does not depend on timings.
SEARCHES = {
    "dense": {"steps": 10, "strategy": "single"},
    "compressed": {"steps": 12, "strategy": "omgs", "compress": TOP_K},
}
QUANTIZED = ("int8", "int4")  # The oldest saved objects have neither these nor compress_gradients().


def new_model():
    torch.manual_seed(0)
    return torch.nn.Sequential(torch.nn.Linear(4, 4), torch.nn.Linear(4, 2))


def train(model, steps):
    for step in range(steps):
        model.zero_grad()
        model(torch.arange(4.0)[None] + RANK + step).sum().backward()


def hooked_ddp(spec=TOP_K, **arguments):
    ddp = DistributedDataParallel(new_model())
    state, hook = mergewise_torch.compression(ddp, spec, **arguments)
    ddp.register_comm_hook(state, hook)
    return ddp, state, hook


def counters_of(state):
    return [state.steps, state.lossy_steps, state.bytes_sent]


def quantized_calls():
    """Yields a name, a model that is ready to be trained, and a function that makes the call for it."""
    for spec in (*QUANTIZED, TOP_K):
        ddp = DistributedDataParallel(new_model())
        yield f"fixed_{spec[:4]}", ddp, partial(mergewise_torch.compress_gradients, ddp, spec, start=1)
    ddp = DistributedDataParallel(new_model())
    yield "tuned_int8", ddp, partial(mergewise_torch.tune, ddp, 12, "omgs", compress="int8")
    groups = [dist.group.WORLD, [dist.new_group([rank]) for rank in range(2)][RANK]]
    model = fully_shard(
        new_model(), mesh=DeviceMesh.from_group(groups, "cpu", [[0], [1]], mesh_dim_names=("replicate", "shard"))
    )
    yield "hsdp_int8", model, partial(mergewise_torch.compress_gradients, model, "int8")


def write_quantized(golden, dump):
    counters = {}
    for name, model, call in quantized_calls():
        tuning = call()
        train(model, 15)
        tuning.save(golden / name)
        counters[name] = counters_of(tuning)
        if name == "fixed_int8":
            model.module.tuning = tuning
            dump("compressed_ddp", model)
    for spec in QUANTIZED:
        ddp, state, _ = hooked_ddp(spec, start=1)
        train(ddp, 3)
        counters[spec] = counters_of(state)
        if RANK == 0:
            torch.save(state.state_dict(), golden / f"{spec}.pt")
    if RANK == 0:
        (golden / "counters.json").write_text(json.dumps(counters) + "\n")


def load_quantized(golden):
    found = {}
    for name, model, call in quantized_calls():
        tuning = call(resume=golden / name)
        train(model, 1)
        found[name] = {"counters": counters_of(tuning), **vars(tuning)}
    for spec in QUANTIZED:
        ddp, state, _ = hooked_ddp(spec, start=1)
        state.load_state_dict(saved := torch.load(golden / f"{spec}.pt", weights_only=True))
        train(ddp, 1)
        found[spec] = {"counters": counters_of(state), "same_seed": state.state_dict()["checksum"] == saved["checksum"]}
    ddp = pickle.loads((golden / "compressed_ddp.pickle").read_bytes())
    train(ddp, 1)
    return {**found, "compressed_ddp": counters_of(ddp.module.tuning)}


def write(golden):
    def dump(name, value):
        if RANK == 0:
            (golden / f"{name}.pickle").write_bytes(pickle.dumps(value))

    if golden.name != "7c0bb17":
        write_quantized(golden, dump)
    for name, arguments in SEARCHES.items():
        ddp = DistributedDataParallel(new_model())
        tuning = ddp.module.tuning = mergewise_torch.tune(ddp, **arguments)
        train(ddp, 3)
        if name == "dense":
            dump("ddp_during_search", ddp)
        train(ddp, 12)
        assert tuning.done and tuning.buckets, tuning.text
        tuning.save(golden / f"tuning_{name}")
    dump("tuned_model", ddp.module)
    ddp, state, hook = hooked_ddp()
    train(ddp, 3)
    dump("ddp_with_hook", ddp)
    torch.save(state.state_dict(), golden / f"compression-rank{RANK}.pt")
    dump(
        "objects",
        {
            "state": state,
            "hook": hook,
            "settings": state.settings,
            "plan": mergewise_torch.Plan((("a", "b"), ("c",)), "plan.json", ((1,), (2,), (3,))),
            **{name: getattr(mergewise_torch, name)("message") for name in ERRORS},
            **{name: getattr(mergewise_torch, name) for name in FUNCTIONS},
        },
    )


def load_pickles(golden):
    def read(name):
        return pickle.loads((golden / f"{name}.pickle").read_bytes())

    found = {}
    models = {name: read(name) for name in ("ddp_during_search", "tuned_model", "ddp_with_hook")}
    for name, model in models.items():
        train(model, 1)
        tuning = getattr(getattr(model, "module", model), "tuning", None)
        found[name] = {
            "trains": all(parameter.grad is not None for parameter in model.parameters()),
            "tuning": asdict(tuning) if isinstance(tuning, mergewise_torch.Tuning) else None,
        }
    objects, (_, state, hook) = read("objects"), hooked_ddp()
    found["objects"] = {
        "state": type(objects["state"]) is type(pickle.loads(pickle.dumps(state))),
        "hook": objects["hook"] is hook,
        "settings": objects["settings"] == state.settings,
        "plan": isinstance(objects["plan"], mergewise_torch.Plan) and objects["plan"].groups == (("a", "b"), ("c",)),
        **{
            name: type(objects[name]) is getattr(mergewise_torch, name) and str(objects[name]) == "message"
            for name in ERRORS
        },
        **{name: objects[name] is getattr(mergewise_torch, name) for name in FUNCTIONS},
    }
    return found


def load_checkpoints(golden):
    ddp, state, _ = hooked_ddp()
    saved = torch.load(golden / f"compression-rank{RANK}.pt", weights_only=True)
    state.load_state_dict(saved)
    restored = state.state_dict()["residuals"]
    same = [torch.equal(restored[name], residual) for name, residual in saved["residuals"].items()]
    train(ddp, 1)
    found = {"compression": {"same_residuals": same, "steps": state.steps}}
    for name, arguments in SEARCHES.items():
        ddp = DistributedDataParallel(new_model())
        tuning = mergewise_torch.tune(ddp, resume=golden / f"tuning_{name}", **arguments)
        train(ddp, 1)
        found[f"tuning_{name}"] = vars(tuning)
    return found


def main():
    directory, action, golden = Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3])
    dist.init_process_group("gloo")
    if action == "write":
        write(golden)
    else:
        quantized = {} if golden.name == "7c0bb17" else load_quantized(golden)
        found = {**load_pickles(golden), **load_checkpoints(golden), **quantized}
        (directory / f"{RANK}.json").write_text(json.dumps(found))
    dist.barrier()


if __name__ == "__main__":
    main()
