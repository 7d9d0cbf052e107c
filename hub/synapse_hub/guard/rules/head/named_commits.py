"""The subjects and authors of the commits that a question is about."""

from __future__ import annotations

from collections.abc import Mapping

from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model.facts import NamedCommit
from synapse_hub.guard.rules.model.owners import OWN, Owner


def of_others(here: Checkout, makers: Mapping[str, Owner]) -> tuple[NamedCommit, ...]:
    """In the order of ``makers``, without the agent's own. Raises: CheckoutError."""
    commits = [commit for commit, maker in makers.items() if maker != OWN]
    if not commits:
        return ()
    options = ("--no-walk=unsorted", "--no-commit-header", "--format=%H%x00%an%x00%s")
    rows = (row.split("\0", 2) for row in git.output(here.root, "rev-list", *options, *commits, "--").split("\n"))
    return tuple(NamedCommit(commit, subject, author, makers[commit]) for commit, author, subject in rows)


def best_protected(owners: frozenset[Owner]) -> Owner:
    """Of the owners of a rebased commit and its originals, the best protected one."""
    return max(owners, default=OWN)
