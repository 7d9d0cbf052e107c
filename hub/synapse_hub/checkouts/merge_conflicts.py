"""Predict the conflicts at which ``git merge``, ``cherry-pick`` or ``revert`` would stop."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base.errors import CheckoutError
from synapse_git.base.libgit2 import pygit2
from synapse_git.merging import trial_merge
from synapse_git.merging.trial_merge import Merged, Merger
from synapse_git.repo import git, git_config

# Each commit of a range costs two Git calls.
_MAX_PICKS = 50

# Git itself has opened the repository a moment ago, and checked its owner.
pygit2.option(pygit2.enums.Option.SET_OWNER_VALIDATION, 0)


class _Pick(NamedTuple):
    """The change from the tree of ``base`` to that of ``theirs`` is applied."""

    base: str
    theirs: str


def predict(directory: str, verb: str, revisions: Sequence[str], mainline: int = 1) -> tuple[str, ...]:
    """The conflicting files. A revision that does not exist has none, since Git rejects it.

    ``mainline``: the parent against which a merge commit is picked or reverted.

    Raises: CheckoutError, if the result cannot be told.
    """
    head = git.commit_id(directory, "HEAD")
    names = ["@{-1}" if name == "-" else name for name in revisions]
    if not head:
        return ()
    if verb == "merge":
        # Several branches at once are merged cleanly or not at all.
        theirs = git.commit_id(directory, names[0]) if len(names) == 1 else ""
        picks = [_Pick("", theirs)] if theirs else []
    else:
        picks = [pick for name in names for pick in _picks(directory, name, mainline, reverts=verb == "revert")]
    if not picks:
        return ()
    if len(picks) > _MAX_PICKS:
        raise CheckoutError(f"more than {_MAX_PICKS} commits cannot be checked for conflicts. Take fewer at a time")
    try:
        return _with_git(directory, head, picks, merges=verb == "merge")
    except trial_merge.GitTooOld:
        return _with_libgit2(directory, head, picks, merges=verb == "merge")


def _picks(directory: str, name: str, mainline: int, *, reverts: bool) -> list[_Pick]:
    """The changes that a commit or a range stands for, in the order in which Git applies them."""
    if not all(git.commit_id(directory, end or "HEAD") for end in name.replace("...", "..").split("..")):
        return []
    order = [] if reverts else ["--reverse"]
    picks = []
    listed = git.output(directory, "rev-list", "--no-walk", "--parents", *order, "--end-of-options", name, "--")
    for line in listed.splitlines():
        commit, *parents = line.split()
        parent = parents[mainline - 1] if 0 < mainline <= len(parents) else _empty_tree(directory)
        picks.append(_Pick(commit, parent) if reverts else _Pick(parent, commit))
    return picks


def _empty_tree(directory: str) -> str:
    return git.output(directory, "hash-object", "-t", "tree", os.devnull)


def _with_git(directory: str, head: str, picks: Sequence[_Pick], *, merges: bool) -> tuple[str, ...]:
    common_dir = git.output(directory, "rev-parse", "--path-format=absolute", "--git-common-dir")
    settings = git_config.read(directory, os.environ).settings
    root = os.path.join(directory, git.output(directory, "rev-parse", "--show-cdup"))
    with trial_merge.opened(root, common_dir, settings) as merger:
        if merges:
            return tuple(sorted(_merge(merger, head, picks[0].theirs).conflicts))
        names = [f"{name}^{{tree}}" for name in (head, *(name for pick in picks for name in pick))]
        ours, *trees = git.output(directory, "rev-parse", *names).split()
        for base, theirs in zip(trees[::2], trees[1::2], strict=True):
            merged = _merge(merger, *merger.on_base(base, ours, theirs))
            if merged.conflicts:
                return tuple(sorted(merged.conflicts))
            ours = merged.tree
    return ()


def _merge(merger: Merger, ours: str, theirs: str) -> Merged:
    (merged,) = merger.merge([(ours, theirs)], "--allow-unrelated-histories")
    if isinstance(merged, str):
        raise CheckoutError(f"cannot tell whether this merge conflicts: {merged}")
    return merged


def _with_libgit2(directory: str, head: str, picks: Sequence[_Pick], *, merges: bool) -> tuple[str, ...]:
    try:
        repository = pygit2.Repository(directory)
        ours = repository[head].peel(pygit2.Tree)
        for pick in picks:
            if merges:
                merged = repository.merge_commits(head, pick.theirs)
            else:
                base, theirs = (repository[name].peel(pygit2.Tree) for name in pick)
                merged = repository.merge_trees(base, ours, theirs)
            if merged.conflicts:
                return tuple(sorted({str(side.path) for sides in merged.conflicts for side in sides if side}))
            if pick is not picks[-1]:
                ours = repository[merged.write_tree(repository)].peel(pygit2.Tree)
    except (pygit2.GitError, LookupError, ValueError) as error:
        raise CheckoutError(f"checking a merge in this repository needs Git 2.39 or newer: {error}") from error
    return ()
