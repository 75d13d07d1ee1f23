# SPDX-License-Identifier: Apache-2.0
"""Twenty popular architectures have PyTorch's parameters and ready order with default inputs."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from needs import NEW_TORCH_PYTHON, skip_or_fail

pytestmark = pytest.mark.nightly

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise")
WORKING = {
    "transformers": [
        "gemma3_text",
        "phi3",
        "qwen3_moe",
        "mixtral",
        "deepseek_v3",
        "llama4",
        "qwen2_audio",
        "modernbert",
        "t5",
        "whisper",
        "wav2vec2",
        "clip",
        "dinov2",
        "rt_detr",
    ],
    "diffusers": ["UNet2DConditionModel", "FluxTransformer2DModel", "WanTransformer3DModel"],
    "timm": ["convnext_tiny", "efficientnet_b0", "swin_tiny_patch4_window7_224"],
}
TOO_LARGE_AT_THE_DEFAULT_BATCH = {"qwen2_audio", "WanTransformer3DModel"}


def compare(library: str, name: str, directory: Path) -> subprocess.CompletedProcess:
    if not Path(NEW_TORCH_PYTHON).exists():
        skip_or_fail(f"there is no {NEW_TORCH_PYTHON}: run ci/setup.sh --tests")
    return subprocess.run(
        [NEW_TORCH_PYTHON, ROOT / "tests/torch/helpers/popular_architectures.py", library, name, directory],
        env={**os.environ, "PYTHONPATH": str(ROOT / "python")},
        capture_output=True,
        text=True,
        timeout=900,
    )


def simulate(directory: Path, *options: str) -> subprocess.CompletedProcess:
    return subprocess.run(
        [PROGRAM, "simulate", "--model=model.json", "--gpu=h100", "--ranks=8", "--no-report", *options],
        cwd=directory,
        capture_output=True,
        text=True,
        timeout=300,
    )


@pytest.mark.parametrize(("library", "name"), [(library, name) for library in WORKING for name in WORKING[library]])
def test_the_gradients_are_pytorchs_and_the_file_gets_an_answer(library, name, tmp_path):
    done = compare(library, name, tmp_path)
    assert done.returncode == 0, done.stderr
    for what, (recorded, real) in json.loads(done.stdout).items():
        assert recorded == real, what
    done = simulate(tmp_path)
    if name in TOO_LARGE_AT_THE_DEFAULT_BATCH:
        assert done.returncode == 2 and "give yours with --batch" in done.stderr
        done = simulate(tmp_path, "--batch=1")
    assert done.returncode == 0 and "A sample has" in " ".join(done.stdout.split()), done.stderr


@pytest.mark.parametrize("name", ["JoyImageEditPlusTransformer3DModel", "CosmosControlNetModel"])
def test_a_model_with_unusual_inputs_asks_for_them(name, tmp_path):
    done = compare("diffusers", name, tmp_path)
    assert done.returncode in (2, 3) and "Traceback" not in done.stderr
    assert "--inputs my_code:inputs" in done.stderr.splitlines()[-1]
