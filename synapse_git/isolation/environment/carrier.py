"""Copy a checkout's environment to another directory, so that nothing in it points back to the original.

The "environment" is the ignored files that commands need: virtualenvs, dependencies such as ``node_modules``, and
single files such as ``.env``. To "carry" them means to copy them and to rewrite the paths in them. Start at
`Carrier.carry`.
"""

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
    """A copier of ``environment`` from the checkout ``original`` to the checkout ``root``. Methods may raise `OSError`.

    Args:
        relocation: maps paths in ``original`` to paths in ``root``.
        progress: receives status lines about steps that can take long.

    Attributes:
        sources: maps the paths of the original's source code to the paths that the copy should use.
    """

    def __init__(
        self, original: str, root: str, environment: Environment, relocation: Relocation, progress: Progress
    ) -> None:
        self._original = original
        self._root = root
        self._environment = environment
        self._relocation = relocation
        self._progress = progress
        # If the original is a linked worktree, paths into the main checkout must move to the copy too.
        full_relocation = of_sources(relocation, original)
        self._files = FileCarrier(original, root, full_relocation)
        # Sources that exist only in the original, such as an ignored clone of a library, stay in use there.
        not_carried = environment.ignored.difference(environment.dependencies)
        staying = {f"{original}/{path}": f"{original}/{path}" for path in not_carried}
        carried = {f"{original}/{path}": f"{root}/{path}" for path in environment.dependencies}
        self.sources = full_relocation.with_moves(staying | carried)

    @property
    def rewritten(self) -> list[str]:
        """The single files that `carry` has written, and that differ from their sources."""
        return self._files.rewritten

    def carry(self, into: str, kept: Container[str] = ()) -> list[str]:
        """Copy the environment into the directory ``into``, and return warnings.

        Args:
            into: ``root``, or a staging directory from which the caller moves everything to ``root``.
            kept: paths to skip.
        """
        environment = self._environment
        warnings: list[str] = []
        for path, source in environment.virtualenvs.items():
            if path not in kept:
                new_venv = virtualenvs.Venv(f"{self._root}/{path}", mirror.make_parents(into, path))
                virtualenvs.make(source, new_venv, self.sources, self._counter(path, new_venv.built_at))
                warnings += self._imports_left_behind(source)
        for path in environment.dependencies:
            if path not in kept:
                self._copy_dependency(path, mirror.make_parents(into, path))
        # `included` has the files that `.worktreeinclude` lists.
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
        """List the settings files in ``root`` that `carry` has not copied there.

        Tracked files are listed only if they are in the top directory.
        """
        carried = {*self._environment.files}
        at_top = [name for name in os.listdir(self._root) if name not in carried]
        return sorted(filter(selection.is_settings, [*at_top, *(path for path in carried if path in kept)]))

    def _imports_left_behind(self, virtualenv: str) -> Iterator[str]:
        """Yield a warning for each way in which the new virtualenv still uses the original's sources."""
        for path in dict.fromkeys(editable_installs.paths_in(virtualenv)):
            stays_in_original = self.sources.path(path) == path != self._relocation.path(path)
            if stays_in_original and not repo_paths.covers(os.path.realpath(virtualenv), os.path.realpath(path)):
                yield f"Python still imports from {repo_paths.show(path)}, which Git ignores and the copy lacks"
        # A "snapshot" is a package that was installed from a directory, but not as editable.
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
        """Return a progress counter for ``path``. It is silent if an earlier copy exists, since a refresh is quick."""
        return FileCounter(path, silent if os.path.lexists(target) else self._progress)

    def _retarget(self, link: str, target: str) -> str:
        """Return the target for the copy of the symlink ``link``, which points to ``target`` in the original."""
        if not os.path.isabs(target):
            full = os.path.normpath(f"{os.path.dirname(link)}/{target}")
            # A relative link that stays inside the checkout needs no change: in the copy, it points into the copy.
            if repo_paths.covers(self._original, full):
                return target
            target = full
        return self._relocation.path(target)
