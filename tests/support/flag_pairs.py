# SPDX-License-Identifier: Apache-2.0
"""Tries pairs of flags on the shipped configs of a run, and describes where one of two rules is broken.

1. `simulate` predicts the job that `run --dry-run` describes, if `run` accepts it.
2. In both commands, a flag changes only what it names.
"""

import itertools
import json
import random
import re
from pathlib import Path
from typing import Any

Flags = tuple[str, ...]
Job = dict[str, Any]  # a set of values for each aspect

CONFIGS = Path(__file__).resolve().parents[2] / "configs"
# What each flag may change. Another model has its own default batch, and another GPU its own arithmetic.
MODEL = {"model", "batch", "ratio"}
GPU = {"gpu", "precision", "layers", "batch"}
FLAGS = {
    "--model googlenet": MODEL,
    "--model bert_base": MODEL,
    "--batch 48": {"batch"},
    "--image-size 256": {"model"},
    "--sequence-length 96": {"model"},
    "--accumulation 2": {"accumulation"},
    "--grad-dtype bf16": {"gradients"},
    "--comm-ratio 0.8": {"ratio", "batch"},
    "--gpu a100": GPU,
    "--arithmetic fp16": {"precision"},
    "--ranks 8": {"ranks"},
    "--ranks 4,16": {"ranks"},
    "--cluster ethernet_25g": {"network"},
    "--cluster aws_p4d": {"network", "gpu", "precision"},
    "--network-gbps 40": {"network"},
    "--network-latency-us 15": {"network"},
    "--link 70,5": {"network"},
    "--link real": {"network", "ranks"},
    "--device cuda": {"device", "layers", "batch", "gpu", "precision", "network", "ranks"},
    "--compressor fp16": {"compressors"},
    "--strategy single": {"strategies"},
    "--bucket-cap-mb 5": {"strategies"},
    # Some flags are refused alone, so these groups count as one flag too.
    "--model resnet50 --gpu a100": MODEL | GPU,
    "--model resnet50 --ranks 8": MODEL | {"ranks"},
    "--ranks 8 --cluster ethernet_25g": {"ranks", "network"},
    "--cluster ethernet_10g --network-latency-us 15": {"network"},
}
ASPECTS = sorted(set().union(*FLAGS.values()))
# The strategies take nearly all of the time.
FEW_CASES = {"--strategy": "ddp", "--compressor": "none"}
# One GPU that stands for 32 ranks. No shipped config has this form without the key `ranks`.
OWN_CONFIG = {
    "name": "own",
    "workloads": [{"model": "resnet50", "batch": 32}],
    "strategies": ["ddp"],
    "device": "cuda",
    "link": {"a_us": 40, "gbps": 200, "ranks": 32},
}


def _words(flags: Flags) -> list[str]:
    words = " ".join(flags).split()
    return words + [word for flag, value in FEW_CASES.items() if flag not in words for word in (flag, value)]


def _without_arithmetic(name: str) -> str:
    return re.sub(r" in \w+\d\d\b", "", name)


def _link_title(link: dict[str, Any]) -> str:
    return f"link of {link['a_us']:g} us and {link['gbps']:g} Gbit/s"


def _job_of_dry_run(document: dict[str, Any]) -> Job:
    config, groups = document["config"], document["groups"]
    sending = [group for group in groups if group["ranks"] > 1]  # A run adds a reference of its own on one rank.
    compute, link = config["compute"], config.get("link", {})
    modeled = [job for job in config["workloads"] if "model" in job]
    stated = {job.get("arithmetic", "default") for job in modeled}
    return {
        "model": {_without_arithmetic(group["workload"]) for group in groups},
        "batch": {(group["workload"].split()[0], group["batch"]) for group in groups},
        "ratio": {group.get("requested_comm_ratio", 0) for group in groups},
        "ranks": {group["ranks"] for group in groups},
        "network": {group.get("network", _link_title(link) if "a_us" in link else "real") for group in sending},
        "gpu": {compute["accelerator"]} if modeled else set(),
        "precision": {compute["precision"]} if compute["mode"] == "gemm" else stated,
        "layers": {compute["mode"]},
        "device": {config["device"]},
        "accumulation": {config["accumulation"]},
        "gradients": {config["grad_dtype"]},
        "compressors": {group["compressor"] for group in sending},
        "strategies": {name for group in sending for name in group["strategies"] + group["skipped"]},
        "config": config,
    }


def _job_of_simulation(result: dict[str, Any]) -> Job:
    cases = result["cases"]
    jobs = [case["workload"] for case in cases]
    sending = [case for case in cases if case["ranks"] > 1]

    def network(case: dict[str, Any]) -> str:
        if not case.get("gbps"):
            return case.get("cluster") or "the profile's"
        if case["cluster"] == "emulated link":
            return _link_title(result["config"]["link"])
        return f"{case['cluster']} at {case['gbps']:g} Gbit/s and {case['latency_us']:g} us"

    return {
        "model": {_without_arithmetic(job["name"]) for job in jobs},
        "batch": {(job["name"].split()[0], job["batch"]) for job in jobs},
        "ratio": {job.get("requested_comm_ratio", 0) for job in jobs},
        "ranks": {case["ranks"] for case in cases},
        "network": {network(case) for case in sending},
        "gpu": {case["accelerator"] for case in cases if case.get("accelerator")},
        "precision": {found[1] for job in jobs if (found := re.search(r"\((\w+\d\d)\)", job["times_from"]))},
        "accumulation": {job.get("accumulation", 1) for job in jobs},
        "gradients": {job.get("grad_dtype", "fp32") for job in jobs},
        "compressors": {case["compressor"] for case in sending},
        "strategies": {case["strategy"] for case in sending},
        "step": {(case["ranks"], round(case["predicted_ns"], -4)) for case in cases if case.get("predicted_ns")},
        "is_training": bool(result["verdict"].get("clusters")),
    }


class FlagPairs:
    def __init__(self, program: Any, directory: Path) -> None:
        self.compared = 0  # the jobs that both commands accepted
        self._program, self._directory = program, directory
        self._jobs: dict[tuple[str, str, Flags], Job | None] = {}
        (directory / "own.yaml").write_text(json.dumps(OWN_CONFIG))

    def sample(self, seed: int, size: int) -> list[tuple[str, Flags]]:
        # The key `clusters` asks `simulate` for a job of its own.
        configs = [file.stem for file in sorted(CONFIGS.glob("*.yaml")) if "\nclusters:" not in file.read_text()]
        pairs = [
            (first, second)
            for first, second in itertools.combinations(FLAGS, 2)
            if set(first.split()[::2]).isdisjoint(second.split()[::2])
        ]
        return random.Random(seed).sample(list(itertools.product([*configs, "own.yaml"], pairs)), size)

    def faults(self, config: str, flags: Flags) -> list[str]:
        if not self._job("run", config, flags):
            return []
        found = self._differences(config, flags)
        for command, flag in itertools.product(("run", "simulate"), flags):
            found += [f"{flag} changes {what} in `{command}`" for what in self._overreach(command, config, flags, flag)]
        return [f"{config} {' '.join(flags)}: {fault}" for fault in found]

    def _job(self, command: str, config: str, flags: Flags) -> Job | None:
        """Returns None if the command refuses the job."""
        key = command, config, flags
        if key not in self._jobs:
            file = self._directory / config if config.endswith(".yaml") else config
            mode = ["--dry-run"] if command == "run" else ["--no-report", "-o", self._directory / "out"]
            done = self._program.run(command, file, *_words(flags), *mode, "--json", CUDA_VISIBLE_DEVICES="")
            assert done.returncode in (0, 2), done.stderr
            read = _job_of_dry_run if command == "run" else _job_of_simulation
            self._jobs[key] = None if done.returncode else read(json.loads(done.stdout))
        return self._jobs[key]

    def _differences(self, config: str, flags: Flags) -> list[str]:
        run, simulation = self._job("run", config, flags), self._job("simulate", config, flags)
        if (run["layers"], run["device"]) == ({"gemm"}, {"cpu"}):  # Real layers are predicted with a GPU's times.
            run = self._job("run", config, (*flags, "--device cuda"))
        if not run or not simulation:
            return ["only `simulate` refuses it"] if run and run["network"] != {"real"} else []
        self.compared += 1
        aspects = ["model", "ratio", "ranks", "gpu", "accumulation", "gradients", "compressors", "strategies"]
        searches_batch = run["ratio"] != {0} and run["layers"] == {"gemm"}
        if not searches_batch or all("batch_on_gpus" in job for job in run["config"]["workloads"]):
            aspects.append("batch")
        knows_network = run["network"] != {"real"}
        if knows_network and simulation["network"] != {"the profile's"}:
            aspects.append("network")
        found = [f"{one} {run[one]} is {simulation[one]}" for one in aspects if run[one] != simulation[one]]
        # A dry run has no times, so they come from simulating the config that it prints, without flags.
        resolved = self._resolved(run["config"], flags) if knows_network and not found else None
        return found + [f"other {one}" for one in ("precision", "step") if resolved and resolved[one] - simulation[one]]

    def _resolved(self, config: dict[str, Any], flags: Flags) -> Job | None:
        name = f"resolved{self.compared}.yaml"
        (self._directory / name).write_text(json.dumps({**config, "workloads": config["workloads"][:1]}))
        compressor = config["compressors"][0]
        named = compressor if isinstance(compressor, str) else next(iter(compressor))
        strategy = [flag for flag in flags if flag.startswith("--strategy")]
        return self._job("simulate", name, (f"--compressor {named}", *strategy))

    def _overreach(self, command: str, config: str, flags: Flags, flag: str) -> list[str]:
        def job(given: Flags) -> Job | None:
            return self._job(command, config, given) if self._job("run", config, given) else None

        before, after, plain = job(tuple(other for other in flags if other != flag)), job(flags), job(())
        if not before or not after:
            return []
        changed = [one for one in (*ASPECTS, "is_training") if before.get(one) != after.get(one)]
        # A flag may undo the other one.
        return [one for one in changed if one not in FLAGS[flag] and not (plain and plain.get(one) == after.get(one))]
