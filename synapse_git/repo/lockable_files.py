"""Find the files that have Git's attribute ``lockable``, without starting Git in a repository that never uses it.

Paths are relative to their checkout, as Git prints them. Functions may raise `CheckoutError`.
"""

import os
from collections.abc import Collection, Iterable
from functools import lru_cache
lazy import tempfile

from synapse_git.base import files, layout, os_paths, repo_paths
from synapse_git.repo import file_versions, git, git_config, git_objects, mainlines, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion

type AttributesFiles = tuple[FileVersion, ...]

_ATTRIBUTES_FILE = ".gitattributes"
_ALL_ATTRIBUTES = f":(top,glob)**/{_ATTRIBUTES_FILE}"
_PLAIN_INDEX = ("-c", "core.splitIndex=false", "-c", "index.sparse=false", "-c", "core.sparseCheckout=false")
_MAX_ATTRIBUTES_BYTES = 1 << 20
_MAX_CACHED = 1024
# In the index, this many bytes before the end of a name are enough to tell one entry from another.
_ENTRY_TAIL_BYTES = 32


def among(here: Checkout, paths: Collection[str]) -> set[str]:
    """Return the ``paths`` that Git calls lockable in a checkout."""
    return _with_attribute(git.offline(here.root), paths)


def as_of(here: Checkout, attributes: AttributesFiles, paths: Collection[str]) -> set[str]:
    """Return the ``paths`` that would be lockable if the checkout had only these attributes files."""
    if not paths:
        return set()
    with tempfile.TemporaryDirectory(prefix="synapse-git-") as scratch:
        env, options = git.offline(here.root)
        # Git before 2.40 reads attributes only from a checkout or an index, so make an index that has nothing else.
        repository = git.Access({**env, "GIT_INDEX_FILE": f"{scratch}/index"}, (*options, *_PLAIN_INDEX))
        entries = [f"{file.mode} {file.oid}\t{file.path}" for file in attributes]
        _run_on_lines(repository, ["update-index", "-z", "--index-info"], entries)
        return _with_attribute(repository, paths, "--cached")


@lru_cache(_MAX_CACHED)
def attributes_files(common_dir: str, commit: str) -> AttributesFiles:
    """List the attributes files of a commit."""
    repository = git.offline(common_dir)
    empty_tree = git_objects.object_id("tree", b"", like=commit)
    return tuple(file_versions.changed(repository, empty_tree, commit, _ALL_ATTRIBUTES))


def _with_attribute(repository: git.Access, paths: Collection[str], *options: str) -> set[str]:
    # Git prints three fields for each file: its path, the attribute and the value.
    fields = _run_on_lines(repository, ["check-attr", "-z", "--stdin", *options, "lockable"], paths) if paths else []
    return {path for path, value in zip(fields[::3], fields[2::3], strict=True) if value in ("set", "true")}


def not_ignored(here: Checkout, paths: Collection[str]) -> list[str]:
    """Return the ``paths`` that are tracked, or that `git add` would accept."""
    # A leading `./` keeps Git from reading a name that begins with a colon as a pathspec with options.
    command, asked = ["check-ignore", "-z", "--stdin"], [f"./{path}" for path in paths]
    ignored = set(_run_on_lines(git.offline(here.root), command, asked) if paths else ())
    return [path for path in paths if f"./{path}" not in ignored]


def is_used(root: str, git_dir: str) -> bool:
    """Return true if an attributes file of the checkout or of its submodules names ``lockable``."""
    return bool(roots_using(root, git_dir))


def roots_using(root: str, git_dir: str) -> set[str]:
    """Return ``root`` if the checkout's attributes name ``lockable``, and the root of each submodule whose do."""
    key = _index_fingerprint(git_dir, files.stamp(f"{git_dir}/index")), files.stamp(f"{git_dir}/modules")
    # The fingerprint is empty if the index has no attributes file. The stamp is empty if there are no submodules.
    tracked = [os_paths.full(root, path) for path in _tracked_attributes_files(root, key)] if any(key) else []
    roots = {layout.root_around(os.path.dirname(path)) for path in tracked if _names_lockable(path)}
    if any(map(_names_lockable, [f"{root}/{_ATTRIBUTES_FILE}", *untracked_attributes_files(root, git_dir)])):
        return roots | {root}
    # In a sparse checkout, Git reads the attributes files that are not on the disk from the index.
    is_sparse = not all(map(os.path.lexists, tracked))
    return roots | {root} if is_sparse and _is_named_in(root, "--cached", files.stamp(f"{git_dir}/index")) else roots


def is_used_on_remote(common_dir: str) -> bool:
    """Return true if the remote's main branch names ``lockable``. Git runs only once after each fetch."""
    folders = [folder for folder, _, _ in os.walk(f"{common_dir}/refs/remotes")]
    paths = [*folders, f"{common_dir}/packed-refs", f"{common_dir}/reftable/tables.list"]
    return _is_used_on_remote(common_dir, tuple(map(files.stamp, paths)))


@lru_cache(_MAX_CACHED)
def _is_used_on_remote(common_dir: str, _cache_key: object) -> bool:
    main = mainlines.read(common_dir).main
    return bool(main and main.remote and _is_named_in(common_dir, main.remote.commit, None))


@lru_cache(_MAX_CACHED)
def _is_named_in(directory: str, source: str, _cache_key: object) -> bool:
    """Return true if an attributes file names ``lockable`` in ``source``, which is a commit or ``--cached``."""
    # Git fails if a partial clone has never needed one of the files. It cannot apply that file's attributes either.
    _, names, _ = git.start(git.offline(directory), "grep", "-l", "lockable", source, "--", _ALL_ATTRIBUTES).finish()
    return bool(names)


def untracked_attributes_files(root: str, git_dir: str) -> list[str]:
    """Return the paths of the user's attributes file, and of the clone's."""
    config_home = os.environ.get("XDG_CONFIG_HOME") or "~/.config"
    configured = git_config.cached(git_dir).last("core.attributesfile")
    of_user = os.path.expanduser(configured.value if configured else f"{config_home}/git/attributes")
    return [os.path.realpath(os.path.join(root, of_user)), f"{refs.common_dir(git_dir)}/info/attributes"]


def _names_lockable(path: str) -> bool:
    return b"lockable" in files.read_or_empty(path, _MAX_ATTRIBUTES_BYTES)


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


def _run_on_lines(repository: git.Access, command: list[str], lines: Iterable[str]) -> list[str]:
    """Give ``lines`` to a Git command on its input, each ending in a NUL. Return the fields that it prints."""
    stdin = b"".join(repo_paths.to_bytes(line) + b"\0" for line in lines)
    # `check-ignore` exits with 1 if no path is ignored.
    return git.fields(git.run_with_input([*repository.options, *command], repository.env, stdin, ok=(0, 1)))
