# SPDX-License-Identifier: Apache-2.0
"""tune(), the wait for the model's DDP, and how the end of the search reaches the user."""

import atexit
import contextlib
import functools
import numbers
import os
import sys
import warnings
import weakref
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals
from mergewise_torch.buckets.contender import Arguments
from mergewise_torch.tuning import refusals
from mergewise_torch.tuning.driver import Driver
from mergewise_torch.tuning.lookout import LOOKOUT, existing_wrappers
from mergewise_torch.tuning.meeting import reason_of
from mergewise_torch.tuning.search import Outcome, Settings

# Those that `mergewise plan --export ddp` takes. Only the first rank has the program, and all must raise alike.
STRATEGIES = ("wfbp", "single", "ddp", "mg_wfbp", "omgs", "mergecomp", "tuned", "optimal",
              "megatron", "deepspeed", "xla", "saturation")


@dataclass
class Tuning:
    """The result of tune(), filled in when the search ends. It is plain data, so a model that holds it can be saved."""

    done: bool = False
    text: str = ""  # the paragraph that the first rank printed
    buckets: Arguments = field(default_factory=dict)  # arguments for DistributedDataParallel; empty for "leave it"


def tune(model: Any, steps: int = 100, strategy: str | None = None) -> Tuning:
    """Finds the fastest buckets for the DistributedDataParallel that trains this model, and trains on with them.

        tuning = mergewise_torch.tune(model)

    Call it on all ranks, anywhere before the training, with the bare module or its DDP. The search runs inside at most
    `steps` optimizer steps, and the first rank prints one paragraph at its end. With a `strategy`, such as "mg_wfbp",
    the training gets that strategy's plan, whether it is faster or not.

    Only wrong arguments raise. If anything else fails, the training goes on with its own buckets and one warning.
    """
    if not isinstance(model, torch.nn.Module):
        raise TypeError(f"tune: model is a {type(model).__name__}, expected a torch.nn.Module")
    if isinstance(steps, bool) or not isinstance(steps, numbers.Integral):
        raise TypeError(f"tune: steps is {steps!r}, expected a whole number of optimizer steps, such as 100")
    if steps < 1:
        raise ValueError(f"tune: steps is {steps}, expected a positive number of optimizer steps, such as 100")
    name = strategy.strip().lower().replace("-", "_") if isinstance(strategy, str) else strategy
    if name is not None and not (isinstance(name, str) and name in STRATEGIES):
        raise (ValueError if isinstance(name, str) else TypeError)(
            f"tune: strategy is {strategy!r}, expected None or one whose plan DDP can send: {', '.join(STRATEGIES)}")
    for session in list(LOOKOUT.for_wrappers):
        if isinstance(session, _Session) and session.concerns(model):
            return session.tuning  # A hook of a framework may call this more than once.
    session = _Session(model, Settings(int(steps), name))
    session.begin(model)
    return session.tuning


def _never_raising(method: Callable[..., None]) -> Callable[..., None]:
    @functools.wraps(method)
    def guarded(session: "_Session", *arguments: Any) -> None:
        try:
            if not session.tuning.done:
                method(session, *arguments)
        except Exception as error:
            session.failed(reason_of(error, _rank()), _rank() == 0)

    return guarded


class _Session:
    """One call of tune(). It keeps neither the model nor a DDP alive."""

    def __init__(self, model: Any, settings: Settings) -> None:
        self.tuning = Tuning()
        self._settings = settings
        self._model = weakref.ref(model)
        self._unhook: weakref.WeakKeyDictionary[Any, Callable[[], None]] = weakref.WeakKeyDictionary()
        self._ddp: Callable[[], Any] = lambda: None
        self._driver: Driver | None = None
        self._steps_made = 0
        self._has_scanned_again = False
        self._speaks_at_exit = _rank() == 0

    @_never_raising
    def begin(self, model: Any) -> None:
        if reason := refusals.of_pytorch() or next(filter(None, map(refusals.of_wrapper, model.modules())), ""):
            return self.declined(reason, _rank() == 0)
        if internals.has_compiled_part(model):
            return self.declined(refusals.COMPILED, _rank() == 0)
        if isinstance(model, DistributedDataParallel):
            self._model = weakref.ref(model.module)
        atexit.register(self._at_exit)
        LOOKOUT.for_wrappers.append(self)
        LOOKOUT.for_steps.append(self)
        LOOKOUT.update()
        if isinstance(model, DistributedDataParallel):
            self.on_wrap(model, model.module)
        self._scan()

    def concerns(self, module: Any) -> bool:
        model = self._model()
        if model is None:
            return False
        ours = {id(parameter) for parameter in model.parameters()}
        return any(part is model for part in module.modules()) or any(id(p) in ours for p in module.parameters())

    def _scan(self) -> None:
        for parent, child in existing_wrappers():
            self.on_wrap(parent, child)

    @_never_raising
    def on_wrap(self, parent: Any, child: Any) -> None:
        is_ddp = isinstance(parent, DistributedDataParallel)
        compiles = type(parent).__name__ == "OptimizedModule" and isinstance(child, DistributedDataParallel)
        reason = refusals.COMPILED if compiles else refusals.of_wrapper(parent)
        if not (is_ddp or reason) or not self.concerns(child):
            return
        if reason:
            self._drop_driver()
            self.declined(reason, _rank() == 0)
        elif parent not in self._unhook:
            self._drop_driver()  # A framework wraps the model anew, after it has run out of memory for example.
            self._speaks_at_exit = _rank() == 0
            self._unhook[parent] = internals.hook_forward(parent, torch.compiler.disable(self._before_forward))
            if self in LOOKOUT.for_steps:
                LOOKOUT.for_steps.remove(self)
                LOOKOUT.update()

    @_never_raising
    def on_optimizer_step(self, optimizer: Any) -> None:
        """It is called only for as long as no DDP has been seen."""
        model = self._model()
        if model is None:
            return self._end("The model was deleted before it was trained.")
        if not self._has_scanned_again:
            self._has_scanned_again = True
            self._scan()  # DeepSpeed wraps a model without registering it.
        if self.tuning.done or self._unhook:
            return
        ours = {id(parameter) for parameter in model.parameters()}
        if reason := next(filter(None, map(refusals.of_wrapper, model.modules())), ""):
            self.declined(reason, _rank() == 0)
        elif any(id(parameter) in ours for group in optimizer.param_groups for parameter in group["params"]):
            alone = not dist.is_initialized() or dist.get_world_size() == 1
            self.declined(refusals.SINGLE_RANK if alone else "the model is trained without DistributedDataParallel",
                          _rank() == 0)

    @_never_raising
    def _before_forward(self, ddp: Any, _inputs: object) -> None:
        if not torch.is_grad_enabled():
            return
        if self._driver is None:
            self._ddp = weakref.ref(ddp)
            self._driver = Driver(Settings(self._settings.steps - self._steps_made, self._settings.strategy), self)
            self._on_death = weakref.finalize(ddp, self._drop_driver)
            self._on_death.atexit = False
        if ddp is self._ddp():
            self._driver.before_forward(ddp)

    def _drop_driver(self) -> None:
        driver, self._driver = self._driver, None
        if driver is not None:
            self._on_death.detach()
            self._steps_made += driver.steps_made
            driver.leave()

    def found(self, outcome: Outcome, speaks: bool) -> None:
        self.tuning.buckets = outcome.buckets
        self._end(outcome.text)
        if speaks:
            _say(outcome.text, sys.stdout)

    def declined(self, reason: str, speaks: bool) -> None:
        self._end(f"tune leaves this training as it is: {reason}.")
        if speaks:
            _say(self.tuning.text, sys.stdout)

    def failed(self, reason: str, speaks: bool) -> None:
        self._end(f"tune gave up, and the training goes on with its own buckets: {reason}.")
        if speaks:
            try:
                warnings.warn(f"mergewise: {self.tuning.text}", RuntimeWarning, stacklevel=1)
            except Exception:  # The user has turned warnings into errors.
                _say(self.tuning.text, sys.stderr)

    def _end(self, text: str) -> None:
        self.tuning.done, self.tuning.text = True, text
        atexit.unregister(self._at_exit)
        for observers in (LOOKOUT.for_wrappers, LOOKOUT.for_steps):
            if self in observers:
                observers.remove(self)
        for undo in (self._drop_driver, *self._unhook.values(), LOOKOUT.update):
            with contextlib.suppress(Exception):
                undo()
        self._unhook.clear()

    def _at_exit(self) -> None:
        self._drop_driver()
        if self._speaks_at_exit:
            _say(f"tune left the buckets as they were: the process ended after {self._steps_made} steps of this model "
                 f"under DistributedDataParallel, and the search may take {self._settings.steps}.", sys.stdout)


def _rank() -> int:
    """Before there is a process group, the launcher's variables tell."""
    if dist.is_available() and dist.is_initialized():
        return int(dist.get_rank())
    named = (os.environ.get(name, "") for name in ("RANK", "SLURM_PROCID", "OMPI_COMM_WORLD_RANK", "LOCAL_RANK"))
    return next((int(value) for value in named if value.isdecimal()), 0)


def _say(text: str, stream: Any) -> None:
    with contextlib.suppress(Exception):  # A closed or full output is no reason to end a training.
        print(f"mergewise: {text}", file=stream, flush=True)
