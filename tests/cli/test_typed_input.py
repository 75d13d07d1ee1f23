# SPDX-License-Identifier: Apache-2.0
"""Loosely typed input gives the same result as its canonical form, or an error message that names the cause."""

import json
import shutil
from pathlib import Path

import pytest
from processes import ROOT

pytestmark = pytest.mark.sanitized


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("p.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "p",
                "forward_ns": 0,
                "ranks": 2,
                "all_reduce": {"model": "linear", "a_ns": 1000, "b_ns_per_byte": 1},
                "tensors": [{"name": name, "bytes": 4000, "backward_ns": 0} for name in "abcd"],
            }
        )
    )
    shutil.copy(ROOT / "configs/models/tiny.yaml", "M.YAML")


def simulate(program, **keys):
    """Values are YAML as it is typed."""
    clean = {
        "name": "c",
        "workloads": "[{profile: p.json}]",
        "strategies": "[ddp]",
        "clusters": "[ethernet_10g]",
        "ranks": "[2]",
    }
    Path("c.yaml").write_text("".join(f"{key}: {value}\n" for key, value in (clean | keys).items()))
    return program.run("simulate", "c.yaml", "--format", "json")


def outcome(done):
    assert done.returncode == 0, done.stderr
    result = json.loads(done.stdout)
    return result["config"], result["cases"]


@pytest.mark.parametrize(
    ("key", "form", "typed", "plain"),
    [
        ("strategies", "[{ddp: {cap_bytes: X}}]", "25MiB", "26214400"),
        ("strategies", "[{ddp: {cap_bytes: X}}]", '"8.1 kB"', "8100"),
        ("strategies", "[{bytescheduler: {partition: X}}]", "1KiB", "1024"),
        ("strategies", "[{horovod: {cycle_ns: X}}]", "10us", "1e4"),
        ("bandwidths_gbps", "[X]", "1GBps, 500mbps, 3gbps", "8, 0.5, 3"),
        ("update", "{model: linear, a_ns: X, b_ns_per_byte: 0}", "2ms", "2e6"),
    ],
)
def test_a_number_with_a_unit_is_the_plain_one(program, key, form, typed, plain):
    first, second = (outcome(simulate(program, **{key: form.replace("X", value)})) for value in (typed, plain))
    assert first == second


@pytest.mark.parametrize(
    ("cap", "code", "said"),
    [
        ("25MB", 0, "PyTorch counts MiB"),
        ("25", 0, "below the median tensor"),
        ("10us", 2, "one of B, kB"),
        ("25M", 2, "25MB for powers of 1000 or 25MiB"),
        ("1e20", 2, "too large"),
    ],
)
def test_a_doubtful_cap_is_told_alike_in_a_config_and_a_flag(program, cap, code, said):
    for done in (
        simulate(program, strategies=f"[{{ddp: {{cap_bytes: {cap}}}}}]"),
        program.run("plan", "--profile", "p.json", "--strategy", "ddp", "--option", f"cap_bytes={cap}"),
    ):
        assert done.returncode == code and said in done.stderr


@pytest.mark.parametrize(("number", "said"), [('"10"', "the text '10'"), ("010", "leading zero")])
def test_options_read_numbers_as_the_rest_of_a_config_does(program, number, said):
    for keys in ({"ranks": number}, {"strategies": f"[{{ddp: {{cap_bytes: {number}}}}}]"}):
        assert said in simulate(program, **keys).stderr


@pytest.mark.parametrize("rate", ["10g", "10G"])
def test_a_rate_that_may_be_bits_or_bytes_is_refused_with_both(program, rate):
    for done in (simulate(program, bandwidths_gbps=f"[{rate}]"), program.run("calibrate", "--link", f"5,{rate}")):
        assert done.returncode == 2 and "10gbps for bits or 10GBps for bytes" in done.stderr


def test_flags_take_units(program):
    record = program.json(
        "calibrate", "--ranks", 1, "--link", "2ms,1GBps", "--largest", "1kB", "--budget", "9e6us", "--format", "json"
    )
    assert (record["link"], record["largest_bytes"], record["budget_ns"]) == ({"a_us": 2000, "gbps": 8}, 1000, 9e9)


@pytest.mark.parametrize(("peak", "noted"), [("35", True), ("35TFLOPS", False)])
def test_a_peak_rate_without_its_unit_gets_a_note(program, peak, noted):
    Path("a.yaml").write_text(
        f"{{schema: mergewise/accelerator/1, name: a, peak_flops: {peak}, flops_fraction: 1, "
        "memory_bytes_per_s: 900GBps, bandwidth_fraction: 1, arithmetic: fp32}"
    )
    for done in (
        program.run("describe", "resnet18", "--accelerator", "a.yaml"),
        simulate(program, workloads="[{model: resnet18, batch: 1}]", accelerators="[a.yaml]"),
    ):
        assert done.returncode == 0 and ("35 FLOP/s" in done.stderr) == noted, done.stderr


def test_ids_count_in_any_case_in_a_config(program):
    line = "{model: linear, a_ns: 1, b_ns_per_byte: 1}"
    typed = {
        "strategies": "[MG-WFBP, {DDP: {Unit: Layer}}]",
        "clusters": "[Ethernet-10G]",
        "grad_dtype": "BF16",
        "workloads": "[{model: ResNet18, batch: 1}]",
        "accelerators": "[H100]",
        "compressors": "[TopK]",
        "compressor_costs": f"{{TOPK: {{compress: {line}, decompress: {line}}}}}",
    }
    clean = {key: value.lower().replace("-", "_") for key, value in typed.items()}
    assert outcome(simulate(program, **typed)) == outcome(simulate(program, **clean))


@pytest.mark.parametrize(
    ("typed", "clean"),
    [
        ("describe VGG16 --accelerator H100 --format JSON", "describe vgg16 --accelerator h100 --format json"),
        ("plan --profile p.json --strategy MG-WFBP --compressor None", "plan --profile p.json --strategy mg_wfbp"),
        ("list Clusters", "list clusters"),
    ],
)
def test_ids_count_in_any_case_on_the_command_line(program, typed, clean):
    assert program.run(*typed.split()).stdout == program.run(*clean.split()).stdout != ""


@pytest.mark.parametrize("name", ["M.YAML", "plain"])
def test_a_model_file_may_have_any_name(program, name):
    Path("M.YAML").rename(name)
    assert program.run("describe", name).stdout.startswith("tiny")


@pytest.mark.parametrize(
    ("command", "said"),
    [
        ("lists", "'lists', did you mean 'list'"),
        ("import torch_trace t.json", "did you mean 'torch-trace'"),
        ("recommend --model cnn.yaml", "cnn.yaml: cannot open"),
        ("describe p.json", "this is a profile"),
        ("run break_even", "this is a config of `mergewise simulate`"),
        ("simulate cluster", "this is a config of `mergewise run`"),
        ("plan --strategy ddp --profile M.YAML", "mergewise calibrate --file"),
    ],
)
def test_the_wrong_word_is_named_with_the_right_command(program, command, said):
    done = program.run(*command.split())
    assert done.returncode == 2 and said in done.stderr, done.stderr


@pytest.mark.parametrize(
    "command", ["run", "simulate", "calibrate", "recommend", "reproduce", "plan", "import timings"]
)
def test_out_and_output_are_one_option(program, command):
    assert "-o,--out,--output" in program.run(*command.split(), "--help").stdout.replace(" ", "")


@pytest.mark.parametrize(
    ("workloads", "said"),
    [
        ("\n\t- {profile: p.json}", "a tab"),
        ("\n  - model: resnet18\n\t batch: 8", "a tab"),
        ("\n\tmodel: resnet18", "a tab"),
        ("\n  - profile:\xa0p.json", "no-break space"),
        ("\n\xa0\xa0- profile: p.json", "no-break space"),
        ("[{profile: p.json}]\naccumulation:\xa02", "no-break space"),
    ],
)
def test_what_only_looks_like_a_space_is_named(program, workloads, said):
    done = simulate(program, workloads=workloads)
    assert done.returncode == 2 and said in done.stderr, done.stderr


@pytest.mark.parametrize("bandwidths", [1, 101])
def test_an_iteration_of_no_time_makes_no_nan(program, bandwidths):
    simulate(program, ranks="[1]", strategies="[wfbp]", bandwidths_gbps=list(range(1, bandwidths + 1)))
    done = program.run("simulate", "c.yaml")
    assert done.returncode == 0 and "nan" not in done.stdout


def test_a_list_without_brackets_is_told_so(program, tmp_path):
    (tmp_path / "job.yaml").write_text("name: job\nworkloads:\n  - model: gpt2\n    batch: 8, 16\nstrategies: [ddp]\n")
    done = program.run("simulate", tmp_path / "job.yaml")
    assert done.returncode == 2 and "job.yaml:4:12" in done.stderr and "a list needs square brackets" in done.stderr
