"""Choose the files outside the commit that a hook may read: the person's untracked files, and build output."""

from __future__ import annotations

import os
import re
import stat
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files, package_managers, repo_paths
from synapse_git.changes.commit.committing import StagedCommit
from synapse_git.changes.plumbing import index
from synapse_git.history.storage import selection
from synapse_git.isolation.environment import foreign_output, ignored_files
from synapse_git.isolation.environment.ignored_files import Environment
from synapse_git.languages import parsers

# Tools take such files as settings, although they are code: `.prettierrc.js`, `eslint.config.mjs`.
_TOOL_SETTINGS = re.compile(r"\..*|.*\.config\.\w+")


class _Size(NamedTuple):
    entries: int
    size_bytes: int


# One file or folder may take half of each, so that a huge one leaves room for the others.
_MOST_UNTRACKED = _Size(2_000, 50 << 20)
_MOST_IGNORED = _Size(10_000, 200 << 20)


class HookInputs:
    """What the copy gets besides the commit. ``present``: the paths that it has already.

    After `widen`, ``compiled`` lists the chosen files that were built from others' changes, for the caller to remove.
    ``left_out`` lists the person's untracked code, and the other untracked files beyond the limit.
    Methods may raise `CheckoutError`.
    """

    def __init__(self, commit: StagedCommit, present: Collection[str]) -> None:
        self.compiled: list[str] = []
        self.left_out: list[str] = []
        self._commit = commit
        self._root = commit.work.tree.root
        self._changed = commit.work.files()
        self._present = present

    def widen(self, environment: Environment) -> Environment:
        """Add the files to those that every private copy has."""
        carried = {*environment.carried}
        chosen = [*self._choose_untracked(carried), *self._choose_output(environment.ignored - carried, carried)]
        folders = {path for path in chosen if os.path.isdir(f"{self._root}/{path}")}
        return environment._replace(
            dependencies=[*environment.dependencies, *sorted(folders)],
            included=[*environment.included, *(path for path in chosen if path not in folders)],
        )

    def _choose_untracked(self, carried: Collection[str]) -> list[str]:
        untracked = [path for path in self._untracked() if not ignored_files.is_within(path, carried)]
        if not untracked:
            return []
        requested = {*untracked}.intersection(ignored_files.listed_for_copies(self._root))
        # Code stays out, since the commit must work without it.
        data = [path for path in untracked if path not in requested and not _is_code(path)]
        fitting = _within_limit(self._root, data, _MOST_UNTRACKED)
        self.left_out = [path for path in untracked if path not in requested and path not in fitting]
        return [*sorted(requested), *fitting]

    def _choose_output(self, ignored: Iterable[str], carried: Collection[str]) -> list[str]:
        important = ignored_files.without_caches(ignored)
        wanted = [path for path in important if not selection.is_compiled(path) and not selection.is_temporary(path)]
        fitting = _within_limit(self._root, wanted, _MOST_IGNORED)
        self.compiled = [path for path in self._compiled_from_others(fitting) if path not in carried]
        return [*fitting]

    def _untracked(self) -> Iterator[str]:
        """List the person's files that the commit lacks."""
        of_agents = set()
        for file in self._changed:
            if all(owner.agents and not owner.is_doubtful for owner in file.owners):
                of_agents.add(index.argument(file.path))
        listed = self._commit.private.git("ls-files", "-z", "--others", "--exclude-standard")
        for path in os.fsdecode(listed).split("\0")[:-1]:
            if path not in of_agents and path not in self._present:
                yield path.rstrip("/")

    def _compiled_from_others(self, built: Mapping[str, Iterable[str]]) -> Iterator[str]:
        """Select the files that are named after a source with others' changes, and were written since those began.

        ``built``: the files in each ignored folder. A file that is ignored by itself is its own key.
        """
        sources = defaultdict[str, dict[str, float]](dict)
        for file in self._changed:
            source = index.argument(file.path)
            if file.others(self._commit.chosen) and not source.endswith(foreign_output.PROSE):
                stem = os.path.splitext(os.path.basename(source))[0]
                sources[stem][source] = file.state.since
        for top, paths in built.items():
            for path in paths:
                stems = sources.keys() & foreign_output.stems(os.path.basename(path))
                namesakes = (entry for stem in stems for entry in sources[stem].items())
                changed_at = [since for source, since in namesakes if self._is_same_package(source, top, path)]
                if changed_at and files.written_at(f"{self._root}/{path}") >= min(changed_at):
                    yield path

    def _is_same_package(self, source: str, top: str, output: str) -> bool:
        """Can ``output``, which lies in the ignored ``top``, be built from the package of ``source``?

        Each package of a monorepo has an `index.ts`, and `core/dist/index.js` says nothing about the one in `web`.
        """
        beside_output = os.path.dirname(top)
        if not repo_paths.covers(beside_output, source):
            return False
        for folder in repo_paths.upwards(os.path.dirname(source)):
            if folder == beside_output:
                break
            if _has_manifest(f"{self._root}/{folder}"):
                # The source is in a nested package. Some tools build that into the outer folder, as `dist/web`.
                return os.path.basename(folder) in output.split("/")
        return True


def _has_manifest(folder: str) -> bool:
    try:
        return any(map(package_managers.is_manifest, os.listdir(folder)))
    except OSError:  # the others may have deleted the folder
        return False


def _is_code(path: str) -> bool:
    is_data = parsers.language(path) in ("", "JSON", "TOML")
    return not is_data and not _TOOL_SETTINGS.fullmatch(os.path.basename(path))


def _within_limit(root: str, paths: Iterable[str], limit: _Size) -> dict[str, list[str]]:
    """Select the files and whole folders that fit, those near the root first. Each comes with the files in it."""
    chosen = {}
    entries_left, bytes_left = limit
    for path in sorted(paths, key=lambda path: (path.count("/"), path)):
        if not entries_left:
            break
        room = _Size(min(entries_left, limit.entries // 2), min(bytes_left, limit.size_bytes // 2))
        with suppress(OSError):  # a build may be replacing it
            if measured := _measure(root, path, room):
                chosen[path], size = measured
                entries_left -= size.entries
                bytes_left -= size.size_bytes
    return chosen


def _measure(root: str, top: str, room: _Size) -> tuple[list[str], _Size] | None:
    """List the files at ``top``. None as soon as they exceed ``room``, or for another repository. Raises: OSError."""
    found, waiting = [], [top]
    entries, size_bytes = 1, 0
    while waiting:
        path = waiting.pop()
        # A link at the top is copied as what it leads to.
        status = os.stat(f"{root}/{path}", follow_symlinks=path == top)
        if stat.S_ISDIR(status.st_mode):
            names = os.listdir(f"{root}/{path}")
            entries += len(names)
            if ".git" in names or entries > room.entries:
                return None
            waiting += [f"{path}/{name}" for name in names]
        else:
            found.append(path)
            size_bytes += status.st_size
            if size_bytes > room.size_bytes:
                return None
    return found, _Size(entries, size_bytes)
