"""The immutable mapping that the hub's state is made of. Its iteration order is arbitrary."""

from collections.abc import ItemsView, Iterable, Iterator, Mapping, ValuesView
from typing import Any, overload

from rpds import HashTrieMap


class Map[K, V](Mapping[K, V]):
    """An immutable mapping. `set` and `delete` return a new one, which shares its unchanged parts."""

    __slots__ = ("_trie",)

    def __init__(self, entries: Mapping[K, V] | Iterable[tuple[K, V]] = ()) -> None:
        self._trie: HashTrieMap[K, V] = entries if type(entries) is HashTrieMap else HashTrieMap(entries)

    def set(self, key: K, value: V) -> Map[K, V]:
        return Map(self._trie.insert(key, value))

    def delete(self, key: K) -> Map[K, V]:
        """Return a copy without ``key``. Raises: KeyError."""
        return Map(self._trie.remove(key))

    def __getitem__(self, key: K) -> V:
        return self._trie[key]

    def __iter__(self) -> Iterator[K]:
        return iter(self._trie)

    def __len__(self) -> int:
        return len(self._trie)

    def __hash__(self) -> int:
        return hash(self._trie)

    def __repr__(self) -> str:
        return f"Map({dict(self.items())!r})"

    # `Mapping` provides the following four methods too, but its versions are slower.

    def __contains__(self, key: object) -> bool:
        return key in self._trie

    @overload
    def get(self, key: K, /) -> V | None: ...

    @overload
    def get[D](self, key: K, default: D, /) -> V | D: ...

    def get(self, key: K, default: Any = None, /) -> Any:
        return self._trie.get(key, default)

    def items(self) -> ItemsView[K, V]:
        return self._trie.items()

    def values(self) -> ValuesView[V]:
        return self._trie.values()
