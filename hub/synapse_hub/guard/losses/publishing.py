"""Act on the changes that a checkout's edit history has recorded between agents' tool calls.

`Publisher.publish` reports lost changes, updates the checkout's count of lost files, and reports edits of files that
somebody else has claimed. The "holder" is the agent or user who has the claim.
"""

import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from synapse_git.agents import consent
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.consent import Degree
from synapse_git.history.lines.line_matching import unwrapped
from synapse_git.history.recording.recorder import RecordedChange, Recorder
from synapse_git.history.recovery import losses
from synapse_git.repo import running_hooks
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GITLINK
from synapse_git.repo.project_hooks import LONGEST_HOOKS_S
from synapse_hub.core.foreign_edits import SeenChange
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.checking.line_claims import LineClaims
from synapse_hub.guard.claims.lifetime import inheritance
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.losses.approved_changes import ApprovedCalls, is_approved
from synapse_hub.guard.losses.loss_reports import LossReports
from synapse_hub.service import claimed_files
from synapse_hub.service.services import Services
from synapse_hub.watch.repository_history import RepositoryHistory
from synapse_hub.watch.watched_checkout import WatchedCheckout

# Count the recent losses again this often even if the history is unchanged, because old losses drop out of the count.
_RECOUNT_LOSSES_S = 300.0


@dataclass(eq=False)
class Publisher:
    """The link from the edit histories to the rest of the hub.

    ``_on_changes`` is called with a checkout's changes after they have been checked against the claims. ``_takeable``
    returns the lockable files that a change takes over from a colleague.
    """

    _services: Services
    _loop: EventLoop
    _checkouts: Checkouts
    _reports: LossReports
    _lines: LineClaims
    _on_changes: Callable[[Checkout, Sequence[RecordedChange]], None]
    _approved_calls: ApprovedCalls
    _takeable: Callable[[Checkout, Collection[str]], Collection[str]]
    # For each checkout: the history's revision and the time interval in which its losses were last counted.
    _counted_at: WeakKeyDictionary[WatchedCheckout, tuple[int, float]] = field(default_factory=WeakKeyDictionary)

    def publish(self, history: RepositoryHistory, one: WatchedCheckout) -> bool:
        """Process the new changes in the checkout ``one``. Return false if some must wait. Raises: SynapseError."""
        reported = self._reports.report(history)
        self._count_losses(history, one)
        return self._judge_edits(one) and reported

    def _count_losses(self, history: RepositoryHistory, watched: WatchedCheckout) -> None:
        """Update ``watched.lost_files``.

        Counting decodes a day's losses, so it is skipped while the history is unchanged.
        """
        stamp = history.store.revisions, time.monotonic() // _RECOUNT_LOSSES_S
        if self._counted_at.get(watched) != stamp:
            recent = losses.recent(history.store)
            watched.lost_files = sum(len(loss.paths) for loss in recent if loss.root == watched.root)
            self._counted_at[watched] = stamp

    def _judge_edits(self, watched: WatchedCheckout) -> bool:
        """Check the checkout's new edits against the claims. Return false if that must wait."""
        # An entry `is_open` if its change removed something that may come back later.
        last_removal_at = max(
            (change.entry.at for change in [*watched.edits.values()] if change.entry.is_open), default=0.0
        )
        recent = last_removal_at > time.time() - LONGEST_HOOKS_S
        # A commit's hooks may remove changes temporarily. If something was just removed, wait until the hooks have
        # finished.
        if recent and running_hooks.are_running(watched.root, watched.recorder.tree.git_dir):
            return False
        with watched.lock:
            changes, watched.edits = [*watched.edits.values()], {}
        if changes and watched.recorder.tree.exists():
            here = self._checkouts.at(watched.root)
            if edits := [change for change in changes if _is_an_edit(change)]:
                self._inherit_claims(here, edits)
                trespasses = (change for change in edits if not self._is_allowed(here, watched.recorder, change))
                seen = [self._as_seen_change(here, change) for change in trespasses]
                takeable = self._takeable(here, [change.path for change in seen])
                seen = [change for change in seen if change.path not in takeable]
                self._loop.wait(claimed_files.judge(self._services, here.namespace(), here.tree(), seen))
            self._on_changes(here, changes)
        return True

    def _inherit_claims(self, here: Checkout, edits: Sequence[RecordedChange]) -> None:
        """Give an agent the claims that an ended session has left on the files that its script has changed."""
        for change in edits:
            if len(agents := change.entry.writer.agents) == 1:
                paths = [here.spell(change.path)]
                inheritance.inherit(self._services, self._loop, self._lines.sessions, agents[0], here, paths)

    def _as_seen_change(self, here: Checkout, change: RecordedChange) -> SeenChange:
        """Convert a change to the form in which it is checked against the claims."""
        entry, path, persons = change.entry, here.spell(change.path), self._lines.persons
        # A writer without agents is the user. Any agent that works in the checkout may then be the one that the user
        # has admitted to the file.
        writers = entry.writer.agents
        agents = writers or self._lines.sessions.in_checkout(here.outer.root)
        # If the user has claimed the file and has let an agent work on it, the edits of both count as the user's.
        if any(persons.admits(agent, here, path) for agent in agents):
            writers = (persons.name,)
        # `restored` means that the file exists (its mode is not 0), and matches HEAD again.
        return SeenChange(path, change.at, writers, restored=entry.clean and bool(entry.after.mode))

    def _is_allowed(self, here: Checkout, recorder: Recorder, change: RecordedChange) -> bool:
        """Return true if an agent was allowed to make this change to a file that somebody else has claimed."""
        agents, claims = change.entry.writer.agents, self._lines.claims_on(here, change.path)
        if not agents or not claims or any(change.entry.writer.may_be(claim.holder) for claim in claims):
            return False
        calls = self._approved_calls(agents, change.entry.at)
        holders = [session_of(claim.holder) for claim in claims]
        written = [consent.about_work(holder, Degree.KEEP, here.root, [change.path]) for holder in holders]
        # The user has approved the change.
        if all(is_approved(self._lines.sessions.env, calls, item, change.entry.at) for item in written):
            return True
        # The holder is the agent or run that started this agent.
        if any(self._lines.lent_for_edit(agent, here, [here.spell(change.path)]) for agent in agents):
            return True
        # The file is shared line by line, and the agent wrote beside the holder's lines.
        if all(self._lines.exempt_paths(agent, here, recorder, [change.path]) for agent in agents):
            return True
        # The holders got their claims only by editing the file, and the agent has only reformatted it.
        return all(self._lines.is_by_an_edit_here(claim, here) for claim in claims) and _changes_only_layout(
            recorder, change
        )


def _changes_only_layout(recorder: Recorder, change: RecordedChange) -> bool:
    copies = change.entry.before, change.entry.after
    before, after = (recorder.store.blobs.get(copy.blob) if copy and copy.blob else None for copy in copies)
    return before is not None and after is not None and unwrapped(before) == unwrapped(after)


def _is_an_edit(change: RecordedChange) -> bool:
    """Return true if the change counts as somebody's edit.

    Changes that Git made do not count, such as a checkout in a submodule. Neither does the return of a file to content
    that it had before (``change.known``).
    """
    entry = change.entry
    if entry.ignored or entry.writer.how == "git" or entry.after.mode == GITLINK:
        return False
    if entry.clean:
        # The file matches HEAD again. That is an edit only if it has removed changes that Git did not make.
        return entry.is_open and not entry.was_by_git
    return not change.known
