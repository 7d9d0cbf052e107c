"""Keep an agent without hooks from committing changes that were already uncommitted when it started.

Such an agent does not report its edits. But ``synapse-git session run`` records the uncommitted changes before it
starts the agent, and this check compares the commit with that record.
"""

import os
from collections.abc import Sequence
from contextlib import closing

from synapse_git.base import package_managers, path_lists, texts
from synapse_git.changes.uncommitted import earlier_work
from synapse_git.repo import operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.checkouts import changed_paths, index_entries
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.core.claim import comparable, tree_key
from synapse_hub.guard.claims.checking import overrides, proposed_change
from synapse_hub.guard.claims.checking.guard_log import GuardLog
from synapse_hub.guard.claims.checking.proposed_change import Action
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.git_hooks import running_commit
from synapse_hub.guard.rules.wording import git_changes
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.service.services import Services
from synapse_hub.shell.model.effects import CommitOptions

_MAX_NAMED_FILES = 5


class EarlierWorkCheck:
    def __init__(self, services: Services, sessions: Sessions, guard_log: GuardLog) -> None:
        self._services = services
        self._sessions = sessions
        self._log = guard_log
        # One Git process runs several hooks. Remember its PID, so that its override is logged only once.
        self._overridden_pid = 0

    def check(self, hook: HookCall, author: Author, here: Checkout) -> list[str]:
        """Refuse the commit if it includes changes from before the agent started.

        The returned remarks are always empty.

        Raises: Denied, SynapseError.
        """
        sessions = self._sessions
        # `picks_writers` means that Git runs for `synapse-git commit`, which was told whose changes to commit.
        if not author.session or author.picks_writers or sessions.has_hooks(author.name):
            return []
        earlier = earlier_work.of(sessions.env, author.session)
        if earlier is None or earlier.root != os.path.realpath(here.root):
            return []
        env = proposed_change.index_env(hook, here)
        staged = changed_paths.staged(env, operations.merged_heads(here.git_dir)).paths
        suspects = self._unclaimed(author.name, here, [path for path in staged if path in earlier.changes])
        head, entries = refs.head(here.git_dir), index_entries.read(here.root, suspects, env)
        with closing(GitObjects(here.common_dir)) as objects:
            # Keep the files whose staged version includes part of the earlier change.
            earlier_paths = [
                path
                for path in suspects
                if earlier.changes[path].is_in(objects, objects.entry(head, path), entries.get(path))
            ]
        if not earlier_paths:
            return []
        if not (reason := overrides.reason(hook.env)):
            other_paths = [path for path in staged if path not in earlier_paths]
            refusal = _refusal(author.name, here, earlier_paths, other_paths, running_commit.options(hook))
            self._log.refusal(author.name, here, Action.COMMIT, refusal.reason)
            raise Denied(refusal, is_logged=True)
        if self._overridden_pid != hook.pid:
            self._log.commit_override(author, here, earlier_paths, reason)
            self._overridden_pid = hook.pid
        return []

    def _unclaimed(self, agent: str, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Return the ``paths`` that the agent has not claimed.

        By claiming a file, the agent declares that the changes in it are the agent's, for example from its previous
        run.
        """
        state, now = self._services.claims.state(), self._services.hub.now()
        unclaimed = dict(zip(changed_paths.in_tree(paths, here), paths, strict=True))
        trees = {tree_key("", here.tree()), tree_key(here.namespace(), "")}
        for claim in state.owned(agent, now):
            if claim.tree in trees:
                held = Paths([*claim.scope()])
                unclaimed = {
                    key: path for key, path in unclaimed.items() if not held.touch(*comparable(claim.worktree, [key]))
                }
        return [*unclaimed.values()]


def _refusal(
    agent: str, here: Checkout, earlier_paths: Sequence[str], other_paths: Sequence[str], options: CommitOptions
) -> Explanation:
    """Explain the refusal. ``earlier_paths`` have changes from before the agent started, and ``other_paths`` do not."""
    named, root = path_lists.few(earlier_paths, _MAX_NAMED_FILES), texts.shell(here.root)
    reason = f"this commit has changes that were uncommitted before {texts.safe(agent)} was started: {named}"
    companions = package_managers.companions(earlier_paths, [*earlier_paths, *other_paths])
    other_paths = [path for path in other_paths if path not in companions]
    remedies = git_changes.about_companions(companions)
    if other_paths:
        commit = git_changes.git_commit(f"git -C {root} --literal-pathspecs", options)
        remedies.append(f"Commit only the rest:  {commit} -- {git_changes.as_arguments(other_paths)}")
    claim = f"synapse-git -C {root} claim -t earlier-work -- {git_changes.as_arguments(earlier_paths)}"
    remedies.append(f"If they are yours, or you were asked to commit them, claim them first:  {claim}")
    return Explanation(reason, tuple(remedies))
