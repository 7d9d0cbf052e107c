"""Forget the lines that an undo has moved back to another file. Start at `forget`.

    1. The user adds `log()` to b.py.
    2. Ana runs `mv a.py old.py; mv b.py a.py`. Now a.py has `log()`.
    3. The undo of her turn writes both files back. Now b.py has `log()` again.

The history takes step 3 for an edit of a.py, and keeps `log()` on record there, as added by the user and removed since.
Such a line is a "leftover". A later undo would bring it back to a.py, although it has only moved. The same goes for a
line that the user had removed from b.py.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.storage.file_owners import Owned, Ownership, Run
from synapse_git.history.storage.records import FileState


class _Arrival(NamedTuple):
    """An added or removed ``line`` that the undo has brought to the file ``path``."""

    path: str
    line: Line


type _ArrivalsByText = dict[bytes, list[_Arrival]]


def forget(work: CheckoutChanges, written: Collection[str], before: Mapping[str, FileWork]) -> None:
    """Drop each leftover whose change has arrived in another of the ``written`` files.

    ``before`` has the changed files as they were before the undo.
    """
    states = {path: state for path in written if (state := work.store.file(work.worktree, path))}
    with_leftovers = [path for path, state in states.items() if path in before and _has_leftovers(state)]
    if not with_leftovers or len(states) == 1:
        return
    lines_now = {path: _recorded_lines(work.file(path)) for path in states}
    arrivals = _arrivals(lines_now, before)
    for path in with_leftovers:
        kept = [line for line in lines_now[path] if not _has_moved(line, path, arrivals)]
        if kept != lines_now[path]:
            ownership = Ownership.of(Owned(kept, states[path].ownership.whole))
            work.store.put_file(work.worktree, path, replace(states[path], ownership=ownership))


def _is_leftover(line: Line | Run) -> bool:
    return bool(line.added_by and line.removed_by)


def _has_leftovers(state: FileState) -> bool:
    return any(_is_leftover(run) for run in state.ownership.runs or ())


def _arrivals(lines_now: Mapping[str, Sequence[Line]], before: Mapping[str, FileWork]) -> _ArrivalsByText:
    by_text: _ArrivalsByText = {}
    for path, lines in lines_now.items():
        changed_now = {line for line in lines if line_owners.is_changed(line)}
        for line in changed_now.difference(_recorded_lines(before.get(path))):
            by_text.setdefault(line.text, []).append(_Arrival(path, line))
    return by_text


def _has_moved(line: Line, path: str, arrivals: _ArrivalsByText) -> bool:
    """Return true if a line of ``path`` is a leftover, and the same change has arrived in another file."""
    if not _is_leftover(line):
        return False
    elsewhere = [arrival.line for arrival in arrivals.get(line.text, ()) if arrival.path != path]
    return any(_is_same_change(line, arrived) for arrived in elsewhere)


def _is_same_change(leftover: Line, arrived: Line) -> bool:
    """An arrived removal must have the leftover's remover, and an arrived addition must have its adder."""
    if arrived.removed_by:
        return overlap(arrived.removed_by, leftover.removed_by)
    return overlap(arrived.added_by, leftover.added_by)


def _recorded_lines(file: FileWork | None) -> list[Line]:
    """Return a file's lines as they are stored. `FileWork.owned` differs from that for a renamed file."""
    if file is None or file.content is None:
        return []
    return file.state.ownership.with_text(line_matching.split(file.content)).lines or []
