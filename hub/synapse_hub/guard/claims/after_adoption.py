"""After lines have got another writer, the automatic claims on their files follow."""

from __future__ import annotations

import time
from collections.abc import Sequence

from synapse_git.changes.work.adoption import Request
from synapse_git.history import sharing
from synapse_git.history.lines.writers import names
from synapse_git.history.sharing import Shared
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.guard.claims.checks import ClaimChecks
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.claims.finished import Ending, Occasion
from synapse_hub.guard.claims.presence import Presence
from synapse_hub.guard.sessions.notice_kinds import Adopted
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.work.work_owners import WorkOwners


class AfterAdoption:
    def __init__(
        self, sessions: Sessions, work: WorkOwners, claims: ClaimChecks, claim_ends: ClaimEnds, presence: Presence
    ) -> None:
        self._presence = presence
        self._sessions = sessions
        self._work = work
        self._claims = claims
        self._claim_ends = claim_ends

    def follow(self, here: Checkout, request: Request, paths: Sequence[str]) -> None:
        """``paths``: the files in which lines were adopted. Raises: SynapseError."""
        recorder = self._work.checkout(here).recorder
        states = {path: state for path in paths if (state := recorder.store.file(recorder.id, path))}
        writers = {here.spell(path): names(state.ownership.owners) for path, state in states.items()}
        self._claim_ends.end(here, Ending(Occasion.UNDO, "", time.time(), in_tree(paths, here), [*writers], writers))
        receiver = request.receiver
        if not (self._sessions.has_hooks(receiver) and self._sessions.is_live(receiver)):
            return
        rules, lines = sharing.read(here), self._claims.lines
        with lines.claiming(here):
            claimable = [path for path in states if rules.of(here, path) is not Shared.FILE]
            free = [here.spell(path) for path in claimable if not lines.claims_on(here, path)]
            if not self._claims.judge_edit(receiver, here, free, claims=True, tells_holder=False):
                self._presence.wrote(receiver, here, free)  # or the claim would wait for an edit that never comes
        if not request.actor:
            self._sessions.notices.post(receiver, Adopted(here.root, receiver, tuple(paths)))
