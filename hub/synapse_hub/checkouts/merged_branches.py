"""Are a branch's changes on another branch, although its commits are not? So it is after a squash or rebase merge."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence

from synapse_git.repo import git, uncommitted

# How many commits of the other branch are compared.
_MAX_COMMITS = 200
_MAIN_BRANCHES = ("HEAD", "main", "master", "develop", "trunk")
_PLAIN_DIFF = ("--no-renames", "--no-ext-diff", "--no-textconv", "--no-color", "--full-index", "--unified=0")


def is_merged(root: str, tip: str, targets: Iterable[str]) -> bool:
    """Does one of the commits ``targets`` have all that the commit ``tip`` changes? Raises: CheckoutError."""
    return any(_is_in(root, tip, target) for target in targets)


def main_tips(root: str) -> list[str]:
    """Where a branch is likely to have been merged: the main branches, here and on remotes. Raises: CheckoutError."""
    patterns = [f"refs/{place}/{name}" for place in ("heads", "remotes/*") for name in _MAIN_BRANCHES]
    return [*dict.fromkeys(git.output(root, "for-each-ref", "--format=%(objectname)", *patterns).split())]


def _is_in(root: str, tip: str, target: str) -> bool:
    base = git.output(root, "merge-base", tip, target, ok=(0, 1))
    if not base or base == target:
        return False
    changed = _differing(root, base, tip)
    if changed.isdisjoint(_differing(root, tip, target)):
        return True
    log = ["log", "--patch", "--no-merges", "--format=commit %H", *_PLAIN_DIFF, f"--max-count={_MAX_COMMITS}"]
    try:
        there = _patch_ids(root, [*log, f"{base}..{target}", "--", *uncommitted.specs(changed)])
        squashed = _patch_ids(root, ["diff", *_PLAIN_DIFF, base, tip, "--"])
        picked = _patch_ids(root, [*log, f"{base}..{tip}", "--"])
    except git.GitFailed:  # a partial clone lacks the content, and the hub fetches nothing
        return False
    return any(ids and ids <= there for ids in (squashed, picked))


def _differing(root: str, one: str, other: str) -> set[str]:
    return set(git.output(root, "diff-tree", "-r", "-z", "--name-only", "--no-renames", one, other).split("\0")[:-1])


def _patch_ids(root: str, arguments: Sequence[str]) -> set[bytes]:
    env = git.scrubbed(os.environ)
    patches = git.Question(["-C", root, *arguments], env)
    listed = git.Question(["-C", root, "patch-id", "--stable"], env, reads=patches).result()
    patches.result()
    return {line.split()[0] for line in listed.splitlines()}
