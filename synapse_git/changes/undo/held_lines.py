"""Check whether an undo or a redo would take certain writers' uncommitted changes out of a file.

Say the agent Ana has handed a task over to Ben, along with her uncommitted `retry()`. If she then runs an undo, it must
not take that line from him. So the hub (our background process) calls `loses_changes` before the files are written.

A "writer" is an agent or the user. A file's ``lines`` include removed ones, and each says who added and who removed it.
Lines are compared by `fingerprint`, which ignores layout.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, FileWork
from synapse_git.history.lines import import_owners, line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writer

Targets = Mapping[str, Blob | None]
"""The version that each file would get, by path. None stands for HEAD's version."""

CheckTargets = Callable[[CheckoutChanges, Targets], None]
"""A callback that gets the planned writes, and can stop them by raising an exception."""


def loses_changes(file: FileWork, target: Blob | None, writers: set[Writer]) -> bool:
    """Return true if ``target`` lacks a line that ``writers`` have added, or has a line that they have removed.

    If lines cannot be compared, or the file would be deleted or reset to HEAD, any change by ``writers`` counts as
    lost.
    """
    lines = file.owned.lines
    if lines is None or target is None or not target.mode:
        return bool(writers & file.owners)
    # Ben added `c` to Ana's `from m import a, b`. Her undo leaves `from m import a, c`, which is not the text of his
    # line. Rewrite the history as if he had written that text first, so that it is no loss.
    lines = list(import_owners.reorder_through(lines, line_matching.split(target.content or b"")))
    before = Counter(map(fingerprint, line_owners.current(lines)))
    after = Counter(map(fingerprint, line_matching.split(target.content or b"")))
    # Count the texts that the file would lose and regain. Equal lines cannot be told apart, so the loop below subtracts
    # the copies that other writers' changes can account for.
    leaving, returning = before - after, after - before
    leaving.subtract(_touched_up_by_others(lines, after, writers))
    added_by_writers, removed_by_writers = set(), set()
    for line in lines:
        if not is_significant(line.text):
            continue
        text = fingerprint(line.text)
        if writers & line.removed_by:
            removed_by_writers.add(text)
        elif line.removed_by:
            # Ana and Ben have each removed a `retry()`. If one copy returns, it may be the other writer's.
            returning[text] -= 1
        elif writers & line.added_by:
            added_by_writers.add(text)
        elif line.added_by:
            # Both have added a `retry()`. If one copy leaves, it may be the other writer's.
            leaving[text] -= 1
    # `elements` gives only the texts whose count is still positive.
    return bool(added_by_writers & set(leaving.elements()) or removed_by_writers & set(returning.elements()))


def _touched_up_by_others(lines: Iterable[Line], remaining: Collection[bytes], writers: set[Writer]) -> Iterator[bytes]:
    """Yield the fingerprints of the lines that only go back to their text before a rename or reformatting.

    ``remaining`` has the fingerprints of the lines that the file would have afterwards. Here Ben has renamed `load` in
    Ana's line. Going back to `load(path)` loses his change, but not hers:

    >>> from synapse_git.history.lines.line_touch_ups import TouchUp
    >>> ana, ben = Writer(("Ana",)), Writer(("Ben",))
    >>> rename = TouchUp(frozenset({ben}), before=(b"load(path)",), after=(b"read(path)",), earlier=(None,))
    >>> lines, remaining = [Line(b"read(path)", frozenset({ana}), touch_up=rename)], {fingerprint(b"load(path)")}
    >>> list(_touched_up_by_others(lines, remaining, {ana})) == [fingerprint(b"read(path)")]
    True
    >>> list(_touched_up_by_others(lines, remaining, {ben}))
    []
    """
    for line in lines:
        touch_up = line.touch_up
        if touch_up is None or writers & touch_up.by:
            continue
        if all(fingerprint(text) in remaining for text in touch_up.before):
            yield from map(fingerprint, touch_up.after)
