"""Tell which of two claims had a path first: a shared claim, or an explicit claim in a checkout. Pure.

Each path counts by itself, from the grant that added it. Renewals and handoffs do not change that.
Paths are compared folded, as in the shared tree. Spec: INV-ME-3
"""

from __future__ import annotations

import math
from collections.abc import Iterable

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import DEFAULT_WORKTREE, NAMES_TREE
from synapse_git.base.repo_paths import WirePath, common, covers, from_wire, to_wire, upwards
from synapse_hub.core.claim import Claim, comparable, tree_key
from synapse_hub.core.state import State

Epochs = dict[str, int]
"""By folded path, the epoch since which a claim has held it."""


def folded(paths: Iterable[str]) -> list[str]:
    """Spell ``paths`` as the shared tree does."""
    return comparable(DEFAULT_WORKTREE, list(paths))


def is_checkout(worktree: str) -> bool:
    """Is this tree a checkout, and not a namespace's shared tree or its names?"""
    return worktree not in (DEFAULT_WORKTREE, NAMES_TREE)


def is_plain(claim: Claim) -> bool:
    """Is it an explicit claim in a checkout?"""
    return claim.kind is ClaimKind.EXPLICIT and is_checkout(claim.worktree)


def epochs_of(claim: Claim) -> Epochs:
    """Tell since when the claim has held each of its paths."""
    earlier = {from_wire(path): epoch for path, epoch in claim.since}
    return dict.fromkeys(folded(claim.scope()), claim.epoch) | earlier


def held_since(epochs: Epochs, path: str) -> float:
    """Return the epoch since which all of ``path`` has been held; infinity if it is not."""
    return min((epochs[above] for above in upwards(path) if above in epochs), default=math.inf)


def epochs_of_agent(state: State, agent: str, namespace: str, worktree: str, now: float) -> Epochs:
    """Tell since when any explicit claim of ``agent`` in ``worktree`` has held each path.

    An agent that had a file before a shared claim may go on with it, also in another task such as a `run`.
    The result is empty where the order does not matter: in a team, and without shared claims.
    """
    epochs: Epochs = {}
    if counts_in(state, namespace) and tree_key(namespace, DEFAULT_WORKTREE) in state.trees:
        for claim in state.owned(agent, now):
            if is_plain(claim) and (claim.namespace, claim.worktree) == (namespace, worktree):
                epochs = earliest(epochs, epochs_of(claim))
    return epochs


def earliest(first: Epochs, second: Epochs) -> Epochs:
    """Merge the two, and keep the earlier epoch of a path that both have."""
    return first | {path: min(epoch, first.get(path, epoch)) for path, epoch in second.items()}


def carried_over(epochs: Epochs, claim: Claim) -> tuple[tuple[WirePath, int], ...]:
    """Make `Claim.since` for ``claim``, from the ``epochs`` of what its task has held before."""
    if claim.kind is not ClaimKind.EXPLICIT or not epochs:
        return ()
    kept = {path: int(held_since(epochs, path)) for path in common(epochs, folded(claim.scope()))}
    # A path needs no entry if a directory above it is as old. Otherwise the entries would pile up.
    needed = [path for path in kept if not path or kept[path] < held_since(kept, path.rpartition("/")[0])]
    return tuple((to_wire(path), kept[path]) for path in needed)


def was_first(plain: Epochs, shared: Epochs, path: str) -> bool:
    """Did the plain claim have all that the shared claim has of the folded ``path``, and have it earlier?"""
    contested = [inner for inner in shared if covers(path, inner)]
    if held_since(shared, path) < math.inf:
        contested.append(path)
    return all(held_since(plain, inner) < held_since(shared, inner) for inner in contested)


def counts_in(state: State, namespace: str) -> bool:
    """Does being first count in ``namespace``? In a team, a shared claim stops every commit of its paths."""
    return namespace not in state.team.governed


def stops_commit(state: State, shared: Claim, plain: Claim) -> bool:
    """Would ``shared`` stop a commit of any path of ``plain``, if their holders were strangers?"""
    contested = common(folded(plain.scope()), shared.scope())
    if not counts_in(state, shared.namespace):
        return bool(contested)
    ours, theirs = epochs_of(plain), epochs_of(shared)
    return not all(was_first(ours, theirs, path) for path in contested)
