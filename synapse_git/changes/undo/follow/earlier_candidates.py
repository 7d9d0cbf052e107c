"""Find the version that one file had before a writer's changes, if an undo of that writer could simply restore it.

A "writer" is an agent or the user. In the examples, Ben is being undone. Say Ana adds `check()` to a.py, and Ben then
overwrites the file. Taking out Ben's lines would not bring `check()` back, but restoring the version before his write
does. That version is a "candidate", because `writer_versions` still has to check it against the other files.

If a file has no candidate, `writer_parts` undoes it by its present owners. Ben's lines are then taken out. A file that
is Ben's alone goes back to HEAD's version, and a binary file that others have changed too is left as it is.

Start at `EarlierCandidates.before_last_writes`. It works on three kinds of values:

- An `Entry` is the history's record of one change. Its ``before`` is the version that it replaced, or None if that was
  HEAD's version. Its ``owners`` are the writers who had uncommitted changes in that version.
- A `FileWork` is a file that differs from HEAD now, and None stands for a file that does not. Its ``owned`` says who
  added or removed each line (the "line owners"). It has three sets of writers:

  - ``owned.whole`` own the changes that are not in lines, such as a new mode or a binary content;
  - ``owned.owners`` are those, and the owners of all lines;
  - ``owned.writers`` are those, and whoever has only touched up others' lines, as by a rename.

- ``strip`` takes Ben out of a set of writers. So ``strip(writers)`` are the others, and is empty if there is only Ben.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import Blob, FileWork, Work
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.follow import last_writes
from synapse_git.changes.undo.follow.last_writes import LastWrites
from synapse_git.changes.undo.model import hunks, steps
from synapse_git.changes.undo.model.parts import EarlierVersion
from synapse_git.changes.undo.model.steps import TimeSpan
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import count_code
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers, names
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Entry
from synapse_git.repo import refs
from synapse_git.repo.git_objects import GITLINK, TreeEntry


class EarlierCandidate(NamedTuple):
    """An earlier version that a file might go back to. Its lines are given as by `code_of`.

    Say Ana has added `check()` to a.py, and Ben has moved that line to b.py. The line is in ``moved_out`` of a.py, and
    in ``moved_in`` of b.py.

    Attributes:
        owners: who had uncommitted changes in that version.
        code: the lines of that version.
        moved_in: others' lines that the file has now, and that the earlier version lacks.
        moved_out: others' lines that only the earlier version has, and that Ben has not overwritten.
    """

    earlier: EarlierVersion
    owners: Writers = NOBODY
    code: frozenset[bytes] = frozenset()
    moved_in: frozenset[bytes] = frozenset()
    moved_out: frozenset[bytes] = frozenset()


class EarlierCandidates:
    """Finds the candidates for the undo of one writer. Methods may raise `CheckoutError`.

    Attributes:
        files: all files with uncommitted changes, by path.
        present_owners: everybody who has an uncommitted change in one of them.
    """

    def __init__(self, work: Work, versions: FileVersions, strip: OwnerFilter, files: Mapping[str, FileWork]) -> None:
        self._work = work
        self._versions = versions
        self._strip = strip
        self._head = refs.head(work.tree.git_dir)
        self.files = files
        self.present_owners = NOBODY.union(*(file.state.ownership.owners for file in files.values()))

    def before_last_writes(self, path: str, *, is_old_name: bool) -> EarlierCandidate | None:
        """Return the version before Ben's latest consecutive changes, or None if it cannot be used.

        ``is_old_name`` is true if Ben has renamed the file away from ``path``.
        """
        file = self.files.get(path)
        # After edits by Ben, Ana and Ben, `last.entries` has only Ben's second edit, and `last.are_all` is false. The
        # version before that edit still has his first one.
        last = last_writes.find(self._work, path, file, self._strip)
        if last is None:
            return None
        if file is None:
            # The file equals HEAD's version, as after Ben's `git restore a.py`. If that destroyed others' changes (the
            # entry has `victims`), it is up to `synapse-git recover` to bring them back.
            is_loss = any(entry.victims for entry in last.entries)
            return self.before(path, last.entries) if last.are_all and not is_loss else None
        # A binary, filtered or deleted file has no `divisible_lines`, and goes to `_before_indivisible`. A deleted file
        # (mode 0) stays here if Ben has only renamed it, or if the deletion is his alone.
        is_plain_deletion = not file.mode and (is_old_name or not self._strip(file.owned.writers))
        if file.divisible_lines is None and not is_plain_deletion:
            return self._before_indivisible(file, last)
        for _, touch_up in line_owners.touch_ups(file.owned.lines or ()):
            if touch_up.committed and not self._strip(touch_up.by):
                # Ben renamed `load` to `read`, also in Ana's uncommitted line (a "touch-up"), and his rename has been
                # committed since. The earlier version would call `load` again.
                return None
        candidate = self.before(path, last.entries) if last.are_all else None
        if candidate and _was_adopted(file, last.entries[0], candidate, self._strip):
            return None
        return candidate

    def before(self, path: str, entries: Sequence[Entry]) -> EarlierCandidate | None:
        """Return the version before Ben's ``entries`` as a candidate, or None if the history has not kept it."""
        first, file, in_head = entries[0], self.files.get(path), self.in_head(path)
        # If the history tracks a file that is not among the changed files, Git ignores it or hides its changes.
        is_ignored_or_hidden = file is None and self._work.store.file(self._work.worktree, path)
        is_submodule = any(version and version.mode == GITLINK for version in (in_head, file))
        if is_ignored_or_hidden or is_submodule:
            return None
        # An `EarlierVersion` without content stands for HEAD's version.
        as_in_head = EarlierVersion(None, TimeSpan.before(first), raw=False)
        if first.before is None and not (file and self._strip(file.owned.writers)):
            # Ben started from HEAD's version, and the file has nobody else's lines. So no lines need to be compared.
            return EarlierCandidate(as_in_head)
        head = self._versions.load(VersionRef.of_git(path, in_head)) or MISSING
        version = steps.load(self._work, first.before) if first.before else head
        if version is None:
            return None
        # There are two ways to undo Ben: restore `version`, or take his lines out of the present file (`by_lines`).
        by_lines = undone_by_lines(file, self._strip) or head
        earlier = self._with_line_owners(file, first, version, by_lines) if first.before else as_in_head
        # Others' lines that are in only one of the two results may have moved between files.
        code, code_by_lines = code_of(version.content), code_of(by_lines.content)
        moved_in = (code_by_lines - code).keys() & others_code(file, self._strip)
        moved_out = code - code_by_lines - code_of(head.content)
        # Lines that others had added, that Ben overwrote, and that survive nowhere (`entry.lost`), have not moved.
        for entry in entries:
            for hunk in entry.lost:
                moved_out -= Counter(hunk.added)
        return EarlierCandidate(earlier, first.owners, frozenset(code), frozenset(moved_in), frozenset(moved_out))

    def _before_indivisible(self, file: FileWork, last: LastWrites) -> EarlierCandidate | None:
        """Return the version before ``last``, for a file that cannot be undone line by line.

        Say Ana replaces logo.png, and Ben then overwrites it. The undo restores Ana's picture, and not HEAD's. The
        version may have older changes by Ben. It is accepted because such a file cannot be undone any other way.
        """
        first, others = last.entries[0], self._strip(file.owned.writers)
        if others == file.owned.writers:
            # Ben has nothing to undo in the file.
            return None
        if first.before is None:
            # Ben started from HEAD's picture. Going back to it is right only if all of the file's changes are his.
            return self.before(file.path, last.entries) if last.are_all and not others else None
        # An entry's `victims` lost uncommitted changes through it. In the example, that is Ana.
        has_overwritten = bool(others) or any(entry.victims for entry in last.entries)
        brings_back_others = has_overwritten and self._strip(first.owners)
        if not brings_back_others and not file.is_filtered:
            # Nobody else's changes need to come back, so the file needs no candidate. A notebook whose outputs a Git
            # filter strips needs one even then: HEAD's version lacks the outputs, and only the history's copy has them.
            return None
        target = steps.load(self._work, first.before)
        if target is None:
            return None
        # After the undo, `diff` must show the restored picture as Ana's, so `owned` names its owners. If the version is
        # text, the entry may have recorded who owned each line.
        has_lines = not file.is_filtered and bool(target.content) and steps.is_text(target)
        owned = self._recorded_owners(file, first) if has_lines else None
        # Failing those, the history can infer the lines of a single owner. Otherwise the owners get the whole file.
        can_be_inferred = has_lines and len(first.owners) == 1
        if not owned and not can_be_inferred:
            owned = Owned(lines=None, whole=first.owners)
        earlier = EarlierVersion(target, TimeSpan.before(first), owned=owned)
        return EarlierCandidate(earlier, first.owners, frozenset(code_of(target.content)))

    def _with_line_owners(self, file: FileWork | None, first: Entry, version: Blob, by_lines: Blob) -> EarlierVersion:
        """Return ``version``, which the entry ``first`` replaced, with its line owners if they are known.

        ``by_lines`` is the file as `undone_by_lines` gives it.
        """
        owned = self._recorded_owners(file, first)
        as_in_git = Blob(version.mode, last_writes.in_gits_form(version.content or b"", file))
        if file and file.divisible_lines and not file.origin and as_in_git == by_lines:
            # Both ways to undo Ben give the same file, and it was not renamed (`origin`). Return it in the form that
            # Git stores (`raw=False`), as the line owners have it, so that an undo of single hunks can use them too.
            rest = hunks.remainder(file.divisible_lines, self._strip)
            owned = owned or Owned(rest.lines, self._strip(file.owned.whole))
            return EarlierVersion(as_in_git, TimeSpan.before(first), raw=False, owned=owned)
        return EarlierVersion(version, TimeSpan.before(first), owned=owned)

    def _recorded_owners(self, file: FileWork | None, first: Entry) -> Owned | None:
        """Return the line owners of the version that the entry ``first`` replaced, if they are known and current."""
        # If Ana had lines then, and has no changes anywhere now, her lines may have been given to somebody else.
        # Storing the entry's owners after the undo would give those lines back to her.
        return last_writes.owners_before(self._work, first, file) if first.owners <= self.present_owners else None

    def in_head(self, path: str) -> TreeEntry | None:
        return index.file_at(self._work.tree, self._head, path)


def _was_adopted(file: FileWork, first: Entry, candidate: EarlierCandidate, strip: OwnerFilter) -> bool:
    """Return true if changes have passed to another owner since Ben's entry ``first``, as by `synapse-git adopt`.

    The entries do not record an adoption, so three signs of one are checked. If one shows, the line owners are right,
    and the earlier version must not be used. The file is then undone by its present owners.
    """
    # Compare names, since one agent's `Writer` values differ in details, such as how the change was attributed.
    owners_then = set(names(first.owners))
    has_new_owner = not owners_then.issuperset(names(strip(file.owned.owners)))
    # Ana has changes in the file now, had none before `first`, and has not written it since. So she has adopted them,
    # unless Ben brought her lines in: by a move (`moved_in`), or by renaming her file (`origin` is the old file).
    if has_new_owner and not candidate.moved_in and not file.origin:
        return True
    # The other two signs are lines that the earlier version has, and that taking out Ben's lines would not leave.
    if not candidate.code:
        return False
    only_in_earlier = candidate.code - code_of((undone_by_lines(file, strip) or MISSING).content).keys()
    lines = file.owned.lines or ()
    # Ben deleted HEAD's `import re`, and Ana has adopted that deletion. The earlier version would bring the line back,
    # and so undo a change that is now Ana's.
    if only_in_earlier & _removed_by_others_since(first, lines, strip):
        return True
    # Ana added `check()` before `first`, and Ben has adopted her changes. The line is now his and must go, but the
    # earlier version has it.
    has_lost_owner = not owners_then.issubset(names(file.owned.owners))
    own = count_code(line.text for line in lines if line.added_by and not line.removed_by and not strip(line.added_by))
    return has_lost_owner and bool(only_in_earlier & own.keys())


def _removed_by_others_since(first: Entry, lines: Sequence[Line], strip: OwnerFilter) -> set[bytes]:
    """Return the lines of HEAD whose removal is somebody else's now, and that the file still had before ``first``."""
    removed = count_code(line.text for line in lines if strip(line.removed_by) and not line.added_by)
    # The entry stores its line owners as runs of lines. Only a run of removed lines has `texts`.
    for run in (first.ownership and first.ownership.runs) or ():
        if not run.added_by:
            removed -= count_code(run.texts)
    return set(removed)


def undone_by_lines(file: FileWork | None, strip: OwnerFilter) -> Blob | None:
    """Return the file with Ben's changes taken out line by line, or None if that is not possible."""
    if file is None or file.divisible_lines is None:
        return None
    return Blob(file.mode, hunks.remainder(file.divisible_lines, strip).content)


def others_code(file: FileWork | None, strip: OwnerFilter) -> set[bytes]:
    """Return the lines that others have added, as they would be after the undo, and in the form of `code_of`."""
    if file is None or not file.owned.lines:
        return set()
    rest = hunks.remainder(file.owned.lines, strip)
    return set(count_code(line.text for line in rest.lines if line.added_by and not line.removed_by))


def code_of(content: bytes | None) -> Counter[bytes]:
    r"""Count the lines that have a letter or digit, ignoring their layout.

    >>> code_of(b"x = 1\n\n    x=1\n}\n")
    Counter({b'x=1': 2})
    """
    return count_code(line_matching.split(content or b""))
