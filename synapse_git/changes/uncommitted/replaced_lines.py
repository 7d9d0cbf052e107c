"""Find the lines of an agent that the person has replaced, for a commit without corrections.

Line owners keep the earlier text only after a small edit. Otherwise it is in the copy from before the save.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Chosen, Writers
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import Store, Stored


def added_to(state: FileState, chosen: Chosen, store: Store, newest_first: Iterable[Stored]) -> Ownership:
    """The file's owners, with each such line as a removed one above its correction. Raises: CheckoutError."""
    if not any(run.corrects for run in state.ownership.runs or ()):
        return state.ownership
    content = store.blobs.get(state.stored or state.copy.blob) or b""
    owned = state.ownership.with_text(line_matching.split(content))
    lines = owned.lines
    if lines is None:
        return state.ownership
    for stored in newest_first:
        entry = stored.entry
        if entry.at < state.since:
            break
        lost: dict[bytes, Writers] = {}
        for hunk in entry.lost:
            if any(map(chosen, hunk.owners)) and not chosen(entry.writer):
                lost.update(dict.fromkeys(hunk.added, hunk.owners))
        if lost and entry.before:
            before = store.blobs.get(entry.before.blob) or b""
            if state.stored:
                before = before.replace(b"\r\n", b"\n")
            lines = _with_lost(lines, line_matching.split(before), lost)
    return Ownership.of(owned._replace(lines=lines))


def _with_lost(lines: Sequence[Line], before: Sequence[bytes], lost: Mapping[bytes, Writers]) -> list[Line]:
    present = [index for index, line in enumerate(lines) if not line.removed_by]
    result = list(lines)
    # Backwards, so that an insertion moves no place that is still to come.
    for hunk in reversed(line_matching.hunks(line_owners.current(lines), before)):
        corrections = [index for index in present[hunk.start : hunk.end] if lines[index].corrects]
        if not corrections:
            continue  # a line that was only deleted stays out: it may be a secret
        start = present[hunk.start - 1] + 1 if hunk.start else 0
        end = present[hunk.end] if hunk.end < len(present) else len(lines)
        block = list(lines[start:end])
        at = corrections[0] - start
        for text in reversed(hunk.new):
            known = [line.text for line in block]
            if text in known[:at]:
                at = known.index(text)
            elif fingerprint(text) in lost:
                block.insert(at, Line(text, lost[fingerprint(text)], lines[corrections[0]].added_by))
        result[start:end] = block
    return result
