"""The fields that ``status --json`` and ``GET /v2/overview`` both report for a worktree and its writers.

A "writer" is an agent or the user. The overview adds more fields in subclasses.
"""

from collections.abc import Sequence
from enum import StrEnum

from msgspec import Struct, field

from synapse_git.base.repo_paths import WirePath


class Need(StrEnum):
    """What a worktree needs from the user, the most urgent first."""

    ANSWER = "answer"
    LOSS = "loss"
    FAILURE = "failure"
    CONFLICT = "conflict"
    REVIEW = "review"
    WORKING = "working"
    NOTHING = ""


class OnRemote(StrEnum):
    """A branch's state on the remote, as of the last fetch.

    It is `UNKNOWN` for a long-lived branch such as main, and if the branch's base has no remote-tracking ref. Unless it
    is `MERGED`, it is also `UNKNOWN` if the branch is not ahead of its base, as after a merge into the local main.
    `UNKNOWN` replaces `NOT_PUSHED` if a push would leave no remote-tracking ref, as in a single-branch clone.
    """

    UNKNOWN = ""
    NOT_PUSHED = "not pushed"
    PUSHED = "pushed"
    MERGED = "merged"


class Counts(Struct, frozen=True):
    """The size of a writer's uncommitted changes."""

    files: int = 0
    added: int = 0
    removed: int = 0


class Wait(Struct, frozen=True, kw_only=True):
    """A writer's wait for ``paths``, which the agent ``holder`` holds. ``since`` is in Unix seconds."""

    holder: str = field(name="for")
    paths: Sequence[str]
    since: int


class Writer(Struct, frozen=True, kw_only=True):
    """An agent, or the user.

    Attributes:
        state: ``working``, ``idle`` or ``ended``. It is '' for a writer without our hooks.
        asking: the agent waits for the user to answer a question.
        error: the message of the error that has stopped the agent, or ''.
        unseen: how many of the agent's turns the user has not seen. A turn is the work on one prompt.
        answer: the start of the agent's last answer.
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
        """True if nothing but the writer's name is known."""
        return not self.state and not self.work.files

    @property
    def claimed(self) -> str:
        """A short description of the files that the writer has claimed, if known.

        For an agent without hooks, this is the only hint at its task.
        """
        return ""


class Landing(Struct, frozen=True, kw_only=True):
    """The last attempt to merge a branch with `synapse-git land`.

    Attributes:
        current: the branch has had no new commit since the attempt.
        detail: why the attempt failed.
    """

    landed: bool
    current: bool
    into: str
    at: int
    detail: str
    by_pr: bool = False


class WorktreeRow(Struct, frozen=True, kw_only=True):
    """A worktree with its branch and its writers.

    `worktree_rows.with_branch` fills in the fields from ``branch`` on. `BranchState` explains them.

    Attributes:
        worktree: the worktree's id.
        slow: the worktree's changes have not been counted.
        ahead: how many commits of the branch both the local and the remote base branch lack.
        operation: the unfinished Git operation, such as ``rebasing``.
        subject: the subject of the last commit, if the branch is ahead.
        dormant: the hub checks the worktree's files only occasionally, so some edits may not be listed.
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
