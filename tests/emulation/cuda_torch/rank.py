# SPDX-License-Identifier: Apache-2.0
"""One rank of a case, in a process of its own."""

import faulthandler
import importlib
import os
import sys
import traceback
from datetime import timedelta

import gpus
import torch
import torch.distributed as dist

LEFT_OUT = 77
# A rank that hangs shows where, before the process group's timeout ends it.
SECONDS = 100


class LeftOutError(Exception):
    """The machine cannot run this case."""


class Rank:
    def __init__(self, index, size, directory):
        self.index, self.size = index, size
        self.directory = directory
        self.gpu_count = torch.cuda.device_count()
        # The first rank does not get the first GPU, which code that forgets the device would use.
        self.gpu = torch.device("cuda", (-1 - index) % self.gpu_count)
        # As under torchrun. Newer NCCL groups take their device from it.
        os.environ["LOCAL_RANK"] = str(self.gpu.index)
        self.store = dist.FileStore(f"{directory}/store", size)

    def join(self, backend="nccl", set_device=True, **options):
        """NCCL refuses two ranks on one GPU, where Gloo takes its place."""
        if set_device:
            torch.cuda.set_device(self.gpu)
        dist.init_process_group(
            backend if self.gpu_count >= self.size else "gloo",
            store=self.store,
            rank=self.index,
            world_size=self.size,
            timeout=timedelta(seconds=SECONDS + 10),
            **options,
        )

    def need_two_gpus(self):
        self.need_gpus(2)

    def need_gpus(self, count):
        if self.gpu_count < count:
            raise LeftOutError(f"needs {count} GPUs")

    def step(self, model):
        """Each rank has data of its own."""
        model(torch.full((4,), 1.0 + self.index, device=self.gpu)).square().sum().backward()

    def assert_same_on_all(self, name, value):
        """It needs no collective, so it also works after the process group was aborted."""
        self.store.set(f"{name}/{self.index}", repr(value))
        values = [self.store.get(f"{name}/{index}").decode() for index in range(self.size)]
        assert len(set(values)) == 1, values


def main(case, index, size, directory):
    faulthandler.enable()
    faulthandler.dump_traceback_later(SECONDS, exit=True)
    os.environ["MOCK_CUDA_DIRECTORY"] = directory
    module, _, name = case.partition(".")
    status = 0
    try:
        with gpus.operators():
            rank = Rank(index, size, directory)
            getattr(importlib.import_module(f"cases_{module}"), name)(rank)
            rank.assert_same_on_all("ended", True)
    except LeftOutError as reason:
        print(reason)
        status = LEFT_OUT
    except BaseException as error:
        traceback.print_exc()
        print(f"{case} failed: on rank {index}, {error!r}")
        status = 1
    sys.stdout.flush()
    sys.stderr.flush()
    # An orderly exit would wait for a process group that the case may have broken.
    os._exit(status)
