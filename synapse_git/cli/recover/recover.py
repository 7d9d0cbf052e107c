"""The command ``recover``: list lost uncommitted work, restore it, or erase its saved copies.

Start at `recover`. A "place" is a path from the command line, together with the opened edit history of its worktree. A
"sidecar" is a file that belongs to an SQLite database, such as ``a.db-wal`` for ``a.db``.
"""

import sys
import time
from collections.abc import Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import Any, NamedTuple

import click

from synapse_git.agents import agent_names
from synapse_git.base import path_lists, repo_paths, sqlite_files, texts
from synapse_git.base.errors import CheckoutError, UsageError
from synapse_git.cli.common import output, patterns
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.history_access import Opened, OpenHistories, current_directory, history_at
from synapse_git.cli.recover import recover_report, recover_rights
from synapse_git.cli.recover.recover_listing import list_lost, list_versions, versions_at
from synapse_git.history.recovery.loss_ids import LossId
from synapse_git.history.recovery.recover import Archive, Progress, Recovered, RecoverMode, RecoverResult, UndoneAgain
from synapse_git.history.storage import activity, upkeep
lazy from synapse_git.cli.common.work_access import typed_path

_TIME_FORMATS = (
    *("%H:%M", "%H:%M:%S", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M", "%Y-%m-%d"),
    *("%H:%M:%S.%f", "%Y-%m-%dT%H:%M:%S.%f"),
)
_PROGRESS_EVERY = 200


class _Request(NamedTuple):
    """The arguments of `recover`."""

    paths: tuple[str, ...]
    at: datetime | None
    only_list: bool
    undo: str | None
    loss: LossId | None
    force: bool
    beside: bool
    forget: bool

    @property
    def way(self) -> RecoverMode:
        if self.force:
            return RecoverMode.REPLACE
        return RecoverMode.BESIDE if self.beside else RecoverMode.MERGE


@command()
@click.argument("paths", nargs=-1, metavar="[PATH]...")
@click.option(
    "--at",
    type=click.DateTime(_TIME_FORMATS),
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
def recover(context: Context, **options: Any) -> None:
    """Restore lost uncommitted work.

    This covers work that was overwritten, deleted, reset or stashed. Without PATH, list the losses in all worktrees
    of this repository, newest first. If PATH is a file, restore it. If it is a directory, restore the files that were
    most recently lost there. The current file is backed up, and the lost lines are merged into it.

    Copies are kept for 14 days, even of ignored files such as .env. They are stored outside the repository, so they
    survive its deletion.
    """
    request = _Request(**options)
    _check_options(request)
    for given in request.paths:
        _refuse_pattern(context, given, _option_words(request))
    if request.forget:
        _forget(context, request.paths)
    elif not request.paths:
        list_lost(context)
    elif request.only_list:
        list_versions(context, request.paths)
    else:
        recover_report.show(context, _bring_back(context, request), _undo_or_loss_option(request))


def _check_options(request: _Request) -> None:
    lacks_paths = not request.paths
    if request.forget and any((lacks_paths, request.at, request.only_list, request.force, request.beside)):
        raise UsageError("--forget takes paths, and no other option: synapse-git recover --forget PATH")
    if request.undo and any((lacks_paths, request.at, request.only_list, request.forget)):
        raise UsageError("--undo takes paths, and only --force or --beside: synapse-git recover PATH --undo ID")
    if request.loss and any((lacks_paths, request.at, request.only_list, request.forget, request.undo)):
        raise UsageError("--loss takes paths, and only --force or --beside: synapse-git recover PATH --loss ID")
    if request.beside and any((lacks_paths, request.only_list, request.force)):
        raise UsageError("--beside takes paths, and neither --list nor --force: synapse-git recover PATH --beside")
    if request.at and lacks_paths:
        raise UsageError("--at needs the file or directory to bring back: synapse-git recover PATH --at TIME")


def _option_words(request: _Request) -> list[str]:
    """Return all the options of ``request`` as command-line words, for use in a suggested command."""
    switches = {
        "--list": request.only_list,
        "--force": request.force,
        "--beside": request.beside,
        "--forget": request.forget,
    }
    words = [name for name, is_given in switches.items() if is_given]
    if request.at:
        # A time that was given without a date is parsed with the date 1900-01-01.
        words += ["--at", request.at.isoformat().removeprefix("1900-01-01T")]
    return words + _undo_or_loss_option(request)


def _undo_or_loss_option(request: _Request) -> list[str]:
    """Return the option ``--undo ID`` or ``--loss ID`` as command-line words, for use in a suggested command."""
    if request.undo:
        return ["--undo", request.undo]
    if request.loss:
        return ["--loss", str(request.loss)]
    return []


def _refuse_pattern(context: Context, given: str, options: Sequence[str]) -> None:
    """Raise UsageError if ``given`` is a glob pattern, unless the history has a file with literally that name."""
    try:
        directory = current_directory(context)
        # The error suggests letting the shell expand the pattern. The shell knows nothing of our option -C, so the
        # suggested pattern must begin with that directory.
        patterns.refuse("recover", given, directory, options, prefix=context.directory_option)
    except UsageError:
        with history_at(context, given) as opened:
            if not versions_at(opened):
                raise


def _archive(opened: Opened) -> Archive:
    if opened.archive is None:
        raise CheckoutError(f"no copies are kept in {opened.root}, which has no guard. Install it: synapse-git install")
    return opened.archive


def _bring_back(context: Context, request: _Request) -> recover_report.Restoration:
    """Restore the paths of ``request``, and record that in their histories. If a path fails, go on with the rest."""
    at = _to_unix_time(request.at)
    changes_files = request.way is not RecoverMode.BESIDE
    with OpenHistories(context, partial(recover_rights.check_write, context)) as histories:
        places, unopened = _open_places(histories, request.paths)
        outcomes, refused = _restore_places(context, request, places, at)
        recovered = [*outcome.recovered for outcome in outcomes]
        _wait_for_next_second(recovered)
        if recovered and changes_files:
            histories.record_changes()
            _record_activity(context, places, recovered)
        deleted, not_restored = [], []
        if not at and not request.undo:
            deleted = [(place, _still_deleted(place, recovered)) for place in places]
        if at and changes_files:
            not_restored = _changed_but_not_restored(places, at, recovered)
    failed = [*outcome.failed for outcome in outcomes]
    older_loss_count = sum(outcome.earlier for outcome in outcomes)
    return recover_report.Restoration(recovered, failed, unopened + refused, older_loss_count, deleted, not_restored)


def _open_places(histories: OpenHistories, paths: Sequence[str]) -> tuple[list[Opened], list[str]]:
    """Open the history of each path. Return the places that have a history, and error messages for the other paths."""
    places, problems = [], []
    for given in paths:
        try:
            opened = histories.at(given)
            _archive(opened)
            places.append(opened)
        except CheckoutError as error:
            problems.append(str(error))
    return places, problems


def _restore_places(
    context: Context, request: _Request, places: Sequence[Opened], at: float
) -> tuple[list[RecoverResult], list[str]]:
    """Write the saved versions. Return the results, and error messages for the places that failed entirely."""
    progress = partial(_show_progress, context)
    outcomes, problems = list[RecoverResult](), list[str]()
    for group in _groups(places, by_worktree=bool(request.undo)):
        place = group[0]
        try:
            if request.undo:
                outcomes.append(_reverse_undo(group, request.undo, progress, request.way))
            elif not _came_with_database(place, outcomes):
                archive = _archive(place)
                outcomes.append(archive.bring_back(place.root, place.path, at, progress, request.way, request.loss))
        except CheckoutError as error:
            problems.append(str(error))
    return outcomes, problems


def _wait_for_next_second(recovered: Sequence[Recovered]) -> None:
    """Wait for the next second if a backup was made in the current one.

    Users select a backup by its time, as in ``--at 14:05:12``. So no later copy may be saved in the same second.
    """
    if any(int(file.kept_at) == int(time.time()) for file in recovered):
        time.sleep(1 - time.time() % 1)


def _show_progress(context: Context, done: int, total: int) -> None:
    if done and not done % _PROGRESS_EVERY and output.on_terminal(sys.stderr, context.env):
        # The escape sequence moves the cursor up, so that the next message overwrites this one.
        output.message(f"{done} of {total} files\x1b[A")


def _groups(places: Sequence[Opened], *, by_worktree: bool) -> list[list[Opened]]:
    """Group the places that are restored in one step: by worktree, or else by path. Sidecars come after databases."""
    groups: dict[tuple[str, str], list[Opened]] = {}
    for place in sorted(places, key=lambda place: bool(sqlite_files.main_path(place.path))):
        groups.setdefault((place.root, "" if by_worktree else place.path), []).append(place)
    return list(groups.values())


def _came_with_database(place: Opened, outcomes: Sequence[RecoverResult]) -> bool:
    """Return true if ``place`` is a sidecar that has already been restored along with its database."""
    if not sqlite_files.main_path(place.path):
        return False
    sidecars = (sidecar for outcome in outcomes for one in outcome.recovered for sidecar in one.sidecars)
    return any((sidecar.root, sidecar.path) == (place.root, place.path) for sidecar in sidecars)


def _reverse_undo(places: Sequence[Opened], undo: str, progress: Progress, mode: RecoverMode) -> RecoverResult:
    """Restore what the undo with the ID ``undo`` removed from ``places``, which are all in one worktree.

    Raises: CheckoutError.
    """
    root, paths = places[0].root, [place.path for place in places]
    try:
        return _archive(places[0]).reverse_undo(root, paths, undo, progress, mode)
    except UndoneAgain as error:
        reverse_later_undo = f"synapse-git recover {typed_path(root)} --undo {texts.shell(error.undo)}"
        raise CheckoutError(
            f"{error}. To replace the files anyway, add --force.\n"
            f"The later undo may span more files, which come back with it. Reverse that one first: {reverse_later_undo}"
        ) from None


def _record_activity(context: Context, places: Sequence[Opened], recovered: Sequence[Recovered]) -> None:
    # The empty name stands for the user.
    actor = agent_names.who(None, context.env) if agent_names.by_agent(context.env) else ""
    for root, place in {place.root: place for place in places}.items():
        if paths := {one.version.path for one in recovered if one.root == root}:
            activity.record(_archive(place).store, activity.ActivityKind.RECOVERY, actor, paths)


def _changed_but_not_restored(places: Sequence[Opened], at: float, recovered: Sequence[Recovered]) -> list[str]:
    """Return the files that have changed since ``at``, but were not restored for lack of a copy from then."""
    changed = {*_archive(place).changed_since(place.root, place.path, at) for place in places}
    return sorted(changed - {file.version.path for file in recovered})


def _still_deleted(place: Opened, recovered: Sequence[Recovered]) -> list[str]:
    """Return the committed files at ``place`` that are still missing.

    Leave out the files that this recovery has itself deleted or renamed, since they are meant to be missing.
    """
    handled_paths = {*(file.version.path, file.renamed_from) for file in recovered if file.root == place.root}
    return [path for path in _archive(place).deleted_as_committed(place.root, place.path) if path not in handled_paths]


def _forget(context: Context, paths: Sequence[str]) -> None:
    """Erase all saved copies of ``paths``, and warn about copies that remain."""
    count, duplicates = 0, set[str]()
    with OpenHistories(context) as histories:
        for opened in map(histories.at, paths):
            forgotten = upkeep.forget(_archive(opened).store, opened.path)
            count += forgotten.files
            # `twins` are other paths whose saved copies have the same content.
            duplicates = {path for path in (*duplicates, *forgotten.twins) if not repo_paths.covers(opened.path, path)}
    lines = [f"The copies of {texts.count(count, 'file')} are erased." if count else "No saved copies found."]
    if duplicates:
        lines.append(f"The same content is still kept as {path_lists.few(sorted(duplicates))}.")
    lines.append(
        "A file is copied again when it changes. To prevent that: git config --add synapse.history.exclude PATTERN"
    )
    context.answer({"forgotten": count, "twins": repo_paths.paths_to_wire(sorted(duplicates))}, "\n".join(lines))


def _to_unix_time(at: datetime | None) -> float:
    """Convert the value of ``--at`` to a Unix time, or return 0 if the option was not given.

    The result is the end of the given second or millisecond. A time without a date means its most recent occurrence.
    """
    if at is None:
        return 0.0
    if at.year == 1900:
        now = datetime.now()
        at = at.replace(year=now.year, month=now.month, day=now.day)
        if at > now:
            at -= timedelta(days=1)
    return at.timestamp() + (0.000999 if at.microsecond else 0.999999)
