# SPDX-License-Identifier: Apache-2.0
"""The parts of the bucket search that both find_buckets() and tune() use.

A search has these stages:

    model_info.py  collects the trained parameters and DDP's arguments
    readiness.py   measures when each gradient is ready, with a clock from clocks.py
    costs.py       measures the all-reduce on the job's process group
    planner.py     asks the mergewise binary for bucket plans, which become the candidates of candidate.py
    speedup.py     compares the measured step times of a candidate with those of the baseline
    result.py      chooses the buckets and writes the summary for the user

The baseline is the user's current bucket setting. A cap is the size limit of a bucket, like DDP's bucket_cap_mb.
memory.py estimates how much memory is free.
"""
