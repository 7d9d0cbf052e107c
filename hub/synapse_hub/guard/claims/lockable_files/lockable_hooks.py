"""Check an agent's edit and a commit of files that have Git's attribute ``lockable``, and have them claimed.

The claim keeps colleagues out, but nobody on this machine. Yet if logo.svg has an unmerged change on the branch logo, a
second change on the branch banner could not be merged either. Nor could a change of an outdated version. So an agent's
edit is refused once in these cases. The package `lockable` takes the claims.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from synapse_git.base import path_lists
from synapse_git.history.lines import writers
from synapse_git.history.recording.recorder import RecordedChange
from synapse_git.protocol.alerts import AlertCause
from synapse_git.repo import git, lockable_files, operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.guard.claims.checking import proposed_change
from synapse_hub.guard.claims.lockable_files import alerts, edit_objections
from synapse_hub.guard.claims.lockable_files.alerts import Alerts
from synapse_hub.guard.claims.lockable_files.edit_objections import Objection
from synapse_hub.guard.denial import Denied
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.foresight import Foreseen
from synapse_hub.lockable.reconciler import Reconciler


@dataclass(eq=False)
class LockableHooks:
    """Thread-safe. Methods block, and may raise `SynapseError`. Paths are Git's, unless a method says otherwise."""

    _reconciler: Reconciler
    _sessions: Sessions
    _work: WorkOwners
    _alerts: Alerts

    def check_edit(self, agent: str, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Return the lockable files that an agent is about to write. ``paths`` are spelled as in claims.

        Raises: Denied, if the checkout lacks an unmerged change or a newer version, and the agent does not know that.
        """
        git_paths = [path.removeprefix(f"{here.prefix}/") for path in Spelling(here).all(paths)]
        lockable = lockable_files.not_ignored(here, self._reconciler.edits.lockable(here, git_paths))
        if not lockable:
            return []
        foreseen, is_complete = self._reconciler.edits.foresee(here, lockable)
        outdated = [edit for edit in foreseen if edit.newer is not None]
        self._refuse_once(agent, edit_objections.rivals(here.root, foreseen))
        self._refuse_once(agent, edit_objections.newer_versions(here.root, self._not_begun(agent, here, outdated)))
        self._refuse_once(agent, edit_objections.absent_holders(foreseen))
        if not is_complete:
            self._sessions.notices.add(agent, _describe_unchecked(lockable))
        return lockable

    def takeable(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that an edit would take over from a colleague. They are spelled as in claims."""
        return set(self._reconciler.edits.takeable(here, [ClaimPath(path) for path in paths]))

    def before_edit(self, here: Checkout, lockable: Collection[str]) -> None:
        """Claim the files that `check_edit` has returned."""
        self._reconciler.edits.announce(here, lockable)

    def after_edit(self, here: Checkout, paths: Collection[str], *, was_made: bool) -> None:
        """Note that an edit was made, was declined, or has failed. ``paths`` are spelled as in claims."""
        self._reconciler.edits.ended(here, [ClaimPath(path) for path in paths], was_made=was_made)

    def saved(self, here: Checkout, changes: Sequence[RecordedChange]) -> None:
        """Pass on the ``changes`` that the hub's file watcher has seen."""
        edits = [change for change in changes if not change.entry.ignored]
        by_agents = [change.path for change in edits if change.entry.writer.agents and not change.entry.clean]
        self._reconciler.saved(here, [change.path for change in edits], by_agents=by_agents)

    def check_commit(self, call: HookCall, author: Author, here: Checkout) -> list[str]:
        """Claim the lockable files of a commit. Return the warnings for an agent; the user gets all of her alerts."""
        if _copies_commits(here.git_dir):
            return []
        lockable = self._reconciler.committing(here, git.Access(proposed_change.index_env(call, here)))
        if author.person or not lockable:
            return []
        shown = self._alerts.of([alerts.repository_of(here)])
        # If a colleague holds a file, the commit is refused, and that says more.
        about_commit = [alert for alert in shown if alert.path in lockable and alert.cause is not AlertCause.HELD]
        return [f"warning: {text}" for text in alerts.describe(about_commit, here)]

    def _not_begun(self, agent: str, here: Checkout, edits: Sequence[Foreseen]) -> list[Foreseen]:
        """Leave out the edits of files in which the agent has uncommitted changes already."""
        states = self._work.states(here, [edit.change.git_path for edit in edits])
        begun = {path for path, state in states.items() if agent in writers.names(state.ownership.owners)}
        return [edit for edit in edits if edit.change.git_path not in begun]

    def _refuse_once(self, agent: str, objections: Iterable[Objection]) -> None:
        """Raise `Denied` for the first objection that is news to the agent, and remember that it was told."""
        notices = self._sessions.notices
        for objection in objections:
            if not all(notices.has_told(agent, subject) for subject in objection.subjects):
                notices.remember(agent, objection.subjects)
                raise Denied(objection.explanation)


def _describe_unchecked(paths: Sequence[str]) -> str:
    return (
        f"synapse-git: The hub could not look for other versions of the lockable {path_lists.few(paths)} just now. "
        "Before you commit a change of it, look for alerts:  synapse-git status"
    )


def _copies_commits(git_dir: str) -> bool:
    """Return true if the commit belongs to a merge, a rebase or a cherry-pick. Its hook need not wait for a pass."""
    operation = operations.unfinished(git_dir)
    # `git am` is left out on purpose, since its patches are new to this repository.
    if operation is not None and operation.command in ("merge", "rebase", "cherry-pick"):
        return True
    # `git merge --squash` leaves this file until the commit.
    return refs.exists(git_dir, "SQUASH_MSG")
