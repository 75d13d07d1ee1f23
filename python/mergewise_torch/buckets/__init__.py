# SPDX-License-Identifier: Apache-2.0
"""Implements find_buckets(), which searches for DDP's bucket sizes before training starts.

It measures the user's step, plans buckets, and times the best plans against the user's current setting. Start reading
at find.py, which calls the other modules in order. The parts that tune() also uses are in mergewise_torch.search.
"""
