"""The history's entry for a changed file: who wrote what, and which of the undone changes are lost."""

from __future__ import annotations

import stat
import time
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.history.lines.line_matching import is_significant, unwrapped
from synapse_git.history.lines.line_owners import FRESH, Undone
from synapse_git.history.lines.writers import PERSON, Cause, Writer
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.recording.losses.earlier_writers import have_one_writer
from synapse_git.history.recording.losses.other_files import OtherFiles
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.recording.losses.survival import Divided, Survival
from synapse_git.history.storage import selection, turns
from synapse_git.history.storage.records import Copy, Entry, FileState
from synapse_git.history.storage.store import Store
from synapse_git.repo.git_objects import GITLINK

_MAX_SEARCHED_BYTES = 200_000_000


class RecordedChange(NamedTuple):
    """A recorded change. ``at``: its time by the file system; ``known``: the file has had this content before."""

    path: str
    at: float
    entry: Entry
    known: bool


class Entries:
    """Builds the history's entries. For one pass over a worktree. ``survival``: None if the repository is gone."""

    def __init__(self, store: Store, worktree: int, branch: str, survival: Survival | None, others: OtherFiles) -> None:
        self._store = store
        self._worktree = worktree
        self._branch = branch
        self._survival = survival
        self._others = others

    def change(self, draft: Draft, state: FileState | None) -> RecordedChange | None:
        """Build the entry for one file. None if the file has neither changed nor got its first copy."""
        one, old, cause = draft.reading, draft.reading.old, draft.cause
        copied_late = old is not None and bool(old.pending) and state is not None and not state.pending
        if not draft.changed and not copied_late:
            return None
        entry = Entry(
            at=self._time_of(cause),
            writer=cause.writer if draft.changed or not state else min(state.ownership.owners),
            call=cause.call,
            reason=cause.reason,
            branch=self._branch,
            after=_without_placeholder(state.copy) if state else Copy(one.mode, one.size, one.blob, time.time()),
            clean=one.clean,
            ignored=old.ignored if old else one.ignored,
            at_head=one.base_key,
            late=not draft.changed,
            restored=cause.restores,
            by_hooks=cause.by_hooks,
        )
        known = bool(one.blob) and self._store.had_content(self._worktree, one.path, one.blob)
        if old and draft.changed:
            rebased, generated = old.base != one.base_key, _is_generated(draft)
            before = _without_placeholder(old.copy)
            entry = replace(entry, before=before, owners=old.ownership.owners, generated=generated, rebased=rebased)
            is_only_own = have_one_writer(entry.owners) and all(map(cause.writer.overlaps, entry.owners))
            if old.ownership.runs and (rebased or not is_only_own):
                entry = replace(entry, ownership=old.ownership)
            if one.nested_in:  # no loss, but the copy may be all that is left if that repository goes
                entry = replace(entry, removal=bool(before.blob))
            if draft.undone:
                entry = self._with_losses(replace(entry, base=old.base), draft, old, put_back=known)
            elif _edits_persons_lines_away(draft):
                entry = replace(entry, removal=True, deliberate=True, base=old.base)
        return RecordedChange(one.path, one.changed_at, entry, known)

    def _time_of(self, cause: Cause) -> float:
        """The present, unless the next prompt has overtaken the recording. An entry's time decides its turn."""
        now = time.time()
        if not cause.until:
            return now
        for agent in cause.writer.agents:
            turn = turns.newest(self._store, agent)
            if turn and turn.start > cause.until:
                return cause.until
        return now

    def _with_losses(self, entry: Entry, draft: Draft, old: FileState, *, put_back: bool) -> Entry:
        """Divide the undone changes into stashed and lost ones, and drop those that are no loss.

        The stash comes first, since the entry lists those changes whoever owns them. A writer's ordinary edit of its
        own lines then needs no further search. Formatting comes last: a reset that takes only that is still a removal.
        """
        reset = _is_reset(draft)
        removal = reset or put_back or draft.overwritten
        stash, (stashed, lost) = self._in_stash(draft)
        own = _are_all_by(entry.writer, lost)
        if own and not removal and not entry.writer.seen:
            lost = []
        lost = self._not_elsewhere(lost, draft, old, own=own)
        removal = removal and _matters([*lost, *stashed])
        if lost and not own:
            lost = _without_formatting(lost, draft, reset=reset)
            removal = removal and (reset or _matters([*lost, *stashed]))
        entry = replace(entry, lost=tuple(lost), stashed=tuple(stashed), stash=stash, removal=removal)
        return _with_earlier_owners(entry, draft, old)

    def _in_stash(self, draft: Draft) -> tuple[str, Divided]:
        """Find the stash entry that has some of the undone changes, and which ones. Its id is '' if there is none."""
        hunks = draft.undone
        if draft.cause.reason == REWIND:  # the person has asked for it, so only other agents can lose something
            hunks = [hunk for hunk in hunks if any(owner.agents for owner in hunk.owners)]
        if not self._survival:
            return "", Divided([], hunks)
        return self._survival.in_stash(draft.path, hunks, draft.old.whole)

    def _not_elsewhere(self, lost: list[Undone], draft: Draft, old: FileState, *, own: bool) -> list[Undone]:
        """Drop what survives behind a link, in a copy of the file, in a commit, or among another file's new lines.

        The checks for the whole file come first, and no search runs once nothing significant is left.
        ``own``: the changes are all the writer's.
        """
        path, writer = draft.path, draft.cause.writer
        if not self._survival and self._others.is_outward_link(path, old):
            return []
        if _matters(lost) and self._others.has_a_twin(path, old, writer, draft.reading.changed_at):
            return []
        if self._survival and _matters(lost):
            lost = self._survival.not_committed(path, lost, draft.base, old.since, draft.old.whole)
        if _matters(lost) and not own:
            lost = self._others.not_copied(path, lost, writer)
        return lost


def is_worth_keeping(draft: Draft, entry: Entry) -> bool:
    """Not each change of a file that is sampled or too large."""
    one = draft.reading
    if one.excluded:
        return False
    if GITLINK in (one.mode, entry.before and entry.before.mode):
        return bool(entry.lost)
    if entry.after.database and entry.writer.agents:  # its turn names it, with or without a copy
        return True
    return entry.is_open or one.old is None or not one.pending or one.clean


def _without_placeholder(copy: Copy) -> Copy:
    """The blob of a nested repository only stands for it, and must never be written back."""
    return replace(copy, blob="") if copy.mode == GITLINK else copy


def _is_reset(draft: Draft) -> bool:
    """Is the file deleted, or as HEAD has it?"""
    return not draft.reading.mode or draft.reading.clean


def _are_all_by(writer: Writer, hunks: list[Undone]) -> bool:
    return all(owner.candidates == writer.candidates for hunk in hunks for owner in hunk.owners)


def _with_earlier_owners(entry: Entry, draft: Draft, old: FileState) -> Entry:
    """Note whose the lost lines were. Inherited ones are settled first, since that decides who the victims are."""
    if entry.lost and _is_reset(draft) and draft.cause.unnamed:
        entry = replace(entry, unnamed=True, lost=tuple(map(_as_before_inheriting, entry.lost)))
    if entry.victims and not entry.stash and old.ownership.runs:
        entry = replace(entry, ownership=old.ownership)
    return entry


def _as_before_inheriting(hunk: Undone) -> Undone:
    """An agent may discard what it has inherited only by name. Otherwise the person, or its writer, has lost it."""

    def earlier(owner: Writer) -> Writer:
        if owner.adopted_from:
            return Writer(owner.adopted_from, "probably")
        return PERSON if owner.inherited else owner

    return replace(hunk, owners=frozenset(map(earlier, hunk.owners)))


def _edits_persons_lines_away(draft: Draft) -> bool:
    if not draft.cause.exact or draft.cause.restores:
        return False
    if draft.cuts_lfs_lines:
        return PERSON in draft.owned.owners
    removed = (line for line in draft.owned.lines or () if line.removed_by == FRESH and is_significant(line.text))
    return any(_may_be_the_person(owner) for line in removed for owner in line.added_by)


def _may_be_the_person(owner: Writer) -> bool:
    """A guess during a call that still waits for permission becomes the person's if the call is declined."""
    return owner == PERSON or owner.is_doubtful or bool(owner.is_guess and owner.seen)


def _matters(hunks: list[Undone]) -> bool:
    return any(hunk.size for hunk in hunks)


def _without_formatting(hunks: list[Undone], draft: Draft, *, reset: bool) -> list[Undone]:
    """Text that is in the file as often as before, whatever its layout, was neither taken out nor brought back.

    That would miss a move, so a reset is judged as a whole.
    """
    if draft.old.texts is None or draft.new.texts is None:
        return hunks
    old, new = (unwrapped(b"".join(texts)) for texts in (draft.old.texts, draft.new.texts))
    if old == new:
        return []
    if reset or sum(hunk.size for hunk in hunks) * len(old) > _MAX_SEARCHED_BYTES:
        return hunks

    def gained(text: bytes) -> int:
        return new.count(unwrapped(text)) - old.count(unwrapped(text))

    rest = []
    for hunk in hunks:
        # Brackets and blank lines stay in the hunk, so that they come back to its owner with the other lines.
        added = tuple(text for text in hunk.added if not is_significant(text) or gained(text) < 0)
        removed = tuple(text for text in hunk.removed if not is_significant(text) or gained(text) > 0)
        rest.append(replace(hunk, added=added, removed=removed))
    return [hunk for hunk in rest if hunk.size]


def _is_generated(draft: Draft) -> bool:
    """Is it an ignored file that programs write, so that nobody misses its old content?"""
    one, cause = draft.reading, draft.cause
    if one.old is None or not one.old.ignored:
        return False
    if one.old.copy.program:
        return True
    is_program = stat.S_ISREG(one.mode) and draft.new.texts is None and bool(one.mode & stat.S_IXUSR)
    rebuilt = is_program and cause.writer.is_guess
    return selection.is_generated(one.path) or (cause.generates and bool(one.mode)) or rebuilt
