# SPDX-License-Identifier: Apache-2.0
"""Cases for forked_ranks.py: int8 and int4 without the C library, and in installations that differ."""

import contextlib
import itertools
import os
from unittest import mock

import torch.distributed as dist
from compression_models import Dictated, assert_equal, drawn, hooked, means, our_warnings, raises
from forked_ranks import on_ranks
from mergewise_torch import CompressionError, compress_gradients
from mergewise_torch.compressing import settings_of
from mergewise_torch.kernels import library
from quantized_support import reference
from torch.nn.parallel import DistributedDataParallel

SHAPES = [(33, 31), (7,), (1100,)]
NAMES = ["seed", "Seed", "topology", "TOPOLOGY", "memory", "density", "seeds", ""]
VALUES = [
    "run",
    "RUN",
    "auto",
    "Flat",
    "hierarchical",
    "none",
    "residual",
    "",
    "0",
    "-0",
    "007",
    "-1",
    "+1",
    "1.0",
    "1.",
    ".5",
    "1.5",
    "1e6",
    "1E+3",
    "1e",
    "1e-3",
    "1e400",
    "1_000",
    "0x10",
    "1k",
    "inf",
    "nan",
    "\u0661",
    "=",
    str(2**53 + 1),
    str(9 * 10**18),
    str(9 * 10**18 + 1),
    str(2**63),
    "9e18",
    "9.1e18",
    "1 2",
]


@contextlib.contextmanager
def _without_the_library():
    library.load.cache_clear()
    with mock.patch.dict(os.environ, MERGEWISE_LIBRARIES=os.getcwd()):
        yield


def _parsed(text):
    try:
        return settings_of(text)
    except ValueError as error:
        return str(error).partition("'")[0]


@on_ranks(1)
def the_plain_parser_accepts_and_completes_what_the_library_does():
    options = [f",{name}={value}" for name, value in itertools.product(NAMES, VALUES)]
    options += ["", ",", ",seed", ",topology=flat,seed=3", " , seed = 3 ", ",seed=1,Seed=2", ",seed=x,Seed=2"]
    texts = [compressor + option for compressor in ("int8", "int4", "none") for option in options]
    expected = list(map(_parsed, texts))
    assert sum(not isinstance(one, str) for one in expected) > 50
    with _without_the_library():
        assert [(text, one) for text, one in zip(texts, expected, strict=True) if _parsed(text) != one] == []
        for other in ("topk", "int7"):
            with raises(CompressionError, "only 'int8' and 'int4' work without the C library.*pip install"):
                settings_of(other)


@on_ranks(2)
def a_rank_without_the_library_gets_the_same_bits_and_one_notice():
    with _without_the_library() if dist.get_rank() == 1 else contextlib.nullcontext(), our_warnings() as warned:
        ddp, _ = hooked(Dictated(SHAPES), "int8")
        found = [means(ddp, drawn(ddp.module, step)) for step in range(3)]
    assert ["pip install" in text for text in warned] == [True] * dist.get_rank()
    assert_equal(found[2], reference(ddp.module, 2))


@on_ranks(2)
def with_tune_or_compress_gradients_only_the_first_rank_gives_the_notice():
    with _without_the_library(), our_warnings() as warned:
        ddp = DistributedDataParallel(Dictated(SHAPES))
        tuning = compress_gradients(ddp, "int4")
        for step in range(3):
            assert_equal(means(ddp, drawn(ddp.module, step)), reference(ddp.module, step, bits=4))
        compress_gradients(ddp, "none")
        means(ddp, drawn(ddp.module, 3))
    assert (tuning.steps, tuning.lossy_steps) == (4, 3)
    assert ["pip install" in text for text in warned] == [True] * (dist.get_rank() == 0)


@on_ranks(2)
def ranks_with_other_levels_send_no_quantized_block():
    library.load("cpu")
    with mock.patch.object(library, "INTERFACE", library.INTERFACE + dist.get_rank()):
        ddp, state = hooked(Dictated(SHAPES), "int8")
        with raises((CompressionError, RuntimeError), "version of the kernels.*the same release"):
            means(ddp, drawn(ddp.module, 0))
    assert state.bytes_sent == 0


@on_ranks(2)
def tune_and_compress_gradients_stay_dense_between_ranks_with_other_levels():
    library.load("cpu")
    with mock.patch.object(library, "INTERFACE", library.INTERFACE + dist.get_rank()), our_warnings() as warned:
        ddp = DistributedDataParallel(Dictated(SHAPES))
        tuning = compress_gradients(ddp, "int8")
        means(ddp, drawn(ddp.module, 0))
    assert not tuning.compressed and ["release" in text for text in warned] == [True] * (dist.get_rank() == 0)
