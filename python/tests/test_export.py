# SPDX-License-Identifier: Apache-2.0
"""mergewise_export as a user runs it, on real modules."""

import importlib.util
import json
import math
import os
import shutil
import sys

import pytest
from export_run import TESTS, export, in_torch, mergewise, need, read

pytestmark = pytest.mark.extended


@pytest.fixture(scope="module", autouse=True)
def torch():
    need("torch")


def exported(*arguments, **options):
    done = export(*arguments, "-o", "-", "--passes", 3, **options)
    assert done.returncode == 0, done.stderr
    return read(done.stdout), done.stderr


def toy(name, *arguments, shape="8"):
    return exported("--model", f"export_models:{name}", "--batch", 2, "--input-shape", shape, *arguments)


@pytest.fixture(scope="module")
def resnet18(tmp_path_factory):
    need("torchvision")
    file = tmp_path_factory.mktemp("export") / "resnet18.yaml"
    done = export(
        "--model", "torchvision.models:resnet18", "--batch", 2, "--input-shape", "3,64,64", "-o", file, "--passes", 3
    )
    assert done.returncode == 0, done.stderr
    return file, done


def test_resnet18_has_our_tensors_and_ready_order(resnet18):
    model = read(resnet18[0].read_text())
    ours = mergewise("describe", "resnet18", "--image-size", 64, "--format", "json")
    assert len(model.tensors) == 62
    assert model.order == ours["ready_order"]
    assert {t["name"]: t["shape"] for t in model.tensors} == {t["name"]: t["shape"] for t in ours["tensors"]}


def test_resnet18_times_are_measured_and_add_up(resnet18):
    model = read(resnet18[0].read_text())
    assert model.keys["schema"] == "mergewise/model/1" and model.keys["name"] == "resnet18"
    assert model.keys["batch"] == 2 and model.keys["times"] == "measured"
    assert "torch" in model.keys["source"] and "1 thread, median of 3 passes" in model.keys["source"]
    assert min(model.times("backward_ns")) >= 0 and sum(model.times("backward_ns")) > 0
    assert min(model.times("forward_ns")) >= 0 and sum(model.times("forward_ns")) == model.keys["forward_ns"] > 0


def test_mergewise_loads_the_file(resnet18):
    model = read(resnet18[0].read_text())
    loaded = mergewise("describe", resnet18[0], "--format", "json")
    assert loaded["ready_order"] == model.order
    assert loaded["times"] == "measured" and loaded["forward_ns"] == pytest.approx(model.keys["forward_ns"])


def test_the_summary_fits_a_screen_and_says_what_is_next(resnet18):
    file, done = resnet18
    assert done.stdout == "" and len(done.stderr.splitlines()) <= 24
    assert "resnet18, batch 2: 62 tensors, 11,689,512 parameters" in done.stderr
    assert f"mergewise describe {file}" in done.stderr and f"workloads: [{{file: {file}}}]" in done.stderr


def test_auxiliary_heads_are_ready_where_they_ran():
    need("torchvision")
    kwargs = json.dumps({"aux_logits": True, "init_weights": False})
    model, _ = exported("--model", "torchvision.models:googlenet", "--kwargs", kwargs, "--batch", 1)
    assert model.order == mergewise("describe", "googlenet", "--format", "json")["ready_order"]


def test_a_tied_tensor_is_one_and_ready_with_its_last_use():
    model, errors = toy("Tied", "--input-dtype", "long", "--vocab", 50, shape="12")
    assert model.order == ["decoder.bias", "middle.bias", "middle.weight", "embedding.weight"]
    assert "warning" not in errors


def test_frozen_parameters_are_left_out_and_unused_ones_marked():
    model, errors = toy("Partial")
    assert model.order == ["last.bias", "last.weight", "unused.bias", "unused.weight", "first.bias", "first.weight"]
    assert [(one["name"], one["backward_ns"], one["forward_ns"]) for one in model.tensors if "unused" in one] == [
        ("unused.bias", 0, 0),
        ("unused.weight", 0, 0),
    ]
    assert "frozen (requires_grad is False): frozen.weight, frozen.bias" in errors
    assert "(the loss does not depend on them): unused.weight, unused.bias" in errors


def test_what_the_model_prints_stays_out_of_the_file():
    _, errors = toy("Partial")  # read() takes no other line
    assert "printed by the model" in errors


def test_inputs_and_loss_can_be_the_users():
    inputs = ["--model", "export_models:Heads", "--batch", 2, "--inputs", "export_models:two_inputs"]
    both, _ = exported(*inputs)
    assert sorted(both.order) == ["left.bias", "left.weight", "right.bias", "right.weight"]
    left, _ = exported(*inputs, "--loss", "export_models:left_only")
    assert left.used == ["left.bias", "left.weight"]


@pytest.mark.parametrize("kwargs", ['{"as_dict": true}', '{"as_dict": false}'])
def test_a_loss_in_the_output_is_the_loss(kwargs):
    model, _ = toy("OwnLoss", "--kwargs", kwargs)
    assert model.used == ["used.bias", "used.weight"]


@pytest.mark.parametrize("shape, classes", [([3], 3), ([2, 3], 3), ([2, 7, 4], 4), ([2, 3, 5, 6], 3)])
def test_the_default_loss_knows_where_the_classes_lie(shape, classes):
    lines = [
        "import torch; from mergewise_export.training import DefaultLoss",
        f"print(DefaultLoss(torch)((torch.zeros({shape}, requires_grad=True), 'no tensor')).item())",
    ]
    assert float(in_torch("\n".join(lines))) == pytest.approx(math.log(classes))  # of equal logits


def test_an_unsteady_ready_order_is_said():
    model, errors = toy("Unsteady", "--warmup", 1)
    assert sorted(model.order) == ["a.bias", "a.weight", "b.bias", "b.weight"]
    assert "the ready order was another in " in errors


def test_a_gradient_that_comes_twice_counts_when_it_is_complete():
    model, errors = toy("Twice")
    layers = ["third", "second", "first"]
    assert model.order == [f"{layer}.{kind}" for layer in layers for kind in ("bias", "weight")]
    assert "ready more than once a pass, the last time counts: second.bias, second.weight" in errors


def test_a_parameter_that_the_backward_pass_gives_nothing_is_marked_as_unused():
    model, errors = toy("NoGradient")
    assert model.used == ["used.bias", "used.weight"] and "ignored" in model.order
    assert "(the loss does not depend on them): ignored" in errors


def test_lazy_parameters_have_shapes_after_the_first_pass():
    model, _ = toy("lazy")
    assert {t["name"]: t["shape"] for t in model.tensors}["0.weight"] == [4, 8]


def test_words_that_yaml_knows_are_names(tmp_path):
    file = tmp_path / "words.yaml"
    arguments = ["--model", "export_models:named_on", "--batch", 2, "--input-shape", 8, "--name", "null", "-o", file]
    assert export(*arguments).returncode == 0
    assert read(file.read_text()).tensors[0]["layer"] == "on"
    assert mergewise("describe", file, "--format", "json")["name"] == "null"


def test_a_model_in_the_current_folder_is_found_and_the_file_lands_there(tmp_path):
    shutil.copy(TESTS / "export_models.py", tmp_path / "mine.py")
    done = export("--model", "mine:Tied", "--batch", 2, "--inputs", "mine:ids", folder=tmp_path)
    assert done.returncode == 2 and "mine has no 'ids'" in done.stderr
    done = export(
        "--model", "mine:Partial", "--batch", 2, "--input-shape", 4, "--kwargs", '{"width": 4}', folder=tmp_path
    )
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "Partial.yaml").exists()


def test_a_folder_gets_the_file(tmp_path):
    for flag, name, folder in [("--out", "new", f"{tmp_path}/models/"), ("--output", "again", tmp_path / "models")]:
        done = export("--model", "export_models:Partial", "--batch", 2, "--input-shape", 8, "--name", name, flag, folder)
        assert done.returncode == 0, done.stderr
        assert (tmp_path / "models" / f"{name}.yaml").is_file()


@pytest.mark.parametrize("words", [[], ["--shapes"], ["-o", "."]])
def test_a_file_that_nobody_named_is_rejected_before_the_model_is_built(tmp_path, words):
    text = "# schema: mergewise/model/1\nepochs: 90\n"
    (tmp_path / "net.yaml").write_text(text)
    done = export("--model", "missing:net", "--batch", 2, *words, folder=tmp_path)
    assert done.returncode == 2 and "net.yaml: exists and is no model file" in done.stderr
    assert [file.read_text() for file in tmp_path.iterdir()] == [text]


def test_an_older_model_file_gets_a_timestamp(tmp_path):
    older = ['\ufeffname: a\r\nschema: "mergewise/model/1"\r\n'.encode(), b'{"schema": "mergewise/model/1"}']
    file = tmp_path / "Linear.yaml"
    for content, name in zip(older, ["Linear-19700102T000000Z.yaml", "Linear-19700102T000000Z-2.yaml"]):
        file.write_bytes(content)
        os.utime(file, (86400, 86400))
        done = export("--model", "torch.nn:Linear", "--kwargs", '{"in_features": 8, "out_features": 4}', "--batch", 2,
                      "--input-shape", 8, folder=tmp_path)
        assert done.returncode == 0 and f"Older: {name}" in done.stderr, done.stderr
        assert (tmp_path / name).read_bytes() == content and read(file.read_text()).keys["name"] == "Linear"


@pytest.mark.parametrize(("output", "code"), [("mine.py", 2), ("width.yaml", 2), ("older.yaml", 0)])
def test_the_output_replaces_no_input(tmp_path, output, code):
    source = "import torch\ndef net(): return torch.nn.Linear(8, int(open('width.yaml').read()))\n"
    files = {"mine.py": source, "width.yaml": "4", "older.yaml": ""}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    done = export("--model", "mine:net", "--batch", 2, "--input-shape", 8, "-o", output, folder=tmp_path)
    assert done.returncode == code, done.stderr
    assert ((tmp_path / output).read_text() == files[output]) == (code == 2)


MISTAKES = [
    (["export_models:line_break", "--input-shape", "8"], 2, r"parameter 'a\nb.weight' has characters that are no text"),
    (["export_models:Partial", "--name", "a\tb"], 2, "expected a printable name"),
    (["export_models:Tied"], 3, "add --input-dtype long --vocab 50 --input-shape 128"),
    (["nowhere.at:all"], 2, "there is no module 'nowhere'"),
    (["export_models"], 2, "expected package.module:name"),
    (["export_models:missing"], 2, "export_models has no 'missing'"),
    (["export_models:a_number"], 2, "expected a function or a class to call"),
    (["export_models:a_module"], 2, "is a module already"),
    (["export_models:a_text"], 2, "expected a torch.nn.Module"),
    (["export_models:raises"], 2, "failed: ValueError: first line"),
    (["export_models:exits"], 2, "ended the program (SystemExit: 4)"),
    (["export_models:Partial", "--kwargs", '{"depth": 3}'], 2, "failed: TypeError: "),
    (["export_models:Partial", "--kwargs", "[1]"], 2, "expected a JSON object"),
    (["export_models:half"], 2, "parameter '1.weight' is float16, expected float32"),
    (["export_models:all_frozen"], 2, "no parameter requires a gradient"),
    (["export_models:Partial", "--device", "tpu"], 2, "expected cpu, cuda or cuda:N"),
    (["export_models:Partial", "--input-dtype", "long"], 2, "needs --vocab and --input-shape"),
    (["export_models:Partial", "--vocab", "5"], 2, "add --input-dtype long"),
    (["export_models:Partial", "--inputs", "export_models:a_text"], 2, "expected a tuple or a dict"),
    (["export_models:Partial", "--inputs", "export_models:raises"], 2, "(2) failed: ValueError: first line"),
    (["export_models:Partial", "--inputs", "export_models:raises", "--vocab", "5"], 2, "leave one of them out"),
    (["export_models:Partial", "-o", "no/such/folder.yaml"], 2, "there is no directory no/such"),
    (["export_models:Partial", "-o", "export_models.py/"], 2, "making the directory export_models.py/ failed"),
    (["export_models:Partial", "--input-shape", "1000000000,1000000"], 2, "making 2 inputs of [1000000000, 1000000]"),
    (["export_models:Partial", "--input-shape", "8", "-o", "/dev/full"], 2, "/dev/full: cannot be written"),
    (["export_models:Partial", "--input-shape", "9"], 3, "the forward pass failed: RuntimeError: "),
    (["export_models:Partial", "--input-shape", "8", "--loss", "export_models:raises"], 3, "the loss failed: "),
    (["export_models:Partial", "--input-shape", "8", "--loss", "export_models:a_text"], 3, "the loss is str"),
    (["export_models:Partial", "--input-shape", "8", "--loss", "export_models:no_scalar"], 3, "a tensor of [2, 8]"),
    (["export_models:Partial", "--input-shape", "8", "--loss", "export_models:detached"], 3, "there are no gradients"),
]


@pytest.mark.parametrize("arguments, code, words", MISTAKES, ids=[" ".join(case[0]) for case in MISTAKES])
def test_a_mistake_is_one_sentence(arguments, code, words):
    done = export("--batch", 2, "--model", *arguments)
    assert done.returncode == code, done.stderr
    message = done.stderr.removesuffix("usage: mergewise export [OPTIONS] (see --help)\n").splitlines()[-1]
    assert message.startswith("mergewise: ") and words in message
    assert "Traceback" not in done.stderr and "second line" not in done.stderr
    assert not list(TESTS.glob("*.yaml"))


@pytest.mark.parametrize("arguments", [["bfloat"], ["half", "--grad-dtype", "BF16"]], ids=["as made", "converted"])
def test_the_file_records_gradients_of_16_bits(arguments, tmp_path):
    file = tmp_path / "model.yaml"
    done = export("--model", f"export_models:{arguments[0]}", *arguments[1:], "--batch", 2, "--input-shape", 8, "-o", file)
    assert done.returncode == 0 and "bf16 gradients" in done.stderr, done.stderr
    assert mergewise("describe", file, "--format", "json")["grad_dtype"] == "bf16"


def test_autocast_alone_leaves_fp32_gradients():
    model, _ = toy("Autocast")
    assert model.tensors and "grad_dtype" not in model.keys


def test_a_batch_that_no_model_file_may_have_is_refused():
    done = export("--batch", (1 << 20) + 1, "--model", "export_models:Partial")
    assert done.returncode == 2 and "'1048577': expected a whole number from 1 to 1048576" in done.stderr


def test_debug_shows_where_an_error_comes_from():
    done = export("--batch", 2, "--model", "export_models:raises", "--debug")
    assert done.returncode == 2 and "Traceback" in done.stderr and "in raises" in done.stderr


@pytest.mark.skipif(importlib.util.find_spec("torch") is not None, reason="this Python has torch")
def test_a_python_without_torch_is_named():
    done = export("--batch", 2, "--model", "export_models:Tied", python=sys.executable)
    assert done.returncode == 2 and "Traceback" not in done.stderr
    assert f"torch is not installed for {sys.executable}" in done.stderr


NEEDS_AUTOCAST = ("--model", "export_models:NeedsAutocast", "--batch", 2, "--input-shape", 8, "--device", "cpu")


def test_arithmetic_times_the_step_under_autocast_and_says_so():
    arguments = (*NEEDS_AUTOCAST, "-o", "-")
    done = export(*arguments, "--arithmetic", "BF16")
    assert done.returncode == 0, done.stderr
    assert "autocast to bf16" in done.stdout and "grad_dtype: bf16" not in done.stdout
    assert "no autocast" in export(*arguments).stderr


@pytest.mark.parametrize(("arguments", "message"), [
    (("tf32",), "needs an A100"), (("fp32", "--grad-dtype", "bf16"), "needs fp32 parameters"),
    (("bf16", "--shapes"), "has no effect")])
def test_an_arithmetic_that_would_not_be_used_is_rejected(arguments, message):
    done = export(*NEEDS_AUTOCAST, "-o", "-", "--arithmetic", *arguments)
    assert done.returncode == 2 and message in done.stderr
