# SPDX-License-Identifier: Apache-2.0
"""Keeps other programs' keys out of pages, comparisons and histories. Older results and nccl-tests record them."""

import re
from collections.abc import Mapping
from functools import cache
from typing import Any

# These are the words of names_a_secret() in bench/result/environment.cpp.
_NAME = r"[A-Z]+_(?:\w*_)?(?i:KEY|APIKEY|SECRET|TOKEN|PASSWORD|PASSWD|CREDENTIALS?)(?:_\w*)?"
# mergewise_steps has all its variables in one text, as in "FI_PROVIDER=efa NCCL_ALGO=Ring".
_ASSIGNMENT = re.compile(rf"(?:^| ){_NAME}=.*?(?= [A-Z]+_\w*=|$)", re.DOTALL)


@cache
def _is_secret(name: str) -> bool:
    return re.fullmatch(_NAME, name) is not None


def without_secrets(settings: Mapping[str, str]) -> dict[str, str]:
    """Drops variables such as FI_API_KEY, also from a value that lists variables."""
    return {
        name: (_ASSIGNMENT.sub("", value).lstrip() or "none") if "=" in value else value
        for name, value in settings.items()
        if not _is_secret(name)
    }


def environment_without_secrets(environment: Mapping[str, Any]) -> dict[str, Any]:
    settings = environment.get("settings")
    if not isinstance(settings, dict):
        return dict(environment)
    return {**environment, "settings": {name: value for name, value in settings.items() if not _is_secret(name)}}
