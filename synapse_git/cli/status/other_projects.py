"""Keep what was written in other projects out of an agent's `status`. The agent would send it to its model's provider.

The agent still sees who holds which paths there. The user sees everything.
"""

import os

from msgspec.structs import replace

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.cli.status.overview import Overview, StatusScope
from synapse_git.client.claim_document import Claim
from synapse_git.protocol.machines import RemoteMachine
from synapse_git.protocol.overview import OverviewRow
from synapse_git.repo.checkout import Checkout


def without_texts(overview: Overview, here: Checkout | None) -> Overview:
    """Remove the notes and checkpoints of other projects' claims, and the prompts and answers of their agents.

    ``here`` is the checkout in which the agent runs the command.
    """
    scope = overview.scope

    def is_own(repository: str) -> bool:
        shows_only_this_repository = bool(scope.here)
        if shows_only_this_repository:
            return True
        return here is not None and os.path.realpath(repository) == os.path.realpath(here.outer.common_dir)

    def cleaned(claims: list[Claim]) -> list[Claim]:
        return [claim if may_read(claim, scope) else claim_without_texts(claim) for claim in claims]

    hosts = overview.hosts
    if hosts:
        hosts = [host | {"claims": cleaned(host["claims"])} for host in hosts]
    return overview._replace(
        rows=[row if is_own(row.repository) else _row_without_texts(row) for row in overview.rows],
        items=[item if is_own(item.repository) else replace(item, detail="") for item in overview.items],
        claims=cleaned(overview.claims),
        colleagues_claims=cleaned(overview.colleagues_claims),
        hosts=hosts,
        machines=[_machine_without_prompts(machine, scope) for machine in overview.machines],
    )


def may_read(claim: Claim, scope: StatusScope) -> bool:
    """Return true if an agent that works in ``scope`` may read what was written about ``claim``."""
    is_in_same_project = claim["namespace"] == scope.namespace
    # A claim on all worktrees or on a name has an `origin`: the id of the worktree in which it was taken.
    taken_in = claim.get("origin", claim["worktree"])
    if is_in_same_project or taken_in in scope.worktree_ids:
        return True
    # The commands `with` and `land` write their claims' notes themselves, and name only a program or a branch.
    return ClaimKind.of(claim["task_id"]) in (ClaimKind.COMMAND, ClaimKind.LANDING)


def claim_without_texts(claim: Claim) -> Claim:
    return {**claim, "note": "", "checkpoint": None}


def _row_without_texts(row: OverviewRow) -> OverviewRow:
    return replace(row, agents=[replace(agent, prompt="", task="", error="", answer="") for agent in row.agents])


def _machine_without_prompts(machine: RemoteMachine, scope: StatusScope) -> RemoteMachine:
    if machine.namespace == scope.namespace:
        return machine
    branches = []
    for branch in machine.branches:
        branches.append(replace(branch, agents=[replace(agent, task="") for agent in branch.agents]))
    return replace(machine, branches=branches)
