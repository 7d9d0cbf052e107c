"""Choose the files outside the commit that the pre-commit hook may need to read.

The hook runs in a private copy of the checkout. That copy has the commit's files and the usual "carried" (copied)
files, such as dependencies and ``.env``. A hook may also read the user's untracked files or ignored build output.
`HookInputs.widen` adds those, up to a size limit.
"""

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

# Files such as `.prettierrc.js` and `eslint.config.mjs` are code, but tools read them as settings.
_TOOL_SETTINGS = re.compile(r"\..*|.*\.config\.\w+")


class _Size(NamedTuple):
    entries: int
    size_bytes: int


# Limits on the added files. One file or folder may use only half of a limit, so that a huge one leaves room for others.
_MOST_UNTRACKED = _Size(2_000, 50 << 20)
_MOST_IGNORED = _Size(10_000, 200 << 20)


class HookInputs:
    """The extra files that the copy gets besides the commit. Methods may raise `CheckoutError`.

    ``present`` lists the paths that the copy already has. `widen` fills in the attributes.

    Attributes:
        compiled: the chosen files that were built from others' changes. The caller must remove them from the copy.
        left_out: the user's untracked code, and the other untracked files that exceed the limit.
    """

    def __init__(self, commit: StagedCommit, present: Collection[str]) -> None:
        self.compiled: list[str] = []
        self.left_out: list[str] = []
        self._commit = commit
        self._root = commit.work.tree.root
        self._changed = commit.work.files()
        self._present = present

    def widen(self, environment: Environment) -> Environment:
        """Return ``environment``, the files that every private copy gets, with the hook's inputs added."""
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
        # Leave out untracked code, since the commit must work without it.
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
        """Yield the untracked files that the commit lacks. Skip a file that is known to be only agents' work."""
        written_by_agents = set()
        for file in self._changed:
            # An owner is somebody who changed the file. `agents` is empty for the user, and a doubtful owner may be the
            # user.
            if all(owner.agents and not owner.is_doubtful for owner in file.owners):
                written_by_agents.add(index.argument(file.path))
        # `private` is a separate index that holds the content of the commit.
        listed = self._commit.private.git("ls-files", "-z", "--others", "--exclude-standard")
        for path in os.fsdecode(listed).split("\0")[:-1]:
            if path not in written_by_agents and path not in self._present:
                yield path.rstrip("/")

    def _compiled_from_others(self, built: Mapping[str, Iterable[str]]) -> Iterator[str]:
        """Yield the files in ``built`` that were probably compiled from changes that are not part of the commit.

        Such a file is named after a source that somebody else has changed, and was written after those changes began.

        ``built`` maps each ignored folder to the files in it. A single ignored file is its own key.
        """
        sources_by_stem = defaultdict[str, dict[str, float]](dict)
        for file in self._changed:
            source = index.argument(file.path)
            if file.others(self._commit.chosen) and not source.endswith(foreign_output.PROSE):
                stem = os.path.splitext(os.path.basename(source))[0]
                sources_by_stem[stem][source] = file.state.since
        for top, paths in built.items():
            for path in paths:
                stems = sources_by_stem.keys() & foreign_output.stems(os.path.basename(path))
                namesakes = (*sources_by_stem[stem].items() for stem in stems)
                changed_at = [since for source, since in namesakes if self._is_same_package(source, top, path)]
                if changed_at and files.written_at(f"{self._root}/{path}") >= min(changed_at):
                    yield path

    def _is_same_package(self, source: str, top: str, output: str) -> bool:
        """Return true if ``output``, which is in the ignored path ``top``, may be built from the package of ``source``.

        Equal names are not enough. In a monorepo, each package has an `index.ts`, and `core/dist/index.js` is not built
        from `web/index.ts`.
        """
        beside_output = os.path.dirname(top)
        if not repo_paths.covers(beside_output, source):
            return False
        for folder in repo_paths.upwards(os.path.dirname(source)):
            if folder == beside_output:
                break
            if any(map(package_managers.is_manifest, files.names_in(f"{self._root}/{folder}"))):
                # The source is in a nested package. Some tools build that into the outer folder, as `dist/web`.
                return os.path.basename(folder) in output.split("/")
        return True


def _is_code(path: str) -> bool:
    is_data = parsers.language(path) in ("", "JSON", "TOML")
    return not is_data and not _TOOL_SETTINGS.fullmatch(os.path.basename(path))


def _within_limit(root: str, paths: Iterable[str], limit: _Size) -> dict[str, list[str]]:
    """Select the files and whole folders that fit into ``limit``, starting with those nearest to the root.

    Return a mapping from each selected path to the files that it contains.
    """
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
    """Return the files at or below ``top``, and their total size. Raises: OSError.

    Return None as soon as they exceed ``room``, or if ``top`` contains another repository.
    """
    file_paths, pending = [], [top]
    entries, size_bytes = 1, 0
    while pending:
        path = pending.pop()
        # If `top` itself is a symlink, its target is copied, so measure the target.
        status = os.stat(f"{root}/{path}", follow_symlinks=path == top)
        if stat.S_ISDIR(status.st_mode):
            names = os.listdir(f"{root}/{path}")
            entries += len(names)
            if ".git" in names or entries > room.entries:
                return None
            pending += [f"{path}/{name}" for name in names]
        else:
            file_paths.append(path)
            size_bytes += status.st_size
            if size_bytes > room.size_bytes:
                return None
    return file_paths, _Size(entries, size_bytes)
