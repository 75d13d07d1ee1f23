# SPDX-License-Identifier: Apache-2.0
"""Cases for train_compressed.py: what compression() and Codec reject, and the warning."""

import gc
import os
import warnings
from unittest import mock

import torch
import torch.distributed as dist
from compression_models import Dictated, drawn, means, raises
from mergewise_torch import CompressionError, compression
from mergewise_torch.compressing import Codec, settings_of
from mergewise_torch.kernels import library
from torch.nn.parallel import DistributedDataParallel


def wrong_arguments_raise_at_the_call():
    model = Dictated()
    scaler = mock.Mock(is_enabled=lambda: True)
    for spec, options, error, message in [
        ("top_k", {}, ValueError, "top_k.*topk.*terngrad"),
        ("topk", {"densty": 0.1}, ValueError, "densty.*density.*memory"),
        ("topk", {"density": 2}, ValueError, "density"),
        ("topk", {"density": None}, ValueError, "density"),
        ("topk", {"density": float("nan")}, ValueError, "density"),
        ("topk", {"density": "0.1,memory=none"}, ValueError, "density"),
        ("topk,density=0.1", {"density": 0.2}, ValueError, "given twice"),
        ("topk", {"entries": True}, ValueError, "entries.*plain.*compact"),
        ("topk,0.1", {}, ValueError, "name=value"),
        (None, {}, TypeError, "expected text"),
        ("topk", {"start": -1}, ValueError, "start is -1"),
        ("topk", {"start": 0.5}, TypeError, "whole number"),
        ("topk", {"apart": "no"}, TypeError, "True or False"),
        ("topk", {"scaler": 1024}, TypeError, "GradScaler"),
        ("topk", {"process_group": "gloo"}, TypeError, "process group"),
        ("signsgd", {}, ValueError, "is an optimizer.*as_optimizer=True"),
        ("signum", {}, ValueError, "is an optimizer.*as_optimizer=True"),
        ("signum", {"as_optimizer": True, "scaler": scaler}, ValueError, "without a scaler"),
    ]:
        with raises(error, message):
            compression(model, spec, **options)
    with raises(CompressionError, "device of type 'meta'"):
        compression(Dictated().to("meta"), "topk")
    assert not any(parameter._backward_hooks for parameter in model.parameters())
    assert settings_of(" topk, density = 1e-2 ").complete == settings_of("topk", density=0.01).complete


def a_state_takes_its_hooks_along():
    model = Dictated()
    made = compression(model, "topk")
    assert model.p0._backward_hooks
    del made
    gc.collect()
    assert not model.p0._backward_hooks


def the_hook_of_another_model_is_rejected():
    ddp = DistributedDataParallel(Dictated())
    ddp.register_comm_hook(*compression(Dictated(), "topk"))
    with raises((ValueError, RuntimeError), "model that this DDP wraps"):
        means(ddp, drawn(ddp.module, 0))


def it_warns_from_the_ranks_on_where_fp16_is_no_larger():
    model = Dictated([(1000, 1000)])
    for spec, first in [
        ("qsgd", 4),
        ("terngrad", 16),
        ("onebit", 32),
        ("topk,density=0.01", 50),
        ("topk,density=0.01,entries=compact", 100),
        ("dgc,density=0.01,warm_up=9", 50),
        ("randk,density=0.5", 2),
        ("fp16", None),
    ]:
        for ranks in (first - 1, first) if first else (64,):
            with (
                mock.patch.object(dist, "get_world_size", return_value=ranks),
                warnings.catch_warnings(record=True) as caught,
            ):
                warnings.simplefilter("always")
                compression(model, spec)
            assert ["of fp16" in str(warning.message) for warning in caught] == [True] * (ranks == first), (spec, ranks)


def no_pointer_is_passed_unchecked():
    codec = Codec("topk,density=0.1", [(10, 10)], 2)
    good = {
        "gradient": torch.ones(100),
        "memory": codec.new_memory(),
        "message": codec.new_message(),
        "rank": 0,
        "iteration": 0,
    }
    codec.compress(**good)
    size = codec.message_bytes()
    for wrong in [
        {"gradient": torch.ones(99)},
        {"gradient": torch.ones(100).double()},
        {"gradient": torch.ones(200)[::2]},
        {"gradient": torch.ones(100, device="meta")},
        {"gradient": torch.ones(100).to_sparse()},
        {"memory": torch.zeros(0)},
        {"rank": 2},
        {"iteration": -1},
        {"message": torch.zeros(size + 1, dtype=torch.uint8)[1:]},
    ]:
        with raises(ValueError, "expected|aligned"):
            codec.compress(**{**good, **wrong})
    with raises(ValueError, f"expected {2 * size} of torch.uint8"):
        codec.decompress(good["message"], torch.empty(100), iteration=0)


def state_floats_keeps_its_earlier_name():
    assert [Codec(spec, [(9,)], 2).state_floats for spec in ("fp16", "topk", "dgc")] == [0, 1, 2]


def the_cuda_library_loads_without_a_driver_and_says_what_it_needs():
    if not library.find("cpu").with_name(library.FILES["cuda"]).exists():
        with raises(CompressionError, "built where there is nvcc"):
            library.load("cuda")
    elif not os.path.exists("/proc/driver/nvidia"):
        with raises(CompressionError, "need an NVIDIA driver for CUDA"):
            library.load("cuda").mw_check_device(0)
    else:
        assert Codec("topk", [(1000,)], 2, device="cuda:0").message_bytes() == 16


def a_missing_library_is_named():
    with (
        mock.patch.dict(os.environ, MERGEWISE_LIBRARIES=os.path.dirname(__file__)),
        raises(CompressionError, "libmergewise_compress.so.*compile it with `pip install"),
    ):
        library.find("cpu")
