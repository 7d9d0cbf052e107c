"""Define the result of landing one branch, and the exception that stops a landing."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import StrEnum

lazy from synapse_git.landing.model.set_aside import SetAsideFiles
lazy from synapse_git.merging.inherited_commits import UnmergedCommit


class Status(StrEnum):
    """How the landing of a branch ended. The values appear in the output of ``land --json``.

    `ALREADY` means that there was nothing to merge. `PLANNED` means that the landing was only planned, as in a dry run.
    """

    LANDED = "landed"
    PUSHED = "pushed"
    ALREADY = "already"
    FAILED = "failed"
    SKIPPED = "skipped"
    PLANNED = "planned"


class Reason(StrEnum):
    """Why a branch did not land. The values appear in the output of ``land --json``."""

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
    """The error that stops a branch from landing.

    Attributes:
        detail: one line that says what is wrong.
        fix: advice on what to do next.
        output: the last lines that Git or the tests printed.
    """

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
        """Return the lines that a report shows below ``detail``."""
        return [*(f"| {line}".rstrip() for line in self.output), *filter(None, [self.fix])]


@dataclass
class LandResult:
    """The result of landing one branch.

    Attributes:
        root: the top directory of the branch's worktree, or '' if it has none.
        commit: the commit that main was moved to, or that was pushed.
        pushed_to: the remote branch that was pushed, such as ``origin/cart``.
        pull_request: the URL of the pull request.
        opened: the pull request is new.
        into: the branch that this branch goes into, or '' if that was not determined.
        is_inferred: nobody has stated ``into``. It was inferred from the branch's history.
        commits: the commits that land, as they were before the rebase.
        set_aside: the files that were saved when the worktree was removed.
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
