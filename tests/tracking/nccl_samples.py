# SPDX-License-Identifier: Apache-2.0
"""Generates logs in the layout of nccl-tests 2.17, with made-up hosts and times."""

SIZES = (4096, 4 << 20)
SIDE = "     time   algbw   busbw  #wrong"
UNITS = "     (us)  (GB/s)  (GB/s)        "
END = "# Out of bounds values : 0 OK\n# Avg bus bandwidth    : 13.2 \n#\n"
FAILURE = "n02: Test NCCL failure all_reduce.cu:44 'unhandled system error'"


def head(test="all_reduce", ranks=4, per_host=2, gpu="NVIDIA H100 80GB HBM3", groups=1, named=True, pid=4100):
    name = (
        f"# nccl-tests version 2.17.8 nccl-headers=22703 nccl-library=22703\n# Collective test starting: {test}_perf\n"
    )
    return (
        name * named + "# nThread 1 nGpus 1 minBytes 4096 maxBytes 4194304 step: 1024(factor) warmup iters: 5 "
        "iters: 20 agg iters: 1 validation: 1 graph: 0\n#\n# Using devices\n"
        + "".join(
            f"#  Rank {rank:2} Group {rank % groups:2} Pid {pid + rank:6} on n{1 + rank // per_host:02} "
            f"device {rank % per_host:2} [0000:10:00] {gpu}\n"
            for rank in range(ranks)
        )
    )


def columns():
    return (
        "#\n#                     out-of-place                       in-place\n"
        f"#       size         count      type   redop    root{SIDE * 2}\n"
        f"#        (B)    (elements)  {UNITS * 2}\n"
    )


def time_of(size, factor=1):
    return factor * (20 + size / 40960)


def pieces(size, us, test="all_reduce", ranks=4, kind="float"):
    """A row, as the three pieces in which it is printed."""
    parted = test in ("all_gather", "reduce_scatter", "alltoall", "gather", "scatter", "hypercube")
    count = size // {"float": 4, "f8e4m3": 1}[kind] // (ranks if parted else 1)
    redop = "sum" if "reduce" in test or test == "sendrecv" else "" if test == "hypercube" else "none"
    root = 0 if test in ("reduce", "broadcast", "gather", "scatter") else -1
    bus = 2 * (ranks - 1) / ranks if test == "all_reduce" else (ranks - 1) / ranks if parted else 1
    side = f"  {us:7.2f}  {size / us / 1e3:6.2f}  {bus * size / us / 1e3:6.2f}  "
    return [
        f"{size:12}  {count:12}  {kind:>8}  {redop:>6}  {root:6}",
        side + "     0",
        side + ("   N/A" if test in ("alltoall", "sendrecv") else "     0"),
    ]


def rows(factor=1, between="", sizes=SIZES, **keys):
    return "".join(between.join(pieces(size, time_of(size, factor), **keys)) + "\n" for size in sizes)


def log(factor=1, test="all_reduce", ranks=4, between="", kind="float", sizes=SIZES, **keys):
    return head(test, ranks, **keys) + columns() + rows(factor, between, sizes, test=test, ranks=ranks, kind=kind) + END
