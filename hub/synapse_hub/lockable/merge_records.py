"""Tell the team's owner which version of a lockable file was merged, and which versions that has replaced.

The "owner" is the hub that grants a project's claims. It keeps the last merged version of each file for each "base",
which is a long-lived branch such as main. So a colleague who changes the old version is warned before she has fetched.

Functions may raise `CheckoutError`.
"""

import posixpath
import time
from collections.abc import Collection, Iterable, Mapping
from contextlib import closing, suppress

from msgspec.structs import replace

from synapse_git.base.errors import CheckoutError
from synapse_git.base.repo_paths import to_wire
from synapse_git.repo import commit_logs, git, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Walk
from synapse_git.repo.git_objects import GitObjects
from synapse_git.repo.spelling import Spelling
from synapse_hub.core.merged_versions import KEPT_S, MAX_REPLACED, MergedVersion
from synapse_hub.lockable import merge_questions
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.merge_questions import FileOnBase
from synapse_hub.lockable.observing import Clone
from synapse_hub.lockable.owner import ProjectOwner


def record_from_clones(
    owner: ProjectOwner, clones: Iterable[Clone], base_name: str, replaced: Mapping[ClaimPath, Collection[str]]
) -> bool:
    """Call `record` for each clone, with its present commit of the base. Return false if an answer is missing.

    A clone in which Git fails is skipped, and does not count as a missing answer.
    """
    is_answered = True
    for clone in clones:
        of_clone = _by_git_path(clone.here, replaced)
        if not of_clone or not clone.refs:
            continue
        with suppress(CheckoutError):
            base = clone.refs.bases.named(base_name)
            is_answered &= record(owner, clone.here, base.name, base.commit, of_clone)
    return is_answered


def _by_git_path(here: Checkout, replaced: Mapping[ClaimPath, Collection[str]]) -> dict[str, Collection[str]]:
    """Keep the files under a checkout, which may be a submodule, and spell them as Git does there."""
    prefix = f"{here.prefix}/" if here.prefix else ""
    in_real_case = Spelling(here).all(replaced)
    found = {}
    for path, versions in zip(in_real_case, replaced.values(), strict=True):
        if path.startswith(prefix):
            found[path.removeprefix(prefix)] = versions
    return found


def record(
    owner: ProjectOwner, here: Checkout, base: str, base_commit: str, replaced: Mapping[str, Collection[str]]
) -> bool:
    """Tell the owner how ``base_commit`` has some files of ``here``. Return false if the owner does not answer.

    ``replaced`` maps Git's path of each file to the versions that its merge has overwritten.
    """
    if not replaced:
        return True
    files = {path: FileOnBase(base, posixpath.join(here.prefix, path)) for path in replaced}
    recorded = merge_questions.ask(owner, files.values())
    if recorded is None:
        return False
    last_commits = _recent_last_commits(here, base_commit, replaced.keys())
    updates = []
    with closing(GitObjects(here.common_dir)) as objects:
        for path, file in files.items():
            entry = objects.entry(base_commit, path)
            ours = MergedVersion(
                namespace=here.namespace(),
                base=base,
                path=to_wire(file.path),
                commit=last_commits.get(path, base_commit),
                oid=entry.id if entry else "",
            )
            owners = recorded.get(file)
            if owners is None or _is_later(ours, owners, here, base_commit):
                updates.append(replace(ours, replaced=_missing_from(ours, replaced[path])))
            elif missing := _missing_from(owners, replaced[path]):
                # The owner's version stays. The owner adds these to the replaced versions that it has.
                updates.append(replace(owners, replaced=missing))
    if not updates:
        return True
    return owner.record(base, updates)


def _recent_last_commits(here: Checkout, base_commit: str, paths: Collection[str]) -> dict[str, str]:
    """Return the last commit that has changed each file. To be fast, search only as far back as the owner remembers."""
    recent = Walk(pathspecs=uncommitted.specs(paths), since=int(time.time() - KEPT_S))
    newest_first = commit_logs.with_paths(git.offline(here.root), base_commit, **recent)
    return {path: commit.id for commit in reversed(newest_first) for path in commit.paths}


def _is_later(ours: MergedVersion, owners: MergedVersion, here: Checkout, base_commit: str) -> bool:
    """Return true if our base has received the owner's version, and has changed the file since."""
    return ours.oid != owners.oid and merge_questions.base_contains(here.root, base_commit, owners.commit)


def _missing_from(merged: MergedVersion, replaced: Collection[str]) -> tuple[str, ...]:
    """Return the ``replaced`` versions that ``merged`` does not list, up to the limit for one request."""
    missing = {version for version in replaced if version}.difference(merged.replaced)
    return tuple(sorted(missing)[:MAX_REPLACED])
