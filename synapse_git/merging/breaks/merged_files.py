"""Predict the files that a merge of two branches or worktrees would have, so that imports can be resolved in them.

Only the files' declarations are merged, not their text. ``remover`` is the side that may have removed names, and
``user`` is the side that may have added uses of them.
"""

import posixpath
from collections.abc import Iterable
from dataclasses import replace
from functools import cache, partial

from synapse_git.base.repo_paths import from_wire
from synapse_git.languages.symbols import Declarations
from synapse_git.merging.breaks.removals import Remover
from synapse_git.merging.breaks.side_code import SideCode, SideFile
from synapse_git.merging.outlines import directory_renames


class MergedFiles:
    """A `ProjectFiles` that has the files of ``user``, with the changes of ``remover`` applied."""

    def __init__(self, remover: Remover, user: SideCode) -> None:
        self._remover = remover
        self._side = remover.side
        self._user = user
        # For the files that move with a renamed directory: maps the path after the merge to the path in `user`.
        self._original_paths: dict[str, str] = {}
        self._new_directory = cache(partial(directory_renames.new_name, user.code.contents, self._side))

    def place(self, change: SideFile) -> str:
        """Return the path that a file of ``user`` has after the merge.

        Return '' if ``remover`` has deleted the file. Git reports that conflict itself.
        """
        if self._is_deleted(change.old_path):
            file = self._side.file(change.old_path)
            return from_wire(file.renamed) if file else ""
        directory, name = posixpath.split(change.path)
        if not self._new_directory(directory):
            return change.path
        path = posixpath.normpath(posixpath.join(self._new_directory(directory), name))
        self._original_paths[path] = change.path
        return path

    def has(self, path: str) -> bool:
        if self._is_deleted(path):
            return False
        return self._is_added(path) or self._user.has(path)

    def read(self, path: str) -> bytes:
        """Return the file's content. If both sides have changed the file, return the version of ``remover``."""
        in_remover = self._remover.read(path) if path in self._side.paths else None
        return self._user.read(path) if in_remover is None else in_remover

    def in_directory(self, directory: str) -> Iterable[str]:
        added = [path for path in self._side.added if posixpath.dirname(path) == directory]
        return [*self._user.in_directory(directory), *added]

    def landmarks(self) -> Iterable[str]:
        return [*self._user.landmarks(), *self._side.added]

    def declarations(self, path: str) -> Declarations | None:
        """Merge both sides' declarations of the file. Return None if one of the versions does not parse."""
        if self._is_added(path) and (file := self._side.file(path)) and file.renamed:
            path = from_wire(file.renamed)
        change = self._user.change(self._original_paths.get(path, path))
        in_user = self._user.after(change)
        if change.old_path not in self._side.paths:
            return in_user
        base, in_remover = self._remover.versions(change.old_path)
        if base is None or in_user is None or in_remover is None:
            return None
        # A definition's `binding` is a key that identifies it across versions of the file.
        base_bindings = {definition.binding for definition in base.definitions}
        dropped = base_bindings - {definition.binding for definition in in_remover.definitions}
        definitions = [added for added in in_remover.definitions if added.binding not in base_bindings]
        for definition in in_user.definitions:
            if definition.binding not in dropped or definition.row in change.lines.added_rows:
                definitions.append(definition)
        return replace(
            in_remover,
            definitions=tuple(definitions),
            imports=in_remover.imports | (in_user.imports - base.imports),
            wildcards=in_remover.wildcards | (in_user.wildcards - base.wildcards),
            implicit=in_remover.implicit | (in_user.implicit - base.implicit),
            has_every_name=in_remover.has_every_name or in_user.has_every_name,
            has_unknown_exports=in_remover.has_unknown_exports or in_user.has_unknown_exports,
        )

    def _is_added(self, path: str) -> bool:
        return path in self._side.paths and self._side.letter(path) == "A"

    def _is_deleted(self, path: str) -> bool:
        return path in self._side.paths and self._side.letter(path) == "D"
