"""React to a change of a file that has Git's attribute ``lockable``: an agent's edit, a save, or a commit.

The change claims the file for the machine's user (see `lockable_claims`). That claim refuses nobody on this machine,
since it belongs to the branch: whoever has all of the file's work may go on with it. This module refuses an agent whose
checkout lacks some of that work, and warns the user.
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
from synapse_hub.guard.claims.lockable_claims import LockableClaims, is_git_writing
from synapse_hub.guard.claims.merge_watch import MergeWatch
from synapse_hub.guard.claims.outdated_files import OutdatedFiles
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall


@dataclass(eq=False)
class LockableChanges:
    """Thread-safe. Methods block, and may raise `SynapseError`."""

    _claims: LockableClaims
    _merges: MergeWatch
    _sessions: Sessions
    _outdated: OutdatedFiles

    def check_edit(self, agent: str, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Return the lockable files among those that an agent is about to write. Raises: Denied.

        The given and the returned paths are spelled as in claims.
        """
        in_git = [path.removeprefix(f"{here.prefix}/") for path in Spelling(here).all(paths)]
        lockable = lockable_files.not_ignored(here, lockable_files.among(here, in_git))
        if not lockable:
            return []
        if problem := self._work_elsewhere(here, lockable):
            raise _refusal(problem)
        self._outdated.check_edit(agent, here, lockable)
        return in_tree(lockable, here)

    def before_edit(self, agent: str, here: Checkout, lockable: Collection[str]) -> None:
        """Claim the files that `check_edit` has returned. They stay claimed without a change until `after_edit`."""
        for warning in self._claims.take(here, lockable, is_made=False):
            self._sessions.notices.add(agent, f"synapse-git: {warning}")

    def after_edit(self, here: Checkout, paths: Collection[str]) -> None:
        """Note that an edit of ``paths``, spelled as in claims, was made, declined or has failed."""
        self._merges.stop_expecting(here.namespace(), paths)

    def saved(self, here: Checkout, changes: Sequence[RecordedChange]) -> None:
        """Claim the lockable files among the changes that the watcher has seen."""
        if lockable := lockable_files.among(here, [change.path for change in changes if self._is_new(here, change)]):
            if is_git_writing(here):
                self._claims.postpone(here, in_tree(lockable, here))
                return
            by_user = {change.path for change in changes if not change.entry.writer.agents}
            self._outdated.check_save(here, sorted(by_user.intersection(lockable)))
            problem = self._work_elsewhere(here, lockable)
            for warning in filter(None, [problem, *self._claims.take(here, in_tree(lockable, here))]):
                self._claims.tell_user(warning)

    def check_commit(self, call: HookCall, author: Author, here: Checkout) -> list[str]:
        """Claim the lockable files of a commit, and return the remarks for its author. Raises: Denied."""
        if not lockable_files.is_used(here.root, here.git_dir) or _copies_commits(here.git_dir):
            return []
        staged = changed_paths.staged(proposed_change.index_env(call, here), merged=())
        if not (lockable := lockable_files.among(here, staged.paths)):
            return []
        problem = self._work_elsewhere(here, lockable)
        if problem and not author.person and not overrides.reason(call.env):
            raise _refusal(problem)
        if author.person:
            self._outdated.check_save(here, lockable)
        warnings = filter(None, [problem, *self._claims.take(here, in_tree(lockable, here))])
        return [f"warning: {warning}" for warning in warnings]

    def _is_new(self, here: Checkout, change: RecordedChange) -> bool:
        """Return true if somebody has made the file differ from HEAD, and no claim on it was forced away since."""
        entry = change.entry
        # `how` is "git" for what an unfinished merge, rebase or cherry-pick has written.
        if entry.clean or entry.ignored or entry.writer.how == "git" or entry.after.mode == GITLINK:
            return False
        return not self._claims.postponed.was_forced_since(here, change.path, change.at)

    def _work_elsewhere(self, here: Checkout, paths: Sequence[str]) -> str:
        """Say which of ``paths`` have unmerged work on this machine that ``here`` lacks. Return '' if none has."""
        for place, files in self._merges.work_elsewhere(here, in_tree(paths, here)):
            shown = texts.few([*map(repo_paths.show, Spelling(here).all(sorted(files)))])
            return f"the lockable {shown} has unmerged work {place}, which {repo_paths.show(here.root)} lacks"
        return ""


def _refusal(problem: str) -> Denied:
    ways = ("Change it where that work is, or after the work is merged. Otherwise tell the user.",)
    return Denied(Explanation(problem, ways, code="SCOPE_CONFLICT"))


def _copies_commits(git_dir: str) -> bool:
    """Return true if the commit belongs to a merge, a rebase or a cherry-pick, which bring no new work."""
    # `git am` uses the folder of a rebase, but its patches are new here.
    operation = operations.unfinished(git_dir)
    is_copying = operation is not None and operation.command in ("merge", "rebase", "cherry-pick")
    return is_copying or refs.exists(git_dir, "SQUASH_MSG")
