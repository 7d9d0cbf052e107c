"""Find entries that a commit adds by accident: a nested worktree, or a symlink in place of an ignored folder.

An ignore rule such as ``data/`` does not match a symlink named ``data``, so ``git add -A`` stages the link. Git treats
ignored files as expendable. Wherever that commit is merged, Git deletes the real folder to make room for the link.
"""

import os
import stat
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import layout, repo_paths
from synapse_git.repo import checkout, git, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GITLINK
from synapse_hub.checkouts import changed_paths
from synapse_hub.guard.rules.model.check_context import listed_paths
from synapse_hub.guard.rules.model.facts import Place, StrayEntries

_LIST_IGNORED = ("ls-files", "-z", "--ignored", "--exclude-standard")
_PROBE = "synapse-git-probe"


class _NewEntry(NamedTuple):
    path: str
    mode: int
    id: str


def staged(here: Checkout, place: Place, paths: Sequence[str], env: Mapping[str, str]) -> StrayEntries | None:
    """Return the stray entries among ``paths``, or None if there are none. Raises: CheckoutError.

    ``paths`` are staged in the index that ``env`` names.
    """
    unusual = {path for path in paths if not _is_regular_file(f"{here.root}/{path}")}
    if not unusual:
        return None  # without starting Git
    links, worktrees = [], []
    for entry in _new_entries(here, env):
        if entry.path not in unusual:
            continue
        if entry.mode == GITLINK and layout.is_linked_worktree(f"{here.root}/{entry.path}"):
            worktrees.append(entry.path)
        elif stat.S_ISLNK(entry.mode) and _replaces_ignored_files(here, entry, env):
            links.append(entry.path)
    if not links and not worktrees:
        return None
    return StrayEntries(place, tuple(links), tuple(worktrees), f"{here.common_dir}/info/exclude")


def _is_regular_file(path: str) -> bool:
    return os.path.isfile(path) and not os.path.islink(path)


def _new_entries(here: Checkout, env: Mapping[str, str]) -> Iterator[_NewEntry]:
    parent = refs.head(here.git_dir) or changed_paths.empty_tree(env)
    options = ("--cached", "-z", "--no-renames", "--diff-filter=A", "--ignore-submodules=none")
    fields = repo_paths.from_bytes(git.run(["diff-index", *options, parent, "--"], env)).split("\0")
    for header, path in zip(fields[::2], fields[1::2], strict=False):
        _, mode, _, object_id, _ = header.split()
        yield _NewEntry(path, int(mode, 8), object_id)


def _replaces_ignored_files(here: Checkout, link: _NewEntry, env: Mapping[str, str]) -> bool:
    """Return true if the symlink would take the place of ignored files when it is checked out elsewhere."""
    root = os.path.realpath(here.root)
    text = os.fsdecode(git.run(["cat-file", "blob", link.id], env))
    target = os.path.realpath(os.path.join(root, os.path.dirname(link.path), text))
    # A link whose target is inside the checkout is part of the project, whatever its own path is.
    if repo_paths.covers(root, target):
        return False
    return _is_ignored_as_folder(here, link) or _has_ignored_files_elsewhere(here, link.path)


def _is_ignored_as_folder(here: Checkout, link: _NewEntry) -> bool:
    """Return true if Git would ignore a file inside a folder with the link's name, but not a file next to that folder.

    ``git check-ignore`` refuses a path that leads through a symlink. So two probe files are put into a scratch index.
    """
    inside = f"{link.path}/{_PROBE}"
    beside = os.path.join(os.path.dirname(link.path), _PROBE)
    with tempfile.TemporaryDirectory(prefix="synapse-git-") as folder:
        env = git.scrubbed(os.environ) | {"GIT_INDEX_FILE": f"{folder}/index"}
        in_checkout = ("-C", here.root, "-c", f"core.hooksPath={os.devnull}", "-c", "core.splitIndex=false")
        for path in (inside, beside):
            git.run([*in_checkout, "update-index", "--add", "--cacheinfo", "100644", link.id, path], env)
        ignored = git.run([*in_checkout, *_LIST_IGNORED, "--cached"], env)
    return repo_paths.from_bytes(ignored) == f"{inside}\0"


def _has_ignored_files_elsewhere(here: Checkout, path: str) -> bool:
    """Return true if another worktree has ignored files at ``path``.

    A folder such as ``.venv`` may ignore its contents through a ``.gitignore`` inside itself.
    """
    for git_dir in checkout.all_git_dirs(here.common_dir):
        root = checkout.work_tree(git_dir, os.environ)
        is_real = os.path.exists(f"{root}/{path}") and not os.path.islink(f"{root}/{path}")
        if is_real and root != git_dir:
            with suppress(git.GitFailed):  # a broken worktree must not stop the commit
                if listed_paths(root, *_LIST_IGNORED, "--others", "--", *uncommitted.specs([path])):
                    return True
    return False
