"""Check a ``git config`` command that changes ``core.hooksPath``.

That setting decides which Git hooks run. After the change, the guard's hooks must still run, and the project's hooks
should. A checkout that is added to ``with_new_hooks_path`` gets the guard's hooks reinstalled by `DisplacedHooks`.
"""

import filecmp
import os
from collections.abc import Iterator
from dataclasses import replace

from synapse_git.agents.consent import ApprovalItem
from synapse_git.base import layout, repo_paths, texts
from synapse_git.repo import project_hooks
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import Fact, Question, Setting
from synapse_hub.shell.model.effects import Configures

_SCOPES = ("system", "global", "local", "worktree")


def changed(ctx: CheckContext, here: Checkout, effect: Configures) -> Iterator[Fact]:
    """Yield the facts about a ``git config`` that sets or unsets ``core.hooksPath``.

    A `Setting` leads to a refusal. A `Question` means that the user is asked.
    """
    values = {entry.scope: entry.value for entry in project_hooks.settings(here)}
    # `effect.file` is the scope that the command writes. A value of None is either unset or unknown.
    is_known = effect.file in _SCOPES and (effect.unsets or effect.value is not None)
    if is_known and values.get(effect.file) == effect.value:
        # The command changes nothing in this scope. But pre-commit advises unsetting the key as long as any value is
        # set, and the guard's value may be all that remains after the project's was removed.
        if effect.unsets and project_hooks.has_only_guards_setting(here):
            ctx.checkouts.with_new_hooks_path.append(here)
        return
    if effect.file == "local" and project_hooks.is_guards_value(here, effect.value or ""):
        # Setting the guard's value here overwrites the project's value. `DisplacedHooks` restores the project's value
        # later. For any further step of this call, it is as if the key were unset.
        if not any(step.effects for step in ctx.later_steps()):
            ctx.checkouts.with_new_hooks_path.append(here)
            return
        effect = replace(effect, value=None, unsets=True)
    if not is_known or not _keeps_guard(ctx, here, effect):
        yield Setting(effect)
        return
    ctx.checkouts.with_new_hooks_path.append(here)
    values.pop(effect.file, None)
    if effect.value is not None:
        values[effect.file] = effect.value
    effective_value = next((values[scope] for scope in reversed(_SCOPES) if scope in values), None)
    if stopped := _stopped_hooks(here, project_hooks.directory(here, effective_value)):
        shown = ", ".join(texts.safe(path.removeprefix(f"{here.root}/")) for path in stopped)
        question = f"git config would change core.hooksPath, so these hooks of the project would stop running: {shown}."
        yield Question(ApprovalItem(question, root=here.root, ids=tuple(f"hook {path}" for path in stopped)))


def removes_guards_include(ctx: CheckContext, here: Checkout, effect: Configures) -> bool:
    """Return true if a ``git config`` removes all includes, while one of them points Git to the guard's hooks."""
    if effect.key not in ("include", "include.path") or not effect.unsets or effect.file != "local":
        return False
    selects_by_value = any(str(word).startswith("--value") for word in ctx.current.words)
    if selects_by_value or not ctx.current.words or str(ctx.current.words[-1]).lower() != effect.key:
        return False
    return layout.includes_stand_ins(here.common_dir) or here in ctx.checkouts.with_new_hooks_path


def _keeps_guard(ctx: CheckContext, here: Checkout, effect: Configures) -> bool:
    """Return true if `DisplacedHooks` can keep the guard's hooks running after this change.

    A new value must name something that looks like a directory of hooks.
    """
    if effect.file not in ("local", "worktree"):  # a wider scope would affect the guard in other repositories
        return False
    if effect.value is None:
        return True
    # A value set for one worktree overrides the guard's until the call has ended, so no other step may follow.
    if effect.file == "worktree" and ctx.current is not ctx.steps[-1]:
        return False
    folder = project_hooks.directory(here, effect.value)
    if project_hooks.in_directory(folder) or folder == project_hooks.directory(here, None):
        return bool(effect.value)
    root = os.path.realpath(here.root)
    may_be_made_first = bool(ctx.earlier) and not os.path.lexists(folder)
    is_in_project = folder != root and repo_paths.covers(root, folder)
    return is_in_project and (os.path.isdir(folder) or may_be_made_first)


def _stopped_hooks(here: Checkout, folder: str) -> list[str]:
    """Return the hook scripts that run now, and of which the new hooks directory ``folder`` has no copy."""
    new_hooks = project_hooks.in_directory(folder)
    stopped = []
    for name, script in sorted(project_hooks.active(here).items()):
        if name not in new_hooks or not filecmp.cmp(script, new_hooks[name], shallow=False):
            stopped.append(script)
    return stopped
