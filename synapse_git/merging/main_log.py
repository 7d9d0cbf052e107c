"""List the commits of main that touch a branch's files, following those files through renames."""

from collections import defaultdict
from contextlib import suppress

from synapse_git.repo import commit_lists, commit_logs, git, uncommitted
from synapse_git.repo.commit_logs import CommitDiff, DiffEntry


class MainLog:
    """Main's first-parent commits since ``base`` that touch a file which the branch ``base..tip`` changes.

    ``commits`` lists them, oldest first. A "position" is an index into that list. Raises: CheckoutError.
    """

    def __init__(self, common_dir: str, base: str, tip: str, main: str) -> None:
        self._common_dir = common_dir
        self._renamed_to = defaultdict[str, list[str]](list)
        self._positions = defaultdict[str, set[int]](set)
        paths = set[str]()
        for commit in commit_logs.diffs(git.offline(common_dir), f"{base}..{tip}", ancestry_path=True):
            paths.update(change.new_path for change in commit.changes)
        self.commits = self._following_renames(f"{base}..{main}", paths) if paths else []
        for position, commit in enumerate(self.commits):
            for change in commit.changes:
                self._positions[change.new_path].add(position)

    def names(self, change: DiffEntry) -> list[str]:
        """Return the paths at which main may have the changed file, following main's renames."""
        names = [*dict.fromkeys([change.new_path, change.old_path])]
        for name in names:  # the list grows during the loop, which follows a chain of renames
            names += [later for later in self._renamed_to[name] if later not in names]
        return names

    def positions(self, change: DiffEntry) -> set[int]:
        """Return the positions of the commits that touch the changed file, under any of its names."""
        return set[int]().union(*(self._positions[name] for name in self.names(change)))

    def _following_renames(self, span: str, paths: set[str]) -> list[CommitDiff]:
        """Return the commits in ``span`` that touch ``paths``, and add the new names of renamed files to ``paths``."""
        searched = set[tuple[str, str]]()
        # In a log that is limited to `paths`, a rename looks like a deletion. So check each deletion for a rename, and
        # repeat the log until there are no new names.
        while True:
            path_count = len(paths)
            commits = commit_logs.diffs(
                git.offline(self._common_dir),
                span,
                first_parent=True,
                oldest_first=True,
                pathspecs=uncommitted.specs(paths),
            )
            for commit in commits:
                deleted = {(commit.id, change.old_path) for change in commit.changes if change.letter == "D"}
                if not deleted <= searched:
                    searched |= deleted
                    self._add_renames(commit, paths)
            if len(paths) == path_count:
                break
        if not commits:
            return []
        # If `base` reached main through a merge, main's commits before that merge lack its lines, and would seem to
        # have removed them. So keep only the descendants of `base`.
        after_base = set(commit_lists.ids(self._common_dir, span, ancestry_path=True))
        return [commit for commit in commits if commit.id in after_base]

    def _add_renames(self, commit: CommitDiff, paths: set[str]) -> None:
        for change in diff(self._common_dir, commit.parent, commit.id):
            if change.letter == "R" and change.old_path in paths:
                self._renamed_to[change.old_path].append(change.new_path)
                paths.add(change.new_path)


def diff(common_dir: str, old: str, new: str) -> list[DiffEntry]:
    """Return the files that differ between two commits. Raises: CheckoutError."""
    with suppress(git.GitFailed):  # a partial clone may lack the content by which Git finds renames
        return _diff(common_dir, "--find-renames", old, new)
    return _diff(common_dir, "--no-renames", old, new)


def _diff(common_dir: str, *arguments: str) -> list[DiffEntry]:
    printed = uncommitted.ask(common_dir, ["diff-tree", *commit_logs.RAW_DIFF, *arguments, "--"])
    fields = iter(git.fields(printed))
    return [DiffEntry.parse(facts, fields) for facts in fields]
