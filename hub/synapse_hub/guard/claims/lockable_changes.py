"""React to a change of a file that has Git's attribute ``lockable``: an agent's edit, a save, or a commit.

The change claims the file for the machine's user (see `lockable_claims`). That keeps colleagues out, but nobody on this
machine. Yet if logo.svg has an unmerged change on the branch logo, a second change on the branch banner could not be
merged either. So this module refuses an agent whose checkout lacks such a change, and warns the user.

Paths come in two forms. "Git paths" are relative to the checkout. "Claim paths" are relative to the outermost
superproject, and case-folded where case is ignored. `in_tree` converts Git paths to claim paths.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from synapse_git.base import repo_paths, texts
from synapse_git.history.recording.recorder import RecordedChange
from synapse_git.repo import lockable_files, operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GITLINK
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts import changed_paths
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.guard.claims import overrides, proposed_change
from synapse_hub.guard.claims.lockable_claims import LockableClaims, is_git_writing, to_git_paths
from synapse_hub.guard.claims.merge_watch import MergeWatch
from synapse_hub.guard.claims.outdated_files import OutdatedFiles
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall


@dataclass(eq=False)
class LockableChanges:
    """Has a method for each way of changing a file. Thread-safe. Methods block, and may raise `SynapseError`."""

    _claims: LockableClaims
    _merges: MergeWatch
    _sessions: Sessions
    _outdated: OutdatedFiles

    def check_edit(self, agent: str, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Return the lockable files among those that an agent is about to write. Both are claim paths.

        Raises: Denied, if the checkout lacks an unmerged change or a newer version of one of them.
        """
        with_attribute = lockable_files.among(here, to_git_paths(here, paths))
        lockable = lockable_files.not_ignored(here, with_attribute)
        if not lockable:
            return []
        if missing_work := self._describe_missing_work(here, lockable):
            raise _refusal(missing_work)
        self._outdated.check_edit(agent, here, lockable)
        return in_tree(lockable, here)

    def before_edit(self, agent: str, here: Checkout, lockable: Collection[str]) -> None:
        """Claim the files that `check_edit` has returned. Until `after_edit`, they stay claimed even if unchanged."""
        for warning in self._claims.take(here, lockable, is_before_edit=True):
            self._sessions.notices.add(agent, f"synapse-git: {warning}")

    def after_edit(self, here: Checkout, paths: Collection[str]) -> None:
        """Note that an edit of these claim paths is over: it was made, was declined, or has failed."""
        self._merges.stop_expecting(here.namespace(), paths)

    def saved(self, here: Checkout, changes: Sequence[RecordedChange]) -> None:
        """Claim the lockable files among the ``changes`` that the hub's file watcher has seen."""
        changed = [change.path for change in changes if self._calls_for_claim(here, change)]
        lockable = lockable_files.among(here, changed)
        if not lockable:
            return
        if is_git_writing(here):
            self._claims.postpone(here, in_tree(lockable, here))
            return
        changed_by_user = {change.path for change in changes if not change.entry.writer.agents}
        self._outdated.check_save(here, sorted(changed_by_user.intersection(lockable)))
        missing_work = self._describe_missing_work(here, lockable)
        claim_warnings = self._claims.take(here, in_tree(lockable, here))
        if missing_work:
            self._claims.tell_user(missing_work)
        for warning in claim_warnings:
            self._claims.tell_user(warning)

    def check_commit(self, call: HookCall, author: Author, here: Checkout) -> list[str]:
        """Claim the lockable files of a commit, and return the warnings for its author. Raises: Denied."""
        if not lockable_files.is_used(here.root, here.git_dir) or _copies_commits(here.git_dir):
            return []
        staged = changed_paths.staged(proposed_change.index_env(call, here), merged=())
        lockable = lockable_files.among(here, staged.paths)
        if not lockable:
            return []
        missing_work = self._describe_missing_work(here, lockable)
        # The user is only warned. So is an agent that has given a reason to override the guard.
        if author.person:
            self._outdated.check_save(here, lockable)
        elif missing_work and not overrides.reason(call.env):
            raise _refusal(missing_work)
        warnings = [missing_work] if missing_work else []
        warnings += self._claims.take(here, in_tree(lockable, here))
        return [f"warning: {warning}" for warning in warnings]

    def _calls_for_claim(self, here: Checkout, change: RecordedChange) -> bool:
        """Return true if somebody has made a file differ from HEAD, and no forced release of it has followed."""
        entry = change.entry
        matches_head = entry.clean
        # An unfinished merge, rebase or cherry-pick has written the file.
        is_written_by_git = entry.writer.how == "git"
        is_submodule = entry.after.mode == GITLINK
        if matches_head or entry.ignored or is_written_by_git or is_submodule:
            return False
        return not self._claims.postponed.was_forced_since(here, change.path, change.at)

    def _describe_missing_work(self, here: Checkout, git_paths: Sequence[str]) -> str:
        """Describe the first branch or checkout of this machine with changes of these files that ``here`` lacks.

        Return '' if there is none.
        """
        for where, claim_paths in self._merges.work_elsewhere(here, in_tree(git_paths, here)):
            in_real_case = Spelling(here).all(sorted(claim_paths))
            shown = texts.few([repo_paths.show(path) for path in in_real_case])
            return f"the lockable {shown} has unmerged work {where}, which {repo_paths.show(here.root)} lacks"
        return ""


def _refusal(problem: str) -> Denied:
    advice = "Change it where that work is, or after the work is merged. Otherwise tell the user."
    return Denied(Explanation(problem, (advice,), code="SCOPE_CONFLICT"))


def _copies_commits(git_dir: str) -> bool:
    """Return true if the commit belongs to a merge, a rebase or a cherry-pick, which bring no new work."""
    operation = operations.unfinished(git_dir)
    # `git am` is left out on purpose, since its patches are new to this repository.
    if operation is not None and operation.command in ("merge", "rebase", "cherry-pick"):
        return True
    # `git merge --squash` leaves this file until the commit.
    return refs.exists(git_dir, "SQUASH_MSG")
