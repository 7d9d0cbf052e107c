"""Print what ``recover`` has restored, what it could not restore, and which commands to run next."""

import os
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import click

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, row_lists, texts
from synapse_git.base.errors import EXIT_CHECKOUT, CheckoutError
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.history_access import Opened
from synapse_git.cli.recover.recover_listing import document_of, fate_and_place, hidden_note
from synapse_git.history.recovery.moments import moment
from synapse_git.history.recovery.recover import Failure, Recovered
from synapse_git.history.storage.versions import Version
lazy from synapse_git.cli.common.work_access import typed_path

_SHOWN = 30
_MAX_TYPED_PATHS = 10


class Restoration(NamedTuple):
    """The result of ``recover PATH…``.

    Attributes:
        problems: an error message for each path that was skipped entirely.
        earlier: how many older losses remain.
        deleted: for each requested path, the committed files that are still missing there.
        left: with ``--at``, the files that have changed since that time, and were not restored.
    """

    recovered: list[Recovered]
    failed: list[Failure]
    problems: list[str]
    earlier: int
    deleted: list[tuple[Opened, list[str]]]
    left: list[str]


def show(context: Context, result: Restoration, choice: Sequence[str]) -> None:
    """Print ``result``, and exit with an error if a file was not restored.

    Args:
        choice: the option ``--undo ID`` or ``--loss ID``, if given. Suggested commands repeat it.

    Raises:
        CheckoutError: if no file was restored.
    """
    hints = [_restore_hint(place, files) for place, files in result.deleted if files]
    hints += _left_hint(result.left)
    for place, _ in result.deleted:
        hints += hidden_note(place.root, [place.path])
    problems = _problem_lines(context, result, choice)
    if not result.recovered:
        raise CheckoutError("\n".join([*problems, *hints]))
    deleted = [*files for _, files in result.deleted]
    document = {
        "recovered": [*map(_document, result.recovered)],
        "missing": [_failure_document(context, failure, choice) for failure in result.failed],
        "deleted": repo_paths.paths_to_wire(deleted),
        "left": repo_paths.paths_to_wire(result.left),
    }
    context.answer(document, "\n".join([*_recovered_lines(result.recovered, result.earlier), *hints]))
    if problems:
        output.message("\n".join(problems))
        raise click.exceptions.Exit(EXIT_CHECKOUT)


def _problem_lines(context: Context, result: Restoration, choice: Sequence[str]) -> list[str]:
    lines = list(result.problems)
    lines += [f"{repo_paths.show(failure.version.path)} was not restored: {failure.why}" for failure in result.failed]
    shown = row_lists.capped(lines, _SHOWN, "and {} more were not restored")
    return shown + _unmergeable_advice(context, result.failed, choice)


def _document(one: Recovered) -> dict[str, Any]:
    return document_of(one.version) | {
        "kept_at": one.kept_at,
        "merged": one.is_merged,
        "renamed_from": repo_paths.to_wire(one.renamed_from) if one.renamed_from else None,
        "beside": repo_paths.to_wire(one.beside) if one.beside else None,
    }


def _failure_document(context: Context, one: Failure, choice: Sequence[str]) -> dict[str, Any]:
    return document_of(one.version) | {"why": ". ".join([one.why, *_unmergeable_advice(context, [one], choice)])}


def _unmergeable_advice(context: Context, failed: Sequence[Failure], choice: Sequence[str]) -> list[str]:
    """Suggest ``--beside`` and ``--force`` for the files into which the lost lines could not be merged."""
    unmergeable = [failure.version for failure in failed if failure.is_unmergeable]
    paths = [version.full for version in unmergeable]
    if not paths:
        return []
    # The commands name every file, however many there are. Naming the directory could restore other losses too.
    advice = []
    # A deletion has no content to write beside the file.
    if with_content := [version.full for version in unmergeable if version.copy.mode]:
        command = " ".join(["synapse-git recover", *map(typed_path, with_content), *map(texts.shell, choice)])
        advice.append(f"To merge by hand, write the saved version beside the present one: {command} --beside")
    # Replacing a whole file may revert other writers' work, so do not suggest that to an agent.
    if not agent_names.by_agent(context.env):
        command = " ".join(["synapse-git recover", *map(typed_path, paths), *map(texts.shell, choice)])
        advice.append(f"To back up the present one and replace all of it: {command} --force")
    return advice


def _left_hint(left: Sequence[str]) -> list[str]:
    if not left:
        return []
    return [
        f"Changed since, and not restored: {output.listed(left, most=_SHOWN)}",
        "  at that time they were missing, or as committed. To find the turns to undo: synapse-git turns",
    ]


def _recovered_lines(recovered: Sequence[Recovered], earlier: int) -> Iterator[str]:
    for file in recovered[:_SHOWN]:
        version = file.version
        if file.beside:
            copy = f"{repo_paths.show(file.beside)} is {repo_paths.show(version.path)} as it was"
            yield f"{copy} at {_saved_at(version)}{fate_and_place(file.root, version)}"
            yield "  Git ignores it. Copy what you need, then delete it"
            if file.has_earlier:
                yield "  the file lost other work before. To write that version too, keep this copy and run this again"
            continue
        # The mode 0 means that the restored version is the file's absence.
        outcome = f"is back as it was at {_saved_at(version)}" if version.copy.mode else "is deleted again"
        if file.is_merged:
            outcome = "has its lost lines back, and keeps the later changes"
        yield f"{repo_paths.show(version.path)} {outcome}{fate_and_place(file.root, version)}"
        yield from _rename_notes(file)
        if file.has_earlier:
            yield "  the file lost other work before. To bring that back too, run this again"
        # Sidecars are the files that belong to an SQLite database, such as `a.db-wal`.
        for sidecar in file.sidecars:
            if sidecar.copy.size:
                yield f"  with {repo_paths.show(sidecar.path)}"
        if version.copy.outdated:
            yield "  it changed after that, but no later copy was kept"
        # `kept_at` is the time of the backup that this recovery has made, or 0.
        if file.kept_at:
            restore = f"synapse-git recover {typed_path(version.full)} --at {moment(file.kept_at)}"
            yield f"  the replaced version is saved: {restore}"
    if len(recovered) > _SHOWN:
        yield f"and {len(recovered) - _SHOWN} more files are back"
    if earlier:
        yield f"{earlier} more were lost there earlier. To list them: synapse-git recover"


def _saved_at(version: Version) -> str:
    return f"{moment(version.copy.at)}, when it was saved"


def _rename_notes(file: Recovered) -> Iterator[str]:
    """Yield notes on the file's old name, and on similar files that may be the same file under another name."""
    if file.renamed_from:
        yield f"  it was renamed from {repo_paths.show(file.renamed_from)}"
    for path in file.similar:
        if not os.path.lexists(file.version._replace(path=path).full):
            continue
        # `base` is set if HEAD had the file before the loss.
        if file.version.base:
            yield f"  {repo_paths.show(path)} is new and looks like it. If it was renamed, move the lines there"
        else:
            yield f"  {repo_paths.show(path)} looks like it, and may be its old name"


def _restore_hint(place: Opened, deleted: Sequence[str]) -> str:
    """Suggest a Git command that restores the committed files in ``deleted``.

    The command selects only the missing files. Restoring their whole directory would overwrite the recovered work.
    """
    git = "git --literal-pathspecs" if any(set(path) & set("*?[\\:") for path in deleted) else "git"
    if typed_path(place.root) != ".":
        git += f" -C {typed_path(place.root)}"
    restore = f"{git} restore --source=HEAD --staged --worktree"
    if len(deleted) <= _MAX_TYPED_PATHS:
        line = f"{restore} -- {' '.join(map(texts.shell, deleted))}"
    else:
        listing = f"{git} ls-files -z --deleted --with-tree=HEAD -- {texts.shell(place.path or '.')}"
        line = f"{listing} | {restore} --pathspec-from-file=- --pathspec-file-nul"
    if len(deleted) == 1:
        return f"1 committed file is still deleted. Git has it: {line}"
    return f"{len(deleted)} committed files are still deleted. Git has them: {line}"
