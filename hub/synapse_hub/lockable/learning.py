"""Find out from Git which versions some saves have made, and add them to a clone's table. Start at `learn`.

A "save" is a file as it was saved, stashed or committed in this clone. A "version" is the id of one of its hunks, or of
a whole binary file. A save has made a version unless HEAD had it already, or it is a copy of an unmerged commit's.

Paths are Git's. Functions may raise `CheckoutError`.
"""

from collections.abc import Sequence

from synapse_git.claimed_work.file_changes import Change
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.making import SavedStates
from synapse_hub.lockable.saves import CopyFinder, Save
from synapse_hub.lockable.version_ids import VersionId


def learn(view: CloneView, saves: Sequence[Save]) -> None:
    """Add the versions that ``saves`` have made. Pass them oldest first, since a version belongs to its first save."""
    view.compare.load_added((save.start, save.file, save.follows) for save in saves)
    for save in saves:
        if save.is_committed:
            view.made.mark_committed(save.file.path, _added_by(view.compare, save))

    # Most saves were seen by an earlier pass, and need no further questions.
    unseen = [save for save in saves if _unlisted_versions(view, save)]
    copies = CopyFinder(view.compare, view.refs.created_here)
    _prefetch(view.compare, copies, unseen)
    for save in unseen:
        unlisted = _unlisted_versions(view, save)
        if made_by_save := unlisted - copies.copied(save, unlisted):
            _record(view, save, made_by_save)


def _prefetch(compare: FileComparer, copies: CopyFinder, saves: Sequence[Save]) -> None:
    """Fill the caches with few Git processes. This changes no result."""
    compare.load_received(MergeQuestion.since_fork(save.start, save.file.path) for save in saves)
    compare.load(*_earlier_diffs(compare, save) for save in saves)
    copies.preload(saves)


def _added_by(compare: FileComparer, save: Save) -> set[VersionId]:
    return compare.added(save.start, save.file, save.follows)


def _unlisted_versions(view: CloneView, save: Save) -> set[VersionId]:
    """Return the versions that a save adds, and that the table lacks."""
    return _added_by(view.compare, save).difference(view.made.of(save.file.path))


def _record(view: CloneView, save: Save, versions: set[VersionId]) -> None:
    """Add the unmerged ones of a save's ``versions`` to the table, and report the merge of the others."""
    path = save.file.path
    made = view.made.describe(save, _states(view.compare, save))
    unmerged = view.compare.unmerged(versions, save.file.oid, MergeQuestion.since_fork(save.start, path))
    view.made.add(path, unmerged, made)

    # A commit may be merged before any pass has seen it. What it has replaced is obsolete all the same.
    was_merged_unseen = save.is_committed and unmerged != versions
    if was_merged_unseen and made.replaces:
        view.note_merged(path, made)


def _states(compare: FileComparer, save: Save) -> SavedStates:
    diff = compare.net(save.start, save.file)
    earlier = [compare.state(earlier_diff) for earlier_diff in _earlier_diffs(compare, save)]
    return SavedStates(at_merge_base=diff.before.oid, earlier=earlier, saved=compare.state(diff))


def _earlier_diffs(compare: FileComparer, save: Save) -> list[Change]:
    """Return the file's diff from the merge base at each unmerged commit that the save was made on."""
    return compare.history(save.start, save.follows, save.file.path)
