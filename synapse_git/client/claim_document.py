"""The types of a claim (an agent's reservation of files for a task) in the hub's JSON.

These are TypedDicts for the parsed JSON, for two reasons. A command starts without importing msgspec, and `--json`
passes on keys that a newer hub adds. Mark each new key `NotRequired`, because an older hub does not send it.
"""

from typing import Any, NotRequired, TypedDict

from synapse_git.base.repo_paths import WirePath


class ClaimScope(TypedDict):
    """What a claim covers.

    Empty ``paths`` mean the whole tree. An empty ``worktree`` means that the claim applies to all worktrees.
    """

    worktree: str
    paths: list[WirePath]


class TaskDocument(TypedDict):
    """A task, with the data that its next holder needs to continue it. A task may outlive its claim."""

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
    # A fencing token, which rises with every grant.
    epoch: int
    # Counts the updates of ``status`` and ``note`` since the latest grant or handoff.
    version: int
    status: str
    note: str
    granted_at: float
    lease_expires_at: float
    givers: NotRequired[list[Giver]]
    # For a claim of `synapse-git run`: the process with which the claim ends, as ``PID:START``.
    process: NotRequired[str]
    # For a claim on all worktrees or on a name: the worktree in which it was requested.
    origin: NotRequired[str]
    # The claim ends when its work is in the base branch.
    until_merged: NotRequired[bool]
    # Such a claim has ended. It is listed until its holder's machine has confirmed that.
    merged: NotRequired[bool]
    # For such a claim of this machine, in a listing: its unmerged ``branches``, and a few ``uncommitted`` files.
    kept_by: NotRequired[dict[str, list[str]]]
    # For an explicit claim in a team: the holder's work, with the fields of the hub's `WorkReport`.
    report: NotRequired[dict[str, Any]]
    # Only in a claim that another machine has reported.
    host: NotRequired[str]
    # The name of the hub that grants the team's claims, if it has not answered since the local hub started. In that
    # case, ``checkpoint`` is unknown.
    unconfirmed_by: NotRequired[str]


class ClaimReply(Claim):
    """The reply to a command that takes, changes or ends a claim. ``now`` is on the same clock as its other times."""

    now: float
    # The paths that the task had before this command, and no longer has.
    freed: NotRequired[list[WirePath]]
    # If `freed` was forced away from another machine: for how many seconds at most those paths still keep others out.
    revoked_s: NotRequired[float]
    # Other agents' claims that did not prevent this grant, but that block the same commits.
    besides: NotRequired[list[Claim]]
