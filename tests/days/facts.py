"""What the generator knows because it did it. The properties compare the product's answers with this."""

from __future__ import annotations

import enum
from dataclasses import dataclass, field
from pathlib import Path

from tests.days.machine import Machine
from tests.days.marks import NONE, Marks, union
from tests.days.session import Call, Session
from tests.days.snapshot import Snapshot


class Kind(enum.Enum):
    """What a command is meant to do to lines."""

    EDIT = "writes or removes them"
    DISCARD = "throws uncommitted changes away"
    RESOLVE = "ends a conflict"
    GIT = "only has Git move them"
    PRODUCT = "is one of synapse-git's own"


Actor = Machine | Session
"""A machine stands for its person."""


@dataclass(frozen=True)
class Act:
    """One command or tool call, with the state before and after it. ``began``: in Unix seconds."""

    actor: Actor
    root: Path
    command: str
    kind: Kind
    call: Call
    before: Snapshot
    after: Snapshot
    began: float

    @property
    def machine(self) -> Machine:
        return self.actor.machine if isinstance(self.actor, Session) else self.actor

    @property
    def said(self) -> str:
        return self.call.told + self.call.result.text

    @property
    def succeeded(self) -> bool:
        return self.call.result.code == 0

    @property
    def added(self) -> Marks:
        """The marks that came into the files of its worktree."""
        return self._in_files(self.after) - self._in_files(self.before)

    @property
    def removed(self) -> Marks:
        return self._in_files(self.before) - self._in_files(self.after)

    @property
    def touched(self) -> Marks:
        """The marks that came into a file of its worktree, or left one."""
        before, after = self.before.worktrees[self.root].files, self.after.worktrees[self.root].files
        return union(before.get(path, NONE) ^ after.get(path, NONE) for path in {*before, *after})

    def _in_files(self, snapshot: Snapshot) -> Marks:
        worktree = snapshot.worktrees.get(self.root)
        return worktree.marks if worktree else NONE


@dataclass
class Turn:
    """``either``: marks that its discards and resolutions touched. Git wrote those, but at the agent's wish.

    ``agent`` and ``number`` are what the product calls the turn, once it has ended.
    """

    session: Session
    prompt: str
    wrote: Marks = NONE
    removed: Marks = NONE
    either: Marks = NONE
    agent: str = ""
    number: int = 0


@dataclass
class Loss:
    """Marks that are gone, and the commands that were printed to bring them back."""

    machine: Machine
    root: Path
    marks: Marks
    commands: tuple[str, ...]


@dataclass
class Facts:
    """
    ``bases``: what each branch or detached worktree was started from, by its name.
    ``written_in``: the path under which each mark was first seen.
    ``given_up``: marks that somebody removed on purpose, although a commit or stash entry may still have them.
    ``reverted``: the marks that a colleague's revert took out or put back.
    ``merged``: for each tip of a pull request that the colleague merged, the base's commit after that.
    ``looked_at``: the name and commit of each branch of somebody else that a person has checked out.
    ``wanted_copies``: the files that a person has had written beside another, to merge by hand.
    """

    bases: dict[str, str] = field(default_factory=dict)
    given_up: Marks = NONE
    reverted: Marks = NONE
    merged: dict[str, str] = field(default_factory=dict)
    has_revert: bool = False
    looked_at: set[tuple[str, str]] = field(default_factory=set)
    wanted_copies: set[str] = field(default_factory=set)
    written_in: dict[str, str] = field(default_factory=dict)
    open_turns: dict[Session, Turn] = field(default_factory=dict)
    ended_turns: list[Turn] = field(default_factory=list)
    losses: list[Loss] = field(default_factory=list)

    def chain(self, name: str) -> list[str]:
        """The branch's base, that one's base, and so on. The last is long-lived. Empty for a long-lived branch."""
        base = self.bases.get(name)
        return [base, *self.chain(base)] if base else []

    def leads_to(self, name: str) -> str:
        """The long-lived branch in which the work will end."""
        return [name, *self.chain(name)][-1]
