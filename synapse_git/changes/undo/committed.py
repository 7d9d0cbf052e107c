"""Propose the undo of turns in files that were committed since.

The history does not follow committed lines. So the turns' patches are replayed, and all that happened to a
file around them counts as the change of one other writer. `divide` then decides as for any undo.
"""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.changes.dividing.cuts import Paths
from synapse_git.changes.plumbing import file_merge, filters
from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.file_versions import FileVersions, Write
from synapse_git.changes.undo import hidden_content, hunks, steps
from synapse_git.changes.undo.committed_files import CommittedFile
from synapse_git.changes.undo.placing import UndoneFile
from synapse_git.changes.undo.request import Left
from synapse_git.changes.undo.steps import Proposal
from synapse_git.changes.undo.turn_choice import LATER, ChosenTurns
from synapse_git.changes.work.checkout_work import Blob, Work
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_owners import Line

_HIDDEN = "it is marked skip-worktree or assume-unchanged. Remove the mark, or widen the sparse checkout"

_Patch = tuple[Blob, Blob]
"""A file before and after a change."""


class CommittedUndo:
    """Cuts and obstacles go into ``proposal``. Methods may raise `CheckoutError`."""

    def __init__(self, work: Work, versions: FileVersions, chosen: ChosenTurns, proposal: Proposal) -> None:
        self._work = work
        self._versions = versions
        self._chosen = chosen
        self._proposal = proposal

    def propose(self, files: Sequence[CommittedFile]) -> list[UndoneFile]:
        """What the files become."""
        self._versions.check_out(version for file in files for version in file.versions)
        converted = self._work.tree.may_be_converted(file.now.path for file in files)
        filtered = filters.with_clean_filter(self._work.tree.root, converted)
        undone_files = []
        for file in files:
            if undone := self._propose_file(file, is_filtered=file.now.path in filtered):
                undone_files.append(undone._replace(is_committed=True))
        self._proposal.from_git |= filtered
        return undone_files

    def _propose_file(self, file: CommittedFile, *, is_filtered: bool) -> UndoneFile | None:
        path = file.now.path
        if any(self._work.is_hidden(version.path) for version in file.versions):
            self._proposal.obstacles.append(Left(path, "failed", detail=_HIDDEN))
            return None
        if self._was_just_undone(file):
            return None
        blobs = [*filter(None, map(self._versions.load, file.versions))]
        if len(blobs) < len(file.versions):
            detail = "it is a submodule, or the history lacks one of its versions. Use git revert"
            self._proposal.obstacles.append(Left(path, "failed", detail=detail))
            return None
        now, first = blobs[:2]
        if is_filtered and hidden_content.read(self._work.tree, path) == blobs[-1].content:
            now = Blob(now.mode, blobs[-1].content)  # Git's version lacks what the filter strips
        patches = list(zip(blobs[1::2], blobs[2::2], strict=True))
        old_path = _earlier_path(file)
        if not old_path:
            self._refuse(file, "the file was renamed again")
            return None
        existing = [blob for blob in blobs if blob.mode]
        is_text = not is_filtered and all(map(steps.is_text, existing))
        reverted = self._reverted(patches, now, is_text=is_text)
        if now in (first, reverted) and old_path == path:
            return None
        if reverted is None and not (is_text and len(existing) == len(blobs)):
            self._refuse(file, "the file was changed since" if now.mode else "the file was deleted since")
            return None
        target = reverted or now
        paths = Paths(_path_of(first, old_path), _path_of(target, old_path), _path_of(now, path))
        lines = None
        if is_text:
            lines = self._line_owners(paths, patches, now, reverted)
            cut, _ = hunks.without(paths, lines, self._chosen.strip)
            self._proposal.cuts[path] = cut
            target = reverted or Blob(_earlier_mode(first, blobs[-1], now), cut.content)
        return UndoneFile(paths.whole, paths.result, target, lines, None)

    def _was_just_undone(self, file: CommittedFile) -> bool:
        """Is the file as this very undo has left it? A second one could take somebody's equal lines."""
        for stored in self._work.store.latest_entries_of(self._work.worktree, file.now.path, 1):
            took_uncommitted_lines = any(owner.may_be(self._chosen.agent) for owner in stored.entry.owners)
            if self._chosen.undone_by(stored) >= self._chosen.writers and not took_uncommitted_lines:
                return self._versions.is_same(self._versions.change(stored).after, file.now)
        return False

    def _reverted(self, patches: Sequence[_Patch], now: Blob, *, is_text: bool) -> Blob | None:
        """What Git's three-way merge makes of the undo. None for a conflict."""
        for before, after in reversed(patches):
            exists_throughout = before.mode and after.mode and now.mode
            if now in (before, after):
                now = before
                continue
            if not exists_throughout:
                return None
            content = None
            if now.content == after.content:
                content = before.content
            elif before.content == after.content:
                content = now.content
            elif is_text:
                base, ours, theirs = (blob.content or b"" for blob in (after, now, before))
                content = file_merge.merge(self._work.tree, base=base, ours=ours, theirs=theirs)
            if content is None:
                return None
            now = Blob(_earlier_mode(before, after, now), content)
        return now

    def _line_owners(self, paths: Paths, patches: Sequence[_Patch], now: Blob, reverted: Blob | None) -> list[Line]:
        """Replay the patches. Among equal lines a replay only guesses, so a clean merge overrules it."""
        writes = []
        for before, after in patches:
            writes += [Write(LATER, before), Write(min(self._chosen.writers), after)]
        first = patches[0][0]
        lines = file_versions.replayed(first, [*writes[1:], Write(LATER, now)]) or []
        cut, _ = hunks.without(paths, lines, self._chosen.strip)
        if reverted is None or reverted.content == cut.content:
            return lines
        earlier_texts = {line.text for line in lines if not line.added_by}
        merged = []
        for line in hunks.by_diff(reverted.content or b"", now.content or b"", self._chosen.writers):
            is_later = not line_owners.is_changed(line) and line.text not in earlier_texts
            merged.append(Line(line.text, frozenset({LATER})) if is_later else line)
        return merged

    def _refuse(self, file: CommittedFile, detail: str) -> None:
        self._proposal.obstacles.append(self._chosen.built_on(file.now.path, frozenset({LATER}), detail=detail))


def _path_of(blob: Blob, path: str) -> str:
    return path if blob.mode else ""


def _earlier_mode(before: Blob, after: Blob, now: Blob) -> int:
    return before.mode if now.mode == after.mode else now.mode


def _earlier_path(file: CommittedFile) -> str:
    """The file's name without the turns. '' if they renamed it, and somebody else then did so too."""
    path = file.now.path
    for before, after, _ in reversed(file.changes):
        if before.path != after.path:
            if path not in (before.path, after.path):
                return ""
            path = before.path
    return path
