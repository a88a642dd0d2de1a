"""Draws the ratios of peers.py as a chart, and writes the README's figures."""

import html
import math
import pathlib
import statistics

BEGIN, END = "<!-- peers: begin -->", "<!-- peers: end -->"
# Pixels: a row's height, the place of the ratio 1, and the length of a factor of two.
ROW, MIDDLE, DOUBLING = 22, 620, 45
WIDTH = 860
# Longer bars are cut at this many factors of two.
DOUBLINGS_MAX = 4


def bar(number: int, work: str, ratio: float) -> str:
    """Returns the label, the bar and the figure of one row."""
    top = ROW * (number + 2)
    length = DOUBLING * min(abs(math.log2(ratio)), DOUBLINGS_MAX)
    left, colour = (MIDDLE, "#2a7f62") if ratio >= 1 else (MIDDLE - length, "#b3541e")
    end = max(MIDDLE, left + length)
    return (
        f'<text x="10" y="{top + 13}">{html.escape(work.replace("`", ""))}</text>'
        f'<rect x="{left:.0f}" y="{top + 2}" width="{length:.0f}" height="14" fill="{colour}"/>'
        f'<text x="{end + 6:.0f}" y="{top + 13}">{ratio:.2f}</text>'
    )


def chart(ratios: list[tuple[str, float]]) -> str:
    """Returns an SVG image with a bar for each ratio, on a logarithmic scale."""
    height = ROW * (len(ratios) + 3)
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="13">',
        f'<rect width="{WIDTH}" height="{height}" fill="white"/>',
        f'<text x="{MIDDLE - 8}" y="{ROW}" text-anchor="end">Meridian is slower</text>',
        f'<text x="{MIDDLE + 8}" y="{ROW}">Meridian is faster</text>',
        *(bar(number, work, ratio) for number, (work, ratio) in enumerate(ratios)),
        f'<path d="M{MIDDLE} 8V{height - 8}" stroke="black"/>',
        "</svg>",
    ]
    return "\n".join(lines) + "\n"


def spread(ratios: list[float]) -> str:
    """Returns the median of the rounds, and their range."""
    return f"{statistics.median_low(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def headline(rows: list[tuple[str, str, list[float]]]) -> list[str]:
    """Returns the README's table. Each row has the work, the other program and the ratios."""
    head = ["| work, on one small machine | beside | Meridian's relative speed, and its range |", "|---|---|---|"]
    return head + [f"| {work} | {other} | {spread(ratios)} |" for work, other, ratios in rows]


def replace(document: pathlib.Path, lines: list[str]) -> None:
    """Replaces the lines between the markers of a document."""
    before, rest = document.read_text().split(BEGIN)
    after = rest.split(END)[1]
    document.write_text("\n".join([before + BEGIN, "", *lines, "", END + after]))
