"""The uncommitted lines that came with a task in a handoff. Their recorded writer stays, so undo still finds them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths
from synapse_git.client.claiming import folded, paths_of
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.repo.checkout import Checkout


class HandedWork(NamedTuple):
    """What ``recipient`` may edit and commit in ``here``. ``tasks``: the documents of the claims that it was handed."""

    recipient: str
    here: Checkout
    tasks: tuple[Mapping[str, Any], ...]

    @classmethod
    def of(cls, recipient: str, here: Checkout, claims: Iterable[Mapping[str, Any]]) -> HandedWork:
        """Pick the handed tasks that count in ``here`` from the documents of the recipient's live ``claims``."""
        tasks = [claim for claim in claims if claim.get("givers") and _counts_in(here, claim)]
        return cls(recipient, here, tuple(tasks))

    def includes(self, path: str, agent: str) -> bool:
        """Were the lines of ``agent`` in this file handed over? ``path`` is as Git calls it."""
        return any(agent == giver or agent_names.acts_for(giver, agent) for giver in self._givers(path))

    def writer(self, path: str, writer: Writer) -> Writer:
        """Count ``writer`` as the recipient, if its lines in the file were handed over."""
        if not self.tasks or not writer.agents or writer.is_doubtful:
            return writer
        authors = (writer.subagent,) if writer.subagent else writer.agents
        if all(self.includes(path, agent) for agent in authors):
            return replace(writer, agents=(self.recipient,), subagent="")
        return writer

    def writers(self, path: str, writers: Writers) -> Writers:
        """Apply `writer` to all writers of a file."""
        return frozenset(self.writer(path, writer) for writer in writers)

    def _givers(self, path: str) -> list[str]:
        names = []
        for task in self.tasks:
            for giver in task["givers"]:
                # The recipient may have widened or narrowed the task since.
                if self._covers(task, paths_of(task), path) and self._covers(task, paths_of(giver), path):
                    names.append(giver["owner"])
        return names

    def _covers(self, task: Mapping[str, Any], scope: Iterable[str], path: str) -> bool:
        spelled = self.here.spell(path)
        if task["worktree"]:
            return any(repo_paths.covers(held, spelled) for held in scope)
        return any(repo_paths.covers(folded(held), folded(spelled)) for held in scope)


def holder_names(agent: str) -> set[str]:
    """The names whose tasks ``agent`` works on: its own, and that of its session."""
    return {agent, agent.partition(agent_names.SUBAGENT)[0]}


def _counts_in(here: Checkout, claim: Mapping[str, Any]) -> bool:
    if claim["worktree"]:
        return bool(claim["worktree"] == here.tree())
    return bool(claim["namespace"] == here.namespace())
