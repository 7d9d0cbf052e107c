"""``diff --branch``: show all changes that a branch has and the main branch lacks, committed or not."""

import os
from collections.abc import Callable, Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.turns import whereabouts
from synapse_git.changes.uncommitted import patches
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.cli.common import output, pager, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.review.wanted_files import WantedFiles
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage import turns
from synapse_git.landing import branch_review
from synapse_git.landing.branch_review import Comparison


def show_branch(context: Context, work: CheckoutChanges, name: str | None, paths: Sequence[str], *, stat: bool) -> None:
    """Print the unmerged changes of ``name``, which is an agent, a branch or a worktree.

    If ``name`` is None, show the branch of the current worktree.
    """
    comparison = _comparison(context, work, name)
    # `base` is the branch's last merged commit, or ''. `branch.root` is '' if the branch has no worktree.
    branch, main, base = comparison
    root = os.path.realpath(branch.root) if branch.root else work.tree.root
    if whereabouts.is_worktree_of(work.tree.common_dir, root):
        work = work_access.in_worktree(context, work, root)

    def make_patch(options: Sequence[str], selects: Callable[[str], bool]) -> bytes:
        return branch_review.patch(work.store, context.checkout, comparison, options, selects)

    def stats(selects: Callable[[str], bool]) -> list[patches.FileStat]:
        return [*listing for listing in patches.parsed_stats(make_patch(patches.TO_COUNT, selects))]

    # An exclusion such as `:!a.py` is applied to this list of all changed files.
    changed = [file.path for file in stats(lambda _: True)] if paths else []
    wanted = WantedFiles(context, work, paths, among=changed, stat=stat, commit=branch.commit)

    def is_wanted(path: str) -> bool:
        return wanted(root, path)

    if context.json:
        files = stats(is_wanted)
        document = {
            "branch": repo_paths.to_wire(branch.name),
            "main": repo_paths.to_wire(main.name),
            "base": base,
            "worktree": repo_paths.to_wire(root) if branch.root else None,
            "added": sum(file.added for file in files),
            "removed": sum(file.removed for file in files),
            "files": [file.document() for file in files],
        }
        patch = {} if stat else work_access.patch_document(make_patch(patches.TO_APPLY, is_wanted))
        output.structure(document | wanted.document() | patch)
        return
    diff_text = make_patch(pager.patch_options(work.tree.root, context.env, stat=stat), is_wanted)
    subject = branch.shown or work_access.typed_path(root)
    if branch.name == main.name:
        output.message(f"That is {main.shown} itself, so only its uncommitted changes are shown.")
    elif diff_text or wanted.has_left_out:
        output.message(f"Changes in {subject} that are not in {main.shown}:")
    else:
        output.message(f"{subject} has no changes{' in those paths' * bool(paths)} that are not in {main.shown}.")
    pager.show(diff_text, work.tree.root, context.env)
    wanted.mention_left_out()


def _comparison(context: Context, work: CheckoutChanges, name: str | None) -> Comparison:
    """Find the branch that ``name`` refers to, and what to compare it with. Raises: UsageError."""
    here = context.checkout
    if name is None or name == YOU:
        return branch_review.of_worktree(here, work.tree.root)
    if comparison := branch_review.of_agent(work.store, here, name):
        return comparison
    if comparison := branch_review.of_named(here, name, context.directory):
        return comparison
    if turns.of(work.store, name):
        fix = f"To see what it did: synapse-git turns {texts.shell(name)}"
        raise UsageError(f"the worktree and the branch of {texts.safe(name)} are gone. {fix}")
    raise UsageError(f"no agent or branch here is called {texts.safe(name)}. To see the agents: synapse-git status")
