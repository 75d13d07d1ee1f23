# SPDX-License-Identifier: Apache-2.0
"""The command `mergewise-export`. Exit codes: 0 fine, 2 bad usage, 3 a training pass failed."""

import argparse
import contextlib
import json
import math
import os
import sys
import traceback
from pathlib import Path

from mergewise_export import __version__, binary_requests, shapes_command, training
from mergewise_export.arithmetic import ARITHMETICS, AUTOCAST, check_arithmetic, precision_context
from mergewise_export.command_line import Parser, fit_to_standard_error
from mergewise_export.errors import ExportError, UsageError, describe, some, told_as
from mergewise_export.grad_dtype import TORCH_NAMES, grad_dtype_of
from mergewise_export.inputs import inputs_of
from mergewise_export.output import InputWatch, output_path, reject_foreign_file, rename_with_timestamp
from mergewise_export.passes import CudaClock, HostClock, Trainer, sparse_names
from mergewise_export.summary import summary
from mergewise_export.times import summarise
from mergewise_export.tokens import advice_on_tokens
from mergewise_export.unused import unused_names
from mergewise_export.user_model import check_name, to_yaml

# Inputs, targets and the factory's weights are the same at every call.
SEED = 1
# The largest that a model file may have.
MAX_BATCH = 1 << 20


def main(arguments=None):
    words = list(sys.argv[1:] if arguments is None else arguments)
    if words[:1] == [binary_requests.COMMAND]:
        return binary_requests.answer(words[1], _parser().parse(words[2:]))
    parser = _parser()
    options = parser.parse(words)
    if not (options.batch or options.shapes):
        parser.error("the following arguments are required: --batch (or --shapes)")
    try:
        _export(options)
        return 0
    except ExportError as error:
        if options.debug:
            traceback.print_exc()
        print(fit_to_standard_error(f"mergewise: {error}"), file=sys.stderr)
        return error.code
    except KeyboardInterrupt:
        return 130


def _parser():
    parser = Parser(
        prog="mergewise export",
        description="Times the forward and backward passes of a PyTorch model and writes a Mergewise model file. "
        "The file lists the gradient tensors in the order in which they become ready, with their times. "
        "With --shapes it records the layers' shapes instead, which needs no GPU and no weights. "
        "`mergewise export` and `mergewise-export` are the same.",
        examples=[
            ("Write resnet18.yaml", "mergewise export --model torchvision.models:resnet18 --batch 32"),
            ("Time the model that build() of my.py returns, on inputs from batch()",
             "mergewise export --model my:build --inputs my:batch --batch 8 -o my.yaml"),
            ("Record its shapes, for any GPU and batch size",
             "mergewise export --shapes --model my:build --inputs my:batch -o my.yaml"),
        ],
        epilog="Exit codes: 0 success, 2 bad usage, 3 a training pass failed.",
    )
    add = parser.add_argument
    add("--model", required=True, metavar="MODULE:FACTORY", help="model factory, e.g. torchvision.models:resnet18; "
        "with --shapes also a config of Transformers, Diffusers, timm or peft, or OWNER/NAME on the Hugging Face hub")
    add("--kwargs", type=_json_object, default={}, metavar="JSON", help="its arguments, e.g. '{\"num_classes\": 10}'")
    add("--batch", type=_batch, metavar="N", help="batch size per rank (required without --shapes)")
    add("--shapes", action="store_true", help="record layer shapes instead of times")
    add("--lora", type=_positive, metavar="N", help="with --shapes: train only LoRA adapters of this rank")
    add("--sequence-length", type=_positive, metavar="N", help="with --shapes: tokens in a config's default inputs")
    add("--image-size", type=_positive, metavar="N", help="with --shapes: side of an image in those inputs")
    add("--input-shape", type=_shape, metavar="D,D,..", help="shape of one sample (default: 3,224,224)")
    add("--input-dtype", choices=["float", "long"], help="random numbers (default) or token ids, which need --vocab")
    add("--vocab", type=_positive, metavar="N", help="vocabulary size: token ids are 0 to N-1")
    add("--inputs", metavar="MODULE:FUNCTION", help="takes the batch size, returns a tuple or dict of all inputs")
    add(
        "--loss",
        metavar="MODULE:FUNCTION",
        help="takes the model's output, returns the loss (default: the output's .loss, else the sum of the cross "
        "entropies of its tensors against random classes)",
    )
    add(
        "--grad-dtype",
        choices=list(TORCH_NAMES),
        type=str.lower,
        help="convert the model, and so its gradients, to this dtype (default: no conversion)",
    )
    add("--arithmetic", choices=ARITHMETICS, type=str.lower, help="precision of the timed step; bf16 and fp16 run it "
        "under autocast, which keeps the gradients' dtype (default: as PyTorch and the model set it)")
    add("--device", metavar="DEVICE", help="device: cpu, cuda or cuda:N (default: cuda if available; "
        "--shapes uses fake tensors unless you name one)")
    add("--threads", type=_positive, metavar="N", help="CPU threads (default: PyTorch's own setting)")
    add("--passes", type=_positive, default=10, metavar="N", help="measured passes (default: 10)")
    add("--warmup", type=_positive, default=3, metavar="N", help="warm-up passes (default: 3)")
    add("--name", help="name of the model (default: the name of the factory)")
    add("-o", "--output", "--out", metavar="PATH", help="file or DIR/ (default: NAME.yaml); - is standard output")
    add("--debug", action="store_true", help="print a traceback on errors")
    add("-V", "--version", action="version", version=f"mergewise-export {__version__}", help="print the version")
    return parser


def _positive(text, largest=1 << 30):
    if not text.isdecimal() or not 1 <= int(text) <= largest:
        raise argparse.ArgumentTypeError(f"'{text}': expected a whole number from 1 to {largest}")
    return int(text)


def _batch(text):
    return _positive(text, MAX_BATCH)


def _shape(text):
    return tuple(_positive(part.strip()) for part in text.split(","))


def _json_object(text):
    try:
        value = json.loads(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"'{text}' is no JSON: {error}") from None
    if not isinstance(value, dict):
        raise argparse.ArgumentTypeError(f"'{text}': expected a JSON object, say '{{\"num_classes\": 10}}'")
    return value


def _export(options):
    _check_inputs(options)
    check_arithmetic(options)
    source = shapes_command.library_source(options)
    name = shapes_command.model_name(options, source)
    check_name(name, "--name")
    output = output_path(options.output, name)
    if options.output and options.output.endswith("/"):
        with told_as(UsageError, f"making the directory {options.output}"):
            os.makedirs(options.output, exist_ok=True)
    is_named = output == options.output
    if not is_named:
        reject_foreign_file(output)
    _check_output(output, is_named)
    # What the user's own code prints must not get into the file.
    with contextlib.redirect_stdout(sys.stderr):
        if options.shapes:
            text, report = shapes_command.export(options, source, output)
        else:
            text, report = _measure(options, name, InputWatch(output))
    try:
        if output == "-":
            sys.stdout.write(text)
            sys.stdout.flush()
        else:
            if not is_named and os.path.exists(output):
                print(f"Older: {rename_with_timestamp(Path(output))}", file=sys.stderr)
            Path(output).write_text(text, encoding="utf-8")
    except OSError as error:
        where = "standard output" if output == "-" else output
        raise UsageError(f"{where}: cannot be written: {error.strerror or error}") from error
    print(report(output), file=sys.stderr)


def _check_inputs(options):
    random = {"--input-shape": options.input_shape, "--input-dtype": options.input_dtype, "--vocab": options.vocab}
    given = [option for option, value in random.items() if value is not None]
    if options.inputs and given:
        raise UsageError(f"--inputs makes all inputs, so {given[0]} says nothing: leave one of them out")
    if options.input_dtype == "long" and not (options.vocab and options.input_shape):
        raise UsageError("--input-dtype long needs --vocab and --input-shape, say --vocab 30522 --input-shape 128")
    if options.vocab and options.input_dtype != "long":
        raise UsageError("--vocab is for token ids: add --input-dtype long, or leave it out")


def _check_output(output, is_named):
    """Before minutes of measuring, not after."""
    path = Path(output)
    if output == "-":
        return
    if path.is_dir():
        raise UsageError(f"{output}: is a directory, expected a file to write")
    if not path.parent.is_dir():
        raise UsageError(f"{output}: cannot be written: there is no directory {path.parent}")
    if not os.access(str(path if is_named and path.exists() else path.parent), os.W_OK):
        raise UsageError(f"{output}: cannot be written: permission denied")


def _measure(options, name, input_watch):
    """The file's text, and a function that makes the summary once it is known where the file is."""
    torch = training.import_torch(options.threads)
    device = training.choose_device(torch, options.device)
    torch.manual_seed(SEED)
    model = training.build_model(torch, options.model, options.kwargs, device, options.grad_dtype)
    grad_dtype = grad_dtype_of(model)
    inputs = inputs_of(torch, options, options.batch, device, grad_dtype)
    loss = training.find("--loss", options.loss) if options.loss else training.DefaultLoss(torch)
    clock = CudaClock(torch) if device.type == "cuda" else HostClock()
    trainer = Trainer(torch, model, inputs, loss, clock, precision_context(torch, options.arithmetic, device, grad_dtype))
    got_floats = not options.inputs and options.input_dtype != "long"
    with advice_on_tokens(torch, model, got_floats=got_floats, has_shape=bool(options.input_shape)):
        for _ in range(options.warmup):
            trainer.run()
    input_watch.check(*options.kwargs.values())
    for tensor, parameter in model.named_parameters():
        if parameter.requires_grad:
            check_name(tensor, "parameter")
    trainer.watch()
    passes = []
    for _ in range(options.passes):
        one, value = trainer.run()
        passes.append(one)
    times = summarise(passes)
    parameters = dict(model.named_parameters())
    unused = unused_names(model, times.order)
    warnings = list(_warnings(times, passes, parameters, unused, sparse_names(model), value.item()))
    source = _source(torch, device, len(passes), options.arithmetic)
    shapes = {tensor: tuple(parameters[tensor].shape) for tensor in [*times.order, *unused]}
    text = to_yaml(name, options.batch, source, times, shapes, grad_dtype,
                   {tensor: place for place, tensor in enumerate(parameters)}, bool(unused or times.sometimes),
                   unused)
    return text, lambda output: summary(
        name, options.batch, source, times, passes, shapes, warnings, output, grad_dtype
    )


def _source(torch, device, passes, arithmetic=None):
    parts = [f"mergewise_export {__version__}", f"torch {torch.__version__}"]
    parts.append(f"{device.type} ({training.device_name(torch, device)})")
    if device.type == "cpu":
        parts.append(_count(torch.get_num_threads(), "thread"))
    if arithmetic:
        parts.append(f"autocast to {arithmetic}" if arithmetic in AUTOCAST else arithmetic)
    return ", ".join([*parts, f"median of {_count(passes, 'pass')}"])


def _warnings(times, passes, parameters, unused, sparse, loss):
    left_out = [name for name in parameters if name not in set(times.order)]
    frozen = [name for name in left_out if not parameters[name].requires_grad]
    repeated = sorted(set().union(*(one.repeated for one in passes)))
    if frozen:
        yield f"left out, frozen (requires_grad is False): {some(frozen)}"
    if unused:
        yield f"unused, but DDP sends them unless you freeze them (the loss does not depend on them): {some(unused)}"
    if times.sometimes:
        yield f"without a gradient in some passes, the median is of the others: {some(times.sometimes)}"
    if times.unsteady_passes:
        yield (
            f"the ready order was another in {times.unsteady_passes} of {len(passes)} passes; the file has that of the "
            "median times"
        )
    if repeated:
        yield f"ready more than once a pass, the last time counts: {some(repeated)}"
    if sparse:
        yield f"sparse gradients, written as if they were dense: {some(sparse)}"
    if not math.isfinite(loss):
        yield f"the loss is {loss}: times with such numbers can differ from a real training's"


def _count(number, noun):
    plural = noun + ("es" if noun.endswith("s") else "s")
    return f"{number} {noun if number == 1 else plural}"
