"""Plan the undo of an agent's last turn. Line owners have no times, so the turn's entries are replayed."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from itertools import groupby

from synapse_git.base.errors import CheckoutError
from synapse_git.changes import cross_check, separation, worktree_files
from synapse_git.changes.undo_steps import (
    ONE_PIECE,
    Left,
    Plan,
    Step,
    Strip,
    leave_unconverted,
    load,
    sparing_hidden_content,
    unverified,
)
from synapse_git.changes.work import Blob, Work, by, matches, names_of
from synapse_git.history import line_matching, line_owners, turns
from synapse_git.history.git_objects import TreeEntry
from synapse_git.history.line_owners import Line
from synapse_git.history.records import Entry
from synapse_git.history.writers import NOBODY, Writer
from synapse_git.repo import refs

_MAX_HEAD_MOVES = 200
_MISSING = Blob(0, b"")


def plan_last_turn(work: Work, name: str, pathspecs: Collection[str], strip: Strip, *, force: bool) -> Plan:
    """Take out what the agent ``name`` changed in the last turn in which it wrote. Raises: CheckoutError."""
    found = {
        path: entries
        for path, entries in _entries_since_turn(work, name).items()
        if matches(path, pathspecs) and not work.is_hidden(path)
    }
    plan = Plan([], [])
    for path in leave_unconverted(plan, work, found):
        del found[path]
    head = refs.head(work.tree.git_dir)
    bases = {path: entry for path in found if (entry := worktree_files.file_at(work.tree, head, path))}
    at_head = worktree_files.checked_out(work.tree, bases)
    moves = refs.head_log(work.tree.git_dir, _MAX_HEAD_MOVES)
    filtered = {file.path for file in work.files(pathspecs) if file.path in found and file.is_filtered}
    for path, entries in sorted(found.items()):
        committed = _has_moved(work, path, bases.get(path), moves, entries[0].at)
        file = _File(work, path, at_head.get(path, _MISSING), committed=committed, is_filtered=path in filtered)
        file.plan(plan, entries, name, strip, force=force)
    # Git's version stands in for each one that was clean, since the history has no copy of those.
    once_clean = {path for path, entries in found.items() if any(one.before is None or one.clean for one in entries)}
    from_head = [step.path for step in plan.steps if step.path in once_clean and step.path in bases]
    return plan if force else sparing_hidden_content(work, plan, from_head)


def _entries_since_turn(work: Work, name: str) -> dict[str, list[Entry]]:
    """By path, oldest first, from the agent's first change in that turn on."""
    starts = turns.starts(work.store, name)
    if not starts:
        raise CheckoutError(
            f"no turn of {name} is on record: its program does not report prompts, or its hooks are older than that "
            "(synapse-git agents install). Name the files instead of --last"
        )

    def is_own(entry: Entry) -> bool:
        return by(name)(entry.writer) and not entry.undone

    for start in reversed(starts):
        found = defaultdict[str, list[Entry]](list)
        for stored in work.store.entries_since(work.worktree, start):
            if not stored.entry.ignored and (stored.path in found or is_own(stored.entry)):
                found[stored.path].append(stored.entry)
        if found:
            return found
    return {}


def _has_moved(work: Work, path: str, base: TreeEntry | None, moves: Sequence[refs.LogEntry], since: float) -> bool:
    """May HEAD have had another version of the file since then? The reflog counts whole seconds."""
    for move in moves:
        if worktree_files.file_at(work.tree, move.commit, path) != base:
            return True
        if move.at + 1 < since:
            return False
    return not moves or len(moves) == _MAX_HEAD_MOVES


class _File:
    """``committed``: HEAD's version has changed since the turn began, so some of the turn may be committed."""

    def __init__(self, work: Work, path: str, at_head: Blob, *, committed: bool, is_filtered: bool) -> None:
        self._work = work
        self._path = path
        self._at_head = at_head
        self._committed = committed
        self._is_filtered = is_filtered
        self._state = work.store.file(work.worktree, path)

    def plan(self, plan: Plan, entries: Sequence[Entry], name: str, strip: Strip, *, force: bool) -> None:
        state, path = self._state, self._path
        if (state and state.ignored) or (self._committed and not state):
            return
        if self._committed:  # what came before the file was last clean is committed or gone
            entries = entries[max((at for at, one in enumerate(entries) if one.before is None), default=0) :]
        first = load(self._work, entries[0].before) if entries[0].before else self._at_head
        afters = [self._at_head if one.clean else load(self._work, one.after) for one in entries]
        now = load(self._work, state.copy) if state else self._at_head
        if first is None or now is None:
            plan.left.append(Left(path, "no_copy"))
            return
        if first == now:
            return
        heir = Writer((name,))
        others = strip(frozenset(one.writer for one in entries if not one.undone))
        lines = _replayed(first, entries, afters) if afters[-1] == now and not self._is_filtered else None
        if not others and (not self._committed or lines is None):
            plan.steps.append(Step(path, state, first, raw=True, lines=lines, heir=heir))
            return
        if self._is_filtered:
            plan.left.append(Left(path, "filtered", names_of(others), detail=ONE_PIECE))
            return
        lines = self._uncommitted(lines) if lines is not None and self._committed else lines
        is_renamed = not first.mode and (file := self._work.file(path)) is not None and file.origin is not None
        if lines is None or not now.mode or is_renamed:
            plan.left.append(Left(path, "built_on", names_of(others)))
            return
        remainder = separation.without(lines, strip, force=force)
        plan.left.extend(Left(path, "built_on", names_of(one.builders), one.line) for one in remainder.left)
        content = b"".join(line_owners.current(remainder.lines))
        is_mode_known = first.mode and not self._committed and self._work.records_modes
        mode = _others_mode(first, entries, afters, strip) if is_mode_known else now.mode
        if Blob(mode, content) == now:
            return
        division = cross_check.Division(lines, remainder.kept, content)
        if not force and (objection := cross_check.objection(self._work.tree, division)):
            plan.left.append(unverified(path, objection))
            return
        target = Blob(mode, content) if content or first.mode else _MISSING
        plan.steps.append(Step(path, state, target, raw=True, lines=lines, heir=heir))

    def _uncommitted(self, lines: Sequence[Line]) -> list[Line] | None:
        """``lines`` without the marks of changes that HEAD has by now."""
        file = self._work.file(self._path)
        recorded = file.owned.lines if file else None
        if recorded is None or len(line_owners.current(recorded)) != len(line_owners.current(lines)):
            return None
        live = (line for line in recorded if not line.removed_by)
        removed = Counter(line.text.rstrip() for line in recorded if line.removed_by)
        result = []
        for _, group in groupby(lines, lambda line: bool(line.added_by or line.removed_by)):
            block = [(line, line.removed_by or next(live).added_by) for line in group]
            still_added = [bool(owners) for line, owners in block if line.added_by and not line.removed_by]
            for line, owners in block:
                if not line.removed_by:
                    result.append(line if owners else line._replace(added_by=NOBODY))
                elif removed[line.text.rstrip()] or (still_added and all(still_added)):
                    result.append(line)
        return result


def _others_mode(first: Blob, entries: Sequence[Entry], afters: Sequence[Blob | None], strip: Strip) -> int:
    """The mode that another writer set last, or else that of ``first``."""
    mode = previous = first.mode
    for entry, after in zip(entries, afters, strict=True):
        if after and after.mode:
            if after.mode != previous and strip(frozenset({entry.writer})):
                mode = after.mode
            previous = after.mode
    return mode


def _replayed(first: Blob, entries: Sequence[Entry], afters: Sequence[Blob | None]) -> list[Line] | None:
    """The owners of what has changed since ``first``; None unless every version is a text that was kept."""
    texts = [_text(one) for one in (first, *afters)]
    start, *later = [one for one in texts if one is not None] or [b""]
    if None in texts:
        return None
    lines = line_owners.from_head(line_matching.split(start))
    seen = {start: lines}
    for entry, content in zip(entries, later, strict=True):
        if content not in seen:  # an earlier content, as after `undo` and `recover`, has its earlier owners
            written = line_owners.write(lines, entry.writer, line_matching.split(content), exact=True)
            seen[content] = line_owners.settle(written.lines, frozenset({entry.writer}))
        lines = seen[content]
    return lines


def _text(blob: Blob | None) -> bytes | None:
    is_text = blob and blob.content is not None and blob.mode >> 12 in (0, 0o10) and b"\0" not in blob.content
    return blob.content if blob and is_text else None
