"""Decide whether ``land --rebase`` may rewrite pushed commits, and spell the forced push that must follow.

It may if they are the branch's own, as in a pull request that nobody else has pushed to or built on.
Everything here goes by the last fetch. So does the push, which fails if the remote branch has moved since.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.history.storage import makers
from synapse_git.landing.model import branches, own_commits
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.stages import permission
from synapse_git.landing.stages.permission import Applicant
from synapse_git.repo import ancestry, commit_lists, mainlines, ref_lists, remotes
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.remotes import RemoteBranch


class NotOwn(Exception):
    """The commits may not be rewritten. The text names one of them, and says why."""


class ForcedPush(NamedTuple):
    """The push that replaces the remote branch ``target``, as long as that is still at the commit ``tip``."""

    target: RemoteBranch
    tip: str

    def arguments(self, source: str) -> str:
        """Spell the arguments of the Git command that pushes the branch or commit ``source``."""
        name = self.target.name
        words = [f"--force-with-lease={name}:{self.tip}", self.target.remote, f"{source}:{name}"]
        return " ".join(["push", *map(texts.shell, words)])


def forced_push(here: Checkout, branch: Branch, pushed: Sequence[str], caller: Applicant) -> ForcedPush:
    """Return the push that replaces the ``pushed`` commits. Raises: NotOwn, CheckoutError."""
    found = ref_lists.tips(here.root, FETCHED, containing=pushed)
    holders = {ref: tip for ref, tip in found.items() if not ref.endswith("/HEAD")} or found
    ref, tip = next(iter(holders.items()))
    target = remotes.parse(here.common_dir, ref)
    if target is None or len(holders) > 1 or not _is_own_remote_branch(here, branch, target):
        why = "others may build on that"
    elif not ancestry.contains(here.common_dir, branch.commit, tip):
        why = f"that has commits which {branch.shown} lacks"
    elif not (why := _why_not_own(here, branch, pushed, caller)):
        return ForcedPush(target, tip)
    names = texts.few([repo_paths.show(ref.removeprefix(FETCHED)) for ref in holders])
    raise NotOwn(f"that would rewrite {pushed[0][:10]}, which is pushed to {names}, and {why}")


def _is_own_remote_branch(here: Checkout, branch: Branch, target: RemoteBranch) -> bool:
    """Has it the name of the short-lived ``branch``, or was ``branch`` pushed there under another name?"""
    if mainlines.read(here.common_dir).is_long_lived(target.name) or mainlines.is_permanent(target.name):
        return False
    if target.name == branch.name:
        return True
    belongs_to_another = bool(branches.tip(here.common_dir, target.name))
    return not belongs_to_another and target in own_commits.pushed_to(here.common_dir, branch)


def _why_not_own(here: Checkout, branch: Branch, pushed: Sequence[str], caller: Applicant) -> str:
    """Find a reason against rewriting these commits; '' if there is none. All agents commit under one address."""
    for commit in set(pushed) - own_commits.made_on(here.common_dir, branch):
        if not (caller.history and makers.of(caller.history, "commit", commit)):
            return f"{commit[:10]} is not known to have been made in this clone"
    if authors := permission.other_authors(caller, pushed):
        return f"it has commits of {texts.few([*map(texts.safe, authors)])}"
    if not commit_lists.is_empty(here.root, *pushed, ancestors=False, merges="only"):
        return "a rebase would drop what was resolved in its merges"
    if ref_lists.tips(here.root, "refs/tags", containing=pushed):
        return "it is tagged"
    return ""
