"""Tell an agent that its reset of a file also took the lines of its earlier turns.

Asked to take back its last change, an agent often runs ``git checkout -- FILE``.
"""

from __future__ import annotations

from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.storage.store import Store, Stored
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.shell.files import programs

_RESETTING_VERBS = ("checkout", "checkout-index", "clean", "read-tree", "reset", "restore", "stash", "switch")


def may_reset(intent: Intent) -> bool:
    """An edit or a script that rewrites the agent's own lines is no reset."""
    verbs = {programs.git_verb(command) for command in intent.commands if not programs.only_starts_branch(command)}
    writes_old_version = "show" in verbs and bool(intent.changes)
    return writes_old_version or not verbs.isdisjoint(_RESETTING_VERBS)


def notices(store: Store, agent: str, turn_start: float, began: float, ended: float) -> list[str]:
    """One for each checkout, about the call between these Unix times. Raises: HistoryError."""
    by_worktree: dict[int, list[Stored]] = {}
    for stored in store.entries_naming(agent, began, ended):
        if turn_start and _is_own_reset(stored, agent) and _took_lines_from_before(store, stored, turn_start):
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
    """A loss of others' work has its own report."""
    entry = stored.entry
    if entry.victims or entry.ignored or entry.undone or entry.writer.is_doubtful:
        return False
    is_removed_by_name = not entry.after.mode and entry.writer.how == "sure"
    if entry.moved or is_removed_by_name:
        return False
    return bool(stored.status) and entry.removal and entry.writer.may_be(agent)


def _took_lines_from_before(store: Store, reset: Stored, turn_start: float) -> bool:
    first = store.first_entry_since(reset, turn_start)
    at_start = first.entry.before
    lost = [hunk for hunk in reset.entry.lost if any(owner.how != "git" for owner in hunk.owners)]
    if at_start is None or not at_start.blob or not lost:
        return False
    if first == reset:
        return True
    had = set(map(fingerprint, line_matching.split(store.blobs.get(at_start.blob) or b"")))
    for hunk in lost:
        takes_added = any(text in had for text in hunk.added if is_significant(text))
        restores_removed = any(text not in had for text in hunk.removed if is_significant(text))
        if takes_added or restores_removed:
            return True
    return False
