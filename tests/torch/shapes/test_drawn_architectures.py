# SPDX-License-Identifier: Apache-2.0
"""Twenty architectures have PyTorch's parameters and ready order with default inputs, or get a clear error.

random.Random(63) drew them from the 645 model types of Transformers 5.27, the 159 models of Diffusers 0.43, and the
100 families of timm 1.0.32.
"""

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
    "transformers": ["pocket_tts_audio_tokenizer_encoder", "pocket_tts_audio_tokenizer_decoder", "llama4",
                     "inkling_text", "qwen3_vl_moe_vision", "deepseek_v3", "nemotron3_diarization", "data2vec-audio",
                     "d_fine", "gptj", "liquid_codec", "cvt"],
    "diffusers": ["WanVACETransformer3DModel", "AutoencoderKLHunyuanImage"],
    "timm": ["tinynext_s", "densenet264d", "inception_v3", "focalnet_base_lrf"],
}


def compare(library: str, name: str, directory: Path) -> subprocess.CompletedProcess:
    if not Path(NEW_TORCH_PYTHON).exists():
        skip_or_fail(f"there is no {NEW_TORCH_PYTHON}: run ci/setup.sh --tests")
    return subprocess.run(
        [NEW_TORCH_PYTHON, Path(__file__).with_name("drawn_architectures.py"), library, name, directory],
        env={**os.environ, "PYTHONPATH": str(ROOT / "python")}, capture_output=True, text=True, timeout=900)


@pytest.mark.parametrize(("library", "name"), [(library, name) for library in WORKING for name in WORKING[library]])
def test_the_gradients_are_pytorchs_and_the_file_gets_an_answer(library, name, tmp_path):
    done = compare(library, name, tmp_path)
    assert done.returncode == 0, done.stderr
    for what, (recorded, real) in json.loads(done.stdout).items():
        assert recorded == real, what
    done = subprocess.run([PROGRAM, "simulate", "--model=model.json", "--gpu=h100", "--ranks=8", "--no-report"],
                          cwd=tmp_path, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0 and "A sample has" in " ".join(done.stdout.split()), done.stderr


@pytest.mark.parametrize("name", ["JoyImageEditPlusTransformer3DModel", "CosmosControlNetModel"])
def test_the_others_ask_for_inputs(name, tmp_path):
    done = compare("diffusers", name, tmp_path)
    assert done.returncode in (2, 3) and "Traceback" not in done.stderr
    assert "--inputs my_code:inputs" in done.stderr.splitlines()[-1]
