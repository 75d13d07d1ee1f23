# SPDX-License-Identifier: Apache-2.0
import copy
import dataclasses
import re

import pytest
import sample_results

from mergewise_report import compression, metrics, page
from mergewise_report.units import DASH


@pytest.fixture
def result(read):
    return read(sample_results.compressed())


@pytest.fixture
def field(result):
    return metrics.sections(result)


def _compression(field, compressor, strategy):
    return next(row.case.compression for section in field for row in section.rows
                if (row.case.compressor, row.case.strategy) == (compressor, strategy))


def test_break_even_is_where_bytes_saved_take_as_long_as_compressing(field):
    found = _compression(field, "fp16", "single")
    gbps = compression.break_even(found)
    saved_ns = 8 * (found.dense_sent_bytes - found.planned_sent_bytes) / gbps
    assert saved_ns == pytest.approx(found.planned_compress_ns + found.planned_decompress_ns)


def test_the_hierarchical_exchange_shows_what_leaves_a_host_and_no_break_even(read):
    document = sample_results.compressed()
    for case in document["cases"]:
        if case["compressor"] == "fp16":
            case.update(compressor="int8", topology="hierarchical")
            case["compression"].update(host_sent_bytes=1000, nans=None, infinities=None)
    field = metrics.sections(read(document))
    (wire, *_), (cost, *_) = compression.wire_rows(field), compression.cost_rows(field)
    assert wire.sent.endswith("leave a host)") and wire.odd == cost.even == cost.spent == DASH


def test_break_even_counts_gathered_copies(field):
    """A topk message at 64 ranks: 63 of them pass by, against about two dense gradients."""
    found = _compression(field, "topk density=0.01", "single")
    many = dataclasses.replace(
        found, dense_sent_bytes=2 * 63 / 64 * found.dense_bytes, planned_sent_bytes=63 * found.planned_bytes
    )
    assert compression.break_even(many) < compression.break_even(found)
    more = dataclasses.replace(many, planned_sent_bytes=101 * found.planned_bytes)
    assert compression.break_even(more) is None, "no bytes are saved"


def test_gathering_breaks_even_at_two_dense_messages_by_one_compressed(field):
    found = _compression(field, "topk density=0.01", "single")
    assert compression.most_ranks(found, gathered=True) == pytest.approx(100, rel=1e-3)
    assert compression.most_ranks(found, gathered=False) is None


def test_what_takes_no_time_pays_on_any_network(field):
    free = dataclasses.replace(
        _compression(field, "fp16", "single"), planned_compress_ns=0, planned_decompress_ns=0
    )
    assert compression.break_even(free) == float("inf")


def test_failed_cases_have_no_bars(read):
    document = sample_results.compressed()
    for case in document["cases"]:
        if case["compressor"] == "signsgd":
            case.update(status="failed", verified=False, reason="wrong")
    one = metrics.sections(read(document))
    ((_, figure),) = page.run_view(read(document), "r1").compressors
    assert [row.case.compressor for row in figure.renditions.data] == 5 * ["none"] + 5 * ["fp16"] + 5 * ["topk density=0.01"]
    assert {row.compressor for row in compression.cost_rows(one)} == {"fp16", "topk density=0.01"}


def test_the_page_has_figure_costs_and_bytes(undrawn):
    made = undrawn(sample_results.compressed())
    for heading in ("With signsgd", "where it pays", "Bytes on the wire"):
        assert heading in made
    rows = re.findall(r"<th>topk density=0.01</th>", made)
    assert len(rows) == 4  # layer-wise and merged, of two tables


def test_votes_have_no_error(field):
    rows = [row for row in compression.cost_rows(field) if row.compressor == "signsgd"]
    assert {row.error for row in rows} == {"\u2013"}


def test_odd_elements_are_told(read):
    document = sample_results.compressed()
    case = next(c for c in document["cases"] if c["compressor"] == "fp16" and c["strategy"] == "wfbp")
    case["compression"].update(nans=3, infinities=1)
    one = metrics.sections(read(document))
    assert compression.wire_rows(one)[0].odd == "3 NaN and 1 infinite"


def test_names_are_escaped(page_of):
    document = copy.deepcopy(sample_results.compressed())
    for case in document["cases"]:
        if case["compressor"] == "fp16":
            case["compressor"] = "<b>evil"
    assert "<b>evil" not in page_of(document)
