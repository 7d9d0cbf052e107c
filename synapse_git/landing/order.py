"""The order in which most branches land without a conflict."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from synapse_git.landing.model.branches import Branch
from synapse_git.merging.trials import search
from synapse_git.merging.trials.sides import Side
from synapse_git.repo.checkout import Checkout


def predicted_conflicts(here: Checkout, main: Branch, waiting: Sequence[Branch]) -> dict[str, set[str]]:
    """For each branch the branches that it conflicts with, main among them. Raises: CheckoutError."""
    base = Side(main.name, commit=main.commit, is_base=True)
    sides = [Side(one.name, commit=one.commit) for one in waiting]
    names = {side.party: side.branch for side in (base, *sides)}
    found: dict[str, set[str]] = {name: set() for name in names.values()}
    for conflict in search.find(here, base, sides, by_forge=False).conflicts:
        if conflict.certain:
            first, second = names[conflict.ours], names[conflict.theirs]
            found[first].add(second)
            found[second].add(first)
    return found


def fewest_conflicts_first(names: Sequence[str], main: str, rivals: Mapping[str, set[str]]) -> list[str]:
    """Greedy: next is the branch that shuts out the fewest others. Those that are shut out come last."""
    chosen = []
    left = [name for name in names if main not in rivals[name]]
    while left:
        best = min(left, key=lambda name: len(rivals[name].intersection(left)))
        chosen.append(best)
        left = [name for name in left if name != best and name not in rivals[best]]
    return [*chosen, *(name for name in names if name not in chosen)]
