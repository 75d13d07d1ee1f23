# SPDX-License-Identifier: Apache-2.0
"""The strategies' colours can be told apart, also with colour blindness."""

import re
from pathlib import Path

import mergewise_report
import numpy as np
import pytest
from mergewise_report import strategy_styles
from mergewise_report.figures.canvas import SERIES

# Machado, Oliveira and Fernandes, IEEE TVCG 2009, at severity 1. They act on linear RGB.
VISION = {
    "normal": np.eye(3),
    "protanopia": [[0.152, 1.053, -0.205], [0.115, 0.786, 0.099], [-0.004, -0.048, 1.052]],
    "deuteranopia": [[0.367, 0.861, -0.228], [0.280, 0.673, 0.047], [-0.012, 0.043, 0.969]],
    "tritanopia": [[1.256, -0.077, -0.179], [-0.078, 0.931, 0.148], [0.005, 0.691, 0.304]],
}
# Ottosson's Oklab, in which a distance of 0.02 is just noticeable.
CONES = np.array([[0.4122, 0.5363, 0.0514], [0.2119, 0.6807, 0.1074], [0.0883, 0.2817, 0.6300]])
OKLAB = np.array([[0.2105, 0.7936, -0.0041], [1.9780, -2.4286, 0.4506], [0.0259, 0.7828, -0.8087]])
FRAMEWORKS = ("megatron", "deepspeed", "xla", "saturation", "fsdp")


def linear(colours):
    values = np.array([list(bytes.fromhex(colour)) for colour in colours]) / 255
    return np.where(values <= 0.04045, values / 12.92, ((values + 0.055) / 1.055) ** 2.4)


def seen(colours, vision):
    return np.cbrt(np.clip(linear(colours) @ np.transpose(VISION[vision]), 0, 1) @ CONES.T) @ OKLAB.T


def palette(kind, dark):
    """Lines are of kind s, and filled squares of kind f. The dark theme's values follow the light theme's."""
    style = (Path(mergewise_report.__file__).parent / "templates/report.css").read_text()
    return [re.findall(rf"--{kind}{index}: #(\w{{6}})", style)[-dark] for index in range(SERIES)]


@pytest.mark.parametrize("vision", VISION)
@pytest.mark.parametrize(("kind", "dark"), [("s", False), ("s", True), ("f", False)])
def test_a_framework_has_a_colour_like_no_other_strategy(kind, dark, vision):
    points = seen(palette(kind, dark), vision)
    for name, index in strategy_styles.of({name: name for name in FRAMEWORKS}).items():
        others = np.delete(points, index, axis=0)
        assert np.linalg.norm(others - points[index], axis=1).min() >= 0.05, name
