"""List the commits of main that touch a branch's files, following those files through renames."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.repo import git, uncommitted

_OPTIONS = ("-r", "-z", "--raw", "--no-abbrev", "--ignore-submodules=none")
# Whatever the user's configuration says.
_PLAIN_LOG = ("-c", "log.follow=false", "log", "--no-show-signature", "--no-color", "--no-notes", "--format=%H %P")


class FileChange(NamedTuple):
    """One file of a diff. The paths differ for a rename. ``letter``: Git's, such as ``D`` for a deletion."""

    old_path: str
    new_path: str
    letter: str


class Commit(NamedTuple):
    """``changes``: against ``parent``, which is the first one."""

    id: str
    parent: str
    changes: list[FileChange]


class MainLog:
    """Main's first-parent commits since ``base`` that touch a file of ``base..tip``. Raises: CheckoutError.

    ``commits``: oldest first. A position is an index into that list.
    """

    def __init__(self, common_dir: str, base: str, tip: str, main: str) -> None:
        self._common_dir = common_dir
        self._renamed_to = defaultdict[str, list[str]](list)
        self._positions = defaultdict[str, set[int]](set)
        paths = set[str]()
        for commit in _log(common_dir, ["--ancestry-path", "--diff-merges=separate", f"{base}..{tip}"], ()):
            paths.update(change.new_path for change in commit.changes)
        self.commits = self._following_renames(f"{base}..{main}", paths) if paths else []
        for position, commit in enumerate(self.commits):
            for change in commit.changes:
                self._positions[change.new_path].add(position)

    def names(self, change: FileChange) -> list[str]:
        """The paths at which main may have that file."""
        names = [*dict.fromkeys([change.new_path, change.old_path])]
        for name in names:  # grows, to follow a chain of renames
            names += [later for later in self._renamed_to[name] if later not in names]
        return names

    def positions(self, change: FileChange) -> set[int]:
        """The commits that touch that file."""
        return set[int]().union(*(self._positions[name] for name in self.names(change)))

    def _following_renames(self, span: str, paths: set[str]) -> list[Commit]:
        searched = set[tuple[str, str]]()
        while True:
            known = len(paths)
            commits = _log(self._common_dir, ["--first-parent", "--diff-merges=first-parent", span], paths)
            for commit in commits:
                deleted = {(commit.id, change.old_path) for change in commit.changes if change.letter == "D"}
                if not deleted <= searched:
                    searched |= deleted
                    self._add_renames(commit, paths)
            if len(paths) == known:
                break
        if not commits:
            return []
        # If a merge brought the base in, main's earlier commits lack it, and would seem to have its lines removed.
        after_base = set(git.output(self._common_dir, "rev-list", "--ancestry-path", span, "--").split())
        return [commit for commit in commits if commit.id in after_base]

    def _add_renames(self, commit: Commit, paths: set[str]) -> None:
        for change in diff(self._common_dir, commit.parent, commit.id):
            if change.letter == "R" and change.old_path in paths:
                self._renamed_to[change.old_path].append(change.new_path)
                paths.add(change.new_path)


def diff(common_dir: str, old: str, new: str) -> list[FileChange]:
    """The files that differ between two commits. Raises: CheckoutError."""
    with suppress(git.GitFailed):  # a partial clone may lack the content by which Git finds renames
        return _diff(common_dir, "--find-renames", old, new)
    return _diff(common_dir, "--no-renames", old, new)


def _diff(common_dir: str, *arguments: str) -> list[FileChange]:
    fields = _fields(common_dir, "diff-tree", *_OPTIONS, *arguments, "--")
    return [_change(facts, fields) for facts in fields]


def _log(common_dir: str, revisions: list[str], paths: Collection[str]) -> list[Commit]:
    options = (*_PLAIN_LOG, *_OPTIONS, "--no-renames", "--reverse")
    fields = _fields(common_dir, *options, *revisions, "--", *uncommitted.specs(paths))
    commits: list[Commit] = []
    for field in fields:
        if field.lstrip().startswith(":"):
            commits[-1].changes.append(_change(field, fields))
        else:
            commit, *parents = field.split()
            commits.append(Commit(commit, parents[0] if parents else "", []))
    return commits


def _fields(common_dir: str, *arguments: str) -> Iterator[str]:
    return map(repo_paths.from_bytes, uncommitted.ask(common_dir, arguments).split(b"\0")[:-1])


def _change(facts: str, fields: Iterator[str]) -> FileChange:
    """Parse one entry of Git's raw diff format. Its paths are the next ``fields``."""
    letter = facts.split()[-1][0]
    old_path = next(fields)
    return FileChange(old_path, next(fields) if letter == "R" else old_path, letter)
