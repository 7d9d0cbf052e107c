"""Read whole reflogs through Git. `refs` has cheaper ways to the newest entries."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from typing import NamedTuple

from synapse_git.repo import git


class RefMove(NamedTuple):
    """One entry of a reflog: the commit that the ref moved to, its tree, and Git's message."""

    commit: str
    tree: str
    message: str


def read(common_dir: str, refs: Collection[str]) -> defaultdict[str, list[RefMove]]:
    """By ref, newest first. A ref without a reflog has an empty list. Raises: CheckoutError."""
    options = ("--walk-reflogs", "--no-show-signature", "--ignore-missing", "-z", "--format=%H %T %gD %gs")
    logs = defaultdict[str, list[RefMove]](list)
    for line in git.output(common_dir, "log", *options, *refs, "--").split("\0")[:-1]:
        commit, tree, selector, message = line.split(" ", 3)
        logs[selector.rpartition("@{")[0]].append(RefMove(commit, tree, message))
    return logs


def of(common_dir: str, ref: str) -> list[RefMove]:
    """The reflog of one ref, newest first. Raises: CheckoutError."""
    return read(common_dir, [ref])[ref]
