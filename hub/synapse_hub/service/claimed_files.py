"""Handle edits of claimed files: the holder's extend its lease, and anybody else's are recorded."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import partial

from synapse_git.agents import agent_names
from synapse_git.base.bounded import trim
from synapse_hub.core.claim import Claim, tree_key
from synapse_hub.core.commands import ExtendLeases
from synapse_hub.core.foreign_edits import EditFinding, JudgedCheckout, SeenChange, claims_at, evidence, find
from synapse_hub.service.services import Services

_MAX_AHEAD_OF_FEED = 1000


async def judge(
    services: Services, namespace: str, worktree: str, changes: Sequence[SeenChange], *, settled: bool = True
) -> list[EditFinding]:
    """Record and return the ``changes`` that violate a claim. ``settled``: see `JudgedCheckout`."""
    state, now, moment = services.hub.state, services.hub.now(), time.time()
    tree = tree_key(namespace, worktree)
    activity = services.checkouts.activity(tree)
    holders = (claim.owner for claim in services.claims.in_worktree(worktree))
    present = frozenset({*holders, *activity.present(moment)})
    place = JudgedCheckout(
        namespace,
        worktree,
        present,
        activity,
        settled,
        clock_ahead=moment - now,
        person=agent_names.person(),
        edits_unannounced=partial(_edits_unannounced, services),
    )
    findings = list(find(place, changes, claims_at(state, namespace, worktree, now)))
    own = {one.claim.key: one.claim for one in findings if isinstance(one.claim, Claim) and not one.foreign}
    if tasks := tuple(key for key, claim in own.items() if claim.wants_extension(now)):
        services.hub.submit(ExtendLeases(tasks=tasks))
    granting = services.team.resolve(namespace)
    if granting.kind == "remote":
        cache = services.leases.of(granting.owner)
        for finding in find(place, changes, partial(cache.covering, namespace, worktree, now=now)):
            findings.append(finding)
            if not finding.foreign and finding.claim.wants_extension(now):
                services.forwarder.keep_alive(finding.claim.owner)
        for seen in changes:
            if settled and not cache.of_others(namespace, worktree, seen.path, now):
                services.checkouts.ahead_of_feed[namespace, worktree, seen.path] = seen
        trim(services.checkouts.ahead_of_feed, _MAX_AHEAD_OF_FEED)
    foreign = [one for one in findings if one.foreign]
    paths = {one.seen.path for one in foreign if not one.may_be_own}
    for one in changes:
        activity.changed(one.path, foreign=one.path in paths)
    for record in evidence(place, foreign):
        await services.transact(record)
        services.reports.send_soon()
    return foreign


async def judge_late_claims(services: Services) -> None:
    """Judge edits again whose files a colleague had claimed before the feed said so."""
    edits, now = services.checkouts.ahead_of_feed, services.hub.now()
    claimed: dict[tuple[str, str], list[SeenChange]] = {}
    for key, seen in list(edits.items()):
        namespace, worktree, path = key
        granting = services.team.resolve(namespace)
        if granting.kind == "remote":
            cache = services.leases.of(granting.owner)
            if cache.of_others(namespace, worktree, path, now):
                claimed.setdefault((namespace, worktree), []).append(seen)
            elif not cache.is_complete_until(seen.at):
                continue
        del edits[key]
    for (namespace, worktree), changes in claimed.items():
        await judge(services, namespace, worktree, changes)


def _edits_unannounced(services: Services, holder: str) -> bool:
    """Does ``holder`` work on this machine, without hooks?"""
    if services.consent is None or services.consent.has_hooks(holder):
        return False
    return bool(services.claims.owned(holder)) and services.team.names.host(holder) == services.team.id
