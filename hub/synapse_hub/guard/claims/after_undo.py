"""After an agent's changes were undone: tell it, and end the claims on files without lines of their holders.

It is also told if the undo is reversed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from functools import partial
from itertools import takewhile

from synapse_git.base import repo_paths, texts
from synapse_git.base.bounded import trim
from synapse_git.changes.undo.request import Outcome, Request
from synapse_git.history.lines.writers import YOU, names
from synapse_git.history.recording.recorder import Change
from synapse_git.history.storage.records import Entry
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
        # Who has read of an undo, by the checkout's root and the path.
        self._told: dict[tuple[str, str], str] = {}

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
            agent = self._told.get((here.root, change.path), "") if _is_recovery(change.entry) else ""
            if agent:
                del self._told[here.root, change.path]
                if not change.entry.writer.may_be(agent):
                    back[agent].append(change.path)
        for agent, paths in back.items():
            notice = partial(self._reversal, here, agent, paths)
            self._sessions.notices.add_checked(self._sessions.listener(agent), notice)

    def _reversal(self, here: Checkout, agent: str, paths: Sequence[str]) -> str:
        owners = {path: state.ownership.owners for path, state in self._work.states(here, paths).items()}
        back = [path for path in owners if any(owner.may_be(agent) for owner in owners[path])]
        return f"synapse-git: The undo was reversed: your changes in {_few(back)} are back." if back else ""

    def _tell(self, here: Checkout, request: Request, undone: list[str], turns: Sequence[int]) -> None:
        if request.actor == request.writer or not self._sessions.is_live(request.writer):
            return
        recorder = self._work.checkout(here).recorder
        undo_entry = recorder.store.newest_entry_id()
        what = "your uncommitted changes"
        if len(turns) == 1:
            what = f"the changes of {'one of your turns' if request.turn else 'your last turn'}"
        elif turns:
            what = f"the changes of your last {len(turns)} turns"

        def is_reversed(path: str) -> bool:
            later = takewhile(lambda stored: stored.id > undo_entry, recorder.store.entries_of(recorder.id, path))
            return any(_is_recovery(stored.entry) for stored in later)

        def notice() -> str:
            still = [path for path in undone if not is_reversed(path)]
            self._told.update(dict.fromkeys(((here.root, path) for path in still), request.writer))
            trim(self._told, _MAX_REMEMBERED)
            text = (
                f"synapse-git: {request.actor or 'The user'} has undone {what} in {_few(still)}. That was deliberate: "
                "do not redo or recover them unless you are asked to. Read those files again before you edit."
            )
            return text if still else ""

        self._sessions.notices.add_checked(self._sessions.listener(request.writer), notice)


def _is_recovery(entry: Entry) -> bool:
    return entry.restored and not entry.undone


def _few(paths: Sequence[str]) -> str:
    return texts.few([*map(repo_paths.show, paths)], _MAX_NAMED_FILES)
