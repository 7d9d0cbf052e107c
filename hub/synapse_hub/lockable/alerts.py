"""Decide which of this machine's changes are at risk, and word the alerts. Start at `find`.

An alert lasts exactly as long as its cause. This module does no I/O.
"""

import posixpath
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.protocol.alerts import Alert, AlertCause, SetAsideCommand
from synapse_hub.core.claim import machine_of
from synapse_hub.lockable.changes import ChangesByPath, ClaimPath, ClaimsByPath, ClonePlace, UnmergedChange, Where
from synapse_hub.lockable.plan import ProjectClaims


class FileAtRisk(NamedTuple):
    """A changed file, as an alert names it: ``file`` is its path in the checkout ``root``."""

    path: ClaimPath
    repository: str
    root: str
    worktree: str
    file: str

    @classmethod
    def of(cls, change: UnmergedChange) -> FileAtRisk:
        place = change.place
        return cls(change.path, place.repository, place.root, place.worktree, change.file.version.path)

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
        newer = self.newer.get((change.place.base.commit, change.path))
        if newer is not None:
            return newer not in change.includes
        return (change.place.repository, change.file.version.path) in self.unconfirmed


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
    made = {path: [one for one in changes if one.place.where is not Where.ANNOUNCED] for path, changes in live.items()}
    made = {path: changes for path, changes in made.items() if changes}
    found = [*_held(made, users_files, known), *_lost([*users_files, *observed], known)]
    found += _unprotected(made, over_limit)
    for changes in made.values():
        found += [_outdated(change) for change in changes if change.is_outdated or owners.outdates(change)]
        for change in sorted(changes, key=lambda change: -change.made_at) if len(changes) > 1 else ():
            if _is_at_hand(change, changes) and (other := rival(change, changes)):
                advice = "Git cannot merge the two, so go on there"
                problem = f"this lacks your unmerged work {describe(other.place)}"
                found.append(_with_way_out(change, AlertCause.RIVAL, problem, advice))
    first: dict[object, Alert] = {}
    for alert in found:
        first.setdefault(alert.subject, alert)
    return [*first.values()]


def rival(change: UnmergedChange, of_file: Sequence[UnmergedChange]) -> UnmergedChange | None:
    """Return a change of the same file in another checkout or branch, if neither builds on the other."""
    for other in of_file:
        is_same_checkout = bool(other.place.git_dir) and other.place.git_dir == change.place.git_dir
        is_one_line = change.builds_on(other) or other.builds_on(change)
        # A backport changes a file for another long-lived branch, and is never merged with the original.
        has_same_base = other.place.base.name == change.place.base.name
        if has_same_base and not is_same_checkout and not is_one_line and _is_at_hand(other, of_file):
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


def _is_at_hand(change: UnmergedChange, of_file: Sequence[UnmergedChange]) -> bool:
    """Return false for a change that is set aside, or is only the pushed copy of a branch that has changed since."""
    place = change.place
    if place.where is Where.FETCHED:
        return not any(
            other.place.branch == place.branch and other.place.where is not Where.FETCHED for other in of_file
        )
    return place.where is not Where.ASIDE and not place.is_unseen


def _held(made: ChangesByPath, changed: Iterable[FileAtRisk], known: ProjectClaims) -> Iterator[Alert]:
    colleagues = ClaimsByPath(claim for claim in known.claims if machine_of(claim.holder) and not claim.revoked)
    proved = {claim.key: set(known.proved_of(claim)) for claim in known.claims}
    for file in (*(FileAtRisk.of(changes[0]) for changes in made.values()), *changed):
        versions = {*change.versions for change in made.get(file.path, ())}
        for claim in colleagues.on(file.path):
            line = claim.line_of(file.path)
            goes_on_from_ours = line is not None and bool(versions) and versions <= set(line.builds_on)
            if file.path in proved[claim.key] or goes_on_from_ours:
                continue
            problem = f"claimed by {texts.safe(claim.holder)}"
            if changes := made.get(file.path):
                advice = "Your commit will be refused, so ask the holder"
                yield _with_way_out(changes[0], AlertCause.HELD, problem, advice)
            else:
                send = f"synapse-git send --to {texts.shell(claim.holder)} TEXT"
                advice = f"Your commit will be refused, so ask first: {send}"
                yield file.alert(AlertCause.HELD, problem, advice)


def _lost(changed: Sequence[FileAtRisk], known: ProjectClaims) -> Iterator[Alert]:
    own = ClaimsByPath(known.own)
    for end in filter(lambda end: end.is_alarming, reversed(known.ends)):
        lost, notice = ClaimsByPath([end.claim]), texts.without_lockable_tasks(end.notice)
        for file in changed:
            is_claimed = any(claim.worktree in ("", file.worktree) for claim in own.on(file.path))
            if any(lost.on(file.path)) and end.claim.worktree in ("", file.worktree) and not is_claimed:
                yield file.alert(AlertCause.LOST, "no longer claimed", texts.safe(notice, most=None))


def _outdated(change: UnmergedChange) -> Alert:
    base = change.place.base
    problem = f"{base.shown} has a newer version"
    # Without the option, a merge opens an editor for its message.
    pull = f"{base.command} --no-edit"
    return _with_way_out(change, AlertCause.OUTDATED, problem, "Git cannot merge the two", pull)


def _with_way_out(change: UnmergedChange, cause: AlertCause, problem: str, advice: str, pull: str = "") -> Alert:
    """Return an alert that also says how to set the change aside. The command ``pull`` then gets the other version."""
    file, place = FileAtRisk.of(change), change.place
    if place.where is Where.FETCHED:
        pushed = f"Your change is on the pushed branch {repo_paths.show(place.branch)}"
        return file.alert(cause, problem, f"{advice}. {pushed}. Push that branch without the change, or delete it")
    if place.where is Where.ASIDE and not place.git_dir:
        return file.alert(
            cause, problem, f"{advice}. Your change is in a stash: git -C {texts.shell(place.root)} stash list"
        )
    command = SetAsideCommand(branch="" if place.git_dir else place.branch, then=pull)
    if pull:
        return file.alert(cause, problem, f"{advice}. To get that version, and keep yours beside it", command)
    return file.alert(cause, problem, f"{advice}. To move your version to a file beside it", command)


def _unprotected(made: ChangesByPath, over_limit: Collection[ClaimPath]) -> Iterator[Alert]:
    files = [FileAtRisk.of(changes[0]) for path, changes in made.items() if path in over_limit]
    for root in {file.root for file in files}:
        of_root = [file for file in files if file.root == root]
        folder = posixpath.commonpath([posixpath.dirname(file.file) for file in of_root])
        target = texts.shell_path(folder) if folder else "."
        advice = f"Claim the folder: synapse-git claim {target} --shared --until-merged -C {texts.shell(root)}"
        for file in of_root:
            yield file.alert(AlertCause.LIMIT, "you have reached the limit on claims, so nothing protects it", advice)
