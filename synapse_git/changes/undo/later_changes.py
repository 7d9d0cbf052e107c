"""Find what has changed in a checkout since a turn, committed or not: renames, and new uses of its names.

It compares contents and needs no commit of the turn, which an amend, a rebase or a squash would replace.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from functools import cached_property

from synapse_git.base import repo_paths
from synapse_git.changes.dividing.cuts import Cut, Paths
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MAX_HEAD_MOVES, MISSING, FileVersions, Version
from synapse_git.changes.undo import hunks
from synapse_git.changes.undo.steps import present_version
from synapse_git.changes.undo.turn_choice import LATER
from synapse_git.changes.work.checkout_work import Work
from synapse_git.changes.work.separation import Selection
from synapse_git.history.lines import line_matching
from synapse_git.languages import parsers
from synapse_git.repo import git, refs


class LaterChanges:
    """``since``: a Unix time. Methods may raise `CheckoutError`."""

    def __init__(self, work: Work, versions: FileVersions, since: float) -> None:
        self._work = work
        self._versions = versions
        self._since = since
        self._head = refs.head(work.tree.git_dir)
        self._line_sets: dict[Version, set[bytes]] = {}

    def follow(self, version: Version, known: Collection[str]) -> Version:
        """What the file with this version is now. ``known``: the paths of other files, which may look like it."""
        now = present_version(self._work, version.path)
        if not version.mode or self.most_similar(version, [now]):
            return now
        path = version.path
        for old_path, new_path in self._committed_renames:
            if old_path == path:
                path = new_path
        renamed = present_version(self._work, path)
        if renamed.mode and (not now.mode or self.most_similar(version, [renamed])):
            return renamed
        latest = self._work.store.latest_entries_of(self._work.worktree, path, limit=1)
        if now.mode or any(stored.entry.undone for stored in latest):
            return now
        # The rename may be uncommitted, or squashed into the commit that added the file.
        created = []
        for old, new in self._changed:
            if not (old.mode or new.path in known or self._was_uncommitted_file(new.path)):
                created.append(new)
        return self.most_similar(version, created) or now

    def most_similar(self, version: Version, candidates: Iterable[Version]) -> Version | None:
        """The candidate that shares most of its lines with ``version``, if that is enough for a rename."""
        lines, name = self._line_set(version), version.path.rpartition("/")[2]
        ranked = []
        for candidate in candidates:
            others = self._line_set(candidate)
            share = len(lines & others) / max(len(lines), len(others), 1)
            if share >= line_matching.RENAME_SHARE:
                ranked.append((share, candidate.path.rpartition("/")[2] == name, candidate))
        return max(ranked)[-1] if ranked else None

    def cuts(self, involved: Collection[str]) -> Iterator[Cut]:
        """The other changed files in the languages of ``involved``, for the check of names."""
        families = {parsers.family(path) for path in involved} - {""}
        if not families:
            return
        for old, new in self._changed:
            path = new.path
            if path in involved or parsers.family(path) not in families:
                continue
            content = self._content(new)
            lines = hunks.by_diff(self._content(old), content, frozenset({LATER}))
            present = path if new.mode else ""
            paths = Paths(path if old.mode else "", present, present)
            selection = Selection(lines, [not line.removed_by for line in lines])
            yield Cut(paths, selection, content, lambda _: True, is_earlier=True)

    @cached_property
    def _base(self) -> str:
        """HEAD at that time, or as near to it as is known. The reflog counts whole seconds."""
        moves = refs.head_log(self._work.tree.git_dir, MAX_HEAD_MOVES)
        for move in moves:
            if move.at < int(self._since):
                return move.commit
        if not self._head:
            return ""
        before = f"--min-age={int(self._since) - 1}"
        dated = git.output(self._work.tree.root, "rev-list", "-1", "--first-parent", before, self._head)
        return dated or (moves[-1].commit if moves else self._head)

    @cached_property
    def _changed(self) -> list[tuple[Version, Version]]:
        """Each changed file, then and now."""
        paths = {file.path for file in self._work.files()}
        paths.update(self._fields("diff-tree", "-r", "--name-only", self._base, self._head))
        changed = []
        for path in sorted(paths - self._work.tree.hidden_paths()):
            old = Version.of_git(path, index.file_at(self._work.tree, self._base, path))
            changed.append((old, present_version(self._work, path)))
        return changed

    @cached_property
    def _committed_renames(self) -> list[tuple[str, str]]:
        """The old and the new path of each, oldest first."""
        order = ("--reverse", "--topo-order", "--no-show-signature", "--format=")
        fields = self._fields("log", *order, "-M", "--diff-filter=R", "--name-status", f"{self._base}..{self._head}")
        return list(zip(fields[1::3], fields[2::3], strict=True))

    def _was_uncommitted_file(self, path: str) -> bool:
        """Was a file at ``path`` at that time, which no commit had yet?"""
        for stored in self._work.store.entries_of(self._work.worktree, path):
            if stored.entry.at <= self._since:
                return bool(stored.entry.after.mode) and not stored.entry.at_head
        return False

    def _fields(self, *words: str) -> list[str]:
        if self._base == self._head:
            return []
        printed = index.run(self._work.tree.root, [*words, "-z"], {})
        return [repo_paths.from_bytes(field) for field in printed.split(b"\0") if field]

    def _content(self, version: Version) -> bytes:
        blob = self._versions.load(version) or MISSING
        return (blob.content or b"").replace(b"\r\n", b"\n")

    def _line_set(self, version: Version) -> set[bytes]:
        if version not in self._line_sets:
            lines = self._content(version).splitlines()
            self._line_sets[version] = set(filter(line_matching.is_significant, lines))
        return self._line_sets[version]
