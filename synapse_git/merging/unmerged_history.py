"""Find where the unmerged commits of many branches begin, from a single listing of commits.

A commit is unmerged if the base branch lacks it. This module does no I/O.
"""

from typing import NamedTuple

from synapse_git.repo import commit_lists

LISTING = commit_lists.PARENTS_FIRST
"""The Git command whose output `parse` reads. Pass it the branches' tips, and the base with a leading ``^``."""


class Beginning(NamedTuple):
    """Where the unmerged history of one commit begins.

    Attributes:
        forks: the commits of the base from which that history branches off. At most two are kept.
        oldest: the unmerged commits in that history that have no unmerged parent. If two branches share an unmerged
            commit, they also share one of these.
    """

    forks: frozenset[str]
    oldest: frozenset[str] = frozenset()


def parse(listed: bytes) -> dict[str, Beginning]:
    """Return the `Beginning` of each unmerged commit, by id. ``listed`` is the output of `LISTING`."""
    beginnings: dict[str, Beginning] = {}
    for row in listed.decode("ascii").splitlines():
        commit, *parents = row.split()
        unmerged = [beginnings[parent] for parent in parents if parent in beginnings]
        forks = {parent for parent in parents if parent not in beginnings}.union(
            *(ancestor.forks for ancestor in unmerged)
        )
        oldest = frozenset[str]().union(*(ancestor.oldest for ancestor in unmerged)) or frozenset([commit])
        beginnings[commit] = Beginning(frozenset(sorted(forks)[:2]), oldest)
    return beginnings
