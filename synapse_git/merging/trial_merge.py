"""Try out merges of commits without changing the repository. Start at `opened`.

Git itself does the merging, so every object format and ref backend is supported. New objects go to a private temporary
directory that is removed afterwards.
"""

import io
import os
import re
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import batched
from pathlib import Path
from typing import NamedTuple

from synapse_git.base import repo_paths, scratch_folders
from synapse_git.base.errors import CheckoutError
from synapse_git.merging import unmerged_history
from synapse_git.merging.unmerged_history import Beginning
from synapse_git.repo import git
lazy from synapse_git.base.libgit2 import pygit2

DIFF_TREES = ("diff-tree", "--always", "-r", "-z", "--no-renames")

_SETTINGS = ("core.fsync=none", "core.compression=0", f"core.hooksPath={os.devnull}")
_MERGE_TREE = ("merge-tree", "--write-tree", "--stdin", "-z", "--no-messages")
_TEXT_DRIVER = "git merge-file --quiet %A %O %B 2>/dev/null || exit 1"
# These options make the diff match the one that Git's merge uses. One line of context is needed: with none, Git first
# cuts off the end that both versions share, which can move a change.
_PATCH = ("-p", "-U1", "--histogram", "--no-indent-heuristic", "--full-index", "--no-ext-diff", "--no-textconv")
_SHA256_DIGITS = 64
_BLOBS_PER_CALL = 200
_USAGE_ERROR = 129


Stages = dict[int, str]
"""The blob ids of a conflicting file, by stage: 1 is the base, 2 is ours and 3 is theirs."""


class GitTooOld(CheckoutError):
    """The installed Git is too old to merge without a checkout."""


class CommitFile(NamedTuple):
    """A file of a new commit, with Git's ``mode``. Mode 0 removes the path."""

    path: str
    mode: int = 0
    content: bytes = b""


class NewCommit(NamedTuple):
    """A commit for `Merger.commit` to write.

    Attributes:
        parents: commit ids. ``:1`` stands for the first commit that is written in the same call.
        tree: the tree to start from. If '', the first parent's tree is used.
        entries: the files to add, replace or remove in that tree. They are consumed one at a time.
    """

    parents: Sequence[str]
    tree: str = ""
    entries: Iterable[CommitFile] = ()


class Merged(NamedTuple):
    tree: str
    conflicts: dict[str, Stages]


@contextmanager
def opened(
    directory: str, common_dir: str, settings: Mapping[str, str], *, drivers_as_text: bool = False
) -> Iterator[Merger]:
    """Yield a `Merger` for the checkout at ``directory``. ``settings`` are its `Checkout.settings`.

    Custom merge drivers are not run. A file that has one never conflicts, unless ``drivers_as_text`` is set, which
    merges it as plain text.

    Raises: CheckoutError.
    """
    # A merge driver can be any program, and might change files in the checkout. So replace it with a safe command.
    stand_in = _TEXT_DRIVER if drivers_as_text else "true"
    drivers = [f"{key}={stand_in}" for key in settings if key.startswith("merge.")]
    scratch_folders.remove_abandoned()
    try:
        with scratch_folders.temporary() as scratch:
            for name in ("info", "objects", "refs"):
                os.mkdir(f"{scratch}/{name}")
            yield Merger(directory, common_dir, drivers, scratch)
    except OSError as error:
        raise CheckoutError(
            f"cannot merge in a temporary directory: {error}. Free some space, or set TMPDIR"
        ) from error


def conflicting_paths(
    directory: str, common_dir: str, settings: Mapping[str, str], pairs: Sequence[tuple[str, str]]
) -> list[list[str]]:
    """Return, for each pair of commits, the paths that would conflict on a forge, which runs no merge drivers.

    A pair's list is also empty if Git cannot try the merge, as in a shallow clone. Raises: CheckoutError.
    """
    with opened(directory, common_dir, settings, drivers_as_text=True) as merger:
        return [[] if isinstance(merged, str) else sorted(merged.conflicts) for merged in merger.merge(pairs)]


class Merger:
    """Runs Git commands that read the repository's objects, and write only to the folder ``scratch``.

    All methods may raise `CheckoutError`.
    """

    def __init__(self, directory: str, common_dir: str, drivers: Sequence[str], scratch: str) -> None:
        self._scratch = scratch
        self._objects = f"{common_dir}/objects"
        self._env = {
            **git.scrubbed(os.environ),
            "GIT_OBJECT_DIRECTORY": f"{scratch}/objects",
            "GIT_ALTERNATE_OBJECT_DIRECTORIES": os.fsdecode(_quoted(os.fsencode(self._objects))),
            "GIT_NO_LAZY_FETCH": "1",
            "GIT_TERMINAL_PROMPT": "0",
        }
        self._options = ["-C", directory]
        for setting in (*_SETTINGS, *drivers):
            self._options += ["-c", setting]

    def commit(self, commits: Sequence[NewCommit]) -> list[str]:
        """Write ``commits`` and return their ids."""
        if not commits:
            return []
        # fast-import updates refs and can leave crash reports, so run it in a bare repository in the scratch folder.
        sample = commits[0].tree or commits[0].parents[0]
        hashing = "sha256" if len(sample) == _SHA256_DIGITS else "sha1"
        config = f"[core]\nrepositoryformatversion = 1\nbare = true\n[extensions]\nobjectformat = {hashing}\n"
        self._write("HEAD", "ref: refs/heads/trial\n")
        self._write("config", config)
        command = ["-c", "fastimport.unpackLimit=0", "--git-dir", self._scratch, "fast-import", "--quiet", "--depth=0"]
        return self._start(command, _import_stream(commits)).result().decode("ascii").split()

    def trees(self, commits: Sequence[str]) -> list[str]:
        """Look up the tree of each commit id."""
        names = [f"{commit}^{{tree}}" for commit in commits]
        return self._start(["rev-parse", *names], ()).result().decode("ascii").split()

    def merge(self, pairs: Sequence[tuple[str, str]], *options: str) -> list[Merged | str]:
        """Merge each pair of commits. Return for each pair the result, or Git's error message. Raises: GitTooOld."""
        return self._merge([*_MERGE_TREE, *options], pairs)

    def on_base(self, base: str, ours: str, theirs: str) -> tuple[str, str]:
        """Write and return two commits with the trees ``ours`` and ``theirs``, whose merge base has the tree ``base``.

        This replaces ``git merge-tree --merge-base``, which needs a newer Git.
        """
        _, first, second = self.commit([NewCommit([], base), NewCommit([":1"], ours), NewCommit([":1"], theirs)])
        return first, second

    def merge_plainly(self, base: str, ours: str, theirs: str) -> str:
        """Merge trees without any merge driver, not even ``union``. Return the merged tree, or '' for a conflict.

        Raises: GitFailed, if the merge cannot be done.
        """
        pair = self.on_base(base, ours, theirs)
        self._write("info/attributes", "* merge\n")
        try:
            (merged,) = self._merge(["--git-dir", self._scratch, *_MERGE_TREE], [pair])
        except GitTooOld:
            return self._merge_with_libgit2(base, ours, theirs)
        if isinstance(merged, str):
            raise git.GitFailed(merged)
        return "" if merged.conflicts else merged.tree

    def _merge_with_libgit2(self, base: str, ours: str, theirs: str) -> str:
        try:
            repository = pygit2.Repository(self._scratch)
            repository.odb.add_disk_alternate(self._objects)
            merged = repository.merge_trees(base, ours, theirs)
            return "" if merged.conflicts else str(merged.write_tree(repository))
        except (pygit2.GitError, LookupError, ValueError) as error:
            raise git.GitFailed(f"this merge needs Git 2.39 or newer: {error}") from error

    def _merge(self, command: Sequence[str], pairs: Sequence[tuple[str, str]]) -> list[Merged | str]:
        results: list[Merged | str] = []
        while len(results) < len(pairs):
            lines = (f"{ours} {theirs}\n".encode() for ours, theirs in pairs[len(results) :])
            status, printed, errors = self._start(command, lines).finish()
            if status == _USAGE_ERROR:
                raise GitTooOld("this needs Git 2.39 or newer, which can merge without a checkout")
            results += _merges(printed)
            if not status:
                break
            # Git stops at the first pair that it cannot merge. Record the error, and run Git again for the other pairs.
            results.append(errors.removeprefix("fatal: ") or f"git merge-tree ended with status {status}")
        return results

    def changed(self, pairs: Sequence[tuple[str, str]]) -> list[dict[str, str]]:
        """Return, for each (old, new) pair of commits, the paths that differ, with Git's status letter.

        The letter ``A`` means that the second commit adds the path.
        """
        if not pairs:
            return []
        command = [*DIFF_TREES, "--stdin", "--ignore-submodules=none"]
        printed = self._start(command, (f"{new} {old}\n".encode() for old, new in pairs)).result()
        return parse_diffs(printed)

    def patches(self, old: str, commits: Sequence[str], path: str) -> list[bytes]:
        """Return, for each of ``commits``, the diff of the file ``path`` from ``old`` to that commit."""
        command = ["--literal-pathspecs", "diff-tree", "--stdin", "--always", *_PATCH, "--", path]
        printed = self._start(command, (f"{commit} {old}\n".encode() for commit in commits)).result()
        return re.split(rb"(?m)^[0-9a-f]{40,64}\n", printed)[1:]

    def beginnings(self, base: str, tips: Sequence[str]) -> dict[str, Beginning]:
        """Return where the unmerged history begins, for each commit of ``tips`` that ``base`` lacks."""
        revisions = (f"{revision}\n".encode() for revision in (f"^{base}", *tips))
        return unmerged_history.parse(self._start([*unmerged_history.LISTING, "--stdin"], revisions).result())

    def read(self, names: Sequence[str]) -> Iterator[bytes | None]:
        """Yield the content of each blob, which is named by its id or as ``COMMIT:PATH``.

        Yield None for a blob that is missing, or whose name contains a newline.
        """
        for batch in batched(names, _BLOBS_PER_CALL, strict=False):
            lines = (b"\n" if "\n" in name else repo_paths.to_bytes(name) + b"\n" for name in batch)
            printed = io.BytesIO(self._start(["cat-file", "--batch=%(objecttype) %(objectsize)"], lines).result())
            for header in printed:
                kind, _, size = header.removesuffix(b"\n").rpartition(b" ")
                content = printed.read(int(size) + 1)[:-1] if size.isdigit() else None
                yield content if kind == b"blob" else None

    def read_one(self, name: str) -> bytes | None:
        return next(self.read([name]))

    def _write(self, name: str, text: str) -> None:
        Path(self._scratch, name).write_text(text, encoding="ascii")

    def _start(self, command: Sequence[str], input_chunks: Iterable[bytes]) -> git.GitProcess:
        with tempfile.TemporaryFile(dir=self._scratch) as file:
            file.writelines(input_chunks)
            file.seek(0)
            return git.GitProcess([*self._options, *command], self._env, stdin=file)


def parse_diffs(printed: bytes) -> list[dict[str, str]]:
    """Parse the output of `DIFF_TREES`. Return, for each pair of commits, the paths with Git's status letter."""
    changed: list[dict[str, str]] = []
    fields = iter(printed.split(b"\0")[:-1])
    for field in fields:
        if field.startswith(b":"):
            changed[-1][sys.intern(repo_paths.from_bytes(next(fields)))] = chr(field[-1])
        else:
            changed.append({})
    return changed


def _import_stream(commits: Iterable[NewCommit]) -> Iterator[bytes]:
    """Yield the input for ``git fast-import``, which then prints the id of each commit on its own line."""
    for mark, commit in enumerate(commits, 1):
        yield b"commit refs/heads/trial\nmark :%d\n" % mark
        yield b"committer synapse-git <synapse-git@localhost> 0 +0000\ndata 0\n"
        for number, parent in enumerate(commit.parents):
            yield f"{'merge' if number else 'from'} {parent}\n".encode()
        if commit.tree:
            yield f'M 040000 {commit.tree} ""\n'.encode()
        for entry in commit.entries:
            path = _quoted(repo_paths.to_bytes(entry.path))
            if entry.mode:
                yield b"M %o inline %s\ndata %d\n" % (entry.mode, path, len(entry.content))
                yield entry.content
                yield b"\n"
            else:
                yield b"D %s\n" % path
        yield b"\nget-mark :%d\nreset refs/heads/trial\n\n" % mark


def _quoted(path: bytes) -> bytes:
    return b'"%s"' % path.replace(b"\\", b"\\\\").replace(b'"', b'\\"').replace(b"\n", b"\\n")


def _merges(printed: bytes) -> Iterator[Merged]:
    """Parse the output of ``git merge-tree --stdin -z``."""
    fields = iter(printed.split(b"\0"))
    # Each result starts with a field that says whether the merge is clean. Skip it, since the entries show that too.
    while next(fields, b""):
        merged = Merged(next(fields).decode("ascii"), {})
        for entry in iter(fields.__next__, b""):
            about, _, path = entry.partition(b"\t")
            _, blob, stage = about.decode("ascii").split(" ")
            merged.conflicts.setdefault(repo_paths.from_bytes(path), {})[int(stage)] = blob
        yield merged
