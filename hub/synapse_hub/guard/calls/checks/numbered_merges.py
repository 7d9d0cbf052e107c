"""Refuse ``gh pr merge NUMBER --delete-branch`` if it may remove a worktree that somebody needs.

gh removes the worktree that has the pull request's branch. Only the forge knows which branch a number stands for, so
the agent is asked to name it. That form is then judged as ``git worktree remove`` is.
"""

from __future__ import annotations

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
    """Refuse such a merge among ``commands``. Raises: Denied, CheckoutError."""
    for command in commands:
        step = forge_commands.forge_step(command)
        if not step or EndsPullRequest(UNKNOWN_REVISION, removes_worktree=True) not in step.effects:
            continue
        here = ctx.checkout(step.directory) if step.directory and not command.made_from else ctx.home
        if here:
            _check_worktrees(ctx, here, command)


def _check_worktrees(ctx: CheckContext, here: Checkout, command: ShellCommand) -> None:
    lines = mainlines.read(here.common_dir)
    effects = [effect for step in ctx.steps for effect in step.effects]
    # A worktree that the line removes by its name has been judged already.
    judged = {path for effect in effects if isinstance(effect, Removes) for path in effect.paths}
    for branch, root in forge_effects.other_worktrees(here.git_dir).items():
        if root in judged or not forge_effects.may_have_pull_request(lines, ctx.refs(here), branch):
            continue
        if _would_be_stopped(ctx, root):
            raise Denied(_explain(command, branch, root))


def _would_be_stopped(ctx: CheckContext, root: str) -> bool:
    """Would ``git worktree remove`` be stopped? Nobody is asked about a dirty worktree, which Git refuses to remove."""
    verdict = verdict_on_removal(ctx, root)
    if verdict is Permission.ASK:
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
    way = f"Name the branch instead (`gh pr list` shows it):  {named_form}"
    return Explanation(reason, (way, KEEP_THE_BRANCH))
