"""Forget the lines that an undo has moved back to another file.

Say the user adds `log()` to b.py, and Ana runs `mv a.py old.py; mv b.py a.py`. The undo of her turn writes the earlier
a.py over the present one. The history takes that for an edit, and keeps `log()` on record in a.py as removed by Ana. A
later undo would bring it back there, although b.py has it again. The same goes for a line that the user had removed
from b.py, which is on record in a.py as added by Ana.
"""

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.storage.file_owners import Owned, Ownership


def forget(work: CheckoutChanges, written: Collection[str], before: Mapping[str, FileWork]) -> None:
    """Drop the record of each removed, uncommitted line whose change has arrived in another of the ``written`` files.

    ``before`` has the changed files as they were before the undo.
    """
    states = {path: state for path in written if (state := work.store.file(work.worktree, path))}
    suspects = [
        path
        for path, state in states.items()
        if path in before and any(run.added_by and run.removed_by for run in state.ownership.runs or ())
    ]
    if not suspects or len(states) == 1:
        return
    lines_now = {path: _recorded_lines(work.file(path)) for path in states}
    arrivals: dict[bytes, list[tuple[str, Line]]] = {}
    for path, lines in lines_now.items():
        for line in set(filter(line_owners.is_changed, lines)).difference(_recorded_lines(before.get(path))):
            arrivals.setdefault(line.text, []).append((path, line))

    for path in suspects:
        kept = []
        for line in lines_now[path]:
            if not any(other != path and _is_moved_to(line, there) for other, there in arrivals.get(line.text, ())):
                kept.append(line)
        if kept != lines_now[path]:
            state = states[path]
            ownership = Ownership.of(Owned(kept, state.ownership.whole))
            work.store.put_file(work.worktree, path, replace(state, ownership=ownership))


def _is_moved_to(line: Line, arrived: Line) -> bool:
    """Return true if ``line`` is only a leftover, and ``arrived`` is the same addition or removal in another file."""
    if not (line.added_by and line.removed_by):
        return False
    if arrived.removed_by:
        return overlap(arrived.removed_by, line.removed_by)
    return overlap(arrived.added_by, line.added_by)


def _recorded_lines(file: FileWork | None) -> list[Line]:
    """Return a file's lines as they are stored. `FileWork.owned` differs from that for a renamed file."""
    if file is None or file.content is None:
        return []
    return file.state.ownership.with_text(line_matching.split(file.content)).lines or []
