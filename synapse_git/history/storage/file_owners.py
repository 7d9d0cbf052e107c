"""Whose a file's uncommitted change is: by line where it is text, otherwise as a whole. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import lru_cache
from itertools import groupby
from operator import itemgetter
from typing import NamedTuple

import msgspec
from msgspec.structs import force_setattr, replace

from synapse_git.history.lines import line_matching, line_owners, new_head
from synapse_git.history.lines.line_owners import FRESH, Line, Undone
from synapse_git.history.lines.line_touch_ups import JudgeSwap, TouchUp
from synapse_git.history.lines.writers import NOBODY, PERSON, Chosen, Writer, Writers
from synapse_git.history.storage.blobs import blob_id
from synapse_git.repo import lfs

# Fingerprints of whole files begin with a NUL, which no text has. A deletion removes this one.
EXISTS = b"\0exists"
_DELETION = Undone(FRESH, removed=(EXISTS,))
_STORED_MARKS = itemgetter(slice(1, line_owners.STORED_FIELDS))


class Content(NamedTuple):
    """What is at a path. ``mode``: as `stat` has it, 0 if nothing is there. ``blob``: its id, '' if it was not read.

    ``texts``: its lines as Git would store them; None unless it is a text file of moderate size.
    """

    mode: int = 0
    blob: str = ""
    size: int = 0
    texts: Sequence[bytes] | None = None

    @property
    def whole(self) -> bytes:
        """The fingerprint of the file as one piece."""
        return b"\0" + (self.blob or "unread").encode()

    def parts(self) -> Counter[bytes]:
        """All that a change can add or remove: the file's existence, its content as a whole, and each line."""
        if not self.mode:
            return Counter()
        return Counter([EXISTS, *([self.whole] if self.blob else []), *(self.texts or ())])


class Owned(NamedTuple):
    """The owners of a file's uncommitted changes.

    ``lines``: None unless the file and HEAD's version are text. ``whole``: who made any other change.
    ``removals``: for a deleted file, who deleted it, and who had removed which lines of HEAD before.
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
        """Everybody who has something to undo in the file: its owners, and who has touched up their lines."""
        touch_ups = line_owners.touch_ups(self.lines or ())
        return self.owners.union(*(touch_up.by for _, touch_up in touch_ups if not touch_up.committed))


class OwnersUpdate(NamedTuple):
    """The owners after a write, with its changes still marked fresh, and the earlier changes that it undid."""

    owned: Owned
    undone: list[Undone]
    returned: Sequence[Undone] = ()


def content_of(raw: bytes | None, mode: int) -> Content:
    """Of a file that was read, or is too large to be."""
    if raw is None:
        return Content(mode)
    is_text = mode >> 12 == 0o10 and b"\0" not in raw and not lfs.is_pointer(raw)
    return Content(mode, blob_id(raw), len(raw), line_matching.split(raw) if is_text else None)


def first_write(head: Content, new: Content, writer: Writer) -> OwnersUpdate:
    """A file that was as HEAD has it is ``new`` now."""
    base = head.texts if head.mode else []
    if not new.mode:
        return OwnersUpdate(Owned(None, FRESH, (_DELETION,)), [])
    if base is None or new.texts is None:
        return OwnersUpdate(Owned(None, FRESH), [])
    lines = line_owners.write(line_owners.from_head(base), writer, new.texts).lines
    only_lines = line_owners.owners(lines) and not (head.mode and _mode_differs(head, new))
    return OwnersUpdate(Owned(lines, NOBODY if only_lines else FRESH), [])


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
    """A file that differed from HEAD, as ``old``, is ``new`` now. HEAD is taken to be where it was.

    For the options, see `line_owners.write`.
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
    if exact or (new.blob and new.blob == old.blob):
        return OwnersUpdate(Owned(None, owned.owners | FRESH), [])
    return OwnersUpdate(Owned(None, FRESH), all_added(owned, old))


def shared(owned: Owned) -> OwnersUpdate:
    """A file that cannot be compared has changed. In doubt it is shared by all who touched it."""
    return OwnersUpdate(Owned(None, owned.owners | FRESH), [])


def rebase(owned: Owned, head: Content, new: Content) -> Owned:
    """The owners of ``new`` against ``head``, which has moved or could not be compared by lines before."""
    base = head.texts if head.mode else []
    if base is None or new.texts is None:
        return Owned(None, owned.owners or FRESH, owned.removals)
    if owned.lines is not None:
        lines = new_head.rebase(owned.lines, base)
        whole = owned.whole if head.mode and _mode_differs(head, new) else NOBODY
        return Owned(lines, whole if line_owners.owners(lines) else owned.whole or FRESH)
    fresh = first_write(head, new, Writer()).owned
    return fresh if owned.whole == FRESH else assign_fresh(fresh, owned.whole)


def fresh_change(owned: Owned, new: Content) -> tuple[Counter[bytes], Counter[bytes]]:
    """The fingerprints of what the last write added and removed."""
    if not new.mode:
        return Counter(), Counter([EXISTS])
    added, removed = line_owners.fresh_change(owned.lines or ())
    added[new.whole] += bool(new.blob)
    return added, removed


def assign_fresh(owned: Owned, writers: Writers, returned: Sequence[Undone] = ()) -> Owned:
    """Give the fresh changes to ``writers``, except those that bring back one of ``returned``."""
    as_whole = [hunk.owners for hunk in returned if any(text[:1] == b"\0" for text in (*hunk.added, *hunk.removed))]
    writers = NOBODY.union(*as_whole) or writers
    if _DELETION in owned.removals:
        earlier = [replace(hunk, added=()) for hunk in returned if hunk.removed and EXISTS not in hunk.removed]
        removals = (replace(_DELETION, owners=writers), *owned.removals[1:], *earlier)
        return Owned(None, NOBODY.union(*(hunk.owners for hunk in removals)), removals)
    whole = owned.whole - FRESH | writers if owned.whole >= FRESH else owned.whole
    lines = None if owned.lines is None else line_owners.assign_fresh(owned.lines, writers, returned)
    return Owned(lines, whole, owned.removals)


def _delete(owned: Owned, old: Content) -> OwnersUpdate:
    """Who had removed lines of HEAD has a share in the deletion."""
    if not old.mode:
        return OwnersUpdate(owned, [])
    removals = (_DELETION, *line_owners.removed_hunks(owned.lines or ()))
    return OwnersUpdate(Owned(None, NOBODY.union(*(hunk.owners for hunk in removals)), removals), all_added(owned, old))


def _recreate(owned: Owned) -> OwnersUpdate:
    """That undoes the deletion, and the removals before it; see `really_undone`."""
    removals = owned.removals or (replace(_DELETION, owners=owned.whole),)
    return OwnersUpdate(Owned(None, FRESH), list(removals), [hunk for hunk in removals if EXISTS not in hunk.removed])


def really_undone(undone: Iterable[Undone], owned: Owned) -> list[Undone]:
    """``undone`` without the removals that a deleted file, now back as ``owned``, still has."""
    _, missing = line_owners.fresh_change(owned.lines or ())
    rest = (replace(hunk, removed=tuple(text for text in hunk.removed if not missing[text])) for hunk in undone)
    return [hunk for hunk in rest if hunk.removed]


def all_added(owned: Owned, old: Content) -> list[Undone]:
    """What is undone when the whole content goes."""
    hunks = line_owners.added_hunks(owned.lines or ())
    if any(hunk.size for hunk in hunks) or any(not line.added_by for line in owned.lines or ()):
        return hunks
    return [Undone(owned.owners, added=(old.whole,))]


def _mode_differs(one: Content, other: Content) -> bool:
    """Git knows only whether the file's owner may execute it."""
    return bool((one.mode ^ other.mode) & 0o100)


# ---- the stored form ----


class Run(msgspec.Struct, frozen=True, omit_defaults=True):
    """Consecutive lines with the same owners. Only removed ones carry their text: the others are in the file."""

    count: int
    added_by: Writers = NOBODY
    removed_by: Writers = NOBODY
    texts: tuple[bytes, ...] = ()
    touch_up: TouchUp | None = None
    corrects: Writers = NOBODY
    is_only_deleted: bool = False

    def __post_init__(self) -> None:
        # Decoding gives each run its own copy of its writers, which takes five times the memory of the run.
        if self.added_by:
            force_setattr(self, "added_by", _interned(self.added_by))
        if self.removed_by:
            force_setattr(self, "removed_by", _interned(self.removed_by))


@lru_cache(maxsize=256)
def _interned(writers: Writers) -> Writers:
    return writers


class Ownership(msgspec.Struct, frozen=True, omit_defaults=True):
    """`Owned` without the file's text."""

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
        """Was a line written or touched up during a call that is not settled yet?"""
        touch_ups = (one for run in self.runs or () if run.touch_up for one in run.touch_up.with_earlier())
        return any(writer.seen for writer in self.owners.union(*(one.by for one in touch_ups)))

    def with_text(self, texts: Sequence[bytes] | None) -> Owned:
        """Expand the stored form into lines.

        ``texts``: the lines of the file. If they are missing or do not fit, all owners share the whole.
        """
        if self.runs is None or texts is None or len(texts) != sum(run.count for run in self.runs if not run.texts):
            return Owned(None, self.owners, self.removals)
        lines: list[Line] = []
        at = 0
        for run in self.runs:
            run_texts = run.texts or texts[at : at + run.count]
            first = Line(run_texts[0], run.added_by, run.removed_by, run.touch_up, run.corrects, run.is_only_deleted)
            if run.count == 1:  # most runs are, and `marked_like` pays off only for longer ones
                lines.append(first)
            else:
                lines += line_owners.marked_like(first, run_texts)
            at += 0 if run.texts else run.count
        return Owned(lines, self.whole)

    def has_corrections_of(self, chosen: Chosen) -> bool:
        """Has the person corrected lines of the chosen agents? A doubtful change has the mark too, and is none."""
        marked = (run for run in self.runs or () if any(map(chosen, run.corrects)))
        return any(PERSON in run.added_by | run.removed_by for run in marked)

    def with_corrections_given_to(self, chosen: Chosen) -> Ownership:
        """As if the chosen agents had made the person's corrections of their lines."""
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
            # A writer's edit of its own line leaves no trace of the earlier text.
            if not (any(map(chosen, added_by)) and any(map(chosen, removed_by))):
                runs.append(replace(run, added_by=added_by, removed_by=removed_by))
        return replace(self, runs=tuple(runs))

    def relabelled(self, relabel: Callable[[Writer], Writer]) -> Ownership:
        """A copy with ``relabel`` applied to every writer."""

        def changed(marks: Iterable[Writer]) -> Writers:
            return frozenset(map(relabel, marks))

        def of_touch_up(touch_up: TouchUp | None) -> TouchUp | None:
            if touch_up is None:
                return None
            return replace(touch_up, by=changed(touch_up.by), earlier=tuple(map(of_touch_up, touch_up.earlier)))

        runs = [
            Run(
                run.count,
                changed(run.added_by),
                changed(run.removed_by),
                run.texts,
                of_touch_up(run.touch_up),
                changed(run.corrects),
                run.is_only_deleted,
            )
            for run in self.runs or ()
        ]
        removals = tuple(replace(hunk, owners=changed(hunk.owners)) for hunk in self.removals)
        return Ownership(None if self.runs is None else tuple(runs), changed(self.whole), removals)
