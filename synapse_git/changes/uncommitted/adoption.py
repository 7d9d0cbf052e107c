"""What `adopt` is asked, and what it answers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from synapse_git.history.lines.writers import YOU


@dataclass(frozen=True)
class AdoptRequest:
    """``actor``: the agent that asks, '' for the person. ``to``: who gets the lines, '' for whoever asks."""

    writer: str
    actor: str = ""
    to: str = ""
    pathspecs: Sequence[str] = ()

    @property
    def receiver(self) -> str:
        return self.to or self.actor or YOU


@dataclass(frozen=True)
class AdoptResult:
    """``adopted``: the files in which lines have a new writer. ``left``: those with lines that may not be taken."""

    adopted: Sequence[str]
    left: Sequence[str]


@dataclass(frozen=True)
class TakenOver:
    """What a successor gets. ``tasks``: the documents of its new explicit claims. ``freed``: of those that have ended.

    ``expired``: the tasks whose leases had run out before, in words. ``stashed``: the files with work in the stash.
    """

    files: Sequence[str]
    requests: Sequence[str]
    tasks: Sequence[Mapping[str, Any]]
    freed: Sequence[Mapping[str, Any]]
    expired: Sequence[str]
    stashed: Sequence[str]
