"""Find out whether a removed definition or module was really renamed or moved.

The report of a broken merge can then give the new name or file. A "side" is the branch or worktree that made the
removal, and its "base" is the commit that it is compared with.
"""

import posixpath
import re
from bisect import bisect_left
from difflib import SequenceMatcher
from typing import NamedTuple

from synapse_git.base.repo_paths import from_wire
from synapse_git.languages.symbols import Definition
from synapse_git.merging.breaks.side_code import SideCode, SideFile
from synapse_git.merging.outlines import directory_renames
from synapse_git.merging.outlines.contents import Contents, Version
from synapse_git.merging.outlines.sides import Side

_MIN_SIMILARITY = 0.75
_MAX_CANDIDATES = 20
_MAX_WORDS = 300
# Shorter definitions often look alike by chance, such as two flags that are both `False`.
_MIN_DISTINCTIVE_WORDS = 12


class Successor(NamedTuple):
    """The new name and the new file of a removed definition or module. Each is '' if unchanged or unknown."""

    name: str = ""
    path: str = ""


def of_module(contents: Contents, side: Side, path: str) -> Successor:
    """Return where the file ``path``, which ``side`` no longer has, was moved. Raises: CheckoutError."""
    file = side.file(path)
    if file and file.renamed:
        return Successor(path=from_wire(file.renamed))
    # Renames are detected by similar content, which fails for an empty file. Check whether its whole directory has
    # moved.
    directory, name = posixpath.split(path)
    new_directory = directory_renames.new_name(contents, side, directory)
    new_path = posixpath.join(new_directory or "", name)
    return Successor(path=new_path) if new_directory and new_path in side.added else Successor()


def find(changes: SideCode, path: str, definition: Definition) -> Successor:
    """Return what has become of ``definition``, which the base has in ``path``. Raises: CheckoutError."""
    change = changes.change(path)
    new_path = change.path if change.path != path else ""
    after = changes.after(change)
    if new_path and after and after.named(definition.name):
        return Successor(path=new_path)
    # Many files have a default export, so finding one in another file proves nothing.
    if definition.name == "default":
        return Successor()
    for other in changes.paths_by_added_word.get(definition.name, ()):
        for new in changes.new_definitions(changes.change(other)):
            if (new.owner, new.name) == (definition.owner, definition.name) and not new.is_import and other != path:
                return Successor(path=other)
    # A similar import with another name refers to something else. It is not a rename.
    if definition.is_import:
        return Successor()
    similar = _most_similar(changes, change, definition)
    if similar and _is_rename(changes, change, definition, similar):
        return Successor(similar.name, new_path)
    return Successor()


def _most_similar(changes: SideCode, change: SideFile, old: Definition) -> Definition | None:
    """Return the new definition whose text is most like ``old``.

    Return None if no definition is similar enough, or if several names are equally similar.
    """
    old_words = _words(changes, change.old, old)
    similarities: dict[Definition, float] = {}
    added = changes.new_definitions(change)
    nearest = bisect_left(added, old.row, key=lambda new: new.row)
    start = max(0, min(nearest - _MAX_CANDIDATES // 2, len(added) - _MAX_CANDIDATES))
    for new in added[start : start + _MAX_CANDIDATES]:
        if new.owner == old.owner and not new.is_import and new.name != old.name:
            new_words = _words(changes, change.new, new)
            similarities[new] = SequenceMatcher(None, old_words, new_words, autojunk=False).ratio()
    best = max(similarities.values(), default=0.0)
    closest = {new.name: new for new, similarity in similarities.items() if similarity == best}
    return closest.popitem()[1] if best >= _MIN_SIMILARITY and len(closest) == 1 else None


def _is_rename(changes: SideCode, change: SideFile, old: Definition, new: Definition) -> bool:
    """Return true if there is enough evidence that ``old`` was renamed to the similar definition ``new``.

    Similarity is enough for long definitions, but not for short ones.
    """
    if len(_words(changes, change.old, old)) >= _MIN_DISTINCTIVE_WORDS:
        return True
    # A definition of several lines counts as renamed if one hunk of the diff replaces it with the new one.
    if len(old.rows) > 1:
        for hunk in changes.code.hunks(change.old, change.new):
            if hunk.first <= old.row < hunk.after and hunk.starts <= new.row < hunk.starts + len(hunk.text):
                return True
    # The definition's own line accounts for one replacement, so require a second.
    return _count_replacements(changes, old.name, new.name) > 1


def _count_replacements(changes: SideCode, old_name: str, new_name: str) -> int:
    """Count the changed lines whose only change is that ``old_name`` became ``new_name``."""
    word = re.compile(rb"(?<![\w$])%s(?![\w$])" % re.escape(old_name.encode()))
    count = 0
    for path in changes.paths_by_added_word.get(new_name, ())[:_MAX_CANDIDATES]:
        change = changes.change(path)
        before, after = (set(changes.code.lines(version)) for version in (change.old, change.new))
        replaced = {new_name.encode().join(word.split(line)) for line in before - after if old_name.encode() in line}
        count += len(replaced & (after - before))
    return count


def _words(changes: SideCode, version: Version, definition: Definition) -> list[bytes]:
    """Return the words of a definition, with its name replaced by an underscore."""
    lines = changes.code.lines(version)[definition.rows.start : definition.rows.stop]
    return b" ".join(lines).replace(definition.name.encode(), b"_").split()[:_MAX_WORDS]
