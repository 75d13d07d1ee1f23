# SPDX-License-Identifier: Apache-2.0
"""A report as a reader sees it: each width and colour scheme in a real browser.

MERGEWISE_SCREENSHOTS=DIR keeps the pictures. Without a browser the tests are skipped; in CI
(the variable CI is set) they fail, so that nobody believes they ran.
"""

import itertools
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from chromium import Browser, find
from needs import skip_or_fail
from sample_advice import CODE, advised
from test_rankings import case, document_of

ROOT = Path(__file__).parents[2]
SAMPLES = {
    "quickstart": "sample_results.py", "troubled": "sample_results.py", "compressors": "sample_results.py",
    "small": "sample_simulation.py", "compressed": "sample_simulation.py",
    "suite": "sample_simulation.py",
}  # fmt: skip
BOTTOM = "document.querySelector('{}:not(.unchosen *)').getBoundingClientRect().bottom"
ADVICE_AND_TIMELINE = (".lead", ".action", ".candidates", ".answer .wide svg")
HEADLINE_AND_RANKING = (".conditions", ".headline", ".ranking")
OPEN_FOLDS = "document.querySelectorAll('details').forEach(e => { e.open = true; })"
WIDTHS = (1280, 400)
SCHEMES = ("light", "dark")
PAGE_COLOURS = {"light": "rgb(246, 245, 242)", "dark": "rgb(18, 21, 25)"}


@pytest.fixture(scope="session")
def browser():
    path = find()
    if path is None:
        skip_or_fail("no Chromium on PATH (Debian: apt-get install chromium)")
    with Browser(path) as started:
        yield started


@pytest.fixture(scope="session")
def pages(tmp_path_factory):
    """The sample reports by name, made by the command as a user runs it."""
    folder = tmp_path_factory.mktemp("reports")
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "reports")}
    made = {}
    for name, program in SAMPLES.items():
        result, page = folder / f"{name}.json", folder / f"{name}.html"
        maker = ROOT / "reports/tests" / program
        subprocess.run([sys.executable, maker, name, "-o", result], check=True)
        result.write_text(json.dumps(advised(json.loads(result.read_text()))))
        command = [sys.executable, "-m", "mergewise_report", "html", result, "-o", page]
        subprocess.run(command, env=environment, check=True)
        made[name] = page
    return made


@pytest.fixture(
    params=[(s, w, c) for s in SAMPLES for w in WIDTHS for c in SCHEMES], ids=str, scope="module"
)
def opened(request, browser, pages):
    """A browser that shows one of the variants."""
    sample, width, scheme = request.param
    browser.open(pages[sample], width, scheme=scheme)
    # The checks apply to every setting, and not only to the one that is shown first.
    browser.evaluate("document.querySelectorAll('.unchosen').forEach(e => e.classList.remove('unchosen'))")
    browser.evaluate(OPEN_FOLDS)
    keep = os.environ.get("MERGEWISE_SCREENSHOTS")
    if keep:
        Path(keep).mkdir(parents=True, exist_ok=True)
        browser.screenshot(Path(keep) / f"{sample}-{width}-{scheme}.png")
    return browser, pages[sample], width, scheme


def test_the_variant_is_what_it_claims_to_be(opened):
    browser, _, width, scheme = opened
    assert browser.evaluate("window.innerWidth") == width
    assert browser.evaluate(f"matchMedia('(prefers-color-scheme: {scheme})').matches")
    background = browser.evaluate("getComputedStyle(document.body).backgroundColor")
    assert background == PAGE_COLOURS[scheme]


def test_nothing_overflows_sideways(opened):
    browser, _, width, _ = opened
    assert browser.evaluate("document.scrollingElement.scrollWidth") <= width
    outside = browser.evaluate(
        """[...document.querySelectorAll('main *')].filter(e => {
          const box = e.getBoundingClientRect();
          return box.width > 0 && box.right > innerWidth + 0.5 && !e.closest('.scroll, pre');
        }).map(e => e.tagName + ' ' + (e.textContent || '').slice(0, 40))"""
    )
    assert outside == []


def test_the_first_screen_has_the_gain_and_what_to_do(browser, pages):
    for name, page in pages.items():
        browser.open(page, 400)
        parts = (".headline", ".leads") if SAMPLES[name] == "sample_results.py" else (".lead", ".action", ".paste")
        assert max(browser.evaluate(BOTTOM.format(part)) for part in parts) <= 800, page.stem


def check_first_screen_and_height(browser: Browser, page: Path, parts: tuple[str, ...], most: int) -> None:
    browser.open(page, 1280, 900)
    for part in parts:
        assert 0 < browser.evaluate(BOTTOM.format(part)) <= 900, part
    assert browser.evaluate("document.scrollingElement.scrollHeight") <= most


def test_a_simulation_has_advice_and_timeline_on_the_first_screen(browser, pages):
    check_first_screen_and_height(browser, pages["small"], ADVICE_AND_TIMELINE, 4500)


@pytest.mark.parametrize("sample", ["quickstart", "troubled"])
def test_a_run_has_headline_and_ranking_on_the_first_screen(browser, pages, sample):
    check_first_screen_and_height(browser, pages[sample], HEADLINE_AND_RANKING, 3500)


def page_of_cases(cases: list[dict], directory: Path) -> Path:
    (directory / "result.json").write_text(json.dumps(advised(document_of(*cases))))
    subprocess.run([sys.executable, "-m", "mergewise_report", directory], cwd=ROOT / "reports", check=True)
    return directory / "report.html"


def test_so_has_a_run_of_the_size_of_the_demo_and_every_case_has_a_named_bar(browser, tmp_path):
    strategies = {"none": "priority deferred_gather megatron optimal tuned mg_wfbp ddp single wfbp",
                  "topk": "ddp omgs mergecomp wfbp", "int8": "ddp"}
    # The first two tie, which gives the headline its second line.
    cases = [case(name, 300 + 50 * max(number - 1, 0), 2, compressor=compressor, breakdown=None, prediction_error=None,
                  bound_ns=290e6, flags=["link_emulated"] + ["drift"] * (number == 8),
                  updates_by_bucket=name == "priority", options={"unit": "tensor"})
             for compressor, names in strategies.items() for number, name in enumerate(names.split())]
    check_first_screen_and_height(browser, page_of_cases(cases, tmp_path), HEADLINE_AND_RANKING, 3500)
    rows = browser.evaluate("""[...document.querySelectorAll('.ranking tr:has(.bar i[style*=background])')].map(row =>
      [row.querySelector('.name').firstChild.textContent.trim(), row.querySelector('.bar i').offsetWidth > 20])""")
    assert len(rows) == 14 and ["priority", True] in rows and all(name and has_bar for name, has_bar in rows)


@pytest.mark.parametrize("models", [["a"], ["a", "b"]], ids=["ranking", "matrix"])
def test_a_phone_keeps_a_place_on_one_line_and_long_tags_in_their_cell(browser, tmp_path, models):
    cases = [case(f"rule{number}", 100 + 10 * min(number, 9), 1) for number in range(10)] + [
        case("horovod", 190, 1, tuned={"cycle_ns": 12500000, "threshold_bytes": 134217728}, updates_by_bucket=True),
        case("ddp", 300, 1)]
    page = page_of_cases([own | {"workload": own["workload"] | {"name": name}} for name in models for own in cases],
                         tmp_path)
    browser.open(page, 360)
    browser.evaluate(OPEN_FOLDS)
    lines = browser.evaluate("""[...document.querySelectorAll('.place')].filter(e => e.textContent == '=10').map(e => {
      const range = document.createRange(); range.selectNodeContents(e);
      return e.offsetWidth && [range.getClientRects().length, e.scrollWidth <= e.clientWidth]; }).filter(Boolean)""")
    assert lines and all(own == [1, True] for own in lines)
    assert browser.evaluate("""[...document.querySelectorAll('.tag')].filter(e => e.offsetWidth &&
      e.getBoundingClientRect().right > e.closest('th').getBoundingClientRect().right + 0.5).length""") == 0
    assert browser.evaluate("Math.max(...[...document.querySelectorAll('.matrix th')].map(e => e.offsetWidth), 0)") < 220


def test_so_has_a_run_of_the_size_of_standard_without_scrolling_sideways(browser, tmp_path):
    strategies = ("ddp", "wfbp", "single", "tuned", "horovod", "mg_wfbp", "optimal", "robust", "dear", "priority")
    cases = [case(name, 3000 + 170 * number * (1 if number % 2 else -1), 5, breakdown=None, prediction_error=None,
                  bound_ns=1e9, updates_by_bucket=number > 7, flags=["drift", "plan_sensitive"] * (number == 1))
             for _ in range(12) for number, name in enumerate(strategies)]
    jobs = [(model, ratio) for model in ("resnet50", "inception_v3", "densenet121", "bert_base at length 128")
            for ratio in (0.5, 1, 2)]
    for index, given in enumerate(cases):
        given["workload"] |= dict(zip(("name", "requested_comm_ratio"), jobs[index // 10]))
    check_first_screen_and_height(browser, page_of_cases(cases, tmp_path), (".conditions", ".opening .wide"), 4500)
    browser.evaluate(OPEN_FOLDS)
    assert browser.evaluate("(table => [table.tBodies[0].rows.length, table.tBodies[0].rows[0].cells.length, "
                            "table.offsetWidth <= table.parentNode.clientWidth])(document.querySelector('.matrix'))") == [
        11, 17, True]


@pytest.mark.parametrize("jobs", [2, 36])
@pytest.mark.parametrize("width", [1280, 360])
def test_no_texts_of_the_chart_of_several_jobs_overlap(browser, tmp_path, jobs, width):
    strategies = ("ddp", "tuned", "mg_wfbp", "wfbp", "a_strategy_of_my_own_with_a_long_name")
    cases = [case(name, 1200 + 900 * number * job, 5, breakdown=None, prediction_error=None)
             for job in range(jobs) for number, name in enumerate(strategies)]
    for index, given in enumerate(cases):
        given["workload"] |= {"name": f"a model with a rather long name, number {index // 10}",
                              "requested_comm_ratio": 1 + index // 5 % 2}
    browser.open(page_of_cases(cases, tmp_path), width)
    boxes = browser.evaluate("""[...document.querySelectorAll('.opening svg text')].map(e => e.getBoundingClientRect())
      .filter(box => box.width > 0).map(box => [box.left, box.right, box.top + 2, box.bottom - 2, +box.height.toFixed(2)])""")
    assert len(boxes) > 6 * jobs
    assert not [box for box in boxes if box[0] < 0 or box[1] > width or box[4] < 10]
    assert not [(a, b) for a, b in itertools.combinations(boxes, 2) if a[0] < b[1] and b[0] < a[1] and a[2] < b[3] and b[2] < a[3]]


def test_a_run_of_several_jobs_has_answer_curves_and_settings_on_the_first_screen(browser, tmp_path):
    program = os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise")
    subprocess.run([program, "simulate", "scaling", "--no-report", "-o", tmp_path], check=True, timeout=600)
    subprocess.run([sys.executable, "-m", "mergewise_report", tmp_path], cwd=ROOT / "reports", check=True)
    check_first_screen_and_height(browser, tmp_path / "report.html", (".first-answer", ".opening .wide", ".to-set"), 4500)
    names = browser.evaluate("[...document.querySelectorAll('.opening .wide text')].map(e => e.textContent)")
    assert {"MG-WFBP", "OMGS-SGD, topk", "MergeComp, topk", "DDP (tuned)", "DDP, bf16"} <= set(names)


def test_the_table_of_standard_with_real_layers_fits_1200_pixels(browser, tmp_path):
    program = os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise")
    subprocess.run([program, "simulate", "standard", "--no-report", "-o", tmp_path], check=True, timeout=600)
    document = json.loads((tmp_path / "result.json").read_text())
    for row in document["verdict"]["scores"][0]["rows"]:
        row.update(compute_slowdown=0.125, slowdown_proven=True)  # Only real layers have one.
    (tmp_path / "result.json").write_text(json.dumps(document))
    subprocess.run([sys.executable, "-m", "mergewise_report", tmp_path], cwd=ROOT / "reports", check=True)
    browser.open(tmp_path / "report.html", 1200)
    browser.evaluate(OPEN_FOLDS)
    text, width, room = browser.evaluate(
        "(table => [table.innerText, table.offsetWidth, table.parentNode.clientWidth])(document.querySelector('.matrix'))")
    assert "(compute" in text and width <= room


def test_a_row_for_every_compressor_leaves_the_timeline_on_the_first_screen(browser, pages, tmp_path):
    document = json.loads(pages["small"].with_suffix(".json").read_text())
    document = advised(document | {"cases": document["cases"][:10]})
    document["advice"]["settings"][0]["rows"] *= 4
    (tmp_path / "result.json").write_text(json.dumps(document))
    subprocess.run([sys.executable, "-m", "mergewise_report", "html", "result.json", "-o", "page.html"], cwd=tmp_path,
                   env={**os.environ, "PYTHONPATH": str(ROOT / "reports")}, check=True)
    check_first_screen_and_height(browser, tmp_path / "page.html", (".action", ".answer .wide svg"), 3500)


@pytest.mark.parametrize(("words", "parts", "most"), [
    ("simulate --model bert_base --batch 1 --cluster ethernet_10g --ranks 8", ADVICE_AND_TIMELINE, 3500),
    pytest.param("run demo", HEADLINE_AND_RANKING, 3500, marks=pytest.mark.nightly),
    pytest.param("simulate suite", ADVICE_AND_TIMELINE, 6000, marks=pytest.mark.nightly),
    pytest.param("simulate break_even", (".overall", ".map"), 6000, marks=pytest.mark.nightly)])
def test_so_they_are_for_the_results_of_the_binary(browser, tmp_path, words, parts, most):
    program = os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise")
    subprocess.run([program, *words.split(), "--no-report", "-o", tmp_path], check=True, timeout=600)
    subprocess.run([sys.executable, "-m", "mergewise_report", tmp_path], cwd=ROOT / "reports", check=True)
    check_first_screen_and_height(browser, tmp_path / "report.html", parts, most)


@pytest.mark.parametrize("has_clipboard", [True, False])
def test_the_button_copies_the_lines_to_paste(browser, pages, has_clipboard):
    browser.open(pages["quickstart"], 1280)
    browser.call("Emulation.setFocusEmulationEnabled", enabled=True)
    browser.call("Browser.grantPermissions", permissions=["clipboardReadWrite", "clipboardSanitizedWrite"])
    browser.evaluate("(window.board = navigator.clipboard).writeText('before')")
    if not has_clipboard:  # A page that is served over plain HTTP has none.
        browser.evaluate("delete Navigator.prototype.clipboard")
    assert browser.evaluate(BOTTOM.format(".paste button")) > 0
    said = browser.call("Runtime.evaluate", userGesture=True, awaitPromise=True, expression="""new Promise(done => {
      const button = document.querySelector('.paste button');
      new MutationObserver(() => done(button.textContent)).observe(button, {childList: true});
      button.click();
    })""")
    assert (said["result"]["value"], browser.evaluate("board.readText()")) == ("Copied", CODE)


def test_a_chart_has_its_main_strategies_until_the_reader_adds_one(browser, pages):
    lines = """[...document.querySelector('[data-extras] .wide svg').querySelectorAll('path')]
      .filter(e => parseFloat(e.style.strokeWidth) >= 1.5 && !e.style.strokeDasharray && e.getBoundingClientRect().width > 100).length"""
    browser.open(pages["small"], 1280)
    for expected in (6, 7, 6):
        assert browser.evaluate(lines) == expected
        browser.evaluate("document.querySelector('.extras input').click()")


def test_the_list_of_settings_and_the_map_choose_the_same_advice(browser, pages):
    shown = "[document.querySelector('select').value, document.querySelector('.setting:not(.unchosen)').id]"
    browser.open(pages["small"], 1280)
    browser.evaluate("Object.assign(document.querySelector('select'), {value: 'r1g3'}).dispatchEvent(new Event('change'))")
    assert browser.evaluate(shown) == ["r1g3", "r1g3"]
    browser.evaluate("document.querySelector('.map [data-show=r1g5]').click()")
    assert browser.evaluate(shown) == ["r1g5", "r1g5"] and browser.complaints() == []


def test_the_console_stays_silent(opened):
    browser, *_ = opened
    assert browser.complaints() == []


def test_nothing_is_fetched_but_the_page(opened):
    browser, page, *_ = opened
    # The icon is an empty data: URL, so that a server is not asked for one.
    asked = [url for url in browser.requests() if not url.startswith("data:")]
    assert asked == [page.as_uri()]


def test_exactly_one_rendition_of_each_figure_shows(opened):
    browser, _, width, _ = opened
    shown = "wide" if width > 860 else "narrow"
    hidden = "narrow" if width > 860 else "wide"
    count = (
        "[...document.querySelectorAll('.{} svg')].filter(e => e.getClientRects().length).length"
    )
    assert browser.evaluate(count.format(shown)) >= 5
    assert browser.evaluate(count.format(hidden)) == 0


def test_text_in_figures_is_large_enough_to_read(opened):
    browser, *_ = opened
    least = browser.evaluate(
        """Math.min(...[...document.querySelectorAll('svg text')]
          .filter(e => e.getClientRects().length)
          .map(e => parseFloat(getComputedStyle(e).fontSize) * Math.hypot(e.getScreenCTM().a, e.getScreenCTM().b)))"""
    )
    assert least >= 9.5


def test_text_in_figures_stays_inside_and_apart(opened):
    browser, *_ = opened
    bad = browser.evaluate(
        """(() => {
          const bad = [];
          for (const svg of document.querySelectorAll('svg')) {
            if (!svg.getClientRects().length) continue;
            const frame = svg.getBoundingClientRect();
            const texts = [...svg.querySelectorAll('text')].map(e => [e.textContent, e.getBoundingClientRect()]);
            texts.forEach(([text, a], i) => {
              if (a.left < frame.left - 6 || a.right > frame.right + 6) bad.push('outside: ' + text);
              for (const [other, b] of texts.slice(i + 1)) {
                const width = Math.min(a.right, b.right) - Math.max(a.left, b.left);
                const height = Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top);
                if (width > 1 && height > 0.35 * Math.min(a.height, b.height)) bad.push(text + ' over ' + other);
              }
            });
          }
          return bad;
        })()"""
    )
    assert bad == []


def test_text_in_maps_fits_its_square(opened):
    browser, *_ = opened
    cut = browser.evaluate(
        """[...document.querySelectorAll('.map td, .map th')]
          .filter(e => e.scrollWidth > e.clientWidth + 1).map(e => e.textContent)"""
    )
    assert cut == []


def test_text_has_enough_contrast(opened):
    """WCAG AA: 4.5 to 1 for the page's text colours on what they stand on."""
    browser, *_ = opened
    ratios = browser.evaluate(
        """(() => {
          const style = getComputedStyle(document.documentElement);
          const light = name => {
            const hex = style.getPropertyValue(name).trim();
            const [r, g, b] = [1, 3, 5].map(i => parseInt(hex.slice(i, i + 2), 16) / 255)
              .map(c => c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4);
            return 0.2126 * r + 0.7152 * g + 0.0722 * b;
          };
          const pairs = [['--ink', '--page'], ['--ink', '--panel'], ['--muted', '--page'], ['--muted', '--panel'],
            ['--mark', '--page'], ['--bad', '--panel'], ['--bad', '--failure'], ['--caution-ink', '--caution'],
            ['--ink', '--below']];
          for (let i = 0; i < 10; ++i) pairs.push(['--on-fill', '--f' + i], ['--ink', '--p' + i]);
          for (let i = 0; i < 4; ++i) for (const n of ['gain', 'loss', 'far']) pairs.push(['--ink', '--' + n + i]);
          return Object.fromEntries(pairs.map(([a, b]) => {
            const [x, y] = [light(a), light(b)].sort((p, q) => q - p);
            return [a + ' on ' + b, (x + 0.05) / (y + 0.05)];
          }));
        })()"""
    )
    assert {pair: ratio for pair, ratio in ratios.items() if not ratio >= 4.5} == {}


@pytest.mark.parametrize("width", [880, 861, 860, 700, 500, 320])
@pytest.mark.parametrize("sample", ["troubled", "compressed"])
def test_no_width_in_between_overflows(browser, pages, sample, width):
    browser.open(pages[sample], width)
    browser.evaluate("document.querySelectorAll('details').forEach(e => { e.open = true; })")
    assert browser.evaluate("document.scrollingElement.scrollWidth") <= width


def test_print_is_light_and_wide_even_in_the_dark(browser, pages):
    browser.open(pages["quickstart"], 1000, scheme="dark", media="print")
    assert (
        browser.evaluate("getComputedStyle(document.body).backgroundColor") == "rgb(255, 255, 255)"
    )
    assert browser.evaluate("getComputedStyle(document.querySelector('.wide')).display") == "block"


@pytest.mark.parametrize("width", WIDTHS)
def test_a_click_in_the_table_of_jobs_shows_one_setting(browser: Browser, pages: dict[str, Path], width: int) -> None:
    shown = "[...document.querySelectorAll('.setting')].filter(e => e.offsetHeight).map(e => e.id)"
    browser.open(pages["suite"], width)
    assert browser.evaluate(shown) == ["r1g1"]
    x, y = browser.evaluate(
        """(() => {
          const row = [...document.querySelectorAll('.matrix a[href="#r1g5"]')].find(e => e.getClientRects().length);
          row.scrollIntoView({block: 'center', inline: 'end'});
          const box = row.getBoundingClientRect();
          return [box.left + box.width / 2, box.top + box.height / 2];
        })()"""
    )
    for kind in ("mousePressed", "mouseReleased"):
        browser.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)
    browser.evaluate("new Promise(done => setTimeout(done))")  # The event of the new hash comes first.
    assert browser.evaluate(shown) == ["r1g5"]
    assert browser.evaluate("[...document.querySelectorAll('[data-follows]')].filter(e => e.offsetHeight).map(e => e.dataset.follows)") == ["r1g5"]
    assert browser.evaluate("document.scrollingElement.scrollWidth") <= width
    places = browser.evaluate(
        """(() => {
          const table = document.querySelector('[data-follows=r1g5] .numbers'), button = table.querySelector('button');
          button.click();
          button.click();
          return [...table.querySelectorAll('tbody th')].map(e => e.textContent.trim().toLowerCase());
        })()"""
    )
    assert places == sorted(places, reverse=True) != sorted(places)
    browser.open(pages["suite"], width, media="print")
    assert len(browser.evaluate(shown)) == browser.evaluate("document.querySelectorAll('.chooser option').length") > 1


def test_markup_in_a_name_does_nothing(browser, tmp_path):
    result, page = tmp_path / "result.json", tmp_path / "page.html"
    maker = ROOT / "reports/tests/sample_results.py"
    subprocess.run([sys.executable, maker, "quickstart", "-o", result], check=True)
    document = json.loads(result.read_text())
    document["name"] = (
        "<script>document.title = 'owned'</script><img src=x onerror=\"document.title='owned'\">"
    )
    for case in document["cases"]:
        case["workload"]["name"] = document["name"]
    result.write_text(json.dumps(document))
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "reports")}
    command = [sys.executable, "-m", "mergewise_report", "html", result, "-o", page]
    subprocess.run(command, env=environment, check=True)
    browser.open(page, 1280)
    assert browser.evaluate("document.title") != "owned"
    assert browser.evaluate("document.querySelector('h1').textContent") == document["name"]
    assert browser.evaluate("document.querySelectorAll('script, img').length") == 1  # That is page.js.
    assert browser.complaints() == []


@pytest.mark.parametrize("kind", ["traces", "result"])
def test_a_diagnosis_can_be_read_at_both_widths(browser: Browser, tmp_path: Path, kind: str) -> None:
    document, page = tmp_path / "diagnosis.json", tmp_path / "page.html"
    subprocess.run([sys.executable, ROOT / "reports/tests/sample_diagnosis.py", kind, "-o", document], check=True)
    subprocess.run([sys.executable, "-m", "mergewise_report", "html", document, "-o", page], cwd=ROOT / "reports", check=True)
    for width in WIDTHS:
        browser.open(page, width)
        browser.evaluate("document.querySelectorAll('details').forEach(e => { e.open = true; })")
        for check in (test_nothing_overflows_sideways, test_text_in_figures_is_large_enough_to_read,
                      test_text_in_figures_stays_inside_and_apart, test_the_console_stays_silent):
            check((browser, page, width, "light"))
        first_screen = browser.evaluate(
            """[...document.querySelectorAll('.facts, .lead, .action')]
              .filter(e => e.getBoundingClientRect().bottom <= 800).map(e => e.textContent).join(' ')"""
        )
        if kind == "traces":
            assert all(part in first_screen for part in ("45.0", "Rank 3 is late", "What to do. Buckets will not help"))
        else:
            assert browser.evaluate("document.querySelector('.exposure code').textContent") == "wte.weight"
