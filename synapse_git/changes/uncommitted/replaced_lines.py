"""Recover an agent's uncommitted lines that the user has replaced, so that a commit does not silently lack them.

A "correction" is the user's edit of an agent's uncommitted lines. After a small edit, the stored line owners still have
the agent's text. After a larger edit, that text is only in the edit history's copy from before the user saved the file.
That save may have been made under another file name, or before a stash or a commit that was reset again.
"""

from collections.abc import Iterator, Mapping, Sequence

from synapse_git.history.lines import line_matching, line_owners, same_file
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, YOU, Chosen, Writer, Writers
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import Copy, Entry, EntryKind, FileState
from synapse_git.history.storage.store import Store, Stored

# How many of the worktree's latest changes are searched for the save that wrote a correction.
_MAX_SEARCHED = 2000


def added_to(state: FileState, chosen: Chosen, store: Store, worktree: int, path: str) -> Ownership:
    """Return the file's line owners, with the chosen agents' replaced lines added back.

    Each such line is inserted above its correction, and is marked as removed by it. A commit that includes the
    correction drops the line again.

    Raises: CheckoutError.
    """
    if not any(run.corrects for run in state.ownership.runs or ()):
        return state.ownership
    content = store.blobs.get(state.stored or state.copy.blob) or b""
    owned = state.ownership.with_text(line_matching.split(content))
    lines = owned.lines
    if lines is None:
        return state.ownership
    entries: dict[int, Entry] = {}
    for last in (*store.latest_entries_of(worktree, path, 1), *_correcting_saves(store, worktree, lines)):
        stored: Stored | None = last
        # Go back to the time when the file began to differ from HEAD.
        while stored and stored.entry.before and stored.id not in entries:
            entries[stored.id] = stored.entry
            stored = store.entry_before(stored)
    for _, entry in sorted(entries.items(), reverse=True):
        lost = {text: hunk.owners for hunk in entry.lost for text in hunk.added}
        if lost and entry.before and not chosen(entry.writer):
            before = store.blobs.get(entry.before.blob) or b""
            # `stored` is set if Git stores other content than the disk has. `lines` is then in Git's form.
            if state.stored:
                before = before.replace(b"\r\n", b"\n")
            lines = _with_lost(lines, line_matching.split(before), lost, chosen)
    return Ownership.of(owned._replace(lines=lines))


def _correcting_saves(store: Store, worktree: int, lines: Sequence[Line]) -> Iterator[Stored]:
    """Yield the newest save that wrote each correction among ``lines``, whatever the file was called then."""
    wanted = {fingerprint(line.first_text) for line in lines if line.corrects and not line.removed_by}
    present = {fingerprint(text) for text in line_owners.current(lines)}

    def texts_of(copy: Copy) -> set[bytes]:
        return {fingerprint(text) for text in line_matching.split(store.blobs.get(copy.blob) or b"")}

    for stored in store.latest_entries(worktree, _MAX_SEARCHED):
        entry = stored.entry
        # A stash pop, or a rename that creates the file, only brings a correction back.
        is_save = YOU in entry.writer.candidates and entry.kind is EntryKind.EDIT and not entry.ignored
        if wanted and is_save and entry.before and entry.before.blob and entry.after.blob:
            saved = texts_of(entry.after)
            written = (wanted & saved) - texts_of(entry.before)
            if written and same_file.is_same(saved, present):
                wanted -= written
                yield stored


def _with_lost(
    lines: Sequence[Line], before: Sequence[bytes], lost: Mapping[bytes, Writers], chosen: Chosen
) -> list[Line]:
    """Insert the chosen agents' ``lost`` lines of the version ``before`` above the corrections that replaced them.

    ``lost`` maps the fingerprint of each such line to its writers.
    """
    present = [index for index, line in enumerate(lines) if not line.removed_by]
    result = list(lines)
    # Go backwards, so that an insertion does not shift the indexes of the hunks still to come.
    for hunk in reversed(line_matching.hunks(line_owners.current(lines), before)):
        corrections = [index for index in present[hunk.start : hunk.end] if lines[index].corrects]
        if not corrections:
            continue  # a line that was only deleted stays out: it may be a secret
        start = present[hunk.start - 1] + 1 if hunk.start else 0
        end = present[hunk.end] if hunk.end < len(present) else len(lines)
        block = list(lines[start:end])
        insert_at = corrections[0] - start
        corrected = NOBODY.union(*(lines[index].corrects for index in corrections))
        for text in reversed(hunk.new):
            block_texts = [line.text for line in block]
            agents = NOBODY.union(*(_owners_now(old, corrected, lines) for old in lost.get(fingerprint(text), ())))
            if text in block_texts[:insert_at]:
                insert_at = block_texts.index(text)
            elif any(map(chosen, agents)):
                block.insert(insert_at, Line(text, agents, lines[corrections[0]].added_by, corrects=agents))
        result[start:end] = block
    return result


def _owners_now(writer: Writer, corrected: Writers, lines: Sequence[Line]) -> Writers:
    """Return who now owns a replaced line of ``writer``. ``corrected`` are the agents that its correction names.

    A handoff or `adopt` since the user's save has relabelled the correction, but not the record of that save.
    """
    if same_agent := frozenset(agent for agent in corrected if agent.agents == writer.agents):
        return same_agent
    has_other_changes = any(owner.agents == writer.agents for owner in line_owners.owners(lines))
    return frozenset({writer}) if has_other_changes else corrected
