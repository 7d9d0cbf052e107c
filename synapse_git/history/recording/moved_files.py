"""Keep the owners of a file's uncommitted lines when the file is renamed.

The recorder sees a rename as one deleted file and one new file. If Ben renames a.py, in which Ana has uncommitted
changes, they would seem to be lost, and all of b.py would be Ben's. `follow` carries the line owners over to the new
name, including the records of replaced and reformatted lines.

A `Draft` is one changed file that is about to be stored. Its ``reading.old`` is the file's last recorded state, and its
``reading.base`` is HEAD's version. Changes added to its ``returned`` go back to their earlier owners.
"""

from collections import Counter
from collections.abc import Sequence

from msgspec.structs import replace

from synapse_git.history.lines import line_owners, same_file
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import FRESH, Undone, head_texts
from synapse_git.history.lines.writers import YOU, Cause
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.recording.losses.survival import divide
from synapse_git.history.storage.file_owners import EXISTS

# A file that was renamed and edited at once is compared with this many new ones.
_MAX_CANDIDATES = 20


def follow(drafts: Sequence[Draft]) -> None:
    """Find the renamed files among ``drafts``, which are from one run of the recorder, and carry their owners over."""
    _follow_committed(drafts)
    _follow_new_head(drafts)
    _follow_back(drafts)
    # A mode of 0 means that there is no file. So these are the text files that neither HEAD nor the last record has.
    created = {draft.path: draft for draft in drafts if draft.new.texts and not (draft.reading.base or draft.old.mode)}
    by_blob = {draft.new.blob: draft for draft in created.values()}
    for source in drafts:
        state, writer = source.reading.old, source.cause.writer
        # Only a recorded file that is now deleted can be the source, and not if an undo or a recovery deleted it.
        if not created or state is None or source.new.mode or source.cause.restores:
            continue
        lines = state.ownership.with_text(source.old.texts).lines
        # If all changes in the file are the mover's own, there is nothing to carry over.
        if not lines or all(owner.overlaps(writer) for owner in state.ownership.owners):
            continue
        target = by_blob.pop(source.old.blob, None) or _most_similar(source, [*created.values()])
        # The new file must be from the same agent or user, and must not be taken by another source already.
        if target is None or not target.cause.writer.has_same_actor(writer) or not created.pop(target.path, None):
            continue
        movers = frozenset({writer})
        # Under the new name, HEAD's lines count as added by the mover. If the file was edited too, mark them with the
        # mover's name, because `write` would mistake a line marked `FRESH` (no writer yet) for somebody else's.
        marks = FRESH if target.new.blob == source.old.blob else movers
        written = line_owners.write(line_owners.in_new_file(lines, movers, marks), writer, target.new.texts or ())
        target.owned = target.owned._replace(lines=written.lines)
        if not target.is_merge_result:
            # Only other writers' changes that the new file lacks count as undone.
            source.undone = [hunk for hunk in written.undone if hunk.owners != movers]


def with_doubt_about_new_names(found: Sequence[tuple[Reading, Cause]]) -> list[tuple[Reading, Cause]]:
    """Mark the writers of new files as doubtful, if the user may have deleted a file at the same time.

    Say the user renames a file while an agent's command runs. The new file might be taken for that command's output.
    Undoing the agent would then delete the new file, and would not restore the old one. So a new file that no call
    names may be the user's.
    """
    deleters = (cause.writer for reading, cause in found if is_newly_deleted(reading))
    if not any(YOU in writer.candidates for writer in deleters):
        return list(found)
    result = []
    for reading, cause in found:
        is_new = not (reading.base or reading.old or reading.ignored)
        # A ``doubt`` names the command that was running, and says that the user may have made the change instead.
        if is_new and (cause.unnamed or cause.writer.how == "background"):
            writer = replace(cause.writer, doubt=cause.writer.doubt or cause.reason)
            cause = cause._replace(writer=writer, divide=None)
        result.append((reading, cause))
    return result


def is_newly_deleted(reading: Reading) -> bool:
    existed = reading.old is None or bool(reading.old.copy.mode)
    return existed and not reading.mode and not reading.ignored


def _most_similar(source: Draft, created: Sequence[Draft]) -> Draft | None:
    """Return the new file that is the deleted ``source`` under another name, or None.

    The result is also None if the file was split. `returned_lines` then follows each part.
    """
    old = source.old.texts or ()
    with_lines = [draft for draft in created[:_MAX_CANDIDATES] if same_file.has_part(old, draft.new.texts or ())]
    if len(with_lines) == 1 and same_file.is_same(old, with_lines[0].new.texts or ()):
        return with_lines[0]
    return None


def _follow_committed(drafts: Sequence[Draft]) -> None:
    """Keep the owners of removals when a rename is committed without them.

    Say Ana removes a line from a.py. Ben renames the file to b.py, and commits only the rename. HEAD's b.py then has
    that line, and its removal must still be Ana's.
    """
    removals = []
    for draft in drafts:
        if (state := draft.reading.old) and state.base and not draft.reading.base:
            # These are the removals on record for a deleted file. Leave out the deletion itself, which removes the
            # pseudo-line `EXISTS`.
            removals += [hunk for hunk in state.ownership.removals if EXISTS not in hunk.removed]
    for draft in drafts if removals else ():
        if (state := draft.reading.old) and not state.base and draft.reading.base:
            draft.returned += removals


def _follow_new_head(drafts: Sequence[Draft]) -> None:
    """Keep the owners of removals when the file and HEAD get the new name at once.

    That happens in a pull, or in `git mv` followed by a commit.
    """
    arrived = [draft for draft in drafts if draft.reading.base and not draft.reading.old and draft.owned.lines]
    for source in drafts if arrived else ():
        state = source.reading.old
        if state is None or not state.base or source.reading.base or source.new.mode:
            continue
        lines = state.ownership.with_text(source.old.texts).lines or ()
        if not (removals := line_owners.removed_hunks(lines)):
            continue
        for target in arrived[:_MAX_CANDIDATES]:
            if same_file.is_same(head_texts(lines), head_texts(target.owned.lines or ())):
                target.returned += removals
                # What is still removed under the new name is not lost.
                _, removed = line_owners.fresh_change(target.owned.lines or ())
                source.undone = divide(source.undone, Counter(), removed).missing


def _follow_back(drafts: Sequence[Draft]) -> None:
    """Keep the owners of removals, and the user's corrections, when a renamed file gets its committed name back."""
    restored_by_blob = {}
    for draft in drafts:
        if draft.reading.base and draft.reading.old and not draft.old.mode and draft.new.texts:
            restored_by_blob[draft.new.blob] = draft
    for source in drafts:
        state, target = source.reading.old, restored_by_blob.get(source.old.blob)
        if state is None or target is None or source.new.mode or source.cause.restores:
            continue
        target.moved_back = True
        for line in state.ownership.with_text(source.old.texts).lines or ():
            if line.removed_by:
                target.returned.append(Undone(line.removed_by, removed=(fingerprint(line.text),)))
            elif line.corrects:
                target.returned += line_owners.added_hunks([line])
