"""Read a project's claims, and send the steps of a plan to the "owner", which is the hub that grants them.

Without a team, that is this hub. The methods block, so do not call them on the event loop. They may raise
`TimeoutError`. Those that send a step return '' on success, and otherwise the reason of the refusal.
"""

import asyncio
import os
import time
from collections.abc import Collection
from dataclasses import dataclass
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths
from synapse_git.base.constants import HUB_AGENT, NAMES_TREE, OWNER_VERDICT_DEADLINE_SECONDS
from synapse_hub.core.claim import Claim, machine_of
from synapse_hub.core.commands import TakeClaim, TakeOver
from synapse_hub.core.events import MessageSent, made_from
from synapse_hub.core.merged_versions import MergedVersion
from synapse_hub.event_loop import EventLoop
from synapse_hub.lockable.claim_steps import DropFiles, FreeFiles, ReportFiles, TakeFiles
from synapse_hub.lockable.known_claims import ProjectClaims
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_work, owner_sync
from synapse_hub.service.team.version_exchange import TeamVersions, TeamVersionsBody, exchange

_TTL_S = 7 * 86_400.0
_POLL_S = 0.005


class OwnersWord(NamedTuple):
    """A project's ``claims``, and the hub's ``messages`` to the holders on this machine up to the event ``seq``.

    ``owners_seq`` is the number of the owner's last event. If the owner is silent, the claims are the last known ones,
    and ``is_current`` is false.
    """

    claims: list[Claim]
    is_current: bool
    messages: list[MessageSent]
    seq: int
    owners_seq: int

    @property
    def own_claims(self) -> list[Claim]:
        """The claims of this machine that protect files for longer than an edit."""
        return ProjectClaims(self.claims).own


@dataclass(eq=False)
class ProjectOwner:
    _services: Services
    _loop: EventLoop
    _namespace: str

    def claims(self) -> list[Claim]:
        """List the claims that count in all checkouts. Without a team, also list those that count in one."""
        services, namespace = self._services, self._namespace
        shared = services.claims.of_all_machines(namespace)
        # A claim for one checkout keeps no colleague out, but its loss is still worth an alert.
        of_person = services.claims.owned(agent_names.person())
        if not services.claims.is_in_team(namespace):
            of_person = [claim for claim in services.hub.state.claims.values() if claim.live(services.hub.now())]
        in_checkouts = [claim for claim in of_person if claim.worktree not in ("", NAMES_TREE)]
        return shared + [claim for claim in in_checkouts if claim.namespace == namespace]

    def word(self, holders: Collection[str], after_seq: int) -> OwnersWord:
        """Return the claims, and the messages to ``holders`` that have come since the event ``after_seq``."""

        async def read() -> OwnersWord:
            is_current = await self._is_in_contact()
            # Nothing is awaited from here on, so the messages explain each claim that is gone.
            claims, state = self.claims(), self._services.hub.state
            mail = [one for holder in holders for one in state.mail.box(holder) if one.seq > after_seq]
            messages = [one.sent for one in mail if one.sent.sender == HUB_AGENT]
            owner = self._services.team.resolve(self._namespace).remote_owner
            owners_seq = self._services.leases.of(owner).seq if owner else state.seq
            return OwnersWord(claims, is_current, messages, state.seq, owners_seq)

        return self._loop.wait(read())

    async def _is_in_contact(self) -> bool:
        """Return true if the owner answers, once all that it has sent is handled."""
        services, feeds = self._services, self._services.peer_feeds
        await feeds.wait_for_feeds(self._namespace)
        ownership = services.team.resolve(self._namespace)
        if ownership.refusal or services.hub.behind:
            return False
        if not (owner := ownership.remote_owner):
            return True
        give_up_at = time.monotonic() + OWNER_VERDICT_DEADLINE_SECONDS
        while await feeds.is_following(owner) and time.monotonic() < give_up_at:
            if feeds.has_handled(owner, services.leases.of(owner).seq):
                return True
            await asyncio.sleep(_POLL_S)
        return False

    def catch_up(self) -> None:
        """Wait until this hub has heard what the owner has done up to now."""
        self._loop.wait(owner_sync.wait_for_claims(self._services, self._namespace))

    def take(self, step: TakeFiles, holder: str) -> str:
        place = step.place
        command = TakeClaim(
            agent=holder,
            principal=of_user(os.geteuid()),
            namespace=self._namespace,
            task_id=step.task_id,
            paths=step.paths,
            add=True,
            until_merged=True,
            ttl_s=_TTL_S,
            origin=place.worktree,
            note=f"lockable, changed on {repo_paths.show(place.branch or 'HEAD')}",
        )
        if step.lines:
            command = made_from(command, TakeOver, lines=step.lines)
        return self._loop.wait(claim_work.take(self._services, command))

    def free(self, step: FreeFiles) -> str:
        send = claim_work.end_as_merged if step.is_merged else claim_work.give_up
        return self._loop.wait(send(self._services, step.claim, step.paths))

    def drop(self, step: DropFiles) -> str:
        return self._loop.wait(claim_work.drop_earlier(self._services, step.claim, step.part_epoch, step.paths))

    def report(self, step: ReportFiles) -> str:
        return self._loop.wait(claim_work.send_report(self._services, step.claim, step.report))

    def merged_versions(self, base: str, paths: Collection[str]) -> TeamVersions | None:
        """Return the last merged version of those ``paths`` of which the owner knows one, or None without an answer."""
        question = TeamVersionsBody(namespace=self._namespace, base=base, paths=tuple(paths))
        return self._loop.wait(exchange(self._services, question))

    def away(self, holders: Collection[str]) -> list[str]:
        """Return those ``holders`` whose machines are not connected to the owner."""
        answer = self.merged_versions("", ()) if holders else None
        return [holder for holder in holders if answer and machine_of(holder) in answer.away]

    def record(self, base: str, versions: Collection[MergedVersion]) -> bool:
        """Tell the owner of merged versions. Return false if it does not answer."""
        report = TeamVersionsBody(namespace=self._namespace, base=base, merged=tuple(versions))
        return self._loop.wait(exchange(self._services, report)) is not None
