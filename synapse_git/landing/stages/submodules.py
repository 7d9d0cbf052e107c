"""Keep checked-out submodules at the commits that their superproject records, as a landing moves that.

Git leaves them behind. Tests would then run against the wrong version, and `git commit -a` would revert the update.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.landing.model.steps import Steps
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout

_GITLINK = "160000"
_CHECK_OUT = 'git checkout --quiet --detach --no-overwrite-ignore "$commit" --'
_COPY = 'git -c protocol.file.allow=always fetch --quiet --no-tags --no-recurse-submodules "$source" "$commit"'


class _Update(NamedTuple):
    path: str
    old: str
    new: str


def follow(here: Checkout, steps: Steps, root: str, earlier: str) -> list[str]:
    """The worktree at ``root`` has just left the commit ``earlier``. Returns a note for each submodule left behind.

    One stays where it is if it is at a commit of its own, or its uncommitted work is in the way. Raises: CheckoutError.
    """
    notes = []
    for path, old, new in _updates(root, earlier):
        inner = f"{root}/{path}"
        at = refs.head(checkout.at(inner)) if os.path.lexists(f"{inner}/.git") else new
        if at != new and not (at == old and _check_out(here, steps, inner, path, new)):
            update = f"git -C {texts.shell(root)} submodule update -- {texts.shell(path)}"
            notes.append(f"the submodule {repo_paths.show(path)} is not at its new commit: {update}")
    return notes


def _updates(root: str, earlier: str) -> Iterator[_Update]:
    if not os.path.lexists(f"{root}/.gitmodules"):
        return
    options = ("-r", "-z", "--raw", "--no-renames", "--ignore-submodules=none")
    fields = git.output(root, "diff-tree", *options, earlier, "HEAD", "--").split("\0")[:-1]
    for facts, path in zip(fields[::2], fields[1::2], strict=True):
        old_mode, new_mode, old, new, _ = facts.removeprefix(":").split()
        if old_mode == new_mode == _GITLINK:
            yield _Update(path, old, new)


def _check_out(here: Checkout, steps: Steps, inner: str, path: str, commit: str) -> bool:
    """Each worktree has its own clone of a submodule, so a missing commit is copied from another."""
    if not git.commit_id(inner, commit):
        clones = (f"{root}/{path}" for root in checkout.all_of(here.common_dir, os.environ))
        source = next((one for one in clones if os.path.lexists(f"{one}/.git") and git.commit_id(one, commit)), "")
        if not source or not steps.run(inner, _COPY, source=source, commit=commit).ok:
            return False
    return steps.run(inner, _CHECK_OUT, commit=commit).ok
