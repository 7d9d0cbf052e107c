"""Find the index entries that an undo has to reset because the undone changes moved or removed them.

Say an agent runs `git mv a.py b.py`. Renaming the file back is not enough, because the index would still have the entry
under b.py. The edit history does not record the index. So each entry is compared with the files as they will be after
the undo.

An entry "fits" a file if it is HEAD's version plus only changes that the file keeps. After the undo above, a.py is
"displaced": the file exists, but has no entry that fits. The entry under b.py fits a.py, so a.py is its "origin". Both
entries are reset to HEAD: a.py gets its entry back, and b.py loses its entry. Start at `MovedEntries.corrections`.

A path's "trail" has its recorded changes that are undone (``own``). It is a "round trip" if those cancel out, and
nobody else has changed the path since. A version whose ``mode`` is 0 stands for a missing file.
"""

from collections.abc import Mapping
from functools import cache, cached_property

from synapse_git.base import content_kinds
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING, FileVersions
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges
from synapse_git.changes.undo.choose.trails import Trail
from synapse_git.changes.undo.model.steps import present_version
from synapse_git.history.lines import line_matching, line_owners, same_file
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.repo import git, refs
from synapse_git.repo.git_objects import GITLINK, TreeEntry

# How many changed files to try, at most, as the origin of an entry that matches none of their versions in HEAD.
_MAX_CANDIDATES = 50


class MovedEntries:
    """Compares the index with the result of one undo. Methods may raise `CheckoutError`.

    Args:
        real: a copy of the checkout's index.
        targets: by path, the content that the undo writes to the worktree.
        trails: by path, the recorded changes that are undone, and the other changes since.
    """

    def __init__(
        self, work: CheckoutChanges, real: index.Index, targets: Mapping[str, Blob], trails: Mapping[str, Trail]
    ) -> None:
        self._work = work
        self._targets = targets
        self._trails = trails
        self._head = refs.head(work.tree.git_dir)
        # `_result(path)` is the file after the undo.
        self._result = cache(self._read_result)
        self._result_lines = cache(self._diff_result)
        # After `git mv a.py b.py` and a plain `mv b.py a.py`, the undo need not write a.py. But the first move is still
        # staged, so its entry is checked too.
        self._paths = {*targets, *(path for path, trail in trails.items() if trail.is_round_trip)}
        # After `git mv a.py tmp.py && mv tmp.py b.py` in one tool call, the history never saw tmp.py. The index still
        # has it, so also check all entries whose files are missing.
        without_file = git.fields(real.git("ls-files", "--deleted", "-z"))
        self._staged = real.entries({*self._paths, *without_file})

    def is_in_place(self, path: str) -> bool:
        """Return true if the path has an index entry, and that entry contains none of the undone changes."""
        entry = self._staged.get(path)
        return entry is not None and self._fits(entry, path)

    def corrections(self) -> dict[str, TreeEntry | None]:
        """Return HEAD's entry for each path whose index entry was removed, or came from another file.

        The value is None if HEAD does not have the path.
        """
        to_reset = set()
        origins = set()
        # First find the entries that are in the wrong place, such as the one under b.py.
        for path, entry in self._staged.items():
            # Skip unresolved conflicts, whose mode is 0, and submodules.
            if entry.mode in (0, GITLINK) or self.is_in_place(path):
                continue
            if entry_origins := self._origins(entry):
                origins.update(entry_origins)
                to_reset.add(path)
            elif path not in self._targets and self._is_undone_version(entry, path):
                to_reset.add(path)
        # Then find the files of HEAD that have lost their entry, such as a.py.
        for path in self._displaced:
            if path in self._staged or not self._in_head(path):
                continue
            # Restore a missing entry only if the undone changes moved or deleted the file. Any other staged deletion
            # comes from somebody's `git rm --cached`, and must stay.
            if path in origins or self._was_removed(path):
                to_reset.add(path)
        return {path: self._in_head(path) for path in to_reset}

    def _was_removed(self, path: str) -> bool:
        """Return true if the undone changes deleted the file at some point."""
        if path not in self._trails:
            return False
        earlier = line_matching.split(self._result(path).content or b"")
        for change in self._trails[path].own:
            if not change.after.mode:
                return True
            # `git mv a.py b.py && echo pass > a.py` in one tool call records no deletion of a.py. That case shows only
            # in the content, which then lacks the earlier lines.
            content = self._work.store.blobs.get(change.after.blob) if change.after.blob else None
            if content is not None and not same_file.has_part(earlier, line_matching.split(content)):
                return True
        return False

    def _origins(self, entry: TreeEntry) -> list[str]:
        """Return the restored paths from which this entry may have been moved."""
        # Usually `git mv a.py b.py` has moved an entry that equals HEAD's a.py.
        if paths := self._displaced_by_head.get(entry):
            return paths
        # But if Ben had staged a change in a.py before the move, the entry equals nothing in HEAD. Compare contents.
        return [path for path in self._displaced_with_changes if self._fits(entry, path)]

    @cached_property
    def _displaced(self) -> list[str]:
        """List the files that exist after the undo, but have no index entry that fits them."""
        return [path for path in sorted(self._paths) if not self.is_in_place(path) and self._result(path).mode]

    @cached_property
    def _displaced_by_head(self) -> dict[TreeEntry | None, list[str]]:
        """Group the paths that have no fitting index entry by their entry in HEAD."""
        by_entry: dict[TreeEntry | None, list[str]] = {}
        for path in self._paths:
            if not self.is_in_place(path):
                by_entry.setdefault(self._in_head(path), []).append(path)
        return by_entry

    @cached_property
    def _displaced_with_changes(self) -> list[str]:
        """List the first `_MAX_CANDIDATES` displaced files that still differ from HEAD after the undo."""
        changed = []
        for path in self._displaced:
            in_head = self._in_head(path)
            if in_head is None or not has_content(in_head, self._result(path).content):
                changed.append(path)
        return changed[:_MAX_CANDIDATES]

    def _is_undone_version(self, entry: TreeEntry, path: str) -> bool:
        """Return true if the undone changes of this path cancel out, but the entry has one of their versions.

        For example, a turn creates notes.txt, stages it, and deletes it again.
        """
        trail = self._trails.get(path)
        if trail is None or not trail.is_round_trip:
            return False
        content = self._content(entry)
        blobs = (change.after.blob for change in trail.own if change.after.blob)
        return any(has_content(TreeEntry(0, blob), content) for blob in blobs)

    def _fits(self, entry: TreeEntry, path: str) -> bool:
        """Return true if the entry is HEAD's version of the file plus none, some or all of the changes that stay.

        Say Ana has added `import os`, Ben has added `import re`, and Ana is undone. An entry with only `import re`
        fits. An entry with `import os` does not.
        """
        in_head = self._in_head(path)
        if entry == in_head:
            return True
        result = self._result(path)
        if not result.mode or entry.mode not in (result.mode, in_head and in_head.mode):
            return False
        if has_content(entry, result.content):
            return True
        content = self._content(entry)
        if not content or not content_kinds.is_text(content):
            return False
        # `align` compares the entry with the lines of HEAD and of the result, in sections. The entry does not fit if it
        # has a line that is in neither (`unknown`), or lacks one that is in both (`missing`, and not changed).
        for span in separation.align(self._result_lines(path), line_matching.split(content)):
            if span.unknown or not all(map(line_owners.is_changed, span.missing)):
                return False
        return True

    def _diff_result(self, path: str) -> list[Line]:
        """Return the lines of the file after the undo, marked with how they differ from HEAD."""
        lines = line_owners.from_head(line_matching.split(self._result(path).content or b""))
        return line_owners.diffed_against(lines, line_matching.split(self._content(self._in_head(path)) or b""))

    def _read_result(self, path: str) -> Blob:
        """Return the file after the undo, as Git would store it. The content is None for a large file."""
        work = self._work
        if path not in self._paths:
            return MISSING
        versions = FileVersions(work.store, work.tree, HISTORY_MAX_FILE_BYTES)
        mode, content = self._targets.get(path) or versions.load(present_version(work, path)) or MISSING
        if content is None or len(content) > HISTORY_MAX_FILE_BYTES:
            return Blob(mode, None)
        file = work.file(path)
        # `state.stored` is set if Git converts this file, as it turns CRLF into LF under `core.autocrlf`.
        if file and file.state.stored:
            content = work.tree.as_stored({path: content}).get(path, content)
        return Blob(mode, content)

    def _content(self, entry: TreeEntry | None) -> bytes | None:
        if entry is None or entry.mode == GITLINK:
            return None
        return self._work.tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES)

    def _in_head(self, path: str) -> TreeEntry | None:
        return index.file_at(self._work.tree, self._head, path)
