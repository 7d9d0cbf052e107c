"""Take undone changes out of the index, so that the next commit does not include them.

The index may have content that is not in the worktree, as when a file was edited after `git add`. Such content is never
lost: it either stays staged, or is backed up in the edit history.

A file's ``base`` is its entry in HEAD, or None. Its ``mode`` is 0 if it is deleted. A step's ``target`` is what the
undo writes, where None stands for HEAD's version.

The index has contents in the form that Git stores. A file's ``state.stored`` is set if that differs from the form on
disk, as for a CRLF file under `core.autocrlf`. A step is ``raw`` if its target is in the form on disk.
"""

from __future__ import annotations

import stat
from collections.abc import Collection, Mapping, Sequence

from msgspec.structs import replace

from synapse_git.base import content_kinds, repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index
from synapse_git.changes.uncommitted import separation, staged_versions, worktree_files
from synapse_git.changes.uncommitted.checkout_work import Blob, FileWork, Work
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


class Unstaging:
    """Updates the index for one undo. Call `begin` before the files are written, and `end` afterwards.

    The caller holds `index.locked`. Methods may raise `CheckoutError` and `OSError`.

    Args:
        files: by path, the changed files before the undo.
        staged: by path, the index entries before the undo.
        strip: removes the undone writer from a set of writers.

    Attributes:
        kept_at: by path, the time of the backup of a staged version that existed only in the index.
    """

    def __init__(
        self,
        work: Work,
        files: Mapping[str, FileWork],
        staged: Mapping[str, TreeEntry],
        strip: OwnerFilter,
        request: UndoRequest,
    ) -> None:
        self.kept_at: dict[str, float] = {}
        self._work = work
        self._files = files
        self._staged = staged
        self._strip = strip
        self._actor = request.acting
        # This also removes the writer from the changes that it has taken over from others, which `strip` may spare.
        self._strip_agent = owner_filter(request, inherited=True)
        self._unstaged: set[str] = set()
        self._fully_staged: set[str] = set()

    def begin(self, steps: Sequence[UndoStep], targets: Mapping[str, Blob], trails: Mapping[str, Trail]) -> None:
        """Unstage the changes that are about to be undone.

        Call this before the files change. If the process is killed halfway, a second undo finds only the changes that
        the files still have. It would miss changes that are left only in the index.

        ``targets`` has, by path, the content that each step writes to the worktree.
        """
        if not steps:
            return
        contents: dict[str, tuple[int, bytes]] = {}
        with index.private_copy(self._work.tree) as real:
            moved = MovedEntries(self._work, real, targets, trails)
            # First reset the entries that the undone changes moved or removed, as `git mv` does.
            entries = moved.corrections()
            listed = real.git("ls-files", "--modified", "-z", "--", *uncommitted.specs(targets))
            modified = set(map(repo_paths.from_bytes, listed.split(b"\0")))
            for step in steps:
                file, entry = self._files.get(step.path), self._staged.get(step.path)
                # Skip a file that has nothing staged, that was just reset, or whose entry has none of the undone
                # changes.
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
                elif file.mode and (step.path not in modified or _is_same(entry, file)):
                    # `git add a.py` staged both Ana's and Ben's lines, and Ana is undone. Reset the entry for now:
                    # `end` stages the file again, with Ben's lines.
                    entries[step.path] = file.base
                    self._fully_staged.add(step.path)
                elif rest := self._staged_remainder(step, file, entry):
                    if rest.content is None:
                        entries[step.path] = file.base
                    else:
                        contents[step.path] = rest.mode, rest.content
            if entries or contents:
                real.put(entries)
                real.put_contents(contents)
                real.install()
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
        with index.private_copy(self._work.tree) as real:
            real.put(entries)
            real.add(path for path, file in changed.items() if file.mode)
            real.refresh()
            real.install()

    def mark_entries(self, written: Collection[str]) -> None:
        """Note in the undo's history entries which files were unstaged, so that `redo` can report them."""
        store, worktree = self._work.store, self._work.worktree
        with store.transaction():
            for path in self._unstaged.intersection(written):
                for stored in store.latest_entries_of(worktree, path, limit=1):
                    store.put_entry(worktree, path, replace(stored.entry, unstaged=True), replaces=stored.id)

    def _is_undone(self, owners: Writers) -> bool:
        return bool(owners) and not self._strip(owners)

    def _without_uncommitted(
        self, step: UndoStep, file: FileWork, entry: TreeEntry | None
    ) -> dict[str, tuple[int, bytes]]:
        """Return the staged version without the undone changes that are not yet committed, keyed by its path.

        The reversal of the committed changes is not staged. The result is empty if the entry should stay as it is.
        """
        # `divisible_lines` are the file's lines with their owners. They are None for a binary or filtered file.
        if not (entry and step.target and step.target.mode and file.divisible_lines):
            return {}
        result = step.target.content or b""
        if file.state.stored:
            result = result.replace(b"\r\n", b"\n")
        # The agent may also have uncommitted changes that this undo keeps. `only_differing` relabels those as another
        # writer's, so that they stay staged.
        lines = hunks.only_differing(line_matching.split(result), file.divisible_lines, self._strip_agent)
        staged = self._work.tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES)
        if not staged:
            return {}
        spans = separation.align(lines, line_matching.split(staged))
        kept = separation.switched(spans, lambda owners: bool(owners) and not self._strip_agent(owners), on=False)
        return {step.path: (entry.mode, separation.join(kept))}

    def _staged_remainder(self, step: UndoStep, file: FileWork, entry: TreeEntry) -> Blob | None:
        """Return what remains of a staged version once the undone changes are taken out.

        This is for a staged version that differs from the worktree's file. Say Ana's `import os` and Ben's `import re`
        were staged, and Ben has then added `import sys`. After Ana's undo, only `import re` is staged.

        Return None if the entry should stay as it is, and a `Blob` without content if it should be reset to HEAD.
        """
        content = self._work.tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES)
        if content is None:
            return None
        target = step.target
        vanishes = not file.base and not (target and target.mode)
        lines = _stored_lines(step, file)
        if lines is not None and content and content_kinds.is_text(content) and stat.S_ISREG(entry.mode):
            # Match the staged text against the file's lines, and revert in it the changes that are being undone.
            spans = separation.align(lines, line_matching.split(content))
            text = separation.join(separation.switched(spans, self._is_undone, on=False))
            # If the file's current mode is staged, the entry gets the mode that the undo gives the file. So a staged
            # `chmod +x` is undone with it. If another mode is staged, that mode stays.
            mode = 0
            if entry.mode == file.mode:
                mode = target.mode if target and target.mode else file.earlier_mode
            rest = Blob(mode or entry.mode, text if text or file.base else None)
        elif vanishes or (target is None and self._is_the_writers(step.path, entry)):
            # The staged version cannot be divided by line, as with logo.png. Reset the entry if the undo deletes a new
            # file, or if the file goes back to HEAD's version and the undone writer made the staged one.
            rest = Blob(0, None)
        else:
            return None
        # The staged version may have a line that is neither in the remainder nor in the file, as when a binary file was
        # staged and then overwritten. Only the index has that content, so back it up.
        elsewhere = {*line_matching.split(rest.content or b""), *line_matching.split(file.content or b"")}
        if not elsewhere.issuperset(line_matching.split(content)):
            in_worktree_form = worktree_files.checked_out(self._work.tree, {step.path: Blob(entry.mode, content)})[
                step.path
            ]
            mode = file.state.copy.mode if file.mode == entry.mode else entry.mode
            store, worktree = self._work.store, self._work.worktree
            at = backups.keep_staged(store, worktree, step.path, mode, in_worktree_form.content or b"", self._actor)
            self.kept_at[step.path] = at
        return rest

    def _is_the_writers(self, path: str, staged: TreeEntry) -> bool:
        """Return true if the writer whose changes are undone ever left the file with the staged content."""
        writers = staged_versions.writers_of(self._work, path, staged)
        return any(self._is_undone(frozenset({writer})) for writer in writers)


def _is_same(entry: TreeEntry, file: FileWork) -> bool:
    return has_content(entry, file.content) and entry.mode in (file.mode, file.earlier_mode)


def _stored_lines(step: UndoStep, file: FileWork) -> Sequence[Line] | None:
    """Return the step's lines as Git stores them, or None if a filter changes more than their line endings."""
    if step.lines is None or not step.raw or not file.state.stored:
        return step.lines
    # `copy.blob` is the id of the content on disk, and `file.content` is the content as Git stores it.
    if (file.load(file.state.copy.blob) or b"").replace(b"\r\n", b"\n") != file.content:
        return None
    return [line._replace(text=line.text.replace(b"\r\n", b"\n")) for line in step.lines]
