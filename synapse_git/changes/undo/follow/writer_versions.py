"""Choose the files that the undo of a writer restores to their exact earlier version. Start at `find`.

A "writer" is an agent or the user. In the examples, Ben is being undone. The usual way is to take his lines out of each
file. But say Ana has added `check()` to a.py, and Ben has moved that line to b.py. The line is still Ana's, so it would
stay in b.py. Restoring both files to their versions before Ben's changes puts it back.

`EarlierCandidates` proposes such a version for each file. This module judges the candidates together: if only b.py went
back, `check()` would be lost, and if only a.py did, the line would exist twice.

``strip`` takes Ben out of a set of writers, so its result is empty if there is only Ben. A `Trail` has the history
entries of one path since HEAD last moved: Ben's (``own``), and everybody else's after his first (``others``). Lines are
compared as "code": without their layout, and only if they have a letter or digit.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.choose import trails
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.trails import Trail
from synapse_git.changes.undo.follow import last_writes
from synapse_git.changes.undo.follow.code_lines import code_of, others_code, undone_by_lines
from synapse_git.changes.undo.follow.earlier_candidates import EarlierCandidate, EarlierCandidates
from synapse_git.changes.undo.model import steps
from synapse_git.changes.undo.model.parts import EarlierVersion
from synapse_git.history.lines import line_matching
from synapse_git.history.storage.records import EntryKind


def find(
    work: CheckoutChanges, choice: Choice, finder: EarlierCandidates, own: Collection[str], new_names: Mapping[str, str]
) -> dict[str, EarlierVersion]:
    """Return the earlier version of each path that can safely go back to it. Raises: CheckoutError.

    Args:
        own: the paths of the files that have lines of Ben.
        new_names: the new path of each renamed file, keyed by its old path.
    """
    # Only a rename that is Ben's alone is undone. `owned.whole` has the owners of changes to the file as a whole.
    renames = {old: new for old, new in new_names.items() if not choice.strip(finder.files[new].owned.whole)}
    requested_trails = choice.named_trails(renames)
    undisturbed = _undisturbed(work, choice, finder, requested_trails)
    paths = {*own, *requested_trails}.difference(new_names).union(renames)
    removed = _removed_under_interim_names(work, choice.trails.values())
    candidates = {}
    for path in paths:
        if path in undisturbed:
            candidate = finder.before(path, requested_trails[path].own)
        else:
            candidate = finder.before_last_writes(path, is_old_name=path in renames)
        file = finder.files.get(renames.get(path, path))
        if candidate and not _reverts_removal(candidate, file, removed, choice.strip, is_renamed=path in renames):
            candidates[path] = candidate

    # Drop the candidates that would undo only half of a move or rename. A dropped file may be the other end of another
    # move, so repeat until none is dropped.
    while True:
        other_paths = choice.trails.keys() - candidates.keys()
        staying = {*others_code(finder.files.get(path), choice.strip) for path in other_paths}
        # An earlier version may have a line of Ana's that is in no file now. That is Ben's doing if the file is
        # undisturbed. It is also his doing if all of his files go back, and Ana has not been undone herself.
        trusted = set(undisturbed)
        if not choice.request.pathspecs and paths & finder.files.keys() <= candidates.keys():
            trusted.update(path for path in candidates if candidates[path].owners <= finder.present_owners)
        halves = _half_moves(candidates, staying, trusted)
        for old_and_new in renames.items():
            if not all(path in candidates for path in old_and_new):
                halves.update(candidates.keys() & old_and_new)
        if not halves:
            return {path: candidate.earlier for path, candidate in candidates.items()}
        for path in halves:
            del candidates[path]


def _half_moves(candidates: Mapping[str, EarlierCandidate], staying: set[bytes], trusted: Collection[str]) -> set[str]:
    """Return the paths whose earlier version would lose others' lines, or bring back lines that must not return.

    ``staying`` has the others' lines in the files that Ben has changed and that do not go back.

    Ben has moved Ana's `check()` from a.py to b.py. Both files can go back together, but neither can alone:

    >>> line, version = frozenset({b"check()"}), EarlierVersion(None)
    >>> a, b = EarlierCandidate(version, code=line, moved_out=line), EarlierCandidate(version, moved_in=line)
    >>> _half_moves({"a.py": a, "b.py": b}, staying=set(), trusted=[])
    set()
    >>> _half_moves({"b.py": b}, staying=set(), trusted=[])
    {'b.py'}
    >>> _half_moves({"a.py": a}, staying={b"check()"}, trusted=["a.py"])
    {'a.py'}

    If `check()` is nowhere now, somebody may have edited it after the move, or Ana may have been undone. The line
    returns only to a ``trusted`` path:

    >>> _half_moves({"a.py": a}, staying=set(), trusted=[]), _half_moves({"a.py": a}, staying=set(), trusted=["a.py"])
    ({'a.py'}, set())
    """
    restored = set[bytes]().union(*(candidate.code for candidate in candidates.values()))
    leaving = set[bytes]().union(*(candidate.moved_in for candidate in candidates.values()))
    halves = set()
    for path, candidate in candidates.items():
        lost, from_nowhere = candidate.moved_in - restored, candidate.moved_out - leaving
        is_duplicated = bool(from_nowhere & staying)
        # If `check(x)` would be lost and `check()` would appear, Ben has edited Ana's line within this file.
        is_edited_in_place = bool(lost and from_nowhere)
        is_unbalanced = bool(lost or (from_nowhere and path not in trusted))
        if is_duplicated or (is_unbalanced and not is_edited_in_place):
            halves.add(path)
    return halves


def _undisturbed(
    work: CheckoutChanges, choice: Choice, finder: EarlierCandidates, requested: Mapping[str, Trail]
) -> set[str]:
    """Return the paths that had no changes but the user's, and that only the agent Ben has changed since.

    Say the user has an untracked notes.txt, and Ben runs `mv notes.txt old.txt` and writes a new notes.txt. Both paths
    can go back to their versions before his first change, however he has shuffled their lines.
    """
    users_trails = trails.in_persons_files(work, requested)
    if not any(trail.own[0].before for trail in users_trails.values()):
        # An entry without `before` started from HEAD's version. So the user had no changes here that need restoring.
        return set()
    # One tool call of Ben's may have moved lines between any of the files that it wrote. If somebody has since edited a
    # new file of that call (HEAD had no version, `at_head`), or has run an undo in one of its files, spare them all.
    disturbed_calls: set[str] = set()
    for trail in choice.trails.values():
        is_new_file = not trail.own[0].at_head
        if any(is_new_file or entry.kind is EntryKind.UNDO for entry in trail.others):
            disturbed_calls.update(entry.call for entry in trail.own)
    paths = set()
    for path, trail in users_trails.items():
        is_disturbed = trail.others or any(entry.call in disturbed_calls for entry in trail.own)
        if not is_disturbed and _has_only_plain_edits(finder, path, trail):
            paths.add(path)
    return paths


def _has_only_plain_edits(finder: EarlierCandidates, path: str, trail: Trail) -> bool:
    """Return true if Ben's changes involve no clean filter, merge, stash, move of HEAD, undo or recovery."""
    file, in_head = finder.files.get(path), finder.in_head(path)
    # `how` is "git" if Git only brought the lines in, as in a merge or a stash pop.
    if (file and file.is_filtered) or trail.own[0].author.how == "git":
        return False
    for entry in trail.own:
        # `at_head` is HEAD's version at the time of the entry. Like `key`, it has the form "MODE BLOB".
        has_same_head = entry.at_head == (in_head.key if in_head else "")
        if not has_same_head or last_writes.involves_git(entry) or entry.kind in last_writes.REPEATING:
            return False
    return True


def _reverts_removal(
    candidate: EarlierCandidate, file: FileWork | None, removed: set[bytes], strip: OwnerFilter, *, is_renamed: bool
) -> bool:
    """Return true if ``candidate`` would bring back a line that somebody else removed under another file name.

    Say Ben renames a.py to b.py, Ana deletes `import re` there, and Ben renames b.py to c.py. The entries of a.py and
    c.py do not show Ana's edit, but the earlier a.py still has `import re`.

    ``file`` is the file as it is now (c.py), and ``removed`` is from `_removed_under_interim_names`.
    """
    suspects = removed & candidate.code
    by_lines = undone_by_lines(file, strip) if suspects or is_renamed else None
    if file is None or by_lines is None:
        return False
    if suspects - code_of(by_lines.content).keys():
        return True
    if not is_renamed or file.origin is None:
        return False
    # The line owners of a renamed file show such removals too, also those of blank lines. The earlier version is its
    # `target`, or else HEAD's version of the old name (`origin.head`).
    target = candidate.earlier.target
    earlier_texts = line_matching.split(target.content or b"") if target else file.origin.head
    returning = Counter(map(line_matching.fingerprint, earlier_texts))
    returning -= Counter(map(line_matching.fingerprint, line_matching.split(by_lines.content or b"")))
    removed_by_others = (line.text for line in file.owned.lines or () if strip(line.removed_by))
    return any(line_matching.fingerprint(text) in returning for text in removed_by_others)


def _removed_under_interim_names(work: CheckoutChanges, all_trails: Iterable[Trail]) -> set[bytes]:
    """Return the code that others removed from files which Ben created, and has renamed or deleted since.

    This is read from the entries. If Ana removes an uncommitted line of her own, the line owners keep no trace of it.
    """
    removed: set[bytes] = set()
    for trail in all_trails:
        # A name was interim if HEAD had no such file (`at_head`), and Ben's last change left none.
        if trail.own[0].at_head or trail.own[-1].after.exists:
            continue
        for entry in trail.others:
            if entry.kind is not EntryKind.EDIT or not (entry.before and entry.after.exists):
                continue
            before, after = steps.load(work, entry.before), steps.load(work, entry.after)
            if before and after:
                removed.update(code_of(before.content) - code_of(after.content))
    return removed
