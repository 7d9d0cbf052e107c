"""Make a temporary copy of one commit, in which a single command can run.

The copy also gets a checkout's "environment": ignored files that the command needs, such as installed dependencies.
"""

import os
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress

from synapse_git.history.recording.checkout.working_tree import WorkingTree, opened_tree
from synapse_git.isolation.alone import places
from synapse_git.isolation.alone.private_copy import Content, PrivateCopy
from synapse_git.isolation.environment import ignored_files
from synapse_git.isolation.files import differences, mirror, progress
from synapse_git.repo import checkout
from synapse_git.repo.git_objects import GITLINK


@contextmanager
def temporary(root: str, commit: str, env: Mapping[str, str]) -> Iterator[PrivateCopy]:
    """Yield a copy of ``commit`` with the environment of the checkout at ``root``, and delete it afterwards.

    Raises: CheckoutError, OSError.
    """
    root = os.path.realpath(root)
    # The commit id takes the place of the agents' names that normally identify a copy's folder.
    with places.reserved(env, checkout.shared(checkout.at(root)), root, [commit]) as folder:
        try:
            copy = PrivateCopy(folder, root, env, progress.silent)
            with ExitStack() as stack:
                contents = [*_contents(root, "", commit, stack)]
                listing = ignored_files.start_listing(root)
                stack.callback(listing.cancel)
                # The refresh completes when `stack` is closed.
                stack.enter_context(copy.refreshing(contents, listing))
            yield copy
        finally:
            with suppress(OSError):
                mirror.remove(folder)


def _contents(root: str, prefix: str, commit: str, stack: ExitStack) -> Iterator[Content]:
    """Yield the `Content` of the checkout at ``commit``, and then that of each submodule that ``commit`` has too."""
    tree = stack.enter_context(opened_tree(root))
    yield Content(tree, prefix, commit, (), differences.of_commits(root, "HEAD", commit))
    yield from submodules(tree, prefix, commit, stack)


def submodules(tree: WorkingTree, prefix: str, commit: str, stack: ExitStack) -> Iterator[Content]:
    """Yield the `Content` of each checked-out submodule, at the version that ``commit`` records.

    ``commit`` may also be the id of a tree. The submodules' repositories stay open until ``stack`` is closed.
    """
    for path in tree.submodules():
        entry = tree.objects.entry(commit, path)
        if entry and entry.mode == GITLINK:
            yield from _contents(tree.full(path), f"{prefix}{path}/", entry.id, stack)
