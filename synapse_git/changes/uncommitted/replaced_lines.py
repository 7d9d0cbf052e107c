"""Recover an agent's uncommitted lines that the user has replaced, so that a commit does not silently lack them.

A "correction" is the user's edit of an agent's uncommitted lines. After a small edit, the stored line owners still have
the agent's text. After a larger edit, that text is only in the edit history's copy from before the user saved the file.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from msgspec.structs import replace

from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Chosen, Writers
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import Store, Stored


def added_to(state: FileState, chosen: Chosen, store: Store, newest_first: Iterable[Stored]) -> Ownership:
    """Return the file's line owners, with the chosen agents' replaced lines added back.

    Each such line is inserted above its correction, and is marked as removed by it. A commit that includes the
    correction drops the line again. ``newest_first`` are the recorded changes of the file.

    Raises: CheckoutError.
    """
    if not any(run.corrects for run in state.ownership.runs or ()):
        return state.ownership
    content = store.blobs.get(state.stored or state.copy.blob) or b""
    owned = state.ownership.with_text(line_matching.split(content))
    lines = owned.lines
    if lines is None:
        return state.ownership
    for stored in newest_first:
        entry = stored.entry
        # Stop at the time when the file began to differ from HEAD.
        if entry.at < state.since:
            break
        lost = {text: hunk.owners for hunk in entry.lost for text in hunk.added}
        if lost and entry.before and not chosen(entry.writer):
            before = store.blobs.get(entry.before.blob) or b""
            # `stored` is set if Git stores other content than the disk has. `lines` is then in Git's form.
            if state.stored:
                before = before.replace(b"\r\n", b"\n")
            lines = _with_lost(lines, line_matching.split(before), lost, chosen)
    return Ownership.of(owned._replace(lines=lines))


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
        # Say Ana has handed her work to Ben since the user's save. Only the marks of the corrections show that.
        passed_to = {writer.agents: writer.passed_to for index in corrections for writer in lines[index].corrects}
        for text in reversed(hunk.new):
            block_texts = [line.text for line in block]
            writers = lost.get(fingerprint(text), ())
            agents = frozenset(replace(old, passed_to=passed_to.get(old.agents, old.passed_to)) for old in writers)
            if text in block_texts[:insert_at]:
                insert_at = block_texts.index(text)
            elif any(map(chosen, agents)):
                block.insert(insert_at, Line(text, agents, lines[corrections[0]].added_by, corrects=agents))
        result[start:end] = block
    return result
