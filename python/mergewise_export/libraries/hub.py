# SPDX-License-Identifier: Apache-2.0
"""Fetches a model's configs from the Hugging Face hub into the cache of huggingface_hub. It fetches nothing else."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path

from mergewise_export.errors import UsageError, describe
from mergewise_export.libraries.packages import OWN_CODE, MissingPackage, require

CONFIG, ADAPTER, PIPELINE = FILES = ("config.json", "adapter_config.json", "model_index.json")
DENOISERS = ("unet/config.json", "transformer/config.json")
_TIMEOUT_S = 15


def is_hub_name(text: str) -> bool:
    has_form = re.fullmatch(r"[\w-][\w.-]*/[\w-][\w.-]*", text, re.ASCII)
    return bool(has_form) and not text.lower().endswith((".json", ".yaml", ".yml"))


def fetch(name: str) -> Path:
    """Returns the first of FILES that the model has. Its other configs are in the same directory."""
    try:
        require(["huggingface_hub"])
    except MissingPackage as error:
        raise MissingPackage(f"there is no file '{name}', and the hub cannot be asked because {error}") from None
    import huggingface_hub

    try:
        found = [_download(name, CONFIG), _download(name, ADAPTER)]
        if not any(found) and any(_download(name, file) for file in DENOISERS):
            found = [_download(name, PIPELINE)]
    except Exception as error:
        cached = [huggingface_hub.try_to_load_from_cache(name, file) for file in FILES]
        found = [path for path in cached if isinstance(path, str)]
        if not found:
            raise UsageError(_explained(name, error)) from error
    for path in filter(None, found):
        return Path(path).absolute()
    raise UsageError(
        f"'{name}' on the Hugging Face hub has no {CONFIG}: name the model that it was made from, or {OWN_CODE}"
    )


def forbid_remote_code() -> None:
    """Call this before the libraries are imported."""
    os.environ.update(USE_HUB_KERNELS="0", DIFFUSERS_DISABLE_REMOTE_CODE="true")


@contextlib.contextmanager
def offline() -> Iterator[None]:
    """Keeps a library from fetching the weights or other models that a config names."""
    from huggingface_hub import constants

    before, constants.HF_HUB_OFFLINE = constants.HF_HUB_OFFLINE, True
    try:
        yield
    finally:
        constants.HF_HUB_OFFLINE = before


def _download(name: str, file: str) -> str | None:
    from huggingface_hub import errors, get_hf_file_metadata, hf_hub_download, hf_hub_url

    try:
        # Without a network this fails at once, whereas a download retries for minutes.
        get_hf_file_metadata(hf_hub_url(name, file), timeout=_TIMEOUT_S)
    except errors.EntryNotFoundError:
        return None
    return str(hf_hub_download(name, file))


def _explained(name: str, error: Exception) -> str:
    from huggingface_hub import constants, errors

    log_in, local = "run `hf auth login` or set HF_TOKEN", f"give the path of its {CONFIG}"
    if isinstance(error, errors.GatedRepoError):
        return f"'{name}' is gated: accept its terms at {constants.ENDPOINT}/{name}, and {log_in}"
    if constants.HF_HUB_OFFLINE:
        return (
            f"there is no file '{name}', and the Hugging Face hub is in offline mode without that model in its "
            f"cache: unset HF_HUB_OFFLINE, or {local}"
        )
    response = getattr(error, "response", None)
    status = getattr(response, "status_code", None)
    said = getattr(response, "headers", {}).get("X-Error-Message") or getattr(error, "server_message", None) or ""
    said = " ".join("".join(filter(str.isprintable, said)).split())[:200]
    reason = f"HTTP {status}" + f": {said}" * bool(said)
    if status == 429:
        return f"the hub limits your requests for '{name}' ({reason}): wait, {log_in}, or {local}"
    if status == 403 or (status in (401, 404) and said and not isinstance(error, errors.RepositoryNotFoundError)):
        return f"the hub denies you '{name}' ({reason}): ask for access and {log_in}, or {local}"
    if status in (401, 404) or isinstance(error, errors.HFValidationError):
        return (
            f"there is no file '{name}', and the Hugging Face hub shows you no such model: correct the name, or "
            f"for a private or gated model {log_in}" + f" ({reason})" * bool(said)
        )
    if isinstance(error, OSError) and error.filename:
        return f"the config of '{name}' cannot be stored ({describe(error)}): set HF_HOME to another directory"
    return (
        f"there is no file '{name}', and the hub at {constants.ENDPOINT} cannot be reached "
        f"({reason if status else describe(error)}): check the network, or {local}"
    )
