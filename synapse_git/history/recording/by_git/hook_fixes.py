"""Attribute the fixes of a pre-commit hook to the writer whose work is being committed.

Our `commit` command runs the hooks in a private copy of the checkout, and then writes their fixes into the real files.
Any command that is running at that time might be taken for the writer. So `commit` announces each fixed version in a
file before it writes that version, and the recorder reads the announcements with `HookFixes`.
"""

import os
import time
from collections.abc import Iterable, Sequence
from itertools import groupby

import msgspec

from synapse_git.base import files, repo_paths
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Cause, Writer, Writers
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.drafts import Draft

_FILE = "synapse/hook-fixes-1"
_MAX_BYTES = 1 << 26
_VALID_S = 600.0


class AnnouncedFix(msgspec.Struct, frozen=True):
    """A hook's fix that is about to be written to one file.

    Attributes:
        writers: the writers whose work is being committed.
        before: the file's blob id before the fix, or '' if there is no file.
        after: the file's blob id after the fix, or '' if there is no file.
        unmerged: the blob id of the committed version, if some of its fixes could not be merged into the file.
    """

    path: bytes
    writers: tuple[Writer, ...]
    before: str
    after: str
    unmerged: str = ""


def forget(git_dir: str) -> None:
    """Drop the announcements of the previous commit."""
    files.remove(f"{git_dir}/{_FILE}")


def announce(git_dir: str, fix: AnnouncedFix) -> None:
    """Add an announcement. The caller holds the index lock. Raises: OSError."""
    path = f"{git_dir}/{_FILE}"
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "ab", opener=files.private) as file:
        file.write(msgspec.json.encode(fix) + b"\n")


class HookFixes:
    """The announced fixes, for one run of the recorder. Create this after the changed files were read."""

    def __init__(self, git_dir: str) -> None:
        self._fixes = {repo_paths.from_bytes(fix.path): fix for fix in _read(f"{git_dir}/{_FILE}") if fix.writers}

    def cause(self, reading: Reading, cause: Cause) -> Cause:
        """Credit the committed writer if the change is exactly an announced fix. Otherwise return ``cause``."""
        fix = self._fixes.get(reading.path)
        # ``restores`` marks an undo or a recovery, and ``exact`` an edit tool. Their writers are known already.
        if not fix or fix.before == fix.after or reading.blob != fix.after or cause.restores or cause.exact:
            return cause
        recorded = reading.base.id if reading.base else ""
        if reading.old:
            recorded = reading.old.copy.blob
        # If the recorded version is not the one that the hook fixed, the change includes somebody else's edit as well.
        if recorded != fix.before:
            return cause
        # The change is already attributed to one of the committed writers.
        if not cause.writer.is_uncertain and any(map(cause.writer.has_same_actor, fix.writers)):
            return cause
        return Cause(Writer(fix.writers[0].agents), reason="a pre-commit hook", by_hooks=True)

    def pass_on_unfixed(self, drafts: Sequence[Draft]) -> None:
        """After a commit, reassign the lines that a hook's fix could not be merged into.

        Say Ana's lines are fixed in the commit, but Ben's uncommitted changes keep the fix from being applied to the
        file. Her unfixed lines now differ from HEAD. She could never commit them, since the hook would fix them again.
        So they go to Ben.
        """
        for draft in drafts:
            self._pass_on(draft)

    def _pass_on(self, draft: Draft) -> None:
        fix, reading = self._fixes.get(draft.path), draft.reading
        if not (fix and reading.base and reading.old and draft.owned.lines):
            return
        # ``reading.base`` is HEAD's version of the file, and ``reading.old.base`` is the one that was last recorded.
        is_just_committed = reading.base.id == fix.unmerged and reading.old.base != reading.base_key
        if not is_just_committed or reading.blob != fix.after:
            return
        uncommitted_owners = {
            owner for owner in reading.old.ownership.owners if not any(map(owner.has_same_actor, fix.writers))
        }
        lines: list[Line] = []
        for _, group in groupby(draft.owned.lines, line_owners.is_changed):
            block = list(group)
            heirs = uncommitted_owners.intersection(line_owners.owners(block)) or uncommitted_owners
            lines += _passed_to(frozenset(heirs), block) if heirs else block
        draft.owned = draft.owned._replace(lines=lines)


def _passed_to(heirs: Writers, block: Sequence[Line]) -> Iterable[Line]:
    """Give each change in ``block`` to those of its owners who are ``heirs``, or to all ``heirs`` if none is."""

    def new_owners(owners: Writers) -> Writers:
        return (owners & heirs or heirs) if owners else owners

    return (line._replace(added_by=new_owners(line.added_by), removed_by=new_owners(line.removed_by)) for line in block)


def _read(path: str) -> list[AnnouncedFix]:
    if files.written_at(path) < time.time() - _VALID_S:
        return []
    try:
        whole_lines = files.read(path, _MAX_BYTES).split(b"\n")[:-1]
        return [msgspec.json.decode(line, type=AnnouncedFix) for line in whole_lines]
    # Without the announcements, the fixes are attributed like any other change.
    except OSError, msgspec.DecodeError:
        return []
