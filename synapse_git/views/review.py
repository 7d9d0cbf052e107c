"""What the live view and the page offer for review: a writer's uncommitted changes, its branch, and its turns.

All is as last recorded. Functions may raise `SynapseError`.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager

from synapse_git.base import layout, repo_paths, texts
from synapse_git.base.errors import CheckoutError, UsageError
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.work import summary as work_summary
from synapse_git.history.storage import location, turns
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.turns import Turn
from synapse_git.landing import branch_review
from synapse_git.merging.conflict import Change
from synapse_git.repo import checkout, guard_settings
from synapse_git.views import changed_words, other_sides, unseen_turns
from synapse_git.views.replies.review import Diff, ListedTurn

UNCOMMITTED = "uncommitted"
BRANCH = "branch"
NEW = "new"
"""The parts besides the turns, which go by their numbers."""

_MAX_TURNS = 30
# Neither a browser nor a person gets through more.
_MAX_PATCH_BYTES = 300_000


def turns_of(env: Mapping[str, str], root: str, writer: str) -> list[ListedTurn]:
    """A writer's latest turns, newest first."""
    with _history(env, root) as store:
        if store is None or not (recorded := turns.of(store, writer)[-_MAX_TURNS:]):
            return []
        shows_prompts = guard_settings.read(checkout.find(root, env)).policy.show_task
        unseen = {turn.number for turn in _unseen(env, store, root, writer)}
        with turn_review.opened(store, os.path.realpath(root)) as review:
            summaries = review.summaries(recorded, turn_review.not_hidden(), writer)
    return [
        ListedTurn(
            number=summary.turn.number,
            at=int(summary.turn.start),
            prompt=summary.turn.prompt if shows_prompts else "",
            files=len(summary.files),
            added=summary.added,
            removed=summary.removed,
            unseen=summary.turn.number in unseen,
        )
        for summary in reversed(summaries)
    ]


def patch(env: Mapping[str, str], root: str, writer: str, part: str) -> Diff:
    """Of `UNCOMMITTED`, `BRANCH`, `NEW` or a turn's number. It has no content of ignored, hidden or binary files."""
    root, note = os.path.realpath(root), ""
    with _history(env, root) as store:
        if store is None:
            return Diff()
        if part == UNCOMMITTED:
            raw = work_summary.patch(store, root, writer)
        elif part == BRANCH:
            here = checkout.find(root, env)
            raw = branch_review.patch(store, here, branch_review.of_worktree(here, root))
        elif part == NEW:
            raw, note = _of_turns(store, root, writer, _unseen(env, store, root, writer))
        elif part.isascii() and part.isdigit() and len(part) < 10:
            raw, note = _of_turns(store, root, writer, [turn_review.find(store, writer, int(part))])
        else:
            raise UsageError(f"{texts.said(part)} is neither {UNCOMMITTED}, {BRANCH}, {NEW} nor the number of a turn")
    return _as_diff(raw, note)


def other_sides_patch(env: Mapping[str, str], root: str, change: Change) -> Diff:
    """What the other side has changed in the files in which the worktree at ``root`` conflicts or breaks with it."""
    with _history(env, root) as store:
        if store is None:
            return Diff()
        return _as_diff(other_sides.patch(checkout.shared(checkout.at(root)), change))


def _as_diff(raw: bytes, note: str = "") -> Diff:
    text = raw[:_MAX_PATCH_BYTES].decode("utf-8", "replace")
    return Diff(text, len(raw) > _MAX_PATCH_BYTES, note, changed_words.find(text))


def _unseen(env: Mapping[str, str], store: Store, root: str, writer: str) -> list[Turn]:
    found = unseen_turns.find(env, store, checkout.shared(checkout.at(root)))
    return [unseen.turn for unseen in found if unseen.turn.agent == writer and unseen.root == os.path.realpath(root)]


def _of_turns(store: Store, root: str, writer: str, chosen: Sequence[Turn]) -> tuple[bytes, str]:
    with turn_review.opened(store, root) as review:
        summaries = review.summaries(chosen, turn_review.not_hidden(), writer)
        parts = [part for summary in summaries for part in summary.parts]
        raw = b"".join(map(review.patch, parts))
    left_out = {
        "Ignored files are not shown": [path for part in parts for path in part.ignored],
        "No copy was kept": [path for part in parts for path in part.not_kept],
        "Changed by this agent or somebody else": [path for part in parts for path in part.uncertain],
    }
    notes = [f"{why}: {texts.few([*map(repo_paths.show, paths)])}." for why, paths in left_out.items() if paths]
    if not all(summary.is_complete for summary in summaries):
        notes.append("The history may have dropped some of this turn's changes.")
    return raw, " ".join(notes)


@contextmanager
def _history(env: Mapping[str, str], root: str) -> Iterator[Store | None]:
    """None for a checkout without the guard or a history."""
    git_dir = checkout.at(root)
    folder = location.folder(env, checkout.shared(git_dir))
    if not layout.has_guard(git_dir) or not location.exists(folder):
        yield None
        return
    with closing(Store(folder)) as store:
        if not store.writable:  # `diff` leaves out the files that a sandbox may not read, and this does not
            raise CheckoutError("changes are not shown here in a sandbox. Use: synapse-git diff")
        yield store
