"""Filter out queued notices about claimed files that are no longer useful, before a hook shows them to an agent.

For example, the hub queues a notice when somebody edits a file that the agent has claimed. By the time the agent's next
hook runs, the edit may have been undone, or another notice may have reported it already.
"""

from contextlib import suppress

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import CheckoutError
from synapse_git.base.repo_paths import from_wire
from synapse_git.history.recording.recorder import Recorder
from synapse_hub.core import notices
from synapse_hub.core.events import ForeignEditSeen
from synapse_hub.core.messages import Message
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.service.services import Services

_MAX_ENTRIES = 50


class ClaimNotices:
    """The filter for the answer to one hook."""

    def __init__(self, services: Services, notices: Notices, work: WorkOwners, run: HookRun) -> None:
        self._services = services
        self._notices = notices
        self._work = work
        self._run = run

    def is_needless(self, message: Message) -> bool:
        """Return true if the message is a hub's notice that is out of date, or that repeats another notice.

        Raises: CheckoutError.
        """
        hub, sent = self._services.hub, message.sent
        # Keep messages from agents, and broadcasts.
        if not message.notice or not sent.to:
            return False
        if edit := notices.foreign_edit_of(hub.state, sent):
            # `claimed_edits` tells the agent of its own edits.
            return edit.agent == self._run.agent or self._is_old_edit(edit, sent.to)
        state = self._services.claims.state()
        # The notice says that a merge, checkout or reset has changed claimed files.
        if notices.is_about_a_move(sent):
            claims = [claim for claim in state.owned(sent.to, hub.now()) if notices.is_about(sent, claim)]
            return all(self._is_as_left(claim.worktree, path) for claim in claims for path in claim.scope())
        return notices.is_outdated(state, sent, hub.now())

    def _is_old_edit(self, edit: ForeignEditSeen, recipient: str) -> bool:
        """Return true if somebody's edit of the recipient's files has been undone, or was already reported."""
        paths = list(map(from_wire, edit.paths))
        tasks = [holder.task_id for holder in edit.holders if holder.agent == recipient]
        # `paths` may be only the first few of `paths_total` files. The edit counts as undone only if all can be
        # checked.
        if tasks and len(paths) == edit.paths_total and all(self._is_as_left(edit.worktree, path) for path in paths):
            return True
        recorder = self._recorder(edit.worktree)
        if recorder is None:
            return False
        agent_notices, root = self._notices, recorder.tree.root
        # A notice about changed lines is enough for a claim that the agent got by editing the file. The holder of an
        # explicit claim must still be told that the claim was violated.
        is_held_by_edits = bool(tasks) and all(ClaimKind.of(task) is ClaimKind.AUTOMATIC for task in tasks)
        for path in paths:
            last_reported_id = agent_notices.last_reported(recipient, "loss", root, path)
            if is_held_by_edits:
                last_reported_id = max(last_reported_id, agent_notices.last_reported(recipient, "change", root, path))
            if not last_reported_id or _has_edited(recorder, path, edit.agent, after=last_reported_id):
                return False
        return True

    def _recorder(self, worktree: str) -> Recorder | None:
        home, work = self._run.home, self._work
        if home and home.tree() == worktree:
            return work.checkout(home).recorder
        if known := self._services.hub.state.worktrees.get(worktree):
            with suppress(CheckoutError):
                if other_checkout := self._run.checkouts.around(from_wire(known.root)):
                    return work.checkout(other_checkout).recorder
        return None

    def _is_as_left(self, worktree: str, path: str) -> bool:
        """Return true if the file has the content that the agent last gave it, whatever happened in between."""
        run = self._run
        if not run.home or run.home.tree() != worktree:
            return False
        recorder = self._work.checkout(run.home).recorder
        state = recorder.store.file(recorder.id, path)
        entries = (stored.entry for stored in recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES))
        last_own = next((entry for entry in entries if entry.writer.may_be(run.agent)), None)
        return bool(state and last_own and state.copy.blob and last_own.after.blob == state.copy.blob)


def _has_edited(recorder: Recorder, path: str, agent: str, *, after: int) -> bool:
    """Return true if ``agent`` has edited the file since the history entry with the id ``after``.

    An empty ``agent`` stands for the user, or for a writer that could be any of several agents.
    """
    for stored in recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES):
        entry, writer = stored.entry, stored.entry.writer
        if stored.id <= after:
            break
        # Recoveries, undos and Git's own changes are not edits. Also skip a change whose writer may still be corrected
        # (`seen`).
        if entry.restored or entry.undone or entry.was_by_git or writer.seen or writer.how == "git":
            continue
        if writer.agents == (agent,) or (not agent and len(writer.agents) != 1):
            return True
    return False
