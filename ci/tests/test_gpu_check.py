# SPDX-License-Identifier: Apache-2.0
"""What ci/gpu_check.sh makes of its steps, with programs that only pretend; and that it says when there is no GPU."""

import json
import os
import shutil
import subprocess

import pytest

from .conftest import SOURCE

LISTS = """#!/usr/bin/env bash
if [ "$1" = list ]; then
  echo '      "summary": "%s"'
elif [ "$1" = run ]; then
  while [ "$1" != --out ]; do shift; done
  mkdir -p "$2" && echo '{"cases": []}' >"$2/result.json"
  echo 'strategy  buckets       step [95 %%]'
  echo 'wfbp  161  41.5 [41.2, 41.9]  3.0'
fi
"""
PASSES = '#!/usr/bin/env bash\necho "[  PASSED  ] 3 tests."\n'
BENCHMARKS = [{"name": "gemm_tf32/8192/iterations:1", "flop/s": 3.5e14},
              {"name": "copy/1000/iterations:1", "bytes/s": 1e9}, {"name": "copy/100000/iterations:1", "bytes/s": 3e12},
              *({"name": f"{name}/iterations:1", "compress of copy": compress, "decompress of copy": decompress}
                for name, compress, decompress in [
                    ("topk/1000", 0.01, 0.01), ("topk/67108864", 0.4, 0.9), ("topk/100000000", 0.5, 8.5e-1),
                    ("fp16/67108864", 0.8, 0.9), ("qsgd/67108864", 0.9, 0.799), ("randk/67108864", 9, 0.5)]),
              {"name": "int8/67108864/iterations:1", "compress of copy": 0.9, "reduce of copy": 0.7,
               "decompress of copy": 0.8},
              {"name": "qsgd/67108864/iterations:1", "decompress_8 of copy": 0.6, "decompress_64 of copy": 0.3}]
RATES = f"""#!/usr/bin/env bash
echo '{json.dumps({"benchmarks": BENCHMARKS}, indent=2)}' >"${{1#--benchmark_out=}}"
"""


@pytest.fixture
def bundle(tmp_path):
    """A folder that was taken to another machine."""
    shutil.copy(SOURCE / "ci/gpu_check.sh", tmp_path)
    shutil.copytree(SOURCE / "configs/models", tmp_path / "share/mergewise/configs/models")
    write(tmp_path, "bin/mergewise", LISTS % "GPU 0: Fake, 1 GiB, GPU-1")
    write(tmp_path, "libexec/contract_device_gpu", PASSES)
    write(tmp_path, "libexec/contract_compressors_gpu", PASSES + 'echo "$MERGEWISE_BUCKET_ELEMENTS $*"\n')
    write(tmp_path, "libexec/micro_gpu", RATES)
    write(tmp_path, "path/compute-sanitizer", "#!/usr/bin/env bash\necho '========= ERROR SUMMARY: 0 errors'\n")
    return tmp_path


def write(bundle, name, text):
    path = bundle / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def check(bundle, *arguments):
    return subprocess.run([bundle / "gpu_check.sh", *arguments], cwd=bundle, capture_output=True, text=True,
                          env={**os.environ, "PATH": f"{bundle}/path:{os.environ['PATH']}"})


def test_the_lowest_share_of_large_buckets_is_held_against_the_goal(bundle):
    screen = " ".join(check(bundle).stdout.split())
    for line in ("from 64 M elements on; the goal is 80 %", "topk 40 % 85 % below the goal", "fp16 80 % 90 % goal met",
                 "qsgd 90 % 79 % below the goal; for 8 ranks 60 %, for 64 30 %", "randk 900 % 50 % no goal",
                 "int8 90 % 80 % goal met; the kernel between the rounds: 70 %"):
        assert line in screen


def test_every_step_is_in_the_table_and_in_the_json(bundle):
    done = check(bundle, "--out", "all.json")
    assert done.returncode == 0, done.stderr
    screen = " ".join(done.stdout.split())
    for figure in ("1 x Fake, 1 GiB", "gemm_tf32 350.0 Tflop/s", "copy 3000 GB/s", "topk 40 % 85 %", "resnet50 wfbp 41.5"):
        assert figure in screen
    document = json.loads((bundle / "all.json").read_text())
    steps = {step["name"]: step for step in document["steps"]}
    assert list(steps) == ["selftest", "contract_compressors_gpu", "contract_device_gpu", "buckets of 6500000 elements",
                           "buckets of 20000000 elements", "nccl graphs", "nccl registered",
                           "rates", "replay resnet50", "replay bert_base", "replay graphs",
                           "memcheck contract_compressors_gpu", "memcheck contract_device_gpu",
                           "racecheck contract_compressors_gpu", "racecheck contract_device_gpu"]
    for elements in (6500000, 20000000):
        assert steps[f"buckets of {elements} elements"]["output"].endswith(
            f"\n{elements} --gtest_brief=1 --gtest_filter=*LargeBucket*")
    assert {step["verdict"] for step in steps.values()} == {"ok"}
    assert steps["replay resnet50"]["result"] == {"cases": []}
    assert all(name in screen for name in steps)


def test_the_bundles_programs_run_and_find_the_libraries(bundle):
    write(bundle, "lib/libneeded.so", "")
    write(bundle, "libexec/micro_gpu", RATES + 'test -f "$(dirname "$0")/../lib/libneeded.so"\n')
    done = check(bundle)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "contract_device_gpu" in done.stdout and "topk" in done.stdout
    assert (bundle / "lib/libneeded.so").exists()


@pytest.mark.parametrize("nccl", ["2.19.3", "2.28.9"])
def test_registered_buffers_are_checked_with_any_nccl(bundle, nccl):
    write(bundle, "bin/mergewise", LISTS.replace("[]", f'["NCCL {nccl}"]') % "GPU 0: Fake, 1 GiB, GPU-1")
    done = check(bundle)
    assert done.returncode == 0 and "nccl registered" in done.stdout
    assert "needs NCCL" not in done.stdout


def test_a_step_that_fails_is_named_and_stops_no_other(bundle):
    write(bundle, "libexec/contract_device_gpu", '#!/usr/bin/env bash\nprintf \'a\\t"quoted" \\\\ reason\\n\'; exit 1\n')
    done = check(bundle)
    assert done.returncode == 3
    row = next(line for line in done.stdout.splitlines() if line.startswith("contract_device_gpu"))
    assert "FAILED" in row and '"quoted" \\ reason' in row
    steps = json.loads((bundle / "gpu_check.json").read_text())["steps"]
    assert [step["verdict"] for step in steps] == ["ok", "ok", "FAILED", *["ok"] * 12]
    assert steps[2]["output"] == 'a "quoted" \\ reason'


def test_programs_that_were_not_built_are_left_out(bundle):
    shutil.rmtree(bundle / "libexec")
    done = check(bundle)
    assert done.returncode == 0 and done.stdout.count("run ci/build.sh release gpu_checks") == 4


def test_no_gpu_is_one_sentence_and_status_2(bundle):
    write(bundle, "bin/mergewise", LISTS % "no GPU can be used: there is no driver")
    done = check(bundle)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr == "gpu_check: no GPU can be used: there is no driver\n"
    assert not (bundle / "gpu_check.json").exists()


def test_bad_usage_says_so(bundle):
    done = check(bundle, "--fast")
    assert done.returncode == 2
    assert "usage" in done.stderr


def test_the_cublas_that_the_program_found_beside_pytorch_serves_the_rates(bundle):
    library = bundle / "nvidia/cu13/lib/libcublas.so.13"
    library.parent.mkdir(parents=True)
    subprocess.run(["cc", "-shared", "-xc", "/dev/null", "-o", library], check=True)
    write(bundle, "bin/mergewise", LISTS % "GPU 0: Fake, 1 GiB, GPU-1" + f"LD_PRELOAD={library} /bin/true\n")
    write(bundle, "libexec/micro_gpu", RATES + f'[[ "$LD_LIBRARY_PATH" == *{library.parent} ]]\n')
    assert check(bundle).returncode == 0


TORCH = """#!/usr/bin/env bash
case "$1:${2:-}" in
  -c:*) exit %d ;;
  *:--out) echo '{"times": []}' >"$3" && echo 'top-k Mergewise 12.5' ;;
  *:) printf '%%s\\n' a.passes a.needs_more a.fails ;;
  *:a.passes) echo "$PYTHONPATH $MERGEWISE_PROGRAM" ;;
  *:a.needs_more) echo 'needs 2 GPUs'; exit 77 ;;
  *) printf 'a.fails failed: on rank 1\\nmore\\n'; exit 1 ;;
esac
"""


def torch_steps(bundle, monkeypatch, probe_status):
    write(bundle, "share/mergewise/cuda_torch/run.py", "")
    write(bundle, "mergewise-1.whl", "")
    write(bundle, "path/trainer", TORCH % probe_status)
    monkeypatch.setenv("MERGEWISE_CUDA_TORCH_PYTHON", "trainer")
    monkeypatch.delenv("PYTHONPATH", raising=False)
    done = check(bundle)
    steps = json.loads((bundle / "gpu_check.json").read_text())["steps"]
    return done, [(step["name"], step["verdict"], step["output"]) for step in steps if step["name"].startswith("torch")]


def test_the_race_is_on_the_screen_and_in_the_json(bundle, monkeypatch):
    done, _ = torch_steps(bundle, monkeypatch, probe_status=0)
    steps = {step["name"]: step for step in json.loads((bundle / "gpu_check.json").read_text())["steps"]}
    assert "top-k Mergewise 12.5" in done.stdout and steps["race"]["result"] == {"times": []}
    assert "result" not in steps["torch a.passes"]


def test_each_case_of_pytorch_is_a_step(bundle, monkeypatch):
    done, steps = torch_steps(bundle, monkeypatch, probe_status=0)
    assert done.returncode == 3 and "a.fails failed: on rank 1" in done.stdout
    assert steps == [("torch a.passes", "ok", f"{bundle}/mergewise-1.whl {bundle}/bin/mergewise"),
                     ("torch a.needs_more", "left out", "needs 2 GPUs"),
                     ("torch a.fails", "FAILED", "a.fails failed: on rank 1\nmore")]


def test_the_screen_says_why_pytorch_is_left_out(bundle, monkeypatch):
    assert "PyTorch was not checked" in check(bundle).stdout
    done, steps = torch_steps(bundle, monkeypatch, probe_status=1)
    assert done.returncode == 0 and "trainer has no PyTorch" in done.stdout
    assert [step[:2] for step in steps] == [("torch", "left out")]
