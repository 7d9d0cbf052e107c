"""``recover``: list lost work, bring it back, or erase its copies."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import Any

import click

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, sqlite_files, texts
from synapse_git.base.errors import EXIT_CHECKOUT, CheckoutError, UsageError
from synapse_git.cli.common import output, patterns
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.history_access import Opened, OpenHistories, current_directory, history_at
from synapse_git.cli.review import recover_rights
from synapse_git.cli.review.recover_listing import document_of, list_lost, list_versions, versions_at, whence
from synapse_git.history.recovery.loss_ids import LossId
from synapse_git.history.recovery.moments import moment
from synapse_git.history.recovery.recover import Archive, Failure, Outcome, Progress, Recovered, UndoneAgain, Way
from synapse_git.history.storage import activity, legacy_versions, upkeep
from synapse_git.history.storage.versions import Version

_TIMES = (
    *("%H:%M", "%H:%M:%S", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M", "%Y-%m-%d"),
    *("%H:%M:%S.%f", "%Y-%m-%dT%H:%M:%S.%f"),
)
_SHOWN = 30
_MAX_TYPED_PATHS = 10
_PROGRESS_EVERY = 200


@command()
@click.argument("paths", nargs=-1, metavar="[PATH]...")
@click.option(
    "--at",
    type=click.DateTime(_TIMES),
    metavar="TIME",
    help="Restore the version from this time: 14:05:12 or 2026-08-14T14:05:12.",
)
@click.option("--list", "only_list", is_flag=True, help="List the saved versions of PATH.")
@click.option(
    "--undo", metavar="ID", type=text, help="Restore what the undo with this ID removed. `undo` prints the ID."
)
@click.option(
    "--loss",
    metavar="ID",
    type=LossId.parse,
    help="Restore the loss with this ID, which is printed when the loss is reported.",
)
@click.option("--force", is_flag=True, help="Replace the whole file, instead of merging the lost lines into it.")
@click.option(
    "--beside", is_flag=True, help="Write the saved version to PATH.recovered-N, and leave the file as it is."
)
@click.option("--forget", is_flag=True, help="Erase all copies of PATH, for example of a secret.")
def recover(
    context: Context,
    paths: tuple[str, ...],
    at: datetime | None,
    only_list: bool,
    undo: str | None,
    loss: LossId | None,
    force: bool,
    beside: bool,
    forget: bool,
) -> None:
    """Restore lost uncommitted work.

    This covers work that was overwritten, deleted, reset or stashed. Without PATH, list the losses in all worktrees
    of this repository, newest first. If PATH is a file, restore it. If it is a directory, restore the files that were
    most recently lost there. The current file is backed up, and the lost lines are merged into it.

    Copies are kept for 14 days, even of ignored files such as .env. They are stored outside the repository, so they
    survive its deletion.
    """
    if forget and (not paths or at or only_list or force or beside):
        raise UsageError("--forget takes paths, and no other option: synapse-git recover --forget PATH")
    if undo is not None and (not undo or not paths or at or only_list or forget):
        raise UsageError("--undo takes paths, and only --force or --beside: synapse-git recover PATH --undo ID")
    if loss and (not paths or at or only_list or forget or undo):
        raise UsageError("--loss takes paths, and only --force or --beside: synapse-git recover PATH --loss ID")
    if beside and (not paths or only_list or force):
        raise UsageError("--beside takes paths, and neither --list nor --force: synapse-git recover PATH --beside")
    if at and not paths:
        raise UsageError("--at needs the file or directory to bring back: synapse-git recover PATH --at TIME")
    switches = {"--list": only_list, "--force": force, "--beside": beside, "--forget": forget}
    for given in paths:
        _refuse_pattern(context, given, [*_option_words(switches, at), *_choice_words(undo, loss)])
    if forget:
        _forget(context, paths)
    elif not paths:
        list_lost(context)
    elif only_list:
        list_versions(context, paths)
    else:
        way = Way.REPLACE if force else Way.BESIDE if beside else Way.MERGE
        _bring_back(context, paths, _instant(at), undo or "", loss, way)


def _option_words(switches: Mapping[str, bool], at: datetime | None) -> list[str]:
    words = [name for name, is_given in switches.items() if is_given]
    if at:
        words += ["--at", at.isoformat().removeprefix("1900-01-01T")]  # the date of a time that was typed without one
    return words


def _choice_words(undo: str | None, loss: LossId | None) -> list[str]:
    """The option that says what to reverse, for advice that has to repeat it."""
    if undo:
        return ["--undo", undo]
    if loss:
        return ["--loss", str(loss)]
    return []


def _refuse_pattern(context: Context, given: str, options: Sequence[str]) -> None:
    """Raises: UsageError, unless it is the real name of a file that the history knows."""
    try:
        directory = current_directory(context)
        # The shell knows nothing of -C when it expands a pattern.
        patterns.refuse("recover", given, directory, options, prefix=context.directory_option)
    except UsageError:
        with history_at(context, given) as opened:
            if not versions_at(opened):
                raise


def _archive(opened: Opened) -> Archive:
    if opened.archive is None:
        raise CheckoutError(f"no copies are kept in {opened.root}, which has no guard. Install it: synapse-git install")
    return opened.archive


def _bring_back(context: Context, paths: Sequence[str], at: float, undo: str, loss: LossId | None, way: Way) -> None:
    progress = partial(_show_progress, context)
    outcomes, problems, places = list[Outcome](), list[str](), list[Opened]()
    with OpenHistories(context, partial(recover_rights.check_write, context)) as histories:
        for given in paths:
            try:
                opened = histories.at(given)
                _archive(opened)
                places.append(opened)
            except CheckoutError as error:
                problems.append(str(error))
        for group in _groups(places, by_worktree=bool(undo)):
            place = group[0]
            try:
                if undo:
                    outcomes.append(_reverse_undo(group, undo, progress, way))
                elif not _came_with_database(place, outcomes):
                    outcomes.append(_archive(place).bring_back(place.root, place.path, at, progress, way, loss))
            except CheckoutError as error:
                problems.append(str(error))
        recovered = [one for outcome in outcomes for one in outcome.recovered]
        if any(int(one.kept_at) == int(time.time()) for one in recovered):
            time.sleep(1 - time.time() % 1)  # people name a copy by its second, so no other may share it
        if recovered and way is not Way.BESIDE:
            histories.record_changes()
            _record_activity(context, places, recovered)
        deleted = [(one, _still_deleted(one, recovered)) for one in places if not at and not undo]
        left = _left_as_they_are(places, at, recovered) if at and way is not Way.BESIDE else []
    hints = [_restore_hint(place, files) for place, files in deleted if files]
    hints += _left_hint(left)
    failed = [one for outcome in outcomes for one in outcome.failed]
    problems += [f"{repo_paths.show(one.version.path)} was not restored: {one.why}" for one in failed]
    if len(problems) > _SHOWN:
        problems[_SHOWN:] = [f"and {len(problems) - _SHOWN} more were not restored"]
    choice = _choice_words(undo, loss)
    problems += _other_ways(context, failed, choice)
    if not recovered:
        raise CheckoutError("\n".join([*problems, *hints]))
    document = {
        "recovered": [*map(_document, recovered)],
        "missing": [_failure_document(context, one, choice) for one in failed],
        "deleted": repo_paths.paths_to_wire([path for _, files in deleted for path in files]),
        "left": repo_paths.paths_to_wire(left),
    }
    earlier = sum(outcome.earlier for outcome in outcomes)
    context.answer(document, "\n".join([*_recovered_lines(recovered, earlier), *hints]))
    if problems:
        output.message("\n".join(problems))
        raise click.exceptions.Exit(EXIT_CHECKOUT)


def _document(one: Recovered) -> dict[str, Any]:
    return document_of(one.version) | {
        "kept_at": one.kept_at,
        "merged": one.is_merged,
        "renamed_from": repo_paths.to_wire(one.renamed_from) if one.renamed_from else None,
        "beside": repo_paths.to_wire(one.beside) if one.beside else None,
    }


def _failure_document(context: Context, one: Failure, choice: Sequence[str]) -> dict[str, Any]:
    return document_of(one.version) | {"why": ". ".join([one.why, *_other_ways(context, [one], choice)])}


def _other_ways(context: Context, failed: Sequence[Failure], choice: Sequence[str]) -> list[str]:
    """Advice for files that cannot be merged. Replacing one may revert others' work, so no agent is told to."""
    unmergeable = [failure.version for failure in failed if failure.is_unmergeable]
    paths = [version.full for version in unmergeable]
    if not paths:
        return []
    # Each file is named, however many there are: their directory may have other losses.
    ways = []
    # A deletion has no content to write beside the file.
    if with_content := [version.full for version in unmergeable if version.copy.mode]:
        command = " ".join(["synapse-git recover", *map(_typed, with_content), *map(texts.shell, choice)])
        ways.append(f"To merge by hand, write the saved version beside the present one: {command} --beside")
    if not agent_names.by_agent(context.env):
        command = " ".join(["synapse-git recover", *map(_typed, paths), *map(texts.shell, choice)])
        ways.append(f"To back up the present one and replace all of it: {command} --force")
    return ways


def _show_progress(context: Context, done: int, total: int) -> None:
    if done and not done % _PROGRESS_EVERY and output.on_terminal(sys.stderr, context.env):
        output.message(f"{done} of {total} files\x1b[A")


def _groups(places: Sequence[Opened], *, by_worktree: bool) -> list[list[Opened]]:
    """The places that are recovered in one step. A database comes before its sidecars."""
    groups: dict[tuple[str, str], list[Opened]] = {}
    for place in sorted(places, key=lambda place: bool(sqlite_files.main_path(place.path))):
        groups.setdefault((place.root, "" if by_worktree else place.path), []).append(place)
    return list(groups.values())


def _came_with_database(place: Opened, outcomes: Sequence[Outcome]) -> bool:
    if not sqlite_files.main_path(place.path):
        return False
    sidecars = (sidecar for outcome in outcomes for one in outcome.recovered for sidecar in one.sidecars)
    return any((sidecar.root, sidecar.path) == (place.root, place.path) for sidecar in sidecars)


def _reverse_undo(places: Sequence[Opened], undo: str, progress: Progress, way: Way) -> Outcome:
    """``places``: all in one worktree. Raises: CheckoutError."""
    root, paths = places[0].root, [place.path for place in places]
    try:
        return _archive(places[0]).reverse_undo(root, paths, undo, progress, way)
    except UndoneAgain as error:
        first = f"synapse-git recover {_typed(root)} --undo {texts.shell(error.undo)}"
        raise CheckoutError(
            f"{error}. To replace the files anyway, add --force.\n"
            f"The later undo may span more files, which come back with it. Reverse that one first: {first}"
        ) from None


def _record_activity(context: Context, places: Sequence[Opened], recovered: Sequence[Recovered]) -> None:
    actor = agent_names.who(None, context.env) if agent_names.by_agent(context.env) else ""
    for root, place in {place.root: place for place in places}.items():
        if paths := {one.version.path for one in recovered if one.root == root}:
            activity.record(_archive(place).store, activity.Action.RECOVERY, actor, paths)


def _left_as_they_are(places: Sequence[Opened], at: float, recovered: Sequence[Recovered]) -> list[str]:
    changed = set()
    for place in places:
        changed.update(_archive(place).changed_since(place.root, place.path, at))
    return sorted(changed - {file.version.path for file in recovered})


def _left_hint(left: Sequence[str]) -> list[str]:
    if not left:
        return []
    return [
        f"Changed since, and not restored: {output.listed(left, most=_SHOWN)}",
        "  at that time they were missing, or as committed. To find the turns to undo: synapse-git turns",
    ]


def _still_deleted(place: Opened, recovered: Sequence[Recovered]) -> list[str]:
    """Without the files whose deletion is what was just brought back."""
    meant = {path for one in recovered if one.root == place.root for path in (one.version.path, one.renamed_from)}
    return [path for path in _archive(place).deleted_as_committed(place.root, place.path) if path not in meant]


def _recovered_lines(recovered: Sequence[Recovered], earlier: int) -> Iterator[str]:
    for one in recovered[:_SHOWN]:
        version = one.version
        if one.beside:
            copy = f"{repo_paths.show(one.beside)} is {repo_paths.show(version.path)} as it was"
            yield f"{copy} at {_saved_at(version)}{whence(one.root, version)}"
            yield "  Git ignores it. Copy what you need, then delete it"
            if one.has_earlier:
                yield "  the file lost other work before. To write that version too, keep this copy and run this again"
            continue
        back = f"is back as it was at {_saved_at(version)}" if version.copy.mode else "is deleted again"
        if one.is_merged:
            back = "has its lost lines back, and keeps the later changes"
        yield f"{repo_paths.show(version.path)} {back}{whence(one.root, version)}"
        yield from _other_names(one)
        if one.has_earlier:
            yield "  the file lost other work before. To bring that back too, run this again"
        for sidecar in one.sidecars:
            if sidecar.copy.size:
                yield f"  with {repo_paths.show(sidecar.path)}"
        if version.copy.outdated:
            yield "  it changed after that, but no later copy was kept"
        if one.kept_at:
            restore = f"synapse-git recover {_typed(version.full)} --at {moment(one.kept_at)}"
            yield f"  the replaced version is saved: {restore}"
    if len(recovered) > _SHOWN:
        yield f"and {len(recovered) - _SHOWN} more files are back"
    if earlier:
        yield f"{earlier} more were lost there earlier. To list them: synapse-git recover"


def _saved_at(version: Version) -> str:
    return f"{moment(version.copy.at)}, when it was saved"


def _other_names(one: Recovered) -> Iterator[str]:
    if one.renamed_from:
        yield f"  it was renamed from {repo_paths.show(one.renamed_from)}"
    for path in one.similar:
        if not os.path.lexists(one.version._replace(path=path).full):
            continue
        if one.version.base:
            yield f"  {repo_paths.show(path)} is new and looks like it. If it was renamed, move the lines there"
        else:
            yield f"  {repo_paths.show(path)} looks like it, and may be its old name"


def _restore_hint(place: Opened, deleted: Sequence[str]) -> str:
    """The command names only the missing files: restoring their directory would overwrite what was recovered."""
    git = "git --literal-pathspecs" if any(set(path) & set("*?[\\:") for path in deleted) else "git"
    if _typed(place.root) != ".":
        git += f" -C {_typed(place.root)}"
    restore = f"{git} restore --source=HEAD --staged --worktree"
    if len(deleted) <= _MAX_TYPED_PATHS:
        line = f"{restore} -- {' '.join(map(texts.shell, deleted))}"
    else:
        listing = f"{git} ls-files -z --deleted --with-tree=HEAD -- {texts.shell(place.path or '.')}"
        line = f"{listing} | {restore} --pathspec-from-file=- --pathspec-file-nul"
    if len(deleted) == 1:
        return f"1 committed file is still deleted. Git has it: {line}"
    return f"{len(deleted)} committed files are still deleted. Git has them: {line}"


def _typed(full: str) -> str:
    """As an argument in the user's shell, whose directory may be gone."""
    try:
        return texts.shell_path(os.path.relpath(full, os.path.realpath(os.getcwd())))
    except FileNotFoundError:
        return texts.shell_path(full)


def _forget(context: Context, paths: Sequence[str]) -> None:
    count, twins, notes = 0, set[str](), set[str]()
    with OpenHistories(context) as histories:
        for opened in map(histories.at, paths):
            archive = _archive(opened)
            forgotten = upkeep.forget(archive.store, opened.path)
            count += forgotten.files
            twins = {path for path in (*twins, *forgotten.twins) if not repo_paths.covers(opened.path, path)}
            if archive.has_earlier(opened.path):
                notes.add(_earlier_copies_note(archive.common_dir))
    lines = [f"The copies of {count} file{'s' * (count != 1)} are erased." if count else "No saved copies found."]
    if twins:
        lines.append(f"The same content is still kept as {texts.few([*map(repo_paths.show, sorted(twins))])}.")
    lines += sorted(notes)
    lines.append(
        "A file is copied again when it changes. To prevent that: git config --add synapse.history.exclude PATTERN"
    )
    context.answer({"forgotten": count, "twins": repo_paths.paths_to_wire(sorted(twins))}, "\n".join(lines))


def _earlier_copies_note(common_dir: str) -> str:
    copies = legacy_versions.folder(common_dir)
    folders = filter(os.path.isdir, (copies, f"{os.path.dirname(copies)}/quarantine"))
    return f"An earlier release has kept copies too. Erase all of those: rm -rf {' '.join(map(texts.shell, folders))}"


def _instant(at: datetime | None) -> float:
    """The end of the second or millisecond that was named, 0 for none. A time without a date is the last such time."""
    if at is None:
        return 0.0
    if at.year == 1900:
        now = datetime.now()
        at = at.replace(year=now.year, month=now.month, day=now.day)
        at -= timedelta(days=at > now)
    return at.timestamp() + (0.000999 if at.microsecond else 0.999999)
