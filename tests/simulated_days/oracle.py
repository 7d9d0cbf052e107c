"""Plain Git's answers: which marks a commit has, and whether two commits merge.

The oracle has a repository of its own that borrows the objects of all others. So it sees what a shallow or partial
clone lacks, and asking it changes nothing in a clone.
"""

import re
import subprocess
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import NamedTuple

from tests.simulated_days import marks
from tests.simulated_days.marks import Marks

_LFS_POINTER = re.compile(r"^oid sha256:(\w+)$", re.MULTILINE)
_TREE_ENTRY = re.compile(rb"(\d+) [^\0]+\0(.{20})", re.DOTALL)
_SUBMODULE_MODE = b"160000"


class Change(NamedTuple):
    added: Marks
    removed: Marks


class Oracle:
    def __init__(self, top: Path, git_dirs: Iterable[Path], env: dict[str, str], attributes: str) -> None:
        self._top = top
        self._git_dir = top / "oracle.git"
        self._env = env | {"GIT_DIR": str(self._git_dir)}
        self._git("init", "-q", "--bare", "--template=")
        (self._git_dir / "info").mkdir()
        (self._git_dir / "info/attributes").write_text(attributes)
        (self._git_dir / "objects/info/alternates").write_text("".join(f"{one}/objects\n" for one in git_dirs))
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "start_new_session": True}
        self._objects = subprocess.Popen(["git", "cat-file", "--batch"], env=self._env, **pipes)
        self.marks = cache(self._marks)
        self.history = cache(self._history)
        self.files = cache(self._files)
        self.texts = cache(self._texts)

    def close(self) -> None:
        with self._objects:
            self._objects.kill()

    def merge_base(self, one: str, other: str) -> str:
        return self._git("merge-base", one, other).stdout.strip()

    def contains(self, commit: str, ancestor: str) -> bool:
        return self.merge_base(commit, ancestor) == ancestor

    def share_a_patch(self, one: str, other: str) -> bool:
        """Return true if both histories have a copy of the same commit, as after a rebase or a cherry-pick."""
        return "=" in self._git("rev-list", "--cherry-mark", "--no-merges", f"{one}...{other}").stdout

    def change(self, commit: str, since: str) -> Change:
        """Return the marks that ``commit`` has added and removed since its merge base with ``since``."""
        start = self.marks(self.merge_base(commit, since))
        return Change(self.marks(commit) - start, start - self.marks(commit))

    def commits_called(self, subject: str, tips: Iterable[str]) -> list[str]:
        lines = self._git("log", "--format=%H %s", *tips).stdout.splitlines()
        return [line.split()[0] for line in lines if line.partition(" ")[2] == subject]

    def added_by(self, commit: str) -> Marks:
        """Return the marks that a commit or a stash entry adds to the history of its first parent."""
        return self.history(commit) - self.history(f"{commit}^")

    def differences(self, one: str, other: str) -> set[str]:
        """The paths whose marks are not the same in both commits."""
        return {path for path, _ in self.files(one).items() ^ self.files(other).items()}

    def merge(self, one: str, other: str) -> str | None:
        """The merge commit, or None if they conflict."""
        merged = self._git("merge-tree", "--write-tree", one, other)
        if merged.returncode:
            return None
        return self._git("commit-tree", "-m", "Merge", "-p", one, "-p", other, merged.stdout.strip()).stdout.strip()

    def commit_files(self, root: Path, head: str) -> str:
        """Commit the worktree's files in the oracle's repository. Return ``head`` if nothing is uncommitted."""
        (self._git_dir / "index").unlink(missing_ok=True)
        self._git("read-tree", head)
        self._git("-C", str(root), "--work-tree=.", "add", "-A")
        tree = self._git("write-tree").stdout.strip()
        if tree == self._git("rev-parse", f"{head}^{{tree}}").stdout.strip():
            return head
        return self._git("commit-tree", "-m", "Uncommitted", "-p", head, tree).stdout.strip()

    def in_lfs(self, digest: str) -> str:
        return (self._top / "lfs/objects" / digest[:2] / digest[2:4] / digest).read_text()

    def _marks(self, name: str) -> Marks:
        """The marks in a commit's files, in a tree or in a blob."""
        kind, content = self._read(name)
        if kind == "commit":
            return self.marks(content.split()[1].decode())
        if kind == "tree":
            return marks.union(map(self.marks, _entries(content)))
        return marks.find(self._text(content))

    def _files(self, commit: str) -> dict[str, marks.Order]:
        """The marks of each source file in a commit."""
        return {path: marks.in_order(text) for path, text in self.texts(commit).items()}

    def _texts(self, commit: str) -> dict[str, str]:
        """The content of each source file in a commit."""
        texts = {}
        for line in self._git("ls-tree", "-r", commit, "src").stdout.splitlines():
            _, _, blob, path = line.split()
            texts[path] = self._text(self._read(blob)[1])
        return texts

    def _text(self, content: bytes) -> str:
        """A blob's text, with what it points to in Git LFS."""
        text = content.decode(errors="replace")
        for digest in _LFS_POINTER.findall(text):
            text += self.in_lfs(digest)
        return text

    def _history(self, commit: str) -> Marks:
        """The marks in a commit and all of its ancestors."""
        header = self._read(commit)[1].partition(b"\n\n")[0].decode()
        parents = re.findall(r"^parent (\w+)$", header, re.MULTILINE)
        return self.marks(commit) | marks.union(map(self.history, parents))

    def _read(self, name: str) -> tuple[str, bytes]:
        self._objects.stdin.write(f"{name}\n".encode())
        self._objects.stdin.flush()
        _, kind, size = self._objects.stdout.readline().decode().split()
        return kind, self._objects.stdout.read(int(size) + 1)[:-1]

    def _git(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run Git in the oracle's repository. Exit status 1 is an answer, such as "conflict". A higher one raises."""
        ran = subprocess.run(["git", *words], cwd=self._top, env=self._env, capture_output=True, text=True)
        if ran.returncode > 1:
            raise RuntimeError(f"the oracle's git {' '.join(words)} failed: {ran.stderr}")
        return ran


def _entries(tree: bytes) -> Iterator[str]:
    for mode, name in _TREE_ENTRY.findall(tree):
        if mode != _SUBMODULE_MODE:
            yield name.hex()
