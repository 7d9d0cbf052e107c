"""Pass a file on to another agent when the automatic claim on the file ends.

Say Ana edits a.py, which automatically claims the file for her. Ben then changes other lines of a.py, under her claim.
When Ana commits her lines and her claim ends, Ben's lines are still uncommitted. So the file is claimed for Ben.
"""

import logging
import os
import threading
import time
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.agents.agent_names import session_of
from synapse_git.base.bounded import trim
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import SynapseError
from synapse_git.base.repo_paths import covers, from_wire
from synapse_git.history import sharing
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.sharing import Shared
from synapse_git.history.storage.store import FileSet
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import Paths, in_tree
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.core.events import ClaimGranted, ClaimReleased, Event, LeaseExpired
from synapse_hub.guard.claims.checking.checks import ClaimChecks
from synapse_hub.guard.claims.checking.line_claims import certain_agents
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.threads import in_thread
from synapse_hub.watch.histories import Histories
from synapse_hub.writer import Hub

_MAX_GIVEN_UP = 10_000
_MAX_ENTRIES = 100

log = logging.getLogger("synapse_hub")


class _Ended(NamedTuple):
    """A ``claim`` that has ended on ``paths`` at the Unix time ``at``. The paths are spelled as in claims."""

    claim: Claim
    paths: list[str]
    at: float


@dataclass(eq=False)
class ClaimPassing:
    """Watches for claims that end, and passes their files on. Thread-safe.

    It listens to the hub's journal and to the team's claims, so it sees every end of a claim, whatever the cause.
    """

    _hub: Hub
    _checkouts: Checkouts
    _histories: Histories
    _sessions: Sessions
    _checks: ClaimChecks
    _presence: Presence

    def __post_init__(self) -> None:
        self._state = self._hub.state
        self._ended = deque[_Ended]()
        self._lock = threading.Lock()
        # By agent and absolute path, the time when the agent's claim on a shared file ended. The agent may still have
        # lines in the file, but must not get the claim back unless it writes there again.
        self._given_up: dict[tuple[str, str], float] = {}
        self._checks.machine.subscribe(self._follow_team_claim)

    def _follow_team_claim(self, ended: Claim) -> None:
        if ended.kind is ClaimKind.AUTOMATIC:
            self._ended.append(_Ended(ended, ended.scope(), time.time()))
            in_thread(self.catch_up)

    def follow(self, events: Sequence[Event]) -> None:
        """Queue the paths on which these journal events have ended a claim. This is a listener for `Hub.subscribe`."""
        before, self._state = self._state, self._hub.state
        keys = {event.key for event in events if isinstance(event, ClaimReleased | LeaseExpired)}
        keys |= {event.claim.key for event in events if isinstance(event, ClaimGranted)}
        for key in keys:
            old, new = before.claims.get(key), self._state.live(key, self._hub.now())
            if old and new and old.givers and old.worktree != new.worktree:
                # A task was handed over, and its claim has moved to the recipient's worktree. The files in the giver's
                # worktree are no longer claimed.
                new = None
            elif not old or old.kind is not ClaimKind.AUTOMATIC:
                continue
            if paths := {*old.scope()}.difference(new.scope() if new else ()):
                self._ended.append(_Ended(old, [*paths], time.time()))
                in_thread(self.catch_up)

    def catch_up(self) -> None:
        """Pass on the files of all claims that have ended. This blocks, so do not call it on the event loop."""
        with self._lock:
            while self._ended:
                ended = self._ended.popleft()
                try:
                    for recorder in self._recorders(ended.claim):
                        self._pass_on(ended, recorder)
                except (SynapseError, OSError) as error:
                    log.warning("the files of %s were not passed on: %s", ended.claim.holder, error)

    def _has_given_up(self, agent: str, recorder: Recorder, path: str) -> bool:
        """Return true if the agent's claim on the file was released or has expired since it last wrote there."""
        at = self._given_up.get((agent, recorder.tree.full(path)))
        if at is None:
            return False
        entries = (stored.entry for stored in recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES))
        return not any(entry.at > at and entry.writer.may_be(agent) for entry in entries)

    def _recorders(self, claim: Claim) -> Iterator[Recorder]:
        """Yield the recorders of the checkouts in which the claim may have been taken, and of their submodules."""
        worktree, session = self._hub.state.worktrees.get(claim.worktree), self._sessions.get(session_of(claim.holder))
        places = [from_wire(worktree.root)] if worktree else session.places if session else ()
        roots = [*map(os.path.realpath, places)]
        for history in self._histories.running():
            for watched in history.checkouts():
                if any(covers(root, watched.root) for root in roots) and watched.recorder.tree.exists():
                    yield watched.recorder

    def _pass_on(self, ended: _Ended, recorder: Recorder) -> None:
        changed = [*recorder.store.paths(recorder.id, FileSet.ALL)]
        if not changed:
            return
        here, claim = self._checkouts.at(recorder.tree.root), ended.claim
        # Skip a separate worktree that only happens to lie inside the claim's worktree.
        if claim.worktree not in ("", here.tree()):
            return
        freed, compared = Paths(ended.paths), comparable(claim.worktree, in_tree(changed, here))
        files = [path for path, spelled in zip(changed, compared, strict=True) if freed.touch(spelled)]
        if files:
            with self._checks.lines.claiming(here):
                self._claim_for_others(ended, here, recorder, files)

    def _claim_for_others(self, ended: _Ended, here: Checkout, recorder: Recorder, files: Sequence[str]) -> None:
        rules, holder = sharing.read(here), ended.claim.holder
        by_successor = defaultdict[str, list[str]](list)
        for path in files:
            # Pass on only a file that is free now, and in which a claim lets other agents change other lines.
            if rules.of(here, path) is not Shared.LINES or self._checks.lines.claims_on(here, path):
                continue
            self._given_up[holder, recorder.tree.full(path)] = ended.at
            if successor := self._successor(holder, recorder, path):
                by_successor[successor].append(here.spell(path))
        trim(self._given_up, _MAX_GIVEN_UP)
        for successor, spelled in by_successor.items():
            # Claim the files. `judge_edit` returns a problem, so an empty result means success.
            if not self._checks.judge_edit(successor, here, spelled, claims=True):
                self._presence.wrote(successor, here, spelled)

    def _successor(self, holder: str, recorder: Recorder, path: str) -> str:
        """Return another running agent that has uncommitted lines in the file, or '' if there is none."""
        state = recorder.store.file(recorder.id, path)
        if not state or state.ignored:
            return ""
        owners, child = state.ownership.owners, self._sessions.actors.get(holder)
        if child and child.parent:
            # The holder was started by another agent or by a script, which has inherited its lines. Do not claim the
            # file for that parent now. A script's next agent may commit these lines, and a parent agent claims the file
            # by itself when its tool call returns.
            owners = frozenset(owner for owner in owners if owner.passed_to != child.parent)
        for agent in certain_agents(self._sessions.viewpoint().writers(owners)):
            is_live = self._sessions.has_hooks(agent) and self._sessions.is_live(agent)
            if is_live and not agent_names.related(agent, holder) and not self._has_given_up(agent, recorder, path):
                return agent
        return ""
