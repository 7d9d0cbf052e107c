"""Find the files that have Git's attribute ``lockable``, without starting Git in a repository that never uses it.

Paths are relative to their checkout, as Git prints them. Functions may raise `CheckoutError`.
"""

import os
import posixpath
from collections.abc import Collection, Iterable
from functools import lru_cache

from synapse_git.base import files, os_paths, repo_paths
from synapse_git.repo import git, git_config, refs, settings
from synapse_git.repo.checkout import Checkout

_ATTRIBUTES_FILE = ".gitattributes"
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
    attributes_files = [posixpath.join(folder, _ATTRIBUTES_FILE) for folder in folders]
    if not _mentions_lockable(here.root, here.git_dir, attributes_files):
        return []
    # Git prints three fields for each file: its path, the attribute and the value.
    fields = _run_on_paths(here, ["check-attr", "lockable"], paths)
    return [path for path, value in zip(fields[::3], fields[2::3], strict=True) if value == "set"]


def not_ignored(here: Checkout, paths: Collection[str]) -> list[str]:
    """Return the ``paths`` that are tracked, or that `git add` would accept."""
    # A leading `./` keeps Git from reading a name that begins with a colon as a pathspec with options.
    ignored = set(_run_on_paths(here, ["check-ignore"], [f"./{path}" for path in paths])) if paths else set()
    return [path for path in paths if f"./{path}" not in ignored]


def is_used(root: str, git_dir: str) -> bool:
    """Return true if an attributes file of the checkout or of its submodules names ``lockable``."""
    index_fingerprint = _index_fingerprint(git_dir, files.stamp(f"{git_dir}/index"))
    submodules_stamp = files.stamp(f"{git_dir}/modules")
    tracked = []
    # The fingerprint is empty if the index has no attributes file. The stamp is empty if there are no submodules.
    if index_fingerprint or submodules_stamp:
        tracked = _tracked_attributes_files(root, (index_fingerprint, submodules_stamp))
    return _mentions_lockable(root, git_dir, [_ATTRIBUTES_FILE, *tracked])


def _mentions_lockable(root: str, git_dir: str, in_checkout: Iterable[str]) -> bool:
    """Return true if "lockable" occurs in the files ``in_checkout``, or in the clone's or the user's attributes."""
    config_home = os.environ.get("XDG_CONFIG_HOME") or "~/.config"
    configured = git_config.cached(git_dir).last("core.attributesfile")
    of_user = os.path.expanduser(configured.value if configured else f"{config_home}/git/attributes")
    of_clone = f"{refs.common_dir(git_dir)}/info/attributes"
    paths = [os.path.realpath(os.path.join(root, of_user)), of_clone]
    paths += [os_paths.full(root, path) for path in in_checkout]
    return any(b"lockable" in files.read_or_empty(path, _MAX_ATTRIBUTES_BYTES) for path in paths)


@lru_cache(_MAX_CACHED)
def _index_fingerprint(git_dir: str, _index_stamp: object) -> tuple[bytes, ...]:
    """Return a value that changes when the index gains, loses or moves an attributes file.

    Each commit rewrites the index, and listing its files each time would cost a Git process. So this searches the raw
    index, and returns the bytes before each match. ``_index_stamp`` is only a part of the cache's key.
    """
    index = files.read_or_empty(f"{git_dir}/index")
    # Version 4 of the index may leave out the beginning of a name, so search only for the end of ".gitattributes".
    before_each_match = index.split(b"attributes\0")[:-1]
    return tuple(part[-_ENTRY_TAIL_BYTES:] for part in before_each_match)


@lru_cache(_MAX_CACHED)
def _tracked_attributes_files(root: str, _cache_key: object) -> list[str]:
    listing = git.start(root, "ls-files", "-z", "--recurse-submodules", "--", f"*{_ATTRIBUTES_FILE}")
    return git.fields(listing.result())


def _run_on_paths(here: Checkout, command: list[str], paths: Iterable[str]) -> list[str]:
    """Give ``paths`` to a Git command on its input, and return the fields that it prints."""
    repository = git.offline(here.root)
    arguments = [*repository.options, *command, "-z", "--stdin"]
    stdin = b"".join(repo_paths.to_bytes(path) + b"\0" for path in paths)
    # `check-ignore` exits with 1 if no path is ignored.
    return git.fields(git.run_with_input(arguments, repository.env, stdin, ok=(0, 1)))
