"""Notify an agent that its changes were undone, and end the claims on files where the holder has no lines left.

If `redo` or `recover` later reverses the undo, the agent is notified again. To know whom to notify, an `undo_key` is
stored for each agent and file once the agent has received the notice about the undo.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from synapse_git.base import repo_paths, texts
from synapse_git.changes.uncommitted.checkout_work import written_by
from synapse_git.changes.undo.request import Offer, UndoRequest, UndoResult
from synapse_git.changes.undo_stack import reasons
from synapse_git.history.lines.writers import YOU, names
from synapse_git.history.recording.recorder import RecordedChange, Recorder
from synapse_git.history.storage import turns
from synapse_git.history.storage.records import Entry
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.claims.merges.merge_watch import MergeWatch
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.notice_kinds import Undone, UndoReversed, undo_key
from synapse_hub.guard.sessions.registry import Sessions

# `poll_reversals` checks at most this many files, because each one costs a query at every hook of the agent.
_MAX_POLLED_FILES = 10
_QUOTED_CHARACTERS = 80


@dataclass(eq=False)
class AfterUndo:
    """Brings an agent's notices and claims in line with an undo or its reversal."""

    _sessions: Sessions
    _work: WorkOwners
    _claim_ends: ClaimEnds
    _merges: MergeWatch

    def follow(self, here: Checkout, request: UndoRequest, outcome: UndoResult, began: float) -> None:
        """Notify the agent whose changes were undone, and end its claims. Raises: CheckoutError.

        ``began`` is the Unix time just before the undo. ``request.writer`` wrote the changes, and is `YOU` for the
        user. ``request.actor`` asked for the undo, and is '' for the user.
        """
        undone = [file.path for file in outcome.done]
        # An undo records its own writes, so the watcher does not report them.
        self._merges.note_change(here, [request.writer], [*map(here.spell, undone)])
        if not undone or request.writer == YOU:
            return
        self._tell(here, request, undone, outcome)
        self._follow_passed(here, request, undone)
        self._claim_ends.end_without_lines(here, undone, began)

    def _follow_passed(self, here: Checkout, request: UndoRequest, undone: Sequence[str]) -> None:
        """Notify the agents that had taken over the undone lines from their writer, as in a handoff."""
        recorder, viewpoint = self._work.checkout(here).recorder, self._sessions.viewpoint()
        is_undone, by_successor = written_by(request.writer), defaultdict[str, set[str]](set)
        for path in undone:
            for stored in recorder.store.latest_entries_of(recorder.id, path, 1):
                for owner in filter(is_undone, stored.entry.owners):
                    by_successor[viewpoint.successor(owner) or owner.passed_to].add(path)
        for successor, paths in by_successor.items():
            if successor != request.actor and self._sessions.has_hooks(successor):
                files = texts.few([repo_paths.show(path) for path in sorted(paths)])
                self._sessions.notices.add(
                    successor,
                    f"synapse-git: {texts.safe(request.actor) or 'The user'} undid changes of "
                    f"{texts.safe(request.writer)} in {files}, where its work was passed to you. "
                    "Read those files again, and do not bring the changes back unless asked.",
                )
                self._sessions.notices.remember(successor, [undo_key(here.root, path) for path in paths])

    def follow_reversals(self, here: Checkout, changes: Sequence[RecordedChange]) -> None:
        """Tell the agents whose undone changes `redo` or `recover` has brought back."""
        recovered = [change for change in changes if is_recovery(change.entry)]
        if recovered:
            for agent in self._writers(here, recovered):
                self._tell_reversal(here, agent, recovered)

    def _writers(self, here: Checkout, changes: Sequence[RecordedChange]) -> set[str]:
        """Return the agents that have written, or taken over, uncommitted lines in these files."""
        recorder = self._work.checkout(here).recorder
        writers: set[str] = set()
        for change in changes:
            if state := recorder.store.file(recorder.id, change.path):
                owners = state.ownership.owners
                writers.update(names(owners | self._sessions.viewpoint().writers(owners)))
        return writers - {""}

    def _tell_reversal(self, here: Checkout, agent: str, recovered: Sequence[RecordedChange]) -> None:
        """Notify ``agent`` that the undo of these files was reversed.

        Leave out a file if the agent was never told of its undo, or has recovered the file itself.
        """
        notices, listener = self._sessions.notices, self._sessions.listener(agent)
        keys, paths = [], []
        for change in recovered:
            key = undo_key(here.root, change.path)
            keys.append(key)
            if notices.has_told(listener, key) and not change.entry.writer.may_be(agent):
                paths.append(change.path)
        if paths:
            notices.post(listener, UndoReversed(here.root, agent, tuple(paths)))
        notices.forget_key(listener, *keys)

    def _tell(self, here: Checkout, request: UndoRequest, undone: list[str], outcome: UndoResult) -> None:
        if request.actor == request.writer or not self._sessions.is_live(request.writer):
            return
        store = self._work.checkout(here).recorder.store
        undone_turns = [turn for turn in turns.of(store, request.writer) if turn.number in outcome.turns]
        notice = Undone(
            root=here.root,
            owner=request.writer,
            paths=tuple(undone),
            actor=request.actor,
            turns=len(outcome.turns),
            by_number=bool(request.turn),
            entry=store.newest_entry_id(),
            committed=request.committed,
            which=reasons.all_quoted(undone_turns, request.writer) if undone_turns and not request.last else "",
            changes=tuple((change.path, _describe(change)) for change in outcome.changes),
        )
        self._sessions.notices.post(self._sessions.listener(request.writer), notice)


def _describe(change: Offer) -> str:
    """Describe an undone change by its location and its first line of text.

    Line numbers alone would not identify the change, since the undo shifts them.
    """
    # `whole` says what happened to the entire file, such as "new" or "deleted". It is empty for a hunk.
    if change.whole:
        return f"{change.place} ({change.whole})"
    for sign, verb in (("+", "wrote"), ("-", "deleted")):
        for line in change.diff:
            if line.startswith(sign) and (text := line[1:].strip()):
                return f"{change.place} (where you {verb} `{texts.safe(text, most=_QUOTED_CHARACTERS)}`)"
    return change.place


def poll_reversals(sessions: Sessions, work: WorkOwners, agent: str, here: Checkout) -> None:
    """Notify ``agent`` of reversals that `follow_reversals` missed because no hub was recording.

    Raises: CheckoutError.
    """
    notices, prefix = sessions.notices, undo_key(here.root, "")
    paths = []
    for key in notices.told_keys(agent, prefix)[-_MAX_POLLED_FILES:]:
        recorder, path = work.checkout(here).recorder, key.removeprefix(prefix)
        for stored in recorder.store.latest_entries_of(recorder.id, path, 1):
            is_known = notices.has_told(agent, _recovery_key(here.root, stored.id))
            if is_recovery(stored.entry) and not stored.entry.writer.may_be(agent) and not is_known:
                paths.append(path)
    if paths:
        notices.post(agent, UndoReversed(here.root, agent, tuple(paths)))
        notices.forget_key(agent, *(prefix + path for path in paths))


def keys_for_next_reversal(recorder: Recorder, root: str, paths: Iterable[str]) -> list[str]:
    """Return the keys to store for an agent that is being notified of an undo in these files.

    The keys mark the undo as known. They also mark earlier reversals as known, so that only a new one is reported.
    """
    keys = []
    for path in paths:
        keys.append(undo_key(root, path))
        for stored in recorder.store.latest_entries_of(recorder.id, path, 1):
            if is_recovery(stored.entry):
                keys.append(_recovery_key(root, stored.id))
    return keys


def _recovery_key(root: str, entry_id: int) -> str:
    return f"recovery {entry_id} {root}"


def is_recovery(entry: Entry) -> bool:
    """Return true if `redo` or `recover` made this change."""
    return entry.restored and not entry.undone
