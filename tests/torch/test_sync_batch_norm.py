# SPDX-License-Identifier: Apache-2.0
"""The searches try no buckets whose all-reduce could pair up with that of a SyncBatchNorm."""

import pytest
from scenarios import scenarios_of

of = scenarios_of("train_sync_norm.py")
both_searches = pytest.mark.parametrize("call", ["tune", "find_buckets"])


@both_searches
@pytest.mark.parametrize("orders", ["different", "later"])
def test_the_buckets_stay_if_the_ready_orders_differ(call, orders):
    ranks = of(f"{call} {orders} sync")
    for rank in ranks:
        assert rank["called"]["weights"] == rank["plain"]["weights"] and rank["called"]["buckets"] == {}
    assert "SyncBatchNorm" in ranks[0]["called"]["text"]


@both_searches
@pytest.mark.parametrize("model", ["equal sync", "different local"])
def test_either_cause_alone_leaves_the_search_as_it_is(call, model):
    for rank in of(f"{call} {model}"):
        assert rank["called"]["weights"] == rank["plain"]["weights"] and rank["called"]["buckets"]
