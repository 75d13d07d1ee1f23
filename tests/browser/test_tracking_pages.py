# SPDX-License-Identifier: Apache-2.0
"""Tests the pages of `compare` and `history` in headless Chromium: their layout, filters and tips."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from chromium import Browser, find
from needs import skip_or_fail

ROOT = Path(__file__).parents[2]
OLD = ROOT / "tests/golden/old_histories/a9d4fba"
EVIL = "</script><img src=x onerror=alert(1)>\"'&|"
HIDDEN = """[...document.querySelectorAll('h1, main > p, td, .case p, .plot text, tbody svg, pre')].filter(one => {
  const box = one.getBoundingClientRect();
  return box.left < 0 || box.right > WIDTH || (one.matches('td') && one.scrollWidth > one.clientWidth + 1);
}).map(one => one.outerHTML.slice(0, 200))"""
UNFOLD = """document.querySelectorAll('details').forEach(one => one.open = true);
document.querySelectorAll('.case').forEach(one => one.style.contentVisibility = 'visible')"""


def history() -> dict[str, object]:
    """An export in which the first of two cases gets slower at the tenth entry, and a user's text is everywhere."""
    series = [{"name": name, "unit": "ns", "machine": [["gpu", f"A100 {EVIL}"]]} for name in (f"ddp {EVIL}", "wfbp")]
    additions = [
        {
            "label": f"abcdef{night:02} {EVIL}",
            "added": f"2026-03-{night + 1:02}T10:00:00",
            "values": {
                0: 1e6 * (1.5 if night >= 9 else 1) + 1e3 * (night % 3),
                1: EVIL if night == 2 else 2e6 + 1e3 * (night % 2),
            },
            "software": {"host": "n01", "NCCL": EVIL if night >= 9 else "2.28"},
            "details": {
                0: {"margin": 0.02, "plans": {f"{2 if night >= 9 else 4} buckets #{EVIL}": 1}, "distrust": [EVIL]}
            },
        }
        for night in range(12)
    ]
    return {
        "schema": "mergewise/history/1",
        "series": series,
        "additions": additions,
        "anchors": [{"label": additions[0]["label"], "moved": ""}],
    }


@pytest.fixture(scope="module")
def pages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("pages")
    (directory / "export.json").write_text(json.dumps(history()))
    commands = [
        ["compare", str(OLD / "night"), str(OLD / "night"), "--label-new", EVIL, "--html", "compare"],
        ["history", "check", "--db", str(OLD / "history.db"), "--html", "old"],
        ["history", "import", "export.json"],
        ["history", "html", "-o", "history", "--repository", "https://example.com/a/b"],
    ]
    subprocess.run(
        [sys.executable, "-c", f"from mergewise_track.cli import main\nfor one in {commands}: main(one)"],
        cwd=directory,
        env={**os.environ, "PYTHONPATH": str(ROOT / "reports"), "MERGEWISE_HISTORY": "db"},
        check=True,
    )
    for name in ("compare", "old", "history"):
        (directory / name).rename(directory / f"{name}.html")
    return directory


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    if (path := find()) is None:
        skip_or_fail("no Chromium on PATH (Debian: apt-get install chromium)")
    with Browser(path) as started:
        yield started


def tip_at(browser: Browser, selector: str, share: float) -> str:
    """Moves the mouse to a share of an element's width, and returns the tip that is then shown."""
    x, y = browser.evaluate(f"""(one => {{
      one.scrollIntoView({{block: 'center'}});
      const box = one.getBoundingClientRect();
      return [box.left + {share} * box.width, box.top + box.height / 2];
    }})(document.querySelector({selector!r}))""")
    browser.call("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
    return browser.evaluate("""(tip => tip.hidden || tip.getBoundingClientRect().right > innerWidth ? ''
      : tip.innerText)(document.querySelector('.tip'))""")


@pytest.mark.parametrize(("page", "shown"), [("compare", " GB/s"), ("old", "130.4 ns"), ("history", "2026-03-10")])
def test_no_number_lies_beyond_the_edge(browser: Browser, pages: Path, page: str, shown: str) -> None:
    for width in (400, 900, 1280):
        browser.open(pages / f"{page}.html", width)
        browser.evaluate(UNFOLD)
        assert browser.evaluate(HIDDEN.replace("WIDTH", str(width))) == []
        assert shown in browser.evaluate("document.body.innerText")
    assert browser.evaluate("document.querySelectorAll('script, img').length") == 1
    assert browser.complaints() == [] and len([url for url in browser.requests() if url != "data:,"]) == 1


@pytest.mark.parametrize("width", [400, 1280])
def test_hovering_shows_an_entrys_label_date_and_machine(browser: Browser, pages: Path, width: int) -> None:
    browser.open(pages / "history.html", width)
    browser.evaluate(UNFOLD)
    lines = tip_at(browser, "[data-points]", 9 / 11).splitlines()
    assert lines[0].startswith("1.5 ms ±2.0 %, distrusted") and lines[5].startswith("Change: slower")
    assert lines[1:5] == [f"A100 {EVIL}", f"abcdef09 {EVIL}", "2026-03-10 10:00 UTC", "host n01"]
    assert "abcdef03" in tip_at(browser, "[data-points]", 3.3 / 11)
    assert tip_at(browser, "h1", 0.5) == ""
    assert browser.evaluate("document.querySelector('.changes a').href") == "https://example.com/a/b/commit/abcdef09"


def test_hovering_a_curve_shows_its_size(browser: Browser, pages: Path) -> None:
    browser.open(pages / "compare.html", 1280)
    browser.evaluate(UNFOLD)
    assert tip_at(browser, ".plot > svg", 0.02).startswith("4 KiB: ")
    assert tip_at(browser, ".plot > svg", 0.98).startswith("4 MiB: ")
    assert EVIL in browser.evaluate("document.querySelector('.sides').innerText")


@pytest.mark.parametrize(
    ("page", "items", "typed"), [("history", ".case", "WFBP"), ("compare", ".cases tbody tr", "level=3 pack")]
)
def test_typing_filters_the_cases(browser: Browser, pages: Path, page: str, items: str, typed: str) -> None:
    shown = f"[...document.querySelectorAll('{items}')].filter(one => one.offsetHeight).map(one => one.dataset.keys)"
    browser.open(pages / f"{page}.html", 1280)
    count = len(browser.evaluate(shown))
    browser.evaluate("document.querySelector('input').focus()")
    browser.call("Input.insertText", text=typed)
    (name,) = browser.evaluate(shown)
    assert typed.lower().split()[0] in name and count > 1
    assert browser.evaluate("document.querySelector('output').value") == f"1 of {count}"


def test_a_verdict_filters_the_cases(browser: Browser, pages: Path) -> None:
    browser.open(pages / "history.html", 400)
    assert browser.evaluate("""(select => {
      select.value = 'slower';
      select.dispatchEvent(new Event('input', {bubbles: true}));
      return [...document.querySelectorAll('.case:not([hidden])')].map(one => one.dataset.verdict);
    })(document.querySelector('select'))""") == ["slower"]


def test_the_history_can_be_read_without_scripts(browser: Browser, pages: Path) -> None:
    browser.call("Emulation.setScriptExecutionDisabled", value=True)
    browser.open(pages / "history.html", 1280, height=3000)
    browser.call("Emulation.setScriptExecutionDisabled", value=False)
    assert browser.evaluate("!document.querySelector('.tip') && !document.querySelector('input').offsetHeight")
    assert "Changed plan: 4 buckets -> 2 buckets" in browser.evaluate("document.querySelector('.changes').textContent")
