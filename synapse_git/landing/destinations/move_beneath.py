"""Move a checked-out branch to a new commit, and keep the uncommitted changes in its checkout.

Git refuses a fast-forward that would change an edited file. This module merges the new commit's changes into such a
file instead. Nothing is stashed: each edited file is replaced by its merged content in one step.

The branch itself moves last. Until then, `half_moves` can undo everything, using the journal that is written first.
Importing this module loads pygit2.
"""

import time
from collections.abc import Collection, Sequence
from contextlib import ExitStack, suppress

from synapse_git.base import repo_paths, texts, watchdog
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.history.recording.checkout.working_tree import WorkingTree, opened_tree
from synapse_git.history.storage import landing_journal, replacing
from synapse_git.history.storage.landing_journal import Journal
from synapse_git.history.storage.replacing import NewFile, Replacer
from synapse_git.landing.destinations import half_moves, head_update
from synapse_git.landing.model import uncommitted_files
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.model.steps import Steps
from synapse_git.landing.stages import work_merges
from synapse_git.landing.stages.work_merges import BeingWritten, Replacement, Unmergeable
from synapse_git.repo import no_hooks, operations

_LOCK_PATIENCE_S = 30.0
_ATTEMPTS = 3
_RETRY_S = 0.2

_WITHOUT_HOOKS = " ".join(no_hooks.OPTIONS)
_CHECK_OUT = f"""
export GIT_INDEX_FILE="$index"
git {_WITHOUT_HOOKS} read-tree -m -u --no-recurse-submodules "$old" "$new"
"""
# Check the signature as `git merge` would. By default a merge requires marginal trust, and `verify-commit` does not.
_VERIFY = """
[ "$(git config --bool merge.verifySignatures)" = true ] || exit 0
git -c gpg.minTrustLevel="$(git config --default marginal gpg.minTrustLevel)" verify-commit "$tip"
"""
# `git hook run` needs Git 2.36.
_AFTER_MOVE = f"""
git {_WITHOUT_HOOKS} update-ref ORIG_HEAD "$old"
hook=$(git rev-parse --path-format=absolute --git-path hooks/post-merge)
if git --list-cmds=builtins | grep -qx hook; then
    git hook run --ignore-missing post-merge -- 0
elif [ -x "$hook" ]; then
    "$hook" 0 </dev/null >&2
fi"""


def move(steps: Steps, main: Branch, new: str, edited: Sequence[str], message: str) -> bool:
    """Move ``main`` and its files to the commit ``new``, or change nothing. Raises: NotLanded.

    Return false if the caller's checks are out of date, because main has moved or more files have been edited.

    Args:
        edited: the files with uncommitted changes that the move affects. The caller has checked them.
        message: the message for the reflog.
    """
    attempt = 1
    while True:
        try:
            return _move_once(steps, main, new, edited, message)
        except (Unmergeable, NotLanded, CheckoutError, OSError) as error:
            leftovers = half_moves.resolve(steps, main.root)
            # Retry only if somebody was writing a file just then, and everything could be undone.
            if leftovers or attempt == _ATTEMPTS or not isinstance(error, BeingWritten):
                failure = _failure(main, error)
                failure.fix = leftovers or failure.fix
                raise failure from None
        attempt += 1
        time.sleep(_RETRY_S)


def check_signature(steps: Steps, main: Branch, tip: str) -> None:
    """Raise NotLanded if ``merge.verifySignatures`` would keep Git from merging the commit ``tip``."""
    done = steps.run(main.root, _VERIFY, tip=tip)
    if not done.ok:
        detail = f"merge.verifySignatures is set, and {tip[:7]} has no trusted signature"
        raise NotLanded(Reason.GIT, detail, "Have it signed with a trusted key, then land again", output=done.errors)


def run_post_merge(steps: Steps, main: Branch) -> list[str]:
    """Set ``ORIG_HEAD`` and run the post-merge hook, as Git does after a merge. Return the end of the hook's output.

    ``main`` is the branch as it was before the move.
    """
    try:
        return steps.run(main.root, _AFTER_MOVE, old=main.commit).errors
    except OSError as error:
        return [f"the post-merge hook could not be started: {error.strerror}"]


def _move_once(steps: Steps, main: Branch, new: str, edited: Sequence[str], message: str) -> bool:
    with ExitStack() as stack:
        tree = stack.enter_context(opened_tree(main.root))
        # If this process is killed, a watchdog process runs `half_moves` to clean up.
        stack.enter_context(watchdog.if_killed(half_moves.__name__, main.root, detached=True))
        update = stack.enter_context(head_update.started(steps, main, new, message))
        stack.enter_context(index.locked(tree, _LOCK_PATIENCE_S))
        if not main.is_checked_out_at(main.commit) or operations.unfinished(tree.git_dir):
            return False
        if landing_journal.unfinished(tree.git_dir):
            raise CheckoutError("an earlier landing was unfinished")
        landing_journal.write_plan(tree.git_dir, new, [*edited])
        update.prepare()
        # `prepare` runs hooks, which may take a long time. So look for edited files only now.
        in_the_way = uncommitted_files.blocking(main.root, tree.between(main.commit, new))
        if not set(edited).issuperset(in_the_way):
            landing_journal.cancel(tree.git_dir)
            return False
        private_index = stack.enter_context(index.private_copy(tree))
        # Keep Git from touching the edited files. Git skips a file whose index entry already matches the new commit.
        private_index.put({path: index.file_at(tree, new, path) for path in in_the_way})
        private_index.refresh()
        replacements = [work_merges.merge(tree, main.commit, new, path) for path in in_the_way]
        merged = tuple(replacement.file for replacement in replacements)
        with landing_journal.changing_files(tree.git_dir):
            landing_journal.begin(tree.git_dir, Journal(main.commit, new, time.time(), merged))
            # Let Git update the other files first. If the disk is full or a filter fails, the edited files are then
            # usually still untouched.
            done = steps.run(main.root, _CHECK_OUT, index=private_index.file, old=main.commit, new=new)
            if not done.ok:
                raise NotLanded(Reason.GIT, f"Git could not move {main.shown}", output=done.errors)
            _replace(tree, replacements)
            private_index.install()
            update.commit()
            # The branch has moved. If the journal cannot be marked as finished, the next command works that out.
            with suppress(OSError):
                landing_journal.finish(tree.git_dir)
    return True


def _replace(tree: WorkingTree, replacements: Collection[Replacement]) -> None:
    with Replacer(landing_journal.folder(tree.git_dir)) as replacer:
        for file, snapshot in replacements:
            if file.after == file.before:
                continue
            try:
                replacer.replace(tree.full(file.path), snapshot, NewFile(snapshot.mode, file.after))
            except replacing.ConcurrentWrite as error:
                # `Rescued` means that somebody's concurrent save was kept under another name. Do not retry in that
                # case, because a retry would hide the message about that file.
                error_type = Unmergeable if isinstance(error, replacing.Rescued) else BeingWritten
                raise error_type(file.path, f"cannot be replaced: {error.strerror}") from error
            except OSError as error:
                raise CheckoutError(f"{repo_paths.show(file.path)} cannot be written: {error.strerror}") from error


def _failure(main: Branch, error: Exception) -> NotLanded:
    if isinstance(error, NotLanded):
        return error
    if isinstance(error, Unmergeable):
        detail = f"in the checkout of {main.shown}, {error}"
        return NotLanded(Reason.IN_THE_WAY, detail, "Nothing has landed. Land again later", paths=[error.path])
    why = error.strerror if isinstance(error, OSError) else texts.safe(error, most=None)
    return NotLanded(Reason.GIT, f"{main.shown} could not be moved: {why}", "Mend that, then land again")
