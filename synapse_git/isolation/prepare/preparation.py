"""Give a worktree the environment and the submodules of the original checkout, for `prepare` and `split`.

The "environment" is the ignored files that commands need, such as virtualenvs, ``node_modules`` and ``.env``. A caller
runs `Preparation.carry` to copy them, and then `Preparation.finish` once the worktree's sources are in place.

Nothing in the worktree is overwritten, so a second run finishes what an interrupted run has begun.
"""

import errno
import os
from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.isolation.environment import foreign_output, ignored_files, leads_back, lock_files, pnpm, variables
from synapse_git.isolation.environment.carrier import Carrier
from synapse_git.isolation.environment.ignored_files import Environment
from synapse_git.isolation.files import differences, mirror, relocation
from synapse_git.isolation.files.progress import Progress
from synapse_git.isolation.prepare import missing, prepared_state, staging, submodules
from synapse_git.isolation.toolchains import poetry

# The errors with which a sandbox denies writing to a single path, such as an editor's settings.
_DENIED = (errno.EACCES, errno.EPERM, errno.EROFS, errno.EBUSY, errno.EXDEV)


class _Layer(NamedTuple):
    """One repository to prepare: the worktree itself, or a submodule in it.

    ``prefix`` is '' for the worktree, or the submodule's path with a trailing slash.
    """

    original: str
    root: str
    prefix: str
    environment: Environment


class Preparation:
    """One run of preparing the worktree ``root`` from the checkout ``original``.

    Both paths must be free of symlinks. Methods may raise `CheckoutError` and `OSError`. The attributes list paths
    relative to ``root``.

    Attributes:
        copied: what this run has copied.
        kept: what the worktree already had.
        filled: the submodules that this run has checked out.
        failed: the submodules that could not be checked out.
    """

    def __init__(self, original: str, root: str, env: Mapping[str, str], progress: Progress) -> None:
        self.copied: list[str] = []
        self.kept: list[str] = []
        self.filled: list[str] = []
        self.failed: list[str] = []
        self._original = original
        self._root = root
        self._env = env
        self._progress = progress
        self._relocation = relocation.between(original, root, env)
        self._layers: list[_Layer] = []
        self._notes: list[str] = []

    def carry(self, differing: Collection[str]) -> None:
        """Copy the environment into the worktree, and check out its submodules.

        ``differing`` lists the files whose version in the original differs from the version that the worktree will
        have.
        """
        with staging.opened(self._root, self._progress) as staged:
            self._carry_layer("", differing, staged)

    def finish(self) -> list[str]:
        """Run the steps that depend on the worktree's sources, and return all notes for the user."""
        for layer in self._layers:
            self._link_local_packages(layer)
            self._notes += self._notes_on(layer)
        if left_out := self.left_out():
            self._notes.append(ignored_files.left_out_note(left_out))
        # Warn about anything that would make commands in the worktree use the original checkout.
        self._notes += leads_back.warnings(self._original, self._root, self._env)
        if names := variables.leading_back(self._env, self._relocation):
            shown = path_lists.few(names)
            self._notes.append(
                f"in this shell, {shown} points into the original checkout. Change that for the worktree"
            )
        return [*dict.fromkeys(self._notes)]

    def left_out(self) -> list[str]:
        """List the ignored paths that the original has and the worktree lacks."""
        paths = []
        for layer in self._layers:
            inner = ignored_files.left_out(layer.original, layer.root, layer.environment)
            paths += [layer.prefix + path for path in inner]
        return paths

    def command_env(self) -> dict[str, str]:
        """Return the environment variables for a command in the worktree.

        The caller's variables may point to the original's virtualenv, which an installer would then change.
        """
        moves: dict[str, str] = {}
        for layer in self._layers:
            moves |= {source: f"{layer.root}/{path}" for path, source in layer.environment.virtualenvs.items()}
        return variables.relocated(self._env, self._relocation.with_moves(moves))

    def _carry_layer(self, prefix: str, differing: Collection[str], staged: str) -> None:
        """Copy one repository's environment by way of the directory ``staged``, and recurse into its submodules."""
        original, root = (f"{top}/{prefix}".rstrip("/") for top in (self._original, self._root))
        environment = ignored_files.environment(original, self._env)
        if not prefix:
            # If a virtualenv outside the worktree imports from the original, the worktree may need a `.venv` of its
            # own.
            environment = missing.with_active_virtualenv(environment, original, root, self._env)
        self._layers.append(_Layer(original, root, prefix, environment))
        # `carried` lists all paths to copy. Those that the worktree already has are left as they are.
        kept = {path for path in environment.carried if not staging.is_free(root, path)}
        self.kept += [prefix + path for path in sorted(kept)]
        # Leave out files that were compiled from a differing source, since they would not match the worktree's.
        wanted, notes = foreign_output.without_compiled(original, environment, differing, kept)
        carrier = Carrier(original, root, wanted, self._relocation, self._progress)
        notes += carrier.carry(staged, kept)
        arrived = self._publish(staged, root, [path for path in wanted.carried if path not in kept])
        self.copied += [prefix + path for path in arrived]
        # The carrier rewrites paths in some files. Record those files, so that they do not count as somebody's work.
        prepared_state.remember_rewritten(self._root, [prefix + path for path in carrier.rewritten if path in arrived])
        notes += lock_files.notes(original, wanted, arrived, differing)
        self._notes += [f"in {repo_paths.show(prefix.rstrip('/'))}: {note}" if prefix else note for note in notes]
        for submodule in submodules.listed(root):
            mirror.make_empty(staged)
            if self._fill(original, root, prefix, submodule, staged):
                mirror.make_empty(staged)
                differing_inside = differences.between(f"{original}/{submodule.path}", f"{root}/{submodule.path}")
                self._carry_layer(f"{prefix}{submodule.path}/", differing_inside, staged)

    def _publish(self, staged: str, root: str, paths: list[str]) -> list[str]:
        """Move ``paths`` from the staging directory into ``root``, and return the paths that were moved."""
        arrived, denied = [], []
        for path in paths:
            try:
                if staging.publish(staged, root, path):
                    arrived.append(path)
            except OSError as error:
                if error.errno not in _DENIED:
                    raise
                denied.append(path)
        if denied:
            self._notes.append(f"not copied (no write permission): {path_lists.few(denied)}")
        return arrived

    def _fill(self, original: str, root: str, prefix: str, submodule: submodules.Submodule, staged: str) -> bool:
        """Check out the submodule in the worktree if needed. Return true if both checkouts now have it."""
        is_in_original = submodules.is_filled(original, submodule.path)
        if submodules.is_filled(root, submodule.path):
            return is_in_original
        path = prefix + submodule.path
        why = "the original has not checked it out"
        if is_in_original:
            self._progress(f"Checking out the submodule {repo_paths.show(path)}…")
            try:
                if submodules.fill(original, root, submodule, staged):
                    self.filled.append(path)
                    return True
                why = "its directory has other files"
            except CheckoutError as error:
                why = texts.first_line(str(error))
            self.failed.append(path)
        fix = f"git -C {texts.shell(root)} submodule update --init --recursive -- {texts.shell(submodule.path)}"
        self._notes.append(f"the submodule {repo_paths.show(path)} is not checked out: {why}. To check it out: {fix}")
        return False

    def _link_local_packages(self, layer: _Layer) -> None:
        try:
            pnpm.link_local_packages(layer.original, layer.root, layer.environment)
        except OSError as error:
            self._notes.append(f"pnpm's local packages may have others' changes: {error}. Run there: pnpm install")

    def _notes_on(self, layer: _Layer) -> Iterator[str]:
        original, root, prefix, environment = layer
        venv_paths = poetry.outside_virtualenvs(original, self._env)
        projects = [os.path.join(root, os.path.dirname(venv_path)) for venv_path in venv_paths]
        if any(poetry.passes_over_venv(project, self._env) for project in projects):
            yield "Poetry is set to ignore the worktree's .venv. Run there: export POETRY_VIRTUALENVS_IN_PROJECT=true"
        copied = {*self.copied}
        copied_here = [path for path in environment.carried if prefix + path in copied]
        if unignored := copied_here and ignored_files.not_ignored_in(root, copied_here):
            shown = path_lists.few([prefix + path for path in unignored])
            yield f"do not commit {shown}: the rule that ignores it in the original is not on the branch"
        if links := [prefix + path for path in environment.carried if self._leads_back(f"{root}/{path}")]:
            yield (
                f"{path_lists.few(links)} points into the original checkout, and a write there changes that. "
                "Remove the link, then run: synapse-git prepare"
            )

    def _leads_back(self, full: str) -> bool:
        """Return true if the path resolves into the original checkout, and not into the worktree."""
        real = os.path.realpath(full)
        return repo_paths.covers(self._original, real) and not repo_paths.covers(self._root, real)
