"""Find the history entries whose writer is out of date because of `synapse-git adopt`.

Say claude-1 adds a line, and that command then gives its uncommitted lines to claude-2. The line is now claude-2's, but
the entry that recorded the edit still names claude-1. An undo that reads the entries has to correct for that.

The record of an adoption has its time (``at``), the old ``writer`` and the new one (``to``), but no full list of paths.
So whether it covered a file is inferred from the file's "owners" afterwards: the writers of its uncommitted changes.
"""

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.history.lines.writers import NOBODY, YOU, Writer, Writers
from synapse_git.history.storage import activity
from synapse_git.history.storage.store import Stored


class AdoptedEntries:
    """The adoptions that affect one agent's entries in one checkout. Methods may raise `HistoryError`."""

    def __init__(self, work: CheckoutChanges, agent: str) -> None:
        self._work = work
        self._agent = agent
        adoptions = [one for one in activity.read(work.store) if one.action is activity.ActivityKind.ADOPTION]
        self._adoptions = [adoption for adoption in adoptions if adoption.writer == agent]
        # These adoptions are of changes that either the agent or the user may have made, which have a combined name.
        self._doubtful_adoptions = [adoption for adoption in adoptions if adoption.writer == f"{agent} or {YOU}"]

    def was_given_to_agent(self, stored: Stored) -> bool:
        """Return true if the user has assigned this change to the agent, after it was unclear which of them made it."""
        for adoption in sorted(self._doubtful_adoptions, key=lambda adoption: adoption.at):
            if adoption.at < stored.entry.at:
                continue
            # The adoption has covered this file if no owner such as "claude-1 or you" was left afterwards.
            if not any(owner.is_doubtful for owner in self._owners_at(stored.path, adoption.at)):
                return adoption.to == self._agent
        return False

    def new_writer(self, stored: Stored) -> Writer | None:
        """Return the writer who has adopted the lines of this change by the agent, or None if nobody has."""
        for adoption in self._adoptions:
            if adoption.at > stored.entry.at:
                owners = self._owners_at(stored.path, adoption.at)
                # The adoption has covered this file if the agent had no changes in it afterwards.
                if not any(map(written_by(self._agent), owners)):
                    return min(filter(written_by(adoption.to), owners), default=None)
        return None

    def _owners_at(self, path: str, at: float) -> Writers:
        """Return the writers who had uncommitted changes in the file at the Unix time ``at``."""
        state = self._work.store.file(self._work.worktree, path)
        owners = state.ownership.owners if state else NOBODY
        # Go back from the newest entry. Each entry has the owners from before its change.
        for stored in self._work.store.entries_of(self._work.worktree, path):
            if stored.entry.at < at:
                break
            owners = stored.entry.owners
        return owners
