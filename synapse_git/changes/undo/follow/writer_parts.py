"""Collect the facts that are needed to undo all uncommitted changes of one writer, as a `FilePart` per file.

A "writer" is an agent or the user. In the examples, Ben is being undone. Start at `find`, which prepares each of his
files in one of two ways:

- If Ben was the last to write the file, it can often go back to its exact earlier version (`_with_earlier`).
- If Ana has edited it since, only his lines are taken out (`_by_owners`). The history has recorded their "owners".

A `FileWork` is a file that differs from HEAD. Its ``owned.lines`` say who added or removed each line, and
``owned.whole`` who made any other change, such as a rename or a `chmod`. ``owned.writers`` are all who have something
to undo in it. ``strip`` takes Ben out of such a set, and leaves the others. A `KeptChange` reports a change that stays.

A part's ``paths`` are the file's names before all changes (``base``), after the undo (``result``), and now. To undo
`mv a.py b.py`, they are a.py, a.py and b.py. A name is '' if the file does not exist then.
"""

from collections.abc import Iterator
from dataclasses import replace

import msgspec

from synapse_git.changes.separability import file_cuts
from synapse_git.changes.separability.cuts import Paths
from synapse_git.changes.turns.file_versions import MISSING, FileVersions
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, FileWork, matches, names_of
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.follow import last_writes, writer_versions
from synapse_git.changes.undo.follow.earlier_candidates import EarlierCandidates
from synapse_git.changes.undo.model import hunks
from synapse_git.changes.undo.model.parts import EarlierVersion, FilePart, WritersChanges
from synapse_git.changes.undo.model.steps import ONE_PIECE, UndoStep, present_version
from synapse_git.changes.undo.request import KeptChange
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import NOBODY
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import EntryKind
from synapse_git.repo.git_objects import GITLINK


def find(work: CheckoutChanges, versions: FileVersions, choice: Choice) -> list[FilePart]:
    """Return a `FilePart` for each requested file that the writer has changed. Raises: CheckoutError."""
    request = choice.request
    files = {file.path: file for file in work.files()}
    writers_files = {}
    for path, file in files.items():
        if matches(path, request.pathspecs) and any(map(request.selects, file.owned.writers)):
            writers_files[path] = file
    # The new path of each renamed file, by its old path. `file.origin` is set if the file was renamed, and several
    # writers have changed it.
    new_names = {file.origin.file.path: path for path, file in writers_files.items() if file.origin}
    finder = EarlierCandidates(work, versions, choice.strip, files)
    earlier_versions = writer_versions.find(work, choice, finder, writers_files, new_names)
    for old_name, new_name in list(new_names.items()):
        # A target of None stands for HEAD's version, and `MISSING` for no file.
        if old_name in earlier_versions and earlier_versions[new_name].target not in (None, MISSING):
            # `mv a.py b.py` overwrote an existing b.py, so each path gets its own earlier version back.
            del new_names[old_name]
    parts = []
    for path in sorted({*writers_files, *earlier_versions} - new_names.keys()):
        if path not in files:
            # Ben has moved or discarded the user's changes, as with `git restore a.py`. The file equals HEAD's version,
            # and the undo brings those changes back.
            source = path if present_version(work, path).exists else ""
            paths, changes = Paths(source, path, source), WritersChanges(Owned(None))
            parts.append(FilePart(path, paths, changes=changes, earlier=earlier_versions[path]))
            continue
        file = files[path]
        part = _begin_part(choice, file)
        is_renamed = new_names.get(part.paths.base) == path
        if is_renamed and not choice.strip(file.owned.whole):
            # Ben ran `mv a.py b.py`, and Ana has edited the file too. It becomes a.py again, and keeps her lines.
            part = replace(part, paths=part.paths._replace(result=part.paths.base))
        if part.paths.result in earlier_versions:
            parts.append(_with_earlier(work, part, file, earlier_versions[part.paths.result], choice.strip))
        else:
            parts.append(_by_owners(work, part, file, choice.strip, is_renamed=is_renamed))
    return parts


def _begin_part(choice: Choice, file: FileWork) -> FilePart:
    """Return a `FilePart` with the facts that do not depend on how the file is undone."""
    staying = choice.strip(file.owned.writers)
    left = []
    # Two kinds of Ben's changes stay, and are reported. A change is unconfirmed while its tool call is still open,
    # since that call may not have run. It is `inherited` if Ben has only taken it over, as by `synapse-git adopt`.
    spared = list(filter(choice.request.selects, staying))
    if any(map(choice.request.is_unconfirmed, spared)):
        left.append(KeptChange(file.path, "unconfirmed"))
    elif any(owner.inherited for owner in spared):
        left.append(KeptChange(file.path, "inherited"))
    # `is_probable`: the change counts as the agent's only by its timing, as during a command that did not name the
    # file.
    is_guessed = any(owner.is_probable for owner in file.owned.writers - staying)
    return FilePart(
        file.path,
        file_cuts.paths_of(file)._replace(result=file.path),
        now=Blob(file.mode, file.content),
        left=left,
        is_guessed=is_guessed,
        may_hold_a_save=is_guessed and bool(file.mode),
    )


def _with_earlier(
    work: CheckoutChanges, part: FilePart, file: FileWork, earlier: EarlierVersion, strip: OwnerFilter
) -> FilePart:
    """Complete ``part`` for a file that goes back to the ``earlier`` version."""
    left = [*part.left, *_shared_lines(file, strip)]
    owners = earlier.owned.owners if earlier.owned else NOBODY
    if file.is_filtered and strip(owners) != owners:
        # Ben, Ana and Ben have edited a file that a clean filter keeps from being undone line by line. The earlier
        # version still has Ben's first edit, which can be undone only after Ana's.
        left.append(KeptChange(file.path, "filtered", names_of(strip(owners)), detail=ONE_PIECE))
    # A target of None stands for HEAD's version. That is read from Git, and so lacks what a clean filter strips.
    # `file.base` is None if HEAD has no such file.
    is_from_git = earlier.target is None and (bool(file.base) or _others_wrote(work, file, strip))
    return replace(
        part,
        changes=WritersChanges(file.owned),
        earlier=earlier,
        lines=file_cuts.lines_of(work, file),
        left=left,
        is_from_git=is_from_git,
    )


def _by_owners(
    work: CheckoutChanges, part: FilePart, file: FileWork, strip: OwnerFilter, *, is_renamed: bool
) -> FilePart:
    """Complete ``part`` from the recorded owners, for a file that has no earlier version to go back to."""
    others = strip(file.owned.writers)
    # All of Ben's changes in the file are spared (see `_begin_part`).
    if others == file.owned.writers:
        return part
    # Two new files both come from the deleted a.py (`origin`), and the other one counts as its rename. Give no lines,
    # so that the undo of this copy is reported as a conflict.
    if file.origin and not is_renamed:
        return replace(part, changes=WritersChanges(file.owned), others=others)
    if GITLINK in (file.mode, file.base and file.base.mode):
        return replace(part, left=[*part.left, KeptChange(file.path, "submodule")])
    if not others and not is_renamed:
        # Nobody else has changes in the file, so it goes back to HEAD's version.
        return _with_earlier(work, part, file, EarlierVersion(None, raw=False), strip)
    # `divisible_lines` is None if the file cannot be undone line by line, as when it is binary or filtered.
    if file.divisible_lines is None:
        return _in_one_piece(part, file, strip)
    # A "relabel" is a step that writes no content, and only corrects who owns a file's changes.
    relabels = []
    if file.origin and part.paths.result == file.path:
        relabels.append(_relabel_deleted(file.origin.file, strip))
    # If only Ben owns the change to the whole file, as after his `chmod +x`, the earlier mode returns.
    has_set_mode = file.owned.whole and not strip(file.owned.whole)
    return replace(
        part,
        changes=WritersChanges(file.owned),
        others=others,
        lines=file.divisible_lines,
        mode=file.earlier_mode if has_set_mode else file.mode,
        outdated=last_writes.outdated_version(work, file, part.paths.result, strip),
        obstacles=list(_flaws_of_owners(file, strip)),
        left=[*part.left, *_shared_lines(file, strip)],
        relabels=relabels,
    )


def _in_one_piece(part: FilePart, file: FileWork, strip: OwnerFilter) -> FilePart:
    """Complete ``part`` for a file that others have changed too, and that cannot be undone line by line."""
    owners = file.owned.owners
    others = names_of(strip(owners))
    # If each of Ben's changes may just as well be another agent's, the content stays. A "relabel" step then only
    # removes his name from the owners.
    if all(strip(frozenset({owner})) for owner in owners):
        relabel = UndoStep(file.path, file.state, part.now, owned=Owned(None, strip(owners)))
        return replace(part, relabels=[relabel], left=[*part.left, KeptChange(file.path, "shared", others)])
    return replace(part, changes=WritersChanges(file.owned), others=strip(owners), is_filtered=file.is_filtered)


def _relabel_deleted(old: FileWork, strip: OwnerFilter) -> UndoStep:
    """Return a step that removes Ben from the record of a renamed file's old name.

    Say Ben deletes `import re` from a.py, and Ana runs `mv a.py b.py`. The rename stays, and the line comes back in
    b.py. The record of the deleted a.py must then no longer say that Ben removed it.
    """
    removals = []
    # For a deleted file, `removals` says who deleted it, and who had removed which lines of HEAD before that.
    for hunk in old.owned.removals:
        if owners := strip(hunk.owners):
            removals.append(msgspec.structs.replace(hunk, owners=owners))
    return UndoStep(old.path, old.state, Blob(0, None), owned=Owned(None, strip(old.owned.owners), tuple(removals)))


def _shared_lines(file: FileWork, strip: OwnerFilter) -> list[KeptChange]:
    """Report the lines that stay because they belong to other writers as well as to Ben."""
    sharers = NOBODY
    for line in file.divisible_lines or ():
        if not line.added_by and len(line.removed_by) > 1:
            # Ana removed `limit = 30` from a class, and Ben moved the class. Both are on record as the line's removers,
            # but it is not shared: it comes back at the class's new place.
            continue
        for owners in filter(None, (line.added_by, line.removed_by)):
            if strip(owners) != owners:
                sharers |= strip(owners)
    return [KeptChange(file.path, "shared", names_of(sharers))] if sharers else []


def _flaws_of_owners(file: FileWork, strip: OwnerFilter) -> Iterator[KeptChange]:
    """Yield the reasons why the recorded owners cannot be relied on to undo this file."""
    rest = hunks.remainder(file.owned.lines or (), strip)
    # Ben renamed `load` to `read`, also in a line of Ana's, and Cem then renamed `read` to `fetch`. Ana's line records
    # both "touch-ups", and `line.touch_up` is Cem's. Ben's cannot be taken out from beneath it.
    for line, touch_up in line_owners.touch_ups(rest.lines):
        if line.touch_up and not (touch_up.committed or strip(touch_up.by)):
            detail = "a later rename or reformatting depends on this one"
            yield KeptChange(file.path, "built_on", names_of(line.touch_up.by), detail=detail)
            break
    if damage := file_cuts.damage(file, NOBODY, NOBODY):
        yield KeptChange(file.path, "unverified", detail=damage.detail)


def _others_wrote(work: CheckoutChanges, file: FileWork, strip: OwnerFilter) -> bool:
    """Return true if anybody else has saved this new file.

    That includes a save of content that a filter hides from Git, which therefore has no owners.
    """
    for stored in work.store.entries_of(work.worktree, file.path):
        if stored.entry.kind is not EntryKind.UNDO and strip(frozenset({stored.entry.writer})):
            return True
        if stored.entry.before is None:
            break
    return False
