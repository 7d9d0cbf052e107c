"""How the landing of one branch ends."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from synapse_git.landing.model.set_aside import SetAsideFiles
    from synapse_git.merging.inherited_commits import UnmergedCommit


class Status(StrEnum):
    """The values are those of ``land --json``."""

    LANDED = "landed"
    PUSHED = "pushed"
    ALREADY = "already"
    FAILED = "failed"
    SKIPPED = "skipped"
    PLANNED = "planned"


class Reason(StrEnum):
    """Why a branch did not land. The values are those of ``land --json``."""

    CONFLICT = "conflict"
    TESTS = "tests"
    UNCOMMITTED = "uncommitted"
    IN_THE_WAY = "in_the_way"
    CLAIMED = "claimed"
    BUSY = "busy"
    GIT = "git"
    REMOTE = "remote"
    BASE = "base"


class NotLanded(Exception):
    """The branch cannot land. ``detail``: one line; ``fix``: what to do; ``output``: last lines of Git or the tests."""

    def __init__(
        self, reason: Reason, detail: str, fix: str = "", *, paths: Sequence[str] = (), output: Sequence[str] = ()
    ) -> None:
        super().__init__(detail)
        self.reason = reason
        self.detail = detail
        self.fix = fix
        self.paths = paths
        self.output = output

    def lines(self) -> list[str]:
        """What follows ``detail`` in a report."""
        return [*(f"| {line}".rstrip() for line in self.output), *filter(None, [self.fix])]


@dataclass
class LandResult:
    """``root``: the branch's worktree, '' if it has none. ``commit``: what main was moved to, or what was pushed.

    ``pushed_to``: such as ``origin/one``. ``pull_request``: its URL. ``opened``: it is new.
    ``into``: the branch that it goes into, '' if that was not found out. ``set_aside``: what its removal has kept.
    ``is_inferred``: nobody has stated ``into``; it follows from the branch's history.
    ``commits``: those that land, as they were before the rebase.
    """

    branch: str
    root: str
    status: Status = Status.FAILED
    commit: str = ""
    tested: bool = False
    removed: bool = False
    pushed_to: str = ""
    pull_request: str = ""
    opened: bool = False
    into: str = ""
    is_inferred: bool = False
    commits: Sequence[UnmergedCommit] = ()
    set_aside: SetAsideFiles | None = None
    failure: NotLanded | None = None
    notes: list[str] = field(default_factory=list)
