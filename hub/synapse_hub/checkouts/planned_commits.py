"""Describe the commits that a command line will make, so that `merge_conflicts` can try them out.

In ``git commit -am fix && git merge main``, the merge starts from a commit that does not exist yet when the line is
checked. This module does no I/O.
"""

from dataclasses import dataclass


@dataclass(frozen=True, eq=False)
class PlannedCommit:
    """A commit that does not exist yet.

    Attributes:
        staged: the revision whose files the commit has.
        work_root: the root of a checkout whose uncommitted changes the commit also includes, or ''.
    """

    parent: Revision
    staged: Revision
    work_root: str = ""


@dataclass(frozen=True, eq=False)
class PlannedMerge:
    """The result of running ``git VERB SOURCES`` on ``parent``. The verb is merge, cherry-pick or revert."""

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
