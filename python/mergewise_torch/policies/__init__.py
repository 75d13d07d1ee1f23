# SPDX-License-Identifier: Apache-2.0
"""Implements the calls that attach something to a model. Each is a policy on the model's attachment.

always.py          is compress_gradients(), which compresses from the first step
search.py          is tune(), which attaches what the search of mergewise_torch.tuning finds
defer.py           is defer_updates(), which attaches the hook of mergewise_torch.deferring
without_search.py  is what the first and the third share
arguments.py       validates what they take
"""
