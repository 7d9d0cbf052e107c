"""Check whether a landing's tests may have failed because the installed dependencies are out of date.

Say main has changed package-lock.json. The tests then run with the new lock file, but the worktree's node_modules was
installed from the old one.
"""

from synapse_git.base import path_lists, texts
from synapse_git.isolation.environment import ignored_files, lock_files
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.stages import combine
from synapse_git.repo import ancestry, git, reflogs, settings, temporary_worktrees


def advice(invocation: LandContext, branch: Branch, main: Branch) -> str:
    """Return advice that names the changed lock files, and the command that installs their packages.

    Return '' if no lock file has changed. Raises: CheckoutError.
    """
    here = invocation.checkout
    fork = ancestry.merge_base(here.common_dir, branch.commit, main.commit)
    if not fork:
        raise git.GitFailed(f"{branch.shown} has no history in common with {main.shown}")
    # Find the lock files that main has changed since the fork, and that the branch has in another version.
    locks = _changed_locks(invocation, fork, main.commit) & _changed_locks(invocation, branch.commit, main.commit)
    locks |= _not_installed(invocation, branch)
    if not locks:
        return ""
    names = path_lists.few(sorted(locks))
    why = f"{names} has changed, so the dependencies may be out of date"
    install = " && ".join(lock_files.install_command(branch.root, lock) for lock in sorted(locks))
    if temporary_worktrees.is_at(branch.root):
        return f"{why}. Begin {settings.LAND_TEST.key} with their install: {install}"
    # The failed landing has reset the branch, so the worktree has its old lock file again. The branch must be updated
    # from main before the install.
    if fork != main.commit:
        install = f"{_update_command(invocation, branch, main)} && {install}"
    return f"{why}. Install them on top of {main.shown}, then land again: cd {texts.shell(branch.root)} && {install}"


def _update_command(invocation: LandContext, branch: Branch, main: Branch) -> str:
    """Return the command that brings main into the branch. It is to be run in the branch's worktree."""
    there = invocation.checkout_at(branch.root)
    if branches.divergence(there, branch, main).has_merges:
        return f"git merge {texts.shell_operand(main.name)}"
    return combine.rebase_command(there, branch, main)


def _not_installed(invocation: LandContext, branch: Branch) -> set[str]:
    """Return the lock files that have changed on the branch, as by an earlier rebase, with no install since."""
    log = reflogs.of(invocation.checkout.common_dir, branch.ref)
    changed = _changed_locks(invocation, log[-1].commit, branch.commit) if log else set()
    if not changed:
        return set()
    environment = ignored_files.environment(branch.root, invocation.caller.env)
    return changed.intersection(lock_files.newer_than_installed(branch.root, environment))


def _changed_locks(invocation: LandContext, old: str, new: str) -> set[str]:
    changed = branches.changes(invocation.checkout, "--diff-filter=AM", old, new)
    return set(filter(lock_files.needs_install, changed))
