"""Keep two agents in one checkout from claiming the same path, when a team stores their claims apart.

A hub compares a new claim only with the claims in the same "tree": either one checkout, or the whole project. In a
team, Ana's edit of a.py may have a claim in her checkout (a "hold"), while Ben asks for a.py in the whole project,
perhaps at another hub. That grant would not see Ana's claim. The functions here make the missing checks.

A "probe" checks a claim for conflicts without granting it. ``typed_in`` is the id of the worktree in which the claim
command was run.

Spec: INV-ME-2
"""

from msgspec.structs import replace

from synapse_git.base.repo_paths import ROOT
from synapse_hub.core.claim import Claim
from synapse_hub.core.claim_changes import decide_handoff
from synapse_hub.core.commands import HandOff, ProbeClaim, TakeClaim
from synapse_hub.core.events import made_from
from synapse_hub.core.grant_claim import decide_probe
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.state import State, with_claims
from synapse_hub.service.services import Services
from synapse_hub.service.team.claim_records import narrowed, paths_of
from synapse_hub.writer import Answered


def probe_for(services: Services, command: TakeClaim, typed_in: str) -> ProbeClaim | None:
    """Return a probe that checks a team's claim against the holds in its checkout, or None if not needed."""
    # A request without `paths` only renews a claim.
    if command.paths is None or not services.claims.is_in_team(command.namespace):
        return None
    worktree = command.worktree or typed_in
    # If this hub grants the claim in the checkout's own tree, the grant already sees the holds.
    is_granted_in_checkout = bool(command.worktree) and services.team.resolve(command.namespace).kind == "local"
    # The id of a checkout begins with "wt:". Any other tree has no holds.
    if is_granted_in_checkout or not worktree.startswith("wt:"):
        return None
    return made_from(command, ProbeClaim, worktree=worktree)


def refusal_by_team_claims(services: Services, command: TakeClaim) -> Refusal | None:
    """Return a refusal if a local claim conflicts with a team's claim that was taken in the same checkout.

    A local claim is one that stays on this machine, such as the claim of `synapse-git land`.
    """
    claims, entry = services.claims, services.hub.state.worktrees.get(command.worktree or "")
    # A request in the checkout's own namespace is not a local claim.
    if entry is None or command.paths is None or command.namespace == entry.namespace:
        return None
    held = claims.in_worktree(entry.worktree)
    if not any(claims.is_in_team(claim.namespace) for claim in held):
        return None
    outcome = decide_probe(with_claims(State(), held), command, services.hub.now())
    return outcome if isinstance(outcome, Refusal) else None


def refusal_by_other_tree(services: Services, command: TakeClaim, typed_in: str) -> Refusal | None:
    """Return a refusal if a team's claim conflicts with an older one from its checkout, in another tree.

    The team's `exclusion` setting chooses the tree for new claims. Claims from before a change of that setting are
    still in the other tree, where the grant does not see them.
    """
    worktree = command.worktree or typed_in
    if command.paths is None or command.worktree is None or not worktree.startswith("wt:"):
        return None
    granted, overlooked = services.claims.state().claims, []
    # `in_worktree` returns a project-wide claim cut down to the part that was taken in this checkout. Look up the whole
    # claim to learn its real tree.
    for part in services.claims.in_worktree(worktree):
        claim = granted.get(part.key, part)
        # The probe from `probe_for` already checks the claims that this hub has granted in the checkout's own tree.
        is_probed = claim.worktree == worktree and claim.key in services.hub.state.claims
        if claim.namespace == command.namespace and claim.worktree != command.worktree and not is_probed:
            overlooked.append(part)
    outcome = decide_probe(with_claims(State(), overlooked), replace(command, worktree=worktree), services.hub.now())
    return outcome if isinstance(outcome, Refusal) else None


def refusal_of_handoff(services: Services, command: HandOff) -> Refusal | None:
    """Refuse a handoff after which two agents would hold one path in a checkout."""
    for worktree in services.claims.worktrees():
        held = services.claims.in_worktree(worktree)
        # Claims in different namespaces may be granted by different hubs, so compare them here.
        if len({claim.namespace for claim in held}) > 1:
            outcome = decide_handoff(with_claims(State(), held), command, services.hub.now())
            if isinstance(outcome, Refusal) and outcome.reason == "SCOPE_CONFLICT":
                return outcome
    return None


async def confirm(services: Services, probe: ProbeClaim, before: Claim | None) -> Answered | None:
    """Record the checkout of a claim that was just granted, and probe that checkout again.

    An edit there may have claimed one of the paths meanwhile. In that case, release the newly granted paths and return
    the refusal. Otherwise return None. ``before`` is the task's claim before the grant, if it had one.
    """
    claims, key, worktree = services.claims, (probe.namespace, probe.task_id), probe.worktree or ""
    paths = set(probe.paths or (ROOT,))
    await claims.note_taken(key, worktree, paths)
    answered = await services.transact(probe)
    if not isinstance(answered.outcome, Refusal):
        return None
    granted = claims.state().claims.get(key)
    if granted and (added := narrowed(granted, paths - paths_of(before) if before else paths)):
        await claims.end(replace(added, worktree=worktree))
    return answered
