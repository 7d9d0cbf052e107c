"""The request and the results of `adopt`, which hands one writer's uncommitted lines or task to somebody else."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from synapse_git.history.lines.writers import YOU


@dataclass(frozen=True)
class AdoptRequest:
    """A request to give the uncommitted lines of ``writer`` to somebody else.

    Attributes:
        actor: the agent that makes the request, or '' for the user.
        to: who gets the lines, or '' for whoever makes the request.
    """

    writer: str
    actor: str = ""
    to: str = ""
    pathspecs: Sequence[str] = ()

    @property
    def receiver(self) -> str:
        return self.to or self.actor or YOU


@dataclass(frozen=True)
class AdoptResult:
    """The outcome of an `AdoptRequest`.

    Attributes:
        adopted: the files in which lines have a new writer.
        left: the files with lines that could not be adopted, because that is not allowed.
    """

    adopted: Sequence[str]
    left: Sequence[str]


@dataclass(frozen=True)
class TakenOver:
    """What an agent gets when it takes over another agent's task.

    Attributes:
        files: the files in which it got uncommitted lines.
        requests: the previous agent's open requests from the user.
        tasks: the explicit claims that it now holds, as JSON data.
        freed: the explicit claims that have ended instead, as JSON data.
        expired: descriptions of the tasks whose leases had run out before the takeover.
        stashed: the files for which the previous agent has changes in the stash.
    """

    files: Sequence[str]
    requests: Sequence[str]
    tasks: Sequence[Mapping[str, Any]]
    freed: Sequence[Mapping[str, Any]]
    expired: Sequence[str]
    stashed: Sequence[str]
