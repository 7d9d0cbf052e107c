"""The automatic claims of a call: taken before an edit or after a command, and given back if the edit was not made."""

from __future__ import annotations

import os
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.shared_files import SharedFile, SharedFiles
from synapse_hub.guard.claims.checks import ClaimChecks, Problem, enforce_edit
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.claims.finished import Ending, Occasion
from synapse_hub.guard.claims.presence import Presence
from synapse_hub.guard.work.checkouts import Located
from synapse_hub.guard.work.work_owners import WorkOwners

UNIDENTIFIED = "-unidentified"
# Maximum number of files that are claimed after one command.
MAX_CLAIMED_FILES = 20

_Stamp = tuple[int, ...]


class AnnouncedEdit(NamedTuple):
    """A file as it was before its edit. ``was_claimed``: the agent held it already."""

    place: Located
    stamp: _Stamp
    was_claimed: bool


class EditClaims:
    """Methods may raise `CheckoutError`."""

    def __init__(
        self, checks: ClaimChecks, ends: ClaimEnds, presence: Presence, work: WorkOwners, shared: SharedFiles
    ) -> None:
        self._checks = checks
        self._ends = ends
        self._presence = presence
        self._work = work
        self._shared = shared

    def announce(self, run: HookRun, paths: Sequence[str]) -> dict[str, AnnouncedEdit]:
        """What `give_back` needs to know of the absolute ``paths``. Call it before `take`."""
        return {
            path: AnnouncedEdit(place, _stamp(path), self._holds(run.agent, place))
            for path in paths
            for place in run.checkouts.locate([path])
        }

    def take(self, agent: str, edited: Sequence[Located], shared: Collection[SharedFile]) -> None:
        """Claim the files that are not shared: all of them, or none. Raises: Objection, Refused."""
        if len(edited) > 1 or shared:
            for here, paths in edited:
                enforce_edit(self._checks.judge_edit(agent, here, paths))
        for here, paths in edited:
            enforce_edit(self._claim(agent, here, paths, shared))

    def take_written(self, run: HookRun, paths: Sequence[str]) -> None:
        """Claim the absolute ``paths`` that a command has written, unless somebody else was quicker."""
        for here, _ in run.checkouts.locate(paths):
            recorder = self._work.checkout(here).recorder
            states = {path: recorder.store.file(recorder.id, path) for path in self._work.files(here, paths)}
            written = [path for path, state in states.items() if state and state.copy.mode and not state.ignored]
            if spelled := in_tree(written, here):
                with suppress(SynapseError):
                    if not self._claim(run.agent, here, spelled, self._shared.among([here], paths)):
                        self._presence.wrote(run.agent, here, spelled)

    def give_back(self, agent: str, edits: Mapping[str, AnnouncedEdit]) -> None:
        """The edits were declined or have failed. A changed file stays claimed: perhaps only the last hook was lost."""
        unused: dict[Checkout, list[str]] = {}
        for path, ((here, spelled), stamp, was_claimed) in edits.items():
            if _stamp(path) != stamp:
                self._presence.wrote(agent, here, spelled)
                continue
            self._presence.withdraw(agent, here, spelled)
            if not was_claimed:
                unused.setdefault(here, []).extend(spelled)
        for here, files in unused.items():
            self._ends.end(here, Ending(Occasion.EDIT_NOT_MADE, agent, time.time(), files))

    def _claim(self, agent: str, here: Checkout, paths: Sequence[str], shared: Collection[SharedFile]) -> Problem:
        spared = in_tree([file.path for file in shared if file.here is here], here)
        if spared:
            self._presence.enter(agent, here)  # no claim keeps the checkout watched
        exclusive = [path for path in paths if path not in spared]
        return self._checks.judge_edit(agent, here, exclusive, claims=not agent.endswith(UNIDENTIFIED))

    def _holds(self, agent: str, place: Located) -> bool:
        own = (claim for claim in self._ends.automatic(place.here) if claim.owner == agent)
        return any(repo_paths.covers(held, path) for claim in own for held in claim.scope() for path in place.paths)


def _stamp(path: str) -> _Stamp:
    try:
        status = os.stat(path)
    except OSError:
        return ()
    return status.st_ino, status.st_size, status.st_ctime_ns
