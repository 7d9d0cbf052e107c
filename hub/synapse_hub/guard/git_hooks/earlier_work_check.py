"""Keep an agent without hooks from committing what was uncommitted before ``session run`` started it."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import closing

from synapse_git.base import repo_paths, texts
from synapse_git.changes.uncommitted import earlier_work
from synapse_git.repo import guard_settings, operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.checkouts import changed_paths, index_entries
from synapse_hub.checkouts.changed_paths import ChangedPaths, Paths
from synapse_hub.core.claim import comparable, tree_key
from synapse_hub.guard.claims import overrides, proposed_change
from synapse_hub.guard.claims.guard_log import GuardLog
from synapse_hub.guard.claims.proposed_change import Action, ProposedChange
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
        # Several hooks of one Git process ask. Its override is logged once.
        self._overridden_pid = 0

    def check(self, hook: HookCall, author: Author, here: Checkout) -> list[str]:
        """Refuse a commit that has such work. There are no remarks. Raises: Denied, SynapseError."""
        sessions = self._sessions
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
            swept = [
                path
                for path in suspects
                if earlier.changes[path].is_in(objects, objects.entry(head, path), entries.get(path))
            ]
        if not swept:
            return []
        if not (reason := overrides.reason(hook.env)):
            own = [path for path in staged if path not in swept]
            refusal = _refusal(author.name, here, swept, own, running_commit.options(hook))
            self._log.refusal(author.name, here, Action.COMMIT, refusal.reason)
            raise Denied(refusal, is_logged=True)
        if self._overridden_pid != hook.pid:
            change = ProposedChange(
                author, here, guard_settings.of(here), Action.COMMIT, ChangedPaths(swept, swept), True
            )
            self._log.override(change, reason)
            self._overridden_pid = hook.pid
        return []

    def _unclaimed(self, agent: str, here: Checkout, paths: Sequence[str]) -> list[str]:
        """By a claim the agent says that the work in a file is its own, such as that of its last run."""
        state, now = self._services.claims.state(), self._services.hub.now()
        rest = dict(zip(changed_paths.in_tree(paths, here), paths, strict=True))
        trees = {tree_key("", here.tree()), tree_key(here.namespace(), "")}
        for claim in state.owned(agent, now):
            if claim.tree in trees:
                held = Paths([*claim.scope()])
                rest = {key: path for key, path in rest.items() if not held.touch(*comparable(claim.worktree, [key]))}
        return [*rest.values()]


def _refusal(
    agent: str, here: Checkout, swept: Sequence[str], own: Sequence[str], options: CommitOptions
) -> Explanation:
    named, root = texts.few([*map(repo_paths.show, swept)], _MAX_NAMED_FILES), texts.shell(here.root)
    reason = f"this commit has changes that were uncommitted before {texts.safe(agent)} was started: {named}"
    ways = []
    if own:
        commit = git_changes.git_commit(f"git -C {root} --literal-pathspecs", options)
        ways.append(f"Commit only the rest:  {commit} -- {git_changes.as_arguments(own)}")
    claim = f"synapse-git -C {root} claim -t earlier-work -- {git_changes.as_arguments(swept)}"
    ways.append(f"If they are yours, or you were asked to commit them, claim them first:  {claim}")
    return Explanation(reason, tuple(ways))
