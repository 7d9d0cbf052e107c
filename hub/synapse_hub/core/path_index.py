"""An immutable trie of claimed paths, to find the claims that overlap a path without a scan.

Each node is a path that is claimed, or has claims beneath it. A change copies the nodes from the root to the path and
shares the rest, so a reader can keep an old version at no cost. A claim "covers" its own path and everything beneath
it.
"""

from collections.abc import Iterable, Iterator
from functools import cache
from itertools import chain

import msgspec

from synapse_hub.core.claim import TaskKey
from synapse_hub.core.persistent_map import Map


class Node(msgspec.Struct, frozen=True, gc=False):
    """One path in the trie. ``here`` has the keys of the claims on exactly this path, sorted."""

    here: tuple[TaskKey, ...]
    children: Map[str, Node]


EMPTY = Node((), Map())


def change(node: Node, path: str, key: TaskKey, *, claimed: bool) -> Node:
    """Return the trie with the claim ``key`` added at ``path``, or removed from it; `EMPTY` if nothing is left."""
    trail = []
    for name in path.split("/") if path else ():
        trail.append((node, name))
        node = node.children.get(name, EMPTY)
    here = tuple(sorted({*node.here, key} if claimed else set(node.here) - {key}))
    children = node.children
    # Rebuild the nodes from ``path`` up to the root. Drop each node that has neither claims nor children.
    for parent, name in reversed(trail):
        children = parent.children.set(name, Node(here, children)) if here or children else parent.children.delete(name)
        here = parent.here
    return Node(here, children) if here or children else EMPTY


def find(node: Node, path: str) -> tuple[tuple[TaskKey, ...], Node]:
    """Return the claims on ``path`` and on the directories above it, outermost first, and the node of ``path``."""
    covering = node.here
    for name in path.split("/") if path else ():
        node = node.children.get(name, EMPTY)
        if node is EMPTY:
            break
        covering += node.here
    return covering, node


def beneath(node: Node) -> Iterator[TaskKey]:
    """Yield the claims on paths inside a directory."""
    pending = [node]
    while pending:
        for child in pending.pop().children.values():
            yield from child.here
            pending.append(child)


def overlapping(root: Node, path: str) -> Iterable[TaskKey]:
    """Yield the claims above ``path``, at it, and beneath it. A claim of several paths may come more than once.

    Spec: INV-ME-2, INV-ME-4
    """
    covering, node = find(root, path)
    return chain(covering, beneath(node)) if node.children else covering


def keys(root: Node) -> set[TaskKey]:
    """Return the keys of all claims in the trie."""
    return {*root.here, *beneath(root)}


def near(root: Node, paths: Iterable[str]) -> list[str]:
    """Return those ``paths`` whose parent directory overlaps any claim. No claim can block the other paths."""
    claimed = cache(lambda directory: any(overlapping(root, directory)))
    return [path for path in paths if claimed(path.rpartition("/")[0])]
