"""Release the names of commands that were killed together with their `synapse-git with`."""

from __future__ import annotations

from synapse_git.base import processes
from synapse_git.base.constants import COMMAND, NAMES_TREE
from synapse_hub.core.claim import peer_of
from synapse_hub.core.commands import YieldClaims
from synapse_hub.writer import Hub


def release_names(hub: Hub) -> None:
    state, now = hub.state, hub.now()
    held = [claim for tree in state.trees if tree[1] == NAMES_TREE for claim in state.live_in(tree, now)]
    for claim in (claim for claim in held if claim.task_id.startswith(COMMAND)):
        pid, _, start = claim.task_id.removeprefix(COMMAND).partition(":")
        is_local = pid.isdigit() and not peer_of(claim.principal)
        if is_local and not processes.is_running(int(pid), start):
            hub.transact(YieldClaims(tasks=(claim.key,)))
