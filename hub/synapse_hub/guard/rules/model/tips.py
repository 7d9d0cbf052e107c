"""Describe where a ref will point, in terms of commits that exist before the command line runs. Pure."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import NamedTuple

from synapse_hub.checkouts.planned_commits import Revision
from synapse_hub.shell.model.effects import UNKNOWN_REVISION


class Position(NamedTuple):
    """The files of the revision ``start``, with those of ``merged`` merged in. Each may be unknown."""

    start: str
    merged: tuple[str, ...] = ()

    def with_merged(self, theirs: Position) -> Position:
        merged = dict.fromkeys((*self.merged, theirs.start, *theirs.merged))
        return Position(self.start, tuple(merged))


UNKNOWN_FILES = Position(UNKNOWN_REVISION)


@dataclass(frozen=True)
class Tip:
    """An existing commit, or one that the command line makes on top of it.

    ``commit``: that existing commit, '' if it is unknown. ``parent``: the first parent, if the line makes this commit.
    ``merged``: existing commits that the line has merged in.
    ``copied``: existing commits whose changes it has, with those of their ancestors, as after an amend or a squash.
    ``is_exact``: no step had a part in it whose result only Git knows, such as a pull or a rebase.
    ``plan``: how the line makes it; '' for an existing commit.
    """

    commit: str = ""
    files: Position = UNKNOWN_FILES
    parent: Tip | None = None
    merged: frozenset[str] = frozenset()
    copied: frozenset[str] = frozenset()
    is_exact: bool = True
    plan: Revision = field(default="", compare=False, repr=False)

    @classmethod
    def at(cls, commit: str, name: str = "") -> Tip:
        """Make the tip for an existing commit. ``name``: its ref, whose reflog tells whether it was rewritten."""
        return cls(commit, Position(name or commit)) if commit else cls()

    @property
    def revision(self) -> Revision:
        """This commit as a trial merge takes it; '' if it is unknown."""
        return self.plan or self.commit

    @property
    def ancestors(self) -> list[str]:
        """The existing commits from which it descends."""
        return sorted({self.commit, *self.merged} - {""})

    @property
    def contents(self) -> list[str]:
        """The existing commits whose changes it has."""
        return sorted(self.copied.union(self.ancestors))

    def child(self) -> Tip:
        """Add a new commit."""
        return replace(self, parent=self)

    def with_merged(self, theirs: Tip) -> Tip:
        return replace(self, merged=self.merged.union(theirs.ancestors), copied=self.copied | theirs.copied)

    def with_copy_of(self, theirs: Tip) -> Tip:
        return replace(self, copied=self.copied.union(theirs.contents))


UNKNOWN_TIP = Tip()
