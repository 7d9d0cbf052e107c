"""Define what a team knows about the work under an explicit claim.

The holder's hub writes the report. Other machines use it to tell the holder's own changes from anybody else's, and to
prove that those changes were merged. It says nothing about the content of unpushed work.
"""

from __future__ import annotations

import msgspec

from synapse_git.base.repo_paths import WirePath

MAX_REPORTED_FILES = 512


class ReportedFile(msgspec.Struct, frozen=True, gc=False):
    """A claimed file as the holder's pushed branch has it. For a deleted file, ``mode`` and ``oid`` are empty."""

    path: WirePath
    mode: str = ""
    oid: str = ""


class WorkReport(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The holder's work on the paths of a claim.

    Attributes:
        base: the branch on the team's remote that the work is to be merged into, such as ``main``.
        base_commit: the commit of that branch with which the holder has compared its work.
        files: the claimed files in which the holder's pushed branch differs from the base.
        has_further_work: the holder has changes that ``files`` lacks. They are uncommitted, unpushed, or beyond
            `MAX_REPORTED_FILES`.
    """

    base: str = ""
    base_commit: str = ""
    files: tuple[ReportedFile, ...] = ()
    has_further_work: bool = False
