"""Decide which of this machine's changes are at risk, and word the alerts. Start at `find`.

A change is at risk if a colleague holds its file, its claim was lost, the limit on claims leaves it unprotected, its
base branch has a newer version, or this machine has a rival version elsewhere. An alert lasts exactly as long as its
cause.

The "owner" is the hub that grants a project's claims. This module does no I/O.
"""

import posixpath
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.protocol.alerts import Alert, AlertCause, SetAsideCommand
from synapse_hub.core.claim import Claim
from synapse_hub.lockable import silencing
from synapse_hub.lockable.changes import ChangesByPath, UnmergedChange
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.known_claims import ProjectClaims, is_colleagues


class FileAtRisk(NamedTuple):
    """A changed file. ``path`` is its name in claims, and ``file`` is its path in the checkout ``root``."""

    path: ClaimPath
    repository: str
    root: str
    worktree: str
    file: str

    @classmethod
    def of(cls, change: UnmergedChange) -> FileAtRisk:
        place = change.place
        return cls(change.path, place.repository, place.root, place.worktree, change.git_path)

    def alert(self, cause: AlertCause, problem: str, advice: str, set_aside: SetAsideCommand | None = None) -> Alert:
        return Alert(cause, self.repository, self.root, self.file, problem, advice, set_aside=set_aside)


class OwnersVersions(NamedTuple):
    """What the team's owner knows of merges that this machine has not fetched.

    Attributes:
        newer: the blob of a file's last merged version, by a commit of the base that lacks it, and by path.
        unconfirmed: the repository and the path of each file that was outdated before the hub started. They count until
            the owner has answered.
    """

    newer: Mapping[tuple[str, ClaimPath], str] = {}
    unconfirmed: Collection[tuple[str, str]] = ()

    def outdates(self, change: UnmergedChange) -> bool:
        """Return true if the file has a merged version that ``change`` does not build on."""
        newer = self.newer.get((change.place.base.commit, change.path))
        if newer is not None:
            return newer not in change.includes
        return (change.place.repository, change.git_path) in self.unconfirmed


def find(
    live: ChangesByPath,
    users_files: Sequence[FileAtRisk],
    observed: Sequence[FileAtRisk],
    known: ProjectClaims,
    owners: OwnersVersions,
    over_limit: Collection[ClaimPath],
) -> list[Alert]:
    """Return an alert for each file and cause.

    Args:
        live: the changes that call for a lockable claim.
        users_files: the user's uncommitted files, lockable or not.
        observed: the files of all changes, also of those that call for no claim.
        over_limit: the files for which the owner has refused a claim, since this machine has too many.
    """
    made = _without_announced(live)
    found = [
        *_held(made, users_files, known),
        *_lost([*users_files, *observed], known),
        *_unprotected(made, over_limit),
    ]
    for changes in made.values():
        found += _outdated(changes, owners)
        found += _rivals(changes)
    return _first_per_subject(found)


def rival(change: UnmergedChange, of_file: Sequence[UnmergedChange]) -> UnmergedChange | None:
    """Return a change of the same file in another checkout or branch, if neither builds on the other."""
    for other in of_file:
        is_same_checkout = _is_in_checkout(other.place) and other.place.git_dir == change.place.git_dir
        have_diverged = not change.builds_on(other) and not other.builds_on(change)
        # A backport changes a file for another long-lived branch, and is never merged with the original.
        has_same_base = other.place.base.name == change.place.base.name
        if has_same_base and have_diverged and not is_same_checkout and _is_in_progress(other, of_file):
            return other
    return None


def describe(place: ClonePlace) -> str:
    """Say where a change is, as in "on the branch logo"."""
    if place.is_committed and place.branch:
        return f"on the branch {repo_paths.show(place.branch)}"
    return f"in {repo_paths.show(place.root)}"


def describe_absent(holder: str, paths: Sequence[str]) -> str:
    """Say that files were taken over from a holder who is not connected."""
    files = path_lists.few(paths)
    return f"{texts.safe(holder)} may have changed {files} further, since that machine is not connected"


def _without_announced(live: ChangesByPath) -> ChangesByPath:
    """Leave out the edits that agents have not made yet."""
    made: ChangesByPath = {}
    for path, changes in live.items():
        if of_path := [change for change in changes if change.place.where is not Where.ANNOUNCED]:
            made[path] = of_path
    return made


def _first_per_subject(alerts: Iterable[Alert]) -> list[Alert]:
    """Keep one alert for each file and cause. Each cause yields its most useful alert first."""
    first: dict[object, Alert] = {}
    for alert in alerts:
        first.setdefault(alert.subject, alert)
    return list(first.values())


def _foremost(of_file: Sequence[UnmergedChange]) -> UnmergedChange:
    """Return the change that stands for its file in an alert. A file's changes are in the order of `Where`."""
    return of_file[0]


def _is_in_checkout(place: ClonePlace) -> bool:
    """Return false for a stash, and for a branch that is not checked out."""
    return bool(place.git_dir)


# ---- a colleague holds the file ----


def _held(made: ChangesByPath, users_files: Iterable[FileAtRisk], known: ProjectClaims) -> Iterator[Alert]:
    colleagues = ClaimsByPath(known.of_colleagues)
    merged_by_task = {claim.key: set(known.proved_of(claim)) for claim in known.claims}
    lockable_files = [FileAtRisk.of(_foremost(changes)) for changes in made.values()]
    for file in [*lockable_files, *users_files]:
        changes = made.get(file.path, [])
        for claim in colleagues.on(file.path):
            is_about_to_be_freed = file.path in merged_by_task[claim.key]
            if not is_about_to_be_freed and not _holder_builds_on(changes, claim, file.path):
                yield _held_alert(file, changes, claim.holder)


def _holder_builds_on(changes: Iterable[UnmergedChange], claim: Claim, path: ClaimPath) -> bool:
    """Return true if the holder's version of a file builds on all of our ``changes``, so that none can be lost."""
    our_versions = {*change.versions for change in changes}
    reported = claim.line_of(path)
    if reported is None or not our_versions:
        return False
    return our_versions.issubset(reported.builds_on)


def _held_alert(file: FileAtRisk, changes: Sequence[UnmergedChange], holder: str) -> Alert:
    """Word the alert. ``changes`` is empty for a file that calls for no lockable claim."""
    problem = f"claimed by {texts.safe(holder)}"
    if changes:
        advice = "A commit of it will be refused, so ask the holder"
        return _with_way_out(_foremost(changes), AlertCause.HELD, problem, advice)
    send = f"synapse-git send --to {texts.shell(holder)} TEXT"
    return file.alert(AlertCause.HELD, problem, f"A commit of it will be refused, so ask first: {send}")


# ---- the claim was lost ----


def _lost(changed: Sequence[FileAtRisk], known: ProjectClaims) -> Iterator[Alert]:
    """Yield an alert for each file whose claim was lost, and that is not claimed again. The latest loss comes first."""
    # A file that a colleague has taken over from this machine is not lost either.
    taken_over = [part for claim in known.claims for part in claim.earlier if not is_colleagues(part)]
    present_claims = ClaimsByPath([*known.own, *taken_over])
    # The files that she has claimed again after a loss, and has then released or merged.
    settled_since = set[ClaimPath]()
    for end in reversed(known.ends):
        if end.is_alarming:
            lost_claim = ClaimsByPath([end.claim])
            notice = texts.safe(texts.without_lockable_tasks(end.notice), most=None)
            for file in changed:
                is_lost = _covers(lost_claim, file) and file.path not in settled_since
                if is_lost and not _covers(present_claims, file):
                    yield file.alert(AlertCause.LOST, "no longer claimed", notice)
        elif end.claim.is_lockable:
            settled_since.update(silencing.silenced_by(end))


def _covers(claims: ClaimsByPath, file: FileAtRisk) -> bool:
    """Return true if a claim on ``file`` applies in its checkout. A claim without a worktree applies in all."""
    return any(claim.worktree in ("", file.worktree) for claim in claims.on(file.path))


# ---- the limit on claims is reached ----


def _unprotected(made: ChangesByPath, over_limit: Collection[ClaimPath]) -> Iterator[Alert]:
    files = [FileAtRisk.of(_foremost(changes)) for path, changes in made.items() if path in over_limit]
    for root in {file.root for file in files}:
        of_root = [file for file in files if file.root == root]
        folder = posixpath.commonpath([posixpath.dirname(file.file) for file in of_root])
        target = texts.shell_path(folder) if folder else "."
        advice = f"Claim the folder: synapse-git claim {target} --shared --until-merged -C {texts.shell(root)}"
        for file in of_root:
            yield file.alert(AlertCause.LIMIT, "you have reached the limit on claims, so nothing protects it", advice)


# ---- there is another version ----


def _outdated(of_file: Iterable[UnmergedChange], owners: OwnersVersions) -> Iterator[Alert]:
    for change in of_file:
        if change.is_outdated or owners.outdates(change):
            base = change.place.base
            problem = f"{base.shown} has a newer version"
            # Without the option, a merge opens an editor for its message.
            pull = f"{base.command} --no-edit"
            yield _with_way_out(change, AlertCause.OUTDATED, problem, "Git cannot merge the two", pull)


def _rivals(of_file: Sequence[UnmergedChange]) -> Iterator[Alert]:
    """Yield an alert for each change of a file that has a rival. The newest change comes first."""
    if len(of_file) < 2:
        return
    for change in sorted(of_file, key=lambda change: change.made_at, reverse=True):
        if _is_in_progress(change, of_file) and (other := rival(change, of_file)):
            problem = f"this lacks your unmerged work {describe(other.place)}"
            yield _with_way_out(change, AlertCause.RIVAL, problem, "Git cannot merge the two, so go on there")


def _is_in_progress(change: UnmergedChange, of_file: Sequence[UnmergedChange]) -> bool:
    """Return false for a change that is set aside, cannot be read, or is only the pushed copy of a local branch."""
    place = change.place
    if place.where is Where.FETCHED:
        local_branches = {other.place.branch for other in of_file if other.place.where is not Where.FETCHED}
        return place.branch not in local_branches
    return place.where is not Where.ASIDE and not place.is_unseen


# ---- how to set a change aside ----


def _with_way_out(change: UnmergedChange, cause: AlertCause, problem: str, advice: str, pull: str = "") -> Alert:
    """Return an alert that also says how to set the change aside. The command ``pull`` then gets the other version."""
    file = FileAtRisk.of(change)
    place = change.place
    if place.where is Where.FETCHED:
        pushed = f"Your change is on the pushed branch {repo_paths.show(place.branch)}"
        return file.alert(cause, problem, f"{advice}. {pushed}. Push that branch without the change, or delete it")
    is_stash = place.where is Where.ASIDE and not _is_in_checkout(place)
    if is_stash:
        list_stashes = f"git -C {texts.shell(place.root)} stash list"
        return file.alert(cause, problem, f"{advice}. Your change is in a stash: {list_stashes}")
    # The command needs the name only of a branch that is not checked out.
    branch = "" if _is_in_checkout(place) else place.branch
    command = SetAsideCommand(branch=branch, then=pull)
    if pull:
        return file.alert(cause, problem, f"{advice}. To get that version, and keep yours beside it", command)
    return file.alert(cause, problem, f"{advice}. To move your version to a file beside it", command)
