"""React to changes on disk in files that somebody has claimed.

An edit by the claim's holder extends the claim's lease. An edit by anybody else is "foreign", and is recorded.

In a team, another hub (the owner) may grant the claims. It reports them through a stream, the "feed".
"""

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


async def judge(services: Services, namespace: str, worktree: str, changes: Sequence[SeenChange]) -> list[EditFinding]:
    """Record and return the ``changes`` that violate a claim.

    Call this only once agents' hooks have had time to report which of the changes they made.
    """
    state, now, wall_now = services.hub.state, services.hub.now(), time.time()
    tree = tree_key(namespace, worktree)
    activity = services.checkouts.activity(tree)
    holders = (claim.holder for claim in services.claims.in_worktree(worktree) if not claim.is_lockable)
    present = frozenset({*holders, *activity.present(wall_now)})
    checkout = JudgedCheckout(
        namespace,
        worktree,
        present,
        activity,
        clock_ahead=wall_now - now,
        person=agent_names.person(),
        edits_unannounced=partial(_edits_unannounced, services),
    )
    findings = list(find(checkout, changes, claims_at(state, namespace, worktree, now)))
    edited_by_holder = {
        found.claim.key: found.claim for found in findings if isinstance(found.claim, Claim) and not found.foreign
    }
    if tasks := tuple(key for key, claim in edited_by_holder.items() if claim.wants_extension(now)):
        services.hub.submit(ExtendLeases(tasks=tasks))
    ownership = services.team.resolve(namespace)
    # Another hub grants this project's claims. Check the changes against this hub's cached copies of those claims too.
    if ownership.kind == "remote":
        cache = services.leases.of(ownership.owner)
        for finding in find(checkout, changes, partial(cache.covering, namespace, worktree, now=now)):
            findings.append(finding)
            if not finding.foreign and finding.claim.wants_extension(now):
                # The lease is at the owner, so extend it with a heartbeat.
                services.forwarder.keep_alive(finding.claim.holder)
        # Another machine may have claimed a file so recently that the feed has not reported it yet. Remember the change
        # for `judge_late_claims`.
        for seen in changes:
            if not cache.of_others(namespace, worktree, seen.path, now):
                services.checkouts.ahead_of_feed[namespace, worktree, seen.path] = seen
        trim(services.checkouts.ahead_of_feed, _MAX_AHEAD_OF_FEED)
    foreign = [finding for finding in findings if finding.foreign]
    # ``may_be_own`` means that the holder has no hooks that announce its edits, so it may be the author.
    violated_paths = {finding.seen.path for finding in foreign if not finding.may_be_own}
    for change in changes:
        activity.changed(change.path, foreign=change.path in violated_paths)
    for record in evidence(checkout, foreign):
        await services.transact(record)
        # If another hub owns the project, recording the edit may also have queued a report for that hub.
        services.reports.send_soon()
    return foreign


async def judge_late_claims(services: Services) -> None:
    """Check recent edits again, against the claims of other machines that the feed has reported since."""
    edits, now = services.checkouts.ahead_of_feed, services.hub.now()
    claimed: dict[tuple[str, str], list[SeenChange]] = {}
    for key, seen in list(edits.items()):
        namespace, worktree, path = key
        ownership = services.team.resolve(namespace)
        if ownership.kind == "remote":
            cache = services.leases.of(ownership.owner)
            if cache.of_others(namespace, worktree, path, now):
                claimed.setdefault((namespace, worktree), []).append(seen)
            elif not cache.is_complete_until(seen.at):
                continue  # the feed has not caught up with this edit yet
        del edits[key]
    for (namespace, worktree), changes in claimed.items():
        await judge(services, namespace, worktree, changes)


def _edits_unannounced(services: Services, holder: str) -> bool:
    """Return true if ``holder`` works on this machine, and has no hooks that announce its edits."""
    if services.consent is None or services.consent.has_hooks(holder):
        return False
    return bool(services.claims.owned(holder)) and services.team.names.host(holder) == services.team.id
