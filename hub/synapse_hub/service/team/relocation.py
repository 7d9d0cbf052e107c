"""Move a checkout's claims when the checkout changes project (namespace), as after joining a team.

A claim on one worktree keeps others out whatever its namespace is. A project-wide claim (a shared claim, a name or a
lock) does so only within its namespace, and would protect nothing if it were left behind. So such a claim either moves,
or ends with a notice to its holder.

A "tree" is where a claim counts: in one worktree, in a whole project, or among a project's named locks.

Spec: INV-MH-2
"""

import os
from collections.abc import Iterable
from contextlib import suppress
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
from synapse_hub.service.team import kept_checkpoints, namespace_change
from synapse_hub.threads import in_own_thread


async def relocate(services: Services, entry: RegisterWorktree) -> dict[str, Any]:
    """Move the claims of a checkout to the project that it is about to be registered in.

    Returns `{moved, stayed, ended, why}`. The first three are lists of tasks. `why` explains the first failure to move.

    Raises: Rejected, as `move_checkpoints` does. The checkout must then be registered again later.
    """
    report: dict[str, Any] = {"moved": [], "stayed": [], "ended": [], "why": ""}
    if not entry.namespace:
        return report
    registered = services.hub.state.worktrees.get(entry.worktree)
    # If the project changes, take the lock below even when there is nothing to move. A `team leave` may be holding it,
    # and the registration must wait for that to finish.
    changes_project = registered is not None and registered.namespace != entry.namespace
    if not (changes_project or _misplaced_project_wide(services, entry) or _misplaced_in_worktree(services, entry)):
        return report
    async with services.claims.moving:
        # Move the project-wide claims first. If a claim on one worktree then finds its paths taken, it can stay, and
        # still keeps others out.
        claims = await _left_behind(services, entry)
        for claim in (*claims, *_misplaced_in_worktree(services, entry)):
            await _move_claim(services, claim, entry, report)
        if registered and changes_project:
            await move_checkpoints(services, registered.namespace, entry.namespace)
    return report


async def move_checkpoints(services: Services, source: str, *known_targets: str) -> None:
    """Move the checkpoints of ended claims from the project ``source`` to the projects that its checkouts are in now.

    They stay while ``source`` is a team of this machine, or still has a checkout.

    Raises: Rejected, if there is a checkpoint for a team whose owner cannot be reached.
    """
    homes = [home for home in services.hub.state.worktrees.values() if home.namespace == source]
    targets = {*known_targets, *await in_own_thread(projects_of, homes)}
    if targets and source not in targets and not services.claims.is_in_team(source):
        await kept_checkpoints.move(services, source, targets)


async def _move_claim(services: Services, claim: Claim, entry: RegisterWorktree, report: dict[str, Any]) -> None:
    """Move one claim, and add the outcome to ``report``."""
    namespace = entry.namespace
    # The claims of `land`, and the claims of edits that stay on this machine, do not move into a team. The latter move
    # to the team's `local_namespace` instead.
    if namespace_change.stays_on_machine(services, claim, namespace):
        if claim.kind is ClaimKind.AUTOMATIC and claim.namespace != local_namespace(namespace):
            await namespace_change.move(services, claim, local_namespace(namespace), local_tree(services, claim))
        return
    # Changes from before the join claim no lockable file in the team.
    if claim.is_lockable and services.claims.is_in_team(namespace) and not services.claims.is_in_team(claim.namespace):
        await services.claims.end(claim)
        return
    refusal = await namespace_change.move(services, claim, namespace, _new_tree(services, claim, namespace))
    if refusal is None:
        report["moved"].append(claim.task_id)
        if claim.namespace != namespace and services.claims.is_in_team(claim.namespace):
            await _tell_of_leaving(services, claim)
        return
    why = f"{claim.task_id} of {claim.holder}: {refusal.detail}"
    # The usual advice for a conflict is to repeat `claim`, but the reader has typed another command.
    if refusal.reason == "SCOPE_CONFLICT":
        why += ". Claim it again once the other holder has released it"
    else:
        why += f". {refusal.fix}"
    report["why"] = report["why"] or why
    # A claim on this worktree still protects its paths, so it can stay. Any claim can stay if no hub grants claims in
    # the new namespace, as after a typo in the setting, since no second holder can appear there.
    if claim.worktree == entry.worktree or services.team.resolve(namespace).refusal:
        report["stayed"].append(claim.task_id)
    else:
        services.waiters.interrupt(claim.namespace)
        reason = f"it could not move to {namespace}: {refusal.detail}"
        report["ended"] += await namespace_change.take_away(services, [claim], reason)


async def _tell_of_leaving(services: Services, claim: Claim) -> None:
    if claim.kind.is_lasting:
        text = (
            f"the repository of task {claim.task_id} no longer belongs to {claim.namespace}, "
            "so that team does not see your claim any more. See: synapse-git team status"
        )
        await services.transact(SendMessage(agent=HUB_AGENT, to=claim.holder, body=text))


def _new_tree(services: Services, claim: Claim, namespace: str) -> str:
    """Return the tree for ``claim`` in ``namespace``: the whole project, if that is a team whose claims count there."""
    if claim.worktree != NAMES_TREE and services.team.exclusion(namespace) == "repository":
        return DEFAULT_WORKTREE
    return local_tree(services, claim)


def local_tree(services: Services, claim: Claim) -> str:
    """Return the tree that the claim would have without a team."""
    worktrees = services.claims.taken_in(claim)
    return worktrees[0] if len(worktrees) == 1 else claim.worktree


def _is_in_place(services: Services, claim: Claim, namespace: str) -> bool:
    """Return true if the claim is in ``namespace``, and at the hub that now grants that namespace's claims."""
    # A checkout's setting can name a team before the machine joins it. The claims that this hub granted then have the
    # right namespace, but must still move to the hub that owns the team.
    if claim.key in services.hub.state.claims and services.team.resolve(namespace).kind == "remote":
        return False
    return claim.namespace == namespace


def _misplaced_in_worktree(services: Services, entry: RegisterWorktree) -> list[Claim]:
    """List the claims on this one worktree that must move to another tree, namespace or hub."""
    misplaced = []
    for claim in services.claims.state().live_in(("", entry.worktree), services.hub.now()):
        # A revoked claim has already been taken away from its holder.
        if claim.revoked:
            continue
        is_granted_here = claim.key in services.hub.state.claims
        changes_tree = is_granted_here and claim.worktree != _new_tree(services, claim, entry.namespace)
        if changes_tree or not _is_in_place(services, claim, entry.namespace):
            misplaced.append(claim)
    return sorted(misplaced, key=lambda claim: claim.key)


def _misplaced_project_wide(
    services: Services, entry: RegisterWorktree
) -> list[tuple[Claim, list[WorktreeRegistered]]]:
    """List the repository's project-wide claims that are not in its project yet, each with its `homes_of`."""
    registered = services.hub.state.worktrees.get(entry.worktree)
    # Include the path that was registered before, since the repository may have been moved.
    repositories = {entry.repository, registered.repository if registered else ""} - {""}
    misplaced = []
    for claim in services.claims.project_wide():
        # The lock that makes landings run one after another stays on this machine.
        is_landing_queue = (claim.worktree, claim.paths) == (NAMES_TREE, (LANDING_QUEUE,))
        if is_landing_queue or _is_in_place(services, claim, entry.namespace):
            continue
        homes = homes_of(services, claim)
        if any(home is registered or home.repository in repositories for home in homes):
            misplaced.append((claim, homes))
    return misplaced


def homes_of(services: Services, claim: Claim) -> list[WorktreeRegistered]:
    """List the checkouts in which the claim was taken. If they are unknown, list all checkouts of its project."""
    registered = services.hub.state.worktrees
    origins = {claim.origin, claim.worktree, *services.claims.taken_in(claim)}
    if homes := [registered[origin] for origin in origins if origin in registered]:
        return homes
    return [home for home in registered.values() if home.namespace == claim.namespace]


async def _left_behind(services: Services, entry: RegisterWorktree) -> list[Claim]:
    """List the project-wide claims whose checkouts have all changed to the new project.

    A claim stays if it also belongs to another clone that has not changed.
    """
    candidates = _misplaced_project_wide(services, entry)
    others = {home.worktree: home for _, homes in candidates for home in homes if home.worktree != entry.worktree}
    elsewhere = await in_own_thread(_in_other_projects, entry.namespace, others.values())
    return [claim for claim, homes in candidates if elsewhere.isdisjoint(home.worktree for home in homes)]


def _in_other_projects(namespace: str, homes: Iterable[WorktreeRegistered]) -> set[str]:
    """Return the ids of the checkouts that still exist, and now belong to a project other than ``namespace``."""
    worktree_ids = set()
    for home in homes:
        with suppress(CheckoutError):  # the checkout was deleted
            on_disk = checkout.find(from_wire(home.root), os.environ)
            if on_disk.tree() == home.worktree and on_disk.namespace() != namespace:
                worktree_ids.add(home.worktree)
    return worktree_ids


def projects_of(homes: list[WorktreeRegistered]) -> set[str]:
    """Return the namespaces that these checkouts now belong to."""
    namespaces = set()
    for home in homes:
        with suppress(CheckoutError):  # the checkout was deleted
            namespaces.add(checkout.find(from_wire(home.root), os.environ).namespace(create=True))
    return namespaces
