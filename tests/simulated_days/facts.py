"""The simulation's own record of who did what. The properties compare the product's answers with it."""

import enum
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from tests.simulated_days.blocks import Family
from tests.simulated_days.machine import Machine
from tests.simulated_days.marks import NONE, Marks, Order, union
from tests.simulated_days.session import Call, Session
from tests.simulated_days.snapshot import Snapshot


class Kind(enum.Enum):
    """What a command is meant to do to lines."""

    EDIT = "writes or removes them"
    DISCARD = "throws uncommitted changes away"
    RESOLVE = "ends a conflict"
    GIT = "only has Git move them"
    PRODUCT = "is one of synapse-git's own"


Actor = Machine | Session
"""A machine stands for its person."""


class Part(NamedTuple):
    """One part of a joined command (``a && b``), or a command that the user runs between two such parts."""

    command: str
    kind: Kind = Kind.GIT
    by_person: bool = False


@dataclass(frozen=True)
class Act:
    """One command or tool call, with the state before and after it.

    ``began`` is in Unix seconds. ``seen`` is the state at the moment when a hook asked for approval. It equals
    ``before``, unless others acted while the question was open.
    """

    actor: Actor
    root: Path
    command: str
    kind: Kind
    call: Call
    before: Snapshot
    after: Snapshot
    began: float
    seen: Snapshot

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

    @property
    def moved(self) -> Marks:
        """The marks that went from one file of its worktree to another."""
        return self.touched - self.added - self.removed

    @property
    def paths(self) -> set[str]:
        """The files of its worktree that have changed."""
        return self.before.worktrees[self.root].differences(self.after.worktrees[self.root])

    def _in_files(self, snapshot: Snapshot) -> Marks:
        worktree = snapshot.worktrees.get(self.root)
        return worktree.marks if worktree else NONE


@dataclass(eq=False)
class Turn:
    """What an agent did for one prompt.

    Attributes:
        either: Marks that its discards and conflict resolutions touched. Git wrote those, but at the agent's request.
        moved: Marks that it moved from one file to another.
        withdrawn: Marks that it wrote, and removed again after they were committed.
        earlier: The content of each file before the turn first changed it, or None if there was no such file.
        disturbed_by: The first act that changed or committed one of those files, and was not a write of this turn.
        overwritten_by: Like ``disturbed_by``, but commits do not count.
        common_lines: How many lines without a mark it has added, not counting blank ones.
        has_a_save: The user changed a file of its worktree while it ran.
        doubtable: The files in which the product has a reason to be unsure who made a change.
        granted: For each verb of an approval question in this turn, the further marks that approval was said to cover.
        agent: The product's name for the agent, once the turn has ended.
        number: The product's number for the turn, once it has ended.
    """

    session: Session
    prompt: str
    wrote: Marks = NONE
    removed: Marks = NONE
    either: Marks = NONE
    moved: Marks = NONE
    withdrawn: Marks = NONE
    earlier: dict[str, str | None] = field(default_factory=dict)
    disturbed_by: Act | None = None
    overwritten_by: Act | None = None
    common_lines: int = 0
    has_a_save: bool = False
    doubtable: set[str] = field(default_factory=set)
    granted: dict[str, Marks] = field(default_factory=dict)
    agent: str = ""
    number: int = 0


@dataclass
class Loss:
    """Marks that are gone, and the commands that were printed to bring them back.

    ``follows_a_yes`` is true if the user approved the call, but the question was about something else. The user notices
    such a loss only in the evening.
    """

    machine: Machine
    root: Path
    marks: Marks
    commands: tuple[str, ...]
    follows_a_yes: bool


@dataclass
class Facts:
    """Everything that the simulation has recorded about the day so far.

    A *change* is a mark with a sign: ``+`` for an added line, and ``-`` for a removed one.

    ``bases``: what each branch or detached worktree was started from, by its name.
    ``written_in``: the path under which each mark was first seen.
    ``given_up``: marks that somebody removed on purpose, although a commit or stash entry may still have them.
    ``reverted``: the marks that a colleague's revert took out or put back.
    ``merged``: for each tip of a pull request that the colleague merged, the base's commit after that.
    ``looked_at``: the name and commit of each branch of somebody else that a person has checked out.
    ``wanted_copies``: the files that a person has had written beside another, to merge by hand.
    ``listed_turns``: all turns that have ended. ``ended_turns``: those of them that no step has tried to undo.
    ``versions``: the marks of every version that a file has had.
    ``makers``: all who have ever made a change, such as ``-old_0003``, on a machine.
    ``writers``: those of them whose change it can be now, in a worktree.
    ``moved_by``: the marks that each has taken to another file.
    ``started_at``: the first commit at which each branch or detached worktree was seen.
    ``removers``: all who have ever taken a mark out of the files.
    ``deleters``: who last deleted or moved each path of a worktree.
    ``replaced``: the marks that an agent's edit has replaced, and that were not its own.
    ``rewrites``: for each mark of an agent's edit, the uncommitted marks that it replaced, also in several steps.
    ``copied``: the marks that have been in two source files of one worktree.
    ``copy_cutters``: all who have removed one of two copies of a mark.
    ``rejected``: the uncommitted marks that a person has removed, and not brought back.
    ``corrected``: for a mark of a person, the agent whose line it has replaced.
    ``enclosed``: the marks that a person has written between two uncommitted ones of an agent.
    ``unmarked_by``: who has changed a file's layout or its lines without a mark.
    ``doubtable``: the marks whose writer may be in doubt.
    ``families``: the blocks that no player has cut or edited.
    ``claimed``: the files on which a person holds an explicit claim.
    ``circumstances``: what a finding says about a mark, such as that it was saved during a call.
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
    listed_turns: list[Turn] = field(default_factory=list)
    versions: set[Order] = field(default_factory=set)
    makers: dict[tuple[Machine, str], set[Actor]] = field(default_factory=dict)
    writers: dict[tuple[Path, str], set[Actor]] = field(default_factory=dict)
    moved_by: dict[Actor, Marks] = field(default_factory=dict)
    started_at: dict[str, str] = field(default_factory=dict)
    removers: dict[str, set[Actor]] = field(default_factory=dict)
    deleters: dict[tuple[Path, str], Actor] = field(default_factory=dict)
    replaced: Marks = NONE
    rewrites: dict[str, Marks] = field(default_factory=dict)
    copied: Marks = NONE
    copy_cutters: dict[str, set[Actor]] = field(default_factory=dict)
    rejected: Marks = NONE
    corrected: dict[str, str] = field(default_factory=dict)
    enclosed: Marks = NONE
    unmarked_by: dict[str, set[Actor]] = field(default_factory=dict)
    doubtable: Marks = NONE
    circumstances: dict[str, str] = field(default_factory=dict)
    claimed: set[str] = field(default_factory=set)
    families: list[Family] = field(default_factory=list)
    losses: list[Loss] = field(default_factory=list)

    def movers(self, mark: str) -> set[Actor]:
        return {actor for actor, moved in self.moved_by.items() if mark in moved}

    def first_paths(self, wanted: Marks) -> set[str]:
        return {self.written_in[mark] for mark in wanted}

    def chain(self, name: str) -> list[str]:
        """Return the branch's base, the base of that base, and so on, up to a long-lived branch.

        The list is empty for a long-lived branch.
        """
        base = self.bases.get(name)
        return [base, *self.chain(base)] if base else []

    def leads_to(self, name: str) -> str:
        """The long-lived branch in which the work will end."""
        return [name, *self.chain(name)][-1]
