"""Check an agent's edit and a commit of files that have Git's attribute ``lockable``, and have them claimed.

The claim keeps colleagues out, but nobody on this machine. Yet if logo.svg has an unmerged change on the branch logo, a
second change on the branch banner could not be merged either. Nor could a change of an outdated version. So an agent's
edit is refused once in these cases. The package `lockable` takes the claims.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.history.lines import writers
from synapse_git.history.recording.recorder import RecordedChange
from synapse_git.protocol.alerts import AlertCause
from synapse_git.repo import git, lockable_files, operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.guard.claims.checking import proposed_change
from synapse_hub.guard.claims.lockable_files import alerts
from synapse_hub.guard.claims.lockable_files.alerts import Alerts
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.lockable.alerts import describe, describe_absent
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
        in_real_case = [path.removeprefix(f"{here.prefix}/") for path in Spelling(here).all(paths)]
        lockable = lockable_files.not_ignored(here, self._reconciler.lockable(here, in_real_case))
        if not lockable:
            return []
        foreseen = self._reconciler.foresee(here, lockable)
        if foreseen is None:
            self._sessions.notices.add(agent, _describe_unchecked(lockable))
        else:
            self._check_rivals(agent, here, foreseen)
            self._check_newer_versions(agent, here, foreseen)
            self._check_absent_holders(agent, foreseen)
        return lockable

    def takeable(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """See `Reconciler.takeable`."""
        return self._reconciler.takeable(here, paths)

    def before_edit(self, here: Checkout, lockable: Collection[str]) -> None:
        """Claim the files that `check_edit` has returned."""
        self._reconciler.announce(here, lockable)

    def after_edit(self, here: Checkout, paths: Collection[str], *, was_made: bool) -> None:
        """Note that an edit was made, was declined, or has failed. ``paths`` are spelled as in claims."""
        self._reconciler.edited(here, paths, was_made=was_made)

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

    def _check_rivals(self, agent: str, here: Checkout, foreseen: Sequence[Foreseen]) -> None:
        paths_by_place: dict[str, list[str]] = {}
        for one in foreseen:
            if one.rival:
                paths_by_place.setdefault(describe(one.rival), []).append(one.change.git_path)
        for place, paths in paths_by_place.items():
            if self._is_news(agent, [f"rival {here.root} {path} {place}" for path in paths]):
                files, root = path_lists.few(paths), repo_paths.show(here.root)
                reason = f"the lockable {files} has unmerged work {place}, which {root} lacks"
                advice = "Change it where that work is, or after the work is merged. Otherwise tell the user."
                repeat = "Repeat the call only if the user has given that work up."
                raise Denied(Explanation(reason, (advice,), notes=(repeat,), code="SCOPE_CONFLICT"))

    def _check_newer_versions(self, agent: str, here: Checkout, foreseen: Sequence[Foreseen]) -> None:
        """Refuse the agent's first change of an outdated file, once for each newer version."""
        outdated = {one.change.git_path: one for one in foreseen if one.newer is not None}
        for path, state in self._work.states(here, [*outdated]).items():
            if agent in writers.names(state.ownership.owners):
                del outdated[path]
        if self._is_news(agent, [f"outdated {here.root} {path} {one.newer}" for path, one in outdated.items()]):
            base = next(iter(outdated.values())).change.place.base
            reason = f"{base.shown} has a newer version of {path_lists.few([*outdated])}, which is lockable"
            advice = f"Get it before you edit:  cd {texts.shell(here.root)} && {base.command}"
            raise Denied(
                Explanation(reason, (advice,), notes=("Repeat the call only to change the old version anyway.",))
            )

    def _check_absent_holders(self, agent: str, foreseen: Sequence[Foreseen]) -> None:
        for holder in {one.absent_holder for one in foreseen} - {""}:
            paths = [one.change.git_path for one in foreseen if one.absent_holder == holder]
            if self._is_news(agent, [f"absent {holder} {path}" for path in paths]):
                advice = "Tell the user. Repeat the call to go on from the version that you have."
                raise Denied(Explanation(describe_absent(holder, paths), (advice,)))

    def _is_news(self, agent: str, subjects: list[str]) -> bool:
        """Return true unless the agent was told of all these subjects, and remember that it is told now."""
        notices = self._sessions.notices
        is_news = not all(notices.has_told(agent, subject) for subject in subjects)
        if is_news:
            notices.remember(agent, subjects)
        return is_news


def _describe_unchecked(paths: Sequence[str]) -> str:
    return (
        f"synapse-git: The hub was too busy to check the lockable {path_lists.few(paths)} for newer or unmerged "
        "versions. Before you commit, look for alerts:  synapse-git status"
    )


def _copies_commits(git_dir: str) -> bool:
    """Return true if the commit belongs to a merge, a rebase or a cherry-pick. Its hook need not wait for a pass."""
    operation = operations.unfinished(git_dir)
    # `git am` is left out on purpose, since its patches are new to this repository.
    if operation is not None and operation.command in ("merge", "rebase", "cherry-pick"):
        return True
    # `git merge --squash` leaves this file until the commit.
    return refs.exists(git_dir, "SQUASH_MSG")
