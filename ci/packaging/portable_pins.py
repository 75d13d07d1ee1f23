# SPDX-License-Identifier: Apache-2.0
"""Prints the lines that an environment file needs in addition for the portable wheel of this machine's architecture.

Usage: micromamba search --json libxml2-16 | portable_pins.py     (or mamba, or conda)
"""

import json
import platform
import sys


def main() -> None:
    found = json.load(sys.stdin)
    builds = found["result"]["pkgs"] if "result" in found else found.get("libxml2-16", [])
    # hwloc needs libxml2, whose usual build needs ICU and thus a recent libstdc++. Only a hash names the other build.
    plain = [build for build in builds if not any(need.split()[0] == "icu" for need in build["depends"])]
    if not plain:
        sys.exit(f"conda-forge has no libxml2 without ICU for {platform.machine()}: build without --portable")
    newest = max(plain, key=lambda build: build["timestamp"])
    print(f"  - libxml2-16={newest['version']}={newest['build']}")
    print(f"  - sysroot_linux-{platform.machine().removeprefix('x86_')}=2.28")


if __name__ == "__main__":
    main()
