"""The command ``diff``: show uncommitted changes, grouped by the agent or user who wrote them.

A `CheckoutChanges` object has the uncommitted changes of one checkout. A "turn" is all that an agent does for one
prompt. The options for turns, unseen turns and branches are implemented in `diff_turn`, `diff_new` and `diff_branch`.
"""

import copy
import sys
from collections.abc import Sequence
from typing import Any

import click

from synapse_git.base import repo_paths, texts
from synapse_git.changes.uncommitted import patches
from synapse_git.changes.uncommitted.checkout_work import (
    CheckoutChanges,
    Counts,
    FileWork,
    matches,
    names_of,
    written_by,
)
from synapse_git.cli.common import output, pager, turn_access, turn_names, work_access
from synapse_git.cli.common.command import complete_files, text
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.own_writer import apply_viewpoint
from synapse_git.cli.review.wanted_files import WantedFiles
lazy from synapse_git.changes.commit import planning as commit_plan
lazy from synapse_git.cli.common import writer_notes
lazy from synapse_git.cli.review import diff_branch, diff_new, diff_turn


@click.command(cls=work_access.WriterCommand)
@click.argument("writer", required=False, type=text, shell_complete=work_access.complete_writers)
@click.argument("paths", nargs=-1, metavar="[-- PATH...]", shell_complete=complete_files)
@click.option("--stat", is_flag=True, help="Only list the files, with the numbers of changed lines.")
@click.option("--new", is_flag=True, help="Show the finished turns that you have not marked with `seen`.")
@click.option("--last", is_flag=True, help="What the agent changed in its last turn, committed or not.")
@turn_access.turn_option
@click.option("--branch", is_flag=True, help="All unmerged changes on the agent's branch, committed or not.")
def diff(
    context: Context,
    writer: str | None,
    paths: tuple[str, ...],
    stat: bool,
    new: bool,
    last: bool,
    turn_words: tuple[str, ...],
    branch: bool,
) -> None:
    """Show uncommitted changes, grouped by writer.

    WRITER is an agent's name, or `you` for edits by hand. An agent's changes are found in any worktree. The output
    is a patch against HEAD that `git apply` takes. It includes new files, and no ignored ones.

    \b
      synapse-git diff --stat             # who has changed what
      synapse-git diff --new              # what is new to you, by any agent
      synapse-git diff 3                  # what turn 3 changed; also 3,5 or 3-5
      synapse-git diff claude-1 -- src    # one agent's changes in src
      synapse-git diff claude-1 --last    # those since your last prompt
      synapse-git diff claude-1 --branch  # all that would land
    """
    with work_access.open_work(context, up_to_date=False) as work:
        named_turns = turn_names.parse(turn_words)
        if not (last or named_turns):
            work_access.refresh_for_reading(context, work)
        if writer and not branch and _is_path(context, work, writer):
            paths = (writer, *paths)
            writer = None
        elif not branch:  # a branch may have a number as its name
            writer, named_turns, paths, _ = turn_access.split_operands(context, work, writer, paths, turn_words)
        turn_access.check_choice(writer, {"--new": new, "--last": last, "--turn": named_turns, "--branch": branch})
        if branch:
            diff_branch.show_branch(context, work, writer, paths, stat=stat)
        elif new:
            diff_new.show_new(context, work, writer, paths, stat=stat)
        elif last or named_turns:
            diff_turn.show_turns(context, work, writer, named_turns, paths, stat=stat)
        else:
            _show_uncommitted(context, work, writer, paths, stat=stat)


def _show_uncommitted(
    context: Context, work: CheckoutChanges, writer: str | None, paths: Sequence[str], *, stat: bool
) -> None:
    paths = [turn_names.existing_path(context.directory, path) or path for path in paths]
    writers = [writer] if writer else []
    command_line = CommandLine(["diff", *writers], paths, context.directory_option)
    work = work_access.where_lines_are(context, work, writers, command_line)
    wanted = WantedFiles(context, work, paths, stat=stat)
    pathspecs = wanted.pathspecs
    # Count the lines that have passed to another agent, as in a takeover, as that agent's.
    apply_viewpoint(context, work, writers, pathspecs)
    # In the text for all writers, each patch builds on the earlier ones.
    changed = work.files_for_patch(pathspecs) if writer or context.json else work.files(pathspecs)
    files = _files_of(context, work, changed, writer) if writer else changed
    files = [file for file in files if wanted(work.tree.root, file.path)]
    names = writers if writer and files else _owners_names(files)
    if context.json:
        _print_json(context, work, files, names, wanted, stat=stat)
        return
    diff_text = _render_diff(context, work, files, names, stat=stat, headings=not writer)
    pager.show(diff_text, work.tree.root, context.env)
    wanted.mention_left_out()
    if not wanted.has_left_out and not diff_text:
        _mention_no_changes(context, writer)
    if writer:
        _mention_left_out(context, work, writer, changed, pathspecs)
    work_access.mention_submodules(work, writers, pathspecs, command_line)
    if writer or not diff_text:
        work_access.mention_worktrees(context, work, writers, command_line)


def _files_of(context: Context, work: CheckoutChanges, changed: Sequence[FileWork], writer: str) -> list[FileWork]:
    """Return the files in which ``writer`` has changed lines. Raise an error if no writer has that name."""
    files = [file for file in changed if any(map(written_by(writer), file.owners))]
    if not files:
        work_access.check_known(context, work, writer)
    return files


def _owners_names(files: Sequence[FileWork]) -> list[str]:
    return names_of({*file.owners for file in files})


def _print_json(
    context: Context,
    work: CheckoutChanges,
    files: Sequence[FileWork],
    names: Sequence[str],
    wanted: WantedFiles,
    *,
    stat: bool,
) -> None:
    document: dict[str, Any] = {"writers": [_document(work, files, name, stat=stat) for name in names]}
    output.structure(document | wanted.document() | work_access.worktree_document(context, work))


def _mention_no_changes(context: Context, writer: str | None) -> None:
    if not sys.stdout.isatty():
        return
    if writer:
        output.message(f"No uncommitted changes by {work_access.label(context, writer)}.")
    else:
        output.message("No uncommitted changes.")


def _mention_left_out(
    context: Context, work: CheckoutChanges, writer: str, changed: Sequence[FileWork], pathspecs: Sequence[str]
) -> None:
    """Print notes on the changes that the diff of ``writer`` leaves out.

    ``changed`` has the files in ``pathspecs`` that any writer has changed.
    """
    if any(owner.is_uncertain for file in changed for owner in file.owners):
        work_access.mention_uncertain(context, work, [writer], pathspecs)
    if touch_ups := writer_notes.touch_ups(context, changed, [writer]):
        output.message(f"Left out: {touch_ups}.")
    # Dependencies need checking only if some other writer has changes too.
    if any(file.others(written_by(writer)) for file in work.files()):
        _mention_replaced(work, writer, pathspecs)
        _mention_dependencies(context, work, writer, pathspecs)


def _mention_replaced(work: CheckoutChanges, writer: str, pathspecs: Sequence[str]) -> None:
    """Name the files in which the diff lacks lines that the user has replaced. Their text may have been a secret."""
    uncorrected = copy.copy(work)
    uncorrected.leave_corrections(written_by(writer))
    pairs = zip(work.files(pathspecs), uncorrected.files(pathspecs), strict=False)
    if paths := [shown.path for shown, complete in pairs if shown.state != complete.state]:
        output.message(f"note: this diff lacks the lines that the user has replaced in {output.listed(paths)}")


def _mention_dependencies(context: Context, work: CheckoutChanges, writer: str, pathspecs: Sequence[str]) -> None:
    """Print a note if the user has corrected the writer's lines, or if the diff depends on other writers' changes."""
    # If an agent runs the command, count the user's edits of the writer's lines ("corrections") as the writer's.
    work_access.take_corrections(context, work, [writer])
    dependencies = commit_plan.missing(work, [writer], pathspecs)
    if corrected := sorted(path for path in work.corrected_paths if matches(path, pathspecs)):
        output.message(
            f"note: the user has corrected these lines in {output.listed(corrected)}. "
            "This diff lacks the corrections, and `synapse-git commit` includes them"
        )
    for needed in writer_notes.dependencies(dependencies):
        whose = work_access.join_names(context, needed.writers)
        output.message(f"note: this diff cannot stand alone, since it builds on changes by {whose}. {needed.where}")


def _is_path(context: Context, work: CheckoutChanges, word: str) -> bool:
    """Return true if ``word`` names an existing path and no writer. As in Git, such a path needs no ``--``."""
    return bool(turn_names.existing_path(context.directory, word)) and not work_access.is_known(context, work, word)


def _render_diff(
    context: Context,
    work: CheckoutChanges,
    files: Sequence[FileWork],
    names: Sequence[str],
    *,
    stat: bool,
    headings: bool,
) -> bytes:
    """Return one patch for each writer in ``names``, or only the statistics if ``stat`` is true."""
    options = pager.patch_options(work.tree.root, context.env, stat=stat) if names else []
    color = "--color" in options
    sections = []
    for position, name in enumerate(names):
        heading = f"# {work_access.label(context, name)}"
        if not stat:
            heading += f": {summary(patches.counts(work, files, written_by(name), after=names[:position]))}"
        heading = f"\x1b[1;33m{heading}\x1b[m" if color else heading
        # With `after`, a file that an earlier writer's patch has created is not created again.
        section = patches.patch(work, files, written_by(name), options, after=names[:position])
        sections.append(f"{heading}\n".encode() + section if headings else section)
    return b"\n".join(sections)


def summary(counts: Counts) -> str:
    """Format the size of a change: ``2 files, +5 -1``."""
    return f"{texts.count(counts.files, 'file')}, +{counts.added} -{counts.removed}"


def _document(work: CheckoutChanges, files: Sequence[FileWork], name: str, *, stat: bool) -> dict[str, Any]:
    chosen = written_by(name)
    rows = []
    for file in (file for file in files if any(map(chosen, file.owners))):
        added, removed = work.count(file, chosen)
        rows.append(
            {
                "path": repo_paths.to_wire(file.path),
                # `mode` is 0 if the file is deleted, and `base` is empty if HEAD lacks the file.
                "status": "deleted" if not file.mode else "modified" if file.base else "added",
                "added": added,
                "removed": removed,
                "others": names_of(file.others(chosen)),
            }
        )
    counts = patches.counts(work, files, chosen)
    document = {"writer": name, "added": counts.added, "removed": counts.removed, "files": rows}
    if stat:
        return document
    return document | work_access.patch_document(patches.patch(work, files, chosen))
