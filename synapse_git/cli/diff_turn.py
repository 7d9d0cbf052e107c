"""``diff --turn`` and ``diff --branch``: changes that may be committed by now."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import closing
from typing import Any

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.base.read_access import ReadAccess
from synapse_git.changes import patches, turn_review, whereabouts
from synapse_git.changes.turn_review import TurnReview, TurnSummary
from synapse_git.changes.work import Work, by, matches
from synapse_git.cli.common import output, pager, turn_access, work_access
from synapse_git.cli.common.context import Context
from synapse_git.history import turns
from synapse_git.history.writers import YOU
from synapse_git.landing import branch_review
from synapse_git.landing.branch_review import Comparison
from synapse_git.repo import guard_settings


class _Wanted:
    """Selects the files that were asked for and that this process may read. ``unreadable``: the others."""

    def __init__(self, context: Context, work: Work, pathspecs: Sequence[str]) -> None:
        self.unreadable: set[str] = set()
        self._pathspecs = pathspecs
        self._access = ReadAccess(context.env, work.tree.common_dir)

    def __call__(self, root: str, path: str) -> bool:
        if not matches(path, self._pathspecs):
            return False
        if self._access.allows(root, path):
            return True
        self.unreadable.add(path)
        return False

    def document(self) -> dict[str, Any]:
        return {"unreadable": repo_paths.paths_to_wire(sorted(self.unreadable))} if self.unreadable else {}


def show_turn(
    context: Context, work: Work, agent: str | None, number: int | None, paths: Sequence[str], *, stat: bool
) -> None:
    """``number``: None for the last one."""
    agent = agent or _only_agent(context, work)
    turn = turn_review.find(work.store, agent, number)
    entries = turn_review.entries_of(work.store, agent, turn.start, turn.end)
    changed = sorted({stored.path for stored in entries})
    wanted = _Wanted(context, work, work_access.pathspecs(context, work, paths, among=changed))
    with closing(TurnReview(work.store, work.tree)) as review:
        (summary,) = review.summaries([turn], wanted, agent)
        if context.json:
            show_prompt = guard_settings.read(context.checkout).policy.show_task
            document = summary.document(show_prompt=show_prompt) | wanted.document()
            patch = {} if stat else _patch_document(_text(work, review, summary, patches.TO_APPLY))
            output.structure(document | patch)
            return
        options = pager.patch_options(work.tree.root, context.env, stat=stat)
        pager.show(_text(work, review, summary, options), work.tree.root, context.env)
    _explain(work, agent, summary, in_paths=bool(paths))
    work_access.mention_unreadable(wanted.unreadable)


def _only_agent(context: Context, work: Work) -> str:
    if agent := work_access.acting_agent(context):
        return agent
    agents = sorted(turns.by_agent(work.store))
    if len(agents) != 1:
        raise UsageError("name the agent whose turn you mean. To see the agents' turns: synapse-git turns")
    return agents[0]


def _text(work: Work, review: TurnReview, summary: TurnSummary, options: Sequence[str]) -> bytes:
    parts = [part for part in summary.parts if part.files]
    if len(parts) == 1:
        return review.patch(parts[0], options)
    headings = (f"# in {repo_paths.show(os.path.relpath(part.root, work.tree.root))}\n" for part in parts)
    return b"\n".join(
        heading.encode() + review.patch(part, options) for heading, part in zip(headings, parts, strict=True)
    )


def _explain(work: Work, agent: str, summary: TurnSummary, *, in_paths: bool) -> None:
    name = turn_access.called(agent, summary.turn.number)
    if not summary.parts:
        output.message(f"No changes{' in those paths' * in_paths} in {name}.")
        earlier = next(turn_review.earlier_with_changes(work.store, agent, summary.turn), None)
        if earlier and not in_paths:
            output.message(f"The last turn that has some: {turn_access.typed('diff', agent, earlier.number)}")
    elif len(summary.parts) == 1 and summary.parts[0].root != work.tree.root:
        output.message(f"These changes were made in {work_access.typed_path(summary.parts[0].root)}.")
    for part in summary.parts:
        for paths, why in (
            (part.not_kept, "the history has no copy, or it is too large"),
            (part.ignored, "Git ignores it"),
            (part.uncertain, "another agent may have made the change"),
        ):
            if paths:
                output.message(f"Not shown, since {why}: {output.listed(paths)}")
    if not summary.is_complete:
        output.message(f"The history may have dropped some of the changes of {name}.")


def show_branch(context: Context, work: Work, name: str | None, paths: Sequence[str], *, stat: bool) -> None:
    """``name``: an agent or a branch; None for the branch of this worktree."""
    comparison = _comparison(context, work, name)
    branch, main, base = comparison
    root = os.path.realpath(branch.root) if branch.root else work.tree.root
    if whereabouts.is_worktree_of(work.tree.common_dir, root):
        work = work_access.in_worktree(context, work, root)

    def made(options: Sequence[str], selects: Callable[[str], bool]) -> bytes:
        return branch_review.patch(work.store, context.checkout, comparison, options, selects)

    def stats(selects: Callable[[str], bool]) -> list[patches.FileStat]:
        return [file for listing in patches.parsed_stats(made(patches.TO_COUNT, selects)) for file in listing]

    changed = [file.path for file in stats(lambda _: True)] if paths else []
    wanted = _Wanted(context, work, work_access.pathspecs(context, work, paths, among=changed))

    def is_wanted(path: str) -> bool:
        return wanted(root, path)

    if context.json:
        files = stats(is_wanted)
        document = {
            "branch": repo_paths.to_wire(branch.name),
            "main": repo_paths.to_wire(main.name),
            "base": base,
            "worktree": repo_paths.to_wire(root) if branch.root else None,
            "added": sum(file.added for file in files),
            "removed": sum(file.removed for file in files),
            "files": [file.document() for file in files],
        }
        patch = {} if stat else _patch_document(made(patches.TO_APPLY, is_wanted))
        output.structure(document | wanted.document() | patch)
        return
    shown = made(pager.patch_options(work.tree.root, context.env, stat=stat), is_wanted)
    pager.show(shown, work.tree.root, context.env)
    if branch.name == main.name:
        output.message(f"That is {main.shown} itself, so only everybody's uncommitted changes there count.")
    elif not shown and not wanted.unreadable:
        subject = branch.shown or work_access.typed_path(root)
        output.message(f"{subject} has nothing{' in those paths' * bool(paths)} that {main.shown} lacks.")
    work_access.mention_unreadable(wanted.unreadable)


def _comparison(context: Context, work: Work, name: str | None) -> Comparison:
    """An agent's branch is the one on which it has written last. Raises: UsageError."""
    here, common_dir = context.checkout, work.tree.common_dir
    if name is None or name == YOU:
        return branch_review.of_worktree(here, work.tree.root)
    if comparison := branch_review.of_agent(work.store, here, name):
        return comparison
    if roots := whereabouts.with_lines(work.store, common_dir, by(name)):
        return branch_review.of_worktree(here, work.tree.root if work.tree.root in roots else roots[0])
    if comparison := branch_review.of_branch(here, name):
        return comparison
    if turns.of(work.store, name):
        fix = f"To see what it did: synapse-git turns {texts.shell(name)}"
        raise UsageError(f"the worktree and the branch of {texts.said(name)} are gone. {fix}")
    raise UsageError(f"no agent or branch here is called {texts.said(name)}. To see the agents: synapse-git status")


def _patch_document(patch: bytes) -> dict[str, Any]:
    return {"patch": repo_paths.to_wire(repo_paths.from_bytes(patch))}
