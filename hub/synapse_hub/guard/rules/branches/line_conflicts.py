"""Predict the conflicts of a merge, pull or cherry-pick before its command line runs.

In ``git commit -am fix && git pull``, the commit that may conflict does not exist yet. So the prediction includes the
commits that earlier commands of the same command line would make.
"""

from collections.abc import Collection, Iterator
from functools import partial

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.merging.trial_merge import CommitFile
from synapse_git.repo import partial_clones
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GITLINK
from synapse_hub.checkouts import merge_conflicts
from synapse_hub.guard.rules.files import file_lookups
from synapse_hub.guard.rules.model import pathspecs
from synapse_hub.guard.rules.model.check_context import CheckContext, differing_files
from synapse_hub.shell.model.effects import OWN_COMMIT, Commits, Discards, Merges, Stages


def predict(ctx: CheckContext, here: Checkout, merge: Merges) -> tuple[str, ...]:
    """Return the files in which ``merge`` would conflict. Raises: CheckoutError.

    Objects that a partial clone lacks count as not fetched. Edits that the command line itself makes are not known.
    """
    # The refs as the earlier commands of the command line will leave them.
    line = ctx.expected_refs(here)
    sources = [line.planned(name) for name in merge.revisions]
    onto = line.head.revision or "HEAD"
    work = partial(_committed_work, ctx)
    with partial_clones.skipping_missing_objects(here.common_dir):
        return merge_conflicts.predict(here.root, merge.verb, sources, merge.mainline, onto=onto, work=work)
    return ()


def _committed_work(ctx: CheckContext, root: str) -> Iterator[CommitFile]:
    """Yield the file versions that the earlier commands would commit in the checkout at ``root``."""
    here = ctx.checkout(root)
    if here is None:
        return
    work = CheckoutChanges.of(ctx.recorder(here))
    work.set_viewpoint(ctx.view)
    files = {file.path: file for file in work.files() if file.mode != GITLINK}
    is_own = written_by(ctx.agent)
    own = {path for path, file in files.items() if any(map(is_own, file.owners))}
    for path in sorted(_committed_paths(ctx, here, files, own)):
        file = files[path]
        mode, content = file.only(is_own) if path in own else (file.mode, file.content)
        if content is not None or not mode:  # the history has no copy of a large file
            yield CommitFile(path, mode, content or b"")


def _committed_paths(ctx: CheckContext, here: Checkout, changed: Collection[str], own: set[str]) -> set[str]:
    """Return the ``changed`` files that the earlier commands would commit. ``own`` are those with the agent's lines."""
    staged = differing_files(here, "--cached")
    not_discarded = set(changed)
    committed = set[str]()
    for step in ctx.earlier:
        there = ctx.checkout(step.directory) if step.directory and step.effects else None
        if there is None or there.root != here.root:
            continue
        for effect in step.effects:
            if isinstance(effect, Stages):
                staged.update(pathspecs.matching(here, step.directory, effect.pathspecs, not_discarded))
            # `reapplied_after` is set for an autostash, whose changes come back.
            elif isinstance(effect, Discards) and not effect.reapplied_after:
                not_discarded.difference_update(file_lookups.discarded_files(ctx, here, step.directory, effect))
        # `synapse-git commit` commits the agent's own files, whatever is staged.
        if step.name == OWN_COMMIT:
            committed |= own & not_discarded
        elif any(isinstance(effect, Commits) for effect in step.effects):
            committed |= staged & not_discarded
    return committed
