# SPDX-License-Identifier: Apache-2.0
import pytest
import sample_results
from mergewise_report import metrics, slow_hosts
from mergewise_report.document import ResultError
from test_page import without_our_script


def section_of(result):
    return metrics.sections(result)[0]


def test_the_late_rank_is_the_shaded_row_of_the_case_with_most_groups(read, document):
    heat = slow_hosts.heat_map(section_of(read(sample_results.with_slow_hosts(document))))
    assert heat.strategy == "wfbp"
    assert [{shade for shade, _ in row.cells} for row in heat.rows] == [{""}] * 3 + [{"loss0", "loss1", "loss2"}]
    assert heat.rows[3].name == "3 on n3" and heat.rows[3].last.startswith("94")
    assert heat.rows[3].cells[0][1].startswith("buckets 0 to 2: ")


def test_of_many_ranks_the_latest_are_shown(read, document):
    heat = slow_hosts.heat_map(section_of(read(sample_results.with_slow_hosts(document, ranks=100))))
    assert (len(heat.rows), heat.ranks_left_out, heat.rows[-1].name) == (32, 68, "99 on n99")


def test_findings_are_said_once_and_host_names_stay_text(page_of, document):
    page = page_of(sample_results.with_slow_hosts(document, name='<script>"n'))
    assert page.count("Late rank:") == page.count("Slow link:") == 1
    assert "Which rank the others wait for" in page and "Links between neighbors: 4" in page
    assert "<script>" not in without_our_script(page) and "3 on &lt;script&gt;&#34;n3" in page


def test_a_result_without_them_has_neither_map_nor_table(quickstart_page):
    assert "Which rank the others wait for" not in quickstart_page and "Links between" not in quickstart_page


def test_a_row_of_another_length_is_refused_by_its_place(read, document):
    sample_results.with_slow_hosts(document)["cases"][0]["arrivals"]["late_ns"][2].pop()
    with pytest.raises(ResultError, match=r"cases\[0\].arrivals.late_ns\[2\] has \d+ numbers, expected"):
        read(document)
