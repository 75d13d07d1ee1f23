# SPDX-License-Identifier: Apache-2.0
"""Implements the command line of the experiment that compares training losses with and without compression."""

import argparse
import sys
import time
from pathlib import Path

import torch

from mergewise_torch.convergence import page, step_times, tasks, variants
from mergewise_torch.convergence.errors import InputError, RunError
from mergewise_torch.convergence.experiment import POINTS, Experiment
from mergewise_torch.convergence.store import Store, write
from mergewise_torch.convergence.summary import summarize
from mergewise_torch.errors import CompressionError
from mergewise_torch.kernels import library

TASKS = (tasks.Images.name, tasks.Text.name)
MAX_RANKS = 256  # Each simulated rank holds a gradient and a message of its own.


def add_selection(parser: argparse.ArgumentParser) -> None:
    """Adds the options that the benchmark of step times shares with the experiment."""
    parser.add_argument("--task", choices=TASKS, action="append", help="only this model (default: both)")
    parser.add_argument(
        "--optimizer", choices=list(variants.OPTIMIZERS), action="append", help="only this optimizer (default: both)"
    )
    compared = parser.add_mutually_exclusive_group()
    compared.add_argument("--all", action="store_true", help="add every compressor and more densities")
    compared.add_argument(
        "--variant",
        choices=[variant.name for variant in variants.ALL],
        action="append",
        metavar="NAME",
        help="only dense and this row of the table, such as 'topk 0.01 compact'",
    )
    parser.add_argument(
        "--images",
        type=Path,
        metavar="DIR",
        help="the directory of Fashion-MNIST's four files (default: Debian's dataset-fashion-mnist)",
    )
    parser.add_argument("--text", type=Path, metavar="FILE", help="a UTF-8 text (default: Debian's bible-kjv)")


def selection(arguments: argparse.Namespace) -> tuple[list[tasks.Task], list[str], list[variants.Variant]]:
    """Returns the tasks, the optimizers and the variants that the options select."""
    compared = variants.ALL if arguments.all else variants.DEFAULT
    if arguments.variant:
        compared = [variant for variant in variants.ALL if variant.name in (variants.DENSE.name, *arguments.variant)]
    return (
        [tasks.load(name, arguments.images, arguments.text) for name in dict.fromkeys(arguments.task or TASKS)],
        list(dict.fromkeys(arguments.optimizer or variants.OPTIMIZERS)),
        compared,
    )


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m mergewise_torch.convergence",
        description="Train two small models with and without gradient compression, and compare the losses. "
        "Run the same command again to resume.",
    )
    add_selection(parser)
    parser.add_argument(
        "--steps",
        type=int,
        metavar="N",
        help=f"the steps of the dense training (default: {tasks.STEPS})",
        default=tasks.STEPS,
    )
    parser.add_argument(
        "--ranks",
        type=int,
        metavar="N",
        default=tasks.RANKS,
        help=f"the simulated ranks, each with the same batch size (default: {tasks.RANKS})",
    )
    parser.add_argument(
        "--step-times",
        type=Path,
        metavar="FILE",
        action="append",
        default=[],
        help="step times from ci/compression_steps.sh; repeat it for several link speeds",
    )
    parser.add_argument(
        "--out",
        type=Path,
        metavar="DIR",
        default=Path("out/convergence"),
        help="where the runs, report.html and table.md are kept (default: out/convergence)",
    )
    return parser


def _run(arguments: argparse.Namespace) -> None:
    if arguments.steps < POINTS:
        raise InputError(f"--steps is {arguments.steps}, expected at least {POINTS}")
    if not 2 <= arguments.ranks <= MAX_RANKS:
        raise InputError(f"--ranks is {arguments.ranks}, expected 2 to {MAX_RANKS}")
    chosen, optimizers, compared = selection(arguments)
    links = [step_times.read(path, chosen, arguments.ranks) for path in arguments.step_times]
    library.load("cpu")  # A missing library must not show only after the dense runs.
    store, began = Store(arguments.out), time.monotonic()

    def report(text: str) -> None:
        print(text, file=sys.stderr, flush=True)

    experiments = [
        Experiment(task, optimizer, arguments.steps, store, lambda text: report(f"    {text}"), arguments.ranks)
        for task in chosen
        for optimizer in optimizers
    ]
    work = [(experiment, variant) for experiment in experiments for variant in compared]
    for number, (experiment, variant) in enumerate(work, 1):
        report(f"[{number}/{len(work)}, {(time.monotonic() - began) / 60:.0f} min] {experiment.title}: {variant.name}")
        experiment.measure(variant)
        write(arguments.out / "report.html", page.build(experiments, links, len(work) - number))
    tables = "\n".join(summarize(experiment, links).markdown() for experiment in experiments)
    write(arguments.out / "table.md", tables)
    print(tables, end="")
    report(f"The page is {arguments.out / 'report.html'}.")


def main(argv: list[str] | None = None) -> int:
    arguments = _parser().parse_args(argv)
    # With one thread, a run's result does not depend on the number of cores.
    torch.set_num_threads(1)
    # The moments of elements that are rarely sent decay to subnormal numbers, which many CPUs compute slowly.
    torch.set_flush_denormal(True)
    try:
        _run(arguments)
    except (InputError, RunError, CompressionError) as error:
        print(f"convergence: {error}", file=sys.stderr)
        return 2 if isinstance(error, InputError) else 3
    except KeyboardInterrupt:
        print("convergence: interrupted; run the same command again to resume", file=sys.stderr)
        return 130
    return 0
