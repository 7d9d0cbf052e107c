"""After an agent's changes were undone: tell it, and end the claims on files without lines of their holders.

It is also told if the undo is reversed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.base.bounded import trim
from synapse_git.changes.undo import Outcome, Request
from synapse_git.history.lines.writers import YOU, names
from synapse_git.history.recording.recorder import Change
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.claims.finished import Ending, Occasion
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.work.work_owners import WorkOwners

_MAX_NAMED_FILES = 10
_MAX_REMEMBERED = 10_000


class AfterUndo:
    def __init__(self, sessions: Sessions, work: WorkOwners, claim_ends: ClaimEnds) -> None:
        self._sessions = sessions
        self._work = work
        self._claim_ends = claim_ends
        # Whom we told of an undo, by the checkout's root, the path, and the blob that the file had before the undo.
        self._told: dict[tuple[str, str, str], str] = {}

    def follow(self, here: Checkout, request: Request, outcome: Outcome, began: float) -> None:
        """``began``: the Unix time before the undo. Raises: CheckoutError."""
        undone = [file.path for file in outcome.done]
        if not undone or request.writer == YOU:
            return
        self._tell(here, request, undone, outcome.turns)
        recorder = self._work.checkout(here).recorder
        states = {path: recorder.store.file(recorder.id, path) for path in undone}
        writers = {here.spell(path): names(state.ownership.owners) for path, state in states.items() if state}
        ending = Ending(Occasion.UNDO, request.writer, began, in_tree(undone, here), [*writers], writers)
        self._claim_ends.end(here, ending)

    def follow_reversals(self, here: Checkout, changes: Sequence[Change]) -> None:
        """Tell the agents whose undone changes `recover` has brought back."""
        back = defaultdict[str, list[str]](list)
        for change in changes:
            key = here.root, change.path, change.entry.after.blob
            agent = self._told.pop(key, "") if change.entry.restored else ""
            if agent and not change.entry.writer.may_be(agent):
                back[agent].append(change.path)
        for agent, paths in back.items():
            files = texts.few([*map(repo_paths.show, paths)], _MAX_NAMED_FILES)
            text = f"synapse-git: The undo was reversed: your changes in {files} are back."
            self._sessions.notices.add(self._sessions.listener(agent), text)

    def _tell(self, here: Checkout, request: Request, undone: list[str], turns: Sequence[int]) -> None:
        if request.actor == request.writer or not self._sessions.is_live(request.writer):
            return
        recorder = self._work.checkout(here).recorder
        for path in undone:
            for stored in recorder.store.latest_entries_of(recorder.id, path, limit=1):
                if state := stored.entry.undone:
                    self._told[here.root, path, state.copy.blob] = request.writer
        trim(self._told, _MAX_REMEMBERED)
        files = texts.few([*map(repo_paths.show, undone)], _MAX_NAMED_FILES)
        what = "your uncommitted changes"
        if len(turns) == 1:
            what = f"the changes of {'one of your turns' if request.turn else 'your last turn'}"
        elif turns:
            what = f"the changes of your last {len(turns)} turns"
        text = (
            f"synapse-git: {request.actor or 'The user'} has undone {what} in {files}. That was "
            "deliberate: do not redo or recover them unless you are asked to. Read those files again before you edit."
        )
        self._sessions.notices.add(self._sessions.listener(request.writer), text)
