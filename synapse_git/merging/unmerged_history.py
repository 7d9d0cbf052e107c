"""Where the unmerged commits of many branches begin, from one listing. Pure."""

from __future__ import annotations

from typing import NamedTuple

from synapse_git.repo import commit_lists

LISTING = commit_lists.PARENTS_FIRST
"""The command whose output `parse` takes. Give it the tips, and the base with a ``^``."""


class Beginning(NamedTuple):
    """``forks``: the commits of the base at which a commit's history enters it. Of several, only two are kept.

    ``oldest``: its unmerged ancestors that have none of their own. Two branches that share a commit share one of these.
    """

    forks: frozenset[str]
    oldest: frozenset[str] = frozenset()


def parse(listed: bytes) -> dict[str, Beginning]:
    """For each commit that the base lacks."""
    found: dict[str, Beginning] = {}
    for row in listed.decode("ascii").splitlines():
        commit, *parents = row.split()
        unmerged = [found[parent] for parent in parents if parent in found]
        forks = {parent for parent in parents if parent not in found}.union(*(below.forks for below in unmerged))
        oldest = frozenset[str]().union(*(below.oldest for below in unmerged)) or frozenset([commit])
        found[commit] = Beginning(frozenset(sorted(forks)[:2]), oldest)
    return found
