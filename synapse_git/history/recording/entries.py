"""Build the edit history's entry for a changed file: who wrote it, and whose uncommitted work was lost.

A write "undoes" the uncommitted changes that it takes out of a file. An undone change is "lost" only if it survives
nowhere else, such as in the stash, in a commit or in another file. Start reading at `Entries.change`. In names,
"person" means the user.
"""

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
    """A change of one file, with its entry in the history.

    Attributes:
        at: when the file changed, according to the file system.
        known: the file has had this content before.
    """

    path: str
    at: float
    entry: Entry
    known: bool


class Entries:
    """Builds the entries for one run of the recorder over a worktree.

    ``survival`` searches the stash and the commits for undone changes. It is None if the repository is gone.
    """

    def __init__(self, store: Store, worktree: int, branch: str, survival: Survival | None, others: OtherFiles) -> None:
        self._store = store
        self._worktree = worktree
        self._branch = branch
        self._survival = survival
        self._others = others

    def change(self, draft: Draft, state: FileState | None) -> RecordedChange | None:
        """Build the entry for one file. Return None if the file has neither changed nor got a postponed copy.

        ``state`` is the file's new record, or None if the file now equals HEAD's version.
        """
        reading, old, cause = draft.reading, draft.reading.old, draft.cause
        # ``old`` is the file's previous record. ``pending`` is set in a record whose content was not copied.
        copied_late = old is not None and bool(old.pending) and state is not None and not state.pending
        if not draft.changed and not copied_late:
            return None
        entry = Entry(
            at=self._time_of(cause),
            # An entry that only adds a postponed copy gets one of the file's owners as its writer.
            writer=cause.writer if draft.changed or not state else min(state.ownership.owners),
            call=cause.call,
            reason=cause.reason,
            branch=self._branch,
            after=_without_placeholder(state.copy)
            if state
            else Copy(reading.mode, reading.size, reading.blob, time.time()),
            clean=reading.clean,
            ignored=old.ignored if old else reading.ignored,
            at_head=reading.base_key,
            late=not draft.changed,
            restored=cause.restores,
            by_hooks=cause.by_hooks,
        )
        known = bool(reading.blob) and self._store.had_content(self._worktree, reading.path, reading.blob)
        if old and draft.changed:
            rebased, generated = old.base != reading.base_key, _is_generated(draft)
            before = _without_placeholder(old.copy)
            entry = replace(entry, before=before, owners=old.ownership.owners, generated=generated, rebased=rebased)
            # Store the earlier owner of each line, unless all lines were the writer's own and HEAD's version is the
            # same.
            is_only_own = have_one_writer(entry.owners) and all(map(cause.writer.overlaps, entry.owners))
            if old.ownership.runs and (rebased or not is_only_own):
                entry = replace(entry, ownership=old.ownership)
            # A directory above the file has become a repository of its own. Nothing is lost, but our copy may be all
            # that is left if that repository is deleted.
            if reading.nested_in:
                entry = replace(entry, removal=bool(before.blob))
            if draft.undone:
                entry = self._with_losses(replace(entry, base=old.base), draft, old, put_back=known)
            elif _edits_persons_lines_away(draft):
                entry = replace(entry, removal=True, deliberate=True, base=old.base)
        return RecordedChange(reading.path, reading.changed_at, entry, known)

    def _time_of(self, cause: Cause) -> float:
        """Return the time for the entry, which decides to which turn (the work on one prompt) the change belongs.

        That is normally the present. But if the agent's next turn has begun before the change is recorded, it is the
        latest time at which the call can have made the change.
        """
        now = time.time()
        if not cause.until:
            return now
        for agent in cause.writer.agents:
            turn = turns.newest(self._store, agent)
            if turn and turn.start > cause.until:
                return cause.until
        return now

    def _with_losses(self, entry: Entry, draft: Draft, old: FileState, *, put_back: bool) -> Entry:
        """Return ``entry`` with the undone changes sorted into stashed and lost ones. Harmless ones are dropped.

        ``put_back`` is true if the file now has a content that it has had before.
        """
        reset = _is_reset(draft)
        # An entry is a "removal" if the file was deleted, reset, put back to an earlier content or overwritten.
        removal = reset or put_back or draft.overwritten
        # Search the stash first, since the entry lists stashed changes whoever owns them.
        stash, (stashed, lost) = self._in_stash(draft)
        are_all_own = _are_all_by(entry.writer, lost)
        # A writer's ordinary edit of its own lines loses nothing, and needs no further search. That holds only once the
        # writer is confirmed: while `seen` is set, its call may turn out not to have run.
        if are_all_own and not removal and not entry.writer.seen:
            lost = []
        lost = self._not_elsewhere(lost, draft, old, own=are_all_own)
        removal = removal and _matters([*lost, *stashed])
        # Drop formatting last, since a reset that discards only formatting still counts as a removal.
        if lost and not are_all_own:
            lost = _without_formatting(lost, draft, reset=reset)
            removal = removal and (reset or _matters([*lost, *stashed]))
        entry = replace(entry, lost=tuple(lost), stashed=tuple(stashed), stash=stash, removal=removal)
        return _with_earlier_owners(entry, draft, old)

    def _in_stash(self, draft: Draft) -> tuple[str, Divided]:
        """Return the id of the stash entry that has some undone changes ('' for none), and which ones it has."""
        hunks = draft.undone
        # A "rewind" is an agent's program restoring a file to a checkpoint, as `/rewind` does. The user has asked for
        # it, so only other agents can lose something.
        if draft.cause.reason == REWIND:
            hunks = [hunk for hunk in hunks if any(owner.agents for owner in hunk.owners)]
        if not self._survival:
            return "", Divided([], hunks)
        return self._survival.in_stash(draft.path, hunks, draft.old.whole)

    def _not_elsewhere(self, lost: list[Undone], draft: Draft, old: FileState, *, own: bool) -> list[Undone]:
        """Drop the changes that survive behind a link, in a copy of the file, in a commit, or in another file's new
        lines.

        ``own`` is true if all the changes are the writer's. The checks for the whole file come first, and no search
        runs once nothing significant is left.
        """
        path, writer = draft.path, draft.cause.writer
        # The worktree is gone. If the file was only a symlink to a file outside it, that file still exists.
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
    """Return true if ``entry`` should be stored.

    Not every change is stored for a file that is too large to copy, or that is copied only now and then, like a log.
    """
    reading = draft.reading
    if reading.excluded:
        return False
    # A nested repository is worth an entry only if something was lost.
    if GITLINK in (reading.mode, entry.before and entry.before.mode):
        return bool(entry.lost)
    # The agent's turn should list the database, even if there is no copy of it.
    if entry.after.database and entry.writer.agents:
        return True
    return entry.is_open or reading.old is None or not reading.pending or reading.clean


def _without_placeholder(copy: Copy) -> Copy:
    """Clear the blob if ``copy`` is of a nested repository. That placeholder must never be written to disk."""
    return replace(copy, blob="") if copy.mode == GITLINK else copy


def _is_reset(draft: Draft) -> bool:
    """Return true if the file is deleted, or equals HEAD's version."""
    return not draft.reading.mode or draft.reading.clean


def _are_all_by(writer: Writer, hunks: list[Undone]) -> bool:
    return all(owner.candidates == writer.candidates for hunk in hunks for owner in hunk.owners)


def _with_earlier_owners(entry: Entry, draft: Draft, old: FileState) -> Entry:
    """Return ``entry`` with a record of who owned the lost lines."""
    # Handle inherited lines first, since their owners decide who the victims are. ``unnamed`` means that the call does
    # not name the file.
    if entry.lost and _is_reset(draft) and draft.cause.unnamed:
        entry = replace(entry, unnamed=True, lost=tuple(map(_as_before_inheriting, entry.lost)))
    # The "victims" are the writers who have lost changes. ``runs`` has the owners of each line.
    if entry.victims and not entry.stash and old.ownership.runs:
        entry = replace(entry, ownership=old.ownership)
    return entry


def _as_before_inheriting(hunk: Undone) -> Undone:
    """Return ``hunk`` with the owners that it had before an agent took it over, as by `adopt`.

    An agent may discard inherited work only with a command that names the file. Otherwise the work counts as lost by
    the agents from whom it was adopted, or else by the user.
    """

    def earlier(owner: Writer) -> Writer:
        if owner.adopted_from:
            return Writer(owner.adopted_from, "probably")
        return PERSON if owner.inherited else owner

    return replace(hunk, owners=frozenset(map(earlier, hunk.owners)))


def _edits_persons_lines_away(draft: Draft) -> bool:
    """Return true if an edit tool has removed or replaced uncommitted lines that may be the user's."""
    # ``exact`` marks an edit tool that quoted what it replaced, and ``restores`` an undo or a recovery.
    if not draft.cause.exact or draft.cause.restores:
        return False
    if draft.cuts_lfs_lines:
        return PERSON in draft.owned.owners
    removed = (line for line in draft.owned.lines or () if line.removed_by == FRESH and is_significant(line.text))
    return any(_may_be_the_person(owner) for line in removed for owner in line.added_by)


def _may_be_the_person(owner: Writer) -> bool:
    """Return true if ``owner`` is the user, or may turn out to be.

    A change during a call that still waits for permission is guessed to be the agent's. It becomes the user's if the
    call is declined.
    """
    return owner == PERSON or owner.is_doubtful or bool(owner.is_guess and owner.seen)


def _matters(hunks: list[Undone]) -> bool:
    """Return true if the hunks have more than blank lines and lone brackets."""
    return any(hunk.size for hunk in hunks)


def _without_formatting(hunks: list[Undone], draft: Draft, *, reset: bool) -> list[Undone]:
    """Drop the lines of ``hunks`` that the write has only reformatted.

    If a text occurs in the file as often as before, ignoring layout, it was neither taken out nor brought back.
    Counting would miss that a move was undone, so after a reset the file is only compared as a whole.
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
    """Return true if the file is ignored and written by programs, so that nobody will miss its old content."""
    reading, cause = draft.reading, draft.cause
    if reading.old is None or not reading.old.ignored:
        return False
    if reading.old.copy.program:
        return True
    is_program = stat.S_ISREG(reading.mode) and draft.new.texts is None and bool(reading.mode & stat.S_IXUSR)
    rebuilt = is_program and cause.writer.is_guess
    # ``generates`` means that a run of tests wrote the file.
    return selection.is_generated(reading.path) or (cause.generates and bool(reading.mode)) or rebuilt
