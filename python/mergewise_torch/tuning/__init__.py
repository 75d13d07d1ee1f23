# SPDX-License-Identifier: Apache-2.0
"""Implements the search of tune(), which runs inside the first steps of a training run, under any framework.

    driver.py             runs the search between steps, and ends it in the same way on all ranks
    step_hooks.py         times each step, and gives it the user's reducer or the spare one
    search.py             measures, plans and tries candidates, in this order
    trial.py              interleaves baseline and candidate steps, and decides when to stop
    compressed.py         extends the search with a compressor
    compression_costs.py  measures the compressor and its exchange

The parts that find_buckets() also uses are in mergewise_torch.search.
"""
