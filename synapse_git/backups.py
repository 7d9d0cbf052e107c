"""Copies of unfinished work.

A copy holds every file of a worktree that differs from HEAD: changed, staged, or new and not ignored. Copies are
commits in a repository of our own, ``<common git dir>/synapse/copies``, one branch for each worktree. The user's
objects, index and references are never written to. `recover` brings files back from here.
"""

from __future__ import annotations

import json
import os
import stat
import subprocess
import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import NamedTuple

import pygit2
from pygit2.enums import FileMode, RepositoryOpenFlag

from synapse_git import checkout, checkout_ids, files, git, repo_paths, uncommitted
from synapse_git.errors import CheckoutError

MAX_FILE_BYTES = 4 * 1024 * 1024
KEEP_S = 14 * 86_400.0
MAX_COPIES = 500
MAX_STORE_BYTES = 256 * 1024 * 1024
# One copy reads so much that is new at most. The rest is left for the next one.
_MAX_NEW_BYTES = 64 * 1024 * 1024
_MAX_FILES = 10_000
# After so many copies, or so many bytes, old ones are dropped and the rest is packed.
_TIDY_AFTER_COPIES = 100
_TIDY_AFTER_BYTES = 64 * 1024 * 1024

_LOCK_DEADLINE_S = 2.0
# Some file systems store times in steps of two seconds.
_TIME_STEP_S = 2.0

_REFS = "refs/copies/"
_MAIN = "main-worktree"
_AUTHOR = ("synapse-git", "synapse-git@localhost")

_Broken = (pygit2.GitError, OSError, KeyError, ValueError)


class File(NamedTuple):
    """``blob``: Git's id of the content, '' if it is not kept. Only of a file that was looked at just now are known
    ``changed_at`` (Unix seconds), and whether it is ``new``: Git does not track it.
    """

    mode: int
    blob: str
    changed_at: float = 0.0
    new: bool = False


class Copy(NamedTuple):
    """What differed from HEAD at ``at`` (Unix seconds). Paths are text, relative to ``root``, as in `scope`.

    ``gone``: files that HEAD has and the worktree has not, and since when. ``complete``: nothing was left for the next
    copy. ``problem``: why it could not be stored, '' if it was.
    """

    at: float
    reason: str
    root: str
    branch: str
    head: str
    files: dict[str, File]
    gone: dict[str, float]
    complete: bool = True
    problem: str = ""

    def same_as(self, other: Copy) -> bool:
        return self._compared() == other._compared()

    def _compared(self) -> tuple[object, ...]:
        files = {path: (file.mode, file.blob) for path, file in self.files.items() if file.blob}
        return (self.root, self.branch, self.head, files, self.gone.keys())


def keep_copy(checkout_root: str, git_dir: str, reason: str, touched: Collection[str] = ()) -> str:
    """Keep a copy of all unfinished work in a worktree, now. Quick, and safe from several processes at once.

    Never raises: returns why no copy could be kept, '' if all went well.
    """
    try:
        return Copies(checkout.shared(git_dir), git_dir).keep(checkout_root, reason, touched).problem
    except CheckoutError as error:
        return str(error)


def of_repository(common_dir: str) -> list[Copies]:
    """The copies of every worktree that has any, also of those that were removed."""
    repository, _ = _opened(folder(common_dir))
    names = [name.removeprefix(_REFS) for name in repository.references] if repository else []
    return [Copies(common_dir, common_dir if name == _MAIN else f"{common_dir}/{name}") for name in names]


def folder(common_dir: str) -> str:
    """Where the copies of a repository lie."""
    return f"{common_dir}/{checkout_ids.FOLDER}/copies"


def make_store(common_dir: str) -> str:
    """Where objects that nothing leads to may be written as well: they go when the copies are tidied.

    Raises: CheckoutError.
    """
    repository, problem = _opened(folder(common_dir), make=True)
    if repository is None:
        raise CheckoutError(problem)
    return f"{folder(common_dir)}/objects"


class Copies:
    """The copies of the worktree with the git dir ``git_dir``."""

    def __init__(self, common_dir: str, git_dir: str) -> None:
        self.git_dir = os.path.normpath(git_dir)
        self._common_dir = common_dir
        self._folder = folder(common_dir)
        main = self.git_dir == common_dir
        self.name = _REFS + (_MAIN if main else f"worktrees/{os.path.basename(self.git_dir)}")

    def keep(self, root: str, reason: str, touched: Collection[str] = (), also: Collection[str] = ()) -> Copy:
        """Keep what differs from HEAD in the worktree at ``root`` now, unless the last copy has the same.

        ``reason``: shown beside what was lost after it, '' for none.
        ``touched``: if given, nothing else has changed since the last copy, which saves a look at every file.
        ``also``: files to keep as well although they are ignored, over 4 MB or as HEAD has them.

        Raises: CheckoutError, where Git does not say what has changed, or another process holds the lock for too long.
        """
        with _locked(os.path.dirname(self._folder)):
            repository, problem = _opened(self._folder, make=True)
            last = self._last(repository)
            now = time.time()
            found = uncommitted.find(root, touched if last else ())
            if touched and last and found.head != last.head:
                found, touched = uncommitted.find(root), ()
            # If the clock was set back, nobody can tell what is older than the last copy.
            reader = _Reader(root, repository, last if last and last.at <= now else None)
            if touched and last:
                reader.take_over(last, set(touched))
            for path, state in sorted(found.paths.items(), key=lambda pair: (pair[1] == uncommitted.NEW, pair[0])):
                reader.read(path, state)
            for path in also:
                reader.read(path, uncommitted.ADDED, limited=False)
            about, problem = (now, reason, root, found.branch, found.head), problem or reader.problem
            copy = Copy(*about, reader.files, reader.gone, reader.complete, problem)
            known = last is not None and last.same_as(copy) and reason in ("", last.reason)
            if repository is None or problem or known:
                return copy
            return copy._replace(problem=self._store(repository, last, copy, reader.new_bytes))

    def last(self) -> Copy | None:
        """The last copy, None where there is none or it cannot be read."""
        return self._last(_opened(self._folder)[0])

    def history(self) -> Iterator[Stored]:
        """Every copy within the bounds, newest first."""
        repository, _ = _opened(self._folder)
        stored = _tip(repository, self.name)
        for _ in range(MAX_COPIES):
            if stored is None or stored.at < time.time() - KEEP_S:
                return
            yield stored
            stored = stored.previous()

    def _last(self, repository: pygit2.Repository | None) -> Copy | None:
        stored = _tip(repository, self.name)
        if stored is None:
            return None
        return Copy(*stored[2:7], dict(stored.files()), dict.fromkeys(stored.gone, 0.0))

    def _store(self, repository: pygit2.Repository, last: Copy | None, copy: Copy, new_bytes: int) -> str:
        """Write ``copy`` after the ``last`` one; why that failed, or ''."""
        try:
            before = _tip(repository, self.name)
            if before is None and self.name in repository.references:
                repository.references.delete(self.name)  # it was damaged
            number, size = before.untidied if before else (0, 0)
            tidy = number >= _TIDY_AFTER_COPIES or size >= _TIDY_AFTER_BYTES
            facts = {name: getattr(copy, name) for name in ("at", "reason", "root", "branch", "head")}
            facts |= {"gone": sorted(copy.gone), "untidied": (0, 0) if tidy else (number + 1, size + new_bytes)}
            tree = _tree(repository, before, last.files if last else {}, copy.files)
            with suppress(OSError):  # nobody else writes this one, so that it was left by a process that was killed
                os.unlink(f"{self._folder}/{self.name}.lock")
            author = pygit2.Signature(*_AUTHOR, int(copy.at), 0)
            parents = [before.commit.id] if before else []
            repository.create_commit(self.name, author, author, json.dumps(facts), tree, parents)
            if tidy:
                _tidy(self._common_dir, repository)
        except _Broken as error:
            return f"no copies can be kept in {self._folder}: {error}"
        return ""


class Stored(NamedTuple):
    """One copy as it lies in the store: see `Copy`. Files are read when they are asked for.

    ``untidied``: how many copies were made since old ones were dropped, and of how many bytes.
    """

    repository: pygit2.Repository
    commit: pygit2.Commit
    at: float
    reason: str
    root: str
    branch: str
    head: str
    gone: list[str]
    untidied: tuple[int, int]

    @property
    def tree(self) -> pygit2.Object | None:
        return _object(self.repository, self.commit.tree_id)

    def previous(self) -> Stored | None:
        """The copy before this one, None where it is not kept any more."""
        return _stored(self.repository, self.commit.parent_ids[0]) if self.commit.parent_ids else None

    def files(self, known: set[tuple[str, pygit2.Oid]] | None = None) -> Iterator[tuple[str, File]]:
        """Every file by its path. Directories that are ``known`` are passed over, and the others noted there."""
        yield from self._beneath("", self.commit.tree_id, set() if known is None else known)

    def _beneath(self, prefix: str, tree: pygit2.Oid, known: set[tuple[str, pygit2.Oid]]) -> Iterator[tuple[str, File]]:
        if (prefix, tree) in known:
            return
        known.add((prefix, tree))
        found = _object(self.repository, tree)
        for entry in found if isinstance(found, pygit2.Tree) else ():
            path = prefix + repo_paths.from_bytes(entry.raw_name or b"")
            if entry.filemode == FileMode.TREE:
                yield from self._beneath(path + "/", entry.id, known)
            else:
                yield path, File(entry.filemode, str(entry.id))

    def file(self, path: str) -> File | None:
        """The file at ``path``, if it differed."""
        found = self.tree
        for part in repo_paths.to_bytes(path).split(b"/"):
            entries = found if isinstance(found, pygit2.Tree) else ()
            found = next((entry for entry in entries if entry.raw_name == part), None)
        return File(found.filemode, str(found.id)) if found and not isinstance(found, pygit2.Tree) else None

    def content(self, file: File) -> bytes:
        """Raises: CheckoutError, where the store was damaged."""
        found = _object(self.repository, pygit2.Oid(hex=file.blob))
        if not isinstance(found, pygit2.Blob):
            raise CheckoutError(f"a copy of {self.root} was damaged: {file.blob} is missing")
        return found.data


class _Reader:
    """Reads files of a worktree into the store; what has not changed since ``last`` is not read again."""

    def __init__(self, root: str, repository: pygit2.Repository | None, last: Copy | None) -> None:
        self._root = os.fsencode(root)
        self._repository = repository
        self._last = last
        self.files: dict[str, File] = {}
        self.gone: dict[str, float] = {}
        self.new_bytes = 0
        self.complete = True
        self.problem = ""

    def take_over(self, last: Copy, touched: set[str]) -> None:
        """Have all that ``last`` has, but for what is at or beneath ``touched``."""
        for path in (*last.files, *last.gone):
            if touched.isdisjoint(repo_paths.upwards(path)):
                self.read(path, uncommitted.CHANGED if path in last.gone else uncommitted.ADDED)

    def read(self, path: str, state: str, *, limited: bool = True) -> None:
        """``state``: see `Unfinished.paths`. ``limited``: the bounds count."""
        full = self._root + b"/" + repo_paths.to_bytes(path)
        try:
            found = os.lstat(full)
        except OSError:
            if state == uncommitted.CHANGED:
                self.gone[path] = uncommitted.directory_changed_at(full)
            return
        is_link = stat.S_ISLNK(found.st_mode)
        if not is_link and not stat.S_ISREG(found.st_mode):
            return
        mode = FileMode.LINK if is_link else FileMode.BLOB_EXECUTABLE if found.st_mode & 0o100 else FileMode.BLOB
        last = self._last.files.get(path) if self._last else None
        if self._last and last and found.st_ctime < self._last.at - _TIME_STEP_S:
            blob = last.blob
        elif limited and found.st_size > MAX_FILE_BYTES:
            blob = ""
        elif limited and len(self.files) >= _MAX_FILES:
            return
        elif limited and self.new_bytes > _MAX_NEW_BYTES:
            self.complete = False
            return
        else:
            blob = self._blob(full, is_link=is_link)
        self.files[path] = File(mode, blob, found.st_ctime, state == uncommitted.NEW)

    def _blob(self, full: bytes, *, is_link: bool) -> str:
        try:
            data = os.readlink(full) if is_link else uncommitted.content(full)
        except OSError:
            return ""  # gone again, or closed to us
        self.new_bytes += len(data)
        if self._repository and not self.problem:
            try:
                return str(self._repository.create_blob(data))
            except _Broken as error:
                self.problem = str(error)
        return str(pygit2.hash(data))


@contextmanager
def _locked(folder: str) -> Iterator[None]:
    """One process at a time writes there. Raises: CheckoutError."""
    try:
        files.make_folder(folder)
        with files.alone(folder, _LOCK_DEADLINE_S):
            yield
    except OSError as error:
        raise CheckoutError(f"no copies can be kept in {folder}: {error.strerror}") from error


# ---- the store ----


def _opened(path: str, *, make: bool = False) -> tuple[pygit2.Repository | None, str]:
    try:
        if make and not os.path.exists(f"{path}/HEAD"):
            files.make_folder(os.path.dirname(path))
            files.make_folder(path)
            with _locked(path):
                if not os.path.exists(f"{path}/HEAD"):
                    pygit2.init_repository(path, bare=True)
        return pygit2.Repository(path, RepositoryOpenFlag.BARE | RepositoryOpenFlag.NO_SEARCH), ""
    except (*_Broken, CheckoutError) as error:
        return None, f"no copies can be kept in {path}: {error}"


def _tip(repository: pygit2.Repository | None, name: str) -> Stored | None:
    try:
        target = repository.references[name].target if repository else None
    except _Broken:
        return None
    return _stored(repository, target) if repository and isinstance(target, pygit2.Oid) else None


def _stored(repository: pygit2.Repository, name: pygit2.Oid) -> Stored | None:
    found = _object(repository, name)
    try:
        return Stored(repository, found, **json.loads(found.message)) if isinstance(found, pygit2.Commit) else None
    except (TypeError, ValueError):
        return None


def _object(repository: pygit2.Repository, name: pygit2.Oid) -> pygit2.Object | None:
    """None where it is missing, or was damaged: after a power cut files may be empty."""
    try:
        return repository.get(name)
    except _Broken:
        return None


def _tree(
    repository: pygit2.Repository, before: Stored | None, last: dict[str, File], files: dict[str, File]
) -> pygit2.Oid:
    """A tree of ``files``, made from that of the copy ``before``, which has the files ``last``."""
    kept = {path: file for path, file in files.items() if file.blob}
    if before and isinstance(before.tree, pygit2.Tree):
        new = {path: file for path, file in kept.items() if path not in last or last[path][:2] != file[:2]}
        with suppress(*_Broken):
            return changed_tree(repository, before.tree, last.keys() - kept.keys(), new)
    return changed_tree(repository, None, (), kept)


def changed_tree(
    repository: pygit2.Repository, tree: pygit2.Tree | None, gone: Iterable[str], files: Mapping[str, File]
) -> pygit2.Oid:
    """``tree`` without ``gone`` and with ``files``, as far as their content is kept."""
    index = pygit2.Index()
    if tree:
        index.read_tree(tree)
    for path in gone:
        index.remove(repo_paths.to_bytes(path))  # type: ignore[arg-type]  # it takes bytes
    for path, file in files.items():
        if file.blob:
            name, blob = repo_paths.to_bytes(path), pygit2.Oid(hex=file.blob)
            entry = pygit2.IndexEntry(name, blob, FileMode(file.mode))  # type: ignore[arg-type]
            with suppress(pygit2.GitError):  # a name that libgit2 takes for one of Git's own
                index.add(entry)
    return index.write_tree(repository)


def _tidy(common_dir: str, repository: pygit2.Repository) -> None:
    """Forget what is out of bounds, and have Git pack the rest, which nobody waits for."""
    path, size = folder(common_dir), 0
    for place, _, names in os.walk(f"{path}/objects"):
        for name in names:
            with suppress(OSError):  # packed meanwhile
                found = os.stat(f"{place}/{name}")
                size += found.st_size
                if not found.st_size and found.st_mtime < time.time() - 60:
                    os.unlink(f"{place}/{name}")  # since a power cut; as long as it is there, nobody writes it anew
    ends = []
    for copies in of_repository(common_dir):
        if chain := list(copies.history()):
            ends.append(chain[len(chain) // 2 if size > MAX_STORE_BYTES else -1])
        else:
            repository.references.delete(copies.name)
    # Git takes a commit that this file names for the first of its history.
    with open(f"{path}/shallow", "w", encoding="ascii") as file:
        file.writelines(f"{stored.commit.id}\n" for stored in ends)
    env = git.scrubbed(os.environ)
    words = [git.program(env), "--git-dir", path, "-c", "gc.packRefs=false", "gc", "--quiet", "--prune=10.minutes.ago"]
    subprocess.run(["/bin/sh", "-c", '"$@" </dev/null >/dev/null 2>&1 &', "sh", *words], env=env, check=False)
