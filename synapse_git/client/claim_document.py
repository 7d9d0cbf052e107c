"""The types of a claim in the hub's JSON.

They describe the parsed dictionaries, so a command starts without msgspec, and `--json` passes on the keys that a later
hub adds. Mark a new key `NotRequired`: a hub of an earlier release does not send it.
"""

from typing import Any, NotRequired, TypedDict

from synapse_git.base.repo_paths import WirePath


class ClaimScope(TypedDict):
    """What a claim covers. No ``paths`` means the whole tree, and no ``worktree`` the tree that all worktrees share."""

    worktree: str
    paths: list[WirePath]


class TaskDocument(TypedDict):
    """A task, and what its next holder needs to continue it. It may outlive its claim."""

    task_id: str
    checkpoint: Any


class Giver(TypedDict):
    """An earlier holder of a task, and the paths that it handed over."""

    owner: str
    paths: list[WirePath]


class Claim(ClaimScope, TaskDocument):
    """A claim, as the hub's `Claim.document` writes it. Times are by the clock of the hub that answered."""

    namespace: str
    owner: str
    epoch: int
    version: int
    status: str
    note: str
    granted_at: float
    lease_expires_at: float
    givers: NotRequired[list[Giver]]
    process: NotRequired[str]
    origin: NotRequired[str]
    # Only in a claim that another machine has reported.
    host: NotRequired[str]
    # The team's owner, if it has not answered since this hub started. Then ``checkpoint`` is unknown.
    unconfirmed_by: NotRequired[str]


class ClaimReply(Claim):
    """The answer to a command that takes, changes or ends a claim. ``now``: the time by the claim's clock."""

    now: float
    # The paths that the task had before this grant, and no longer has.
    freed: NotRequired[list[WirePath]]
    # Others' claims that were granted too, but block the same commits.
    besides: NotRequired[list[Claim]]
