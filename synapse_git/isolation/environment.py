"""Give a new directory the environment of the original checkout, without a way back into the original."""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Iterable, Iterator

from synapse_git.base import repo_paths, texts
from synapse_git.isolation import editable_installs, mirror, virtualenvs
from synapse_git.isolation.ignored_files import Environment
from synapse_git.isolation.relocation import Relocation, of_sources

# A carried file may be build output after all. At this age, a build tool makes it again. ZIP files allow no older one.
_LONG_AGO_S = 400_000_000


class Carrier:
    """Carries ``environment`` from the checkout ``original`` to ``root``. Methods may raise `OSError`.

    ``relocation``: from the one to the other. ``progress`` is told of steps that can take long.
    """

    def __init__(
        self,
        original: str,
        root: str,
        environment: Environment,
        relocation: Relocation,
        progress: Callable[[str], None],
    ) -> None:
        self._original = original
        self._root = root
        self._environment = environment
        self._relocation = relocation
        self._progress = progress
        # Sources that exist only in the original, such as an ignored clone of a library, stay in use there.
        left = environment.ignored.difference(environment.dependencies)
        staying = {f"{original}/{path}": f"{original}/{path}" for path in left}
        carried = {f"{original}/{path}": f"{root}/{path}" for path in environment.dependencies}
        self.sources = of_sources(relocation, original).with_moves(staying | carried)

    def carry(self) -> list[str]:
        """Returns warnings."""
        environment = self._environment
        warnings: list[str] = []
        for path, source in environment.virtualenvs.items():
            virtualenvs.make_thin(source, mirror.make_parents(self._root, path), self.sources)
            warnings += self.imports_left_behind(source)
        for path in environment.dependencies:
            self._copy(path)
        unreadable = [
            *self._copy_files(environment.included, self._copy),
            *self._copy_files(environment.small_files, self._copy_small_file),
        ]
        if unreadable:
            shown = texts.few([*map(repo_paths.show, unreadable)])
            warnings.append(f"not copied, for lack of permission to read: {shown}")
        return warnings

    def imports_left_behind(self, virtualenv: str) -> Iterator[str]:
        """Warnings for the editable installs that the thin virtualenv still imports from the original."""
        for path in dict.fromkeys(editable_installs.paths_in(virtualenv)):
            is_left = self.sources.path(path) == path != self._relocation.path(path)
            if is_left and not repo_paths.covers(os.path.realpath(virtualenv), os.path.realpath(path)):
                yield f"Python still imports from {repo_paths.show(path)}, which Git ignores and the copy lacks"

    def _copy_files(self, paths: Iterable[str], copy: Callable[[str], None]) -> list[str]:
        """Returns those that may not be read. The copy of an earlier run would be outdated, so it is removed."""
        unreadable = []
        for path in paths:
            try:
                copy(path)
            except FileNotFoundError:
                continue
            except PermissionError:
                mirror.remove_below(self._root, path)
                unreadable.append(path)
        return unreadable

    def _copy(self, path: str) -> None:
        source, target = f"{self._original}/{path}", mirror.make_parents(self._root, path)
        if os.path.isfile(source):
            mirror.copy_file(source, target)
        elif os.path.isdir(source):
            if not os.path.lexists(target):
                self._progress(f"Copying {repo_paths.show(path)}…")
            mirror.copy_tree(source, target, self._retarget, self._relocation.content)
        else:  # a sandbox may have hidden it since the last run
            mirror.remove(target)

    def _retarget(self, link: str, target: str) -> str:
        """A relative link that stays in the checkout leads into the copy as it is."""
        if not os.path.isabs(target):
            if repo_paths.covers(self._root, os.path.normpath(f"{os.path.dirname(link)}/{target}")):
                return target
            folder = self._original + os.path.dirname(link).removeprefix(self._root)
            target = os.path.normpath(f"{folder}/{target}")
        return self._relocation.path(target)

    def _copy_small_file(self, path: str) -> None:
        """A link becomes a file, so that nothing is written through it."""
        source, target = f"{self._original}/{path}", mirror.make_parents(self._root, path)
        if mirror.put_file(target, mirror.read(source), stat.S_IMODE(os.stat(source).st_mode)):
            os.utime(target, (_LONG_AGO_S, _LONG_AGO_S))
