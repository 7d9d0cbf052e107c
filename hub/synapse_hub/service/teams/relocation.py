"""Move a checkout's claims along when it changes project.

A claim on one worktree excludes others whatever its namespace. Shared claims, names and locks exclude only within
their namespace. So those either move, or end with a notice to their holder. Spec: INV-MH-2
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from typing import Any

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import DEFAULT_WORKTREE, HUB_AGENT, LANDING_QUEUE, NAMES_TREE
from synapse_git.base.errors import CheckoutError
from synapse_git.base.repo_paths import from_wire
from synapse_git.repo import checkout
from synapse_hub.core.automatic_claims import local_namespace
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import RegisterWorktree, SendMessage
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.service.services import Services
from synapse_hub.service.teams import namespace_change
from synapse_hub.threads import in_own_thread


async def relocate(services: Services, entry: RegisterWorktree) -> dict[str, Any]:
    """Move the claims of a checkout to the project that it is about to be registered in.

    Returns `{moved, stayed, ended, why}`: three lists of tasks, and why the first that did not move could not.
    """
    report: dict[str, Any] = {"moved": [], "stayed": [], "ended": [], "why": ""}
    if not entry.namespace:
        return report
    known = services.hub.state.worktrees.get(entry.worktree)
    changes_project = known is not None and known.namespace != entry.namespace  # it must wait out a `team leave`
    if not (changes_project or _project_wide(services, entry) or _in_worktree(services, entry)):
        return report
    async with services.claims.moving:
        # These go first, since a claim on one worktree still excludes if it finds its paths taken.
        claims = await _left_behind(services, entry)
        for claim in (*claims, *_in_worktree(services, entry)):
            await _move_claim(services, claim, entry, report)
    return report


async def _move_claim(services: Services, claim: Claim, entry: RegisterWorktree, report: dict[str, Any]) -> None:
    """Move one claim, and add the outcome to ``report``."""
    namespace = entry.namespace
    if namespace_change.stays_on_machine(services, claim, namespace):
        if claim.kind is ClaimKind.AUTOMATIC and claim.namespace != local_namespace(namespace):
            await namespace_change.move(services, claim, local_namespace(namespace), local_tree(services, claim))
        return
    refusal = await namespace_change.move(services, claim, namespace, _new_tree(services, claim, namespace))
    if refusal is None:
        report["moved"].append(claim.task_id)
        if claim.namespace != namespace and services.claims.is_in_team(claim.namespace):
            await _tell_of_leaving(services, claim)
        return
    report["why"] = report["why"] or f"{claim.task_id} of {claim.owner}: {refusal.detail}. {refusal.fix}"
    # Where nobody grants, as after a typo in the setting, no second holder can appear.
    if claim.worktree == entry.worktree or services.team.resolve(namespace).refusal:
        report["stayed"].append(claim.task_id)
    else:
        services.waiters.interrupt(claim.namespace)
        reason = f"it could not move to {namespace}: {refusal.detail}"
        report["ended"] += await namespace_change.take_away(services, [claim], reason)


async def _tell_of_leaving(services: Services, claim: Claim) -> None:
    if claim.kind is ClaimKind.EXPLICIT:
        text = (
            f"the repository of task {claim.task_id} no longer belongs to {claim.namespace}, "
            "so that team does not see your claim any more. See: synapse-git team status"
        )
        await services.transact(SendMessage(agent=HUB_AGENT, to=claim.owner, body=text))


def _new_tree(services: Services, claim: Claim, namespace: str) -> str:
    if claim.worktree != NAMES_TREE and services.team.exclusion(namespace) == "repository":
        return DEFAULT_WORKTREE
    return local_tree(services, claim)


def local_tree(services: Services, claim: Claim) -> str:
    """The tree that the claim would have without a team."""
    worktrees = services.claims.taken_in(claim)
    return worktrees[0] if len(worktrees) == 1 else claim.worktree


def _is_in_place(services: Services, claim: Claim, namespace: str) -> bool:
    """Has the present owner of ``namespace`` granted it? A setting can name a team before the machine joins that."""
    if claim.key in services.hub.state.claims and services.team.resolve(namespace).kind == "remote":
        return False
    return claim.namespace == namespace


def _in_worktree(services: Services, entry: RegisterWorktree) -> list[Claim]:
    """The claims on this one worktree that are not yet where they belong."""
    found = []
    for claim in services.claims.state().live_in(("", entry.worktree), services.hub.now()):
        if claim.revoked:
            continue
        is_granted_here = claim.key in services.hub.state.claims
        changes_tree = is_granted_here and claim.worktree != _new_tree(services, claim, entry.namespace)
        if changes_tree or not _is_in_place(services, claim, entry.namespace):
            found.append(claim)
    return sorted(found, key=lambda claim: claim.key)


def _project_wide(services: Services, entry: RegisterWorktree) -> list[tuple[Claim, list[WorktreeRegistered]]]:
    """The repository's shared claims, names and locks outside its project, each with the checkouts that it is for."""
    known = services.hub.state.worktrees.get(entry.worktree)
    repositories = {entry.repository, known.repository if known else ""} - {""}  # it may have been moved
    found = []
    for claim in services.claims.project_wide():
        is_landing_queue = (claim.worktree, claim.paths) == (NAMES_TREE, (LANDING_QUEUE,))
        if is_landing_queue or _is_in_place(services, claim, entry.namespace):
            continue
        homes = homes_of(services, claim)
        if any(home is known or home.repository in repositories for home in homes):
            found.append((claim, homes))
    return found


def homes_of(services: Services, claim: Claim) -> list[WorktreeRegistered]:
    """List the checkouts in which the claim was taken. If that is unknown, list all of its project."""
    registered = services.hub.state.worktrees
    origins = {claim.origin, claim.worktree, *services.claims.taken_in(claim)}
    if homes := [registered[origin] for origin in origins if origin in registered]:
        return homes
    return [home for home in registered.values() if home.namespace == claim.namespace]


async def _left_behind(services: Services, entry: RegisterWorktree) -> list[Claim]:
    """Those of `_project_wide` whose checkouts have all changed project. Another clone may have stayed."""
    candidates = _project_wide(services, entry)
    others = {home.worktree: home for _, homes in candidates for home in homes if home.worktree != entry.worktree}
    elsewhere = await in_own_thread(_outside, entry.namespace, others.values())
    return [claim for claim, homes in candidates if elsewhere.isdisjoint(home.worktree for home in homes)]


def _outside(namespace: str, homes: Iterable[WorktreeRegistered]) -> set[str]:
    """The ids of those checkouts that exist and, by their present settings, belong to another project."""
    found = set()
    for home in homes:
        try:
            there = checkout.find(from_wire(home.root), os.environ)
            if there.tree() == home.worktree and there.namespace() != namespace:
                found.add(home.worktree)
        except CheckoutError:  # it was deleted
            continue
    return found
