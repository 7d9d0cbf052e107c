"""Define what a team knows about the work under an explicit claim.

The holder's hub writes the report. Other machines use it to tell the holder's own changes from anybody else's, and to
prove that those changes were merged. It says nothing about the content of unpushed work.
"""

import re

import msgspec

from synapse_git.base.errors import InvalidScope
from synapse_git.base.repo_paths import WirePath, from_wire, normalise

MAX_REPORTED_FILES = 512
MAX_REPORT_BYTES = 256 << 10
# Object ids are passed to Git as arguments. They have SHA-1's or SHA-256's length, or are empty.
_OID = re.compile(r"([0-9a-f]{40}|[0-9a-f]{64})?")
_MODE = re.compile(r"([0-7]{6})?")


class ReportedFile(msgspec.Struct, frozen=True, gc=False):
    """A claimed file as the holder's pushed branch has it. For a deleted file, ``mode`` and ``oid`` are empty."""

    path: WirePath
    mode: str = ""
    oid: str = ""

    def is_valid(self) -> bool:
        """Return true if the path is inside the repository, and the other fields have Git's form."""
        try:
            path = normalise(from_wire(self.path))
        except InvalidScope:
            return False
        return bool(path and _MODE.fullmatch(self.mode) and _OID.fullmatch(self.oid))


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

    @property
    def is_whole(self) -> bool:
        """Whether the holder has work, and ``files`` lists all of it. Only then can others prove that it is merged."""
        return bool(self.files) and not self.has_further_work

    def fits(self) -> bool:
        """Return true if the report is within the limits on its size."""
        return len(self.files) <= MAX_REPORTED_FILES and len(msgspec.json.encode(self)) <= MAX_REPORT_BYTES

    def is_valid(self) -> bool:
        """Return true if the report `fits`, and other machines can safely pass its fields to Git."""
        has_valid_base = self.base.isprintable() and not self.base.startswith("-") and _OID.fullmatch(self.base_commit)
        return bool(has_valid_base) and self.fits() and all(file.is_valid() for file in self.files)
