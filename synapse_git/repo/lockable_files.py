"""Find the files that have Git's attribute ``lockable``, without starting Git in a repository that never uses it.

Paths are spelled as in Git, relative to their checkout. Functions may raise `CheckoutError`.
"""

import os
import posixpath
from collections.abc import Collection, Iterable
from functools import lru_cache

from synapse_git.base import files, os_paths, repo_paths
from synapse_git.repo import git, git_config, refs, settings
from synapse_git.repo.checkout import Checkout

_FILE = ".gitattributes"
_MAX_ATTRIBUTES_BYTES = 1 << 20
_MAX_CACHED = 1024
# In the index, this many bytes before the end of a name are enough to tell one entry from another.
_ENTRY_TAIL_BYTES = 32


def among(here: Checkout, paths: Collection[str]) -> list[str]:
    """Return the lockable ``paths``. None is lockable while ``synapse.guard.lockable`` is false."""
    if not paths or not settings.LOCKABLE.is_on(here.settings):
        return []
    parents = {posixpath.dirname(path) for path in paths}
    folders = {*repo_paths.upwards(parent) for parent in parents}
    if not _is_named(here.root, here.git_dir, [posixpath.join(folder, _FILE) for folder in folders]):
        return []
    # Git prints three fields for each file: its path, the attribute and the value.
    fields = _ask(here, ["check-attr", "lockable"], paths)
    return [path for path, value in zip(fields[::3], fields[2::3], strict=True) if value == "set"]


def not_ignored(here: Checkout, paths: Collection[str]) -> list[str]:
    """Return the ``paths`` that are tracked, or that `git add` would accept."""
    # A leading `./` keeps Git from reading a name that begins with a colon as a pathspec with options.
    ignored = set(_ask(here, ["check-ignore"], [f"./{path}" for path in paths])) if paths else set()
    return [path for path in paths if f"./{path}" not in ignored]


def is_used(root: str, git_dir: str) -> bool:
    """Return true if an attributes file of the checkout or of its submodules names ``lockable``."""
    entries = _attributes_entries(git_dir, files.stamp(f"{git_dir}/index"))
    submodules = files.stamp(f"{git_dir}/modules")
    tracked = _tracked_attributes(root, (entries, submodules)) if entries or submodules else []
    return _is_named(root, git_dir, [_FILE, *tracked])


def _is_named(root: str, git_dir: str, in_checkout: Iterable[str]) -> bool:
    """Return true if the word occurs in the files ``in_checkout``, or in the clone's or the user's attributes."""
    config_home = os.environ.get("XDG_CONFIG_HOME") or "~/.config"
    configured = git_config.cached(git_dir).last("core.attributesfile")
    users = os.path.expanduser(configured.value if configured else f"{config_home}/git/attributes")
    paths = [os.path.realpath(os.path.join(root, users)), f"{refs.common_dir(git_dir)}/info/attributes"]
    paths += [os_paths.full(root, path) for path in in_checkout]
    return any(b"lockable" in files.read_or_empty(path, _MAX_ATTRIBUTES_BYTES) for path in paths)


@lru_cache(_MAX_CACHED)
def _attributes_entries(git_dir: str, _index_stamp: object) -> tuple[bytes, ...]:
    """Return a value that changes when the index gains, loses or moves an attributes file.

    Each commit rewrites the index, and listing its files each time would cost a Git process. So search its bytes for
    the end of the name. Version 4 of the index may leave out the beginning.
    """
    *before_each, _rest = files.read_or_empty(f"{git_dir}/index").split(b"attributes\0")
    return tuple(part[-_ENTRY_TAIL_BYTES:] for part in before_each)


@lru_cache(_MAX_CACHED)
def _tracked_attributes(root: str, _stamp: object) -> list[str]:
    return git.fields(git.start(root, "ls-files", "-z", "--recurse-submodules", "--", f"*{_FILE}").result())


def _ask(here: Checkout, command: list[str], paths: Iterable[str]) -> list[str]:
    """Give ``paths`` to a Git command on its input, and return the fields that it prints."""
    access, given = git.offline(here.root), b"".join(repo_paths.to_bytes(path) + b"\0" for path in paths)
    return git.fields(git.run_with_input([*access.options, *command, "-z", "--stdin"], access.env, given, ok=(0, 1)))
