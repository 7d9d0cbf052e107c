"""Describe where a ref will point after some steps of a command line.

The guard checks a command line before it runs, so the commits that it will make have no ids yet. A `Tip` describes such
a commit in terms of commits that already exist. This module does no I/O.
"""

from dataclasses import dataclass, field, replace
from typing import NamedTuple

from synapse_hub.checkouts.planned_commits import Revision
from synapse_hub.shell.model.effects import UNKNOWN_REVISION


class Position(NamedTuple):
    """A set of files: those of the revision ``start``, with the revisions ``merged`` merged in.

    Any of these revisions may be `UNKNOWN_REVISION`.
    """

    start: str
    merged: tuple[str, ...] = ()

    def with_merged(self, theirs: Position) -> Position:
        merged = dict.fromkeys((*self.merged, theirs.start, *theirs.merged))
        return Position(self.start, tuple(merged))


UNKNOWN_FILES = Position(UNKNOWN_REVISION)


@dataclass(frozen=True)
class Tip:
    """An existing commit, or a future commit that the command line makes on top of an existing one.

    Attributes:
        commit: the id of the existing commit, or '' if it is unknown.
        files: the revisions that the files at this tip come from.
        parent: the first parent of a future commit. None for an existing commit.
        merged: the existing commits that the command line has merged in.
        copied: existing commits whose changes this commit contains, as after an amend or a squash. That includes the
            changes of their ancestors.
        is_exact: false if the commit depends on a step whose exact result only Git knows, such as a pull or a rebase.
        plan: how a trial merge can build the future commit. '' for an existing commit.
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
        """Return the tip for an existing commit.

        ``name`` is the ref that points at the commit. Its reflog tells whether the ref was rewritten.
        """
        return cls(commit, Position(name or commit)) if commit else cls()

    @property
    def revision(self) -> Revision:
        """Return this commit in the form that a trial merge accepts, or '' if it is unknown."""
        return self.plan or self.commit

    @property
    def ancestors(self) -> list[str]:
        """Return the existing commits that this tip is, or directly builds on."""
        return sorted({self.commit, *self.merged} - {""})

    @property
    def contents(self) -> list[str]:
        """Return the existing commits whose changes this tip contains."""
        return sorted(self.copied.union(self.ancestors))

    def child(self) -> Tip:
        """Return a future commit whose parent is this tip."""
        return replace(self, parent=self)

    def with_merged(self, theirs: Tip) -> Tip:
        return replace(self, merged=self.merged.union(theirs.ancestors), copied=self.copied | theirs.copied)

    def with_copy_of(self, theirs: Tip) -> Tip:
        return replace(self, copied=self.copied.union(theirs.contents))


UNKNOWN_TIP = Tip()
