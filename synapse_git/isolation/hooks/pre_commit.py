"""Run the pre-commit hook of a partial commit in the private copy, and take over its fixes.

In the checkout, hook managers would hide the other writers' lines meanwhile. Some put them back in the wrong place.
"""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, ExitStack

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.base.interruptions import forwarded
from synapse_git.changes.commit.committing import HookResult, StagedCommit
from synapse_git.isolation.alone import places
from synapse_git.isolation.alone.launch import Launch
from synapse_git.isolation.files.progress import Progress
from synapse_git.isolation.hooks import hook_copy, write_back
from synapse_git.isolation.hooks.hook_copy import HookCopy
from synapse_git.repo import git, project_hooks
from synapse_git.repo.checkout import Checkout

_STANDARD_ERROR = 2
_LATER_HOOKS = ("prepare-commit-msg", "commit-msg", "post-commit")
_IDENTITY = re.compile(r"(.*) <(.*)> (.*)")


def run(
    here: Checkout, commit: StagedCommit, progress: AbstractContextManager[Progress], say: Callable[[str], None]
) -> HookResult | None:
    """Run the hook. None if it still has to run in the checkout. ``say`` shows a note.

    Only for the main thread. Raises: CheckoutError.
    """
    with ExitStack() as stack:
        stack.callback(places.remove_old, commit.env)
        try:
            with progress as show:
                copy = stack.enter_context(hook_copy.prepared(here, commit, show))
        except (CheckoutError, OSError) as error:
            say(f"the pre-commit hook runs in the checkout, since a private copy does not work: {error}")
            return None
        try:
            result = _run_in(copy, commit, say)
        except OSError as error:
            detail = f"the private copy for the pre-commit hook cannot be used: {error}"
            raise CheckoutError(f"{detail}. Nothing was committed. Try again") from error
    return result and result._replace(later_hooks_stash=_do_later_hooks_stash(here))


def _run_in(
    copy: HookCopy, commit: StagedCommit, say: Callable[[str], None], *, may_repeat: bool = True
) -> HookResult | None:
    status = _execute(copy.command, _variables_from_git(commit))
    staged = copy.staged_entries()
    fixes = copy.fixes(staged)
    # A hook that fails for lack of build output may still write a report, which is no fix.
    fixed_parts = {part.file.path for part in commit.parts}.intersection(fix.path for fix in fixes)
    # A generator clears its output first, and a script may go on after its failure.
    if cleared := [fix.path for fix in fixes if fix.empties_file or (status and not fix.after)]:
        say(f"the pre-commit hook has emptied or deleted {_listed(cleared)} in a private copy, so it runs again here")
        return None
    if status and not (fixed_parts and may_repeat):
        say("the pre-commit hook has failed in a private copy. It may need build output, so it runs again here")
        return None
    merged = write_back.apply(commit, fixes, staged)
    if status:
        if written := [fix.path for fix in merged if fix.is_written]:
            return HookResult(status, written)
        # The checkout cannot take these fixes, so each repeat of the command would fail in the same way.
        say("the pre-commit hook runs again, with its fixes staged")
        copy.stage(fixed_parts - copy.unstaged)
        return _run_in(copy, commit, say, may_repeat=False)
    if incomplete := [fix.path for fix in merged if not fix.is_complete]:
        say(f"the checkout lacks some of the hook's fixes, which overlap others' changes in {_listed(incomplete)}")
    copy.stage_in_commit(staged)
    # The hook's own files may have had others' lines in the copy, so the usual checks stay on for those.
    return HookResult(0, sorted(staged.keys() - copy.unstaged))


def _do_later_hooks_stash(here: Checkout) -> bool:
    return any(project_hooks.always_stashes(project_hooks.script_for(here, name)) for name in _LATER_HOOKS)


def _variables_from_git(commit: StagedCommit) -> dict[str, str]:
    """What `git commit` sets for its hooks."""
    variables = {"GIT_INDEX_FILE": ".git/index", "GIT_PREFIX": "", "GIT_EDITOR": ":"}
    printed = git.run(["-C", commit.work.tree.root, "var", "GIT_AUTHOR_IDENT"], commit.env)
    if author := _IDENTITY.match(os.fsdecode(printed)):
        name, email, date = author.groups()
        variables |= {"GIT_AUTHOR_NAME": name, "GIT_AUTHOR_EMAIL": email, "GIT_AUTHOR_DATE": f"@{date}"}
    return variables


def _execute(command: Launch, variables: dict[str, str]) -> int:
    """Return the hook's exit status. Raises: OSError; KeyboardInterrupt, also if the hook has caught the signal."""
    env = command.env | variables
    with forwarded() as signals:
        child = subprocess.Popen(
            command.words, cwd=command.directory, env=env, stdin=subprocess.DEVNULL, stdout=_STANDARD_ERROR
        )
        status = signals.wait_for(child)
    if signals.caught:
        raise KeyboardInterrupt
    return abs(status)


def _listed(paths: Sequence[str]) -> str:
    return texts.few([*map(repo_paths.show, paths)])
