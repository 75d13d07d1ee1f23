# SPDX-License-Identifier: Apache-2.0
"""Collects every `mergewise run` of a shipped config from the README, the manual and the configs' comments."""

import re
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
CONFIGS = {file.stem: file for file in (ROOT / "configs").glob("*.yaml")}
# A command ends at a backtick, a quote, a comment, or the two spaces before a config's explanation.
_COMMAND = re.compile(rf"mergewise\s+run\s+({'|'.join(CONFIGS)})(?![\w./])((?: (?!#)[^\s`'|]+)*)")
# These say where a run writes and how often it starts, and change no job.
_OTHER_FLAGS = re.compile(r" (-o|--out|--launches) \S+| --resume")


def documented_runs():
    """Returns each distinct command without `mergewise run`. A dry run has no verdict, and is left out."""
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("configs/*.md"), *CONFIGS.values()]
    texts = (re.sub(r"\s*\\\n\s*", " ", page.read_text(encoding="utf-8")) for page in pages)
    found = {config + _OTHER_FLAGS.sub("", flags) for text in texts for config, flags in _COMMAND.findall(text)}
    return sorted(command for command in found if "--dry-run" not in command)


def config_of(command):
    return yaml.safe_load(CONFIGS[command.split()[0]].read_text(encoding="utf-8"))


def runs_on_gpus(command):
    return "--device cuda" in command or config_of(command).get("device") == "cuda"
