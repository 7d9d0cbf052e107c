"""Choose an order for merging ("landing") branches into main, so that as many as possible have no conflict."""

from collections.abc import Mapping, Sequence

from synapse_git.landing.model.branches import Branch
from synapse_git.merging.trials import search
from synapse_git.merging.trials.sides import Side
from synapse_git.repo.checkout import Checkout


def predicted_conflicts(here: Checkout, main: Branch, waiting: Sequence[Branch]) -> dict[str, set[str]]:
    """Map each branch, including main, to the branches that it conflicts with. Raises: CheckoutError."""
    base = Side(main.name, commit=main.commit, is_base=True)
    sides = [Side(branch.name, commit=branch.commit) for branch in waiting]
    # A `Side` is one input of the trial merges. A conflict identifies its two sides by their `party`.
    names = {side.party: side.branch for side in (base, *sides)}
    rivals: dict[str, set[str]] = {name: set() for name in names.values()}
    # Predict the merges of `land`, which resolves changelog conflicts, rather than those of a forge such as GitHub.
    for conflict in search.find(here, base, sides, by_forge=False).conflicts:
        if conflict.certain:
            first, second = names[conflict.ours], names[conflict.theirs]
            rivals[first].add(second)
            rivals[second].add(first)
    return rivals


def fewest_conflicts_first(names: Sequence[str], main: str, rivals: Mapping[str, set[str]]) -> list[str]:
    """Sort the branches greedily: always take the one that conflicts with the fewest remaining branches.

    ``rivals`` is the result of `predicted_conflicts`. Branches that conflict with main, or with a branch that was
    already taken, come last.

    >>> rivals = {"a": {"b", "c"}, "b": {"a"}, "c": {"a"}}
    >>> fewest_conflicts_first(["a", "b", "c"], "main", rivals)
    ['b', 'c', 'a']
    """
    chosen = []
    remaining = [name for name in names if main not in rivals[name]]
    while remaining:
        best = min(remaining, key=lambda name: len(rivals[name].intersection(remaining)))
        chosen.append(best)
        remaining = [name for name in remaining if name != best and name not in rivals[best]]
    return [*chosen, *(name for name in names if name not in chosen)]
