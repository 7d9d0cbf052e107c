"""Describe the commits that a command line will make, so that `merge_conflicts` can make them on trial. Pure."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, eq=False)
class PlannedCommit:
    """A commit with the files of ``staged``, and the uncommitted work of the checkout at ``work_root``, if any."""

    parent: Revision
    staged: Revision
    work_root: str = ""


@dataclass(frozen=True, eq=False)
class PlannedMerge:
    """The result of ``git VERB SOURCES`` on ``parent``. ``verb``: merge, cherry-pick or revert."""

    parent: Revision
    verb: str
    sources: tuple[Revision, ...]
    mainline: int = 1


Revision = str | PlannedCommit | PlannedMerge
"""A string is a revision or a range that Git can look up now."""


def existing_base(revision: Revision) -> str:
    """Follow the first parents to a commit that exists already."""
    while not isinstance(revision, str):
        revision = revision.parent
    return revision
