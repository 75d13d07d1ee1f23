# SPDX-License-Identifier: Apache-2.0
"""Trains a torchvision model on CPUs with a plan of `priority` or `deferred_gather`, in place of DDP.

    mergewise plan --model resnet18 --batch 32 --cluster ethernet_10g --ranks 2 --strategy priority -o plan.json
    torchrun --nproc-per-node 2 examples/train_with_priority.py resnet18 plan.json

Each bucket has its own optimizer, which steps when one of its parameters is next used. Every step must use every
parameter. To clip by the global norm, plan with `deferred_gather`, and give the largest norm as a third argument.

It is for CPUs only, shares the buffers only at the start, and does not support torch.compile. A kept view of a weight,
as in a state_dict(), is one update behind. For `deferred_gather`, mergewise.defer_updates() works under a stock DDP.
"""

import copy
import json
import sys
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial, reduce
from pathlib import Path
from typing import Any, ClassVar

import torch
import torch.distributed as dist
import torchvision
from torch.utils._pytree import tree_leaves

MakeOptimizer = Callable[[list[torch.nn.Parameter]], torch.optim.Optimizer]
SEGMENT_ELEMENTS = 2**16
ONE_BACKWARD_PASS = (
    "each step takes one backward pass outside of no_sync(), which must reach every parameter once: "
    "freeze unused parameters"
)


def all_to_all(received: torch.Tensor, sent: torch.Tensor, group: Any) -> None:
    """Sends row r to rank r. Two segments are under way at a time, because with whole rows one direction of Gloo's
    connection holds back the other, and half an all-reduce takes as long as a whole one."""
    peers = [peer for peer in range(len(sent)) if peer != dist.get_rank()]
    earlier: list[Any] = []
    for begin in range(0, sent.shape[1] + SEGMENT_ELEMENTS, SEGMENT_ELEMENTS):
        part = slice(begin, begin + SEGMENT_ELEMENTS)
        started = [
            call(rows[peer, part], peer, group)
            for call, rows in ((dist.irecv, received), (dist.isend, sent))
            for peer in peers
            if begin < sent.shape[1]
        ]
        for transfer in earlier:
            transfer.wait()
        earlier = started


def checksum(gradient: torch.Tensor) -> str:
    """A tensor's version would miss a change through `.data` or by a GradScaler."""
    return f"{gradient._version} {gradient.sum().item()} {gradient.norm().item()}"


class Outdated(torch.nn.Parameter):
    """The class of a parameter whose update is due. Hooks on modules alone would miss a parameter that is used outside
    of its own module, as in nn.MultiheadAttention."""

    updates: ClassVar[dict[int, Callable[[], None]]] = {}

    @classmethod
    def update(cls, values: Iterable[object]) -> None:
        for value in values:
            if update := cls.updates.get(id(value)):
                update()

    @classmethod
    def __torch_function__(cls, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if getattr(function, "__self__", None) is not torch.Tensor.grad:  # zero_grad() need not wait.
            cls.update(tree_leaves((args, kwargs)))
        return torch.nn.Parameter.__torch_function__(function, types, args, kwargs or {})


class Bucket:
    def __init__(self, parameters: list[torch.nn.Parameter], halved: bool, make_optimizer: MakeOptimizer) -> None:
        self.halved, self.optimizer = halved, make_optimizer(parameters)
        sizes, ranks = [parameter.numel() for parameter in parameters], dist.get_world_size()
        dtype = reduce(torch.promote_types, (parameter.dtype for parameter in parameters))
        self.shards = torch.zeros(ranks, -(-sum(sizes) // ranks), dtype=dtype)
        self.own_shard = self.shards[dist.get_rank()]
        self.received = torch.zeros_like(self.shards) if halved else self.shards
        parts = self.shards.view(-1)[: sum(sizes)].split(sizes)
        self.views = {
            parameter: view.as_strided(parameter.shape, torch.empty_like(parameter).stride())
            for parameter, view in zip(parameters, parts, strict=True)
        }
        self.classes = {parameter: type(parameter) for parameter in parameters}
        self.checksums: dict[torch.nn.Parameter, str] = {}  # It has the gradients that were copied in this step.
        self.arrival: Future[None] = Future()
        self.settings: list[dict[str, Any]] = []

    def reduce(self, group: Any) -> None:
        if self.halved:
            all_to_all(self.received, self.shards, group)
            self.own_shard += self.received.sum(0)
        else:
            dist.all_reduce(self.shards, group=group)

    def note_settings(self) -> None:
        """A schedule changes the learning rate before the update runs, so the update needs the step's own."""
        self.settings = [
            {key: copy.deepcopy(value) for key, value in group.items() if key != "params"}
            for group in self.optimizer.param_groups
        ]

    def defer_update(self, scale: float) -> None:
        for parameter in self.views:
            parameter.grad, parameter.__class__ = None, Outdated
            Outdated.updates[id(parameter)] = partial(self._update, scale)

    def _update(self, scale: float) -> None:
        self.arrival.result()
        for parameter in self.views:
            del Outdated.updates[id(parameter)]
            parameter.__class__ = self.classes[parameter]
        groups = list(zip(self.optimizer.param_groups, self.settings, strict=True))
        newer = [{key: group[key] for key in noted if group[key] is not noted[key]} for group, noted in groups]
        for group, noted in groups:
            group.update(noted)
        with torch.inference_mode(False), torch.autocast("cpu", enabled=False):
            if scale != 1:
                self.shards *= scale
            for parameter, view in self.views.items():
                parameter.grad = view.to(parameter.dtype)
            self.optimizer.step()
        for (group, _), values in zip(groups, newer, strict=True):
            group.update(values)
        for parameter in self.views:
            parameter.grad = None
        self.checksums.clear()


class PlanFollower:
    """step() replaces clip_grad_norm_(), optimizer.step() and zero_grad(). no_sync() accumulates gradients as DDP's
    does. A schedule needs a scheduler for each of `optimizers`. Call finish() before you save an optimizer or exit."""

    def __init__(self, model: torch.nn.Module, plan: dict[str, Any], make_optimizer: MakeOptimizer) -> None:
        named = {name: parameter for name, parameter in model.named_parameters() if parameter.requires_grad}
        if any(parameter.device.type != "cpu" for parameter in model.parameters()):
            raise ValueError("this example trains only on CPUs: on GPUs, use DDP with mergewise.defer_updates()")
        if differing := named.keys() ^ set(plan["tensors"]):
            raise ValueError(
                f"the plan and the model differ in '{min(differing)}': freeze unused parameters with "
                "requires_grad_(False), or make the plan for this model"
            )
        for tensor in (*model.parameters(), *model.buffers()):
            dist.broadcast(packed := tensor.detach().contiguous(), 0)
            if not torch.equal(packed, tensor):
                tensor.detach().copy_(packed)
        # Where no order pays, the plan has no `sends`, and its buckets go in ready order.
        halved = {
            (send["begin"], send["end"]): send.get("collective") == "reduce_scatter"
            for send in plan.get("sends", [])
            if send.get("collective") != "all_gather" and not send.get("norm")
        } or dict.fromkeys(zip([0, *plan["groups"]], plan["groups"], strict=False), False)
        self.can_clip = list(halved) == sorted(halved)
        self.buckets = [
            Bucket([named[name] for name in plan["tensors"][begin:end]], halved[begin, end], make_optimizer)
            for begin, end in halved
        ]
        self.optimizers = [bucket.optimizer for bucket in self.buckets]
        self.sent, self.syncing = 0, True
        self.loop_calls_step: bool | None = None
        self.group = dist.new_group()  # The training's own collectives could else overtake a bucket on some ranks.
        self.link = ThreadPoolExecutor(max_workers=1)  # Gloo's own threads would send two buckets at once.
        for bucket in self.buckets:
            for parameter in bucket.views:
                parameter.register_post_accumulate_grad_hook(partial(self._on_gradient, bucket))
        for module in model.modules():
            module.register_forward_pre_hook(lambda called, _: self._before_use(called.parameters(recurse=False)))

    @contextmanager
    def no_sync(self) -> Iterator[None]:
        before, self.syncing = self.syncing, False
        try:
            yield
        finally:
            self.syncing = before

    def step(self, max_norm: float | None = None) -> float | None:
        """With `max_norm`, returns the global norm of the gradients before clipping."""
        if max_norm is not None and not self.can_clip:
            raise ValueError(
                "this plan updates some buckets before it sums others, so it cannot clip: plan with "
                "`--strategy deferred_gather`"
            )
        if self.sent < len(self.buckets) or self.loop_calls_step is False:
            raise RuntimeError(ONE_BACKWARD_PASS)
        self.loop_calls_step = True
        for bucket in self.buckets:
            bucket.note_settings()
        norm = None if max_norm is None else self._global_norm()
        self._end_step(1.0 if norm is None or max_norm is None else min(max_norm / (norm + 1e-6), 1.0))
        return norm

    def finish(self) -> None:
        self._before_use(parameter for bucket in self.buckets for parameter in bucket.views)

    def _on_gradient(self, bucket: Bucket, parameter: Any) -> None:
        if parameter in bucket.checksums:
            raise RuntimeError(ONE_BACKWARD_PASS)
        if not self.syncing:
            return
        torch.div(parameter.grad, dist.get_world_size(), out=bucket.views[parameter])
        bucket.checksums[parameter] = checksum(parameter.grad)
        while self.sent < len(self.buckets) and len((due := self.buckets[self.sent]).checksums) == len(due.views):
            due.arrival = self.link.submit(due.reduce, self.group)
            due.note_settings()
            self.sent += 1

    def _before_use(self, parameters: Iterable[torch.nn.Parameter]) -> None:
        if self.sent == len(self.buckets) and not self.loop_calls_step:
            self.loop_calls_step = False
            self._end_step(1.0)
        Outdated.update(parameters)

    def _global_norm(self) -> float:
        squares = torch.zeros(())
        for bucket in self.buckets:
            bucket.arrival.result()
            squares += bucket.own_shard.float().square().sum()
        dist.all_reduce(squares, group=self.group)
        return squares.sqrt().item()

    def _end_step(self, scale: float) -> None:
        sent = [(parameter.grad, noted) for bucket in self.buckets for parameter, noted in bucket.checksums.items()]
        # A loop without step() may have cleared all gradients for its next pass.
        if any(now is None or checksum(now) != noted for now, noted in sent) and (
            self.loop_calls_step or any(now is not None and now.any() for now, _ in sent)
        ):
            raise RuntimeError(
                "the gradients were changed or dropped after they were sent: clip them with "
                "step(max_norm), or use DDP with mergewise.defer_updates()"
            )
        for bucket in reversed(self.buckets):
            if bucket.halved:
                bucket.arrival = self.link.submit(
                    all_to_all, bucket.shards, bucket.own_shard.expand_as(bucket.shards), self.group
                )
            bucket.defer_update(scale)
        self.sent = 0


def main() -> None:
    dist.init_process_group("gloo")
    torch.manual_seed(dist.get_rank())
    model = torchvision.models.get_model(sys.argv[1])
    follower = PlanFollower(model, json.loads(Path(sys.argv[2]).read_text()), partial(torch.optim.SGD, lr=0.01))
    images, labels = torch.randn(4, 3, 64, 64), torch.randint(1000, (4,))
    for step in range(5):
        loss = torch.nn.functional.cross_entropy(model(images), labels)
        torch.autograd.backward(loss)
        follower.step(max_norm=float(sys.argv[3]) if len(sys.argv) > 3 else None)
        if dist.get_rank() == 0:
            print(f"step {step}: loss {loss.item():.3f}")
    follower.finish()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
