# SPDX-License-Identifier: Apache-2.0
"""Links the labels of a history to the commits that they name."""

import argparse
import re
from collections.abc import Sequence

from mergewise_track.cases import printable
from mergewise_track.history.lookup import HASH

_TAG = re.compile(r"v\d+(\.\d+)+(-?(rc|alpha|beta)\.?\d*)?")


def repository(text: str) -> str:
    """Turns a repository's web or clone address into the address of a commit, with {commit} in place of its hash."""
    if not (text := text.strip()):
        return ""
    web = re.sub(r"^(?:ssh://)?git@([\w.-]+)(?::\d+/|[:/])", r"https://\1/", text)
    # The clone address of a CI job contains its access token, which must not get into a page.
    if not (found := re.fullmatch(r"(https?://)(?:[^/]*@)?([\w.-]+(?::\d+)?(?:/[^\s\x00-\x1f\"'<>]*)?)", web)):
        raise argparse.ArgumentTypeError(
            f"'{printable(text.rpartition('@')[2])}' is no repository, expected an "
            "address such as https://github.com/OWNER/NAME"
        )
    web = found[1] + found[2]
    return web if "{commit}" in web else web.rstrip("/").removesuffix(".git") + "/commit/{commit}"


def links_of(labels: Sequence[str], address: str) -> list[str]:
    """Returns the address of each label's commit, or "" for a label that has neither a hash nor a version tag."""
    found = [HASH.findall(label.lower()) for label in labels]
    # Digits alone are a date or a job's number, unless they stand where other labels have a hash of the same length.
    shapes = {
        (len(label), len(digits))
        for label, hashes in zip(labels, found, strict=True)
        for digits in hashes
        if not digits.isdigit()
    }
    commits = [
        next((digits for digits in reversed(hashes) if not digits.isdigit()), "")
        or next((digits for digits in reversed(hashes) if (len(label), len(digits)) in shapes), "")
        or label * bool(_TAG.fullmatch(label))
        for label, hashes in zip(labels, found, strict=True)
    ]
    return [commit and address.replace("{commit}", commit) for commit in commits]
