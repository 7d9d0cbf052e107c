"""Blocks: runs of lines that one call writes. The first and last have marks, and those between are boilerplate."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from tests.simulated_days import marks


@dataclass(eq=False)
class Family:
    """Blocks that share their boilerplate, which no other family has. ``ends``: the two marks of each."""

    number: int
    ends: list[tuple[str, str]] = field(default_factory=list)

    @property
    def boilerplate(self) -> list[str]:
        return [f"if not value{self.number}:", f"    raise ValueError(missing{self.number})"]

    @property
    def marks(self) -> marks.Marks:
        return marks.union(map(frozenset, self.ends))

    def add(self, first: str, last: str) -> str:
        """Record a new block between these marks, and return its text."""
        self.ends.append((first, last))
        return "\n".join([marks.line(first), *self.boilerplate, marks.line(last)]) + "\n"

    def loose_lines(self, texts: Iterable[str]) -> list[str]:
        """The family's lines that are in no whole block. A line with a mark is given as that mark."""
        loose = []
        for text in texts:
            outline = "".join(f"{_short(line)}\n" for line in text.splitlines() if line.strip())
            for first, last in self.ends:
                outline = outline.replace("\n".join([first, *self.boilerplate, last]), "")
            loose += [line for line in outline.splitlines() if line in self.marks or line in self.boilerplate]
        return loose


def _short(line: str) -> str:
    return marks.show(marks.find(line)) or line
