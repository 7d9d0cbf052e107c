"""Define the report in which the holder of a claim tells the team what she has pushed. Start at `WorkReport`.

Ana reserves a file with ``claim``, and pushes a branch that changes it. Other machines must let her change into main,
and refuse anybody else's. So her hub (the background server) attaches a report to the claim, which names her branches
and her versions of the claimed files. `recognition` compares a push with the report, and `arrival` uses the report to
prove that her work is merged. A report says nothing about the content of work that she has not begun to push,
except that a lockable claim's report has the ids of all her versions.
"""

import re
from collections.abc import Iterable
from typing import Any

import msgspec
from msgspec.structs import replace

from synapse_git.base.errors import InvalidScope
from synapse_git.base.repo_paths import WirePath, fold, from_wire, normalise
from synapse_git.repo.file_versions import FileVersion

MAX_REPORTED_FILES = 512
MAX_REPORT_BYTES = 256 << 10
# Object ids are passed to Git as arguments. They have SHA-1's or SHA-256's length, or are empty.
_OID = re.compile(r"([0-9a-f]{40}|[0-9a-f]{64})?")
_MODE = re.compile(r"([0-7]{6})?")


class ReportedFile(msgspec.Struct, frozen=True, gc=False):
    """A claimed file as the holder's pushed branch has it. For a deleted file, ``mode`` and ``oid`` are empty.

    ``digest`` is a hash of the branch's patch of the file, without line numbers. It is empty if there is no patch to
    hash, as for a change of a binary file. See `file_changes`.
    """

    path: WirePath
    mode: str = ""
    oid: str = ""
    digest: str = ""

    def __hash__(self) -> int:
        # msgspec's own hash would fail for a path that is not UTF-8, since the JSON form of such a path is a dict.
        return hash((self.version, self.digest))

    @property
    def version(self) -> FileVersion:
        return FileVersion(from_wire(self.path), self.mode, self.oid)

    def is_valid(self) -> bool:
        """Return true if the path is inside the repository, and ``mode`` and ``oid`` have Git's form."""
        try:
            path = normalise(from_wire(self.path))
        except InvalidScope:
            return False
        return bool(path and _MODE.fullmatch(self.mode) and _OID.fullmatch(self.oid))


class ReportedBranch(msgspec.Struct, frozen=True, gc=False):
    """A remote branch, and a commit that the holder has pushed to it, or is pushing.

    If ``is_work`` is false, the commit's changes pass as the holder's, but the claim does not wait for their merge. An
    example is a pull request that she opened from another branch before she took the claim.
    """

    name: str
    commit: str
    is_work: bool = True


class FileLine(msgspec.Struct, frozen=True, gc=False):
    """The holder's `versions` of a lockable file, and the unmerged versions that they build on.

    A colleague whose change builds on all of her versions takes the file over. With ``is_only_fetched``, nothing
    but a remote-tracking branch has her change, and the remote may have deleted that branch.
    """

    path: WirePath
    versions: tuple[str, ...]
    builds_on: tuple[str, ...] = ()
    is_only_fetched: bool = False

    def __hash__(self) -> int:
        return hash((from_wire(self.path), self.versions, self.builds_on))


class WorkReport(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The holder's "work": the commits under a claim's paths whose merge the claim waits for.

    Attributes:
        base: the branch on the team's remote that the work is to be merged into, such as ``main``.
        base_commit: the commit of that branch with which the holder's hub has compared the work.
        files: the claimed files in which the pushed work differs from the base. A path can occur in several versions.
        has_further_work: the arrival of ``files`` in the base would not prove that all work is merged. For example,
            some work is uncommitted, unpushed, or meant for another base, or ``files`` had no room for it.
        branches: the pushed branches, or None before the first scan and in a report that 0.18.0 has stored.
        other_files: the claimed files of the branches whose ``is_work`` is false.
        is_incomplete: the report lacks work that a later holder of the claim cannot find. Either ``files`` had no room
            for all pushed work, or the claim was handed to another agent while it had further work.
        further_files: those ``files`` that have further work, or None if that is not known file by file. Only a claim
            on files with Git's ``lockable`` attribute has this, since its files are released one by one.
        lines: for such a claim, the files that may be taken over.
    """

    base: str = ""
    base_commit: str = ""
    files: tuple[ReportedFile, ...] = ()
    has_further_work: bool = False
    branches: tuple[ReportedBranch, ...] | None = None
    other_files: tuple[ReportedFile, ...] = ()
    is_incomplete: bool = False
    further_files: tuple[ReportedFile, ...] | None = None
    lines: tuple[FileLine, ...] = ()

    @property
    def all_files(self) -> tuple[ReportedFile, ...]:
        """The versions that a check accepts as the holder's, whether or not the claim waits for their merge."""
        return self.files + self.other_files

    @property
    def commits(self) -> list[str]:
        """The commits that have the work in ``files``."""
        return [branch.commit for branch in self.branches or () if branch.is_work]

    @property
    def is_whole(self) -> bool:
        """Whether the holder has work, and ``files`` lists all of it. Only then can others prove that it is merged."""
        return bool(self.files) and not self.has_further_work

    @property
    def finished_paths(self) -> set[str]:
        """The files without further work, which others can prove to be merged one by one."""
        if self.further_files is None:
            return set()
        return {file.version.path for file in self.files} - {file.version.path for file in self.further_files}

    def about_lockable(self, paths: Iterable[str]) -> dict[str, Any]:
        """Return the JSON of what a refusal tells about these files of a lockable claim.

        ``branches`` have the claim's changes. ``to_go_on`` has those from which a colleague may take the files over,
        and ``commits`` their tips; both are empty while the holder has further work.
        """
        wanted = {*map(fold, paths)}
        lines = [line for line in self.lines if fold(from_wire(line.path)) in wanted]
        reported = {fold(from_wire(line.path)) for line in lines}
        is_finished = bool(reported) and reported.issubset(map(fold, self.finished_paths))
        finished = [branch for branch in self.branches or () if branch.is_work and is_finished]
        return {
            "branches": sorted({branch.name for branch in self.branches or ()}),
            "to_go_on": sorted({branch.name for branch in finished}),
            "commits": [branch.commit for branch in finished],
            "base": self.base,
            "base_commit": self.base_commit,
            "is_only_fetched": bool(lines) and all(line.is_only_fetched for line in lines),
        }

    def joined(self, other: WorkReport) -> WorkReport:
        """Return this report, with the files of ``other`` added. Its branches are not trusted for those here."""
        report = self if self.base else replace(self, base=other.base, base_commit=other.base_commit)
        replaced = {from_wire(line.path) for line in other.lines}
        lines = [line for line in self.lines if from_wire(line.path) not in replaced]
        # Only files for the same base can prove a merge.
        is_provable = other.further_files is not None and other.base == report.base
        further = (other.further_files or ()) if is_provable else other.files
        return replace(
            report,
            files=self.files + other.files,
            other_files=self.other_files + other.other_files,
            has_further_work=True,
            further_files=(self.files if self.further_files is None else self.further_files) + further,
            lines=(*lines, *other.lines),
        )

    def fits(self) -> bool:
        """Return true if the report is within the limits on its size."""
        return len(self.all_files) <= MAX_REPORTED_FILES and len(msgspec.json.encode(self)) <= MAX_REPORT_BYTES

    def shortened(self) -> WorkReport:
        """Return a report that `fits`, by dropping the least useful parts first.

        A check still recognises a dropped file if the report names its branch, and the checking repository has the
        branch's commit.
        """
        if self.fits():
            return self
        report = replace(self, other_files=())
        if not report.fits():
            report = replace(report, further_files=None, lines=())
        while not report.fits():
            if report.files:
                half = report.files[: len(report.files) // 2]
                report = replace(report, files=half, has_further_work=True, is_incomplete=True)
            else:
                branches = report.branches or ()
                report = replace(report, branches=branches[:-1])
        return report

    def may_be_incomplete(self) -> bool:
        """Return true if ``is_incomplete`` is set, or may apply to a report that was stored without that field."""
        return self.is_incomplete or (self.branches is None and self.has_further_work)

    def is_valid(self) -> bool:
        """Return true if the report `fits`, and other machines can safely pass its fields to Git."""
        has_valid_base = self.base.isprintable() and not self.base.startswith("-")
        commits = [self.base_commit, *(branch.commit for branch in self.branches or ())]
        files = (*self.all_files, *(self.further_files or ()), *(ReportedFile(line.path) for line in self.lines))
        has_valid_ids = all(map(_OID.fullmatch, commits)) and all(file.is_valid() for file in files)
        return has_valid_base and has_valid_ids and self.fits()
