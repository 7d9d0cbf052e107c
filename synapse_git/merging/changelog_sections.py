"""Read a changelog as a tree of headings, such as "Unreleased" with "Added" and "Fixed" below it. Pure.

`parse` reads Markdown, reStructuredText, AsciiDoc and plain text alike. `LogSection.lines` gives the lines back.
Every line outside a list entry counts as a heading, also a line of prose, since a release may be named in any way.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

BULLET = re.compile(rb"([ \t]*)[-*+][ \t]+\S")
# Some changelogs make each release an item of a list: "- v1.2.0".
_RELEASE_ITEM = re.compile(rb"[ \t]*[-*+][ \t]+[\[*_]*((version|release)\s+|v)?(\d+[.-]\d|unreleased)", re.IGNORECASE)
# "1.2", "v2", "r17" or a date, but not "i18n".
_VERSION = re.compile(rb"\b[vr]?\d")
_MARKED = re.compile(rb"[ \t]*(#+|=+)[ \t]+\S")
_RULE = re.compile(rb"[ \t]*([-=~^*+#\"'])\1{2,}\s*$")
# "**Fixed**", "[Fixed]" or "Bug fixes:".
_LABEL = re.compile(rb"(\*\*[^*]+\*\*:?|\[[^]]+\]|(\w+ ){0,3}\w+:)\s*$")
_USUAL_CATEGORY = re.compile(rb"\b(added|changed|deprecated|removed|fixed|security|fixes|features|improvements)\b")
# An anchor or the address of a link: ".. _v1:", "<a name=…>" or "[1.0]: https://…".
_LINK_TARGET = re.compile(rb"\.\. _|<a |\[[^]]+\]: ")
_SEPARATOR_LEVEL, _LABEL_LEVEL, _PROSE_LEVEL = 0, 10, 11


@dataclass
class LogSection:
    """A heading, the blank lines before it, its own entries, and the sections below it.

    A lower ``level`` is further out. A child's key is its title, and the number of earlier children with that title.
    """

    title: bytes = b""
    level: float = -1
    gap: list[bytes] = field(default_factory=list)
    heading: list[bytes] = field(default_factory=list)
    entries: list[bytes] = field(default_factory=list)
    children: dict[tuple[bytes, int], LogSection] = field(default_factory=dict)

    @property
    def is_release(self) -> bool:
        return _names_release(self.title)

    @property
    def is_category(self) -> bool:
        """True for a heading such as "Fixed", and false for a release or prose."""
        return not self.is_release and _SEPARATOR_LEVEL < self.level < _PROSE_LEVEL

    @property
    def may_belong_to_entry(self) -> bool:
        """True for prose, a code fence, or a line such as "To migrate:". Each may continue the entry above it."""
        return self.level == _PROSE_LEVEL or (self.level == _LABEL_LEVEL and not _USUAL_CATEGORY.search(self.title))

    def lines(self) -> Iterator[bytes]:
        yield from (*self.gap, *self.heading, *self.entries)
        for child in self.children.values():
            yield from child.lines()


def parse(lines: Sequence[bytes]) -> LogSection:
    """Return the whole file as a section without a heading. Blank lines at its end are left out."""
    root = LogSection()
    open_sections = [(root, Counter[bytes]())]
    styles: dict[bytes, int] = {}
    gap: list[bytes] = []
    number = 0
    while number < len(lines):
        heading = _heading(lines[number : number + 3])
        if heading:
            section = _section(gap, heading, styles)
            while open_sections[-1][0].level >= section.level:
                open_sections.pop()
            parent, titles = open_sections[-1]
            parent.children[section.title, titles[section.title]] = section
            titles[section.title] += 1
            open_sections.append((section, Counter()))
            gap = []
        elif lines[number].isspace():
            gap.append(lines[number])
        else:
            open_sections[-1][0].entries += [*gap, lines[number]]
            gap = []
        number += len(heading) or 1
    return root


def _heading(lines: Sequence[bytes]) -> list[bytes]:
    """Return the heading with which ``lines`` begin, with its overline and underline. Empty if there is none."""
    first = lines[0]
    if _RULE.match(first):
        is_overline = len(lines) == 3 and not lines[1].isspace() and lines[2] == first
        return [*lines] if is_overline else [first]
    is_entry = first[:1].isspace() or BULLET.match(first)
    if is_entry and not _RELEASE_ITEM.match(first) and not _MARKED.match(first):
        return []
    is_underlined = len(lines) > 1 and _RULE.match(lines[1]) and not _MARKED.match(first)
    return [*lines[:2]] if is_underlined else [first]


def _section(gap: list[bytes], heading: list[bytes], styles: dict[bytes, int]) -> LogSection:
    """Make an empty section, and add its heading's style and level to the ``styles`` that the file has used."""
    title = heading[1 if len(heading) == 3 else 0].strip().lower()
    level: float
    if len(heading) > 1:
        # In reStructuredText, the order in which the styles first appear gives their levels.
        style = b"%d%s" % (len(heading), heading[-1].strip()[:1])
        level = styles.setdefault(style, len(styles) + 1)
    elif marked := _MARKED.match(title):
        level = styles.setdefault(marked[1], len(marked[1]))
    elif _RULE.match(title) or _LINK_TARGET.match(title):
        # These stand between releases. A section that is added just before one must not become its parent.
        return LogSection(title, _SEPARATOR_LEVEL, gap, heading)
    else:
        level = _LABEL_LEVEL if _LABEL.match(title) else _PROSE_LEVEL
    if _names_release(title):
        # Some files write "1.0" and "Fixed" in the same style. The release still contains the section.
        level = min(level, _LABEL_LEVEL) - 0.5
    return LogSection(title, level, gap, heading)


def _names_release(title: bytes) -> bool:
    return b"unreleased" in title or bool(_VERSION.search(title))
