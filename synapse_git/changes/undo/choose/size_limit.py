"""Refuse an undo that is too large to plan in memory, and divide it into folders that are small enough.

Say an agent generated 600,000 lines in a/ and as many in b/. That is over `MAX_CHANGED_LINES`, so the undo is refused,
and the refusal lists a and b, to be undone one after the other. Start at `obstacles`.

An undo covers some "turns" (an agent's work on one prompt each), or else all changes of one writer.
"""

from collections import Counter
from collections.abc import Iterator, Mapping

from synapse_git.base import content_kinds, repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.turns.file_versions import FileStep, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.changes.undo.choose import trails
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.changes.undo.model.steps import present_version
from synapse_git.changes.undo.request import MAX_CHANGED_LINES, KeptChange, UndoRequest


def obstacles(work: CheckoutChanges, choice: Choice) -> list[KeptChange]:
    """If the undo is over the limit, list the folders and files to undo one by one instead. Raises: CheckoutError."""
    request = choice.request
    # In a move, `synapse-git split` has already copied the changes to another worktree, and must finish.
    if request.force or request.is_move:
        return []
    changes = _changes_of_turns(work, choice.turns) if choice.turns else _changes_of_writer(work, request)
    named = [path for path in changes if matches(path, request.pathspecs)]
    # The user could not ask for less than one file.
    if len(named) <= 1:
        return []
    sizes = {path: _count_changed_lines(work, changes[path]) for path in named}
    if sum(sizes.values()) <= MAX_CHANGED_LINES:
        return []
    # By folder or file to suggest, the number of lines that are still to undo there.
    parts = Counter[str]()
    for path, part in _parts(sizes, changes.keys() - sizes.keys()):
        is_already_undone = _reader(work).is_same(changes[path].before, present_version(work, path))
        if not is_already_undone:
            parts[part] += sizes[path]
    return [KeptChange(part, "too_large", detail=f"{lines:,} changed lines") for part, lines in parts.items()]


def _changes_of_turns(work: CheckoutChanges, turns: ChosenTurns) -> dict[str, FileStep]:
    """Return, by path, the version before the turns' first change and the version after their last."""
    versions = _reader(work)
    changes: dict[str, FileStep] = {}
    for stored in turns.entries:
        if turns.includes(stored) and trails.is_visible(work, stored):
            change = versions.change(stored)
            first = changes.get(stored.path, change)
            changes[stored.path] = FileStep(first.before, change.after)
    return changes


def _changes_of_writer(work: CheckoutChanges, request: UndoRequest) -> dict[str, FileStep]:
    """Return, by path, HEAD's version and the current version of each file that has changes by the writer."""
    changes = {}
    for file in work.files():
        if any(map(request.selects, file.owners)):
            in_head = VersionRef.of_git(file.path, file.base)
            changes[file.path] = FileStep(in_head, VersionRef.of_copy(file.path, file.state.copy))
    return changes


def _reader(work: CheckoutChanges) -> FileVersions:
    """Return a new reader of file versions. A reader caches all that it loads, so sharing one would fill the memory."""
    return FileVersions(work.store, work.tree, HISTORY_MAX_FILE_BYTES)


def _count_changed_lines(work: CheckoutChanges, change: FileStep) -> int:
    """Count the added and the removed lines. A diff would also count moved ones, but takes much longer."""
    before, after = _lines(work, change.before), _lines(work, change.after)
    return (after - before).total() + (before - after).total()


def _lines(work: CheckoutChanges, version: VersionRef) -> Counter[bytes]:
    """Count how often each line occurs. A binary or very large file is undone as a whole, and counts as empty."""
    blob = _reader(work).load(version)
    if blob is None or not content_kinds.is_text(blob.content):
        return Counter()
    return Counter(blob.content.splitlines())


def _parts(sizes: Mapping[str, int], unnamed: set[str]) -> Iterator[tuple[str, str]]:
    """Pair each file with the highest folder around it that can be undone at once, or else with itself.

    Such a folder is within the limit, and has none of the ``unnamed`` files, which the request does not cover.
    ``sizes`` has the number of changed lines in each file.

    >>> list(_parts({"a/x.py": MAX_CHANGED_LINES, "b/y.py": 5}, unnamed={"b/z.py"}))
    [('a/x.py', 'a'), ('b/y.py', 'b/y.py')]
    """
    totals = Counter[str]()
    for path, lines in sizes.items():
        for folder in repo_paths.upwards(path):
            totals[folder] += lines
    too_wide = {folder for folder, lines in totals.items() if lines > MAX_CHANGED_LINES}
    for path in unnamed:
        too_wide.update(repo_paths.upwards(path))
    for path in sizes:
        fitting = set(repo_paths.upwards(path)) - too_wide
        yield path, min(fitting, key=len, default=path)
