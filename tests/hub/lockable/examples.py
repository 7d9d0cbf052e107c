"""Make changes and claims for the tests that need no hub."""

import hashlib

from synapse_git.claimed_work.report import FileLine, ReportedFile, WorkReport
from synapse_hub.core.claim import Claim
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_places import BaseBranch, ClonePlace, Where
from tests.model_based.takeovers import NAMESPACE, key_of

MAIN = BaseBranch("main", "0" * 40, "origin/main", "git pull")


def change(path, version="a1", *, on=(), where=Where.CHECKOUT, branch="draw", is_unseen=False, **fields):
    """Make a change of this machine, which is Ana's. It was made ``on`` these versions."""
    place = ClonePlace(
        where=where, repository="/r/.git", root="/r", worktree="wt:1", git_dir="/r/.git",
        branch=branch, commit="1" * 40, base=MAIN, is_ours=True, is_unseen=is_unseen,
    )  # fmt: skip
    file = ReportedFile(path, "100644", hashlib.sha256(version.encode()).hexdigest())
    versions = {"versions": frozenset({version}), "made_on": frozenset(on), "includes": frozenset({version, *on})}
    return UnmergedChange(path=path, file=file, place=place, **versions, **{"made_at": 0.0} | fields)


def claim(person, *paths, versions=(), **fields):
    """Make a lockable claim. It has a report only if ``versions`` are given, which are those of each file."""
    report = WorkReport(lines=tuple(FileLine(path, versions) for path in paths)) if versions else None
    usual = {"task_id": key_of(person)[1], "namespace": NAMESPACE, "principal": "", "worktree": "", "epoch": 1}
    lease = {"ttl_s": 9000.0, "granted_at": 0.0, "lease_expires_at": 9000.0}
    return Claim(holder=person, paths=paths, report=report, **usual | lease | fields)
