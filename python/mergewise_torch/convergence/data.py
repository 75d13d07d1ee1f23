# SPDX-License-Identifier: Apache-2.0
"""Reads the images and the text that the models are trained on."""

import gzip
import io
import math
import shutil
import struct
import subprocess
import zlib
from pathlib import Path

import torch

from mergewise_torch.convergence.errors import InputError

DEBIAN_IMAGES = Path("/usr/share/datasets/fashion-mnist")
SIDE = 28
CLASSES = 10
MIN_TEXT_LENGTH = 10_000
# The rarer characters of a text share one code, so that the model stays small in every script.
ALPHABET = 256


def _read(path: Path) -> bytes:
    try:
        content = path.read_bytes()
        return gzip.decompress(content) if content.startswith(b"\x1f\x8b") else content
    except (OSError, EOFError, zlib.error) as error:
        raise InputError(f"{path}: cannot be read: {getattr(error, 'strerror', None) or error}") from None


def _idx(directory: Path, stem: str, item: tuple[int, ...]) -> torch.Tensor:
    """Returns the array of an IDX file, which may be compressed and may lie where torchvision downloads it."""
    rank = len(item) + 1
    names = [f"{stem}{mark}idx{rank}-ubyte{end}" for mark in "-." for end in (".gz", "")]
    places = [directory / below / name for below in ("", "raw", "FashionMNIST/raw") for name in names]
    path = next((place for place in places if place.is_file()), None)
    if path is None:
        raise InputError(
            f"{directory}: has no {names[0]}; install Debian's dataset-fashion-mnist, or pass the "
            "directory of Fashion-MNIST's four files as --images DIR"
        )
    content, start = _read(path), 4 + 4 * rank
    if len(content) <= start or content[:4] != bytes((0, 0, 8, rank)):
        raise InputError(f"{path}: expected an IDX file of bytes with {rank} dimension(s); download it again")
    shape = struct.unpack(f">{rank}I", content[4:start])
    if shape[1:] != item:
        raise InputError(f"{path}: has images of {shape[1]} x {shape[2]} pixels, expected {SIDE} x {SIDE}")
    if len(content) - start != math.prod(shape):
        raise InputError(
            f"{path}: has {len(content) - start} bytes of data, expected {math.prod(shape)}; download it again"
        )
    return torch.frombuffer(bytearray(content), dtype=torch.uint8, offset=start).view(shape[0], -1)


def images(directory: Path | None, part: str) -> tuple[torch.Tensor, torch.Tensor]:
    """Returns the pixels and the labels of the part `train` or `t10k`, both as bytes."""
    directory = directory or DEBIAN_IMAGES
    pixels, labels = _idx(directory, f"{part}-images", (SIDE, SIDE)), _idx(directory, f"{part}-labels", ()).flatten()
    if len(pixels) != len(labels):
        raise InputError(f"{directory}: {part} has {len(pixels)} images and {len(labels)} labels, expected as many")
    if int(labels.max()) >= CLASSES:
        raise InputError(f"{directory}: {part} has the label {int(labels.max())}, expected 0 to {CLASSES - 1}")
    return pixels, labels


def _bible() -> bytes:
    advice = "install Debian's bible-kjv, or pass a text of your own as --text FILE"
    if shutil.which("bible") is None:
        raise InputError(f"there is no program `bible`: {advice}")
    try:
        return subprocess.run(
            ["bible", "-f", "gen1:1-rev22:21"], stdin=subprocess.DEVNULL, capture_output=True, check=True, timeout=120
        ).stdout
    except (OSError, subprocess.SubprocessError) as error:
        raise InputError(f"`bible` printed no text ({error}): {advice}") from None


def letters(path: Path | None) -> str:
    """Returns the text. The encoding's byte order mark and the kind of line ends do not count."""
    content = _read(path) if path else _bible()
    try:
        decoded = io.TextIOWrapper(io.BytesIO(content), encoding="utf-8-sig").read()
    except UnicodeDecodeError as error:
        raise InputError(f"{path}: byte {error.start} is not {error.encoding}; save the text as UTF-8") from None
    if len(decoded) < MIN_TEXT_LENGTH:
        raise InputError(f"{path or 'bible'}: has {len(decoded)} characters, expected at least {MIN_TEXT_LENGTH}")
    return decoded


def text(path: Path | None) -> torch.Tensor:
    """Returns a code for each character."""
    points = torch.frombuffer(bytearray(letters(path).encode("utf-32-le")), dtype=torch.int32).long()
    counts = torch.bincount(points)
    if int(counts.count_nonzero()) < 2:
        raise InputError(f"{path}: repeats one character, expected a text")
    by_frequency = counts.sort(descending=True, stable=True).indices
    return by_frequency.argsort().clamp(max=ALPHABET - 1).to(torch.uint8)[points]
