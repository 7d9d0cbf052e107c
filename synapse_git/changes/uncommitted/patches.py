"""Make patches of selected writers' uncommitted changes (`patch`), or between any versions of files (`between`).

The versions are written as small Git trees into a temporary object directory, and `git diff-tree` compares the trees. A
"writer" is an agent, the user or Git, and ``chosen`` is a predicate that selects writers.
"""

import os
import stat
from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import BinaryIO, NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.changes.plumbing.pack import Pack
from synapse_git.changes.plumbing.scratch import scratch_directory
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, Counts, FileWork, written_by
from synapse_git.history.lines.writers import Chosen
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.git_objects import GITLINK, TreeEntry
lazy from synapse_git.base import content_kinds

TO_APPLY = ("--patch", "--binary")
"""Options for a patch that `git apply` takes."""
TO_READ = ("--patch",)
"""Options for a patch that omits the content of binary files."""
TO_COUNT = ("--raw", "--numstat", "-z")
"""Options for output that `parsed_stats` can read."""

Sides = Mapping[str, tuple[Blob, Blob]]
"""The old and the new version of each file, by path."""

_MAX_SEARCHED_ENTRIES = 500
# The temporary objects are read only once. Compressing a large picture would take several times as long as its diff.
_UNCOMPRESSED = ("-c", "core.looseCompression=0", "-c", "pack.compression=0")
_STATUSES = {b"A": "added", b"D": "deleted", b"R": "renamed"}


class FileStat(NamedTuple):
    """The size of one file's change.

    ``status`` is ``added``, ``deleted``, ``renamed`` or ``modified``. Both line counts are 0 for a binary file.
    """

    path: str
    status: str
    added: int
    removed: int

    def document(self) -> dict[str, object]:
        return self._asdict() | {"path": repo_paths.to_wire(self.path)}


def patch(
    work: CheckoutChanges,
    files: Iterable[FileWork],
    chosen: Chosen,
    options: Sequence[str] = TO_APPLY,
    *,
    after: Sequence[str] = (),
) -> bytes:
    """Return a patch of the chosen writers' changes to ``files``, against HEAD.

    Nothing is written into the repository.

    Args:
        options: passed to `git diff-tree`.
        after: the names of the writers whose patches come before this one. If one of them created a file, this patch
            shows a change to their version instead of creating the file again.

    Raises: CheckoutError.
    """
    own = [file for file in files if any(map(chosen, file.owners))]
    if not own:
        return b""
    earlier = _by_any(after)
    with _scratch(work.tree) as scratch:
        # If another writer has renamed a file, the patch shows the changes under its old name.
        places = (file.place_for(chosen) for file in own)
        old = {file.path: file.base for file in places if file.base}
        new = _entries(scratch, own, chosen)
        created = [file for file in own if after and _is_created_by(work, file, earlier)]
        old |= _entries(scratch, created, earlier)
        new |= _entries(scratch, created, lambda writer: earlier(writer) or chosen(writer))
        return scratch.diff([(old, new)], options)


def counts(work: CheckoutChanges, files: Iterable[FileWork], chosen: Chosen, *, after: Sequence[str] = ()) -> Counts:
    """Count the files and lines in the result of `patch`. Raises: CheckoutError."""
    # If the chosen writers have only deleted others' uncommitted lines in a file, the patch does not contain that file.
    own = [file for file in files if any(map(chosen, file.owners)) and not file.has_only_retractions(chosen)]
    earlier = _by_any(after)
    counted: list[tuple[int, int]] = []
    created = []
    for file in own:
        if _is_created_by(work, file, earlier):
            created.append(file)
        else:
            counted.append(work.count(file, chosen))
    for listing in parsed_stats(patch(work, created, chosen, TO_COUNT, after=after)):
        counted += [(stat.added, stat.removed) for stat in listing]
    return Counts(len(own), sum(added for added, _ in counted), sum(removed for _, removed in counted))


def _by_any(names: Sequence[str]) -> Chosen:
    """Return a predicate that selects the changes of each name.

    Unlike `written_by` with several names, it does not select a change that may be by either of two of them.
    """
    return lambda writer: any(written_by(name)(writer) for name in names)


def _is_created_by(work: CheckoutChanges, file: FileWork, chosen: Chosen) -> bool:
    """Return true if a chosen writer created this new text file, and the chosen writers still have lines in it."""
    if not any(map(chosen, file.owners)) or file.original or file.divisible_lines is None:
        return False
    for stored in work.store.latest_entries_of(work.worktree, file.path, _MAX_SEARCHED_ENTRIES):
        # Find the newest change that began from HEAD's state, in which the file does not exist. A stash pop or a
        # recovery only brings the file back, and does not create it.
        if stored.entry.is_from_head and not (stored.entry.moved or stored.entry.restored):
            return chosen(stored.entry.writer)
    return False


def onto(
    work: CheckoutChanges,
    old: Mapping[str, TreeEntry],
    committed: Mapping[str, TreeEntry],
    files: Sequence[FileWork],
    options: Sequence[str],
) -> bytes:
    """Return a patch from ``old`` to ``committed`` plus everybody's uncommitted changes to ``files``.

    Raises: CheckoutError.
    """
    changed = {file.path for file in files}
    with _scratch(work.tree) as scratch:
        new = {path: entry for path, entry in committed.items() if path not in changed}
        return scratch.diff([(old, new | _entries(scratch, files, lambda _: True))], options)


def between(tree: WorkingTree, sides: Sides, options: Sequence[str]) -> bytes:
    """Return a patch from the old to the new version of each file in ``sides``. Raises: CheckoutError."""
    if not sides:
        return b""
    with _scratch(tree) as scratch:
        return scratch.diff([scratch.entries(sides)], options)


def stats(tree: WorkingTree, several: Sequence[Sides]) -> list[list[FileStat]]:
    """Return the file statistics for each item of ``several``, using a single Git command. Raises: CheckoutError."""
    if not any(several):
        return [[] for _ in several]
    trimmed = [{path: _trimmed(*pair) for path, pair in sides.items()} for sides in several if sides]
    with _scratch(tree) as scratch:
        listings = iter(parsed_stats(scratch.diff([*map(scratch.entries, trimmed)], TO_COUNT)))
    return [next(listings) if sides else [] for sides in several]


def parsed_stats(output: bytes) -> list[list[FileStat]]:
    """Parse Git's output for the options `TO_COUNT`. Return one list for each pair of trees that differ.

    For each pair, Git prints the statuses of all files first, and then the line counts of all files.
    """
    listings: list[list[FileStat]] = []
    statuses: deque[str] = deque()
    fields = iter(output.split(b"\0")[:-1])
    for field in fields:
        if field.partition(b"\t")[0].isdigit() or field.startswith(b"-\t"):
            added, removed, path = field.split(b"\t", 2)
            if not path:  # for a rename, the old and the new path follow as separate fields
                next(fields)
                path = next(fields)
            counts = (int(count) if count.isdigit() else 0 for count in (added, removed))
            listings[-1].append(FileStat(repo_paths.from_bytes(path), statuses.popleft(), *counts))
            continue
        if not statuses:
            listings.append([])
        letter = field.rpartition(b" ")[2][:1]
        statuses.append(_STATUSES.get(letter, "modified"))
        for _ in range(2 if letter == b"R" else 1):
            next(fields)
    return listings


def _trimmed(old: Blob, new: Blob) -> tuple[Blob, Blob]:
    """Remove the lines with which both texts begin and end. Git does not need those to count the changed lines."""
    if not old.content or not new.content or not all(map(content_kinds.is_text, (old.content, new.content))):
        return old, new
    start = old.content.rfind(b"\n", 0, _common_length(old.content, new.content)) + 1
    before, after = old.content[start:], new.content[start:]
    common_end = before[len(before) - _common_length(before[::-1], after[::-1]) :]
    end = len(common_end.partition(b"\n")[2])
    return Blob(old.mode, before[: len(before) - end]), Blob(new.mode, after[: len(after) - end])


def _common_length(first: bytes, second: bytes) -> int:
    """Return the length of the common prefix."""
    return bisect_left(range(1, len(second) + 1), True, key=lambda length: not first.startswith(second[:length]))


@contextmanager
def _scratch(tree: WorkingTree) -> Iterator[_Scratch]:
    try:
        with scratch_directory(tree) as folder:
            yield _Scratch(tree, folder)
    except OSError as error:
        raise CheckoutError(f"the patch cannot be made: {error}") from error


def _entries(scratch: _Scratch, files: Iterable[FileWork], chosen: Chosen) -> dict[str, TreeEntry]:
    """Store each file's version with only the chosen writers' changes, and return the tree entries by path."""
    entries, unread = {}, {}
    for file in (file for file in files if file.mode):
        mode, content = file.only(chosen)
        full = scratch.checkout.full(file.path)
        if mode == GITLINK:
            entries[file.path] = TreeEntry(mode, content.decode() if content else refs.head(checkout.at(full)))
        elif content is None and stat.S_ISLNK(file.state.copy.mode):
            entries[file.path] = TreeEntry(mode, scratch.pack.add("blob", os.readlink(os.fsencode(full))))
        elif content is None:
            unread[file.path] = mode
        else:
            entries[file.place_for(chosen).path] = TreeEntry(mode, scratch.pack.add("blob", content))
    for paths in index.batches(unread):
        store = (*_UNCOMPRESSED, "-c", "core.safecrlf=false", "hash-object", "-w", "--")
        ids = scratch.git(*store, *map(index.argument, paths)).split()
        entries |= {
            path: TreeEntry(unread[path], object_id.decode()) for path, object_id in zip(paths, ids, strict=True)
        }
    return entries


class _Scratch:
    """A temporary object directory that can also read the repository's objects.

    ``pack`` collects the new objects, which `diff` writes into the directory.
    """

    def __init__(self, tree: WorkingTree, folder: str) -> None:
        self.checkout = tree
        self._folder = folder
        self.pack = Pack(index.object_format(tree))

    def diff(
        self, pairs: Sequence[tuple[Mapping[str, TreeEntry], Mapping[str, TreeEntry]]], options: Sequence[str]
    ) -> bytes:
        """Write the collected objects, and return the diff of each pair of trees. Call this only once.

        With several pairs, Git starts the output for each pair with a line that names its two trees.
        """
        trees = [(self.tree(old), self.tree(new)) for old, new in pairs]
        self.pack.write(self._folder)
        command = ("diff-tree", "-r", "--find-renames", *options)
        if len(trees) == 1:
            return self.git(*command, *trees[0])
        with open(f"{self._folder}/pairs", "w+b") as listed:
            listed.writelines(f"{old} {new}\n".encode() for old, new in trees)
            listed.seek(0)
            return self.git(*command, "--stdin", stdin=listed)

    def entries(self, sides: Sides) -> tuple[dict[str, TreeEntry], dict[str, TreeEntry]]:
        def side(blobs: Iterable[Blob]) -> dict[str, TreeEntry]:
            present = ((path, blob) for path, blob in zip(sides, blobs, strict=True) if blob.mode)
            return {path: TreeEntry(blob.mode, self.pack.add("blob", blob.content or b"")) for path, blob in present}

        return side(old for old, _ in sides.values()), side(new for _, new in sides.values())

    def git(self, *arguments: str, stdin: BinaryIO | None = None) -> bytes:
        objects = f"{self.checkout.common_dir}/objects".replace("\\", "\\\\").replace('"', '\\"')
        env = {
            "GIT_OBJECT_DIRECTORY": self._folder,
            "GIT_ALTERNATE_OBJECT_DIRECTORIES": f'"{objects}"',
            "GIT_INDEX_FILE": f"{self._folder}/no-index",  # a large index takes longer to read than the diff
        }
        return git.GitProcess(
            ["-C", self.checkout.root, *arguments], git.scrubbed(os.environ) | env, stdin=stdin
        ).result()

    def tree(self, entries: Mapping[str, TreeEntry]) -> str:
        """Build a tree with just these files, and return its id."""
        rows: dict[bytes, TreeEntry] = {}
        directories = defaultdict[str, dict[str, TreeEntry]](dict)
        for path, entry in entries.items():
            name, _, rest = path.partition("/")
            if rest:
                directories[name][rest] = entry
            else:
                rows[repo_paths.to_bytes(name)] = entry
        for name, inner in directories.items():  # Git sorts a directory as if its name ended in a slash
            rows[repo_paths.to_bytes(name) + b"/"] = TreeEntry(stat.S_IFDIR, self.tree(inner))
        listed = (
            b"%o %s\0%s" % (one.mode, name.rstrip(b"/"), bytes.fromhex(one.id)) for name, one in sorted(rows.items())
        )
        return self.pack.add("tree", b"".join(listed))
