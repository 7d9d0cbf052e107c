"""Are a branch's changes on another branch, although its commits are not? So it is after a squash or rebase merge."""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache

from synapse_git.merging import patch_edits
from synapse_git.repo import git, uncommitted

# How many commits of the other branch are compared.
_MAX_COMMITS = 200
_MAIN_BRANCHES = ("HEAD", "main", "master", "develop", "trunk")


def is_merged(root: str, tip: str, targets: Iterable[str]) -> bool:
    """Does one of the commits ``targets`` have all that the commit ``tip`` changes? Raises: CheckoutError."""
    return any(_is_in(root, tip, target, if_unchanged=True) for target in targets)


def main_tips(root: str) -> list[str]:
    """Where a branch is likely to have been merged: the main branches, here and on remotes. Raises: CheckoutError."""
    patterns = [f"refs/{place}/{name}" for place in ("heads", "remotes/*") for name in _MAIN_BRANCHES]
    return [*dict.fromkeys(git.output(root, "for-each-ref", "--format=%(objectname)", *patterns).split())]


def has_changes_of(root: str, target: str, tip: str) -> bool:
    """`is_merged` for one target, and only if ``tip`` changes something. Takes commit ids. Raises: CheckoutError."""
    return _is_in(root, tip, target, if_unchanged=False)


@lru_cache(maxsize=1024)
def _is_in(root: str, tip: str, target: str, *, if_unchanged: bool) -> bool:
    base = git.output(root, "merge-base", tip, target, ok=(0, 1))
    if base == tip:
        return True
    if not base or base == target:
        return False
    changed = _differing(root, base, tip)
    if not changed:
        return if_unchanged
    if changed.isdisjoint(_differing(root, tip, target)):
        return True
    specs = uncommitted.specs(changed)
    log = ("log", "--patch", "--format=", "--no-show-signature")
    try:
        there = _edits(root, *log, "--no-merges", f"--max-count={_MAX_COMMITS}", f"{base}..{target}", "--", *specs)
        if not there:
            return False
        if patch_edits.contains(there, _edits(root, "diff", base, tip, "--")):
            return True
        # With --cc a merge shows what it changes itself, which no rebased commit has.
        return patch_edits.contains(there, _edits(root, *log, "--cc", f"{base}..{tip}", "--"))
    except git.GitFailed:  # a partial clone lacks the content, and nothing is fetched here
        return False


def _differing(root: str, one: str, other: str) -> set[str]:
    options = ("-r", "-z", "--name-only", "--no-renames", "--ignore-submodules=none")
    return set(git.output(root, "diff-tree", *options, one, other).split("\0")[:-1])


def _edits(root: str, verb: str, *arguments: str) -> list[patch_edits.Edit]:
    return patch_edits.parse(uncommitted.ask(root, [verb, *patch_edits.DIFF_OPTIONS, *arguments]))
