"""Define what a team knows about the work under an explicit claim.

The holder's hub writes the report. Other machines use it to tell the holder's own changes from anybody else's, and to
prove that those changes were merged. It says nothing about the content of work that she has not begun to push.
"""

import re

import msgspec
from msgspec.structs import replace

from synapse_git.base.errors import InvalidScope
from synapse_git.base.repo_paths import WirePath, from_wire, normalise
from synapse_git.repo.file_versions import FileVersion

MAX_REPORTED_FILES = 512
MAX_REPORT_BYTES = 256 << 10
# Object ids are passed to Git as arguments. They have SHA-1's or SHA-256's length, or are empty.
_OID = re.compile(r"([0-9a-f]{40}|[0-9a-f]{64})?")
_MODE = re.compile(r"([0-7]{6})?")


class ReportedFile(msgspec.Struct, frozen=True, gc=False):
    """A claimed file as the holder's pushed branch has it. For a deleted file, ``mode`` and ``oid`` are empty.

    ``digest`` stands for the branch's change of the file. It is empty for a binary file. See `file_changes`.
    """

    path: WirePath
    mode: str = ""
    oid: str = ""
    digest: str = ""

    def __hash__(self) -> int:
        # A path that is not UTF-8 is a dict, which has no hash.
        return hash((self.version, self.digest))

    @property
    def version(self) -> FileVersion:
        return FileVersion(from_wire(self.path), self.mode, self.oid)

    def is_valid(self) -> bool:
        """Return true if the path is inside the repository, and the other fields have Git's form."""
        try:
            path = normalise(from_wire(self.path))
        except InvalidScope:
            return False
        return bool(path and _MODE.fullmatch(self.mode) and _OID.fullmatch(self.oid))


class ReportedBranch(msgspec.Struct, frozen=True, gc=False):
    """A branch of the team's repository, and a commit that the holder has pushed to it, or is pushing.

    If ``is_work`` is false, the commit passes as hers, but the claim does not wait for its merge.
    """

    name: str
    commit: str
    is_work: bool = True


class WorkReport(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The holder's work on the paths of a claim.

    Attributes:
        base: the branch on the team's remote that the work is to be merged into, such as ``main``.
        base_commit: the commit of that branch with which the holder has compared its work.
        files: the claimed files in which the holder's pushed branch differs from the base.
        has_further_work: the holder has changes that ``files`` lacks. They are uncommitted, unpushed, or beyond
            `MAX_REPORTED_FILES`.
        branches: the pushed branches. It is None if 0.18.0 has written the report or passed it on, since that release
            drops this field, the following ones and the digests.
        other_files: the claimed files of the branches that are not the claim's work.
        is_incomplete: ``files`` had no room for all pushed work, or the claim was handed on with further work.
    """

    base: str = ""
    base_commit: str = ""
    files: tuple[ReportedFile, ...] = ()
    has_further_work: bool = False
    branches: tuple[ReportedBranch, ...] | None = None
    other_files: tuple[ReportedFile, ...] = ()
    is_incomplete: bool = False

    @property
    def all_files(self) -> tuple[ReportedFile, ...]:
        """The versions that pass as the holder's."""
        return self.files + self.other_files

    @property
    def commits(self) -> list[str]:
        """The commits that have the work in ``files``."""
        return [branch.commit for branch in self.branches or () if branch.is_work]

    @property
    def is_whole(self) -> bool:
        """Whether the holder has work, and ``files`` lists all of it. Only then can others prove that it is merged."""
        return bool(self.files) and not self.has_further_work

    def agrees_with(self, other: WorkReport | None) -> bool:
        """Return true if the reports are equal in the fields that both have."""
        if other and None in (self.branches, other.branches):
            return self._basics() == other._basics()
        return self == other

    def _basics(self) -> object:
        return self.base, self.base_commit, [file.version for file in self.files], self.has_further_work

    def fits(self) -> bool:
        """Return true if the report is within the limits on its size."""
        return len(self.all_files) <= MAX_REPORTED_FILES and len(msgspec.json.encode(self)) <= MAX_REPORT_BYTES

    def shortened(self) -> WorkReport:
        """Return a report that `fits`. What it leaves out of ``files`` still passes by its branch."""
        report = self if self.fits() else replace(self, other_files=())
        while not report.fits():
            if report.files:
                half = report.files[: len(report.files) // 2]
                report = replace(report, files=half, has_further_work=True, is_incomplete=True)
            else:
                report = replace(report, branches=(report.branches or ())[:-1])
        return report

    def may_be_incomplete(self) -> bool:
        """Return true if ``files`` may lack work that a new holder cannot report."""
        if self.is_incomplete or self.branches is not None:
            return self.is_incomplete
        # 0.18.0 drops the mark, so any list that could be the half of one that does not fit counts.
        return not replace(self, files=(*self.files, *self.files, *self.files[:1]), other_files=()).fits()

    def is_valid(self) -> bool:
        """Return true if the report `fits`, and other machines can safely pass its fields to Git."""
        has_valid_base = self.base.isprintable() and not self.base.startswith("-")
        commits = [self.base_commit, *(branch.commit for branch in self.branches or ())]
        has_valid_ids = all(map(_OID.fullmatch, commits)) and all(file.is_valid() for file in self.all_files)
        return has_valid_base and has_valid_ids and self.fits()
