"""Report each loss of uncommitted changes once: to the agent that caused it, to their owners, and in the log.

Say Ben runs ``git checkout -- a.py`` and wipes out Ana's edits. The edit history records an entry for each changed
file, and a `Loss` groups such entries. Ben is the loss's ``writer``, and Ana is one of its ``victims``. The victims
that are still running, and so can get a notice, are the ``listeners``.

Start at `LossReports.report`. In names, "person" means the user. Marking an entry as `Status.OPEN` keeps it on record
as a removal, but says that nobody needs to be notified.
"""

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
from synapse_git.history.recovery import automatic, loss_advice, losses
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.storage import versions
from synapse_git.history.storage.store import Status, Stored
from synapse_git.repo import checkout, guard_settings, running_hooks
from synapse_git.repo.project_hooks import LONGEST_HOOKS_S
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import WorkLost
from synapse_hub.guard.claims.checking.line_claims import LineClaims
from synapse_hub.guard.line_authors import shown_work
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.losses import rejections, shown_stashes, stale_writes
from synapse_hub.guard.losses.approved_changes import ApprovedCalls, is_approved
from synapse_hub.guard.losses.loss_notices import LossNotices
from synapse_hub.guard.sessions.notice_kinds import LossView
from synapse_hub.watch.repository_history import RepositoryHistory
from synapse_hub.watch.watched_checkout import WatchedCheckout
from synapse_hub.writer import Hub

# How long to wait before reporting a loss that no agent caused. An editor may empty a file just before it writes it.
_SAVE_S = 0.5
# How long to wait for the end of the tool call that caused a loss. While a commit's hooks run, the longer
# `LONGEST_HOOKS_S` applies.
_CALL_END_S = 5.0

log = logging.getLogger("synapse_hub")


class LossReports:
    """The service that reports lost changes to the agents concerned, and in the log."""

    def __init__(self, hub: Hub, checkouts: Checkouts, lines: LineClaims, approved_calls: ApprovedCalls) -> None:
        self._hub = hub
        self._checkouts = checkouts
        self._approved_calls = approved_calls
        self._sessions = lines.sessions
        self._lock = threading.Lock()

    def report(self, history: RepositoryHistory, *, at_once: bool = False) -> bool:
        """Report the history's new losses. Return false if some loss cannot be reported yet.

        Pass ``at_once`` if an agent is about to continue, which skips some of the waiting.

        Raises: CheckoutError.
        """
        store = history.store
        with self._lock:
            # First sync the other worktrees. Lines that the user has only moved there are not lost.
            history.record_arrivals()
            stale_writes.find_ways_back(store)
            unreported = store.unreported_removals()
            checkouts = {watched.root: watched for watched in history.checkouts()} if unreported else {}
            waiting = False
            for loss in losses.grouped(store, unreported) if unreported else ():
                if self._has_to_wait(history, loss, at_once=at_once):
                    waiting = True
                elif entries := self._still_lost(history, loss):
                    self._report(history, checkouts.get(loss.root), loss._replace(entries=entries))
            return not waiting

    def _has_to_wait(self, history: RepositoryHistory, loss: Loss, *, at_once: bool) -> bool:
        """Return true if it is too early to report the loss."""
        age_s = time.time() - loss.at
        # Wait for the end of the tool call, so that one report covers everything that the call removed. The call may
        # also still put the changes back.
        open_calls = {call.id for call in history.calls.open(lambda call: call.agent in loss.writer.agents)}
        # `writer.seen` is nonzero while the call is open and the recorded writer may still be corrected. That is waited
        # for even with `at_once`.
        in_call = any(
            stored.entry.writer.seen or (not at_once and stored.entry.call in open_calls) for stored in loss.entries
        )
        if in_call and age_s < _CALL_END_S:
            return True
        if not at_once and not loss.writer.agents and age_s < _SAVE_S:
            return True
        return age_s < LONGEST_HOOKS_S and running_hooks.are_running(loss.root, checkout.at(loss.root))

    def _still_lost(self, history: RepositoryHistory, loss: Loss) -> list[Stored]:
        """Return the entries whose content has neither returned to its file nor moved to another worktree."""
        # Compare with the file on disk. A commit's hooks may remove changes and put them back, and the changes may then
        # be committed before the history has seen them return.
        returned_ids = {
            stored.id
            for stored in loss.entries
            if (old_version := versions.before(history.store, loss.root, stored)).stands_at(old_version.full)
        }
        history.store.set_status(returned_ids, Status.OPEN)
        gone = (stored for stored in loss.entries if stored.id not in returned_ids)
        worktrees = [watched.recorder.id for watched in history.checkouts()]
        return [stored for stored in gone if not carried_lines.follow(history.store, stored, worktrees)]

    def _report(self, history: RepositoryHistory, watched: WatchedCheckout | None, loss: Loss) -> None:
        """Set aside the entries that are harmless, approved or deliberate, and report the rest.

        Each notice is stored before its entries are marked as handled, so that a crash in between loses no notice.
        """
        # Count only agents that have been running since the loss. The loss may have freed the name of an ended session,
        # and a new session may have taken that name while this report waited.
        listeners = [name for name in loss.victims if name and self._sessions.is_live_since(name, loss.at)]
        notices = LossNotices(self._sessions, history, listeners)
        # An entry without victims means that the changes went into the stash.
        if not loss.entries[0].entry.victims:
            notices.post(loss, "stashed")
            _mark(history, loss.entries, Status.OPEN)
            return
        if entrusted := self._edits_of_handed_work(loss):
            _mark(history, entrusted, Status.OPEN)
            loss = _without(loss, entrusted)
            if loss.entries:
                self._report(history, watched, loss)
            return
        if approved := self._approved(history, loss):
            notices.post(loss._replace(entries=approved), "agreed")
            _mark(history, approved, Status.OPEN)
            self._log(history, loss._replace(entries=approved), restored=False, approved=True)
            loss = _without(loss, approved)
            if not loss.entries:
                return
        # A "view" is the kind of notice to send. Here it says that the user has `rejected` or `corrected` the changes.
        for view, entries in rejections.intended_entries(history, self._sessions, loss, listeners).items():
            notices.post(loss._replace(entries=entries), view)
            _mark_deliberate(history, entries, view)
            loss = _without(loss, entries)
        if loss.entries and (listeners or self._hurts_the_person(loss)):
            self._report_harm(history, watched, loss, notices, has_listeners=bool(listeners))
        else:
            _mark(history, loss.entries, Status.OPEN)

    def _report_harm(
        self,
        history: RepositoryHistory,
        watched: WatchedCheckout | None,
        loss: Loss,
        notices: LossNotices,
        *,
        has_listeners: bool,
    ) -> None:
        """Notify both sides, restore the changes if the policy says so, and log the loss.

        The two sides are the victims and the agent that caused the loss. ``has_listeners`` is true if a victim is still
        running.
        """
        # The victims get the notice `taken`, and the agent that removed their changes gets `caused`.
        views: list[LossView] = ["taken"]
        had_approval = any(call.has_persons_yes for call in self._approved_calls(loss.writer.agents, loss.at))
        # In a rewind, the agent's program has restored a checkpoint, so the agent is not blamed. Nor is it if the user
        # had approved the call and no running agent has lost anything.
        if loss.reason != REWIND and (has_listeners or not had_approval):
            views.append("caused")
        for view in views:
            notices.post(loss, view)
        _mark(history, loss.entries, Status.REPORTED)
        restored = watched is not None and has_listeners and self._restore(history, watched, loss)
        if restored:
            for view in views:
                notices.post(loss, view, restored=True)
        self._log(history, loss, restored=restored)

    def _edits_of_handed_work(self, loss: Loss) -> list[Stored]:
        """Return the entries in which an agent removed only lines that were entrusted to it.

        Ana's lines are entrusted to Ben if he has taken over her task, or if she has started him.
        """
        if len(loss.writer.agents) != 1:
            return []
        [agent] = loss.writer.agents
        viewpoint = self._sessions.viewpoint(agent)
        entries = []
        for stored in loss.entries:
            victims = stored.entry.victims
            # `writers_for_edit` puts the agent in place of each writer whose lines it has taken over or may edit.
            owners = viewpoint.writers_for_edit(victims)
            was_handed = victims.isdisjoint(owners) and all(owner.may_be(agent) for owner in owners)
            is_own_draft = all(viewpoint.relation(victim) is Relation.OWN for victim in victims)
            # `unnamed` means that a command reset or deleted the file without naming it. That is accepted only for the
            # agent's own lines.
            if victims and was_handed and (is_own_draft or not stored.entry.unnamed):
                entries.append(stored)
        return entries

    def _approved(self, history: RepositoryHistory, loss: Loss) -> list[Stored]:
        """Return the entries that the user had approved.

        `recover` and `log` list them, but they need nobody's attention.
        """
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
        """Return true if the user had approved the removal that ``taken`` describes.

        ``stash_ids`` are the ids under which a request to drop a stash entry may have listed the same changes.
        """
        env, at = self._sessions.env, stored.entry.at
        holder = "" if taken.holder == PERSON else taken.holder
        for shown_id in stash_ids:
            in_stash = ApprovalItem("", holder=holder, degree=Degree.DISCARD, ids=(shown_id,))
            if is_approved(env, calls, in_stash, at):
                return True
        return is_approved(env, calls, taken, at)

    def _taken(self, history: RepositoryHistory, stored: Stored, loss: Loss) -> list[ApprovalItem]:
        """Describe whose changes the entry removed, in the form that a request for approval uses.

        Changes that do not belong to a running agent count as the user's.
        """
        viewpoint = self._sessions.viewpoint()

        def holder_of(writer: Writer) -> str:
            others = set(viewpoint.writer(writer).agents).difference(loss.writer.agents)
            return session_of(next(filter(self._sessions.is_live, sorted(others)), PERSON))

        def belongs_to(holder: str, writer: Writer) -> bool:
            # A "doubtful" change may be either the agent's or the user's.
            is_own = any(map(writer.may_be, loss.writer.agents)) and not writer.is_doubtful
            # `how == "git"` marks the untouched result of a merge, cherry-pick or rebase, which is nobody's own work.
            return not is_own and writer.how != "git" and holder_of(writer) == holder

        items = []
        for holder in set(map(holder_of, stored.entry.victims)):
            item = consent.about_work(holder, Degree.EDIT, loss.root, [stored.path])
            content = shown_work.before_loss(history.store, stored, partial(belongs_to, holder))
            items.append(item._replace(contents=(content,) if content else ()))
        return items

    def _hurts_the_person(self, loss: Loss) -> bool:
        """Return true if a loss that affects no running agent must still be reported, for the user's sake.

        The user may throw away what an ended session left behind. So may a session that began after that session ended,
        but only by naming the files. If a script resets or deletes them, that may be an accident.
        """
        if any(stored.entry.unnamed for stored in loss.entries):
            return True
        return any(not self._sessions.is_left_over(loss.victims, agent) for agent in loss.writer.agents)

    def _restore(self, history: RepositoryHistory, watched: WatchedCheckout, loss: Loss) -> bool:
        """Put all lost changes back, and return true if that worked.

        This is done only if the policy asks for it, an agent's command caused the loss, and nothing has happened to the
        files since.
        """
        entries = [stored.entry for stored in loss.entries]
        # Restore nothing after an edit tool or a rewind, while the writer may still be corrected (`seen`), or if HEAD's
        # version of the file has changed too (`rebased`).
        if not loss.writer.agents or any(
            entry.reason in (EDIT, REWIND) or entry.writer.seen or entry.rebased for entry in entries
        ):
            return False
        # `removal` means that a whole file was deleted, reset or overwritten, and not just edited.
        if loss.may_be_a_save and not any(entry.removal for entry in entries):
            # The user may have corrected these lines in an editor, and a correction must not be undone.
            return False
        write = partial(automatic.put_back, history.store, watched.recorder.tree.objects, loss)
        try:
            here = self._checkouts.at(loss.root)
            if guard_settings.read(here).policy.on_conflict != "restore":
                return False
            history.restore(watched, loss.paths, write)
        except (SynapseError, OSError) as error:
            log.warning("lost work in %s was not put back: %s", loss.root, error)
            return False
        return True

    def _log(self, history: RepositoryHistory, loss: Loss, *, restored: bool, approved: bool = False) -> None:
        state = self._hub.state
        matching = (
            worktree
            for worktree in state.worktrees.values()
            if os.path.realpath(repo_paths.from_wire(worktree.root)) == loss.root
        )
        known_worktree = next(matching, None)
        way_back = "" if restored else loss_advice.way_back(history.store, history.common_dir, loss)
        event = WorkLost(
            at=0.0,
            agent=loss.writer.name if loss.writer.agents else "",
            namespace=known_worktree.namespace if known_worktree else "",
            worktree=known_worktree.worktree if known_worktree else "",
            paths=tuple(repo_paths.paths_to_wire(loss.paths[:MAX_NAMED_CONFLICTS])),
            holders=(),
            paths_total=len(loss.paths),
            owners=loss.victims,
            reason_text=texts.safe(loss.reason),
            fix=texts.safe(way_back, most=None),
            entry=loss.entries[0].id,
            approved=approved,
        )
        self._hub.transact(RecordEvent(event))


def _without(loss: Loss, entries: Collection[Stored]) -> Loss:
    return loss._replace(entries=[stored for stored in loss.entries if stored not in entries])


def _mark(history: RepositoryHistory, entries: Collection[Stored], status: Status) -> None:
    history.store.set_status([stored.id for stored in entries], status)


def _mark_deliberate(history: RepositoryHistory, entries: Collection[Stored], view: LossView) -> None:
    """Mark entries that the user intended as needing no attention.

    `recover` still lists the files that were deleted, reset or overwritten.
    """
    with history.store.transaction():
        for stored in entries:
            if view == "corrected" and not stored.entry.removal:
                entry = replace(stored.entry, correction=True)
                history.store.put_entry(stored.worktree, stored.path, entry, replaces=stored.id)
        _mark(history, entries, Status.OPEN)
