"""Find out what an edit of lockable files would do, before it is made. Start at `foresee` and `takeable`.

A "colleague" is anybody on another machine, and the "owner" is the hub that grants the project's claims. An edit "takes
a file over" from the colleague who holds it if it builds on all of her versions.

Paths are Git's, unless they are a `ClaimPath`. The functions may wait for the project's worker, and raise
`SynapseError`.
"""

import os
import time
from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub import hook_patience
from synapse_hub.core.claim import Claim, machine_of
from synapse_hub.lockable import merge_questions, new_claims, rivals
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath
from synapse_hub.lockable.clone_places import ClonePlace
from synapse_hub.lockable.files_at_risk import OwnersVersions
from synapse_hub.lockable.merge_questions import FileOnBase
from synapse_hub.lockable.reconciled_projects import ReconciledProjects


class Foreseen(NamedTuple):
    """The ``change`` that an edit would make, and what it would be at odds with.

    Attributes:
        rival: another checkout or branch of this machine that has a conflicting change of the file.
        newer: the blob of a merged version that the edit would not build on, or None if there is no such version. The
            blob of a deleted file is ''.
        absent_holder: the colleague from whom the edit would take the file over while her machine is not connected, or
            '' if there is none.
    """

    change: UnmergedChange
    rival: ClonePlace | None
    newer: str | None
    absent_holder: str


class Foresight(NamedTuple):
    """What an edit of some files would do. It is not complete if the pass was late, or if Git has failed in it."""

    files: list[Foreseen]
    is_complete: bool


def foresee(projects: ReconciledProjects, here: Checkout, lockable: Collection[str]) -> Foresight:
    """Find out what an edit of lockable files would be at odds with."""
    project = projects.get_or_add(here.namespace())
    state = project.state
    # The watcher may not have reported the last save of these files yet.
    project.worker.note_saved(os.path.realpath(here.git_dir), lockable)
    is_up_to_date = hook_patience.wait(project.worker.wait_until_protected)
    changes = planned_changes(projects, here, lockable)
    if changes is None:
        return Foresight(files=[], is_complete=False)

    recorded = merge_questions.ask(state.owner, {FileOnBase.of(change) for change in changes})
    unfetched = merge_questions.unfetched(changes, recorded or {})
    colleagues = ClaimsByPath(claim for claim in state.known.claims if machine_of(claim.holder))
    away = state.owner.away({claim.holder for change in changes for claim in colleagues.on(change.path)})

    foreseen = []
    for change in changes:
        absent_holder = _absent_holder(change, list(colleagues.on(change.path)), away)
        rival = rivals.of(change, state.live.get(change.path, []))
        newer = _newer_blob(here, change, unfetched)
        foreseen.append(Foreseen(change, rival.place if rival else None, newer, absent_holder))
    has_failed = project.worker.has_failed or state.clones.has_gaps
    return Foresight(foreseen, is_complete=is_up_to_date and not has_failed)


def _absent_holder(change: UnmergedChange, claims_on_file: Sequence[Claim], away: Collection[str]) -> str:
    absent = [claim.holder for claim in claims_on_file if claim.holder in away]
    if absent and new_claims.takes_over([change], claims_on_file):
        return min(absent)
    return ""


def _newer_blob(here: Checkout, change: UnmergedChange, unfetched: OwnersVersions) -> str | None:
    base = change.place.base
    if unfetched.outdates(change):
        return unfetched.newer[base.commit, change.path]
    if change.is_outdated:
        on_base = f"{base.commit}:{change.git_path}"
        return git.output(here.root, "rev-parse", "--quiet", "--verify", on_base, ok=(0, 1))
    return None


def takeable(projects: ReconciledProjects, here: Checkout, paths: Collection[ClaimPath]) -> set[ClaimPath]:
    """Return the ``paths`` that a change in ``here`` would take over from a colleague."""
    project = projects.get(here.namespace())
    if not project or not project.state.clones.of(here):
        return set()
    claims = ClaimsByPath(project.state.owner.claims())
    candidates = [path for path in paths if _has_colleagues_versions(claims, path)]
    if not candidates:
        return set()
    # The checkout may have got the holder's version just now.
    hook_patience.wait(project.worker.wait_until_protected)
    git_paths = [path.removeprefix(f"{here.prefix}/") for path in Spelling(here).all(candidates)]
    changes = planned_changes(projects, here, projects.lockable(here, git_paths)) or []
    return {change.path for change in changes if new_claims.takes_over([change], claims.on(change.path))}


def _has_colleagues_versions(claims: ClaimsByPath, path: ClaimPath) -> bool:
    """Return true if a colleague holds a file, and has reported her versions of it. A takeover needs those."""
    return any(machine_of(claim.holder) and claim.line_of(path) for claim in claims.on(path))


def planned_changes(
    projects: ReconciledProjects, here: Checkout, lockable: Collection[str]
) -> list[UnmergedChange] | None:
    """Return the changes that an edit would make. Return None if another thread is reading the clones for too long."""
    state = projects.get_or_add(here.namespace()).state
    if not hook_patience.wait(lambda timeout_s: state.lock.acquire(timeout=timeout_s)):
        return None
    try:
        clone = state.clones.of(here)
        return clone.planned(here, lockable, time.time()) if clone else []
    finally:
        state.lock.release()
