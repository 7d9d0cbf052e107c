"""Refuse ``gh pr merge NUMBER --delete-branch`` if it may remove a worktree that somebody needs.

That command also removes the worktree in which the pull request's branch is checked out. Only the forge (such as
GitHub) knows which branch a number stands for, so the agent is asked to name the branch instead. A merge that names its
branch is checked in the same way as ``git worktree remove``.
"""

from collections.abc import Sequence

from synapse_git.agents.rights import Permission
from synapse_git.base import texts
from synapse_git.repo import git, mainlines
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.checks.unnamed_worktrees import verdict_on_removal
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.rules.commands import forge_effects
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.wording.explanations import KEEP_THE_BRANCH
from synapse_hub.shell.git import forge_commands
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.effects import UNKNOWN_REVISION, EndsPullRequest, Removes


def check(ctx: CheckContext, commands: Sequence[ShellCommand]) -> None:
    """Refuse a merge by number that may remove a worktree which is still needed. Raises: Denied, CheckoutError."""
    for command in commands:
        step = forge_commands.forge_step(command)
        if not step or EndsPullRequest(UNKNOWN_REVISION, removes_worktree=True) not in step.effects:
            continue
        # `made_from` is set if the command runs in a worktree that `synapse-git new` has yet to create.
        here = ctx.checkout(step.directory) if step.directory and not command.made_from else ctx.home
        if here:
            _check_worktrees(ctx, here, command)


def _check_worktrees(ctx: CheckContext, here: Checkout, command: ShellCommand) -> None:
    main_branches = mainlines.read(here.common_dir)
    effects = [*step.effects for step in ctx.steps]
    # If the command line also removes a worktree by name, that removal has been checked already.
    already_checked = {*effect.paths for effect in effects if isinstance(effect, Removes)}
    for branch, root in forge_effects.other_worktrees(here.git_dir).items():
        if root in already_checked or not forge_effects.may_have_pull_request(main_branches, ctx.refs(here), branch):
            continue
        if _would_be_stopped(ctx, root):
            raise Denied(_explain(command, branch, root))


def _would_be_stopped(ctx: CheckContext, root: str) -> bool:
    """Return true if the guard would refuse ``git worktree remove`` for ``root``, or would ask the user first."""
    verdict = verdict_on_removal(ctx, root)
    if verdict is Permission.ASK:
        # Git itself refuses to remove a worktree with uncommitted changes, so there is no need to ask about one.
        return not git.output(root, "status", "--porcelain", "--ignore-submodules")
    return verdict is not Permission.ALLOW


def _explain(command: ShellCommand, branch: str, root: str) -> Explanation:
    reason = (
        f"{forge_commands.DELETING_MERGE} also removes the worktree of the pull request's branch, which this command "
        f"does not name. That may be {texts.safe(branch)}, and somebody else still uses its worktree "
        f"{texts.shell(root)}."
    )
    words = forge_commands.with_selector(command, "BRANCH")
    named_form = " ".join("…" if word is None else texts.shell(word) for word in words)
    advice = f"Name the branch instead (`gh pr list` shows it):  {named_form}"
    return Explanation(reason, (advice, KEEP_THE_BRANCH))
