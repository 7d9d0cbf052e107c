"""Give the fixes of a hook that ran in the private copy to the committed writer.

`commit` announces each version before it writes it. Otherwise any command that runs meanwhile might be its writer.
"""

from __future__ import annotations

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
    """``writers``: those whose work is committed. ``before``, ``after``: the file's blobs, '' for no file.

    ``unmerged``: the id of the committed version, if the file lacks some of its fixes.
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
    """The announcements, for one pass. Create it after the files were read."""

    def __init__(self, git_dir: str) -> None:
        self._fixes = {repo_paths.from_bytes(fix.path): fix for fix in _read(f"{git_dir}/{_FILE}") if fix.writers}

    def cause(self, reading: Reading, cause: Cause) -> Cause:
        """Correct the cause of a change that is exactly an announced fix."""
        fix = self._fixes.get(reading.path)
        if not fix or fix.before == fix.after or reading.blob != fix.after or cause.restores or cause.exact:
            return cause
        recorded = reading.base.id if reading.base else ""
        if reading.old:
            recorded = reading.old.copy.blob
        if recorded != fix.before:  # somebody else's change is a part of it
            return cause
        if not cause.writer.is_uncertain and any(map(cause.writer.has_same_actor, fix.writers)):
            return cause
        return Cause(Writer(fix.writers[0].agents), reason="a pre-commit hook", by_hooks=True)

    def pass_on_unfixed(self, drafts: Sequence[Draft]) -> None:
        """After the commit, give the lines that have kept their old form to those whose changes were in the way.

        Their writer could never commit them, since the hook would fix them again.
        """
        for draft in drafts:
            self._pass_on(draft)

    def _pass_on(self, draft: Draft) -> None:
        fix, reading = self._fixes.get(draft.path), draft.reading
        if not (fix and reading.base and reading.old and draft.owned.lines):
            return
        is_just_committed = reading.base.id == fix.unmerged and reading.old.base != reading.base_key
        if not is_just_committed or reading.blob != fix.after:
            return
        staying = {one for one in reading.old.ownership.owners if not any(map(one.has_same_actor, fix.writers))}
        lines: list[Line] = []
        for _, group in groupby(draft.owned.lines, line_owners.is_changed):
            block = list(group)
            heirs = staying.intersection(line_owners.owners(block)) or staying
            lines += _passed_to(frozenset(heirs), block) if heirs else block
        draft.owned = draft.owned._replace(lines=lines)


def _passed_to(heirs: Writers, block: Sequence[Line]) -> Iterable[Line]:
    def new_owners(owners: Writers) -> Writers:
        return (owners & heirs or heirs) if owners else owners

    return (line._replace(added_by=new_owners(line.added_by), removed_by=new_owners(line.removed_by)) for line in block)


def _read(path: str) -> list[AnnouncedFix]:
    if files.written_at(path) < time.time() - _VALID_S:
        return []
    try:
        whole_lines = files.read(path, _MAX_BYTES).split(b"\n")[:-1]
        return [msgspec.json.decode(line, type=AnnouncedFix) for line in whole_lines]
    except (OSError, msgspec.DecodeError):  # then the fixes are judged like any other change
        return []
