# SPDX-License-Identifier: Apache-2.0
"""MkDocs makes a site from the manual, with search and the Python API, and rejects broken links."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]


def build(root: Path, directory: Path) -> subprocess.CompletedProcess[str]:
    """Builds directory/site with a PyTorch that cannot be imported."""
    (directory / "torch.py").write_text("raise SystemExit('the site imported PyTorch')")
    return subprocess.run(
        [sys.executable, "-m", "mkdocs", "build", "--strict", "--site-dir", directory / "site"],
        cwd=root,
        env={**os.environ, "PYTHONPATH": str(directory)},
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )


def test_the_site_has_every_page_and_the_python_api(tmp_path: Path) -> None:
    done = build(SOURCE, tmp_path)
    assert done.returncode == 0, done.stderr
    found = {
        entry["location"]: entry
        for entry in json.loads((tmp_path / "site/search/search_index.json").read_text())["docs"]
    }
    pages = {page.relative_to(SOURCE / "docs").with_suffix(".html").as_posix() for page in SOURCE.glob("docs/**/*.md")}
    assert pages < set(found)
    assert "index.html#mergewise" in found  # That is the heading of the README.
    for name in (
        "mergewise.tune",
        "mergewise.find_buckets",
        "mergewise.compression",
        "mergewise.CompressionState",
        "mergewise_torch.MergedAllReduce",
    ):
        assert len(found[f"reference/python.html#{name}"]["text"]) > 100, name
    for part, text in {
        "commands.html#mergewise-run": "--dry-run",
        "commands.html#mergewise-history-add": "--db",
        "formats.html#a-case": "samples_ns",
        "formats.html#cluster-check": "gpu_links",
    }.items():
        assert text in found[f"reference/{part}"]["text"], part
    assert "mergewise/model/1" in found["files/configs/models/example.yaml.html"]["text"]


def test_broken_links_fail_the_build(tmp_path: Path) -> None:
    root = tmp_path / "repository"
    for name, text in {
        "README.md": "# Home\n\n[a](./docs/pytorch.md#no) [b](gone.yaml) [c](./docs/pytorch.md#one) `[d](code.md)`\n",
        "docs/pytorch.md": "# One\n\n[home](../README.md#home)\n",
        "python/mergewise/__init__.py": "__all__ = []\n",
        "python/mergewise_torch/__init__.py": "__all__ = []\n",
        "mkdocs.yml": (SOURCE / "mkdocs.yml").read_text().partition("\nnav:")[0],
    }.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    (root / "ci").mkdir()
    shutil.copy(SOURCE / "ci/site_pages.py", root / "ci")
    done = build(root, tmp_path)
    warnings = [line for line in done.stderr.splitlines() if line.startswith("WARNING")]
    assert done.returncode != 0 and len(warnings) == 2, done.stderr
    assert "gone.yaml" in warnings[0] and "#no'" in warnings[1]
