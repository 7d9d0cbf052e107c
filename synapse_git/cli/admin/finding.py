"""One line of what `doctor` reports."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Diagnosis:
    """``ok``: True, False, or None for a remark; ``what`` was found; ``fix``: what to type, '' where nothing helps;
    ``repair``: what `doctor --fix` does about it. Raises: OSError, SynapseError.
    ``gap``: for a remark, what is left unprotected. `doctor` then does not say that all is well.
    """

    ok: bool | None
    what: str
    fix: str = ""
    repair: Callable[[], object] | None = None
    gap: str = ""
