# SPDX-License-Identifier: Apache-2.0
"""On aarch64 under qemu, plans and compressed bits equal this machine's. `ci/test.sh arm` builds both programs."""

import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.nightly
SOURCE = Path(__file__).resolve().parents[2]


def digests(*command):
    profiles = sorted((SOURCE / "tests/golden/planner").glob("*.json"))
    return subprocess.check_output([*command, *profiles], text=True, timeout=1200).splitlines()


def test_plans_and_messages_have_the_same_bits():
    here = digests(SOURCE / "build/release/bin/print_digests")
    kinds = [line.split()[0] for line in here]
    assert kinds.count("plan") > 800 and kinds.count("kernel") > 100
    assert digests("qemu-aarch64", "-L", "/usr/aarch64-linux-gnu", SOURCE / "build/arm/bin/print_digests") == here
