"""`adopt` changes the owners of lines, and not the history's entries. This finds the entries that it has outdated."""

from __future__ import annotations

from synapse_git.changes.uncommitted.checkout_work import Work, written_by
from synapse_git.history.lines.writers import NOBODY, YOU, Writer, Writers
from synapse_git.history.storage import activity
from synapse_git.history.storage.store import Stored


class AdoptedEntries:
    """Those of one agent in one checkout. Methods may raise `HistoryError`."""

    def __init__(self, work: Work, agent: str) -> None:
        self._work = work
        self._agent = agent
        adoptions = [one for one in activity.read(work.store) if one.action is activity.ActivityKind.ADOPTION]
        self._adoptions = [adoption for adoption in adoptions if adoption.writer == agent]
        self._of_doubtful = [adoption for adoption in adoptions if adoption.writer == f"{agent} or {YOU}"]

    def was_given_to_agent(self, stored: Stored) -> bool:
        """Has the person said that this doubtful change is the agent's?"""
        for adoption in sorted(self._of_doubtful, key=lambda adoption: adoption.at):
            if adoption.at < stored.entry.at:
                continue
            if not any(owner.is_doubtful for owner in self._owners_at(stored.path, adoption.at)):
                return adoption.to == self._agent
        return False

    def new_writer(self, stored: Stored) -> Writer | None:
        """Who has the lines of this change by the agent now. None if they were not adopted."""
        for adoption in self._adoptions:
            if adoption.at > stored.entry.at:
                owners = self._owners_at(stored.path, adoption.at)
                if not any(map(written_by(self._agent), owners)):
                    return min(filter(written_by(adoption.to), owners), default=None)
        return None

    def _owners_at(self, path: str, at: float) -> Writers:
        state = self._work.store.file(self._work.worktree, path)
        owners = state.ownership.owners if state else NOBODY
        for stored in self._work.store.entries_of(self._work.worktree, path):
            if stored.entry.at < at:
                break
            owners = stored.entry.owners
        return owners
