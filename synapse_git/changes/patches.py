"""One writer's changes as a patch. Git makes it from two small trees in a temporary object directory."""

from __future__ import annotations

import os
import stat
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.changes import index
from synapse_git.changes.pack import Pack
from synapse_git.changes.scratch import scratch_directory
from synapse_git.changes.separation import Chosen
from synapse_git.changes.work import FileWork, Work
from synapse_git.history.git_objects import GITLINK, TreeEntry
from synapse_git.history.working_tree import WorkingTree
from synapse_git.repo import checkout, git, refs

TO_APPLY = ("--patch", "--binary")
"""Options for a patch that `git apply` takes."""
TO_READ = ("--patch",)
"""The same without the content of binary files."""


def patch(work: Work, files: Iterable[FileWork], chosen: Chosen, options: Sequence[str] = TO_APPLY) -> bytes:
    """The chosen writers' changes to ``files``, against HEAD. ``options``: those of `git diff-tree`.

    Nothing is written into the repository. Raises: CheckoutError.
    """
    own = [file for file in files if any(map(chosen, file.owners))]
    if not own:
        return b""
    try:
        with scratch_directory(work.tree) as folder:
            scratch = _Scratch(work.tree, folder)
            places = (file.place_for(chosen) for file in own)
            old = scratch.tree({file.path: file.base for file in places if file.base})
            new = scratch.tree(_entries(scratch, own, chosen))
            scratch.pack.write(folder)
            return scratch.git("diff-tree", "-r", "--find-renames", *options, old, new)
    except OSError as error:
        raise CheckoutError(f"the patch cannot be made: {error}") from error


def _entries(scratch: _Scratch, files: Iterable[FileWork], chosen: Chosen) -> dict[str, TreeEntry]:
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
        ids = scratch.git("-c", "core.safecrlf=false", "hash-object", "-w", "--", *map(index.argument, paths)).split()
        entries |= {path: TreeEntry(unread[path], one.decode()) for path, one in zip(paths, ids, strict=True)}
    return entries


class _Scratch:
    """An object directory that borrows from the repository's. ``pack``: the objects to write into it."""

    def __init__(self, tree: WorkingTree, folder: str) -> None:
        self.checkout = tree
        self._folder = folder
        self.pack = Pack(index.object_format(tree))

    def git(self, *arguments: str) -> bytes:
        objects = f"{self.checkout.common_dir}/objects".replace("\\", "\\\\").replace('"', '\\"')
        env = {
            "GIT_OBJECT_DIRECTORY": self._folder,
            "GIT_ALTERNATE_OBJECT_DIRECTORIES": f'"{objects}"',
            "GIT_INDEX_FILE": f"{self._folder}/no-index",  # reading a large one would take longer than the diff
        }
        return git.run(["-C", self.checkout.root, *arguments], git.scrubbed(os.environ) | env)

    def tree(self, entries: Mapping[str, TreeEntry]) -> str:
        """The id of a tree with just these files."""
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
