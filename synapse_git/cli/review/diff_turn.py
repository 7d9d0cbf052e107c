"""``diff --turn`` and ``--last``: show what an agent changed in one turn, committed or not.

A "turn" is all that an agent does for one prompt. A turn's summary has one "part" for each checkout that it changed.
"""

import os
from collections.abc import Sequence
from contextlib import closing

from synapse_git.base import repo_paths
from synapse_git.base.errors import UsageError
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.review import TurnReview, TurnSummary
from synapse_git.changes.uncommitted import patches
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.cli.common import output, pager, turn_access, turn_names, work_access
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.turn_names import TurnNames
from synapse_git.cli.review.other_repositories import OtherRepositories
from synapse_git.cli.review.wanted_files import WantedFiles
from synapse_git.history.lines.writers import YOU, explain_doubt
from synapse_git.repo import guard_settings


def show_turns(
    context: Context, work: CheckoutChanges, agent: str | None, named: TurnNames, paths: Sequence[str], *, stat: bool
) -> None:
    """Show the patch of each turn in ``named``, or of the last turn if none is named. Raises: UsageError."""

    def command_for_agent(other: str) -> CommandLine:
        command = CommandLine(["diff", other, *named.words], paths, context.directory_option)
        return command.adding("--stat") if stat else command

    agent = agent or turn_access.implied_agent(context, work, named, command_for_agent)
    if not named:
        _show_turn(context, work, agent, None, paths, stat=stat)
        return
    numbers = turn_access.numbers_of(work, agent, named)
    if context.json and len(numbers) > 1:
        raise UsageError("diff --json shows one turn at a time. Give one number")
    for number in numbers:
        if len(numbers) > 1:
            output.result(f"# {turn_access.label(agent, number)}")
            output.flush()
        _show_turn(context, work, agent, number, paths, stat=stat)


def _show_turn(
    context: Context, work: CheckoutChanges, agent: str, number: int | None, paths: Sequence[str], *, stat: bool
) -> None:
    # The user may have pasted a path with a line number, such as `a.py:30`. The diff shows the whole file anyway.
    paths = [turn_names.existing_path(context.directory, path) or path for path in paths]
    turn = turn_review.find(work.store, agent, number)
    entries = turn_review.entries_of(work.store, agent, turn.start, turn.end)
    changed = sorted({stored.path for stored in entries})
    wanted = WantedFiles(context, work, paths, among=changed, stat=stat)
    # Files that are marked assume-unchanged or skip-worktree are hidden, since they may hold a local secret.
    not_hidden = turn_review.not_hidden()
    others = in_other_repositories(work, agent, turn.number, stat=stat)
    with closing(TurnReview(work.store, work.tree)) as review:
        (summary,) = review.summaries(
            [turn], lambda root, path: wanted(root, path) and not_hidden(root, path), agent, counted=context.json
        )
        if context.json:
            show_prompt = guard_settings.read(context.checkout).policy.show_task
            document = summary.document(show_prompt=show_prompt) | wanted.document()
            patch = {} if stat else work_access.patch_document(text(work, review, summary, patches.TO_APPLY))
            output.structure(document | patch | others.document())
            return
        options = pager.patch_options(work.tree.root, context.env, stat=stat)
        pager.show(text(work, review, summary, options), work.tree.root, context.env)
    _explain(context, work, agent, summary, in_paths=bool(paths))
    wanted.mention_left_out()
    others.mention()


def in_other_repositories(work: CheckoutChanges, agent: str, number: int, *, stat: bool) -> OtherRepositories:
    """Find the other repositories that the turn has changed, each with the `diff` command that shows those changes."""
    words = ["diff", agent]
    if stat:
        words.append("--stat")
    return OtherRepositories.of(work.store, agent, number, words)


def text(work: CheckoutChanges, review: TurnReview, summary: TurnSummary, options: Sequence[str]) -> bytes:
    """Return the turn's patch. If the turn changed several checkouts, each gets a heading."""
    # `sides` has the old and new file versions for each patch. A part without any has nothing to show.
    parts = [part for part in summary.parts if part.sides]
    if len(parts) == 1:
        return review.patch(parts[0], options)
    headings = (f"# in {repo_paths.show(os.path.relpath(part.root, work.tree.root))}\n" for part in parts)
    return b"\n".join(
        heading.encode() + review.patch(part, options) for heading, part in zip(headings, parts, strict=True)
    )


def _explain(context: Context, work: CheckoutChanges, agent: str, summary: TurnSummary, *, in_paths: bool) -> None:
    """Print notes after the patch: that it is empty, that it is from another worktree, and what it leaves out."""
    name = turn_access.label(agent, summary.turn.number)
    if not summary.parts:
        where = " in those paths" if in_paths else ""
        output.message(f"No changes{where} in {name}.")
        earlier = next(turn_review.earlier_with_changes(work.store, agent, summary.turn), None)
        if earlier and not in_paths:
            output.message(f"The previous turn with changes: {turn_access.command_for('diff', agent, earlier.number)}")
    elif len(summary.parts) == 1 and summary.parts[0].root != work.tree.root:
        output.message(f"These changes were made in {work_access.typed_path(summary.parts[0].root)}.")
    mention_left_out(context, agent, summary)


def mention_left_out(context: Context, agent: str, summary: TurnSummary) -> None:
    """Say which of the turn's changes its patch does not show, and why."""
    # `uncertain` has the files that somebody else may have changed. `doubts` maps those that the user may have changed
    # to the reason for that doubt.
    for part in summary.parts:
        for paths, why in (
            (part.not_kept, "the history has no copy, or it is too large"),
            (part.ignored, "Git ignores it"),
            (sorted(set(part.uncertain) - set(part.doubts)), "another agent may have made the change"),
        ):
            if paths:
                output.message(f"Not shown, since {why}: {output.listed(paths)}")
        for doubt in sorted(set(part.doubts.values())):
            paths = sorted(path for path in part.doubts if part.doubts[path] == doubt)
            why = explain_doubt(doubt, work_access.label(context, YOU))
            output.message(f"Not shown, since {why}: {output.listed(paths)}")
        if repeated := sorted(path for path, count in part.patch_counts.items() if count > 1):
            why = "Git or another writer changed the files in between"
            output.message(f"Shown in several patches, since {why}: {output.listed(repeated)}")
    if not summary.is_complete:
        name = turn_access.label(agent, summary.turn.number)
        output.message(f"The history may have dropped some of the changes of {name}.")
