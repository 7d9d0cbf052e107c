"""Give a directory the environment of the original checkout, without a way back into the original."""

from __future__ import annotations

import os
import stat
from collections.abc import Container, Iterator

from synapse_git.base import repo_paths
from synapse_git.history.storage import selection
from synapse_git.isolation.environment.carried_files import FileCarrier
from synapse_git.isolation.environment.ignored_files import Environment
from synapse_git.isolation.files import mirror
from synapse_git.isolation.files.progress import FileCounter, Progress, silent
from synapse_git.isolation.files.relocation import Relocation, of_sources
from synapse_git.isolation.toolchains import editable_installs, virtualenvs, yarn


class Carrier:
    """Carries ``environment`` from the checkout ``original`` to ``root``. Methods may raise `OSError`.

    ``relocation``: from the one to the other. ``progress`` is told of steps that can take long.
    """

    def __init__(
        self, original: str, root: str, environment: Environment, relocation: Relocation, progress: Progress
    ) -> None:
        self._original = original
        self._root = root
        self._environment = environment
        self._relocation = relocation
        self._progress = progress
        everything = of_sources(relocation, original)
        self._files = FileCarrier(original, root, everything)
        # Sources that exist only in the original, such as an ignored clone of a library, stay in use there.
        left = environment.ignored.difference(environment.dependencies)
        staying = {f"{original}/{path}": f"{original}/{path}" for path in left}
        carried = {f"{original}/{path}": f"{root}/{path}" for path in environment.dependencies}
        self.sources = everything.with_moves(staying | carried)

    @property
    def rewritten(self) -> list[str]:
        """The single files that `carry` has written, and that are not equal to their sources."""
        return self._files.rewritten

    def carry(self, into: str, kept: Container[str] = ()) -> list[str]:
        """Write all but the paths ``kept`` below ``into``, and return warnings.

        ``into``: ``root``, or a directory from which the caller moves it all there.
        """
        environment = self._environment
        warnings: list[str] = []
        for path, source in environment.virtualenvs.items():
            if path not in kept:
                place = virtualenvs.Venv(f"{self._root}/{path}", mirror.make_parents(into, path))
                virtualenvs.make(source, place, self.sources, self._counter(path, place.built_at))
                warnings += self._imports_left_behind(source)
        for path in environment.dependencies:
            if path not in kept:
                self._copy_dependency(path, mirror.make_parents(into, path))
        included = {*environment.included}
        for path in environment.files:
            source = f"{self._original}/{path}"
            if path in kept:
                continue
            if os.path.isfile(source):
                self._files.carry(path, mirror.make_parents(into, path), keeps_time=path in included)
            else:
                self._copy_dependency(path, mirror.make_parents(into, path))
        self._files.check(self._own_settings(kept))
        return [*warnings, *self._files.warnings()]

    def _own_settings(self, kept: Container[str]) -> list[str]:
        """Those that ``root`` has not got from us. Of the tracked ones, only those at its top."""
        carried = {*self._environment.files}
        at_top = [name for name in os.listdir(self._root) if name not in carried]
        return sorted(filter(selection.is_settings, [*at_top, *(path for path in carried if path in kept)]))

    def _imports_left_behind(self, virtualenv: str) -> Iterator[str]:
        """Warnings for what the new virtualenv still has of the original's sources."""
        for path in dict.fromkeys(editable_installs.paths_in(virtualenv)):
            is_left = self.sources.path(path) == path != self._relocation.path(path)
            if is_left and not repo_paths.covers(os.path.realpath(virtualenv), os.path.realpath(path)):
                yield f"Python still imports from {repo_paths.show(path)}, which Git ignores and the copy lacks"
        for name, directory in editable_installs.snapshots(virtualenv).items():
            if self.sources.path(directory) != directory:
                yield (
                    f"the Python package {repo_paths.show(name)} was installed as a copy of the original's sources. "
                    "Install it there as editable"
                )

    def _copy_dependency(self, path: str, target: str) -> None:
        source = f"{self._original}/{path}"
        if os.path.isdir(source):
            rules = mirror.Rules(self._retarget, self._relocation.content, self._counter(path, target))
            mirror.copy_tree(source, target, rules)
        elif not os.path.isfile(source):  # a sandbox may have hidden it since the last run
            mirror.remove(target)
        elif os.path.basename(path) in yarn.MAPS:
            content = yarn.relocated_map(mirror.read(source), path, self._original, self._root)
            mirror.put_file(target, content, stat.S_IMODE(os.stat(source).st_mode))
            self.rewritten.append(path)
        else:
            mirror.copy_file(source, target)

    def _counter(self, path: str, target: str) -> FileCounter:
        """To refresh an earlier copy is quick."""
        return FileCounter(path, silent if os.path.lexists(target) else self._progress)

    def _retarget(self, link: str, target: str) -> str:
        """A relative link that stays in the checkout leads into the copy as it is."""
        if not os.path.isabs(target):
            full = os.path.normpath(f"{os.path.dirname(link)}/{target}")
            if repo_paths.covers(self._original, full):
                return target
            target = full
        return self._relocation.path(target)
