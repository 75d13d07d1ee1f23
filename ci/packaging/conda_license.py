# SPDX-License-Identifier: Apache-2.0
"""Copies the license of the conda package that owns a file, for ci/packaging/copy_libraries.sh.

Usage: conda_license.py ENVIRONMENT FILE DIRECTORY. Writes DIRECTORY/PACKAGE/.
It exits with 1 if it finds no license text.
"""

import json
import os
import shutil
import sys
from pathlib import Path
from typing import Any

Package = dict[str, Any]


def cached_texts(package: Package) -> dict[Path, Path]:
    """Conda keeps license texts in its package cache, not in the environment."""
    folder = Path(package.get("extracted_package_dir", ""), "info/licenses")
    return {file.relative_to(folder): file for file in folder.rglob("*") if file.is_file()}


def main(environment: Path, file: Path, folder: Path) -> int:
    packages: list[Package] = [json.loads(path.read_bytes()) for path in environment.glob("conda-meta/*.json")]
    name_there = os.path.relpath(file.resolve(), environment.resolve())
    owner = next((package for package in packages if name_there in package["files"]), None)
    if owner is None:
        return 1
    texts = cached_texts(owner)
    installed = [environment / name for name in owner["files"] if name.startswith("share/licenses/")]
    texts |= {Path(text.name): text for text in installed}
    if "GCC-exception" in owner["license"]:
        # GCC's runtime packages have only the exception. The linker's package has the GPL and the LGPL.
        for package in packages:
            if package["name"].startswith("ld_impl_"):
                texts |= cached_texts(package)
    target = folder / owner["name"]
    for name, text in texts.items():
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(text, target / name)
    target.mkdir(parents=True, exist_ok=True)
    # Not the package's URL, which may name a private mirror.
    (target / "PACKAGE").write_text(
        f"conda package {owner['name']} {owner['version']} {owner['build']}\nLicense: {owner['license']}\n"
    )
    return 0 if texts else 1


if __name__ == "__main__":
    sys.exit(main(*map(Path, sys.argv[1:])))
