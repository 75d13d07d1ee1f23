# SPDX-License-Identifier: Apache-2.0
"""The compression hook on real ranks. Each public function of the compression_*.py of MODULES is a case."""

import functools
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest
from needs import NEW_TORCH_PYTHON, TORCH_PYTHON, skip_or_fail

HERE = Path(__file__).resolve().parent
MODULES = ("call", "means", "state", "ranks", "checkpoints", "updates")
CASES = [f"{module}.{name}" for module in MODULES
         for name in re.findall(r"^def ([a-z]\w*)\(\)", (HERE / f"compression_{module}.py").read_text(), re.MULTILINE)]
LONG = ["state.every_compressor_resumes", "state.resuming_with_other_options_of_ddp",
        "state.resuming_with_a_scaler_or_a_list_of_caps", "state.names_do_not_depend_on_the_compiler",
        "updates.the_rate_of_false_warnings", "updates.the_rate_of_missed_outliers"]
# PyTorch 1.13 has no GradScaler for CPUs, list of caps, untyped storage or compiler, and cannot all-reduce bf16.
# It has neither torch.distributed.checkpoint nor Accelerate.
NEED_NEW_TORCH = re.compile("scale|overflow|every_compressor_resumes|allocate|compiler|every_ranks_state|the_rate")
LAUNCHES = {
    "two": (NEW_TORCH_PYTHON, 2, [case for case in CASES if case not in LONG]),
    "four": (NEW_TORCH_PYTHON, 4, CASES),
    "older": (TORCH_PYTHON, 2, [case for case in CASES if not NEED_NEW_TORCH.search(case)]),
}


@functools.cache
def launch(name):
    """For each rank, the outcomes by case, or why there are none. Starting ranks takes longer than most cases."""
    python, ranks, cases = LAUNCHES[name]
    if not Path(python).exists():
        skip_or_fail(f"no {python}: run ci/setup.sh --tests")
    environment = {**os.environ, "PYTHONPATH": str(HERE.parents[1] / "reports"), "OMP_NUM_THREADS": "1",
                   "GLOO_SOCKET_IFNAME": "lo"}
    with tempfile.TemporaryDirectory() as directory:
        logs, started = [Path(directory) / f"{rank}.log" for rank in range(ranks)], []
        try:
            for rank, log in enumerate(logs):
                with log.open("w") as output:
                    command = [python, HERE / "train_compressed.py", str(rank), str(ranks), directory, *cases]
                    started.append(subprocess.Popen(command, stdout=output, stderr=output, env=environment))
            codes = [process.wait(timeout=900) for process in started]
        except subprocess.TimeoutExpired as error:
            return [dict.fromkeys(cases, str(error))]
        finally:
            for process in started:
                process.kill()
        # The outcomes need not be the last line, since Triton reports at exit what gc.freeze() has kept alive.
        return [json.loads(re.findall(r'^\{".*', text, re.MULTILINE)[-1]) if code == 0 else dict.fromkeys(cases, text)
                for code, text in zip(codes, map(Path.read_text, logs), strict=True)]


@pytest.mark.parametrize(("name", "case"), [
    pytest.param(name, case, marks=[] if name == "two" else [pytest.mark.nightly])
    for name, (_, _, cases) in LAUNCHES.items() for case in cases])
def test_on_real_ranks(name, case):
    failures = [f"rank {rank}: {found[case]}" for rank, found in enumerate(launch(name)) if found[case] != "ok"]
    assert not failures, "\n".join(failures)
