# SPDX-License-Identifier: Apache-2.0
"""ci/beside_ddp.sh on two hosts and a small network: it comes to a row, whatever the times are."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))  # for test_cluster.py, whatever pytest's import mode

from test_cluster import needs_namespaces  # noqa: E402

SCRIPT = Path(__file__).resolve().parents[1] / "beside_ddp.sh"


@needs_namespaces
def test_real_ddp_and_the_replay_come_to_a_row(tmp_path):
    trace = {"forward_us": 1000, "layers": 4 * [{"parameters": 100_000, "backward_us": 2000}]}
    (tmp_path / "trace.json").write_text(json.dumps(trace))
    done = subprocess.run(
        [SCRIPT, tmp_path / "trace.json", "--budget", "0", "--turns", "1", "--steps", "6"],
        env={**os.environ, "HOSTS": "2", "SLOWDOWNS": "1", "OUT": str(tmp_path)},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    times = r"\d+ \([+-]\d+ %\), \d+ \([+-]\d+ %\)"
    assert re.fullmatch(
        rf"\| 2 \| x 1 \| \d+ \| \d+ \| \d \| [\d.]+ \(.*\) \| {times} \| {times} \|", done.stdout.splitlines()[-1]
    )


def test_a_missing_trace_is_named(tmp_path):
    done = subprocess.run([SCRIPT, tmp_path / "none.json"], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "there is no trace" in done.stderr
