"""Warn an agent that its reset of a file has also discarded its work from earlier turns.

Say an agent adds a function to a.py in one turn, and a log line in the next. Asked to take back its last change, an
agent often runs ``git checkout -- a.py``. That removes the uncommitted function too. The notice says so, and explains
how to recover the work.

A "turn" is the agent's work on one prompt. The caller asks `may_reset` first, and then `notices`.
"""

from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.storage.store import Store, Stored
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.shell.files import programs

_RESETTING_VERBS = ("checkout", "checkout-index", "clean", "read-tree", "reset", "restore", "stash", "switch")


def may_reset(intent: Intent) -> bool:
    """Return true if the tool call runs a Git command that can reset a file.

    An edit or a script that rewrites the agent's own lines does not count as a reset.
    """
    verbs = {programs.git_verb(command) for command in intent.commands if not programs.only_starts_branch(command)}
    # `git show HEAD:a.py > a.py` resets the file too.
    writes_old_version = "show" in verbs and bool(intent.changes)
    return writes_old_version or not verbs.isdisjoint(_RESETTING_VERBS)


def notices(store: Store, agent: str, turn_start: float, began: float, ended: float) -> list[str]:
    """Return one notice for each checkout in which a tool call has discarded the agent's work from earlier turns.

    Args:
        turn_start: when the current turn began, in Unix seconds. If 0 (unknown), there are no notices.
        began: when the call started, in Unix seconds.
        ended: when the call ended, in Unix seconds.

    Raises:
        HistoryError: if the edit history cannot be read.
    """
    by_worktree: dict[int, list[Stored]] = {}
    for stored in store.entries_naming(agent, began, ended):
        if turn_start and _is_own_reset(stored, agent) and _discarded_earlier_turns(store, stored, turn_start):
            by_worktree.setdefault(stored.worktree, []).append(stored)
    texts = []
    for worktree, entries in by_worktree.items():
        loss = Loss(store.root_of(worktree), entries[0].entry.writer, (agent,), entries)
        texts.append(
            f"synapse-git: This call discarded your work of earlier turns in {loss.files()}. If some of it was meant "
            f"to stay, recover all of it, and then remove only what should go. {loss.way_back()}"
        )
    return texts


def _is_own_reset(stored: Stored, agent: str) -> bool:
    """Return true if this change is a reset by the agent that discarded only the agent's own work."""
    entry = stored.entry
    # If the reset also discarded somebody else's work (`victims`), `loss_reports` tells the agent so, and a second
    # notice would repeat that.
    if entry.victims or entry.ignored or entry.undone or entry.writer.is_doubtful:
        return False
    # If the agent deleted the file with a command that names it, the deletion was intended. If Git only moved the
    # lines, as into the stash, they are not discarded.
    is_removed_by_name = not entry.after.mode and entry.writer.how == "sure"
    if entry.moved or is_removed_by_name:
        return False
    # `status` is empty if the removed changes are already back. `removal` means that the whole file was reset, deleted
    # or overwritten.
    return bool(stored.status) and entry.removal and entry.writer.may_be(agent)


def _discarded_earlier_turns(store: Store, reset: Stored, turn_start: float) -> bool:
    """Return true if the reset has discarded a change that the file already had when the turn began."""
    first_in_turn = store.first_entry_since(reset, turn_start)
    copy_at_turn_start = first_in_turn.entry.before
    # Ignore hunks that only a merge, cherry-pick or rebase had written.
    lost_hunks = [hunk for hunk in reset.entry.lost if any(owner.how != "git" for owner in hunk.owners)]
    if copy_at_turn_start is None or not copy_at_turn_start.blob or not lost_hunks:
        return False
    # If the reset is the file's first change in this turn, everything that it discarded is older.
    if first_in_turn == reset:
        return True
    lines_at_turn_start = set(map(fingerprint, line_matching.split(store.blobs.get(copy_at_turn_start.blob) or b"")))
    # A lost hunk is from an earlier turn if a line that it added was already there when this turn began, or if a line
    # that it removed was already gone. Blank lines and lone brackets do not count.
    for hunk in lost_hunks:
        takes_added = any(text in lines_at_turn_start for text in hunk.added if is_significant(text))
        restores_removed = any(text not in lines_at_turn_start for text in hunk.removed if is_significant(text))
        if takes_added or restores_removed:
            return True
    return False
