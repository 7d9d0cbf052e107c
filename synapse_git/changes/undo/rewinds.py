"""Where the undone writer was the last to write a file, go back to the version before it.

The line owners do not show all that a writer has done. It may have moved, overwritten or converted the others' lines,
or changed a file that is one piece. The earlier version is exact in all of these cases.
"""

from __future__ import annotations

import dataclasses
import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from synapse_git.changes.undo import steps
from synapse_git.changes.undo.request import Left, Request
from synapse_git.changes.undo.steps import ONE_PIECE, Proposal, Span, Step
from synapse_git.changes.work.checkout_work import Blob, FileWork, Work, matches, names_of
from synapse_git.changes.work.separation import Strip
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.writers import NOBODY, YOU, Writers, names
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Copy, Entry
from synapse_git.repo import refs

_MAX_ENTRIES = 500


class _Tail(NamedTuple):
    """The writer's last changes of a file, newest first. ``is_all``: it has no earlier ones there."""

    entries: Sequence[Entry]
    is_all: bool

    @property
    def first(self) -> Entry:
        return self.entries[-1]


class _Rewind(NamedTuple):
    """A text file's way back. ``step``: None if the line owners give the same content.

    In fingerprints: ``code`` is what the file then has, ``moved_in`` the others' lines that it loses, and
    ``moved_out`` those that it gains without their having been lost.
    """

    path: str
    step: Step | None
    first: Entry
    code: Counter[bytes]
    moved_in: Counter[bytes]
    moved_out: Counter[bytes]


def apply(work: Work, request: Request, strip: Strip, proposal: Proposal) -> None:
    """Correct ``proposal``, which comes from the line owners. Raises: CheckoutError."""
    files = {file.path: file for file in work.files(request.pathspecs)}
    own = {obstacle.path for obstacle in proposal.obstacles}
    own |= {path for path, step in proposal.steps.items() if step.target != Blob(0, None)}  # not if it stays deleted
    rewinds, is_last_everywhere = [], not request.pathspecs
    for path in sorted(own | _written_since_last_commit(work, request)):
        file = files.get(path)
        tail = _tail(work, path, file, strip)
        if path not in own and file is None and (tail is None or any(entry.victims for entry in tail.entries)):
            continue  # it is committed, or a loss for `recover`
        if tail and file and file.divisible_lines is None and path in own and (file.mode or path not in proposal.steps):
            _rewind_one_piece(work, file, tail, strip, proposal)
            if not file.mode and (step := proposal.steps.get(path)) and step.target:
                code = _code(line_matching.split(step.target.content or b""))
                rewinds.append(_Rewind(path, None, tail.first, code, Counter(), Counter()))
        elif tail and tail.is_all and (rewind := _rewind_text(work, path, file, tail, strip, proposal)):
            rewinds.append(rewind)
        else:
            is_last_everywhere = False
    owners = NOBODY.union(*(files[rewind.path].owned.owners for rewind in rewinds if rewind.path in files))
    for rewind in _without_half_moves(rewinds, owners, is_last_everywhere=is_last_everywhere):
        step = rewind.step or proposal.steps.get(rewind.path)
        proposal.earlier[rewind.path] = Span.before(rewind.first)
        if step:
            _take(proposal, _with_earlier_owners(work, step, rewind.first, owners))
    for path, cut in proposal.cuts.items():
        if all(name in proposal.earlier for name in (path, cut.paths.result) if name):
            proposal.cuts[path] = dataclasses.replace(cut, is_earlier=True)


def _without_half_moves(rewinds: Sequence[_Rewind], present: Writers, *, is_last_everywhere: bool) -> Sequence[_Rewind]:
    """A move of the others' lines between files is reversed at both of its ends, or at neither.

    ``present``: who has lines in these files now. Anybody else has been undone since, and must not come back.
    """
    moved_in = {text for rewind in rewinds for text in rewind.moved_in}
    moved_out = {text for rewind in rewinds for text in rewind.moved_out}
    is_nothing_dropped = moved_in <= {text for rewind in rewinds for text in rewind.code}
    is_nothing_revived = all(rewind.first.owners <= present for rewind in rewinds if rewind.moved_out)
    if moved_in == moved_out or (is_last_everywhere and is_nothing_dropped and is_nothing_revived):
        return rewinds
    return [rewind for rewind in rewinds if not (rewind.moved_in or rewind.moved_out)]


def _with_earlier_owners(work: Work, step: Step, first: Entry, present: Writers) -> Step:
    """Unless somebody has been given the lines since, the owners are exactly those from before the writer's changes."""
    if first.ownership is None or first.before is None or not first.owners <= present:
        return step
    content = work.store.blobs.get(first.before.blob) or b""
    state = work.store.file(work.worktree, step.path)
    if state and state.stored:
        content = content.replace(b"\r\n", b"\n")
    owned = first.ownership.with_text(line_matching.split(content))
    return step if owned.lines is None else step._replace(owned=owned)


def _written_since_last_commit(work: Work, request: Request) -> set[str]:
    """In these an agent may have no line, and still have moved or removed the others'."""
    if request.writer == YOU:
        return set()
    since = max((move.at for move in refs.head_log(work.tree.git_dir, 1)), default=0)
    paths = set()
    for stored in work.store.entries_naming(request.writer, since, math.inf):
        entry, path = stored.entry, stored.path
        is_beside_others = not all(map(request.selects, entry.owners))
        is_here = stored.worktree == work.worktree and not entry.ignored and matches(path, request.pathspecs)
        if is_here and (is_beside_others or entry.is_from_head) and not work.is_hidden(path):
            paths.add(path)
    return paths


def _tail(work: Work, path: str, file: FileWork | None, strip: Strip) -> _Tail | None:
    """None if somebody else has written the file last."""
    entries: list[Entry] = []
    chain = _leading_to_now(work, path, file)
    for entry in chain:
        if strip(frozenset({entry.writer})) or entry.rebased or entry.stashed:
            break
        entries.append(entry)
    if not entries:
        return None
    owners = entries[-1].owners
    wrote_earlier = any(not strip(frozenset({entry.writer})) for entry in chain)
    return _Tail(entries, is_all=strip(owners) == owners and not wrote_earlier)


def _leading_to_now(work: Work, path: str, file: FileWork | None) -> Iterator[Entry]:
    """The changes that have made the present content out of HEAD's, newest first. Undone ones are skipped."""
    content = _identity(file.state.copy) if file else None
    at_head = file.state.base if file else None
    for stored in islice(work.store.entries_of(work.worktree, path), _MAX_ENTRIES):
        entry = stored.entry
        if content is None:  # the file is as in HEAD, which only the last entry can explain
            if not entry.clean:
                return
            content, at_head = _identity(entry.after), entry.at_head
        if entry.at_head not in (None, at_head):
            return
        if entry.undone or entry.restored or entry.late or _identity(entry.after) != content:
            continue
        yield entry
        if entry.before is None:
            return
        content = _identity(entry.before)


def _identity(copy: Copy) -> str:
    return copy.blob if copy.mode else "missing"


def _rewind_one_piece(work: Work, file: FileWork, tail: _Tail, strip: Strip, proposal: Proposal) -> None:
    """The earlier version may have older changes of the writer. Those are undone after the others'."""
    earlier, owners = tail.first.before, tail.first.owners
    others = strip(owners)
    is_overwritten = any(entry.victims for entry in tail.entries)
    if earlier is None or (file.path in proposal.steps and not is_overwritten and not file.is_filtered):
        if tail.is_all and earlier is None and file.path in proposal.steps:
            proposal.earlier[file.path] = Span.before(tail.first)
        return
    if not others and not file.is_filtered:
        return
    target = steps.load(work, earlier)
    if target is None:
        return
    is_text = not file.is_filtered and b"\0" not in (target.content or b"\0")
    owned = None if is_text and len(owners) == 1 else Owned(None, owners)
    step = Step(file.path, file.state, target, raw=True, owned=owned)
    _take(proposal, step)
    proposal.earlier[file.path] = Span.before(tail.first)
    if others != owners and file.is_filtered:
        proposal.left.append(Left(file.path, "filtered", names_of(others), detail=ONE_PIECE))


def _rewind_text(
    work: Work, path: str, file: FileWork | None, tail: _Tail, strip: Strip, proposal: Proposal
) -> _Rewind | None:
    """None if the earlier version is not kept, or cannot be trusted."""
    proposed = proposal.steps.get(path)
    if tail.first.before is None and proposed and proposed.target is None and not proposed.moves_to:
        return _Rewind(path, None, tail.first, Counter(), Counter(), Counter())  # nobody else has written it
    first, lines = tail.first, (file.owned.lines if file else None) or []
    if any(touch_up.committed and not strip(touch_up.by) for _, touch_up in line_owners.touch_ups(lines)):
        return None
    step, content = _way_back(work, path, file, first)
    by_owners = _by_owners(work, file, proposed)
    if content is None or by_owners is None:
        return None
    planned, earlier = _code(line_matching.split(by_owners)), _code(line_matching.split(content))
    if by_owners == (content.replace(b"\r\n", b"\n") if file and file.state.stored else content):
        return _Rewind(path, None, first, earlier, Counter(), Counter())
    overwritten = Counter(text for entry in tail.entries for hunk in entry.lost for text in hunk.added)
    in_head = _code(line.text for line in lines if not line.added_by)
    foreign = _code(line.text for line in lines if strip(line.added_by) and not line.removed_by)
    moved_in = (planned - earlier) & (foreign + in_head if file and file.origin else foreign)
    moved_out = earlier - planned - overwritten - in_head
    if file and _was_adopted(file, first, strip, earlier - planned, has_moved_lines=bool(moved_in)):
        return None
    if moved_in and moved_out and proposed:  # the writer has changed the others' lines where they are
        moved_in = moved_out = Counter()
    return _Rewind(path, step, first, earlier, moved_in, moved_out)


def _way_back(work: Work, path: str, file: FileWork | None, first: Entry) -> tuple[Step | None, bytes | None]:
    """The step to the version before ``first``, and that content. The content is None if it is not kept."""
    state, lines = (file.state, file.owned.lines) if file else (None, None)
    if first.before is None:
        if file is None:
            return None, b""
        return Step(path, state, None, lines=lines), b"".join(work.lines_in_head(file))
    target = steps.load(work, first.before)
    if target is None:
        return None, None
    return Step(path, state, target, raw=True, lines=lines), target.content


def _by_owners(work: Work, file: FileWork | None, step: Step | None) -> bytes | None:
    """The content that the file would get by its line owners. None if that is unknown."""
    if file is None:
        return b""
    if step is None:
        return file.content if file.mode else b""
    if step.target is None:
        return b"".join(work.lines_in_head(file))
    return step.target.content if step.target.mode else b""


def _was_adopted(
    file: FileWork, first: Entry, strip: Strip, returning: Counter[bytes], *, has_moved_lines: bool
) -> bool:
    """Have changes got another writer than their entries say? Then the owners count, and not the earlier version.

    ``returning``: the lines that this version has, and that the line owners would not give.
    """
    lines = file.owned.lines or ()
    before, now = set(names(first.owners)), set(names(file.owned.owners))
    if set(names(strip(file.owned.owners))) - before and not has_moved_lines:
        return True
    removed = _code(line.text for line in lines if strip(line.removed_by) and not line.added_by)
    earlier_runs = first.ownership.runs if first.ownership else None
    removed -= _code(text for run in earlier_runs or () if not run.added_by for text in run.texts)
    if returning & removed:
        return True
    own = (line for line in lines if line.added_by and not line.removed_by and not strip(line.added_by))
    return bool(before - now and returning & _code(line.text for line in own))


def _code(texts: Iterable[bytes]) -> Counter[bytes]:
    return Counter(fingerprint(text) for text in texts if is_significant(text))


def _take(proposal: Proposal, step: Step) -> None:
    proposal.add(step)
    proposal.obstacles = [obstacle for obstacle in proposal.obstacles if obstacle.path != step.path]
    if step.raw:
        proposal.from_git.discard(step.path)
