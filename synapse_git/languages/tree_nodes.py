"""Wrap tree-sitter's nodes so that each node remembers its parent.

Tree-sitter finds a parent or a sibling by descending from the root. A long chain of calls, such as ``a().b().c()``,
makes an equally deep tree. Walking up from each of its names would then take cubic time.
"""

from bisect import bisect_right
from collections.abc import Callable
from functools import cached_property

import tree_sitter


class Node:
    """A tree-sitter node, with the attributes that we use. Its children are wrapped when they are first needed."""

    def __init__(self, raw: tree_sitter.Node, parent: Node | None = None, index: int = 0) -> None:
        self.raw = raw
        self.parent = parent
        self.type = raw.type
        self.start_byte, self.end_byte = raw.byte_range
        self._index = index
        self._fields: dict[str, list[Node]] = {}
        self._enclosing: dict[Callable[[Node], bool], Node | None] = {}

    @property
    def start_point(self) -> tuple[int, int]:
        return self.raw.start_point

    @property
    def end_point(self) -> tuple[int, int]:
        return self.raw.end_point

    @property
    def text(self) -> bytes:
        return self.raw.text or b""

    @cached_property
    def children(self) -> list[Node]:
        return [Node(child, self, index) for index, child in enumerate(self.raw.children)]

    @cached_property
    def named_children(self) -> list[Node]:
        return [child for child in self.children if child.raw.is_named]

    def children_by_field_name(self, field: str) -> list[Node]:
        if field not in self._fields:
            wanted = set(self.raw.children_by_field_name(field))
            if wanted:
                self._fields[field] = [child for child in self.children if child.raw in wanted]
        return self._fields.setdefault(field, [])

    def child_by_field_name(self, field: str) -> Node | None:
        return next(iter(self.children_by_field_name(field)), None)

    @property
    def prev_sibling(self) -> Node | None:
        return self._sibling(-1)

    @property
    def next_sibling(self) -> Node | None:
        return self._sibling(1)

    @property
    def next_named_sibling(self) -> Node | None:
        sibling = self.next_sibling
        while sibling and not sibling.raw.is_named:
            sibling = sibling.next_sibling
        return sibling

    def enclosing(self, test: Callable[[Node], bool]) -> Node | None:
        """Return the nearest ancestor for which ``test`` is true, or None.

        Results are cached with ``test`` as the key. So pass a named function: a new lambda would never hit the cache.
        """
        visited = []
        node = self
        while test not in node._enclosing:
            if node.parent is None or test(node.parent):
                node._enclosing[test] = node.parent
            else:
                visited.append(node)
                node = node.parent
        for below in visited:
            below._enclosing[test] = node._enclosing[test]
        return node._enclosing[test]

    def walk_to(self, start: int, end: int) -> Node:
        """Return the smallest node in the whole tree that spans the bytes from ``start`` to ``end``.

        The search begins at this node, so it is fastest if this node is nearby.
        """
        node = self
        while node.parent and not node.start_byte <= start < end <= node.end_byte:
            node = node.parent
        while True:
            index = bisect_right(node.children, start, key=lambda child: child.start_byte) - 1
            if index < 0 or node.children[index].end_byte < end:
                return node
            node = node.children[index]

    def _sibling(self, step: int) -> Node | None:
        if self.parent and 0 <= self._index + step < len(self.parent.children):
            return self.parent.children[self._index + step]
        return None
