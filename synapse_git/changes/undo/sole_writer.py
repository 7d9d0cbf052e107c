"""In the undo of an agent, give each path that only it has changed the version that the person had there.

Line owners cannot say that an empty or binary file has moved, or that several files have exchanged their names.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping

from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING
from synapse_git.changes.undo import steps
from synapse_git.changes.undo.steps import Proposal, Span, Step
from synapse_git.changes.undo.trails import Trail
from synapse_git.changes.work.checkout_work import FileWork, Work
from synapse_git.changes.work.separation import Strip
from synapse_git.history.lines import line_matching
from synapse_git.repo import refs
from synapse_git.repo.git_objects import GITLINK


def apply(
    work: Work, strip: Strip, trails: Mapping[str, Trail], written: Mapping[str, Trail], proposal: Proposal
) -> None:
    """Correct ``proposal``. Raises: CheckoutError.

    ``trails``: those that begin without any agent's work. ``written``: those of all paths that the agent has changed.
    """
    if not any(trail.own[0].before for trail in trails.values()):
        return  # all began as in HEAD, to which the line owners lead too
    files = {file.path: file for file in work.files() if file.path in written}
    ways_back = {}
    continued = _continued_calls(written)
    for path, trail in trails.items():
        if any(entry.call in continued for entry in trail.own):
            continue
        if step := _way_back(work, path, files.get(path), trail):
            ways_back[path] = step
    others_texts = {path: _others_texts(file, strip) for path, file in files.items()}
    while halves := _half_moves(ways_back, others_texts, proposal):
        for path in halves:
            del ways_back[path]
    proposal.obstacles = [obstacle for obstacle in proposal.obstacles if obstacle.path not in ways_back]
    for path, step in ways_back.items():
        _take(step, trails[path], proposal)


def _continued_calls(written: Mapping[str, Trail]) -> set[str]:
    """The calls that may have moved lines to a place where somebody has edited or undone them since."""
    calls: set[str] = set()
    for trail in written.values():
        is_untracked = not trail.own[0].at_head
        if any(is_untracked or entry.undone for entry in trail.others):
            calls.update(entry.call for entry in trail.own)
    return calls


def _way_back(work: Work, path: str, file: FileWork | None, trail: Trail) -> Step | None:
    """None if anybody else has changed the path, Git has moved lines there, or the earlier version is not kept."""
    in_head = index.file_at(work.tree, refs.head(work.tree.git_dir), path)
    state = work.store.file(work.worktree, path)
    if trail.others or (state and not file) or (file and file.is_filtered):
        return None
    if GITLINK in (in_head and in_head.mode, file and file.mode):
        return None
    if any(entry.at_head != (in_head.key if in_head else "") for entry in trail.own):
        return None
    if any(entry.rebased or entry.stashed or entry.restored or entry.late for entry in trail.own):
        return None
    if trail.own[0].moved:
        return None
    step = Step(path, state, None, lines=file.owned.lines if file else None)
    if (before := trail.own[0].before) is None:
        return step
    target = steps.load(work, before)
    return step._replace(target=target, raw=True) if target else None


def _others_texts(file: FileWork, strip: Strip) -> set[bytes]:
    texts = set()
    for line in file.owned.lines or ():
        if strip(line.added_by) and not line.removed_by and line_matching.is_significant(line.text):
            texts.add(line.text.strip())
    return texts


def _half_moves(ways_back: Mapping[str, Step], others_texts: Mapping[str, set[bytes]], proposal: Proposal) -> set[str]:
    """The paths from or to which the others' lines have moved, while the other end cannot simply go back."""
    halves = set()
    for path, step in proposal.steps.items():
        if step.moves_to and (path in ways_back) != (step.moves_to in ways_back):
            halves |= {path, step.moves_to}
    earlier_texts = {}
    for path, step in ways_back.items():
        earlier_texts[path] = set(map(bytes.strip, line_matching.split((step.target or MISSING).content or b"")))
    returning = set[bytes]().union(*earlier_texts.values())
    staying = set[bytes]().union(*(texts for path, texts in others_texts.items() if path not in ways_back))
    for path in ways_back:
        present = others_texts.get(path, set())
        gained = earlier_texts[path] - present
        if not present <= returning or gained & staying:
            halves.add(path)
    return halves.intersection(ways_back)


def _take(step: Step, trail: Trail, proposal: Proposal) -> None:
    path, planned = step.path, proposal.steps.get(step.path)
    proposal.earlier[path] = Span.before(trail.own[0])
    if cut := proposal.cuts.get(path):
        proposal.cuts[path] = dataclasses.replace(cut, is_earlier=True)
    if planned and planned.target == step.target:
        return  # that step also knows the line owners
    proposal.from_git.discard(path)
    if trail.is_round_trip:
        proposal.steps.pop(path, None)
    else:
        proposal.add(step)
