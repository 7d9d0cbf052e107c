"""Blocks of code whose inner lines are not unique, like the boilerplate in real code.

One tool call writes a block. Its first and last lines have marks. The lines between them are the same in several
blocks, so a diff can confuse one block's lines with another's.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from tests.simulated_days import marks


@dataclass(eq=False)
class Family:
    """Blocks that have the same boilerplate, which no other family has.

    ``ends`` has the first and the last mark of each block.
    """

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
        """Return the family's lines that are not part of a complete block. A marked line is given as its mark."""
        loose = []
        for text in texts:
            outline = "".join(f"{_short(line)}\n" for line in text.splitlines() if line.strip())
            for first, last in self.ends:
                outline = outline.replace("\n".join([first, *self.boilerplate, last]), "")
            loose += [line for line in outline.splitlines() if line in self.marks or line in self.boilerplate]
        return loose


def _short(line: str) -> str:
    return marks.show(marks.find(line)) or line
