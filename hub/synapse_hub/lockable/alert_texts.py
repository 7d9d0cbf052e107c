"""Word the alerts about changes that are at risk, with one function for each cause. This module does no I/O.

An alert has a problem and an advice. If the user has to give up her change, the advice says how to set it aside.
"""

import posixpath
from collections.abc import Sequence

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.protocol.alerts import Alert, AlertCause, SetAsideCommand
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.files_at_risk import FileAtRisk


def held_change(change: UnmergedChange, holder: str) -> Alert:
    advice = "A commit of it will be refused, so ask the holder"
    return _with_way_out(change, AlertCause.HELD, f"claimed by {texts.safe(holder)}", advice)


def held_file(file: FileAtRisk, holder: str) -> Alert:
    """Word the alert for a file that has no lockable change."""
    advice = f"A commit of it will be refused, so ask first: synapse-git send --to {texts.shell(holder)} TEXT"
    return file.alert(AlertCause.HELD, f"claimed by {texts.safe(holder)}", advice)


def lost(file: FileAtRisk, notice: str) -> Alert:
    return file.alert(AlertCause.LOST, "no longer claimed", texts.safe(texts.without_lockable_tasks(notice), most=None))


def over_limit(root: str, files: Sequence[FileAtRisk]) -> list[Alert]:
    """Word the alerts for the unclaimed ``files`` of one checkout. One claim on their folder protects them all."""
    folder = posixpath.commonpath([posixpath.dirname(file.file) for file in files])
    target = texts.shell_path(folder) if folder else "."
    problem = "you have reached the limit on claims, so nothing protects it"
    advice = f"Claim the folder: synapse-git claim {target} --shared --until-merged -C {texts.shell(root)}"
    return [file.alert(AlertCause.LIMIT, problem, advice) for file in files]


def outdated(change: UnmergedChange) -> Alert:
    base = change.place.base
    # Without the option, a merge opens an editor for its message.
    pull = f"{base.command} --no-edit"
    problem = f"{base.shown} has a newer version"
    return _with_way_out(change, AlertCause.OUTDATED, problem, "Git cannot merge the two", pull)


def rival(change: UnmergedChange, other: UnmergedChange) -> Alert:
    problem = f"this lacks your unmerged work {describe(other.place)}"
    return _with_way_out(change, AlertCause.RIVAL, problem, "Git cannot merge the two, so go on there")


def describe(place: ClonePlace) -> str:
    """Say where a change is, as in "on the branch logo"."""
    if place.is_committed and place.branch:
        return f"on the branch {repo_paths.show(place.branch)}"
    return f"in {repo_paths.show(place.root)}"


def describe_absent(holder: str, paths: Sequence[str]) -> str:
    """Say that files were taken over from a holder who is not connected."""
    files = path_lists.few(paths)
    return f"{texts.safe(holder)} may have changed {files} further, since that machine is not connected"


def _with_way_out(change: UnmergedChange, cause: AlertCause, problem: str, advice: str, pull: str = "") -> Alert:
    """Return an alert that also says how to set the change aside. The command ``pull`` then gets the other version."""
    file, place = FileAtRisk.of(change), change.place
    if place.where is Where.FETCHED:
        pushed = f"Your change is on the pushed branch {repo_paths.show(place.branch)}"
        return file.alert(cause, problem, f"{advice}. {pushed}. Push that branch without the change, or delete it")
    is_stash = place.where is Where.ASIDE and not place.is_in_checkout
    if is_stash:
        list_stashes = f"git -C {texts.shell(place.root)} stash list"
        return file.alert(cause, problem, f"{advice}. Your change is in a stash: {list_stashes}")
    # The command needs the name only of a branch that is not checked out.
    command = SetAsideCommand(branch="" if place.is_in_checkout else place.branch, then=pull)
    if pull:
        return file.alert(cause, problem, f"{advice}. To get that version, and keep yours beside it", command)
    return file.alert(cause, problem, f"{advice}. To move your version to a file beside it", command)
