"""Keep the files in a private copy of a checkout equal to a commit plus some uncommitted changes.

The copy is reused from one command to the next. A "refresh" rewrites only the files that differ from what is wanted. It
is split into `CopiedTree.start_refresh` and `CopiedTree.finish_refresh`, so that Git can scan in the background.

Git runs with the original's git dir, so that the original's filters and ignore rules apply. But it uses a separate
index file, which belongs to the copy.
"""

import os
import stat
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

import msgspec

from synapse_git.base import files, repo_paths
from synapse_git.changes.plumbing import index
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.isolation.alone import own_changes, own_repository
from synapse_git.isolation.alone.own_changes import OwnChange
from synapse_git.isolation.environment.ignored_files import is_within
from synapse_git.isolation.files import mirror
from synapse_git.repo import git, no_hooks, refs

_VERSION = 1
# The timeout is long, because filters may have large files to convert.
_TIMEOUT_S = 3600.0
_SETTINGS = (
    "core.splitIndex=false",
    "core.ignoreStat=false",
    "core.untrackedCache=true",
    "status.showUntrackedFiles=all",
    "index.sparse=false",
    "submodule.recurse=false",
    "checkout.workers=0",
)
# `git status` caches what it finds in the copy's index, which makes the next call fast.
_STATUS = ("status", "--porcelain=v1", "-z", "--no-renames", "--ignore-submodules=all")


class _State(msgspec.Struct, frozen=True):
    """What is stored about a copy between runs. Paths are bytes, because they need not be valid text.

    Attributes:
        head: the commit that the copy's index has, or None before the first checkout.
        links: the symbolic links in that commit.
        placed: the paths that were put into the copy on top of the commit. Git may ignore them, so they must be
            remembered in order to be removed.
    """

    version: int = _VERSION
    head: str | None = None
    links: Sequence[bytes] = ()
    placed: Sequence[bytes] = ()


class FileStatus(NamedTuple):
    """The tracked files that have changed, and the new files that Git does not ignore."""

    changed: list[str]
    untracked: list[str]


class CopiedTree:
    """The copy at ``root`` of the files of one repository, ``original``.

    The copy's index and state are stored in files whose paths begin with ``state_path``. Methods may raise
    `CheckoutError` and `OSError`.
    """

    def __init__(self, original: WorkingTree, root: str, state_path: str) -> None:
        self.root = root
        self._original = original
        self._index_file = f"{state_path}.index"
        self._state_file = f"{state_path}.state"
        self._state = self._read_state()
        self._stamps: dict[str, tuple[int, ...]] = {}
        self._changes: Sequence[OwnChange] = ()
        self._comparison: git.GitProcess | None = None

    @property
    def links(self) -> list[str]:
        """The symbolic links of the commit."""
        return [*map(os.fsdecode, self._state.links)]

    def start_refresh(self, head: str) -> None:
        """Start comparing the files with the commit ``head`` in the background, and rewrite the copy's ``.git``."""
        if self._is_at(head):
            mirror.remove(f"{self._index_file}.lock")
            self._comparison = self._start_git(*_STATUS)
        own_repository.write(self._original, self.root, head)

    def cancel(self) -> None:
        """Stop the comparison that `start_refresh` has started, if it is still running."""
        if self._comparison:
            self._comparison.cancel()

    def finish_refresh(self, head: str, changes: Sequence[OwnChange], spared: Collection[str]) -> None:
        """Make the copy's files equal to the commit ``head`` plus ``changes``.

        Ignored files are left in place, so that builds keep their caches. So are the paths in ``spared``, which the
        caller fills itself.
        """
        scan = _parse_status(self._wait_for(self._comparison)) if self._comparison else None
        changed = {change.path for change in changes}
        placed = [*map(os.fsencode, [*changed, *spared])]
        obsolete = [*map(os.fsdecode, {*self._state.placed}.difference(placed))]
        for path in obsolete:
            mirror.remove_below(self.root, path)
        is_at_head = self._is_at(head)
        self._save(_State(head=head if is_at_head else None, links=self._state.links, placed=placed))
        mirror.remove(f"{self._index_file}.lock")
        if not is_at_head:
            self._git("read-tree", *(["--reset", "-u", head] if head else ["--empty"]))
            self._save(_State(head=head, links=self._list_links(), placed=placed))
        old_stamps = {path: self._stamp(path) for path in changed}
        for change in changes:
            own_changes.write(change, self._original.root, self.root)
        self._stamps = {path: self._stamp(path) for path in changed}
        self._changes = changes
        rewritten = [path for path in changed if old_stamps[path] != self._stamps[path]]
        # The background scan ran before the changes above. It is out of date if paths were removed, if a .gitignore was
        # rewritten, or if a file is new: that file may have taken the place of a directory, or the reverse.
        is_scan_valid = not (obsolete or _has_ignore_file(rewritten)) and all(old_stamps[path] for path in rewritten)
        status = scan if is_scan_valid and scan else self._status()
        repaired = self._repair(status, changed, {*spared})
        # A repaired .gitignore changes which files count as untracked, so scan again.
        if _has_ignore_file(repaired):
            self._repair(self._status(), changed, {*spared})
        own_repository.put_index(self.root, self._index_file)
        for path in (*repaired, *rewritten):
            self._remove_bytecode(path)

    def has_new_commits(self) -> bool:
        """Return true if HEAD of the copy's own repository has moved since the refresh."""
        return refs.head(f"{self.root}/.git") not in ("", self._state.head)

    def status_since_refresh(self) -> FileStatus:
        """List the files that were changed or created since the refresh."""
        status = self._status()
        changed = [path for path in status.changed if path not in self._stamps]
        for change in self._changes:
            is_touched = self._stamp(change.path) != self._stamps[change.path]
            # Compare the content too. An installer rewrites its lock file even if nothing in it changes.
            if is_touched and not own_changes.is_intact(change, self._original.root, self.root):
                changed.append(change.path)
        placed = {*map(os.fsdecode, self._state.placed)}
        return FileStatus(sorted(changed), [path for path in status.untracked if not is_within(path, placed)])

    def _is_at(self, head: str) -> bool:
        return self._state.head == head and os.path.exists(self._index_file)

    def _repair(self, status: FileStatus, changed: Collection[str], spared: Collection[str]) -> list[str]:
        """Delete or restore each file that differs from the commit, apart from ``changed`` and ``spared``.

        Return the paths that were deleted or restored.
        """
        strays = [path for path in status.untracked if path not in changed and not is_within(path, spared)]
        for path in strays:
            mirror.remove_below(self.root, path)
        if outdated := [path for path in status.changed if path not in changed]:
            listed = b"".join(os.fsencode(path) + b"\0" for path in outdated)
            with git.deadline(_TIMEOUT_S):
                words = [*self._options(), "checkout-index", "--force", "--index", "-z", "--stdin"]
                index.run(self.root, words, self._variables(), listed)
        return [*strays, *outdated]

    def _remove_bytecode(self, path: str) -> None:
        """Delete the cached bytecode of a Python file that was replaced or removed.

        Python would use the stale bytecode if the new source has the same size, and was written in the same second.
        """
        folder, name = os.path.split(path)
        cache = os.path.join(folder, "__pycache__")
        if name.endswith(".py") and mirror.is_directory(f"{self.root}/{cache}"):
            for compiled in os.listdir(f"{self.root}/{cache}"):
                if compiled.startswith(name.removesuffix("py")):
                    mirror.remove_below(self.root, f"{cache}/{compiled}")

    def _status(self, *options: str) -> FileStatus:
        return _parse_status(self._git(*_STATUS, *options))

    def _list_links(self) -> list[bytes]:
        rows = self._git("ls-files", "--stage", "-z").split(b"\0")
        return [row.partition(b"\t")[2] for row in rows if row.startswith(b"%o " % stat.S_IFLNK)]

    def _git(self, *arguments: str) -> bytes:
        return self._wait_for(self._start_git(*arguments))

    def _start_git(self, *arguments: str) -> git.GitProcess:
        env = git.scrubbed(os.environ) | self._variables()
        return git.GitProcess(["-C", self.root, *self._options(), *arguments], env, owns_index=True)

    def _wait_for(self, process: git.GitProcess) -> bytes:
        with git.deadline(_TIMEOUT_S):
            return process.result()

    def _options(self) -> list[str]:
        return [*no_hooks.OPTIONS, *(word for setting in _SETTINGS for word in ("-c", setting))]

    def _variables(self) -> dict[str, str]:
        return {"GIT_DIR": self._original.git_dir, "GIT_WORK_TREE": self.root, "GIT_INDEX_FILE": self._index_file}

    def _stamp(self, path: str) -> tuple[int, ...]:
        """Return values from ``stat`` that change when the file is rewritten, or () if no file is at ``path``."""
        status = files.stat_or_none(f"{self.root}/{path}", follow_symlinks=False)
        if status and not stat.S_ISDIR(status.st_mode):
            return status.st_ino, status.st_mode, status.st_size, status.st_mtime_ns
        return ()

    def _read_state(self) -> _State:
        """Read the stored state. Raises: OSError, if the file is damaged or has another release's format."""
        try:
            state = msgspec.json.decode(mirror.read(self._state_file), type=_State)
        except FileNotFoundError:
            return _State()
        except msgspec.DecodeError as error:
            raise OSError(f"{repo_paths.show(self._state_file)} is damaged") from error
        if state.version != _VERSION:
            raise OSError(f"{repo_paths.show(self._state_file)} is of another release")
        return state

    def _save(self, state: _State) -> None:
        self._state = state
        mirror.put_file(self._state_file, msgspec.json.encode(state), 0o600)


def _parse_status(listed: bytes) -> FileStatus:
    # Git runs with the original's HEAD, so only the second status letter, which compares a file with the copy's index,
    # is of use.
    rows = [(row[1], row[3:].rstrip("/")) for row in os.fsdecode(listed).split("\0")[:-1]]
    changed = [path for letter, path in rows if letter not in " ?"]
    return FileStatus(changed, [path for letter, path in rows if letter == "?"])


def _has_ignore_file(paths: Iterable[str]) -> bool:
    return any(os.path.basename(path) == ".gitignore" for path in paths)
