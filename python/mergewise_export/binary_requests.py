# SPDX-License-Identifier: Apache-2.0
"""Answers the requests of the `mergewise` binary (bench/loaders/exporter.hpp) with one line of JSON.

`fetch` downloads a model's configs, and `record` writes its shapes. The answer has the `path` of the result, and the
`inputs` whose change makes it stale. A failure has `missing` if a package is not installed, and otherwise `error`.
"""

from __future__ import annotations

import contextlib
import json
import os
import sys
import traceback
import uuid
from argparse import Namespace
from pathlib import Path

from mergewise_export import shapes_command
from mergewise_export.errors import ExportError, UsageError, told_as
from mergewise_export.libraries import hub
from mergewise_export.libraries.built_in import BUILT_IN
from mergewise_export.libraries.packages import MissingPackage
from mergewise_export.libraries.source import find_source

COMMAND = "__request"
_MODULES_WITH_VERSIONS = ("torch.version", "transformers", "diffusers", "timm.version", "peft")


def answer(request: str, options: Namespace) -> int:
    os.environ["CUDA_VISIBLE_DEVICES"] = ""  # The libraries must not take memory on the GPUs of a running job.
    try:
        with contextlib.redirect_stdout(sys.stderr), told_as(UsageError, f"reading the model {options.model}"):
            path, inputs = (hub.fetch(options.model), []) if request == "fetch" else _record(options)
        reply = {"path": str(path), "inputs": [str(file) for file in [path, *inputs]]}
    except ExportError as error:
        traceback.print_exc()
        reply = {"missing" if isinstance(error, MissingPackage) else "error": str(error)}
    print("\n" + json.dumps(reply))
    return 0


def _record(options: Namespace) -> tuple[Path, list[Path]]:
    if options.model not in BUILT_IN and not os.path.isabs(options.model):
        raise UsageError(
            f"{options.model} has no linear layers for LoRA apart from its classifier: leave that out, "
            f"or take one of {', '.join(BUILT_IN)}"
        )
    source = find_source(options.model)
    classes: set[type] = set()
    document = shapes_command.record(options, source, lambda model: classes.update(map(type, model.modules())))
    if not document.get("fixed_batch"):
        document["batch"] = 1  # The cache gives this file to requests for any batch size.
    output = Path(options.output)
    partial = output.with_suffix(f".{uuid.uuid4().hex}")
    try:
        partial.write_text(json.dumps(document), encoding="utf-8")
        partial.replace(output)
    except OSError as error:
        partial.unlink(missing_ok=True)
        raise UsageError(
            f"{output} cannot be written ({error.strerror}): set MERGEWISE_CACHE to another directory"
        ) from error
    versions = [Path(str(sys.modules[name].__file__)) for name in _MODULES_WITH_VERSIONS if name in sys.modules]
    return output, [*source.files, *versions, *_files_of(classes), *Path(__file__).parent.rglob("*.py")]


def _files_of(classes: set[type]) -> list[Path]:
    """People edit the models of a library in its checkout, which changes no version."""
    configs = [one for kind in classes if isinstance(one := getattr(kind, "config_class", None), type)]
    names = {base.__module__ for kind in (*classes, *configs) for base in kind.__mro__}
    files = [getattr(sys.modules.get(name), "__file__", None) for name in names if not name.startswith("torch.")]
    return sorted(Path(file) for file in files if file)
