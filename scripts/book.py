"""Builds the documentation as a site with search, and fails if the site has a dead link.

    book.py RUSTDOC_FOLDER SITE_FOLDER

Needs `mdbook` on the path; book.sh installs it. Pages keep their paths in the repository, so their
relative links stay valid. A linked source file or folder becomes a plain page. The table of
contents follows the folders of docs/, in the order in which the indexes link to the pages.
"""

import functools
import html
import os
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.parse
from html.parser import HTMLParser
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# All other paths of documents are relative to ROOT.
FRONT = Path("README.md")
INDEX = Path("docs/README.md")
PROJECT = [Path("ARCHITECTURE.md"), Path("CONTRIBUTING.md"), Path("CHANGELOG.md")]
PICTURES = {".svg", ".png", ".jpg", ".gif"}

API = Path("api")
API_PAGE = "# Rust API\n\nPrograms use the crate [`client`](api/client/index.html).\n"
# In this folder, and below this heading, rustdoc copies comments of other projects with dead links.
FOREIGN_TYPES = API / "client/types"
FOREIGN_TEXT = '<h2 id="blanket-implementations"'

# Matches code too, so that brackets in code are not taken for a link.
LINK = re.compile(r"^ *```.*?^ *```|`[^`\n]*`|\]\((?P<path>[^)#\s]+)", re.MULTILINE | re.DOTALL)

PLAIN_PAGE = """<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>{title}</title>
<p><a href="{home}">Meridian</a>: {title}</p>
<pre>{body}</pre>
</html>
"""


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit("usage: book.py RUSTDOC_FOLDER SITE_FOLDER")
    rustdoc, site = (Path(argument).resolve() for argument in sys.argv[1:])
    if not (rustdoc / "client/index.html").is_file():
        sys.exit(f"book: {rustdoc} lacks the documentation of `client`; run `make doc`")
    # mdBook empties the folder, and then writes `.nojekyll` into it.
    if site.exists() and any(site.iterdir()) and not (site / ".nojekyll").exists():
        sys.exit(f"book: {site} holds other files than a site; name an empty folder")

    with tempfile.TemporaryDirectory() as draft:
        collect(Path(draft, "src"))
        shutil.copy(ROOT / "scripts/book.toml", draft)
        if subprocess.run(["mdbook", "build", draft, "--dest-dir", site], check=False).returncode:
            sys.exit("book: mdbook failed")
    shutil.copytree(rustdoc, site / API)

    dead = dead_links(site)
    if dead:
        sys.exit("\n".join(f"book: {finding}" for finding in dead))
    print(f"book: open {site / 'index.html'}")


def collect(draft: Path) -> None:
    """Writes the input of mdBook: the pages, all that they link to, and the table of contents."""
    manual = sorted(path.relative_to(ROOT) for path in (ROOT / "docs").rglob("*.md"))
    pages = [FRONT, *PROJECT, *manual]
    files: set[Path] = set()
    # The list grows while the loop runs, if a page links to a document outside docs/.
    for page in pages:
        for target in targets(page):
            if target.suffix != ".md":
                files.add(target)
            elif target not in pages:
                pages.append(target)
        write(draft / page, LINK.sub(functools.partial(link_in_site, page), read(page)))
    for file in files:
        add_file(draft, file)
    write(draft / API.with_suffix(".md"), API_PAGE)
    write(draft / "SUMMARY.md", contents(pages))


def targets(page: Path) -> list[Path]:
    """The files and folders of the repository that a page links to, in order."""
    found = (target_of(page, match) for match in LINK.finditer(read(page)))
    return [target for target in found if target]


def target_of(page: Path, match: re.Match[str]) -> Path | None:
    """None for code, a URL or a missing file. `dead_links` reports the last."""
    if not match["path"]:
        return None
    target = (ROOT / page.parent / urllib.parse.unquote(match["path"])).resolve()
    return target.relative_to(ROOT) if ROOT in target.parents and target.exists() else None


def link_in_site(page: Path, match: re.Match[str]) -> str:
    target = target_of(page, match)
    if not target or target.suffix == ".md":
        return match[0]
    return "](" + link(page, place_of(target))


def place_of(file: Path) -> Path:
    """The path in the site. A browser would download a source file instead of showing it."""
    return file if file.suffix in PICTURES else Path(f"{file}.html")


def link(page: Path, target: Path) -> str:
    return urllib.parse.quote(os.path.relpath(target, page.parent))


def add_file(draft: Path, file: Path) -> None:
    """Adds a picture as it is, a source file as a page, or a folder with all its files."""
    place = place_of(file)
    if place == file:
        (draft / file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / file, draft / file)
        return
    if (ROOT / file).is_dir():
        body = ""
        for name in sorted(os.listdir(ROOT / file)):
            if not name.startswith((".", "__")):
                add_file(draft, file / name)
                body += f'<a href="{link(place, place_of(file / name))}">{html.escape(name)}</a>\n'
    else:
        body = html.escape(read(file))
    title, home = html.escape(str(file)), link(place, Path("index.html"))
    write(draft / place, PLAIN_PAGE.format(title=title, home=home, body=body))


def contents(pages: list[Path]) -> str:
    """The text of SUMMARY.md. Each folder of docs/ is a part."""

    def parent(page: Path) -> Path:
        """The index of a folder is its README.md, or the page with the folder's name."""
        for folder in page.parents[:-2]:
            for index in (folder / "README.md", folder.with_suffix(".md")):
                if index != page and index in pages:
                    return index
        return INDEX

    def children(index: Path) -> list[Path]:
        below = [page for page in manual if parent(page) == index]
        return list(dict.fromkeys([page for page in targets(index) if page in below] + below))

    def tree(page: Path, depth: int = 0) -> list[str]:
        below = [line for child in children(page) for line in tree(child, depth + 1)]
        return ["  " * depth + "- " + entry(page), *below]

    manual = [page for page in pages if INDEX.parent in page.parents and page != INDEX]
    parts: dict[str, list[str]] = {}
    for page in children(INDEX):
        parts.setdefault(page.parts[:-1][:2][-1].capitalize(), []).extend(tree(page))
    others = [page for page in pages if page not in [FRONT, INDEX, *manual]]
    parts["Project"] = [f"- {entry(page)}" for page in others]

    lines = ["# Summary", "", entry(FRONT), entry(INDEX), f"[Rust API]({API}.md)"]
    for title, entries in parts.items():
        lines += ["", f"# {title}", "", *entries]
    return "\n".join(lines) + "\n"


def entry(page: Path) -> str:
    heading = re.search(r"^# (.+)", read(page), re.MULTILINE)
    return f"[{heading[1] if heading else page.stem}](<{page}>)"


class Page(HTMLParser):
    """The links and the anchors of a built page."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.links: list[str] = []
        self.anchors: set[str] = set()
        self.feed(path.read_text(encoding="utf-8").partition(FOREIGN_TEXT)[0])

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and (tag, name) in (("a", "href"), ("img", "src")):
                self.links.append(value)


def dead_links(site: Path) -> list[str]:
    """Finds links to missing files and headings. Of the rustdoc, only `client` is examined."""
    parse = functools.cache(Page)
    findings = []
    for path in sorted(site.rglob("*.html")):
        is_rustdoc = site / API in path.parents
        is_client = site / API / "client" in path.parents and path.parent != site / FOREIGN_TYPES
        if is_rustdoc and not is_client:
            continue
        for address in dict.fromkeys(parse(path).links):
            url = urllib.parse.urlsplit(address)
            if url.scheme or url.netloc:
                continue
            target = (path.parent / urllib.parse.unquote(url.path)).resolve() if url.path else path
            anchor = urllib.parse.unquote(url.fragment)
            if site not in target.parents or not target.is_file():
                findings.append(f"{path.relative_to(site)}: no file for {address}")
            # A script resolves some anchors of rustdoc, such as ranges of lines.
            elif anchor and not is_rustdoc and anchor not in parse(target).anchors:
                findings.append(f"{path.relative_to(site)}: no heading for {address}")
    return findings


def read(file: Path) -> str:
    return (ROOT / file).read_text(encoding="utf-8", errors="replace")


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
