"""Report each loss once: to the agent that caused it, to those whose work it was, and in the log."""

from __future__ import annotations

import logging
import os
import threading
import time
from collections.abc import Collection, Sequence
from functools import partial

from msgspec.structs import replace

from synapse_git.agents import consent
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.consent import PERSON, ApprovalItem, Degree
from synapse_git.agents.rights import Relation
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import MAX_NAMED_CONFLICTS
from synapse_git.base.errors import SynapseError
from synapse_git.history.attribution.file_writers import EDIT
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording.by_git import carried_lines
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.recovery import automatic, losses
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.storage import versions
from synapse_git.history.storage.store import Status, Stored
from synapse_git.repo import checkout, guard_settings, running_hooks
from synapse_git.repo.project_hooks import LONGEST_HOOKS_S
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import WorkLost
from synapse_hub.guard.claims.line_claims import LineClaims
from synapse_hub.guard.line_authors import shown_work
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.losses import rejections, shown_stashes, stale_writes
from synapse_hub.guard.losses.approved_changes import ApprovedCalls, is_approved
from synapse_hub.guard.losses.loss_notices import LossNotices
from synapse_hub.guard.sessions.notice_kinds import LossView
from synapse_hub.watch.repository_history import RepositoryHistory
from synapse_hub.watch.watched_checkout import WatchedCheckout
from synapse_hub.writer import Hub

# An editor may empty a file before it writes it.
_SAVE_S = 0.5
# A loss waits this long for the end of the call that caused it, and the longer time for a commit's hooks.
_CALL_END_S = 5.0

log = logging.getLogger("synapse_hub")


class LossReports:
    """Reports lost work to the agents concerned, and in the log."""

    def __init__(self, hub: Hub, checkouts: Checkouts, lines: LineClaims, approved_calls: ApprovedCalls) -> None:
        self._hub = hub
        self._checkouts = checkouts
        self._approved_calls = approved_calls
        self._sessions = lines.sessions
        self._lock = threading.Lock()

    def report(self, history: RepositoryHistory, *, at_once: bool = False) -> bool:
        """Report the history's new losses.

        False if some loss has to wait. ``at_once``: an agent is about to go on. Raises: CheckoutError.
        """
        store = history.store
        with self._lock:
            history.record_arrivals()
            stale_writes.find_ways_back(store)
            found = store.unreported_removals()
            checkouts = {one.root: one for one in history.checkouts()} if found else {}
            waiting = False
            for loss in losses.grouped(store, found) if found else ():
                if self._has_to_wait(history, loss, at_once=at_once):
                    waiting = True
                elif entries := self._still_lost(history, loss):
                    self._report(history, checkouts.get(loss.root), loss._replace(entries=entries))
            return not waiting

    def _has_to_wait(self, history: RepositoryHistory, loss: Loss, *, at_once: bool) -> bool:
        age_s = time.time() - loss.at
        # One report covers all that a call took, and the call may yet put it back.
        open_calls = {call.id for call in history.calls.open(lambda call: call.agent in loss.writer.agents)}
        in_call = any(one.entry.writer.seen or (not at_once and one.entry.call in open_calls) for one in loss.entries)
        if in_call and age_s < _CALL_END_S:
            return True
        if not at_once and not loss.writer.agents and age_s < _SAVE_S:
            return True
        return age_s < LONGEST_HOOKS_S and running_hooks.are_running(loss.root, checkout.at(loss.root))

    def _still_lost(self, history: RepositoryHistory, loss: Loss) -> list[Stored]:
        """What a commit's hooks have put back may have been committed before the history saw it."""
        back = {
            one.id
            for one in loss.entries
            if (was := versions.before(history.store, loss.root, one)).stands_at(was.full)
        }
        history.store.set_status(back, Status.OPEN)
        gone = (one for one in loss.entries if one.id not in back)
        worktrees = [one.recorder.id for one in history.checkouts()]
        return [one for one in gone if not carried_lines.follow(history.store, one, worktrees)]

    def _report(self, history: RepositoryHistory, one: WatchedCheckout | None, loss: Loss) -> None:
        """Set aside the entries that are harmless, approved or deliberate, and report the rest.

        Each notice is stored before its entries are marked, so that a crash in between loses none.
        """
        # The loss itself may have freed an ended session's name while this report waited.
        listeners = [name for name in loss.victims if name and self._sessions.is_live_since(name, loss.at)]
        notices = LossNotices(self._sessions, history, listeners)
        if not loss.entries[0].entry.victims:
            notices.post(loss, "stashed")
            _mark(history, loss.entries, Status.OPEN)
            return
        if handed := self._edits_of_handed_work(loss):
            _mark(history, handed, Status.OPEN)
            loss = _without(loss, handed)
            if loss.entries:
                self._report(history, one, loss)
            return
        if approved := self._approved(history, loss):
            notices.post(loss._replace(entries=approved), "agreed")
            _mark(history, approved, Status.OPEN)
            self._log(loss._replace(entries=approved), restored=False, approved=True)
            loss = _without(loss, approved)
            if not loss.entries:
                return
        for meant, entries in rejections.intended_entries(history, self._sessions, loss, listeners).items():
            notices.post(loss._replace(entries=entries), meant)
            _mark_deliberate(history, entries, meant)
            loss = _without(loss, entries)
        if loss.entries and (listeners or self._hurts_the_person(loss)):
            self._report_harm(history, one, loss, notices, has_listeners=bool(listeners))
        else:
            _mark(history, loss.entries, Status.OPEN)

    def _report_harm(
        self,
        history: RepositoryHistory,
        one: WatchedCheckout | None,
        loss: Loss,
        notices: LossNotices,
        *,
        has_listeners: bool,
    ) -> None:
        """Tell both sides, put the work back if the policy says so, and log it. ``has_listeners``: a victim is live."""
        views: list[LossView] = ["taken"]
        had_yes = any(call.has_persons_yes for call in self._approved_calls(loss.writer.agents, loss.at))
        if loss.reason != REWIND and (has_listeners or not had_yes):
            views.append("caused")
        for view in views:
            notices.post(loss, view)
        _mark(history, loss.entries, Status.REPORTED)
        restored = one is not None and has_listeners and self._restore(history, one, loss)
        if restored:
            for view in views:
                notices.post(loss, view, restored=True)
        self._log(loss, restored=restored)

    def _edits_of_handed_work(self, loss: Loss) -> list[Stored]:
        """The entries in which a successor or a delegate has removed only lines that it may edit."""
        if len(loss.writer.agents) != 1:
            return []
        [agent] = loss.writer.agents
        view = self._sessions.viewpoint(agent)
        entries = []
        for stored in loss.entries:
            victims = stored.entry.victims
            owners = view.writers_for_edit(victims)
            was_handed = victims.isdisjoint(owners) and all(owner.may_be(agent) for owner in owners)
            is_own_draft = all(view.relation(victim) is Relation.OWN for victim in victims)
            if victims and was_handed and (is_own_draft or not stored.entry.unnamed):
                entries.append(stored)
        return entries

    def _approved(self, history: RepositoryHistory, loss: Loss) -> list[Stored]:
        """The entries that the person has said yes to. `recover` and `log` list them, but they need nobody."""
        calls = self._approved_calls(loss.writer.agents, loss.at)
        if not calls:
            return []
        entries = []
        for stored in loss.entries:
            taken = self._taken(history, stored, loss)
            stash_ids = shown_stashes.ids_for(history, calls, stored)
            if taken and all(self._is_approved(calls, item, stored, stash_ids) for item in taken):
                entries.append(stored)
        return entries

    def _is_approved(
        self, calls: Sequence[RunningCall], taken: ApprovalItem, stored: Stored, stash_ids: Sequence[str]
    ) -> bool:
        """``stash_ids``: under which a question about the stash may have shown this work."""
        env, at = self._sessions.env, stored.entry.at
        holder = "" if taken.holder == PERSON else taken.holder
        for shown_id in stash_ids:
            in_stash = ApprovalItem("", holder=holder, degree=Degree.DISCARD, ids=(shown_id,))
            if is_approved(env, calls, in_stash, at):
                return True
        return is_approved(env, calls, taken, at)

    def _taken(self, history: RepositoryHistory, stored: Stored, loss: Loss) -> list[ApprovalItem]:
        """Whose work the entry has removed, as a question would name it. What no live agent holds is the person's."""
        view = self._sessions.viewpoint()

        def holder_of(writer: Writer) -> str:
            others = set(view.writer(writer).agents).difference(loss.writer.agents)
            return session_of(next(filter(self._sessions.is_live, sorted(others)), PERSON))

        def is_of(holder: str, writer: Writer) -> bool:
            is_own = any(map(writer.may_be, loss.writer.agents)) and not writer.is_doubtful
            return not is_own and writer.how != "git" and holder_of(writer) == holder

        items = []
        for holder in set(map(holder_of, stored.entry.victims)):
            item = consent.about_work(holder, Degree.EDIT, loss.root, [stored.path])
            content = shown_work.before_loss(history.store, stored, partial(is_of, holder))
            items.append(item._replace(contents=(content,) if content else ()))
        return items

    def _hurts_the_person(self, loss: Loss) -> bool:
        """What an ended session has left, the person may throw away, and so may a session that began after it.

        Such a session must name the files. A script that resets or deletes them may not have been meant to.
        """
        if any(one.entry.unnamed for one in loss.entries):
            return True
        return any(not self._sessions.is_left_over(loss.victims, agent) for agent in loss.writer.agents)

    def _restore(self, history: RepositoryHistory, one: WatchedCheckout, loss: Loss) -> bool:
        """Put it all back, if the policy says so and an agent's command took it, and nothing has happened since."""
        entries = [stored.entry for stored in loss.entries]
        if not loss.writer.agents or any(
            entry.reason in (EDIT, REWIND) or entry.writer.seen or entry.rebased for entry in entries
        ):
            return False
        if loss.may_be_a_save and not any(entry.removal for entry in entries):
            return False  # it looks like a correction, which is final
        write = partial(automatic.put_back, history.store, one.recorder.tree.objects, loss)
        try:
            here = self._checkouts.at(loss.root)
            if guard_settings.read(here).policy.on_conflict != "restore":
                return False
            history.restore(one, loss.paths, write)
        except (SynapseError, OSError) as error:
            log.warning("lost work in %s was not put back: %s", loss.root, error)
            return False
        return True

    def _log(self, loss: Loss, *, restored: bool, approved: bool = False) -> None:
        state = self._hub.state
        known = (
            one for one in state.worktrees.values() if os.path.realpath(repo_paths.from_wire(one.root)) == loss.root
        )
        place = next(known, None)
        event = WorkLost(
            at=0.0,
            agent=" or ".join(loss.writer.agents),
            namespace=place.namespace if place else "",
            worktree=place.worktree if place else "",
            paths=tuple(repo_paths.paths_to_wire(loss.paths[:MAX_NAMED_CONFLICTS])),
            holders=(),
            paths_total=len(loss.paths),
            owners=loss.victims,
            reason_text=texts.safe(loss.reason),
            fix="" if restored else texts.safe(loss.way_back(), most=None),
            entry=loss.entries[0].id,
            approved=approved,
        )
        self._hub.transact(RecordEvent(event))


def _without(loss: Loss, entries: Collection[Stored]) -> Loss:
    return loss._replace(entries=[stored for stored in loss.entries if stored not in entries])


def _mark(history: RepositoryHistory, entries: Collection[Stored], status: Status) -> None:
    history.store.set_status([stored.id for stored in entries], status)


def _mark_deliberate(history: RepositoryHistory, entries: Collection[Stored], view: LossView) -> None:
    """They need nobody. `recover` still lists the files that were deleted, reset or overwritten."""
    with history.store.transaction():
        for stored in entries:
            if view == "corrected" and not stored.entry.removal:
                entry = replace(stored.entry, correction=True)
                history.store.put_entry(stored.worktree, stored.path, entry, replaces=stored.id)
        _mark(history, entries, Status.OPEN)
