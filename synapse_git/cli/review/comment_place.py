"""Find the lines that ``comment PATH:LINE`` refers to.

The user may have copied PATH from `diff --new`, which also shows the changes in other worktrees. So ``src/cart.py:30``
need not mean the file in the current worktree. `find` chooses the worktree by checking where an agent has written those
lines.
"""

import os
import re
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.uncommitted import line_writers
from synapse_git.changes.uncommitted.line_writers import LineWriter
from synapse_git.cli.common import work_access
from synapse_git.cli.common.context import Context
from synapse_git.history.storage import location
from synapse_git.landing.model import branches
from synapse_git.repo import ancestry
from synapse_git.views import patch_paths, unseen_turns

# Matches `a.py:30` and `a.py:30-42`. It also matches `a.py:30:5` and `a.py:30:`, as compilers and grep print them.
_PLACE = re.compile(r"(.+?):([0-9]{1,9})(?:[-–,]([0-9]{1,9}))?(?::[0-9]*)?", re.DOTALL)


class CommentPlace(NamedTuple):
    """Lines ``first`` to ``last`` of the file whose real path is ``full``."""

    full: str
    first: int
    last: int


def context_at(context: Context, directory: str) -> Context:
    """Return a context for ``directory``, as ``-C`` would. This serves files in other worktrees and in submodules."""
    there = Context(context.env)
    there.directory_option = directory
    return there


def find(context: Context, typed: str, to: str | None) -> CommentPlace:
    """Resolve ``typed``, which is ``PATH:LINE`` or ``PATH:FIRST-LAST``. ``to`` is the agent given with ``--to``.

    PATH is relative to the current directory, unless only another worktree has an agent's new work in those lines.

    Raises: UsageError, CheckoutError.
    """
    path, first, last = _parse(typed)
    literal = CommentPlace(os.path.realpath(os.path.join(context.directory, path)), first, last)
    if os.path.isabs(path) or path.startswith(("./", "../")) or not context.checkout_if_any:
        return literal
    others = [CommentPlace(full, first, last) for full in _in_worktrees(context, path) if full != literal.full]
    # The user may have given a path from the worktree's root, or with a diff's prefix. Use that file in this worktree.
    if not os.path.lexists(literal.full):
        here = os.path.realpath(context.checkout.root)
        literal = next((place for place in others if _root(context, place) == here), literal)
        others = [place for place in others if place != literal]
    # Without an edit history, nothing tells where an agent has written.
    if not others or not location.exists(location.folder(context.hub, context.checkout.outer.common_dir)):
        return literal

    candidates = _with_new_work(context, literal, others, to)
    # The user may be commenting on an unchanged line beside that agent's change. So try the whole files.
    if not candidates and to:
        files = _with_new_work(context, _whole_file(literal), [*map(_whole_file, others)], to)
        candidates = [CommentPlace(file.full, first, last) for file in files]
    if len(candidates) > 1:
        candidates = _in_unseen_turns(context, candidates, to) or candidates
    if not candidates and not os.path.lexists(literal.full):
        candidates = others
    if len(candidates) > 1:
        lines = str(first) if first == last else f"{first}-{last}"
        choices = "".join(f"\n  {texts.shell(f'{place.full}:{lines}')}" for place in candidates)
        raise UsageError(f"{texts.safe(typed)} fits several worktrees. Nothing was sent. Use one of these:{choices}")
    return candidates[0] if candidates else literal


def _parse(typed: str) -> tuple[str, int, int]:
    match = _PLACE.fullmatch(typed)
    if not match:
        raise UsageError(
            f"{texts.safe(typed)} names no line. Write it as PATH:LINE, such as src/cart.py:30 or src/cart.py:30-42"
        )
    first, last = int(match[2]), int(match[3] or match[2])
    if last < first:
        raise UsageError(f"the range {first}-{last} ends before it begins. Write it as FIRST-LAST")
    return match[1], first, last


def _in_worktrees(context: Context, shown: str) -> list[str]:
    """Return the real path of the file ``shown`` in each worktree that has it.

    ``shown`` may be copied from a diff, so it may be quoted or begin with ``a/`` or ``b/``.
    """
    path = os.fsdecode(repo_paths.to_bytes(patch_paths.unquoted(shown)))
    spellings = [path, path[2:]] if path.startswith(("a/", "b/")) else [path]
    for spelling in spellings:
        real_paths = []
        for root in map(os.path.realpath, branches.git_dirs(context.checkout.common_dir)):
            full = os.path.realpath(os.path.join(root, spelling))
            # Git also lists worktrees that it cannot open, such as one with a broken link to the repository.
            if os.path.isfile(full) and repo_paths.covers(root, full) and context_at(context, root).checkout_if_any:
                real_paths.append(full)
        if real_paths:
            return real_paths
    return []


def _with_new_work(
    context: Context, literal: CommentPlace, others: Sequence[CommentPlace], to: str | None
) -> list[CommentPlace]:
    """Return the places among ``others`` where an agent wrote lines that the current worktree lacks.

    ``literal`` is the place in the current worktree. If an agent wrote its lines too, it takes precedence over each
    worktree that lacks that agent's change.
    """
    local_writer = _writer(context, literal, to)
    candidates = []
    for place in others:
        if local_writer and _is_missing_from(_root(context, place), local_writer):
            continue
        writer = _writer(context, place, to)
        if writer and _is_missing_from(context.checkout.root, writer):
            candidates.append(place)
    return candidates


def _whole_file(place: CommentPlace) -> CommentPlace:
    try:
        return CommentPlace(place.full, 1, len(line_writers.lines_of(place.full)))
    except UsageError:
        return place


def _root(context: Context, place: CommentPlace) -> str:
    return os.path.realpath(context_at(context, os.path.dirname(place.full)).checkout.root)


def _writer(context: Context, place: CommentPlace, to: str | None) -> LineWriter | None:
    """Return who wrote the lines, or None if they do not exist or no agent wrote them.

    If ``to`` is given, only that agent counts.
    """
    try:
        line_writers.content_of(*place)
    except UsageError:
        return None
    there = context_at(context, os.path.dirname(place.full))
    with work_access.open_work(there) as work:
        writer = line_writers.of(work, there.checkout.relative(place.full, there.directory), place.first, place.last)
    return writer if any(_is_meant(agent, to) for agent in writer.agents) else None


def _is_meant(agent: str, to: str | None) -> bool:
    return not to or agent_names.related(agent, to)


def _is_missing_from(root: str, writer: LineWriter) -> bool:
    """Return true if the writer's lines are uncommitted, or from a commit that the worktree at ``root`` lacks."""
    if not writer.commit:
        return True
    return not ancestry.contains(root, "HEAD", writer.commit, if_missing=False)


def _in_unseen_turns(context: Context, places: Sequence[CommentPlace], to: str | None) -> list[CommentPlace]:
    """Return the places whose files ``diff --new`` shows."""
    shown = set[str]()
    with work_access.open_work(context, up_to_date=False) as work:
        for unseen in unseen_turns.find(context.hub, work.store, context.checkout.outer.common_dir):
            if _is_meant(unseen.turn.agent, to):
                shown.update(os.path.join(unseen.root, path) for path in unseen.paths)
    return [place for place in places if place.full in shown]
