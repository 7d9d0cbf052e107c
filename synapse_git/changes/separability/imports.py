"""Find the imported modules and names that would be missing if some uncommitted changes were left out.

Each import is resolved in three versions of the project: the "base" without any changes, the "whole" with all of them,
and the "result" with only the changes that stay. A `Cut` has these versions of one changed file.
"""

import posixpath
from collections.abc import Callable, Iterable, Sequence
from functools import cache

from synapse_git.base import files
from synapse_git.changes.separability.cuts import Cut, CutVersion
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.languages import parsers
from synapse_git.languages.imports.bindings import Bindings, BindingState
from synapse_git.languages.imports.project_files import LANDMARKS
from synapse_git.languages.symbols import Declarations
from synapse_git.repo import git


class CutImports:
    """An import resolver for the three versions of the project.

    In each method, ``cut`` is the importing file, and ``module`` is spelled as in its import. Methods may raise
    `CheckoutError`.
    """

    def __init__(self, tree: WorkingTree, cuts: Sequence[Cut]) -> None:
        self._cuts = {path: cut for cut in cuts for path in cut.paths if path}
        disk = _Disk(tree)
        self._result = Bindings(_CutFiles(disk, self._cuts, lambda cut: cut.result))
        self._whole = Bindings(_CutFiles(disk, self._cuts, lambda cut: cut.whole))
        self._base = Bindings(_CutFiles(disk, self._cuts, lambda cut: cut.base))

    def lost_files(self, cut: Cut, module: str) -> list[tuple[Cut, bool]] | None:
        """Return the changed files of a module that the result lacks, each with whether it exists now.

        Return an empty list if the result has the module, and None if no version has it.
        """
        if self._result.resolver.resolve(cut.paths.result, module):
            return []
        for bindings in (self._whole, self._base):
            if paths := bindings.resolver.resolve(cut.paths.result, module):
                return [(other, bindings is self._whole) for other in self._changed(paths)]
        return None

    def suppliers(self, cut: Cut, module: str, name: str) -> list[Cut] | None:
        """Return the changed files that define or re-export an imported name that the result lacks.

        Return an empty list if the result has the name. Return None if no version has it, or if the result may have
        only its type, in a .d.ts file.
        """
        if self._result.in_module(cut.paths.result, module, name).state is BindingState.BOUND:
            has_several_files = len(self._result.resolver.resolve(cut.paths.result, module)) > 1
            return None if has_several_files else []
        for bindings in (self._whole, self._base):
            binding = bindings.in_module(cut.paths.result, module, name)
            if binding.state is BindingState.BOUND:
                return self._changed(path for path, _ in reversed(binding.links))
        return None

    def _changed(self, paths: Iterable[str]) -> list[Cut]:
        return [self._cuts[path] for path in paths if path in self._cuts]


class _Disk:
    """The checkout's files that have no `Cut`. They are the same in all three versions."""

    def __init__(self, tree: WorkingTree) -> None:
        self._tree = tree
        self.declarations = cache(self._parse)
        self.paths = cache(self._list)

    def read(self, path: str) -> bytes:
        if path not in self.paths():
            return b""
        return files.read_or_empty(self._tree.full(path), parsers.MAX_PARSED_BYTES + 1)

    def _parse(self, path: str) -> Declarations | None:
        return parsers.source(path, self.read(path)).declarations()

    def _list(self) -> set[str]:
        """Return the paths of all files that Git does not ignore. Build output must not stand in for its source."""
        listing = git.start(self._tree.root, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
        return set(git.fields(listing.result()))


class _CutFiles:
    """A `ProjectFiles` for one version of the project. ``version`` picks that version from each `Cut`."""

    def __init__(self, disk: _Disk, cuts: dict[str, Cut], version: Callable[[Cut], CutVersion]) -> None:
        self._disk = disk
        self._cuts = cuts
        self._version = version

    def has(self, path: str) -> bool:
        if path in self._cuts:
            return self._version(self._cuts[path]).path == path
        return path in self._disk.paths()

    def read(self, path: str) -> bytes:
        if path in self._cuts:
            return self._version(self._cuts[path]).content if self.has(path) else b""
        return self._disk.read(path)

    def declarations(self, path: str) -> Declarations | None:
        if path in self._cuts:
            return self._version(self._cuts[path]).source.declarations()
        return self._disk.declarations(path)

    def in_directory(self, directory: str) -> Iterable[str]:
        return [path for path in (*self._disk.paths(), *self._cuts) if posixpath.dirname(path) == directory]

    def landmarks(self) -> Iterable[str]:
        """Return the files that an import can lead to from anywhere in the project, such as each package.json."""
        return [path for path in (*self._disk.paths(), *self._cuts) if path.endswith(LANDMARKS)]
