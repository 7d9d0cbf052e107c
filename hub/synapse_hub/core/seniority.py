"""Work out which of two claims held a path first: a shared claim, or an explicit claim in one checkout.

A shared claim applies to all checkouts of a project. Say Ana claims a.py in her checkout, and Ben later takes a shared
claim on it. Outside a team, Ben's claim does not block Ana's commit, because she was first. Spec: INV-ME-3

An explicit claim is one that an agent asked for, rather than got by editing. Such a claim in a checkout is called
"plain" here. Age is measured in epochs, which rise with every grant. Each path has its own age, from the grant that
added it to the claim. Renewals and handoffs do not reset that age. Paths are compared with case and accents folded, as
they are for shared claims. This module does no I/O.
"""

import math
from collections.abc import Iterable

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import DEFAULT_WORKTREE, NAMES_TREE
from synapse_git.base.repo_paths import WirePath, common, covers, from_wire, to_wire, upwards
from synapse_hub.core.claim import Claim, comparable, tree_key
from synapse_hub.core.state import State

Epochs = dict[str, int]
"""For each folded path, the epoch since which a claim has held it."""


def folded(paths: Iterable[str]) -> list[str]:
    """Return ``paths`` with case and accents folded, as they are compared for shared claims."""
    return comparable(DEFAULT_WORKTREE, list(paths))


def is_checkout(worktree: str) -> bool:
    """Return true if ``worktree`` is a real checkout, and not the tree of shared claims or of claims on names."""
    return worktree not in (DEFAULT_WORKTREE, NAMES_TREE)


def is_plain(claim: Claim) -> bool:
    """Return true if ``claim`` is an explicit claim in a checkout."""
    return claim.kind is ClaimKind.EXPLICIT and is_checkout(claim.worktree)


def epochs_of(claim: Claim) -> Epochs:
    """Return the epoch since which ``claim`` has held each of its paths."""
    earlier = {from_wire(path): epoch for path, epoch in claim.since}
    return dict.fromkeys(folded(claim.scope()), claim.epoch) | earlier


def held_since(epochs: Epochs, path: str) -> float:
    """Return the earliest epoch of ``path`` or of a directory above it; infinity if none of them is held."""
    return min((epochs[above] for above in upwards(path) if above in epochs), default=math.inf)


def epochs_of_agent(state: State, agent: str, namespace: str, worktree: str, now: float) -> Epochs:
    """Return, for each path, the epoch since which any explicit claim of ``agent`` in ``worktree`` has held it.

    An agent that held a file before a shared claim did may keep working on it, even under another task, such as a
    `synapse-git run`. The result is empty if the order does not matter: in a team, or if there are no shared claims.
    """
    epochs: Epochs = {}
    if counts_in(state, namespace) and tree_key(namespace, DEFAULT_WORKTREE) in state.trees:
        for claim in state.owned(agent, now):
            if is_plain(claim) and (claim.namespace, claim.worktree) == (namespace, worktree):
                epochs = earliest(epochs, epochs_of(claim))
    return epochs


def earliest(first: Epochs, second: Epochs) -> Epochs:
    """Merge two tables of epochs. A path that is in both keeps the earlier epoch."""
    return first | {path: min(epoch, first.get(path, epoch)) for path, epoch in second.items()}


def carried_over(epochs: Epochs, claim: Claim) -> tuple[tuple[WirePath, int], ...]:
    """Return the value of `Claim.since` for ``claim``: its paths that were held before, each with its first epoch.

    ``epochs`` has the paths that were held before. Only an explicit claim keeps this record.
    """
    if not claim.kind.is_lasting or not epochs:
        return ()
    # `common` returns the overlap of both lists: the paths of each that lie at or beneath a path of the other.
    kept = {path: int(held_since(epochs, path)) for path in common(epochs, folded(claim.scope()))}
    # Leave out a path if a directory above it is at least as old. Otherwise the entries would pile up.
    needed = [path for path in kept if not path or kept[path] < held_since(kept, path.rpartition("/")[0])]
    return tuple((to_wire(path), kept[path]) for path in needed)


def was_first(plain: Epochs, shared: Epochs, path: str) -> bool:
    """Return true if the plain claim held ``path`` before the shared claim did.

    ``path`` must be folded. If it is a directory, the plain claim must have been first on every part of it that the
    shared claim holds.

    >>> was_first({"src": 3}, {"src/a.py": 5}, "src")
    True
    >>> was_first({"src/a.py": 3}, {"src": 5}, "src")
    False
    """
    contested = [inner for inner in shared if covers(path, inner)]
    if held_since(shared, path) < math.inf:
        contested.append(path)
    return all(held_since(plain, inner) < held_since(shared, inner) for inner in contested)


def counts_in(state: State, namespace: str) -> bool:
    """Return true if being first matters in ``namespace``.

    It does not in a team, where a shared claim blocks every commit of its paths.
    """
    return namespace not in state.team.governed


def stops_commit(state: State, shared: Claim, plain: Claim) -> bool:
    """Return true if ``shared`` would block a commit of any path of ``plain``, were they held by unrelated agents."""
    contested = common(folded(plain.scope()), shared.scope())
    if not counts_in(state, shared.namespace):
        return bool(contested)
    plain_epochs, shared_epochs = epochs_of(plain), epochs_of(shared)
    return not all(was_first(plain_epochs, shared_epochs, path) for path in contested)
