"""Define an "alert": an urgent warning that one of the user's own changes is at risk."""

from enum import StrEnum

import msgspec


class AlertCause(StrEnum):
    """Why a change is at risk."""

    # A colleague holds the file.
    HELD = "held"
    # A newer version is merged.
    OUTDATED = "outdated"
    # Another checkout or branch of this machine has a change that this one lacks.
    RIVAL = "rival"
    # The user's claim was forced away, or has expired.
    LOST = "lost"
    # The machine has too many claims to get another.
    LIMIT = "limit"


class SetAsideCommand(msgspec.Struct, frozen=True):
    """How to run ``synapse-git set-aside``: switch to ``branch`` before, and run the command ``then`` after."""

    branch: str = ""
    then: str = ""


class Alert(msgspec.Struct, frozen=True):
    """A warning about one changed file.

    Attributes:
        repository, root: the common git dir and the checkout, with symlinks resolved. ``path`` is relative to ``root``.
        problem: completes the sentence "changed here, but …".
        advice: what the user should do. If there is a command to run, it comes last.
        set_aside: the command that follows ``advice``. A view adds the paths, so that files share one command.
        at: when the alert arose, in Unix seconds.
        was_shown_at_commit: a commit has printed it already.
    """

    cause: AlertCause
    repository: str
    root: str
    path: str
    problem: str
    advice: str
    at: float = 0.0
    was_shown_at_commit: bool = False
    set_aside: SetAsideCommand | None = None

    @property
    def subject(self) -> tuple[AlertCause, str, str]:
        """What the alert is about. It stays the same alert if its change moves to another checkout."""
        return self.cause, self.repository, self.path
