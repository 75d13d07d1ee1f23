# SPDX-License-Identifier: Apache-2.0
"""Renders a figure as an SVG or PDF file with a white background. The same result always gives the same bytes."""

import io
import re
import warnings
from functools import cache
from importlib import resources

import matplotlib
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from matplotlib.text import Annotation, Text
from matplotlib.transforms import Bbox

from mergewise_report.export.standalone_figures import StandaloneFigure
from mergewise_report.figures import canvas, footer

_UNDATED = {"svg": {"Date": None}, "pdf": {"CreationDate": None}}
# The inches of one and two columns, which ICML, ACM, USENIX and IEEE all have. Both sizes give the same letters.
_IN_A_PAPER = {1: (3.25, canvas.NARROW), 2: (6.75, canvas.Size(704))}
_TRUETYPE = 42  # Publishers refuse matplotlib's default, fonts of Type 3.


def render_file(standalone: StandaloneFigure, form: str, paper: bool = False) -> tuple[bytes, bool]:
    """Returns the file's content, and whether the PDF font lacks some characters. An SVG uses its viewer's fonts."""
    content = io.BytesIO()
    with (
        canvas.coloured(_light_theme()),
        matplotlib.rc_context(
            {
                "pdf.fonttype": _TRUETYPE,
                "pdf.use14corefonts": False,
                "text.usetex": False,
                "font.family": "sans-serif",
                "font.sans-serif": ["DejaVu Sans", "Verdana"],
            }
        ),
        warnings.catch_warnings(record=True) as caught,
    ):
        warnings.filterwarnings("always", message="Glyph .* missing")
        drawing = standalone.drawing
        inches, size = _IN_A_PAPER[standalone.text_columns]
        figure = drawing.module.draw(drawing.data, size if paper else drawing.wide)
        footer.legend(figure, standalone.legend)
        footer.notes(figure, [standalone.subject if paper else standalone.caption])
        bounds = _shrunk(figure, inches) if paper else _bounds(figure)
        figure.savefig(content, format=form, metadata=_UNDATED[form], facecolor="white", bbox_inches=bounds)
    return content.getvalue(), form == "pdf" and any(str(one.message).startswith("Glyph") for one in caught)


def _shrunk(figure: Figure, inches: float) -> Bbox:
    """Scales the figure with its text and lines, and returns its new bounds."""
    bounds = _bounds(figure).padded(-0.07)
    scale = inches / bounds.width
    width, height = figure.get_size_inches()
    figure.set_size_inches(width * scale, height * scale)
    for artist in set(figure.findobj()):
        if isinstance(artist, Text):
            artist.set_fontsize(float(artist.get_fontsize()) * scale)
        if isinstance(artist, Annotation) and artist.anncoords == "offset points":
            artist.xyann = (artist.xyann[0] * scale, artist.xyann[1] * scale)
        if isinstance(artist, Line2D | Patch):
            artist.set_linewidth(artist.get_linewidth() * scale)
        if isinstance(artist, Line2D):
            artist.set_markersize(artist.get_markersize() * scale)
            artist.set_markeredgewidth(artist.get_markeredgewidth() * scale)
    return Bbox(bounds.get_points() * scale)


def _bounds(figure: Figure) -> Bbox:
    """Returns the bounding box in inches, with a margin. It is widened for text that extends beyond the figure."""
    own = figure.bbox_inches
    drawn = figure.get_tightbbox()
    # A stray number may put a mark miles away, and the sheet must not follow it there.
    return Bbox.from_extents(min(0, max(drawn.x0, -1)), 0, min(drawn.x1, 2 * own.x1), own.y1).padded(0.1)


@cache
def _light_theme() -> dict[str, str]:
    css = resources.files("mergewise_report").joinpath("templates/report.css").read_text("utf-8")
    return dict(re.findall(r"--([\w-]+): (#\w+);", css.partition("@media")[0]))
