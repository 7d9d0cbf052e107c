"""Find out what has become of a definition or a module that a side has removed."""

from __future__ import annotations

from difflib import SequenceMatcher
from typing import NamedTuple

from synapse_git.languages.symbols import Definition
from synapse_git.merging.breaks.side_code import SideCode
from synapse_git.merging.outlines.contents import Version

_MIN_SIMILARITY = 0.75
_MAX_CANDIDATES = 20
_MAX_WORDS = 300


class Successor(NamedTuple):
    """Its new name and its new file. Each is '' if it is the same, or not known."""

    name: str = ""
    path: str = ""


def find(changes: SideCode, path: str, definition: Definition | None) -> Successor:
    """``definition``: one in the base's ``path``, or None for the module. Raises: CheckoutError."""
    change = changes.change(path)
    new_path = change.path if change.path != path else ""
    if definition is None:
        return Successor(path=new_path)
    for other in changes.gained.get(definition.name, ()):
        for new in changes.new_definitions(changes.change(other)):
            if (new.owner, new.name) == (definition.owner, definition.name) and not new.is_import and other != path:
                return Successor(path=other)
    old_words = _words(changes, change.old, definition)
    similarities: dict[str, float] = {}
    for new in changes.new_definitions(change)[:_MAX_CANDIDATES]:
        if (new.owner, new.is_import) == (definition.owner, definition.is_import) and new.name != definition.name:
            similarity = SequenceMatcher(None, old_words, _words(changes, change.new, new), autojunk=False).ratio()
            similarities[new.name] = max(similarity, similarities.get(new.name, 0.0))
    best = max(similarities.values(), default=0.0)
    names = [name for name, similarity in similarities.items() if similarity == best]
    return Successor(names[0], new_path) if best >= _MIN_SIMILARITY and len(names) == 1 else Successor()


def _words(changes: SideCode, version: Version, definition: Definition) -> list[bytes]:
    """The text of a definition, without its name."""
    lines = changes.code.text(version).split(b"\n")[definition.rows.start : definition.rows.stop]
    return b" ".join(lines).replace(definition.name.encode(), b"_").split()[:_MAX_WORDS]
