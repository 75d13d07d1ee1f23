# SPDX-License-Identifier: Apache-2.0
"""Runs the convergence command many times in one process, on a narrow model, for test_convergence.py.

Usage: convergence_commands.py DIRECTORY. It writes what it saw to DIRECTORY/commands.json.
"""

import contextlib
import gzip
import io
import json
import math
import random
import shutil
import struct
import sys
from pathlib import Path

import torch
from mergewise_torch.convergence import cli, data, experiment, step_times, tasks, variants
from mergewise_torch.convergence.store import Store
from mergewise_torch.convergence.summary import summarize
from mergewise_torch.convergence.training import Run, train


def write_data(directory):
    """Returns a directory of noisy images in which a bright row gives the class, and a text of random words."""
    directory.mkdir()
    generator = torch.Generator().manual_seed(0)
    for part, count in (("train", 400), ("t10k", 100)):
        labels = torch.randint(10, (count,), generator=generator)
        pixels = torch.randint(150, (count, 28, 28), generator=generator)
        pixels[torch.arange(count), labels] += 60
        for name, array in ((f"{part}-images-idx3", pixels), (f"{part}-labels-idx1", labels)):
            head = struct.pack(f">4B{array.dim()}I", 0, 0, 8, array.dim(), *array.shape)
            (directory / f"{name}-ubyte.gz").write_bytes(gzip.compress(head + array.byte().numpy().tobytes(), 1))
    words = random.Random(0).choices(["bucket ", "größe ", "rank\n", "all-reduce ", "层 "], k=3000)
    (directory / "text").write_text("".join(words), "utf-8")
    return directory, directory / "text"


def command(*arguments):
    out, errors = io.StringIO(), io.StringIO()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(errors):
        code = cli.main([str(argument) for argument in arguments])
    return {"code": code, "out": out.getvalue(), "errors": errors.getvalue()}


def whole_runs(directory, base):
    found = {"whole": command(*base, "--out", directory / "whole")}
    found["again"] = command(*base, "--out", directory / "whole")
    shutil.copytree(directory / "whole", directory / "cut")
    runs = sorted((directory / "cut/runs").iterdir())
    runs[0].unlink()
    runs[1].write_text(runs[1].read_text()[:40])
    found["resumed"] = command(*base, "--out", directory / "cut")
    found["chosen"] = command(*base, "--out", directory / "cut", "--variant", variants.COMPACT.name)
    return found


def bad_input(directory, images, times, base):
    def changed(name, change):
        saved = json.loads(times.read_text())
        change(saved)
        (directory / name).write_text(json.dumps(saved))
        return [*base, "--step-times", directory / name]

    cut = shutil.copytree(images, directory / "cut-images")
    file = cut / "train-images-idx3-ubyte.gz"
    file.write_bytes(gzip.decompress(file.read_bytes())[:-1])
    (directory / "short").write_text("too short")
    (directory / "latin").write_bytes("größe ".encode("latin-1") * 3000)
    cases = {
        "no images": [*base, "--images", directory],
        "cut images": [*base, "--images", cut],
        "no text": ["--task", "text", "--text", directory / "none"],
        "short text": ["--task", "text", "--text", directory / "short"],
        "other encoding": ["--task", "text", "--text", directory / "latin"],
        "one rank": [*base, "--ranks", 1],
        "times of 4": [*base, "--ranks", 16, "--step-times", times],
        "few steps": [*base, "--steps", 0],
        "out is a file": [*base, "--out", times],
        "no times": [*base, "--step-times", directory / "short"],
        "other model": changed("model.json", lambda saved: saved["models"]["images"].update(weights=5)),
        "other ranks": changed("ranks.json", lambda saved: saved.update(ranks=2)),
        "zero time": changed("zero.json", lambda saved: saved["steps"][0].update(ms=0)),
    }
    return {name: command("--out", directory / "bad", *arguments) for name, arguments in cases.items()}


def made_up(directory, task, times):
    """Runs the experiment on losses from a formula, in which each variant needs a known multiple of the steps."""
    slower = dict(zip(variants.DEFAULT, [1, 1, 1.5, 1, 1, 3, 9, 3, math.inf, 1], strict=True))

    def formula(task, optimizer, variant, rate, seed, steps, points, ranks):
        if math.isinf(slower[variant]) or rate > 2**-7:
            return Run([], [], None, 0)
        stops = [steps * (point + 1) // points for point in range(points)]
        best = 2**-8 if variant in (variants.DENSE, variants.INT8) else 2**-11
        return Run(
            stops, [(1 + seed) * 100 * slower[variant] / stop + abs(math.log2(rate / best)) for stop in stops], 0.5, 0
        )

    experiment.train = formula
    made = experiment.Experiment(task, "adamw", 100, Store(directory / "made-up"), lambda _: None)
    for variant in variants.DEFAULT:
        made.measure(variant)
    experiment.train = train
    fewer = step_times.StepTimes("1 Gbit/s", {key: ms for key, ms in times.step_ms.items() if "Power" not in key[2]})
    summary = summarize(made, [times, fewer])
    return {"rows": [list(map(str, row)) for row in summary.rows], "verdicts": summary.verdicts}


def same_text(directory, text):
    letters = text.read_text("utf-8").replace("\n", "\r\n")
    (directory / "windows.txt").write_bytes(letters.encode("utf-8-sig"))
    return torch.equal(data.text(directory / "windows.txt"), data.text(text))


def main():
    directory = Path(sys.argv[1])
    images, text = write_data(directory / "data")
    tasks.Images.WIDTH = 12
    task = tasks.Images(images)
    step_ms = zip(variants.DEFAULT, [500, 250, 20, 130, 110, 30, 30, 35, 40, 300], strict=True)
    times = step_times.StepTimes("<100> Mbit/s", {("images", "adamw", variant.name): ms for variant, ms in step_ms})
    file = directory / "times.json"
    file.write_text(step_times.dumps(times, 4, [task]), "utf-8-sig")
    base = ["--task", "images", "--optimizer", "adamw", "--images", images, "--steps", 10]
    found = whole_runs(directory, [*base, "--step-times", file])
    file.write_text(step_times.dumps(times, 4, [task]))
    found |= {
        "bad": bad_input(directory, images, file, base),
        "made up": made_up(directory, task, times),
        "16 ranks": command(*base, "--out", directory / "whole16", "--ranks", 16, "--variant", "int8"),
        "same text": same_text(directory, text),
        "diverged": vars(train(task, "sgd", variants.DENSE, 1e4, 0, 100, 10)),
        "learned": vars(train(task, "adamw", variants.DENSE, 0.01, 0, 60, 10)),
    }
    (directory / "commands.json").write_text(json.dumps(found))


if __name__ == "__main__":
    main()
