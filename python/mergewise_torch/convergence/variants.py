# SPDX-License-Identifier: Apache-2.0
"""Lists the variants that the experiment compares. A variant is a way to average gradients, such as a compressor."""

from dataclasses import dataclass

OPTIMIZERS = {"adamw": "AdamW", "sgd": "SGD"}
POWER_RANK = 2
POWER_START = 2  # PyTorch's PowerSGD hook needs at least this many dense steps first.


@dataclass(frozen=True)
class Variant:
    name: str
    compressor: str | None = None  # This is our hook's argument. Dense steps and PyTorch's hooks have none.
    apart: bool = False
    buckets: tuple[int, ...] = ()  # The number of tensors in each bucket, from the first layer on. Empty means one.

    @property
    def id(self) -> str:
        return (self.compressor or "").partition(",")[0]

    def spec(self, seed: int) -> str:
        """Returns the compressor with the run's seed, if it draws random numbers."""
        draws = self.id in ("int8", "int4", "dgc", "randk", "qsgd", "terngrad", "signsgd", "signum")
        return f"{self.compressor},seed={seed}" if draws else str(self.compressor)

    @property
    def bits(self) -> int:
        """The bits per element of int8 and int4, and 0 for the others.

        These two are meant to be switched on without tuning anything, so they get the dense learning rate.
        """
        return {"int8": 8, "int4": 4}.get(self.id, 0)

    @property
    def stored_name(self) -> str:
        """The name in stored runs. It keeps out those that were made with evenly spaced levels."""
        return f"{self.name}, power levels" if self.bits else self.name

    @property
    def is_optimizer(self) -> bool:
        """Whether the compressor replaces the optimizer's momentum."""
        return self.id in ("dgc", "signsgd", "signum")

    @property
    def votes(self) -> bool:
        """Whether each element of the result is 1 or -1."""
        return self.id in ("signsgd", "signum")

    @property
    def dense_steps(self) -> int:
        return POWER_START if self == POWER_SGD else 0


DENSE = Variant("dense")
FP16 = Variant("PyTorch fp16")
POWER_SGD = Variant(f"PyTorch PowerSGD rank {POWER_RANK}")
MERGED = Variant("topk 0.01 merged", "topk,density=0.01")
LAYER_WISE = Variant("topk 0.01 layer by layer", "topk,density=0.01", apart=True)
COMPACT = Variant("topk 0.01 compact", "topk,density=0.01,entries=compact")
INT8, INT4 = Variant("int8", "int8"), Variant("int4", "int4")

DEFAULT = [
    DENSE,
    FP16,
    POWER_SGD,
    INT8,
    INT4,
    MERGED,
    LAYER_WISE,
    COMPACT,
    Variant("onebit", "onebit"),
    Variant("qsgd", "qsgd"),
]
ALL = [
    *DEFAULT,
    *(Variant(f"topk {density} merged", f"topk,density={density}") for density in (0.1, 0.001)),
    *(Variant(f"{name} 0.01", f"{name},density=0.01") for name in ("dgc", "randk")),
    *(Variant(name, name) for name in ("ef_signsgd", "terngrad", "signsgd", "signum", "fp16", "bf16")),
]
