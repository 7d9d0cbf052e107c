"""Check an update of refs, such as a fast-forward or a forced move of a branch.

Git's ``reference-transaction`` hook does not judge every update by default. That hook slows every fetch, and Git asks
it too late for some commands: a refused ``reset --hard`` has already destroyed the edits, and a refused ``branch -M``
deletes the branch.
"""

import os

from synapse_git.repo import checkout, git, guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths
from synapse_hub.guard.claims.checking import overrides
from synapse_hub.guard.claims.checking.guard_log import GuardLog
from synapse_hub.guard.claims.checking.proposed_change import Action, ProposedChange
from synapse_hub.guard.claims.lifetime.after_commit import AfterCommit
from synapse_hub.guard.git_hooks import running_command
from synapse_hub.guard.git_hooks.change_checks import ChangeChecks
from synapse_hub.guard.guard import Guard
from synapse_hub.guard.rules import enforcement
from synapse_hub.guard.rules.branches import ref_lookups
from synapse_hub.guard.rules.model.facts import Finding
from synapse_hub.guard.sessions import authors
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.shell.git.git_words import GitWords, invocation
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.effects import MovesBranch, MovesHead, Step


class RefCheck:
    """The handler for Git's ``reference-transaction`` and ``update`` hooks."""

    def __init__(self, guard: Guard, checks: ChangeChecks, after_commit: AfterCommit, guard_log: GuardLog) -> None:
        self._guard = guard
        self._checks = checks
        self._after_commit = after_commit
        self._log = guard_log

    def check(self, call: HookCall) -> list[str]:
        """Check a ref update, and return the remarks for its author. Raises: Denied.

        This is the only check for Git's plumbing commands, because they run no other hook.
        """
        here = self._guard.checkouts.of_git_hook(call)
        lines = call.lines
        if call.name == "update":
            ref, old, new = call.arguments
            lines = f"{old} {new} {ref}"
        elif _renames_or_copies(running_command.step(call)):
            # When `git branch` renames or copies a branch, it has already deleted the source or moved its reflog by
            # now. A refusal would not undo that.
            return []
        elif not overrides.reason(call.env):
            self._check_branches(call, here)
        remarks: list[str] = []
        # For each checkout whose branch moves, check the files that the move would change there.
        for update in changed_paths.moved_checkouts(here, lines):
            moved_checkout = here
            if not os.path.samefile(update.git_dir, here.git_dir):
                moved_checkout = self._guard.checkouts.opened(checkout.beside(here, update.git_dir, call.git_env()))
            # The HEAD of a bare repository names a branch too, but a push to that branch changes nobody's files.
            if moved_checkout.root == moved_checkout.common_dir:
                continue
            author = authors.of_git_hook(call, here, self._guard.sessions.env)
            # A checkout that has neither a worktree id nor a project name has no claims to check against.
            if not moved_checkout.tree() and not moved_checkout.namespace():
                continue
            changed = changed_paths.brought_in(call.git_env(), here, update.ref, update.old, update.new)
            if changed.paths:
                policy, overriding = guard_settings.of(moved_checkout), bool(overrides.reason(call.env))
                as_picked = changed_paths.as_picked(call.git_env(), moved_checkout.git_dir, update.new)
                change = ProposedChange(
                    author, moved_checkout, policy, Action.REF, changed, overriding, as_picked=as_picked
                )
                with self._log.refusals(author.name, moved_checkout, Action.REF):
                    remarks += self._checks.enforce(call, self._checks.inspect_move(call, change, update.new))
        return remarks

    def _check_branches(self, call: HookCall, here: Checkout) -> None:
        """Apply the rules to an agent's deletion or forced move of a branch, however the command was started.

        This reads the command line of the running Git process. The ref update alone is ambiguous, because packing refs
        and renaming a branch look like deletions too.

        Raises: Denied.
        """
        step = running_command.step(call)
        if any(isinstance(effect, MovesHead) for effect in step.effects):
            # It is too late to refuse `git checkout -B`, which has already written the files. Any commits that it drops
            # are reported after the agent's tool call.
            return
        forced = [effect for effect in step.effects if isinstance(effect, MovesBranch)]
        author = authors.of_git_hook(call, here, self._guard.sessions.env) if forced else None
        if not author or not self._guard.sessions.has_tool_hooks(author):
            return
        # Record the latest commits first, so that their makers are known.
        self._after_commit.check_head(here)
        ctx = self._guard.context(author, here)
        ctx.current = step
        updated = {line.split(" ", 2)[-1] for line in git.lines(call.lines)}
        moves = (move for move in forced if f"refs/heads/{move.branch}" in updated)
        facts = [*ref_lookups.branch_moved(ctx, here, move) for move in moves]
        with self._log.refusals(author.name, here, Action.REF):
            enforcement.enforce(self._guard, author.name, [Finding(step.name, fact) for fact in facts])


def _renames_or_copies(step: Step) -> bool:
    if step.name != "git branch":
        return False
    words = GitWords(invocation(ShellCommand(list(step.words), step.directory)), ())
    return words.has("m", "M", "move", "c", "C", "copy")
