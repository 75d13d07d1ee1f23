# SPDX-License-Identifier: Apache-2.0
"""`simulate` has the errors against other people's GPU runs that the manual states."""

import re
import statistics
import subprocess
import sys

import needs
import pytest
from processes import ROOT


@pytest.mark.slow
def test_the_goals_are_met_and_the_manual_has_todays_errors(program, monkeypatch, capsys):
    script = needs.reference_or_skip("gpu_runs/score.py") / "gpu_runs/score.py"
    monkeypatch.setenv("MERGEWISE", str(program.path))
    monkeypatch.setattr(sys, "argv", [str(script)])
    # The data's own script knows how a row becomes flags, and its names stay usable after it has exited.
    score = {"__file__": str(script)}
    with pytest.raises(SystemExit) as ended:
        exec(script.read_text(), score)
    printed = capsys.readouterr().out
    assert not ended.value.code, printed

    expected = [
        f"| {runs} | {error} "
        for runs, error in re.findall(
            r"(?m)^(?:one GPU|slow jobs|gain|anchored gain|FSDP):.* (\d+) rows +(\S+)", printed
        )
    ]
    ((jobs, refused),) = re.findall(r"refused:.* (\d+) rows +(\S+)", printed)
    expected.append(f"Of {jobs} sharded jobs that ran, {refused} %")
    for link in ("nvlink", "pcie", "host", "rdma", "tcp"):
        rows = [row for row in score["plain"].values() if row["link"] == link]
        measured = [100 * score["share"](row) for row in rows]
        errors = [100 * abs(score["share"](row, score["step"]) - score["share"](row)) for row in rows]
        expected.append(
            f"| `{link}` | {len(rows)} | {statistics.median(measured):.0f} % | "
            f"{statistics.median(errors):.1f} | {max(errors):.0f} |"
        )
    manual = (ROOT / "docs/validation.md").read_text(encoding="utf-8")
    assert len(expected) == 11 and all(line in manual for line in expected), "\n".join(expected)


def test_the_manual_has_the_errors_on_unseen_runs(program, monkeypatch):
    runs = needs.reference_or_skip("gpu_runs/score_steps.py") / "gpu_runs"
    monkeypatch.setenv("MERGEWISE", str(program.path))
    printed = subprocess.check_output([sys.executable, runs / "score_steps.py", runs / "third", "-v"], text=True)
    steps = [
        [float(step) for step in line.split() if step != "predicted"] for line in re.findall(r"measured (.*)", printed)
    ]
    medians = re.findall(r"\+(\S+) \((\d+)\)", printed.partition("all, absolute")[2])
    assert len(medians) == 3, printed
    manual = (ROOT / "docs/validation.md").read_text(encoding="utf-8")
    for given, (median, count) in enumerate(medians, 1):
        worst = max(max(row[0] / row[given], row[given] / row[0]) for row in steps if len(row) > given)
        assert f"| {count} | {median} % | {worst:.1f} |" in manual
