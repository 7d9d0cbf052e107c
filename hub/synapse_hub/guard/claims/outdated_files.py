"""Keep agents and the user from changing an outdated version of a lockable file unawares.

Git cannot merge a file with the attribute ``lockable``, so a change to an old version has to be made again. A file is
outdated if the "base", the long-lived branch that the work will be merged into, has a newer version. The last fetch may
show that. Otherwise only the team's "owner", the hub that grants the claims, knows it: `record_merge` tells the owner
of each merged version. Nothing here fetches.

Paths are relative to their checkout. Methods may raise `CheckoutError`, and must not be called on the event loop.
"""

import posixpath
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import path_lists, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.base.repo_paths import from_wire, to_wire
from synapse_git.client import base_versions
from synapse_git.client.base_versions import CheckoutBase
from synapse_git.history.lines import writers
from synapse_git.repo import ancestry, commit_logs, git, lockable_files, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Walk
from synapse_git.repo.git_objects import GitObjects
from synapse_git.views.claim_alerts import AlertCause
from synapse_hub.core.claim import Claim
from synapse_hub.core.merged_versions import KEPT_S, MergedVersion
from synapse_hub.guard.claims.alerts import Alerts
from synapse_hub.guard.claims.watched_claims import BaseTip, Leaving, covered_files
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.services import Services
from synapse_hub.service.team.version_exchange import TeamVersionsBody, exchange


class _Outdated(NamedTuple):
    """The outdated files of a checkout.

    Attributes:
        newer_ids: for each file, the object id of its newer version, or '' if that is a deletion.
        base: the name of the branch that has those versions.
        command: a shell command that merges those versions into the checkout. It works in any directory.
    """

    newer_ids: dict[str, str]
    base: str = ""
    command: str = ""


@dataclass(eq=False)
class OutdatedFiles:
    """Refuses an agent's edit of an outdated file once, and alerts the user who has saved one."""

    _services: Services
    _loop: EventLoop
    _checkouts: Checkouts
    _work: WorkOwners
    _sessions: Sessions
    _alerts: Alerts

    def check_edit(self, agent: str, here: Checkout, paths: list[str]) -> None:
        """Raise `Denied` if ``agent`` is about to make its first change to an outdated file, and does not know that."""
        states = self._work.states(here, paths)
        already_edited = {path for path, state in states.items() if agent in writers.names(state.ownership.owners)}
        outdated = self._find(here, set(paths) - already_edited)
        # The agent is refused once for each newer version. `notices` remembers by a key what the agent was told.
        notices = self._sessions.notices
        keys_by_path = {path: f"outdated {here.root} {path} {oid}" for path, oid in outdated.newer_ids.items()}
        not_yet_told = [path for path, key in keys_by_path.items() if not notices.has_told(agent, key)]
        if not not_yet_told:
            return
        notices.remember(agent, list(keys_by_path.values()))
        reason = f"{outdated.base} has a newer version of {path_lists.few(not_yet_told)}, which is lockable"
        advice = f"Get it before you edit:  {outdated.command}"
        raise Denied(Explanation(reason, (advice,), notes=("Repeat the call only to change the old version anyway.",)))

    def check_save(self, here: Checkout, paths: list[str]) -> None:
        """Alert the user if her first change of a lockable file starts from an outdated version."""
        # Her first change of a file claims it. From then on, nobody else can merge a version of it.
        already_claimed: set[str] = set()
        for claim in self._services.claims.owned(agent_names.person()):
            if claim.is_lockable and claim.namespace == here.namespace():
                already_claimed |= covered_files(claim, here, paths)
        outdated = self._find(here, set(paths) - already_claimed)
        problem = f"{outdated.base} has a newer version"
        advice = f"Git cannot merge the two. Set your change aside, and get that version: {outdated.command}"
        self._alerts.add(here, AlertCause.OUTDATED, outdated.newer_ids.keys(), problem, advice)

    def poll(self) -> None:
        """Drop the alerts of the files that a move of HEAD, such as a pull, has brought up to date."""

        def still_outdated(here: Checkout, paths: set[str]) -> Collection[str]:
            return self._find(here, paths).newer_ids.keys()

        self._alerts.review(self._checkouts, AlertCause.OUTDATED, still_outdated)

    def _find(self, here: Checkout, paths: Collection[str]) -> _Outdated:
        """Find the ``paths`` of which the fetched base has a newer version, or the owner knows one."""
        # Git cannot compare a branch that shares no commit with its base, as in a shallow clone. That must not stop
        # an edit, a commit or a claim.
        with suppress(CheckoutError):
            if paths and (base := base_versions.find(here)):
                return self._compare_with_base(here, base, paths)
        return _Outdated({})

    def _compare_with_base(self, here: Checkout, base: CheckoutBase, paths: Collection[str]) -> _Outdated:
        base_commit = base.ref.commit
        owners_versions = self._ask_owner(here, base, paths)
        # `newer_paths` takes paths in the form that claims use, to which `spell` converts.
        newer_in_base = base_versions.newer_paths(here, base_commit, [here.spell(path) for path in paths])
        known_from_fetch = _object_ids(here, base_commit, newer_in_base)
        known_from_owner = _versions_that_head_lacks(here, base_commit, owners_versions)
        command = f"cd {texts.shell(here.root)} && {base.command}"
        return _Outdated(known_from_fetch | known_from_owner, texts.safe(base.ref.short), command)

    def _ask_owner(self, here: Checkout, base: CheckoutBase, paths: Collection[str]) -> dict[str, MergedVersion]:
        """Return the last merged version of each of ``paths``, as far as the owner knows one."""
        base_name = base.remote.name if base.remote else base.ref.short
        by_superproject_path = {_in_superproject(here, path): path for path in paths}
        question = TeamVersionsBody(namespace=here.namespace(), base=base_name, paths=tuple(by_superproject_path))
        versions = self._loop.wait(exchange(self._services, question))
        return {by_superproject_path[from_wire(version.path)]: version for version in versions}

    def record_merge(self, claim: Claim, leaving: Leaving) -> None:
        """Tell the owner the merged versions of the lockable files that are about to be released from ``claim``."""
        for base in leaving.bases:
            # A partial clone may lack the history. The files must still be released.
            with suppress(CheckoutError):
                if versions := tuple(_merged_versions(base, claim.namespace)):
                    report = TeamVersionsBody(namespace=claim.namespace, base=base.name, merged=versions)
                    self._loop.wait(exchange(self._services, report))


def _versions_that_head_lacks(here: Checkout, base_commit: str, merged: Mapping[str, MergedVersion]) -> dict[str, str]:
    """Return the object ids, by path, of those ``merged`` versions that HEAD neither has nor builds on."""
    repository = git.offline(here.root)
    ids_in_head = _object_ids(here, refs.head(here.git_dir), merged)

    @cache
    def head_contains(commit: str) -> bool:
        return ancestry.contains(repository, "HEAD", commit, if_missing=False)

    lacking = {}
    for path, version in merged.items():
        if ids_in_head[path] != version.oid and not head_contains(version.commit):
            lacking[path] = version.oid
    if not lacking:
        return {}
    # After a squash or a rebase, the base has this branch's own version in another commit.
    own_versions = commit_logs.written_blobs(repository, "HEAD", f"^{base_commit}")
    return {path: oid for path, oid in lacking.items() if (path, oid) not in own_versions}


def _merged_versions(base: BaseTip, namespace: str) -> Iterator[MergedVersion]:
    """Yield the version that the base branch has of each lockable file among the newly merged ``base.files``."""
    here = base.here
    paths = lockable_files.among(here, base.files)
    # To be fast, search only as far back as the owner keeps versions. If a file's last commit has an older date, the
    # branch's tip stands in for that commit.
    recent = Walk(pathspecs=uncommitted.specs(paths), since=int(time.time() - KEPT_S))
    commits = commit_logs.with_paths(git.offline(here.root), base.commit, **recent) if paths else []
    for path, oid in _object_ids(here, base.commit, paths).items():
        last_commit = next((commit.id for commit in commits if path in commit.paths), base.commit)
        yield MergedVersion(namespace, base.name, to_wire(_in_superproject(here, path)), last_commit, oid)


def _in_superproject(here: Checkout, path: str) -> str:
    """Return a file's path from the outermost superproject. This differs from ``path`` only in a submodule."""
    return posixpath.join(here.prefix, path)


def _object_ids(here: Checkout, commit: str, paths: Collection[str]) -> dict[str, str]:
    """Return the object id that each of ``paths`` has in ``commit``, or '' if the commit lacks the file."""
    with closing(GitObjects(here.common_dir)) as objects:
        entries = {path: objects.entry(commit, path) for path in paths}
    return {path: entry.id if entry else "" for path, entry in entries.items()}
