"""One line of what `doctor` reports."""

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Diagnosis:
    """The result of one check.

    Attributes:
        ok: True if the check passed, False for an error, or None for a remark.
        what: the text that says what was found.
        fix: the command or advice for the user, or '' if there is none.
        repair: the function that `doctor --fix` calls. It may raise OSError or SynapseError.
        gap: for a remark, what is left unprotected. `doctor` prints this instead of "all is well".
    """

    ok: bool | None
    what: str
    fix: str = ""
    repair: Callable[[], object] | None = None
    gap: str = ""
