"""Find the files that the undo of a writer can restore to their exact version from before that writer's changes.

That is possible if the file has no later change by anybody else. A "writer" is an agent or the user. The alternative is
to take out the writer's lines according to the "line owners", the record of who added or removed each line. But line
owners do not show everything. The writer may have moved or overwritten others' lines, swapped the names of files, or
changed a binary file. In these cases the earlier version is exact.

Lines that moved between two files must go back in both files or in neither. So `WriterVersions.find` judges all files
together. In this module, "code" means the fingerprints (texts without layout) of the lines that have a letter or digit.
The function ``strip`` removes the undone writer from a set of owners.

A `Trail` has the history entries of one path: those to undo (``own``), and all other entries since (``others``). An
entry's ``before`` is None if the file equalled HEAD's version. Its ``at_head`` is '' if HEAD had no such file. Its
``owners`` had uncommitted changes in the file before it. A ``mode`` of 0 stands for a missing file.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import Blob, FileWork, Work
from synapse_git.changes.undo.choose import trails
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.trails import Trail
from synapse_git.changes.undo.follow import last_writes
from synapse_git.changes.undo.follow.last_writes import LastWrites
from synapse_git.changes.undo.model import hunks, steps
from synapse_git.changes.undo.model.parts import EarlierVersion
from synapse_git.changes.undo.model.steps import TimeSpan
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.writers import NOBODY, Writers, names
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Entry, EntryKind
from synapse_git.repo import refs
from synapse_git.repo.git_objects import GITLINK, TreeEntry


class _Candidate(NamedTuple):
    """An earlier version that a file might go back to.

    Say Ana has added `check()` to a.py, and the undone writer has moved that line to b.py. The line is in ``moved_out``
    of a.py, and in ``moved_in`` of b.py.

    Attributes:
        owners: who had uncommitted changes in that version.
        code: the fingerprints of that version's lines.
        moved_in: others' lines that the file has now, and that the earlier version lacks.
        moved_out: others' lines that only the earlier version has, and that the writer has not overwritten.
    """

    earlier: EarlierVersion
    owners: Writers = NOBODY
    code: frozenset[bytes] = frozenset()
    moved_in: frozenset[bytes] = frozenset()
    moved_out: frozenset[bytes] = frozenset()


class WriterVersions:
    """Finds the earlier versions for the undo of one writer. Methods may raise `CheckoutError`.

    ``files`` has all files with uncommitted changes, by path.
    """

    def __init__(self, work: Work, versions: FileVersions, choice: Choice, files: Mapping[str, FileWork]) -> None:
        self._work = work
        self._versions = versions
        self._choice = choice
        self._strip = choice.strip
        self._files = files
        self._head = refs.head(work.tree.git_dir)
        self._present_owners = NOBODY.union(*(file.state.ownership.owners for file in files.values()))

    def find(self, own: Collection[str], new_names: Mapping[str, str]) -> dict[str, EarlierVersion]:
        """Return the earlier version of each path that can safely go back to it.

        Args:
            own: the paths of the files that have lines of the writer.
            new_names: the new path of each renamed file, keyed by its old path.
        """
        # Keep only the renames that are the writer's alone. `owned.whole` has the owners of changes to the file as a
        # whole.
        renames = {old: new for old, new in new_names.items() if not self._strip(self._files[new].owned.whole)}
        named_trails = self._choice.named_trails(renames)
        undisturbed = self._undisturbed(named_trails)
        paths = {*own, *named_trails}.difference(new_names).union(renames)
        candidates = {}
        for path in paths:
            if path in undisturbed:
                candidate = self._before(path, named_trails[path].own)
            else:
                candidate = self._before_last_writes(path, is_old_name=path in renames)
            if candidate:
                candidates[path] = candidate
        for path in self._with_returning_removals(candidates, renames):
            del candidates[path]
        # Drop the candidates that would undo only half of a move or rename. A dropped file may be the other end of
        # another move, so repeat until none is dropped.
        while True:
            is_last_everywhere = not self._choice.request.pathspecs and paths & self._files.keys() <= candidates.keys()
            half_moves = self._half_moves(candidates, undisturbed, is_last_everywhere=is_last_everywhere)
            for old_and_new in renames.items():
                if not all(path in candidates for path in old_and_new):
                    half_moves.update(candidates.keys() & old_and_new)
            if not half_moves:
                return {path: candidate.earlier for path, candidate in candidates.items()}
            for path in half_moves:
                del candidates[path]

    # ---- one file ----

    def _undisturbed(self, named_trails: Mapping[str, Trail]) -> set[str]:
        """Return the paths that had no changes but the user's, and that only the undone agent has changed since."""
        users_trails = trails.in_persons_files(self._work, named_trails)
        if not any(trail.own[0].before for trail in users_trails.values()):
            # All of these files started from HEAD's version, which the line owners lead back to as well.
            return set()
        # Collect the tool calls that may have moved lines to a file in which somebody has edited or undone them since.
        disturbed_calls: set[str] = set()
        for trail in self._choice.trails.values():
            is_untracked = not trail.own[0].at_head
            if any(is_untracked or entry.kind is EntryKind.UNDO for entry in trail.others):
                disturbed_calls.update(entry.call for entry in trail.own)
        paths = set()
        for path, trail in users_trails.items():
            is_disturbed = trail.others or any(entry.call in disturbed_calls for entry in trail.own)
            if not is_disturbed and self._has_only_plain_edits(path, trail):
                paths.add(path)
        return paths

    def _has_only_plain_edits(self, path: str, trail: Trail) -> bool:
        """Return true if the writer's changes involve no filter, merge, stash, move of HEAD, undo or recovery."""
        file, in_head = self._files.get(path), self._in_head(path)
        # `is_filtered`: Git stores other content than the user sees, as with a clean filter. `how` is "git" if Git only
        # brought the lines in, as in a merge or a stash pop.
        if (file and file.is_filtered) or trail.own[0].author.how == "git":
            return False
        for entry in trail.own:
            # `at_head` and `key` both have the form "MODE BLOB".
            has_same_head = entry.at_head == (in_head.key if in_head else "")
            if not has_same_head or last_writes.involves_git(entry) or entry.kind in last_writes.REPEATING:
                return False
        return True

    def _before_last_writes(self, path: str, *, is_old_name: bool) -> _Candidate | None:
        """Return the version before the writer's latest consecutive changes, or None if it cannot be used.

        ``is_old_name`` is true if the writer has renamed the file away from ``path``.
        """
        file = self._files.get(path)
        # After edits by Ana, Ben and Ana, `last.entries` has only Ana's second edit, and `last.are_all` is false. The
        # version before that edit still has her first one.
        last = last_writes.find(self._work, path, file, self._strip)
        if last is None:
            return None
        if file is None:
            # The file equals HEAD's version, as after the writer's `git restore a.py`. If that destroyed others'
            # changes (the entry has ``victims``), it is up to `synapse-git recover` to bring them back.
            is_loss = any(entry.victims for entry in last.entries)
            return self._before(path, last.entries) if last.are_all and not is_loss else None
        is_plain_deletion = not file.mode and (is_old_name or not self._strip(file.owned.writers))
        # `divisible_lines` is None if the file cannot be undone line by line, as when it is binary, filtered or
        # deleted.
        if file.divisible_lines is None and not is_plain_deletion:
            return self._before_one_piece(file, last)
        for _, touch_up in line_owners.touch_ups(file.owned.lines or ()):
            if touch_up.committed and not self._strip(touch_up.by):
                # The writer renamed `load` to `read` in Ana's uncommitted line, and that rename has been committed
                # since. The earlier version would call `load` again.
                return None
        candidate = self._before(path, last.entries) if last.are_all else None
        if candidate and self._was_adopted(file, last.entries[0], candidate):
            return None
        return candidate

    def _before_one_piece(self, file: FileWork, last: LastWrites) -> _Candidate | None:
        """Return the version before ``last``, for a file that cannot be undone line by line.

        Say Ana replaces logo.png, and the writer then overwrites it. The undo restores Ana's picture, and not HEAD's.
        That version may have older changes by the writer. It is accepted because such a file cannot be undone any other
        way.
        """
        first, others = last.entries[0], self._strip(file.owned.writers)
        # `owned.writers` are all who have something to undo in the file. Here the undone writer is not among them.
        if others == file.owned.writers:
            return None
        if first.before is None:
            return self._before(file.path, last.entries) if last.are_all and not others else None
        # An entry's `victims` lost uncommitted changes through it. In the example, that is Ana.
        has_overwritten = bool(others) or any(entry.victims for entry in last.entries)
        if not file.is_filtered and not (has_overwritten and self._strip(first.owners)):
            # Nobody else has changes in the file, so it goes back to HEAD's version.
            return None
        target = steps.load(self._work, first.before)
        if target is None:
            return None
        has_lines = not file.is_filtered and bool(target.content) and steps.is_text(target)
        # `Owned(None, owners)` gives the file to these owners as a whole, without lines. None means that the undo sets
        # no owners, and leaves those that the history infers from the write.
        owned = None if has_lines and len(first.owners) == 1 else Owned(None, first.owners)
        if has_lines and first.owners <= self._present_owners:
            owned = last_writes.owners_before(self._work, first, file) or owned
        earlier = EarlierVersion(target, TimeSpan.before(first), owned=owned)
        return _Candidate(earlier, first.owners, frozenset(_code_of(target.content)))

    def _before(self, path: str, entries: Sequence[Entry]) -> _Candidate | None:
        """Return the version before ``entries`` as a candidate, or None if the history has not kept it."""
        first, file, in_head = entries[0], self._files.get(path), self._in_head(path)
        # The history has a record of the file, but it is not among the changed files. So Git ignores it or hides its
        # changes.
        is_ignored_or_hidden = file is None and self._work.store.file(self._work.worktree, path)
        if is_ignored_or_hidden or GITLINK in (in_head and in_head.mode, file and file.mode):
            return None
        # A target of None stands for HEAD's version. `raw` says whether a target is in the form that the worktree has,
        # such as with CRLF, and not in the form that Git stores.
        earlier = EarlierVersion(None, TimeSpan.before(first), raw=False)
        if first.before is None and not (file and self._strip(file.owned.writers)):
            # Nobody else has written the file, so it goes back to HEAD's version.
            return _Candidate(earlier)
        head = self._versions.load(VersionRef.of_git(path, in_head)) or MISSING
        version = steps.load(self._work, first.before) if first.before else head
        if version is None:
            return None
        by_owners = self._by_owners(file) or head
        if first.before:
            earlier = self._as_earlier(file, first, version, by_owners)
        code, planned = _code_of(version.content), _code_of(by_owners.content)
        moved_in = (planned - code).keys() & self._others_code(file)
        moved_out = code - planned - _code_of(head.content)
        # `entry.lost` has the earlier changes that the entry overwrote, and that survive nowhere.
        for entry in entries:
            for hunk in entry.lost:
                moved_out -= Counter(hunk.added)
        return _Candidate(earlier, first.owners, frozenset(code), frozenset(moved_in), frozenset(moved_out))

    def _as_earlier(self, file: FileWork | None, first: Entry, version: Blob, by_owners: Blob) -> EarlierVersion:
        """Return ``version``, which the entry ``first`` replaced, with its line owners if they are known.

        ``by_owners`` is the result that taking out the writer's lines would give.
        """
        owned = None
        # If an owner from that time no longer owns anything, the lines have been given to somebody else since, and the
        # stored owners are outdated.
        if first.owners <= self._present_owners:
            owned = last_writes.owners_before(self._work, first, file)
        stored = Blob(version.mode, last_writes.in_gits_form(version.content or b"", file))
        if file and file.divisible_lines and not file.origin and stored == by_owners:
            # Both methods give the same result. Return it in the form that Git stores, so that an undo of single hunks
            # can use the line owners too.
            rest = hunks.remainder(file.divisible_lines, self._strip)
            owned = owned or Owned(rest.lines, self._strip(file.owned.whole))
            return EarlierVersion(stored, TimeSpan.before(first), raw=False, owned=owned)
        return EarlierVersion(version, TimeSpan.before(first), owned=owned)

    def _was_adopted(self, file: FileWork, first: Entry, candidate: _Candidate) -> bool:
        """Return true if changes now have another owner than their history entries say, as after `synapse-git adopt`.

        The line owners are then right, and the earlier version must not be used.
        """
        strip = self._strip
        owners_then = set(names(first.owners))
        has_new_owner = not owners_then.issuperset(names(strip(file.owned.owners)))
        # Ben has changes in the file now, had none before `first`, and has not written it since. So he has adopted
        # them, unless the writer brought his lines in: by a move (`moved_in`), or by renaming a file (`origin` is the
        # old file).
        if has_new_owner and not candidate.moved_in and not file.origin:
            return True
        if not candidate.code:
            return False
        returning = candidate.code - _code_of((self._by_owners(file) or MISSING).content).keys()
        lines = file.owned.lines or ()
        newly_removed = _code(line.text for line in lines if strip(line.removed_by) and not line.added_by)
        # Leave out the lines of HEAD that had already been removed before `first`. Only a run of removed lines has
        # `texts`.
        for run in (first.ownership and first.ownership.runs) or ():
            if not run.added_by:
                newly_removed -= _code(run.texts)
        if returning & newly_removed.keys():
            # The writer deleted HEAD's `import re`, and Ben has adopted that deletion. The earlier version would bring
            # the line back, and so undo a change that is now Ben's.
            return True
        has_lost_owner = not owners_then.issubset(names(file.owned.owners))
        own = _code(line.text for line in lines if line.added_by and not line.removed_by and not strip(line.added_by))
        return has_lost_owner and bool(returning & own.keys())

    # ---- moves between files ----

    def _with_returning_removals(self, candidates: Mapping[str, _Candidate], renames: Mapping[str, str]) -> set[str]:
        """Return the paths whose earlier version has a line that somebody else removed under another file name."""
        removed = self._removed_under_interim_names()
        paths = set()
        for path, candidate in candidates.items():
            if path in renames and self._reverts_others_removal(candidate.earlier, self._files[renames[path]]):
                paths.add(path)
            elif returning := removed & candidate.code:
                by_owners = self._by_owners(self._files.get(renames.get(path, path)))
                if by_owners and returning - _code_of(by_owners.content).keys():
                    paths.add(path)
        return paths

    def _reverts_others_removal(self, earlier: EarlierVersion, renamed: FileWork) -> bool:
        """Return true if the ``earlier`` version of the old name would bring back a line that somebody else removed.

        Say the writer renames a.py to b.py, Ben deletes `import re` there, and the writer renames b.py to c.py. The
        entries of a.py and c.py do not show Ben's edit, but the earlier a.py still has `import re`.
        """
        by_owners = self._by_owners(renamed)
        if by_owners is None or renamed.origin is None:
            return False
        # `origin.head` has HEAD's lines under the old name. They are the earlier version if its `target` is None.
        texts = renamed.origin.head
        if earlier.target:
            texts = line_matching.split(earlier.target.content or b"")
        returning = Counter(map(line_matching.fingerprint, texts))
        returning -= Counter(map(line_matching.fingerprint, line_matching.split(by_owners.content or b"")))
        removed = (line.text for line in renamed.owned.lines or () if self._strip(line.removed_by))
        return any(line_matching.fingerprint(text) in returning for text in removed)

    def _removed_under_interim_names(self) -> set[bytes]:
        """Return the code that others removed from files which the writer created, and has renamed or deleted since.

        This is read from the entries, because the line owners keep no record of an uncommitted line that was removed by
        the same writer who added it.
        """
        removed: set[bytes] = set()
        for trail in self._choice.trails.values():
            # Only a file that HEAD did not have, and that is now gone from this path, had an interim name.
            if trail.own[0].at_head or trail.own[-1].after.mode:
                continue
            for entry in trail.others:
                if entry.kind is not EntryKind.EDIT or not (entry.before and entry.after.mode):
                    continue
                before, after = steps.load(self._work, entry.before), steps.load(self._work, entry.after)
                if before and after:
                    removed.update(_code_of(before.content) - _code_of(after.content))
        return removed

    def _half_moves(
        self, candidates: Mapping[str, _Candidate], undisturbed: Collection[str], *, is_last_everywhere: bool
    ) -> set[str]:
        """Return the paths whose earlier version would lose others' lines, or bring back lines that must not return.

        ``is_last_everywhere`` is true if the undo covers all files, and each changed file of the writer has a
        candidate.
        """
        returning: set[bytes] = set()
        leaving: set[bytes] = set()
        for candidate in candidates.values():
            returning |= candidate.code
            leaving |= candidate.moved_in
        staying: set[bytes] = set()
        for path in self._choice.trails.keys() - candidates.keys():
            staying |= self._others_code(self._files.get(path))
        halves = set()
        for path, candidate in candidates.items():
            lost = candidate.moved_in - returning
            unexplained = candidate.moved_out - leaving
            if unexplained & staying:
                # The writer moved Ana's `check()` from this file to b.py, which cannot go back. Her line would exist
                # twice.
                halves.add(path)
            elif lost and unexplained:
                # The writer has edited the others' lines within this file, and has not moved them.
                continue
            # The writer moved Ana's `check()` into this file from a.py, which cannot go back. Her line would be lost.
            elif lost:
                halves.add(path)
            elif unexplained and path not in undisturbed:
                # Lines would return that leave no other file. They may have been edited after the move, or their
                # writer's changes may have been undone.
                is_writers_doing = is_last_everywhere and candidate.owners <= self._present_owners
                if not is_writers_doing:
                    halves.add(path)
        return halves

    def _by_owners(self, file: FileWork | None) -> Blob | None:
        """Return the file without the writer's lines, or None if it cannot be undone line by line."""
        if file is None or file.divisible_lines is None:
            return None
        return Blob(file.mode, hunks.remainder(file.divisible_lines, self._strip).content)

    def _others_code(self, file: FileWork | None) -> set[bytes]:
        """Return the fingerprints of the lines that others have added, as they would be after the undo."""
        if file is None or not file.owned.lines:
            return set()
        rest = hunks.remainder(file.owned.lines, self._strip)
        return set(_code(line.text for line in rest.lines if line.added_by and not line.removed_by))

    def _in_head(self, path: str) -> TreeEntry | None:
        return index.file_at(self._work.tree, self._head, path)


def _code_of(content: bytes | None) -> Counter[bytes]:
    return _code(line_matching.split(content or b""))


def _code(texts: Iterable[bytes]) -> Counter[bytes]:
    return Counter(map(line_matching.fingerprint, filter(line_matching.is_significant, texts)))
