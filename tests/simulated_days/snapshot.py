"""The state of all repositories at one moment, read with plain Git."""

import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from tests.simulated_days import marks
from tests.simulated_days.machine import Machine
from tests.simulated_days.marks import Marks
from tests.simulated_days.oracle import Oracle

_REFS = "for-each-ref --format='%(refname:short) %(objectname)' refs/heads refs/remotes"


@dataclass(frozen=True)
class Worktree:
    """``branch`` is empty if HEAD is detached. ``texts``: each file's content. ``index``: the blob of each path."""

    machine: Machine
    root: Path
    branch: str
    head: str
    texts: dict[str, str]
    index: dict[str, str]
    unmerged: tuple[str, ...]

    @property
    def name(self) -> str:
        return self.branch or self.root.name

    @cached_property
    def files(self) -> dict[str, Marks]:
        return {path: marks.find(text) for path, text in self.texts.items()}

    @property
    def sources(self) -> dict[str, str]:
        """The content of the files that steps edit and Git does not ignore."""
        return {path: text for path, text in self.texts.items() if path.endswith((".py", ".txt"))}

    @property
    def marks(self) -> Marks:
        return marks.union(self.files.values())

    @property
    def copies(self) -> Marks:
        """The marks that are in several files, as when Git has restored a file that was moved."""
        return marks.repeated(self.files.values())

    def differences(self, other: Worktree) -> set[str]:
        """The paths of the files that are not the same in both."""
        return {path for path, _ in self.texts.items() ^ other.texts.items()}


@dataclass(frozen=True)
class Clone:
    """``refs``: the commits of local and remote-tracking branches, as ``main`` and ``origin/main``.

    ``rebased``: the tips to which an abort of the stopped rebases would return.
    """

    refs: dict[str, str]
    branches: tuple[str, ...]
    stashes: tuple[str, ...]
    rebased: tuple[str, ...]


@dataclass(frozen=True)
class Snapshot:
    """``remote``: the commits of the branches on the servers, as ``origin/main``."""

    worktrees: dict[Path, Worktree]
    clones: dict[Machine, Clone]
    remote: dict[str, str]

    def worktrees_of(self, machine: Machine) -> list[Worktree]:
        return [one for one in self.worktrees.values() if one.machine is machine]

    def paths_with(self, wanted: Marks) -> set[str]:
        return {path for one in self.worktrees.values() for path, found in one.files.items() if found & wanted}

    def all_marks(self, oracle: Oracle) -> Marks:
        """Return the marks in any file, index, stash entry or branch. A mark that only a reflog has counts as lost."""
        commits = list(self.remote.values())
        for clone in self.clones.values():
            commits += clone.stashes + clone.rebased
            commits += [clone.refs[branch] for branch in clone.branches]
        found = marks.union(map(oracle.history, commits))
        for worktree in self.worktrees.values():
            found |= worktree.marks | oracle.history(worktree.head)
            found |= marks.union(map(oracle.marks, worktree.index.values()))
        return found


def take(machines: Iterable[Machine], servers: Iterable[Path]) -> Snapshot:
    worktrees, clones, remote = {}, {}, {}
    for machine in machines:
        clones[machine] = _clone(machine)
        worktrees |= {one.root: one for one in _worktrees(machine)}
    for server in servers:
        for branch, commit in _pairs(machine.output(f"git {_REFS}", server)).items():
            remote[f"{server.stem}/{branch}"] = commit
    return Snapshot(dict(sorted(worktrees.items())), clones, remote)


def _pairs(text: str) -> dict[str, str]:
    return dict(line.split() for line in text.splitlines())


def _clone(machine: Machine) -> Clone:
    refs = _pairs(machine.output(f"git {_REFS}"))
    branches = [name for name in refs if name.partition("/")[0] not in ("origin", "upstream")]
    git_dir = machine.clone / ".git"
    stashes = []
    if (log := git_dir / "logs/refs/stash").exists():
        stashes = [line.split()[1] for line in log.read_text().splitlines()]
    # A rebase or merge that has stopped holds its autostash in a file.
    for name in ("rebase-merge/autostash", "MERGE_AUTOSTASH"):
        stashes += _read_in_each_worktree(git_dir, name)
    rebased = _read_in_each_worktree(git_dir, "rebase-merge/orig-head")
    return Clone(refs, tuple(branches), tuple(stashes), tuple(rebased))


def _read_in_each_worktree(git_dir: Path, name: str) -> list[str]:
    files = (*git_dir.glob(name), *git_dir.glob(f"worktrees/*/{name}"))
    return [file.read_text().strip() for file in files]


def _worktrees(machine: Machine) -> Iterator[Worktree]:
    for paragraph in machine.output("git worktree list --porcelain").split("\n\n"):
        fields = dict(line.partition(" ")[::2] for line in paragraph.splitlines())
        root = Path(fields["worktree"])
        branch = fields.get("branch", "").removeprefix("refs/heads/")
        yield Worktree(machine, root, branch, fields["HEAD"], _texts(root), *_index(machine, root))


def _texts(root: Path) -> dict[str, str]:
    """The content of each file below ``root``, also of ignored ones."""
    found = {}
    for directory, folders, names in os.walk(root):
        if ".git" in folders:
            folders.remove(".git")
        for name in set(names) - {".git"}:
            file = Path(directory, name)
            found[str(file.relative_to(root))] = file.read_bytes().decode(errors="replace")
    return dict(sorted(found.items()))


def _index(machine: Machine, root: Path) -> tuple[dict[str, str], tuple[str, ...]]:
    blobs, unmerged = {}, set()
    for line in machine.output("git ls-files --stage -- src", root).splitlines():
        _, blob, stage, path = line.split()
        blobs[path] = blob
        if stage != "0":
            unmerged.add(path)
    return blobs, tuple(sorted(unmerged))
