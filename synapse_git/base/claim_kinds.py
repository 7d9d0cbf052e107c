"""The kinds of claims. A claim is an agent's reservation of files, and belongs to a task.

The kind is stored as a prefix of the task's id, such as ``auto:``, so that hubs of all releases agree on it.
"""

from enum import Enum

from synapse_git.base import constants


class ClaimKind(Enum):
    """The way in which a claim was taken. The value is the prefix of the task's id."""

    # Somebody asked for the claim, with the command `claim` or `run`.
    EXPLICIT = ""
    # The claim was taken automatically when an agent edited a file.
    AUTOMATIC = constants.AUTOMATIC
    # The claim reserves a name, such as that of a test database, while a command runs.
    COMMAND = constants.COMMAND
    # The claim reserves a worktree while `synapse-git land` merges the worktree's branch.
    LANDING = constants.LANDING
    # A change of a file with Git's attribute `lockable` has taken the claim, for the user of its machine.
    LOCKABLE = "lockable:"

    @property
    def is_lasting(self) -> bool:
        """True if the claim outlasts an edit or a command, and can wait for a merge."""
        return self in (ClaimKind.EXPLICIT, ClaimKind.LOCKABLE)

    @staticmethod
    def of(task_id: str) -> ClaimKind:
        """Return the kind of this task's claim."""
        word, colon, _ = task_id.partition(":")
        return _BY_PREFIX.get(word + colon, ClaimKind.EXPLICIT)


_BY_PREFIX = {kind.value: kind for kind in ClaimKind}
