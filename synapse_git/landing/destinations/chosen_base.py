"""Remember which branch (the "base") a branch's pull request goes into.

The base is stored in the branch's section of Git's configuration. Git renames and deletes that section together with
the branch.
"""

from synapse_git.landing.model import results
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.steps import Steps
from synapse_git.repo import bases, mainlines, reflogs, remotes
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.remotes import RemoteBranch


def read(here: Checkout, branch: Branch) -> RemoteBranch | None:
    """Return the remembered base of the branch, or None. Raises: CheckoutError."""
    name = remotes.setting(here.common_dir, _key(branch.name)) or _base_of_last_landing(here, branch)
    return remotes.parse(here.common_dir, name) if name else None


def write(here: Checkout, steps: Steps, branch: str, base: RemoteBranch | None) -> None:
    """Store ``base`` for the branch, or delete the stored base if ``base`` is None."""
    script = 'git config "$key" "$base"' if base else 'git config --unset "$key"'
    steps.run(here.common_dir, script, key=_key(branch), base=base.short if base else "")


def _key(branch: str) -> str:
    return f"branch.{branch}.{bases.REMEMBERED_KEY}"


def _base_of_last_landing(here: Checkout, branch: Branch) -> str:
    """Return the base that was explicitly chosen for the branch's last ``land --pr``, or '' if that was main.

    The result is also '' if no base was chosen, or if the branch's reflog does not have the commit that was landed.

    This is the fallback if the configuration has no base. That happens for a detached worktree, and in a sandbox that
    protects the configuration.
    """
    for result in reversed(results.read(here.common_dir)):
        if result.branch == branch.name and result.by_pr and result.into:
            # For a pull request, `into` is a remote branch such as `origin/main`.
            if result.is_inferred or result.into.partition("/")[2] in mainlines.MAIN_NAMES:
                return ""
            earlier_tips = reflogs.commits(here.common_dir, branch.ref)
            return result.into if result.tip in earlier_tips else ""
    return ""
