# SPDX-License-Identifier: Apache-2.0
"""The one screen with which a run ends, and its long form."""

import json
import re
import sys
from pathlib import Path
from typing import Any

import pytest
from processes import ROOT
from terminals import in_terminal

sys.path.insert(0, str(ROOT / "ci"))

import screens  # noqa: E402

pytestmark = pytest.mark.gated

CODE = re.compile(r"(DistributedDataParallel|compress_gradients|defer_updates)\(|bucket_cap_mb_list=")
SLOW_LINK = {"a_us": 5000, "gbps": 0.05}


@pytest.mark.parametrize("name", screens.names())
def test_each_output_is_its_snapshot(name: str) -> None:
    assert screens.snapshot(name) == screens.snapshot_file(name).read_text(), "check the change, and run ci/screens.py"


@pytest.mark.parametrize("name", ["demo", "papers", "cluster", "launches"])
@pytest.mark.parametrize("columns", [80, 97, 200])
def test_a_real_terminal_has_each_step_beside_its_hidden_share(
    program: Any, tmp_path: Path, name: str, columns: int
) -> None:
    screens.unpack(name, tmp_path)
    text = in_terminal([str(program.path), "report", str(tmp_path), "--format", "summary"], columns, COLUMNS="")
    assert max(map(len, text.splitlines())) <= columns
    table = program.run("report", tmp_path, "--format", "csv").stdout
    header, *rows = (line.split(",") for line in table.splitlines())
    measured = [row for row in (dict(zip(header, row, strict=False)) for row in rows) if row["status"] == "ok"]
    assert len(measured) > 3
    for row in measured:
        step = f"{float(row['step_ns']) / 1e6:.1f}"[:-1]  # The last digit may be rounded the other way.
        assert re.search(rf"(?m)^{row['strategy']}.* {step}\d.* \d+ %", text), row


def test_the_long_form_adds_to_the_screen(program: Any, make_config: Any, tmp_path: Path) -> None:
    config = make_config(strategies=["ddp", "wfbp"], link=SLOW_LINK)
    short = program.run("run", config, "-o", tmp_path / "out").stdout
    assert f"\nDetails: mergewise report {tmp_path / 'out'} --format table\n" in short
    assert "predicted" not in short.partition("Verdict")[0]
    long = program.run("run", config, "-o", tmp_path / "out", "--resume", "-v").stdout
    assert "predicted" in long
    stored = program.run("report", tmp_path / "out", "--format", "table").stdout
    for text in (long, stored):
        assert set(short.partition("\nAdvice: ")[0].splitlines()) <= set(text.splitlines())


@pytest.mark.parametrize(
    ("flags", "advises"),
    [([], False), (["--framework", "lightning"], True)],
)
def test_a_built_in_config_gives_advice_only_on_request(
    program: Any, tmp_path: Path, flags: list[str], advises: bool
) -> None:
    done = program.run(
        "run", "demo", "--strategy", "ddp", "--compressor", "none", "--samples", 1, "-o", tmp_path, *flags
    )
    assert done.returncode == 0, done.stderr
    assert ("\nAdvice: " in done.stdout) == advises


@pytest.mark.parametrize("role", [None, "advised", "baseline"])
def test_distrusted_times_give_no_code(program: Any, tmp_path: Path, role: str | None) -> None:
    screens.unpack("caps", tmp_path)
    result = json.loads((tmp_path / "result.json").read_text())
    (setting,) = result["advice"]["settings"]
    if role:
        setting["candidates"][setting[role]]["doubts"] = ["machine_bound"]
    (tmp_path / "result.json").write_text(json.dumps(result))
    texts = [program.run("report", tmp_path, "--format", form).stdout for form in ("summary", "table")]
    assert program.run("report", tmp_path).returncode == 0
    texts.append((tmp_path / "report.html").read_text())
    assert [bool(CODE.search(text)) for text in texts] == [role is None] * 3


def test_launches_print_one_line_each_and_make_one_page(program: Any, make_config: Any, tmp_path: Path) -> None:
    out = tmp_path / "out"
    done = program.run(
        "run", make_config(strategies=["ddp", "wfbp"]), "--launches", 2, "-o", out, MERGEWISE_REPORT="on"
    )
    assert done.returncode == 0, done.stderr
    assert re.findall(r"(?m)^launch \d of 2: (.*)", done.stderr) == [f"{out}/launch-{n}/result.json" for n in (1, 2)]
    assert done.stdout.count("Device: ") == 1
    assert "<svg" in (out / "report.html").read_text()
    for launch in (1, 2):
        page = (out / f"launch-{launch}/report.html").read_text()
        assert 'href="../report.html"' in page and len(page) < 1000
    assert program.run("report", out / "launch-2").returncode == 0
    assert "<svg" in (out / "launch-2/report.html").read_text()


def test_a_headline_admits_the_gain_of_defer_updates(program: Any, tmp_path: Path) -> None:
    tensors = [{"name": f"w{i}", "shape": [1024, 8192], "backward_ms": 25} for i in range(12)]
    model = {"schema": "mergewise/model/1", "name": "mine", "batch": 32, "forward_ms": 150, "tensors": tensors}
    (tmp_path / "mine.json").write_text(json.dumps(model))
    flags = ["--model", tmp_path / "mine.json", "--nodes", 4, "--network-gbps", 8, "-o", tmp_path / "out"]
    (setting,) = program.json("simulate", *flags, "--json")["advice"]["settings"]
    assert setting["outcome"] == "keep"
    assert any(candidate.get("defer_updates") for candidate in setting["candidates"])
    assert "experimental" in setting["headline"]


def test_a_page_of_two_results_has_a_name_of_its_own(program: Any, tmp_path: Path) -> None:
    for name in ("a", "b"):
        screens.unpack("caps", tmp_path / name)
    done = program.run("report", tmp_path / "a", tmp_path / "b")
    assert done.stdout == f"Report: {tmp_path / 'a/joint-report.html'}\n", done.stderr
    assert [page.name for page in tmp_path.rglob("*.html")] == ["joint-report.html"]


def test_results_without_a_common_case_are_no_regression(program: Any, make_config: Any, tmp_path: Path) -> None:
    for name in ("vision", "speech"):
        assert program.run("run", make_config(name, strategies=["ddp"]), "-o", tmp_path / name).returncode == 0
    done = program.run("compare", tmp_path / "vision", tmp_path / "speech")
    assert done.returncode == 1
    assert "No case in common" in done.stdout
    assert "Regression" not in done.stdout
