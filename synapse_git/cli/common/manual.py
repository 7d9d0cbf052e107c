"""Read the installed manual: its pages, their sections, and the rows about a term in their tables.

A page's name is its path below ``docs/`` without ``.md``, such as ``how-to/land``. The changelog is a page too.
"""

import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from synapse_git.cli.common import markdown_tables

_CHANGELOG = "changelog"
# The users' pages, in reading order.
_CHAPTERS = {
    "Learn": ("tutorial-claims", "tutorial", "concepts"),
    "Guides": ("how-to/*", "troubleshooting", "limits"),
    "Reference": ("reference/*",),
}
# In the tables of these pages, the first column has terms: reason codes, settings, variables and so on.
_PAGES_WITH_TERMS = ("reference/reasons", "troubleshooting", "reference/settings", "reference/environment", "concepts")
_CODE_BLOCK = re.compile(r"(^ *```.*?^ *```$)", re.MULTILINE | re.DOTALL)
_HEADING = re.compile(r"(#+) (.*)")
_LINK = re.compile(r"!?\[([^][]*)\]\(([^)\s]+)\)")


@dataclass(frozen=True)
class Section:
    """A heading with the Markdown below it. ``text`` includes the subsections, and ``own_text`` does not."""

    page: str
    level: int
    heading: str
    text: str
    own_text: str

    @property
    def topic(self) -> str:
        """The arguments of `help` that show this section."""
        return self.page if self.level == 1 else f"{self.page} {anchor(self.heading)}"


def directory() -> Path:
    """Return the manual's directory. It is inside the package in a wheel, and beside it in a source tree."""
    package = Path(__file__).resolve().parents[2]
    if (package / "docs").is_dir():
        return package / "docs"
    return package.parent / "docs"


def chapters() -> dict[str, list[str]]:
    """List the users' pages under the title of each chapter."""
    return {title: _pages_matching(patterns) for title, patterns in _CHAPTERS.items()}


@cache
def user_pages() -> tuple[str, ...]:
    """List the users' pages in reading order. Empty if the manual is not installed."""
    return tuple(*chapter for chapter in chapters().values())


@cache
def pages() -> tuple[str, ...]:
    """List all pages: the users', the contributors' and the changelog."""
    names = [*user_pages(), *_pages_matching(["internals/*"])]
    if (directory() / file_of(_CHANGELOG)).is_file():
        names.append(_CHANGELOG)
    return tuple(names)


def file_of(page: str) -> str:
    """Return a page's path, relative to `directory`."""
    return "../CHANGELOG.md" if page == _CHANGELOG else f"{page}.md"


def _linked_page(page: str, link: str) -> str:
    """Name the page to which a relative link in ``page`` leads."""
    path = posixpath.normpath(posixpath.join(posixpath.dirname(file_of(page)), link))
    if path == file_of(_CHANGELOG):
        return _CHANGELOG
    return path.removeprefix("../docs/").removesuffix(".md")


def _pages_matching(patterns: Sequence[str]) -> list[str]:
    top = directory()
    files = [*sorted(top.glob(f"{pattern}.md")) for pattern in patterns]
    return [file.relative_to(top).as_posix().removesuffix(".md") for file in files]


@cache
def sections(page: str) -> tuple[Section, ...]:
    """Split a page at its headings. The first section is the whole page. Empty if there is no such page."""
    if page not in pages():
        return ()
    lines = (directory() / file_of(page)).read_text(encoding="utf-8").splitlines()
    headings = [*_headings(lines), (len(lines), 0, "")]
    page_sections = []
    for position, (start, level, heading) in enumerate(headings[:-1]):
        later = headings[position + 1 :]
        own_end = later[0][0]
        end = next(index for index, later_level, _ in later if later_level <= level)
        page_sections.append(
            Section(page, level, heading, "\n".join(lines[start:end]), "\n".join(lines[start:own_end]))
        )
    return tuple(page_sections)


def _headings(lines: Sequence[str]) -> Iterator[tuple[int, int, str]]:
    """Yield the line index, the level and the text of each heading."""
    is_in_code = False
    for index, line in enumerate(lines):
        if line.lstrip().startswith("```"):
            is_in_code = not is_in_code
        elif not is_in_code and (heading := _HEADING.fullmatch(line)):
            yield index, len(heading[1]), heading[2]


@cache
def anchor(heading: str) -> str:
    """Return the anchor that a link uses for a heading, such as ``the-live-view`` for "The live view"."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def about_term(term: str) -> str:
    """Return the table rows about ``term`` as Markdown lists, each with the name of its page. '' if there are none."""
    parts: list[str] = []
    for page in _PAGES_WITH_TERMS:
        for header, row in _table_rows(page):
            if term.lower() not in row[0].replace("`", "").lower().split(", "):
                continue
            items = "\n".join(markdown_tables.details(header, row))
            parts += [f"{row[0]}, from `synapse-git help {page}`:", with_commands(items, page)]
    return "\n\n".join(parts)


def _table_rows(page: str) -> Iterator[tuple[list[str], list[str]]]:
    for section in sections(page):
        for table in markdown_tables.TABLE.findall(section.own_text):
            header, *body = markdown_tables.rows(table)
            for row in body:
                yield header, row


def without_links(text: str) -> str:
    """Replace each link by its label."""
    return _LINK.sub(r"\1", text)


def with_commands(text: str, page: str) -> str:
    """Replace each link in ``text``, a part of ``page``, by the `help` command that shows its target.

    Code blocks stay as they are.
    """

    def replace(link: re.Match[str]) -> str:
        label, target = link.groups()
        if link[0].startswith("!"):  # a picture
            return ""
        if "://" in target:
            return f"{label} ({target})"
        file, _, heading = target.partition("#")
        linked = _linked_page(page, file) if file else page
        if linked not in pages():
            return label
        command = f"help {linked} {heading}".rstrip()
        return f"{label} (`{command}`)"

    parts = _CODE_BLOCK.split(text)
    parts[::2] = [_LINK.sub(replace, prose) for prose in parts[::2]]
    return "".join(parts).strip()
