"""Reverse one undo, either in all of its files or in none. Start at `redo`.

Edits made since the undo are kept. Each restored line is attributed to its original writer again.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths, sqlite_files, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.uncommitted import patches, worktree_files
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, matches
from synapse_git.changes.undo.check import others_lines
from synapse_git.changes.undo.held_lines import CheckTargets
from synapse_git.changes.undo.model.steps import UndoStep
from synapse_git.changes.undo.request import MAY_HAVE_CHANGED, UndoRequest
from synapse_git.changes.undo.undoing import RequireYes
from synapse_git.changes.undo_stack import redo_order, redo_owners, redo_renames, standing_undos
from synapse_git.changes.undo_stack.redo_request import Blocked, Redone, RedoRequest
from synapse_git.changes.undo_stack.standing_undos import StandingUndo
from synapse_git.history.lines.writers import PERSON, YOU, Cause, Writer
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.checkout.working_tree import git_mode
from synapse_git.history.recording.losses import pending_recoveries
from synapse_git.history.recording.recorder import CauseOf, RecordedChange, Recorder
from synapse_git.history.recovery import backups, databases
from synapse_git.history.recovery.reversal import Reversals
from synapse_git.history.storage import replacing, versions
from synapse_git.history.storage.records import REDO_CALL, Copy
from synapse_git.history.storage.replacing import ConcurrentWrite, PathSnapshot, Replacer
from synapse_git.history.storage.store import Status, Stored
from synapse_git.history.storage.versions import Version


class _Write(NamedTuple):
    """One file that is ready to be written.

    Attributes:
        version: the version that the file gets.
        standing: a snapshot of what is at the path now. The edit history has a backup of it.
        target: the content of ``version``.
    """

    version: Version
    standing: PathSnapshot
    target: Blob


def redo(
    recorder: Recorder,
    request: RedoRequest,
    cause_of: CauseOf,
    require_yes: RequireYes | None = None,
    *,
    check_targets: CheckTargets = lambda *_: None,
    before_writing: Callable[[], None] = lambda: None,
) -> tuple[Redone, list[RecordedChange]]:
    """Reverse one undo. Return the result, and the changes that were recorded in the edit history.

    Nobody else may use ``recorder`` meanwhile. Raises: CheckoutError.

    Args:
        cause_of: gives the cause of any other writer's changes that are recorded along the way.
        require_yes: given if an agent asks for the redo. It is called with the paths for which the user's approval is
            needed.
        check_targets: gets the planned writes, also in a dry run. It can stop the redo by raising an exception.
    """
    work = CheckoutChanges.of(recorder)
    undos = standing_undos.find(work.store, work.worktree)
    undo = standing_undos.named(undos, request.id)
    # A "standing" undo is one that has not been reversed yet. They are listed newest first.
    later = undos[: undos.index(undo)]
    undo = undo._replace(entries=_chosen_entries(work, undo, request.pathspecs))
    writes, blocked = _plan(work, undo, later)
    if blocked:
        return Redone(blocked=blocked, first=_first_to_reverse(work, undo, later, blocked)), []
    check_targets(work, {write.version.path: write.target for write in writes})
    paths = sorted(write.version.path for write in writes)
    if request.dry_run:
        return Redone(paths, patch=_patch(work, writes)), []
    # If the user ran the undo, it may have been to get their own lines back. An agent then needs approval to remove
    # those lines again. If an agent ran the undo, the redo merely cancels it out.
    if require_yes and not undo.actor and (at_stake := _users_paths_at_stake(work, undo, writes)):
        require_yes(at_stake)
    before_writing()
    # Announce the writes first. The lines then get their writers back even if the hub (our background process) is
    # killed before it has recorded them.
    pending_recoveries.announce(work.store, [write.version for write in writes])
    try:
        if failure := _write_all(work, writes, request.kept_directories):
            return Redone(blocked=[failure]), []
        changes = _record(recorder, request, paths, cause_of)
    except (CheckoutError, OSError) as error:
        raise CheckoutError(f"the redo has failed: {error}. {MAY_HAVE_CHANGED}") from error
    finally:
        pending_recoveries.withdraw(work.store)
    if undo.writer != YOU:
        for write in writes:
            # If the undo has been committed since, the redone lines would count as the user's. `steps[0]` is the undo's
            # entry.
            redo_owners.give_back(work, write.version.steps[0], undo.writer, _content(work, write.standing))
    work.store.set_status([stored.id for stored in undo.entries], Status.CLOSED)
    return Redone(paths, unstaged=_unstaged(work, undo, writes)), changes


def _unstaged(work: CheckoutChanges, undo: StandingUndo, writes: Sequence[_Write]) -> list[str]:
    """Return the files that the undo had unstaged, and that the user may want to stage again."""
    marked = {stored.path for stored in undo.entries if stored.entry.unstaged}
    if not marked:
        return []
    with index.private_copy(work.tree) as private:
        staged = private.entries(sorted(marked))
    # Leave out a file that neither exists nor is in the index, because `git add` would fail for it.
    addable = (version.path for version, _, target in writes if target.mode or version.path in staged)
    return sorted(path for path in addable if path in marked)


def _chosen_entries(work: CheckoutChanges, undo: StandingUndo, pathspecs: Sequence[str]) -> list[Stored]:
    """Return the undo's entries that match ``pathspecs``. Raises: CheckoutError.

    If one name of a renamed file matches, the entry for its other name is included too.
    """
    named = [stored for stored in undo.entries if matches(stored.path, pathspecs)]
    chosen = list(named)
    versions = FileVersions(work.store, work.tree)
    for other in undo.entries:
        if matches(other.path, pathspecs):
            continue
        for stored in named:
            if redo_renames.is_rename(versions, other, stored) or redo_renames.is_rename(versions, stored, other):
                chosen.append(other)
                break
    return chosen


def _first_to_reverse(
    work: CheckoutChanges, undo: StandingUndo, later: Sequence[StandingUndo], blocked: Sequence[Blocked]
) -> str:
    """Return the id of a later undo that blocks this redo, and that can itself be reversed now.

    Return '' if reversing later undos would not help.
    """
    needed = redo_order.needed_before(work, undo, later, {file.path for file in blocked})
    if not needed:
        return ""
    first = needed[0]
    newer = later[: later.index(first)]
    _, also_blocked = _plan(work, first, newer)
    if also_blocked:
        return _first_to_reverse(work, first, newer, also_blocked)
    return first.id


def _plan(
    work: CheckoutChanges, undo: StandingUndo, later: Sequence[StandingUndo]
) -> tuple[list[_Write], list[Blocked]]:
    """Return the writes that would reverse the undo, and the files in which it cannot be reversed."""
    reversals = Reversals(work.store, work.tree.objects)
    renamed = redo_renames.with_later_edits(work, undo, later)
    writes, blocked = [], []
    for stored in undo.entries:
        before_undo = versions.before(work.store, work.tree.root, stored)
        try:
            # `is_back` is true if the file already has all the undone changes again.
            if not reversals.is_back(before_undo):
                writes.append(_plan_file(work, reversals, before_undo, undo, renamed.get(before_undo.path)))
            elif _newest_in(later, [before_undo.path]):
                # The file seems to need no redo, but only because a later undo has changed it further.
                blocked.append(Blocked(before_undo.path, "a later undo has changed the same lines"))
        except CheckoutError as error:
            blocked.append(Blocked(before_undo.path, str(error)))
        except OSError as error:
            blocked.append(Blocked(before_undo.path, error.strerror or str(error)))
    return writes, blocked


def _plan_file(
    work: CheckoutChanges, reversals: Reversals, before_undo: Version, undo: StandingUndo, renamed: Version | None
) -> _Write:
    """Plan the redo of one file, and back up its current content.

    ``renamed`` is the version to write if the path is one name of a renamed file that was edited since the undo.

    Raises:
        CheckoutError: with the reason why the file cannot be redone.
        OSError: if the file cannot be read or backed up, or has just changed.
    """
    if not before_undo.is_kept or before_undo.copy.outdated:
        raise CheckoutError("no copy of it was kept")
    # `reversals.of` merges the undone changes into the current file, and returns None if it cannot.
    result = renamed or reversals.of(before_undo)
    if result is None:
        if not before_undo.copy.mode:
            raise CheckoutError("it has changed since the undo, and the redo would remove it")
        raise CheckoutError("it has changed at the same place since the undo")
    # If the path reaches another file, through a symlink or by letter case, treat it as having no file.
    standing = PathSnapshot() if work.tree.is_alias(result.path) else replacing.snapshot(result.full)
    # `left` is the file as the undo left it.
    if before_undo.left and before_undo.left.mode and not standing.mode:
        raise CheckoutError("it was deleted or renamed after the undo")
    if standing.mode and standing.blob != result.replaces:
        raise ConcurrentWrite
    # Look for a non-empty SQLite log beside the file that this redo does not restore too.
    has_log = any(result.path + suffix not in undo.paths for suffix in databases.standing_logs(result.full))
    if has_log and sqlite_files.is_database(result.full):
        raise CheckoutError("this database has changes in its log. Stop the program that uses it")
    content = result.load() if result.copy.mode else b""
    if content is None:
        raise CheckoutError("its copy is damaged or was erased")
    if standing.mode:
        backups.keep(work.store.blobs, result.full, standing)
    return _Write(result, standing, Blob(git_mode(result.copy.mode), content))


def _users_paths_at_stake(work: CheckoutChanges, undo: StandingUndo, writes: Sequence[_Write]) -> list[str]:
    """Return the paths from which ``writes`` would remove the user's uncommitted changes."""
    steps = []
    for version, _, target in writes:
        file = work.file(version.path)
        # A file that is not tracked line by line, such as a binary file, loses all of its changes.
        if file and file.owned.lines is None:
            steps.append(UndoStep(version.path, file.state, None))
        else:
            steps.append(UndoStep(version.path, None, target))
    return others_lines.persons_paths(work, UndoRequest(undo.writer), steps)


def _newest_in(undos: Sequence[StandingUndo], paths: Sequence[str]) -> str:
    """Return the id of the first of ``undos`` that has changed one of these files, or ''."""
    return next((undo.id for undo in undos if not set(paths).isdisjoint(undo.paths)), "")


def _patch(work: CheckoutChanges, writes: Sequence[_Write]) -> bytes:
    """Return the writes as a patch. Ignored and hidden files may hold secrets, so they are left out."""
    ignored = work.tree.ignored([write.version.path for write in writes])
    sides = {}
    for version, standing, target in writes:
        if version.path not in ignored and not work.is_hidden(version.path):
            sides[version.path] = _content(work, standing), target
    return patches.between(work.tree, sides, patches.TO_READ)


def _write_all(work: CheckoutChanges, writes: Sequence[_Write], kept_directories: Sequence[str]) -> Blocked | None:
    """Write all files, and return None. If one fails, restore those already written and return the failure."""
    written: list[_Write] = []
    with Replacer(work.store.folder) as replacer:
        # Deletions come first, since a directory may replace a file.
        for write in sorted(writes, key=lambda write: bool(write.target.mode)):
            try:
                _replace(
                    work,
                    replacer,
                    write.version.path,
                    write.standing,
                    write.target,
                    write.version.copy,
                    kept_directories,
                )
            except OSError as error:
                _put_back(work, replacer, written, kept_directories)
                return Blocked(write.version.path, error.strerror or str(error))
            written.append(write)
    return None


def _put_back(
    work: CheckoutChanges, replacer: Replacer, written: Sequence[_Write], kept_directories: Sequence[str]
) -> None:
    """Restore the files that a failed redo has already written.

    Raises: CheckoutError, which names the files that could not be restored.
    """
    staying = []
    for version, earlier, _ in reversed(written):
        try:
            standing = replacing.snapshot(version.full)
            if standing.blob != version.copy.blob:
                raise ConcurrentWrite
            _replace(
                work, replacer, version.path, standing, _content(work, earlier), Copy(earlier.mode), kept_directories
            )
        except OSError:
            staying.append(repo_paths.show(version.path))
    if staying:
        raise CheckoutError(f"it stopped halfway, after it wrote {texts.few(staying)}")


def _replace(
    work: CheckoutChanges,
    replacer: Replacer,
    path: str,
    standing: PathSnapshot,
    target: Blob,
    model: Copy,
    kept: Sequence[str],
) -> None:
    if target.mode:
        worktree_files.write(replacer, work.tree, path, standing, target, model)
    else:
        worktree_files.delete(replacer, work.tree, path, standing, kept)


def _content(work: CheckoutChanges, kept: PathSnapshot) -> Blob:
    if not kept.mode:
        return Blob(0, b"")
    return Blob(git_mode(kept.mode), work.store.blobs.get(kept.blob))


def _record(recorder: Recorder, request: RedoRequest, paths: Sequence[str], cause_of: CauseOf) -> list[RecordedChange]:
    actor = Writer((request.actor,)) if request.actor else PERSON
    written = set(paths)

    def cause(reading: Reading) -> Cause:
        if reading.path in written:
            return Cause(actor, REDO_CALL + request.id, "redo", restores=True)
        return cause_of(reading)

    changes = []
    for batch in index.batches(paths):
        changes += recorder.record(batch, cause, batch)
    return changes
