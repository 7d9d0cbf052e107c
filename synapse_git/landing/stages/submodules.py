"""Update checked-out submodules when a landing moves their superproject to another commit.

Git leaves each submodule at its old commit. Tests would then run against the wrong version, and ``git commit -a`` would
revert the submodule's update.
"""

import os
from collections.abc import Iterator
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.landing.model.steps import Steps
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout

# Git's file mode for a submodule.
_GITLINK = "160000"
_CHECK_OUT = 'git checkout --quiet --detach --no-overwrite-ignore "$commit" --'
_COPY = 'git -c protocol.file.allow=always fetch --quiet --no-tags --no-recurse-submodules "$source" "$commit"'


class _Update(NamedTuple):
    path: str
    old: str
    new: str


def follow(here: Checkout, steps: Steps, root: str, earlier: str) -> list[str]:
    """Move the submodules along, after the worktree at ``root`` has just moved away from the commit ``earlier``.

    A submodule is left alone if somebody has put it on another commit, or if its uncommitted changes are in the way.
    Return a note for each submodule that was not updated. Raises: CheckoutError.
    """
    notes = []
    for path, old, new in _updates(root, earlier):
        submodule_root = f"{root}/{path}"
        # A submodule that is not checked out counts as up to date.
        current = refs.head(checkout.at(submodule_root)) if os.path.lexists(f"{submodule_root}/.git") else new
        if current != new and not (current == old and _check_out(here, steps, submodule_root, path, new)):
            update = f"git -C {texts.shell(root)} submodule update -- {texts.shell(path)}"
            notes.append(f"the submodule {repo_paths.show(path)} is not at its new commit: {update}")
    return notes


def _updates(root: str, earlier: str) -> Iterator[_Update]:
    """Yield each submodule whose recorded commit differs between ``earlier`` and HEAD."""
    if not os.path.lexists(f"{root}/.gitmodules"):
        return
    options = ("-r", "-z", "--raw", "--no-renames", "--ignore-submodules=none")
    fields = git.output(root, "diff-tree", *options, earlier, "HEAD", "--").split("\0")[:-1]
    for facts, path in zip(fields[::2], fields[1::2], strict=True):
        old_mode, new_mode, old, new, _ = facts.removeprefix(":").split()
        if old_mode == new_mode == _GITLINK:
            yield _Update(path, old, new)


def _check_out(here: Checkout, steps: Steps, directory: str, path: str, commit: str) -> bool:
    """Check out ``commit`` in the submodule whose top directory is ``directory``. Return true on success."""
    # Each worktree has its own clone of a submodule. If this clone lacks the commit, fetch it from another worktree's.
    if not git.commit_id(directory, commit):
        clones = (f"{root}/{path}" for root in checkout.all_of(here.common_dir, os.environ))
        source = next((one for one in clones if os.path.lexists(f"{one}/.git") and git.commit_id(one, commit)), "")
        if not source or not steps.run(directory, _COPY, source=source, commit=commit).ok:
            return False
    return steps.run(directory, _CHECK_OUT, commit=commit).ok
