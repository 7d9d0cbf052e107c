"""Keep the writer of lines that a commit's hook hides for a moment.

Say Ben commits, and his pre-commit hook resets a.py to hide Ana's uncommitted lines. If a command of Ana's is running
at that time, the reset looks like her own doing, and no loss is on record. When the hook puts the lines back, they
would count as Ben's.
"""

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.recording.losses.survival import divide
from synapse_git.history.storage.records import EntryKind
from synapse_git.history.storage.store import Store


def give_back(store: Store, worktree: int, draft: Draft) -> None:
    """If ``draft`` brings back lines that a hook had hidden, give them to their writers.

    The file must have been reset and restored during one tool call that does not name it.
    """
    cause, reading = draft.cause, draft.reading
    # The file must have equalled HEAD's version (``base``) until now, and so have no record (``old``).
    if reading.old or not (reading.base and cause.unnamed and cause.began):
        return
    latest = store.latest_entries_of(worktree, draft.path, 1)
    if not latest:
        return
    reset = latest[0].entry
    is_during_call = reset.kind is EntryKind.EDIT and reset.at >= cause.began and not reset.rebased
    is_anothers = bool(reset.writer.agents) and set(reset.writer.agents).isdisjoint(cause.writer.agents)
    # ``reset.unnamed`` means that the reset is on record as a loss by a command that did not name the file.
    if not (is_during_call and is_anothers) or reset.unnamed:
        return
    # Count the lines that this write added and removed, and look among them for what the reset took out.
    added, removed = line_owners.fresh_change(draft.owned.lines or ())
    if back := divide(reset.lost, added, removed).found:
        # The remaining lines are what the other agent's command had written just before the hook hid them.
        rest = Undone(frozenset({reset.writer}), tuple(added.elements()), tuple(removed.elements()))
        draft.returned = [*back, rest]
        draft.popped = True
