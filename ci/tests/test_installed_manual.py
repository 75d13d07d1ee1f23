# SPDX-License-Identifier: Apache-2.0
"""Every link of an installed manual leads to an installed file. These tests need no build.

The tests of `cmake --install`, of the wheels and of the bundle call `dead_links` on their own installations.
"""

import os
import re
import shutil
import subprocess
from pathlib import Path

from .conftest import SOURCE

SCRIPT = "cmake/MergewiseInstallManual.cmake"
CODE = re.compile(r"(?ms)^ *```.*?^ *```|`[^`\n]*`")
LINK = re.compile(r'(?:\]\(|\b(?:src|href)=")(?!\w+:)([^)"#\s]+)')


def dead_links(share: Path) -> list[str]:
    """The links below share/mergewise whose target is absent, or outside that directory."""
    assert (share / "README.md").is_file() and (share / "docs/install.md").is_file()
    return [
        f"{page.relative_to(share)}: {link}"
        for page in sorted(share.rglob("*.md"))
        for link in LINK.findall(CODE.sub("", page.read_text()))
        if not ((target := (page.parent / link).resolve()).exists() and target.is_relative_to(share.resolve()))
    ]


def install_manual(source: Path, stage: Path) -> Path:
    """Installs with DESTDIR, as a packager would, and returns share/mergewise."""
    prefix = stage / "a prefix"
    done = subprocess.run(
        ["cmake", f"-DCMAKE_INSTALL_PREFIX={prefix}", "-P", source / SCRIPT],
        env={**os.environ, "DESTDIR": str(stage)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "") and not prefix.exists()
    return Path(f"{stage}{prefix}/share/mergewise")


def test_the_installed_manual_has_no_dead_link(tmp_path: Path) -> None:
    share = install_manual(SOURCE, tmp_path)
    assert dead_links(share) == []
    (share / "examples/ci/Jenkinsfile").unlink()
    assert "docs/tracking.md: ../examples/ci/Jenkinsfile" in dead_links(share)


def test_exactly_the_linked_files_are_added(tmp_path: Path) -> None:
    source = tmp_path / "a clone"
    wanted = {
        "README.md": "[web](https://example.com/a.md) [gone](gone.md) [outside](../outside.md)",
        "configs/a.yaml": "",
        "docs/install.md": "An odd [ and a ; precede [a page](../a/page.md#part), [b](../b/) and [c](../c).",
        "examples/a.py": "",
        "a/page.md": "[back](../docs/install.md) ![picture](picture.png)",
        "a/picture.png": "",
        "b/README.md": "",
        "c/source.cpp": "",
    }
    unwanted = ["a/other.md", "b/source.cpp", "examples/__pycache__/a.pyc", "../outside.md", SCRIPT]
    for name, text in (wanted | dict.fromkeys(unwanted, "")).items():
        (source / name).parent.mkdir(parents=True, exist_ok=True)
        (source / name).write_text(text)
    shutil.copy(SOURCE / SCRIPT, source / SCRIPT)
    share = install_manual(source, tmp_path / "stage")
    assert {file for file in share.parent.rglob("*") if file.is_file()} == {share / name for name in wanted}
    assert dead_links(share) == ["README.md: gone.md", "README.md: ../outside.md"]
