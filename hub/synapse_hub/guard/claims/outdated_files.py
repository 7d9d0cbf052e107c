"""Keep agents and the user from changing an outdated version of a lockable file unawares.

Git cannot merge such a file, so a change to an old version has to be made again. A file is outdated if its "base", the
long-lived branch that the work will be merged into, has a newer version. The last fetch may show that. Otherwise only
the team's owner (the hub that grants the claims) knows it, from `record_merge`. Nothing here fetches.

Paths are spelled as in Git. Methods may raise `CheckoutError`, and must not be called on the event loop.
"""

import posixpath
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import cache, partial
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import path_lists, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.base.repo_paths import from_wire, to_wire
from synapse_git.client import base_versions
from synapse_git.history.lines.writers import names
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
        command: gets them, and works in any directory.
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
        begun = {path for path, state in states.items() if agent in names(state.ownership.owners)}
        outdated, notices = self._find(here, set(paths) - begun), self._sessions.notices
        keys = {path: f"outdated {here.root} {path} {oid}" for path, oid in outdated.newer_ids.items()}
        if unknown := [path for path, key in keys.items() if not notices.has_told(agent, key)]:
            notices.remember(agent, [*keys.values()])
            reason = f"{outdated.base} has a newer version of {path_lists.few(unknown)}, which is lockable"
            way = f"Get it before you edit:  {outdated.command}"
            raise Denied(Explanation(reason, (way,), notes=("Repeat the call only to change the old version anyway.",)))

    def check_save(self, here: Checkout, paths: list[str]) -> None:
        """Alert the user if her first change of a lockable file starts from an outdated version."""
        # Her first change of a file claims it. From then on, nobody else can merge a version of it.
        claims = [claim for claim in self._services.claims.owned(agent_names.person()) if claim.is_lockable]
        begun = {*covered_files(claim, here, paths) for claim in claims if claim.namespace == here.namespace()}
        outdated = self._find(here, set(paths) - begun)
        problem = f"{outdated.base} has a newer version"
        advice = f"Git cannot merge the two. Set your change aside, and get that version: {outdated.command}"
        self._alerts.add(here, AlertCause.OUTDATED, outdated.newer_ids, problem, advice)

    def poll(self) -> None:
        """Drop the alerts of the files that a move of HEAD, such as a pull, has brought up to date."""
        self._alerts.review(self._checkouts, AlertCause.OUTDATED, lambda here, paths: self._find(here, paths).newer_ids)

    def _find(self, here: Checkout, paths: Collection[str]) -> _Outdated:
        """Find the ``paths`` of which the fetched base has a newer version, or the owner knows one."""
        # Git cannot compare a branch that shares no commit with its base, as in a shallow clone. That must not stop
        # an edit, a commit or a claim.
        with suppress(CheckoutError):
            if paths and (base := base_versions.find(here)):
                name = base.remote.name if base.remote else base.ref.short
                by_outer_path = {posixpath.join(here.prefix, path): path for path in paths}
                question = TeamVersionsBody(namespace=here.namespace(), base=name, paths=tuple(by_outer_path))
                answer = self._loop.wait(exchange(self._services, question))
                merged = {by_outer_path[from_wire(version.path)]: version for version in answer}
                fetched = base_versions.newer_paths(here, base.ref.commit, [*map(here.spell, paths)])
                newer_ids = _object_ids(here, base.ref.commit, fetched) | _missing(here, base.ref.commit, merged)
                command = f"cd {texts.shell(here.root)} && {base.command}"
                return _Outdated(newer_ids, texts.safe(base.ref.short), command)
        return _Outdated({})

    def record_merge(self, claim: Claim, leaving: Leaving) -> None:
        """Give the owner the merged versions of the lockable files that are about to leave ``claim``."""
        for base in leaving.bases:
            # A partial clone may lack the history. The files must still be freed.
            with suppress(CheckoutError):
                if versions := tuple(_last_versions(base, claim.namespace)):
                    report = TeamVersionsBody(namespace=claim.namespace, base=base.name, merged=versions)
                    self._loop.wait(exchange(self._services, report))


def _missing(here: Checkout, base_commit: str, merged: Mapping[str, MergedVersion]) -> dict[str, str]:
    """Return the object ids of those ``merged`` versions, by path, that HEAD does not build on."""
    repository = git.offline(here.root)
    in_head = _object_ids(here, refs.head(here.git_dir), merged)
    contains = cache(partial(ancestry.contains, repository, "HEAD", if_missing=False))
    lacking = {path: one.oid for path, one in merged.items() if in_head[path] != one.oid and not contains(one.commit)}
    # After a squash or a rebase, the base has this branch's own version in another commit.
    written = commit_logs.written_blobs(repository, "HEAD", f"^{base_commit}") if lacking else set()
    return {path: oid for path, oid in lacking.items() if (path, oid) not in written}


def _last_versions(base: BaseTip, namespace: str) -> Iterator[MergedVersion]:
    """Yield the version that ``base`` has of each of its merged lockable files."""
    paths = lockable_files.among(base.here, base.files)
    # The search must not walk the whole history. If a file's last commit has an older date, the tip stands in for it.
    walk = Walk(pathspecs=uncommitted.specs(paths), since=int(time.time() - KEPT_S))
    commits = commit_logs.with_paths(git.offline(base.here.root), base.commit, **walk) if paths else []
    for path, oid in _object_ids(base.here, base.commit, paths).items():
        last_commit = next((commit.id for commit in commits if path in commit.paths), base.commit)
        yield MergedVersion(namespace, base.name, to_wire(posixpath.join(base.here.prefix, path)), last_commit, oid)


def _object_ids(here: Checkout, commit: str, paths: Collection[str]) -> dict[str, str]:
    """Return the object id that each of ``paths`` has in ``commit``, or '' if the commit lacks the file."""
    with closing(GitObjects(here.common_dir)) as objects:
        return {path: entry.id if (entry := objects.entry(commit, path)) else "" for path in paths}
