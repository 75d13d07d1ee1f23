# SPDX-License-Identifier: Apache-2.0
"""Tests that variants of one strategy have distinct names everywhere on a page."""

import pytest
import sample_results
import sample_simulation
from matplotlib.text import Text
from mergewise_report import compression, fields, metrics, page, simulation_words
from mergewise_report.figures import bars, canvas, labels, prediction, samples, timeline


def vary(document, strategy, options):
    document["cases"] = [{**document["cases"][1], "strategy": strategy, "options": own} for own in options]
    return document


@pytest.mark.parametrize(
    ("caps", "texts"), [((2**20, 2**21), ("1MiB", "2MiB")), ((1000000, 1000001), ("1000000", "1000001"))]
)
def test_a_name_has_the_options_that_differ_as_exactly_as_it_takes(read, document, caps, texts):
    cases = read(vary(document, "ddp", [{"cap_bytes": cap, "unit": "tensor"} for cap in caps])).cases
    assert metrics.display_names(cases) == [f"ddp cap_bytes={text}" for text in texts]


@pytest.mark.parametrize("module", [bars, labels, prediction, samples, timeline])
def test_a_figure_spells_out_the_names_that_it_has_no_room_for(read, document, module):
    files = [f"experiments/of/december/{which}/recommend/plan.json" for which in "ab"]
    (section,) = metrics.sections(read(vary(document, "plan", [{"file": file} for file in files])))
    texts = [text.get_text() for text in module.draw(section.timed, canvas.NARROW).findobj(Text)]
    for number, file in enumerate(files, 1):
        assert f"plan [{number}]" in texts
        assert f"plan[{number}]:planfile={file}" in "".join(texts).replace(" ", "")


def test_values_alone_name_a_row_where_they_fit():
    names = ["dear cap_bytes=25MiB", "dear cap_bytes=1MiB", "wfbp"]
    assert canvas.gutter(names, 13)[1] == ["dear 25MiB", "dear 1MiB", "wfbp"]


def test_every_variant_has_its_bar_and_name_among_compressors(read):
    document = sample_results.compressed()
    for case in document["cases"]:
        case.update(options={"file": case["strategy"]}, strategy="plan")
    view, field = page.run_view(read(document), "r1"), metrics.sections(read(document))
    assert len({row.name for row in view.compressors[0][1].renditions.data}) == len(document["cases"])
    assert "plan file=" in view.headline.lead
    assert all("file=" in row.strategy for row in compression.cost_rows(field) + compression.wire_rows(field))


def test_a_variant_keeps_its_name_where_the_other_was_skipped(read):
    document = sample_simulation.make_simulation(ranks=(2, 4), strategies=("wfbp", "single"))
    for case in document["cases"]:
        case.update(options={"file": case["strategy"]}, strategy="plan")
    document["cases"][0]["status"] = "skipped"
    result = read(document)
    assert set(fields.fields(result)[0].strategies) == {"plan file=wfbp", "plan file=single"}
    assert simulation_words.skipped(result)[0][1] == "plan file=wfbp"


def test_rankings_of_one_cluster_at_two_bandwidths_have_two_titles(read):
    document = sample_simulation.make_simulation(places=(("lab", 1.0), ("lab", 10.0)), ranks=(2,), strategies=("ddp",))
    assert len({section.title for section in metrics.sections(read(document))}) == 2
