"""Take undone changes out of the index, so that the next commit does not include them.

Say `git add a.py` staged the agent Ana's `import os` and Ben's `import re`, and Ana is undone. Afterwards, only
`import re` is staged. Start at `Unstaging.begin`.

The index may have content that is not in the worktree, as when a file was edited after `git add`. Such content is never
lost: it either stays staged, or is backed up in the edit history.

Each path has three things here:

- ``entry``: its index entry before the undo, or None.
- ``file``: its uncommitted changes before the undo. Its lines have "owners", who added or removed them. ``file.base``
  is its entry in HEAD, or None. ``file.mode`` is its Git mode in the worktree, or 0 if it is deleted.
  ``file.earlier_mode`` is its mode in HEAD, under its old name if it was renamed. For a new file, that is 0o100644.
- ``step``: the plan for the path. ``step.target`` is the version that the file gets. None stands for HEAD's version,
  and a target whose ``mode`` is 0 for a deletion.

A file's content has two forms: the one on disk, and the one that Git stores. They differ if Git converts the file, as
it turns CRLF into LF under `core.autocrlf`. The index and ``file.content`` have Git's form.
"""

import stat
from collections.abc import Collection, Mapping, Sequence
from typing import Literal

from msgspec.structs import replace

from synapse_git.base import content_kinds, repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index
from synapse_git.changes.uncommitted import separation, staged_versions, worktree_files
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, FileWork
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.choose.choice import owner_filter
from synapse_git.changes.undo.choose.trails import Trail
from synapse_git.changes.undo.model import hunks
from synapse_git.changes.undo.model.steps import UndoStep
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.changes.undo.write.moved_entries import MovedEntries
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writers
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.history.recovery import backups
from synapse_git.repo import uncommitted
from synapse_git.repo.git_objects import TreeEntry

# What becomes of an index entry: it is kept as it is, reset to HEAD's entry, or replaced by a new mode and content.
_Outcome = Literal["keep", "reset"] | tuple[int, bytes]


class Unstaging:
    """Updates the index for one undo. Call `begin` before the files are written, and `end` afterwards.

    The caller holds `index.locked`. Methods may raise `CheckoutError` and `OSError`.

    Args:
        files: by path, the changed files before the undo.
        staged: by path, the index entries before the undo.
        strip: takes the owners of a line in ``step.lines``, and returns them without those whose changes are undone. In
            an undo of turns, those owners are single turns, such as "Ana's turn 3".

    Attributes:
        kept_at: by path, the time of the backup of a staged version that existed only in the index.
    """

    def __init__(
        self,
        work: CheckoutChanges,
        files: Mapping[str, FileWork],
        staged: Mapping[str, TreeEntry],
        strip: OwnerFilter,
        request: UndoRequest,
    ) -> None:
        self.kept_at: dict[str, float] = {}
        self._work = work
        self._files = files
        self._staged = staged
        self._actor = request.acting
        # Each set of lines needs its own filter. `step.lines` may be owned by turns, and go with `_strip_chosen`. The
        # recorded lines in `file` are owned by "Ana", whatever the turn, and go with `_strip_whole_writer`. That filter
        # also covers the changes that Ana has taken over from others.
        self._strip_chosen = strip
        self._strip_whole_writer = owner_filter(request, inherited=True)
        self._unstaged: set[str] = set()
        self._fully_staged: set[str] = set()

    def begin(self, steps: Sequence[UndoStep], targets: Mapping[str, Blob], trails: Mapping[str, Trail]) -> None:
        """Unstage the changes that are about to be undone.

        Call this before the files change. If the process is killed halfway, a second undo finds only the changes that
        the files still have. It would miss changes that are left only in the index.

        Args:
            targets: by path, the version that the undo writes to the worktree. This is ``step.target`` ready to be
                written: in the form on disk, and with HEAD's version filled in for None.
            trails: by path, the entries of the edit history that are undone, and the other entries since. They show,
                for example, that the agent has deleted a file. Only `MovedEntries` reads them.
        """
        if not steps:
            return
        # `entries` collects the paths that get HEAD's entry. `contents` collects those that get a new mode and text.
        contents: dict[str, tuple[int, bytes]] = {}
        with index.private_copy(self._work.tree) as index_copy:
            moved = MovedEntries(self._work, index_copy, targets, trails)
            # After `git mv a.py b.py`, renaming the file back would leave the entry under b.py. So first reset the
            # entries that the undone changes moved or removed. Here that is `{"a.py": HEAD's entry, "b.py": None}`.
            entries = moved.corrections()
            listed = index_copy.git("ls-files", "--modified", "-z", "--", *uncommitted.specs(targets))
            modified = set(map(repo_paths.from_bytes, listed.split(b"\0")))
            for step in steps:
                file, entry = self._files.get(step.path), self._staged.get(step.path)
                # Skip a file that has nothing staged, or that was just reset. Also skip an entry that has none of the
                # undone changes, which is what `is_in_place` means: Ana is undone, and only Ben's line is staged.
                if file is None or entry == file.base or step.path in entries or moved.is_in_place(step.path):
                    continue
                if step.is_committed:
                    # HEAD may have some of the undone changes, as in `undo 3 --committed`.
                    contents |= self._without_uncommitted(step, file, entry)
                elif entry is None:
                    # After `git rm a.py`, the file is gone from the worktree too, and its entry comes back. After
                    # `git rm --cached a.py`, the file is still there, and the staged deletion stays.
                    if not file.mode:
                        entries[step.path] = file.base
                elif file.mode and (step.path not in modified or _has_current_content(entry, file)):
                    # `git add a.py` staged both Ana's and Ben's lines, and Ana is undone. Reset the entry for now:
                    # `end` stages the file again, with Ben's lines.
                    # Neither test is enough alone. Git calls the file modified after a mere `chmod +x`. And
                    # `_has_current_content` is false if `file.content` is None, as for a very large file.
                    entries[step.path] = file.base
                    self._fully_staged.add(step.path)
                elif (staged := self._work.tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES)) is not None:
                    # The file was edited after `git add`, so the staged version needs an undo of its own. The entry
                    # stays as it is if the outcome is "keep", or if its content is missing or too large to read.
                    match self._outcome_for_staged(step, file, entry, staged):
                        case "reset":
                            self._back_up_if_lost(file, entry, staged, remaining=b"")
                            entries[step.path] = file.base
                        case (mode, remaining):
                            self._back_up_if_lost(file, entry, staged, remaining)
                            contents[step.path] = mode, remaining
            if entries or contents:
                index_copy.put(entries)
                index_copy.put_contents(contents)
                index_copy.install()
        self._unstaged = {*entries, *contents}.intersection(targets)

    def end(self, written: Collection[str]) -> None:
        """Update the index once the files in ``written`` have been written.

        A file that was staged as a whole is staged again, with the changes that remain in it. A file that could not be
        written gets its old entry back.
        """
        if not written and not self._unstaged:
            return
        entries = {path: self._staged.get(path) for path in self._unstaged.difference(written)}
        for path in written:
            file, entry = self._files.get(path), self._staged.get(path)
            if entry and path not in self._unstaged and (file is None or entry == file.base):
                # Putting the same entry again drops the index's cached file size. That size may be wrong now, if the
                # undo has changed the line endings.
                entries[path] = entry
        changed = {path: file for path in self._fully_staged.intersection(written) if (file := self._work.file(path))}
        with index.private_copy(self._work.tree) as index_copy:
            index_copy.put(entries)
            index_copy.add(path for path, file in changed.items() if file.mode)
            index_copy.refresh()
            index_copy.install()

    def mark_entries(self, written: Collection[str]) -> None:
        """Note in the undo's history entries which files were unstaged, so that `redo` can report them."""
        store, worktree = self._work.store, self._work.worktree
        with store.transaction():
            for path in self._unstaged.intersection(written):
                for stored in store.latest_entries_of(worktree, path, limit=1):
                    store.put_entry(worktree, path, replace(stored.entry, unstaged=True), replaces=stored.id)

    def _without_uncommitted(
        self, step: UndoStep, file: FileWork, entry: TreeEntry | None
    ) -> dict[str, tuple[int, bytes]]:
        """Return the staged version without the undone changes that are not yet committed, keyed by its path.

        Say the agent committed `retry()`, then staged `log()`, and both are undone. `log()` leaves the index. `retry()`
        stays there as in HEAD, so its removal is an unstaged change. The result is empty if the entry should stay as it
        is.
        """
        # `divisible_lines` are the file's lines with their owners. They are None for a binary or filtered file.
        if not (entry and step.target and step.target.mode and file.divisible_lines):
            return {}
        result = step.target.content or b""
        if file.state.stored:
            # `stored` is set only if Git converts this file. The recorded lines have Git's form, with LF.
            result = result.replace(b"\r\n", b"\n")
        # The agent may also have staged `save()` in a turn that is not undone. `_strip_whole_writer` cannot tell that
        # change from `log()`, but the undo's result can, since it still has `save()`. So `only_differing` leaves the
        # agent's name only on the changes where the file differs from the result. The others get a made-up owner, whom
        # the filter does not remove, and so they stay staged.
        lines = hunks.only_differing(line_matching.split(result), file.divisible_lines, self._strip_whole_writer)
        staged = self._work.tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES)
        if not staged:
            return {}
        return {step.path: (entry.mode, _without_undone(staged, lines, self._strip_whole_writer))}

    def _outcome_for_staged(self, step: UndoStep, file: FileWork, entry: TreeEntry, staged: bytes) -> _Outcome:
        """Decide what becomes of an entry whose content, ``staged``, is not the worktree's file. This changes nothing.

        Say Ana's `import os` and Ben's `import re` were staged, and Ben has then added `import sys`. After Ana's undo,
        only `import re` is staged.
        """
        lines = _lines_in_git_form(step, file)
        if lines is not None and staged and content_kinds.is_text(staged) and stat.S_ISREG(entry.mode):
            remaining = _without_undone(staged, lines, self._strip_chosen)
            # If nothing is left of a new file, remove its entry instead of staging an empty file.
            if not remaining and not file.base:
                return "reset"
            return _staged_mode_after_undo(step, file, entry), remaining
        # The staged version cannot be divided by line, as with logo.png. Reset the entry if the undo deletes a new
        # file, or if the file goes back to HEAD's version and the undone writer made the staged one.
        deletes_new_file = not file.base and not (step.target and step.target.mode)
        if deletes_new_file or (step.target is None and self._is_by_undone_writer(step.path, entry)):
            return "reset"
        return "keep"

    def _back_up_if_lost(self, file: FileWork, entry: TreeEntry, staged: bytes, remaining: bytes) -> None:
        """Save ``staged`` in the edit history if it has a line that is neither in ``remaining`` nor in the file.

        That happens when a binary file was staged and then overwritten. Only the index has the staged content, and
        the entry is about to be reset, or replaced by ``remaining``.
        """
        elsewhere = {*line_matching.split(remaining), *line_matching.split(file.content or b"")}
        if not elsewhere.issuperset(line_matching.split(staged)):
            # The history keeps files as they are on disk. `state.copy` is its record of the current file, with the full
            # permissions, such as 0o600. The backup gets those too, unless another Git mode is staged.
            on_disk = worktree_files.checked_out(self._work.tree, {file.path: Blob(entry.mode, staged)})[file.path]
            backup_mode = file.state.copy.mode if file.mode == entry.mode else entry.mode
            store, worktree = self._work.store, self._work.worktree
            at = backups.keep_staged(store, worktree, file.path, backup_mode, on_disk.content or b"", self._actor)
            self.kept_at[file.path] = at

    def _is_by_undone_writer(self, path: str, staged: TreeEntry) -> bool:
        """Return true if the writer whose changes are undone ever left the file with the staged content."""
        writers = staged_versions.writers_of(self._work, path, staged)
        return any(_is_undone(frozenset({writer}), self._strip_chosen) for writer in writers)


def _is_undone(owners: Writers, strip: OwnerFilter) -> bool:
    """Return true if a change has owners, and ``strip`` removes all of them."""
    return bool(owners) and not strip(owners)


def _without_undone(staged: bytes, lines: Sequence[Line], strip: OwnerFilter) -> bytes:
    r"""Return the ``staged`` text with the undone changes reverted. ``lines`` are the file's lines with their owners.

    Ana has replaced `old` with `new`, and Ben has added `one`. After `git add`, Ben has added `two`. Ana is undone:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("ana",))}), frozenset({Writer(("ben",))})
    >>> lines = [Line(b"old\n", removed_by=ana), Line(b"new\n", ana), Line(b"one\n", ben), Line(b"two\n", ben)]
    >>> _without_undone(b"new\none\n", lines, strip=lambda owners: owners - ana)
    b'old\none\n'
    """
    # The staged text has no owners. `align` finds which of `lines` it has (`new`, `one`) and lacks (`old`, `two`).
    aligned = separation.align(lines, line_matching.split(staged))
    # Switching a change off drops the lines that it added (`new`), and restores those that it removed (`old`). Every
    # other change stays staged or unstaged, as it was.
    return separation.join(separation.switched(aligned, lambda owners: _is_undone(owners, strip), on=False))


def _staged_mode_after_undo(step: UndoStep, file: FileWork, entry: TreeEntry) -> int:
    """Return the mode for an entry that gets new content."""
    # The index has another mode than the file, as after `git update-index --chmod=+x`. That mode stays.
    if entry.mode != file.mode:
        return entry.mode
    # The file's current mode is staged, so the entry follows the file. A staged `chmod +x` is undone with the file's.
    if step.target and step.target.mode:
        return step.target.mode
    # The file goes back to HEAD's version, or is deleted.
    return file.earlier_mode


def _has_current_content(entry: TreeEntry, file: FileWork) -> bool:
    """Return true if the entry has the file's content, with either the file's current mode or its earlier one."""
    return has_content(entry, file.content) and entry.mode in (file.mode, file.earlier_mode)


def _lines_in_git_form(step: UndoStep, file: FileWork) -> Sequence[Line] | None:
    """Return ``step.lines`` as Git stores them, so that they can be compared with a staged text.

    The result is None if the step has no lines, or if a filter changes more than their line endings.
    """
    # `step.raw` is true if the step has the form on disk. `state.stored` is the id of the content in Git's form, and is
    # set only if the two forms differ. The lines need converting only if both hold.
    if step.lines is None or not step.raw or not file.state.stored:
        return step.lines
    # `state.copy.blob` is the id under which the edit history keeps the file as it is on disk.
    on_disk = file.load(file.state.copy.blob) or b""
    if on_disk.replace(b"\r\n", b"\n") != file.content:
        return None
    return [line._replace(text=line.text.replace(b"\r\n", b"\n")) for line in step.lines]
