"""Print the two listings of ``recover``.

`list_lost` prints all lost work, in one section for each kind of loss. `list_versions` prints the saved versions of
given files.
"""

import os
from collections.abc import Sequence
from typing import Any, NamedTuple

from synapse_git.base import layout, path_lists, repo_paths, texts
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.history_access import Opened, OpenHistories, history_at
from synapse_git.history.lines.writers import YOU
from synapse_git.history.recovery.moments import command_for_copy, moment
from synapse_git.history.storage import periods, selection
from synapse_git.history.storage.store import FileSet
from synapse_git.history.storage.versions import Version
from synapse_git.landing.model import set_aside
from synapse_git.repo.git_objects import GITLINK
from synapse_git.views import lost_commits, removed_worktrees
from synapse_git.views.reader import Reader

_SHOWN = 30
_SHOWN_GAPS = 3
_SHOWN_REPLACED = 10


class Section(NamedTuple):
    """The part of the listing about one kind of lost work.

    Attributes:
        key: the section's key in the JSON output.
        documents: the JSON value under that key, with one item for each loss.
        lines: a heading, the rows, and advice on how to restore. They are printed only if there are documents.
    """

    key: str
    documents: Sequence[dict[str, Any]]
    lines: Sequence[str]


def _lost_files(opened: Opened) -> Section:
    versions = opened.archive.lost() if opened.archive else []
    rows = _rows(versions, opened.root, lost=True)
    lines = ["Lost or overwritten work, newest first:", *rows, "To restore one: synapse-git recover PATH"]
    return Section("lost", [*map(document_of, versions)], lines)


def _lost_commits(opened: Opened) -> Section:
    losses = lost_commits.still_lost(opened.archive.store) if opened.archive else []
    documents = [lost_commits.document(loss) for loss in losses]
    return Section(key="lost_commits", documents=documents, lines=lost_commits.listing(losses, opened.root))


def _removed_worktrees(opened: Opened) -> Section:
    archive, worktrees = opened.archive, []
    if archive and archive.common_dir:
        # The user's shell may still be in the removed worktree. Use the main checkout then.
        root = opened.root if os.path.lexists(f"{opened.root}/.git") else archive.common_dir.removesuffix("/.git")
        worktrees = removed_worktrees.with_lost_commits(archive.store, root, archive.common_dir)
    documents = [worktree.document() for worktree in worktrees]
    return Section("removed_worktrees", documents, removed_worktrees.listing(worktrees, opened.root))


def _set_aside(opened: Opened) -> Section:
    """Build the section about files that were moved aside when their worktree was removed."""
    entries = set_aside.entries(layout.common_dir(layout.git_dir_of(opened.root)))
    rows = [f"  {moment(entry.at)}  {repo_paths.show(entry.root)}: {entry.describe()}" for entry in entries]
    lines = ["Moved aside when a worktree was removed:", *rows, "Copy what you need from there."]
    return Section("set_aside", [entry.document() for entry in entries], lines)


def _replaced_lines(opened: Opened, reader: Reader) -> Section:
    """Build the section about the user's uncommitted lines that agents' edits have replaced."""
    versions = opened.archive.replaced() if opened.archive else []
    lines = [f"Agents' edits replaced {reader.whose(YOU)} uncommitted lines, newest first:"]
    documents = []
    for version in versions:
        # `copy` describes the user's version, and `left` describes the file right after the agent's edit.
        documents.append(document_of(version) | {"command": command_for_copy(version.full, version.copy, version.left)})
    for version in versions[:_SHOWN_REPLACED]:
        lines.append(f"  {_both_times(version)}  {repo_paths.show(version.path)}{fate_and_place(opened.root, version)}")
        command = command_for_copy(version.full, version.copy, version.left)
        lines.append(f"    To write {reader.whose(YOU)} version beside it: {command}")
    if len(versions) > _SHOWN_REPLACED:
        lines.append(f"  and {len(versions) - _SHOWN_REPLACED} more: add --json")
    return Section("replaced", documents, lines)


def _stale_writes(opened: Opened, reader: Reader) -> Section:
    """Build the section about newly merged lines that were removed again by writing an outdated copy of the file."""
    lines, documents = ["Landed lines that were taken out again, newest first:"], []
    for root, revert in opened.archive.stale_writes() if opened.archive else ():
        fix = revert.way_back(root)
        lines += [f"  {moment(revert.at)}  {reader.name(revert.writer.name)} {revert.deed}", f"    {fix}"]
        documents.append(
            {
                "path": repo_paths.to_wire(revert.landed.path),
                "worktree": repo_paths.to_wire(root),
                "at": revert.at,
                "by": revert.writer.name,
                "commit": revert.landed.new,
                "fix": fix,
            }
        )
    return Section("stale_writes", documents, lines)


def list_lost(context: Context) -> None:
    """Print all sections, and then what the history does not cover."""
    with history_at(context, ".") as opened:
        sections = [
            _lost_files(opened),
            _stale_writes(opened, Reader.of(context)),
            _lost_commits(opened),
            _removed_worktrees(opened),
            _set_aside(opened),
            _replaced_lines(opened, Reader.of(context)),
        ]
        recorded, uncopied = _coverage(opened)
    gaps = periods.gaps(recorded, ongoing=opened.recording)
    caveats = [*_caveats(recorded, gaps, uncopied), *hidden_note(opened.root, uncopied)]
    lines = [*section.lines for section in sections if section.documents]
    hint = "To list a file's saved versions: synapse-git recover --list PATH"
    if lines:
        lines += caveats
    elif caveats:
        lines = ["No loss is on record.", *caveats, hint]
    else:
        lines = [f"No loss is on record. Recording began at {moment(recorded[0].start)}.", hint]
    document = {
        **{section.key: section.documents for section in sections},
        "recorded_since": recorded[0].start if recorded else None,
        "gaps": [gap._asdict() for gap in gaps],
        "uncopied": repo_paths.paths_to_wire(uncopied),
    }
    context.answer(document, "\n".join(lines))


def _caveats(recorded: Sequence[periods.Period], gaps: Sequence[periods.Period], uncopied: Sequence[str]) -> list[str]:
    """Return warnings about the times at which nothing was recorded, and about files without a copy."""
    lines = []
    if not recorded:
        lines.append(
            "This checkout was not being recorded. Recording runs only while the repository has an agent or a claim."
        )
    elif gaps:
        spans = [f"from {moment(gap.start)} to {moment(gap.end)}" for gap in reversed(gaps)]
        lines.append(f"Not recorded: before {moment(recorded[0].start)}, and {texts.few(spans, _SHOWN_GAPS)}.")
    if uncopied:
        lines.append(f"No copy is kept of {path_lists.few(uncopied)}: over a limit, or excluded.")
    return lines


def hidden_note(root: str, paths: Sequence[str]) -> list[str]:
    """Return a line that names those of ``paths`` which are not copied because of the sandbox, if there are any."""
    hidden = [*map(repo_paths.show, filter(selection.Exclusions.of(root, ()).is_hidden, paths))]
    return [f"The history skips what Claude Code's sandbox denies: {texts.few(hidden)}."] if hidden else []


def _coverage(opened: Opened) -> tuple[list[periods.Period], list[str]]:
    """Return the periods in which the worktree was recorded, and the files of which the history has no copy.

    Files that are both ignored and generated are left out.
    """
    if opened.archive is None:
        return [], []
    store = opened.archive.store
    worktree = next((one.id for one in store.worktrees() if one.root == opened.root), 0)
    uncopied = store.files(worktree, FileSet.UNCOPIED)
    precious = [path for path, state in uncopied.items() if not (state.ignored and selection.is_generated(path))]
    return store.periods(worktree), sorted(precious)


def list_versions(context: Context, paths: Sequence[str]) -> None:
    rows, documents = list[str](), list[dict[str, Any]]()
    with OpenHistories(context) as histories:
        for opened in map(histories.at, paths):
            versions = versions_at(opened)
            rows += _rows(versions, opened.root, lost=False)
            documents += map(document_of, versions)
    lines = ["Saved versions, newest first:", *rows, "To restore one: synapse-git recover PATH --at TIME"]
    context.answer({"versions": documents}, "\n".join(lines) if rows else "No saved copies found.")


def versions_at(opened: Opened) -> list[Version]:
    """Return all saved versions of the opened file. For a directory, return the lost versions of the files in it."""
    if opened.archive is None:
        return []
    of_file = opened.archive.versions(opened.root, opened.path)
    return of_file or opened.archive.lost(
        lambda one: one.root == opened.root and repo_paths.covers(opened.path, one.path)
    )


def _rows(versions: Sequence[Version], root: str, *, lost: bool) -> list[str]:
    rows = []
    for version in versions[:_SHOWN]:
        # A gitlink is a nested repository. The mode 0 means that there was no file.
        if version.copy.mode == GITLINK:
            size = "repo"
        else:
            size = texts.size(version.copy.size) if version.copy.mode else "deletion"
        if not version.is_kept:
            state = "  (no copy)"
        # The saved content is older than this version.
        elif version.copy.outdated:
            state = "  (an earlier copy)"
        else:
            state = ""
        when = _both_times(version) if lost else f"saved {moment(version.copy.at)}"
        rows.append(f"  {when}  {size:>8}  {repo_paths.show(version.path)}{fate_and_place(root, version)}{state}")
    if len(versions) > _SHOWN:
        rows.append(f"  and {len(versions) - _SHOWN} more: add --json")
    return rows


def _both_times(version: Version) -> str:
    return f"lost {moment(version.until)}  saved {moment(version.copy.at)}"


def fate_and_place(root: str, version: Version) -> str:
    """Return a suffix that says how the version was replaced, and names its worktree unless that is ``root``."""
    why = f"  ({texts.safe(version.reason)})" if version.reason else ""
    if version.root == root:
        return why
    branch = f", branch {repo_paths.show(version.branch)}" if version.branch else ""
    gone = "" if os.path.isdir(version.root) else ", which is gone"
    return f"  (in {repo_paths.show(os.path.relpath(version.root, root))}{gone}{branch}){why}"


def document_of(version: Version) -> dict[str, Any]:
    return {
        "path": repo_paths.to_wire(version.path),
        "since": version.copy.at,
        "until": version.until,
        "size": version.copy.size,
        "worktree": repo_paths.to_wire(version.root),
        "branch": version.branch,
        "reason": version.reason,
        "kept": version.is_kept,
        "by": version.writer,
        "owners": version.owners,
        # `victims` are those who lost uncommitted changes when this version was replaced.
        "loss": bool(version.stored and version.stored.entry.victims),
    }
