"""Draws the ratios of peers.py as a chart, and writes the README's figures."""

import html
import math
import pathlib
import textwrap

BEGIN = "<!-- peers: begin -->"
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


def headline(inserts: float, beside_postgres: float, reads: float, beside_etcd: float) -> list[str]:
    """Returns the README's lines for the inserts and strong reads a second, and their ratios."""
    text = (
        f"Three servers and 64 clients share one small machine. They insert {round(inserts, -2):,.0f} rows of 1,000"
        f" bytes a second, each in its own transaction: {beside_postgres:.1f} times as many as PostgreSQL with two"
        f" standbys. They make {round(reads, -2):,.0f} strong reads a second: {beside_etcd:.1f} times as many as etcd."
    )
    return textwrap.wrap(text, 120)


def replace(document: pathlib.Path, lines: list[str], marker: str = "peers") -> None:
    """Replaces the lines between the markers of a document."""
    begin, end = f"<!-- {marker}: begin -->", f"<!-- {marker}: end -->"
    before, rest = document.read_text().split(begin)
    after = rest.split(end)[1]
    document.write_text("\n".join([before + begin, "", *lines, "", end + after]))
