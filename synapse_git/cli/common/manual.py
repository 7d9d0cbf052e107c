"""Find a topic in the manual: a page, one of its sections, or the rows about a term in its tables.

A page's name is its path below ``docs/`` without ``.md``, such as ``how-to/land``.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from synapse_git.base.errors import UsageError

# Of two pages with one file name, the earlier is meant.
_PAGE_PATTERNS = ("*.md", "how-to/*.md", "reference/*.md", "spec/*.md")
# The first column of their tables has terms: reason codes, settings, variables and so on.
_PAGES_WITH_TERMS = (
    "reference/reasons",
    "troubleshooting",
    "reference/settings",
    "reference/environment",
    "reference/glossary",
)
_CODE_BLOCK = re.compile(r"(^ *```.*?^ *```$)", re.MULTILINE | re.DOTALL)
_HEADING = re.compile(r"(#+) (.*)")
_LINK = re.compile(r"!?\[([^][]*)\]\(([^)\s]+)\)")
_CELL_BORDER = re.compile(r"(?<!\\)\|")


def directory() -> Path:
    """A wheel has the manual inside the package, and a source tree beside it."""
    package = Path(__file__).resolve().parents[2]
    if (package / "docs").is_dir():
        return package / "docs"
    return package.parent / "docs"


def pages() -> list[str]:
    """List the names of all pages. Empty if the manual is not installed."""
    top = directory()
    names = []
    for pattern in _PAGE_PATTERNS:
        for file in sorted(top.glob(pattern)):
            names.append(file.relative_to(top).as_posix().removesuffix(".md"))
    return names


def title(page: str) -> str:
    """Read the first heading of a page."""
    return _read(page).partition("\n")[0].removeprefix("# ")


def pages_called(name: str) -> list[str]:
    """Find the pages with this name or file name."""
    wanted = name.lower().removeprefix("docs/").removesuffix(".md")
    return [page for page in pages() if wanted in (page.lower(), posixpath.basename(page).lower())]


def find(words: Sequence[str]) -> str:
    """Return the Markdown of a topic, '' if there is none. Each link is replaced by the command that follows it.

    ``words``: a term, or a page, which may be followed by the start of a heading.

    Raises: UsageError, if the page has no such section.
    """
    first, *rest = words
    called = pages_called(first)
    if called and not rest:
        return _with_commands(_read(called[0]), called[0])
    for page in called:
        if section := _section(_read(page), _anchor(" ".join(rest))):
            return _with_commands(section, page)
    if about_term := _about_term(" ".join(words)):
        return about_term
    if called:
        raise UsageError(f"that page has no section {' '.join(rest)!r}. To read all: synapse-git help {called[0]}")
    return ""


def _read(page: str) -> str:
    return (directory() / f"{page}.md").read_text(encoding="utf-8")


def _anchor(heading: str) -> str:
    """Spell a heading as a link to it does."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def _headings(lines: Sequence[str]) -> Iterator[tuple[int, int, str]]:
    """Yield the line index, the level and the anchor of each heading."""
    is_in_code = False
    for index, line in enumerate(lines):
        if line.lstrip().startswith("```"):
            is_in_code = not is_in_code
        elif not is_in_code and (heading := _HEADING.fullmatch(line)):
            yield index, len(heading[1]), _anchor(heading[2])


def _section(text: str, wanted: str) -> str:
    """Cut out the section with the anchor ``wanted``, or else the first whose anchor begins so. '' for none."""
    lines = text.splitlines()
    headings = list(_headings(lines))
    exact = [(index, level) for index, level, anchor in headings if anchor == wanted]
    fitting = exact or [(index, level) for index, level, anchor in headings if anchor.startswith(wanted)]
    if not fitting:
        return ""
    start, own_level = fitting[0]
    for index, level, _ in headings:
        if index > start and level <= own_level:
            return "\n".join(lines[start:index])
    return "\n".join(lines[start:])


def _about_term(term: str) -> str:
    """Write the table rows about ``term`` as lists, each with the page that has it. '' if there is none."""
    parts: list[str] = []
    installed = pages()
    for page in _PAGES_WITH_TERMS:
        if page not in installed:
            continue
        for row in _rows(_read(page)):
            (_, subject), *details = row
            if term.lower() in subject.replace("`", "").lower().split(", "):
                if not parts:
                    parts.append(f"# {subject}")
                items = "\n".join(f"- {column}: {cell}" for column, cell in details if cell)
                parts += [f"From `synapse-git help {page}`:", _with_commands(items, page)]
    return "\n\n".join(parts)


def _rows(text: str) -> Iterator[list[tuple[str, str]]]:
    """Yield each row of each table: its cells, with the headings of their columns."""
    columns: list[str] = []
    for line in text.splitlines():
        cells = [cell.strip() for cell in _CELL_BORDER.split(line)[1:-1]]
        if not line.startswith("|"):
            columns = []
        elif not columns:
            columns = cells
        elif not line.startswith("|---"):
            yield list(zip(columns, cells, strict=False))


def _with_commands(text: str, page: str) -> str:
    """Replace the links in a part of ``page``, which nobody can follow in a terminal. Code blocks stay as they are."""
    installed = pages()

    def replace(link: re.Match[str]) -> str:
        label, target = link.groups()
        if "://" in target:
            return f"{label} ({target})"
        file, _, anchor = target.partition("#")
        linked = page
        if file:
            linked = posixpath.normpath(posixpath.join(posixpath.dirname(page), file)).removesuffix(".md")
        if linked not in installed:
            return label
        command = f"help {linked} {anchor}".rstrip()
        return f"{label} (`{command}`)"

    parts = _CODE_BLOCK.split(text)
    parts[::2] = [_LINK.sub(replace, prose) for prose in parts[::2]]
    return "".join(parts).strip()
