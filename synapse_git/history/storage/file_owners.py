"""Track who owns the uncommitted changes of one file.

A text file has owners for each line, which `line_owners` computes. This module adds the changes that have no lines,
such as a deletion, a new mode, or an edit of a binary file. Those have owners for the file as a whole.

A write is recorded in two steps. First, `first_write` or `next_write` marks what has changed with the placeholder owner
`FRESH`. Then `assign_fresh` replaces the placeholder with the real writers.

A "writer" is an agent or the user. An `Undone` is an earlier change that is no longer in the file. It lists the
"fingerprints" of its lines, which are their texts without formatting. A "touch-up" is a minor change, such as
reformatting, that leaves a line with its owner. This module does no I/O.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import lru_cache
from itertools import groupby
from operator import itemgetter
from typing import NamedTuple

import msgspec
from msgspec.structs import force_setattr, replace

from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import FRESH, Line, Undone
from synapse_git.history.lines.line_touch_ups import JudgeSwap, TouchUp
from synapse_git.history.lines.writers import NOBODY, PERSON, Chosen, Writer, Writers
from synapse_git.history.storage.blobs import blob_id
lazy from synapse_git.base import content_kinds
lazy from synapse_git.history.lines import new_head
lazy from synapse_git.repo import lfs

# Two pseudo-lines let an `Undone` describe a change of the whole file: `Content.whole` stands for the content, and
# `EXISTS` for the file's existence. Both begin with a NUL byte, which no real line has. Deleting a file removes
# `EXISTS`.
EXISTS = b"\0exists"
_DELETION = Undone(FRESH, removed=(EXISTS,))
# Takes the fields of a `Line` that are stored, other than its text.
_STORED_MARKS = itemgetter(slice(1, line_owners.STORED_FIELDS))


class Content(NamedTuple):
    """The content of a path at one time.

    Attributes:
        mode: the mode from `stat`, or 0 if nothing is at the path.
        blob: the content's id, or '' if the file was not read.
        texts: the lines as Git would store them. None unless the file is a text file of moderate size.
    """

    mode: int = 0
    blob: str = ""
    size: int = 0
    texts: Sequence[bytes] | None = None

    @property
    def whole(self) -> bytes:
        """The pseudo-line that stands for the file's whole content."""
        return b"\0" + (self.blob or "unread").encode()

    def parts(self) -> Counter[bytes]:
        """Count everything that a change can add or remove: the file's existence, its whole content, and each line."""
        if not self.mode:
            return Counter()
        return Counter([EXISTS, *([self.whole] if self.blob else []), *(self.texts or ())])


class Owned(NamedTuple):
    """The owners of a file's uncommitted changes.

    Attributes:
        lines: the lines with their owners. None unless both the file and HEAD's version are text.
        whole: the owners of any change that ``lines`` does not describe.
        removals: for a deleted file, who deleted it, and who had removed which lines of HEAD before that.
    """

    lines: list[Line] | None
    whole: Writers = NOBODY
    removals: tuple[Undone, ...] = ()

    @property
    def owners(self) -> Writers:
        """Everybody who has an uncommitted change in the file."""
        return self.whole | line_owners.owners(self.lines or ())

    @property
    def writers(self) -> Writers:
        """Everybody who has something to undo in the file: the owners, and the authors of uncommitted touch-ups."""
        touch_ups = line_owners.touch_ups(self.lines or ())
        return self.owners.union(*(touch_up.by for _, touch_up in touch_ups if not touch_up.committed))


class OwnersUpdate(NamedTuple):
    """The result of one write to a file.

    Attributes:
        owned: the owners after the write. The write's own changes are still marked `FRESH`.
        undone: the earlier changes that the write has reverted.
        returned: for a deleted file that was created again, the removals of lines from before its deletion.
    """

    owned: Owned
    undone: list[Undone]
    returned: Sequence[Undone] = ()


def content_of(raw: bytes | None, mode: int) -> Content:
    """Build the `Content` for the bytes of a file. ``raw`` is None if the file was too large to read."""
    if raw is None:
        return Content(mode)
    is_regular_file = mode >> 12 == 0o10
    is_text = is_regular_file and content_kinds.is_text(raw) and not lfs.is_pointer(raw)
    return Content(mode, blob_id(raw), len(raw), line_matching.split(raw) if is_text else None)


def first_write(head: Content, new: Content, writer: Writer) -> OwnersUpdate:
    """Compute the owners after a write that changed a file from HEAD's version, ``head``, to ``new``."""
    base = head.texts if head.mode else []
    if not new.mode:
        return OwnersUpdate(Owned(None, FRESH, (_DELETION,)), [])
    if base is None or new.texts is None:
        return OwnersUpdate(Owned(None, FRESH), [])
    lines = line_owners.write(line_owners.from_head(base), writer, new.texts).lines
    only_lines_changed = line_owners.owners(lines) and not (head.mode and _mode_differs(head, new))
    return OwnersUpdate(Owned(lines, NOBODY if only_lines_changed else FRESH), [])


def next_write(
    owned: Owned,
    old: Content,
    new: Content,
    writer: Writer,
    *,
    exact: bool,
    judge_swap: JudgeSwap,
    committed: Collection[bytes] = (),
) -> OwnersUpdate:
    """Compute the owners after a write from ``old`` to ``new``, in a file that already differed from HEAD.

    This assumes that HEAD has not moved. For the keyword arguments, see `line_owners.write`.
    """
    if not new.mode:
        return _delete(owned, old)
    if owned.lines is not None and new.texts is not None:
        lines, undone = line_owners.write(
            owned.lines, writer, new.texts, exact=exact, committed=committed, judge_swap=judge_swap
        )
        return OwnersUpdate(Owned(lines, FRESH if _mode_differs(old, new) else owned.whole), undone)
    if not old.mode:
        return _recreate(owned)
    # The versions cannot be compared by line. After an edit tool's exact replacement, or if the content is unchanged,
    # the earlier owners keep their share. Any other write counts as overwriting their changes.
    if exact or (new.blob and new.blob == old.blob):
        return OwnersUpdate(Owned(None, owned.owners | FRESH), [])
    return OwnersUpdate(Owned(None, FRESH), all_added(owned, old))


def shared(owned: Owned) -> OwnersUpdate:
    """Compute the owners after a write whose versions cannot be compared: the new writer joins the earlier owners."""
    return OwnersUpdate(Owned(None, owned.owners | FRESH), [])


def rebase(owned: Owned, head: Content, new: Content) -> Owned:
    """Recompute the owners of the content ``new`` relative to HEAD's version, ``head``.

    This is needed when HEAD has moved, or when the two could not be compared by line before.
    """
    base = head.texts if head.mode else []
    if base is None or new.texts is None:
        return Owned(None, owned.owners or FRESH, owned.removals)
    if owned.lines is not None:
        lines = new_head.rebase(owned.lines, base)
        whole = owned.whole if head.mode and _mode_differs(head, new) else NOBODY
        return Owned(lines, whole if line_owners.owners(lines) else owned.whole or FRESH)
    # The file had owners only as a whole. Mark its changed lines as `FRESH`, and then give them to those owners.
    unassigned = first_write(head, new, Writer()).owned
    return unassigned if owned.whole == FRESH else assign_fresh(unassigned, owned.whole)


def fresh_change(owned: Owned, new: Content) -> tuple[Counter[bytes], Counter[bytes]]:
    """Return the fingerprints of the lines that the last write added, and of HEAD's lines that it removed.

    The pseudo-lines for the whole file are included.
    """
    if not new.mode:
        return Counter(), Counter([EXISTS])
    added, removed = line_owners.fresh_change(owned.lines or ())
    added[new.whole] += bool(new.blob)
    return added, removed


def assign_fresh(owned: Owned, writers: Writers, returned: Sequence[Undone] = ()) -> Owned:
    """Replace the placeholder `FRESH` with ``writers``.

    A change that brings back one of the earlier changes in ``returned`` goes to the owners of that change instead.
    """
    # If a change of the whole file has come back, its earlier owners take the place of `writers`.
    whole_file_owners = [
        hunk.owners for hunk in returned if any(text[:1] == b"\0" for text in (*hunk.added, *hunk.removed))
    ]
    writers = NOBODY.union(*whole_file_owners) or writers
    if _DELETION in owned.removals:
        earlier_removals = [replace(hunk, added=()) for hunk in returned if hunk.removed and EXISTS not in hunk.removed]
        removals = (replace(_DELETION, owners=writers), *owned.removals[1:], *earlier_removals)
        return Owned(None, NOBODY.union(*(hunk.owners for hunk in removals)), removals)
    whole = owned.whole - FRESH | writers if owned.whole >= FRESH else owned.whole
    lines = None if owned.lines is None else line_owners.assign_fresh(owned.lines, writers, returned)
    return Owned(lines, whole, owned.removals)


def _delete(owned: Owned, old: Content) -> OwnersUpdate:
    """Compute the owners of a deleted file. Writers who had removed some of HEAD's lines share the deletion."""
    if not old.mode:
        return OwnersUpdate(owned, [])
    removals = (_DELETION, *line_owners.removed_hunks(owned.lines or ()))
    return OwnersUpdate(Owned(None, NOBODY.union(*(hunk.owners for hunk in removals)), removals), all_added(owned, old))


def _recreate(owned: Owned) -> OwnersUpdate:
    """Compute the owners after a deleted file is created again.

    The deletion and all earlier removals of lines are reported as undone. `really_undone` narrows that down later.
    """
    removals = owned.removals or (replace(_DELETION, owners=owned.whole),)
    return OwnersUpdate(Owned(None, FRESH), list(removals), [hunk for hunk in removals if EXISTS not in hunk.removed])


def really_undone(undone: Iterable[Undone], owned: Owned) -> list[Undone]:
    """Return the removals in ``undone`` that were really reverted when a deleted file was created again.

    ``owned`` describes the new file. If a removed line is still missing from it, that removal was not reverted.
    """
    _, missing = line_owners.fresh_change(owned.lines or ())
    rest = (replace(hunk, removed=tuple(text for text in hunk.removed if not missing[text])) for hunk in undone)
    return [hunk for hunk in rest if hunk.removed]


def all_added(owned: Owned, old: Content) -> list[Undone]:
    """Return the changes that are undone if the file's whole content, ``old``, is deleted or overwritten."""
    hunks = line_owners.added_hunks(owned.lines or ())
    if any(hunk.size for hunk in hunks) or any(not line.added_by for line in owned.lines or ()):
        return hunks
    # The file has no owners by line, or is new and has no significant line. Report it as one piece.
    return [Undone(owned.owners, added=(old.whole,))]


def _mode_differs(one: Content, other: Content) -> bool:
    """Return true if the owner's executable bit differs. That is the only permission that Git tracks."""
    return bool((one.mode ^ other.mode) & 0o100)


# ---- the stored form ----


class Run(msgspec.Struct, frozen=True, omit_defaults=True):
    """Consecutive lines with the same owners, in the form in which they are stored.

    Only a run of removed lines stores its ``texts``, since the other lines can be read from the file. The fields other
    than ``count`` and ``texts`` are those of `Line`.
    """

    count: int
    added_by: Writers = NOBODY
    removed_by: Writers = NOBODY
    texts: tuple[bytes, ...] = ()
    touch_up: TouchUp | None = None
    corrects: Writers = NOBODY
    is_only_deleted: bool = False

    def __post_init__(self) -> None:
        # Decoding gives each run its own sets of writers, which take five times the memory of the run itself. So let
        # runs share equal sets.
        if self.added_by:
            force_setattr(self, "added_by", _interned(self.added_by))
        if self.removed_by:
            force_setattr(self, "removed_by", _interned(self.removed_by))


@lru_cache(maxsize=256)
def _interned(writers: Writers) -> Writers:
    return writers


class Ownership(msgspec.Struct, frozen=True, omit_defaults=True):
    """The stored form of `Owned`. It omits the text of the lines that are in the file."""

    runs: tuple[Run, ...] | None = None
    whole: Writers = NOBODY
    removals: tuple[Undone, ...] = ()

    @classmethod
    def of(cls, owned: Owned) -> Ownership:
        """Convert line owners to their stored form."""
        if owned.lines is None:
            return cls(None, owned.whole, owned.removals)
        runs = []
        for (added_by, removed_by, touch_up, corrects, is_only_deleted), group in groupby(owned.lines, _STORED_MARKS):
            lines = list(group)
            texts = tuple(line.text for line in lines) if removed_by else ()
            runs.append(Run(len(lines), added_by, removed_by, texts, touch_up, corrects, is_only_deleted))
        return cls(tuple(runs), owned.whole)

    @property
    def owners(self) -> Writers:
        """Everybody who has an uncommitted change in the file."""
        runs = self.runs or ()
        return self.whole.union(*{run.added_by for run in runs}, *{run.removed_by for run in runs})

    @property
    def is_provisional(self) -> bool:
        """True if a line was written or touched up during a tool call that is still open.

        The line's owner may yet change, if it turns out that the call was not running at that time.
        """
        touch_ups = (*run.touch_up.with_earlier() for run in self.runs or () if run.touch_up)
        return any(writer.seen for writer in self.owners.union(*(touch_up.by for touch_up in touch_ups)))

    def with_text(self, texts: Sequence[bytes] | None) -> Owned:
        """Expand the stored form into an `Owned`, using the file's lines, ``texts``.

        If ``texts`` is None or has the wrong number of lines, all owners share the file as a whole.
        """
        if self.runs is None or texts is None or len(texts) != sum(run.count for run in self.runs if not run.texts):
            return Owned(None, self.owners, self.removals)
        lines: list[Line] = []
        position = 0
        for run in self.runs:
            run_texts = run.texts or texts[position : position + run.count]
            first = Line(run_texts[0], run.added_by, run.removed_by, run.touch_up, run.corrects, run.is_only_deleted)
            # Most runs have one line, and `marked_like` is faster only for longer runs.
            if run.count == 1:
                lines.append(first)
            else:
                lines += line_owners.marked_like(first, run_texts)
            position += 0 if run.texts else run.count
        return Owned(lines, self.whole)

    def has_corrections_of(self, chosen: Chosen) -> bool:
        """Return true if the user has corrected lines of the agents for which ``chosen`` is true."""
        # `corrects` is also set for a change that may be either the user's or an agent's. Such a change is not a
        # correction, so check that the writer is the user (`PERSON`).
        marked = (run for run in self.runs or () if any(map(chosen, run.corrects)))
        return any(PERSON in run.added_by | run.removed_by for run in marked)

    def with_corrections_given_to(self, chosen: Chosen) -> Ownership:
        """Return a copy in which the user's corrections of the chosen agents' lines belong to those agents."""
        if self.runs is None:
            return self
        runs = []
        for run in self.runs:
            agents = frozenset(filter(chosen, run.corrects))
            if not agents:
                runs.append(run)
                continue
            added_by = agents if run.added_by == {PERSON} else run.added_by
            removed_by = agents if run.removed_by == {PERSON} else run.removed_by
            # When a writer edits its own uncommitted line, the earlier text is not kept. So drop a run that now counts
            # as both added and removed by the chosen agents.
            if not (any(map(chosen, added_by)) and any(map(chosen, removed_by))):
                runs.append(replace(run, added_by=added_by, removed_by=removed_by))
        return replace(self, runs=tuple(runs))

    def relabelled(self, relabel: Callable[[Writer], Writer]) -> Ownership:
        """Return a copy with ``relabel`` applied to every writer."""

        def changed(marks: Iterable[Writer]) -> Writers:
            return frozenset(map(relabel, marks))

        runs = [
            Run(
                run.count,
                changed(run.added_by),
                changed(run.removed_by),
                run.texts,
                run.touch_up and run.touch_up.relabelled(relabel),
                changed(run.corrects),
                run.is_only_deleted,
            )
            for run in self.runs or ()
        ]
        removals = tuple(replace(hunk, owners=changed(hunk.owners)) for hunk in self.removals)
        return Ownership(None if self.runs is None else tuple(runs), changed(self.whole), removals)
