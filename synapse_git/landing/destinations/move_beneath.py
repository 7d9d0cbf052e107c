"""Move a branch beneath the uncommitted work in its checkout. Importing this loads pygit2.

Nothing is stashed: each edited file is exchanged for its merge in one step. The branch moves last. Until then,
`half_moves` can take everything back from the journal.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from contextlib import ExitStack, suppress

from synapse_git.base import repo_paths, texts, watchdog
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.history.recording.checkout.working_tree import WorkingTree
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
# Unlike `verify-commit`, a merge asks for marginal trust by default.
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
    """Move ``main`` and its files to the commit ``new``, or change nothing. ``message``: for the reflog.

    ``edited``: the uncommitted files in its way, which the caller has checked.
    Returns False if those checks are outdated, because main has moved or more files are edited. Raises: NotLanded.
    """
    attempt = 1
    while True:
        try:
            return _move_once(steps, main, new, edited, message)
        except (Unmergeable, NotLanded, CheckoutError, OSError) as error:
            leftovers = half_moves.resolve(steps, main.root)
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
    """Set ``ORIG_HEAD`` and run the hook, as Git does after a merge. Returns the end of its output.

    ``main``: as it was before.
    """
    try:
        return steps.run(main.root, _AFTER_MOVE, old=main.commit).errors
    except OSError as error:
        return [f"the post-merge hook could not be started: {error.strerror}"]


def _move_once(steps: Steps, main: Branch, new: str, edited: Sequence[str], message: str) -> bool:
    with ExitStack() as stack:
        tree = stack.enter_context(work_merges.working_tree(main.root))
        stack.enter_context(watchdog.if_killed(half_moves.__name__, main.root, detached=True))
        update = stack.enter_context(head_update.started(steps, main, new, message))
        stack.enter_context(index.locked(tree, _LOCK_PATIENCE_S))
        if not main.is_checked_out_at(main.commit) or operations.unfinished(tree.git_dir):
            return False
        if landing_journal.unfinished(tree.git_dir):
            raise CheckoutError("an earlier landing was unfinished")
        landing_journal.write_plan(tree.git_dir, new, [*edited])
        update.prepare()
        # The hooks may have taken long, so the files are read only now.
        in_the_way = uncommitted_files.blocking(main.root, tree.between(main.commit, new))
        if not set(edited).issuperset(in_the_way):
            landing_journal.cancel(tree.git_dir)
            return False
        private = stack.enter_context(index.private_copy(tree))
        # Git leaves a file alone if its entry is already that of the new commit.
        private.put({path: index.file_at(tree, new, path) for path in in_the_way})
        private.refresh()
        replacements = [work_merges.merge(tree, main.commit, new, path) for path in in_the_way]
        merged = tuple(replacement.file for replacement in replacements)
        with landing_journal.changing_files(tree.git_dir):
            landing_journal.begin(tree.git_dir, Journal(main.commit, new, time.time(), merged))
            # Git's part comes first, so that a full disk or a failing filter mostly finds the edited files untouched.
            done = steps.run(main.root, _CHECK_OUT, index=private.file, old=main.commit, new=new)
            if not done.ok:
                raise NotLanded(Reason.GIT, f"Git could not move {main.shown}", output=done.errors)
            _replace(tree, replacements)
            private.install()
            update.commit()
            with suppress(OSError):  # it has landed, and the next command sees that
                landing_journal.finish(tree.git_dir)
    return True


def _replace(tree: WorkingTree, replacements: Collection[Replacement]) -> None:
    with Replacer(landing_journal.folder(tree.git_dir)) as replacer:
        for file, standing in replacements:
            if file.after == file.before:
                continue
            try:
                replacer.replace(tree.full(file.path), standing, NewFile(standing.mode, file.after))
            except replacing.ConcurrentWrite as error:
                # A retry would hide the message about a save that was kept under another name.
                kind = Unmergeable if isinstance(error, replacing.Rescued) else BeingWritten
                raise kind(file.path, f"cannot be replaced: {error.strerror}") from error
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
