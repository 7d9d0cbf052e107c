"""List the changes of a drafted undo that the user can choose one by one.

`undo --patch` asks about each of them, and `undo -- a.py:3` picks them by line. Each is an `Offer`. If the agent added
`import os` at line 3 of a.py, changed line 16 to `limit = 25`, and created new.py, there are three offers: the hunks
a.py:3 and a.py:16, and new.py as a whole. Start at `of`.

The "draft" is the undo of all these changes. It has a "step" for each path, whose ``target`` is the version to write.
The offers are the differences between each file and that target.

A `Line` has "owners": the agents or the user who added or removed it. The function ``strip`` removes the owners whose
changes are undone from a set of owners. A version whose ``mode`` is 0 stands for a missing file.
"""

import hashlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import pairwise

from synapse_git.base import repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.separability.cuts import Cut, Paths
from synapse_git.changes.turns.file_versions import MISSING, FileVersions
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.model import hunks, steps
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.model.steps import UndoStep
from synapse_git.changes.undo.request import CONTEXT_LINES, Offer
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writers
from synapse_git.history.storage.records import Place


def of(work: CheckoutChanges, draft: Draft, strip: OwnerFilter, writers: Writers) -> Iterator[FileOffers]:
    """Yield the offers for each file of ``draft``.

    ``writers`` are owners that ``strip`` removes. Where the changed lines have to be found by a diff, they get these
    owners.

    Raises: CheckoutError.
    """
    versions = FileVersions(work.store, work.tree)
    present = {path: steps.present_version(work, path) for path in sorted(draft.steps)}
    versions.check_out(present.values())
    digest_of_files = _digest(present)
    # The undo of `mv a.py b.py` has two steps: one writes a.py, and one deletes b.py, with `moves_to="a.py"`. The
    # rename is offered once, under b.py. So skip a.py, unless another file has that name now.
    old_names = {step.moves_to for step in draft.steps.values()}
    for path, step in sorted(draft.steps.items()):
        if path not in old_names or present[path].mode:
            yield FileOffers(work, versions, draft, step, strip, writers, digest_of_files)


def with_renames_linked(work: CheckoutChanges, draft: Draft) -> Draft:
    """Link the two steps that undo a rename, for each file that only one writer has changed.

    After `mv a.py b.py`, the line owners show a deleted a.py and an unrelated new b.py. The step for b.py gets
    ``moves_to="a.py"``, so that the user is offered one rename.
    """
    linked = dict(draft.steps)
    old_names = {step.moves_to for step in draft.steps.values()}
    for file in work.files():
        step = draft.steps.get(file.path)
        # A step without a target restores HEAD's version. HEAD has no b.py, so that deletes the file.
        if step and not (step.target or step.moves_to) and file.renamed_from:
            old = file.renamed_from.file
            if old.path not in old_names and old.owners == file.owners:
                old_names.add(old.path)
                linked.setdefault(old.path, UndoStep(old.path, old.state, None))
                linked[file.path] = step._replace(moves_to=old.path)
    return replace(draft, steps=linked)


class FileOffers:
    """The changes that the undo would take out of one file.

    Attributes:
        hunks: the offer for each hunk, with its `Place`: (2, 3, 0) means that the undo replaces ``lines[2:3]`` with 0
            lines. Empty if the file can only be undone as a whole.
        whole: an offer for all changes of the file, if the hunks do not cover them, as for a rename. Otherwise None.

    ``digest_of_files`` identifies the current versions of all files of the undo. It goes into each offer's id, so a
    write to any of these files invalidates all ids.
    """

    def __init__(
        self,
        work: CheckoutChanges,
        versions: FileVersions,
        draft: Draft,
        step: UndoStep,
        strip: OwnerFilter,
        writers: Writers,
        digest_of_files: str,
    ) -> None:
        self.path = step.path
        self._step = step
        self._strip = strip
        # The file's uncommitted changes, or None if it has none.
        self._file = work.file(step.path)
        self._paths = Paths(self.path, self.path, self.path)
        self._digest_of_files = digest_of_files
        # In the undo of `mv a.py b.py`, the step for b.py only deletes it. The content is in the step for a.py.
        self._content_step = draft.steps.get(step.moves_to, step)

        # Load the two versions to compare: `_now`, and `_target` after the full undo.
        version = steps.present_version(work, self.path)
        self._now = versions.load(version) or Blob(version.mode, None)
        if self._file and not self._content_step.raw:
            # With `core.autocrlf`, the file has CRLF on disk and LF in Git. This target is in Git's form (not `raw`),
            # so use the file in that form too.
            self._now = Blob(self._file.mode, self._file.content)
        self._target = _target(work, self._content_step)
        is_replaced = not step.moves_to and any(other.moves_to == self.path for other in draft.steps.values())
        if is_replaced:
            # The agent ran `mv a.py b.py`, and then created a new a.py. The undo gives that name back to b.py, so for
            # the new file it is a deletion.
            self._target = MISSING

        # The lines of an ignored file, such as `.env`, are never shown. A file with a Git filter cannot be divided.
        is_ignored = bool(step.state and step.state.ignored)
        is_filtered = bool(self._file and self._file.is_filtered)
        self._is_text = steps.is_text(self._now) and not (is_ignored or is_filtered)
        self._texts = line_matching.split(self._now.content or b"")
        is_edited_text = self._is_text and steps.is_text(self._target)
        # A new file has no hunks, but its lines can be undone singly, and so need owners too.
        is_new_text = self._is_text and not (self._target.mode or is_replaced)
        self._lines = self._with_owners(draft.cuts.get(self.path), writers) if is_edited_text or is_new_text else ()
        self.hunks: dict[Offer, Place] = dict(self._hunk_offers()) if is_edited_text else {}
        self.whole = self._whole_offer()

    @property
    def offers(self) -> list[Offer]:
        return [*filter(None, [self.whole]), *self.hunks]

    @property
    def has_overwritten_lines(self) -> bool:
        """True if somebody else has removed lines that the undone writer had added.

        For example, the writer added `limit = 30`, and Ben has made it `limit = 25`.
        """
        added = (line for line in self._lines if line.added_by and not self._strip(line.added_by))
        return any(self._strip(line.removed_by) for line in added)

    def texts_of_changes(self) -> Iterator[tuple[Offer, Sequence[bytes], Sequence[bytes]]]:
        """Yield each offer that changes text, with the lines that the change removed and the lines that it added."""
        earlier = line_matching.split(self._target.content or b"")
        is_new = self._is_text and not self._target.mode
        is_deleted = steps.is_text(self._target) and not self._now.mode
        if self.whole and (is_new or is_deleted):
            yield self.whole, earlier, self._texts
        # Add `shift` to a row of the current file to get the corresponding row of `earlier`.
        shift = 0
        for offer, (start, end, count) in self.hunks.items():
            yield offer, earlier[start + shift : start + shift + count], self._texts[start:end]
            shift += count - (end - start)

    def only(self, chosen: Sequence[Offer]) -> tuple[UndoStep, Cut]:
        """Return the step and the cut that undo only the ``chosen`` hunks or parts of hunks.

        The file keeps its name and mode. The cut says which lines the result keeps, for the check that nothing which
        stays depends on the undone lines.
        """
        places, single_rows = [], []
        for offer in chosen:
            if offer in self.hunks:
                places.append(self.hunks[offer])
            else:
                # A part of a hunk or of a new file lists its line numbers, counted from 1.
                single_rows += [number - 1 for number in offer.added]
        # Relabel all other changes as another writer's, so that `strip` leaves them in the file.
        lines = hunks.only_at(places, self._lines, self._strip, single_rows)
        cut, remaining_lines = hunks.without(self._paths, lines, self._strip)
        # The remaining lines can be stored as the file's new owners only if they come from the stored ones. They do not
        # for a renamed file (`origin`), or if they have the form on disk (`raw`).
        file, owned = self._file, None
        if file and not (file.origin or self._content_step.raw) and self._lines == file.owned.lines:
            owned = file.owned._replace(lines=remaining_lines)
        target = Blob(self._now.mode, cut.content)
        step = self._step._replace(target=target, raw=self._content_step.raw, lines=lines, owned=owned)
        return step._replace(moves_to="", is_part=True), cut

    def _with_owners(self, cut: Cut | None, writers: Writers) -> Sequence[Line]:
        """Return the file's lines, with owners such that undoing the owners' changes gives `_target`.

        The draft's own lines are used if they give that result. They may not if the undo restores an earlier version.
        Then the changes are found by a diff, and attributed to ``writers``.
        """
        for lines in (self._content_step.lines, cut.lines if cut else None):
            if lines and line_owners.current(lines) == self._texts:
                undone, _ = hunks.without(self._paths, lines, self._strip)
                if undone.content == self._target.content:
                    return lines
        return hunks.by_diff(self._target.content or b"", self._now.content or b"", writers)

    def _hunk_offers(self) -> Iterator[tuple[Offer, Place]]:
        """Yield the offer for each hunk, with the hunk's position in the current file."""
        cut, _ = hunks.without(self._paths, self._lines, self._strip)
        texts, earlier = self._texts, line_matching.split(cut.content)
        adders = [line.added_by for line in self._lines if not line.removed_by]
        # Add `shift` to a row of the current file to get the corresponding row of `earlier`.
        shift = 0
        for place in steps.places_of(cut):
            start, end, count = place
            removed = earlier[start + shift : start + shift + count]
            # The hunk changed `limit = 30` to `limit = 25`, and added `import os` above it. The new line can be undone
            # without the rest of the hunk, if only the undone writer added it.
            inserted_rows = [start + index for index in _inserted(removed, texts[start:end])]
            added = tuple(row + 1 for row in inserted_rows if adders[row] and not self._strip(adders[row]))
            diff = _marked(" ", texts[max(start - CONTEXT_LINES, 0) : start])
            diff += _marked("-", removed)
            diff += _marked("+", texts[start:end])
            diff += _marked(" ", texts[end : end + CONTEXT_LINES])
            shift += count - (end - start)
            yield self._offer("", *hunks.touched_lines(place, len(texts)), diff, added), place

    def _whole_offer(self) -> Offer | None:
        """Return the offer for the file as a whole, or None if the hunks cover all of its changes."""
        if self._step.moves_to:
            return self._offer(f"renamed from {repo_paths.show(self._step.moves_to)}")
        if not self._now.mode:
            return self._offer("deleted")
        if not self._target.mode and self._is_text:
            added = tuple(range(1, len(self._texts) + 1)) if self._lines else ()
            return self._offer("new", 1, max(len(self._texts), 1), _marked("+", self._texts), added)
        if not self._target.mode:
            return self._offer("new")
        if self._target.mode != self._now.mode:
            return self._offer("mode changed")
        if not self.hunks and self._target != self._now:
            return self._offer("changed in one piece")
        return None

    def _offer(
        self, whole: str, first: int = 0, last: int = 0, diff: tuple[str, ...] = (), added: tuple[int, ...] = ()
    ) -> Offer:
        """Return an offer with a new id. ``whole`` says what happened to the file, and is empty for a hunk."""
        identity = _digest((self._digest_of_files, self.path, whole, first, last, diff))
        return Offer(identity, self.path, whole, first, last, diff, added=added)


def _inserted(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[int]:
    """Yield the indexes of the ``new`` lines that are pure insertions, and replace no ``old`` line.

    >>> list(_inserted([b"limit = 30"], [b"import os", b"limit = 25"]))
    [0]
    """
    pairs = line_matching.edited_pairs(old, new)
    wrapped = line_matching.rewrapped(old, new)
    # `pairs` matches old lines with their edited versions. Look at each gap between two pairs. If it has no old line,
    # its new lines are insertions, unless they come from wrapping a long line.
    for (old_above, new_above), (old_end, new_end) in pairwise([(-1, -1), *pairs, (len(old), len(new))]):
        if old_end == old_above + 1:
            yield from (index for index in range(new_above + 1, new_end) if index not in wrapped)


def _digest(value: object) -> str:
    return hashlib.sha256(ascii(value).encode()).hexdigest()[:16]


def _target(work: CheckoutChanges, step: UndoStep) -> Blob:
    """Return the version that ``step`` writes. A step without a target restores HEAD's version."""
    if step.target:
        return step.target
    file = work.file(step.path)
    if not (file and file.base):
        return MISSING
    return Blob(file.base.mode, work.tree.objects.read(file.base.id, HISTORY_MAX_FILE_BYTES))


def _marked(sign: str, texts: Sequence[bytes]) -> tuple[str, ...]:
    return tuple(sign + line_matching.without_end(text).decode(errors="replace") for text in texts)
