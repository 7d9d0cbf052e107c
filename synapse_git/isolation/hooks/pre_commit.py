"""Run the pre-commit hook in a private copy of the checkout, and apply its fixes to the checkout and commit.

If the hook ran in the shared checkout, a hook manager would hide the other agents' uncommitted lines while it runs.
Some managers then put those lines back in the wrong place.
"""

import os
import re
import subprocess
from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager, ExitStack

from synapse_git.base.errors import CheckoutError
from synapse_git.base.interruptions import forwarded
from synapse_git.base.path_lists import few
from synapse_git.changes.commit.committing import HookResult, StagedCommit
from synapse_git.isolation.alone import places
from synapse_git.isolation.alone.launch import Launch
from synapse_git.isolation.files.progress import Progress
from synapse_git.isolation.hooks import hook_copy, write_back
from synapse_git.isolation.hooks.hook_copy import Fix, HookCopy
from synapse_git.isolation.hooks.write_back import MergedFix
from synapse_git.repo import git, project_hooks
from synapse_git.repo.checkout import Checkout

_STANDARD_ERROR = 2
_LATER_HOOKS = ("prepare-commit-msg", "commit-msg", "post-commit")
_IDENTITY = re.compile(r"(.*) <(.*)> (.*)")


def run(
    here: Checkout, commit: StagedCommit, progress: AbstractContextManager[Progress], say: Callable[[str], None]
) -> HookResult | None:
    """Run the hook and return its result, which is final. Return None if no private copy can be made.

    ``say`` shows a note to the user. Call this only from the main thread. Raises: CheckoutError.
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
    # Tell the caller if a hook that Git still has to run in the checkout will stash unstaged changes.
    return result._replace(later_hooks_stash=any(project_hooks.always_stashes(here, name) for name in _LATER_HOOKS))


def _run_in(copy: HookCopy, commit: StagedCommit, say: Callable[[str], None], *, may_repeat: bool = True) -> HookResult:
    """Run the hook in the copy and apply its fixes. With ``may_repeat``, a failed hook may be run once more."""
    status = _execute(copy.command, _variables_from_git(commit))
    all_staged = copy.staged_entries()
    staged = {path: entry for path, entry in all_staged.items() if copy.may_commit(path)}
    fixes = copy.fixes(staged)
    if cleared := [fix.path for fix in fixes if _is_cleared(fix, status)]:
        return HookResult(status or 1, cleared=cleared, left_out=copy.left_out())
    # A failing hook may create a file, such as a report. If it has changed no existing file, it has fixed nothing.
    if status and not any(fix.before for fix in fixes):
        return HookResult(status, left_out=copy.left_out())
    merged = write_back.apply(commit, fixes, staged)
    if status:
        written = [fix.path for fix in merged if fix.is_written]
        fixed_in_commit = {part.file.path for part in commit.parts}.intersection(fix.path for fix in fixes)
        if written or not fixed_in_commit or not may_repeat:
            return HookResult(status, written, left_out=copy.left_out())
        # The hook has fixed files of this commit and failed, but none of the fixes could be written to the checkout. If
        # the user repeated the commit, it would fail in the same way. So stage the fixes in the copy and run the hook
        # again.
        say("the pre-commit hook runs again, with its fixes staged")
        # `unstaged` has the files that differed from the commit before the hook ran, which the hook may not commit.
        copy.stage(fixed_in_commit - copy.unstaged)
        return _run_in(copy, commit, say, may_repeat=False)
    _mention_omissions(merged, all_staged.keys() - staged.keys(), say)
    copy.stage_in_commit(staged)
    copy.git_dir_files.copy_back()
    return HookResult(0, sorted(staged))


def _is_cleared(fix: Fix, status: int) -> bool:
    """Return true if the hook has emptied the file, or has deleted it and failed.

    That is damage and not a fix: a generator clears its output first, and may then fail. An emptied file counts even if
    the hook succeeds, because a script may continue after the generator's failure.
    """
    return fix.empties_file or bool(status and not fix.after)


def _mention_omissions(merged: Sequence[MergedFix], dropped: Collection[str], say: Callable[[str], None]) -> None:
    if incomplete := [fix.path for fix in merged if not fix.is_complete]:
        say(f"the checkout lacks some of the hook's fixes, which overlap others' changes in {few(incomplete)}")
    if dropped:
        say(f"what the hook has staged of {few(sorted(dropped))} stays out of the commit")


def _variables_from_git(commit: StagedCommit) -> dict[str, str]:
    """Return the environment variables that `git commit` sets for its hooks."""
    variables = {"GIT_INDEX_FILE": ".git/index", "GIT_PREFIX": "", "GIT_EDITOR": ":"}
    printed = git.run(["-C", commit.work.tree.root, "var", "GIT_AUTHOR_IDENT"], commit.env)
    if author := _IDENTITY.match(os.fsdecode(printed)):
        name, email, date = author.groups()
        variables |= {"GIT_AUTHOR_NAME": name, "GIT_AUTHOR_EMAIL": email, "GIT_AUTHOR_DATE": f"@{date}"}
    return variables


def _execute(command: Launch, variables: dict[str, str]) -> int:
    """Run the hook and return its exit status.

    Raises:
        OSError: if the hook cannot be started.
        KeyboardInterrupt: after a signal, even if the hook has caught that signal.
    """
    env = command.env | variables
    with forwarded() as signals:
        child = subprocess.Popen(
            command.words, cwd=command.directory, env=env, stdin=subprocess.DEVNULL, stdout=_STANDARD_ERROR
        )
        status = signals.wait_for(child)
    if signals.caught:
        raise KeyboardInterrupt
    return abs(status)
