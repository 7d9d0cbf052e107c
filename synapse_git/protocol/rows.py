"""What `status` and the overview both say of a worktree and its writers. Each adds fields in a subclass."""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum

from msgspec import Struct, field

from synapse_git.base.repo_paths import WirePath


class Need(StrEnum):
    """What a worktree needs from the person, the most urgent first."""

    ANSWER = "answer"
    LOSS = "loss"
    FAILURE = "failure"
    CONFLICT = "conflict"
    REVIEW = "review"
    WORKING = "working"
    NOTHING = ""


class Counts(Struct, frozen=True):
    """The size of a writer's uncommitted changes."""

    files: int = 0
    added: int = 0
    removed: int = 0


class Wait(Struct, frozen=True, kw_only=True):
    """What a writer waits for: ``paths``, which ``holder`` has. ``since``: in Unix seconds."""

    holder: str = field(name="for")
    paths: Sequence[str]
    since: int


class Writer(Struct, frozen=True, kw_only=True):
    """An agent, or the person. ``state``: working, idle or ended; '' without hooks.

    ``unseen``: the number of its turns that the person has not seen. ``answer``: the start of its last one.
    """

    name: str
    prompt: str = ""
    task: str = ""
    state: str = ""
    work: Counts = Counts()
    asking: bool = False
    error: str = ""
    unseen: int = 0
    answer: str = ""
    waits: Sequence[Wait] = ()

    @property
    def is_visitor(self) -> bool:
        """Is nothing known of it but its name?"""
        return not self.state and not self.work.files

    @property
    def claimed(self) -> str:
        """Its claims in a few words, if they are known. Nothing else tells the task of an agent without hooks."""
        return ""


class Landing(Struct, frozen=True, kw_only=True):
    """A branch's last landing. ``current``: it has had no commit since. ``detail``: why it failed."""

    landed: bool
    current: bool
    into: str
    at: int
    detail: str
    by_pr: bool = False


class WorktreeRow(Struct, frozen=True, kw_only=True):
    """A worktree with its branch and its writers. ``worktree``: its id. ``slow``: its changes have not been counted.

    `worktree_rows.with_branch` fills in the fields from ``branch`` on, which `BranchState` explains.
    ``dormant``: the hub checks its files only now and then, so it may have edits that are not listed.
    """

    worktree: str
    root: WirePath
    name: str
    slow: bool = False
    agents: Sequence[Writer] = ()
    branch: str = ""
    head: str = ""
    main: bool = False
    ahead: int = 0
    operation: str = ""
    remote: str = ""
    pull_request: str = ""
    subject: str = ""
    landing: Landing | None = None
    need: Need = Need.NOTHING
    progress: str = ""
    dormant: bool = False
