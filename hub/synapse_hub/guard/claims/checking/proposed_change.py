"""A change that Git is about to make: who makes it, where, and in which paths."""

from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple

from synapse_git.repo import guard_settings, operations
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.guard_settings import Policy
from synapse_hub.checkouts import changed_paths
from synapse_hub.checkouts.changed_paths import ChangedPaths, in_tree
from synapse_hub.core.verdict import Query
from synapse_hub.guard.claims.checking import overrides
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall


class Action(StrEnum):
    """How a change comes about. The values are stored in the journal."""

    COMMIT = "commit"
    MERGE = "merge"
    REF = "ref"
    PUSH = "push"
    EDIT = "edit"


class ProposedChange(NamedTuple):
    """A commit, merge, move of a branch or push that Git is about to make.

    Attributes:
        changed: the changed paths, spelled as in Git.
        overriding: the author has given a reason to override a refusal.
        only_warns: a conflict with a claim gives a warning, and does not stop the change.
        as_picked: the files that a cherry-pick or rebase takes unchanged from the picked commit, and the lockable ones
            that nobody has changed anew.
    """

    author: Author
    here: Checkout
    policy: Policy
    action: Action
    changed: ChangedPaths
    overriding: bool = False
    only_warns: bool = False
    as_picked: frozenset[str] = frozenset()

    @property
    def edited(self) -> list[str]:
        """The changed paths, except those that are taken unchanged from a merged or picked commit."""
        return [path for path in self.changed.shared if path not in self.as_picked]

    def questions(self) -> list[tuple[Query, list[str]]]:
        """List the queries that check this change against the claims, each with its paths.

        A plain commit needs only one query. A merge, cherry-pick or rebase needs separate ones. The claims in this
        checkout count for all changed paths. Project-wide claims do not count for a file that is taken unchanged from
        the merged or picked commit.
        """
        agent, session = self.author.name, self.author.session
        # A push needs no claim of its own: the commit was checked, and may have ended the claim.
        unclaimed = "allow" if self.action is Action.PUSH else self.policy.unclaimed
        tree, namespace = self.here.tree(), self.here.namespace(create=unclaimed != "allow")
        paths, action = in_tree(self.changed.paths, self.here), self.action.value
        if self.changed.paths == self.edited:
            return [(Query(agent, namespace, tree, action, unclaimed, session), paths)]
        shared = in_tree(self.edited, self.here)
        # The first query is about the claims in this checkout, and the second about the project-wide claims.
        questions = [
            (Query(agent, "", tree, action, session=session), paths),
            (Query(agent, namespace, "", action, session=session), shared),
        ]
        if unclaimed != "allow":
            # The policy wants changed files to be claimed. That does not apply to files that a merge only brings along.
            # For the other files, a claim in this checkout or a project-wide claim is enough.
            questions.append((Query(agent, namespace, tree, action, unclaimed, session), shared))
        with_paths = [(question, its_paths) for question, its_paths in questions if its_paths]
        return [(question, its_paths) for question, its_paths in with_paths if question.namespace or question.worktree]


def of_commit(hook: HookCall, author: Author, here: Checkout, env: Mapping[str, str]) -> ProposedChange:
    """Describe the commit or merge that is staged. ``env`` comes from `index_env`. Raises: CheckoutError."""
    heads = operations.merged_heads(here.git_dir)
    changed = changed_paths.staged(env, heads)
    action = Action.MERGE if heads else Action.COMMIT
    overriding = bool(overrides.reason(hook.env))
    as_picked = changed_paths.as_picked(env, here.git_dir)
    return ProposedChange(author, here, guard_settings.of(here), action, changed, overriding, as_picked=as_picked)


def index_env(hook: HookCall, here: Checkout) -> dict[str, str]:
    """Return the environment in which Git reads the index that is being committed."""
    return {"GIT_INDEX_FILE": f"{here.git_dir}/index"} | hook.git_env()
