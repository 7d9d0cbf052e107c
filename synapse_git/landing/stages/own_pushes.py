"""Decide whether ``land --rebase`` may rewrite pushed commits, and build the forced push that must follow.

The rebase may rewrite commits that belong to the branch alone, as in a pull request that nobody else has pushed to or
built on.

The decision relies on the last fetch. That is safe because the push uses ``--force-with-lease``, and so fails if the
remote branch has moved since.
"""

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
    """The error when pushed commits may not be rewritten. Its message names one commit, and gives the reason."""


class ForcedPush(NamedTuple):
    """A push that replaces the remote branch ``target``, provided that it is still at the commit ``tip``."""

    target: RemoteBranch
    tip: str

    def arguments(self, source: str) -> str:
        """Return the shell-quoted arguments of the Git command that pushes the branch or commit ``source``."""
        name = self.target.name
        words = [f"--force-with-lease={name}:{self.tip}", self.target.remote, f"{source}:{name}"]
        return " ".join(["push", *map(texts.shell, words)])


def forced_push(here: Checkout, branch: Branch, pushed: Sequence[str], caller: Applicant) -> ForcedPush:
    """Return the push that replaces the ``pushed`` commits. Raises: NotOwn, CheckoutError."""
    containing = ref_lists.tips(here.root, FETCHED, containing=pushed)
    # `origin/HEAD` is only an alias of another branch. Ignore it, unless no other ref has the commits.
    remote_tips = {ref: tip for ref, tip in containing.items() if not ref.endswith("/HEAD")} or containing
    ref, tip = next(iter(remote_tips.items()))
    target = remotes.parse(here.common_dir, ref)
    if target is None or len(remote_tips) > 1 or not _is_own_remote_branch(here, branch, target):
        why = "others may build on that"
    elif not ancestry.contains(here.common_dir, branch.commit, tip):
        why = f"that has commits which {branch.shown} lacks"
    else:
        why = _why_not_own(here, branch, pushed, caller)
        if not why:
            return ForcedPush(target, tip)
    names = texts.few([repo_paths.show(ref.removeprefix(FETCHED)) for ref in remote_tips])
    raise NotOwn(f"that would rewrite {pushed[0][:10]}, which is pushed to {names}, and {why}")


def _is_own_remote_branch(here: Checkout, branch: Branch, target: RemoteBranch) -> bool:
    """Return true if ``target`` is the remote copy of ``branch``, and is not long-lived.

    Either it has the same name, or ``branch`` was pushed there and no other local branch has that name.
    """
    # A "permanent" branch has a name that teams usually keep, such as `dev` or `qa`.
    if mainlines.read(here.common_dir).is_long_lived(target.name) or mainlines.is_permanent(target.name):
        return False
    if target.name == branch.name:
        return True
    belongs_to_another = bool(branches.tip(here.common_dir, target.name))
    return not belongs_to_another and target in own_commits.pushed_to(here.common_dir, branch)


def _why_not_own(here: Checkout, branch: Branch, pushed: Sequence[str], caller: Applicant) -> str:
    """Return a reason not to rewrite the ``pushed`` commits, or '' if there is none.

    All agents commit under the same email address. So the reflog and the edit history must show who made a commit.
    """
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
