# SPDX-License-Identifier: Apache-2.0
"""Hooks of mkdocs.yml, which make a site from pages that are written to be read in the repository.

The README becomes the home page. Every other file outside docs/ that a page links to becomes a page below files/.
The site also has the help of every command and the keys of every output file. ci/reference.py generates those, and it
needs the release build or MERGEWISE_PROGRAM for the help.
"""

from __future__ import annotations

import ast
import logging
import os
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

ROOT = Path(__file__).resolve().parent.parent
DOCS = ROOT / "docs"
# Code is matched too, so that what looks like a link inside it stays as it is.
LINK = re.compile(r"(?ms)^```.*?^```|`[^`\n]*`|\[((?:[^\[\]`]|`[^`\n]*`)*)\]\((?!\w+:|#)([^)#\s]+)(#[^)\s]*)?\)")
LOG = logging.getLogger("mkdocs.site_pages")  # A warning of this logger fails a strict build.


def address_of(file: Path) -> str:
    """The place of a file of the repository in the site."""
    if file == ROOT / "README.md":
        return "index.md"
    if file.is_relative_to(DOCS):
        return file.relative_to(DOCS).as_posix()
    # MkDocs leaves out names that start with a dot.
    name = "/".join(part.lstrip(".") for part in file.relative_to(ROOT).parts)
    return f"files/{name}" + ("" if file.suffix in (".md", ".png", ".svg") else ".md")


def text_of(page: Path) -> str:
    """The text of a page, with the generated parts that the repository does not keep."""
    text = page.read_text(encoding="utf-8")
    if not re.search(r"(?m)^<!-- site: ", text):
        return text
    done = subprocess.run(
        [sys.executable, ROOT / "ci/reference.py", "--site", page], capture_output=True, encoding="utf-8", check=False
    )
    if done.returncode != 0:
        LOG.warning("%s lacks its generated parts: %s", page.relative_to(ROOT), done.stderr.strip())
        return text
    return done.stdout


def relinked(page: Path, found: Callable[[Path], None]) -> str:
    """The text of a page with links that work in the site. Calls `found` with each linked file."""

    def replace(link: re.Match[str]) -> str:
        if link[2] is None:
            return link[0]
        target = Path(os.path.normpath(page.parent / link[2]))
        if not target.exists() or not target.is_relative_to(ROOT):
            LOG.warning("%s links to %s, which is not in the repository", page.relative_to(ROOT), link[2])
            return link[1]
        if target.is_dir():
            target /= "README.md"
            if not target.exists():
                return link[1]
        found(target)
        return f"[{link[1]}]({os.path.relpath(address_of(target), Path(address_of(page)).parent)}{link[3] or ''})"

    return LINK.sub(replace, text_of(page))


def exported(package: str) -> list[str]:
    """The public names in a package's `__all__`."""
    source = (ROOT / "python" / package / "__init__.py").read_text(encoding="utf-8")
    (names,) = re.findall(r"(?m)^__all__ = (\[[^\]]*\])", source)
    return [name for name in ast.literal_eval(names) if not name.startswith("_")]


def python_api() -> str:
    """The calls of `mergewise` and then its classes, the rest of `mergewise_torch`, and the callbacks."""
    main = sorted(exported("mergewise"), key=lambda name: (name[0].isupper(), name.endswith("Error"), name))
    callbacks = sorted((ROOT / "python/mergewise_torch/callbacks").glob("[!_]*.py"))
    names = [
        *(f"mergewise.{name}" for name in main),
        *(f"mergewise_torch.{name}" for name in exported("mergewise_torch") if name not in main),
        *(f"mergewise_torch.callbacks.{file.stem}" for file in callbacks),
    ]
    return "\n\n".join(
        [
            "# Python API",
            "The [PyTorch guide](../pytorch.md) shows how these are used.",
            *(f"::: {name}" for name in names),
        ]
    )


def on_files(files: Files, config: MkDocsConfig) -> Files:
    pending = [ROOT / "README.md", *sorted(DOCS.rglob("*.md"))]

    def found(file: Path) -> None:
        if file not in pending and not file.is_relative_to(DOCS):
            pending.append(file)

    for file in pending:
        address = address_of(file)
        if file.is_relative_to(DOCS):
            own = files.get_file_from_path(address)
            assert own is not None
            own.content_string = relinked(file, found)
        elif file.suffix == ".md":
            files.append(File.generated(config, address, content=relinked(file, found)))
        elif address.endswith(".md"):
            text = f"# `{file.relative_to(ROOT)}`\n\n````{file.suffix[1:]}\n{file.read_text(encoding='utf-8')}````\n"
            files.append(File.generated(config, address, content=text))
        else:
            files.append(File.generated(config, address, abs_src_path=str(file)))
    files.append(File.generated(config, "reference/python.md", content=python_api()))
    return files
