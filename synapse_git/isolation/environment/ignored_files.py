"""Decide which of a checkout's ignored files a copy of the checkout needs.

A new worktree or private copy starts without the files that Git ignores, but tests need some of them: virtualenvs,
``node_modules``, ``.env``. These are the checkout's "environment", and are "carried" (copied) over. Other ignored
files, such as build output, are not copied. Start at `environment`.
"""

import codecs
import os
import stat
from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.agents import programs
from synapse_git.base import content_kinds, files, layout, path_lists, path_patterns, repo_paths
from synapse_git.history.storage import selection
from synapse_git.history.storage.selection import Patterns, RecordingRules
from synapse_git.isolation.files import databases
from synapse_git.isolation.toolchains import poetry, virtualenvs
from synapse_git.repo import git

INCLUDE_FILE = ".worktreeinclude"

_DEPENDENCIES = (
    "node_modules bower_components vendor Pods .bundle .yarn .pnp.* *.egg-info "
    "uv.lock poetry.lock yarn.lock Cargo.lock Gemfile.lock composer.lock"
)
# Caches, logs and editor state. A copy does not need them.
_UNIMPORTANT = (
    "__pycache__ .*cache *.cache .turbo .nx .tox .nox .hypothesis coverage htmlcov .nyc_output log logs *.log *.log.* "
    "*-wal *-shm *-journal .idea .vscode .jj"
)
# Reports and similar files that tests write but do not load.
_REPORTS = ".coverage* coverage.* junit*.xml test-results *-report *.tsbuildinfo tmp"
_MOST_NAMED = 8
_SAMPLED_ENTRIES = 20
_MAX_SMALL_FILE_BYTES = 1 << 20
_SNIFFED_BYTES = 512


class Environment(NamedTuple):
    """The ignored files to copy from a checkout. Paths are relative to its root, and spelled as the OS spells them.

    Attributes:
        ignored: everything that Git ignores. An ignored directory is listed without its contents.
        virtualenvs: maps the path of each virtualenv to create in the copy to the full path of its original. The
            original may be outside the checkout.
        dependencies: installed packages such as ``node_modules``, and ignored lock files.
        small_files: small single files, such as ``.env``.
        included: the files that `INCLUDE_FILE` lists.
    """

    ignored: frozenset[str]
    virtualenvs: dict[str, str]
    dependencies: list[str]
    small_files: list[str]
    included: list[str]

    @property
    def carried(self) -> list[str]:
        return [*self.virtualenvs, *self.dependencies, *self.files]

    @property
    def files(self) -> list[str]:
        return [*self.small_files, *self.included]


def start_listing(root: str) -> git.GitProcess:
    """Start the Git process that lists the ignored files for `environment`.

    Git has to read every directory, so a caller with other work to do should start the listing first.
    """
    return _untracked(root, "--exclude-standard", "--directory")


def environment(root: str, env: Mapping[str, str], listing: git.GitProcess | None = None) -> Environment:
    """Find the environment of the checkout at ``root``.

    ``listing`` is the result of an earlier `start_listing`, if there is one. Raises: CheckoutError.
    """
    poetry_venvs = poetry.outside_virtualenvs(root, env)
    listed = _paths(listing or start_listing(root))
    # A virtualenv may contain a .gitignore that ignores everything. Git then lists the virtualenv's entries, so the
    # parents of the listed paths are candidates too.
    candidates = {*virtualenvs.USUAL_NAMES, *listed, *map(os.path.dirname, listed)} - {""}
    venvs = sorted(path for path in candidates if virtualenvs.is_virtualenv(f"{root}/{path}"))
    # Git also lists a directory that is not ignored itself, if everything in it is ignored. Drop such directories.
    parents = {*repo_paths.upwards(os.path.dirname(path)) for path in listed}
    ignored = [path for path in listed if path not in parents and not is_within(path, venvs)]
    is_dependency = Patterns.of(_DEPENDENCIES.split()).covers
    dependencies = [*filter(is_dependency, ignored), *_link_trees(root, ignored)]
    others = [path for path in ignored if not is_dependency(path) and not os.path.lexists(f"{root}/{path}/.git")]
    all_ignored = frozenset({*ignored, *venvs})
    copied_whole = {*venvs, *dependencies}
    wanted = (
        path for path in listed_for_copies(root) if is_within(path, all_ignored) and not is_within(path, copied_whole)
    )
    included = [path for path in wanted if _may_be_copied(f"{root}/{path}")]
    small_files = sorted({*_small_files(root, others)}.difference(included)) if others else []
    originals = poetry_venvs | {path: f"{root}/{path}" for path in venvs}
    return Environment(all_ignored, originals, dependencies, small_files, included)


def left_out(original: str, root: str, environment: Environment, *, with_caches: bool = False) -> list[str]:
    """List the ignored directories and large files of ``original`` that ``root`` lacks.

    Caches and logs are listed only if ``with_caches`` is true. Python's bytecode is never listed, since nothing fails
    without it.
    """
    carried = {*environment.carried}
    partly_carried = {*repo_paths.upwards(os.path.dirname(path)) for path in carried}
    is_unimportant = (Patterns.of(["__pycache__"]) if with_caches else _unimportant()).covers
    missing, pending = [], [*environment.ignored]
    while pending:
        path = pending.pop()
        full = f"{original}/{path}"
        if path in carried or is_unimportant(path) or selection.is_compiled(path) or selection.is_temporary(path):
            continue
        with suppress(OSError):
            if path in partly_carried:
                pending += [f"{path}/{name}" for name in os.listdir(full)]
            elif not os.path.lexists(f"{root}/{path}") and not repo_paths.covers(full, root) and _is_worth_naming(full):
                missing.append(path)
    return sorted(missing)


def build_output(carried: Collection[str], listing: git.GitProcess) -> list[str]:
    """List the ignored paths in a copy that a build in that copy may have created. Raises: CheckoutError.

    Args:
        carried: the paths that were copied from the original.
        listing: the result of `start_listing` for the copy.
    """
    listed = _paths(listing)
    parents = {*repo_paths.upwards(os.path.dirname(path)) for path in listed}
    partly_carried = {*repo_paths.upwards(os.path.dirname(path)) for path in carried}
    is_installed = Patterns.of([*_DEPENDENCIES.split(), *virtualenvs.USUAL_NAMES]).covers
    is_report = Patterns.of(_REPORTS.split()).covers
    tops = without_caches(set(listed) - parents - partly_carried)
    return [path for path in tops if not (is_within(path, carried) or is_installed(path) or is_report(path))]


def without_caches(paths: Iterable[str]) -> list[str]:
    """Sort ``paths``, and leave out caches, logs and the like."""
    is_unimportant = _unimportant().covers
    return sorted(path for path in paths if not is_unimportant(path))


def left_out_note(paths: Sequence[str]) -> str:
    shown = path_lists.few(paths, _MOST_NAMED)
    advice = f"To have an ignored path copied, list it in {INCLUDE_FILE}. If it is build output, build there instead"
    if len(paths) == 1:
        return f"Git ignores {shown}, so it was not copied. {advice}"
    return f"Git ignores {shown}, so they were not copied. {advice}"


def not_ignored_in(root: str, paths: Collection[str]) -> list[str]:
    """Return the ``paths`` that `git add` would stage in the checkout at ``root``. Raises: CheckoutError."""
    listed = git.output(root, "ls-files", "-z", "--others", "--exclude-standard").split("\0")
    addable = {*repo_paths.upwards(path) for path in listed}
    return [path for path in paths if path in addable]


def is_within(path: str, tops: Container[str]) -> bool:
    """Return true if ``path`` is one of ``tops``, or is below one of them."""
    return any(above in tops for above in repo_paths.upwards(path))


def _unimportant() -> Patterns:
    return Patterns.of([*_UNIMPORTANT.split(), *programs.project_paths()])


def _may_be_copied(full: str) -> bool:
    return not databases.is_sidecar(full) and not layout.is_linked_worktree(full)


def _is_worth_naming(full: str) -> bool:
    """Return true if the user should be told that a copy lacks this ignored path. Raises: OSError.

    That holds for a shared library, a compiled program, a large file and most directories. It does not hold for a
    directory that is empty, is a worktree or contains worktrees.
    """
    if not os.path.isdir(full):
        return full.endswith((".so", ".dylib")) or not _is_small_file(full)
    children = [f"{full}/{name}" for name in os.listdir(full)]
    return bool(children) and not any(map(layout.is_linked_worktree, [full, *children[:_SAMPLED_ENTRIES]]))


def _link_trees(root: str, ignored: Iterable[str]) -> Iterator[str]:
    """Yield the ``build/__editable__.*`` directories.

    For a strict editable install, setuptools creates such a directory and fills it with links to the sources.
    """
    for build in (path for path in ignored if os.path.basename(path) == "build"):
        yield from [f"{build}/{name}" for name in files.names_in(f"{root}/{build}") if name.startswith("__editable__.")]


def listed_for_copies(root: str) -> list[str]:
    """List the untracked files, ignored or not, that `INCLUDE_FILE` matches. Raises: CheckoutError."""
    text = os.fsdecode(files.read_or_empty(f"{root}/{INCLUDE_FILE}").removeprefix(codecs.BOM_UTF8))
    # Git matches nothing with `./data/`. So it gets each pattern as an option, in a form that it understands.
    patterns = [
        line.rstrip() for line in text.split("\n") if line.strip() and not line.startswith("#") and "\0" not in line
    ]
    options = [f"--exclude={pattern}" for pattern in path_patterns.with_anchored(patterns, root)]
    return _paths(_untracked(root, *options)) if options else []


def _small_files(root: str, ignored: Iterable[str]) -> Iterator[str]:
    """Yield the small files to copy. From an ignored directory, take only the settings files directly inside it."""
    # These rules say which paths a tool can rebuild. Such paths are not copied.
    rules = RecordingRules.read(root)
    for path in ignored:
        full = f"{root}/{path}"
        if _is_output(path) or rules.rebuildable.covers(path):
            continue
        with suppress(OSError):
            if not os.path.isdir(full):
                yield from [path] if _is_small_file(full) else []
            elif not rules.looks_rebuildable(root, path):
                inside = (f"{path}/{name}" for name in os.listdir(full))
                settings = (file for file in inside if selection.is_settings(path) or selection.is_settings(file))
                yield from (file for file in settings if _is_small_file(f"{root}/{file}"))


def _is_output(path: str) -> bool:
    return selection.is_compiled(path) or selection.is_generated(path) or selection.is_temporary(path)


def _is_small_file(full: str) -> bool:
    """Return true if the file is small, and is not a compiled program.

    A file without read permission counts too, so that the attempt to copy it warns the user that it is missing.
    """
    try:
        status = os.stat(full)
        start = files.read(full, _SNIFFED_BYTES)
    except OSError as error:
        return isinstance(error, PermissionError)
    is_program = status.st_mode & stat.S_IXUSR and not content_kinds.is_text(start)
    return status.st_size <= _MAX_SMALL_FILE_BYTES and not is_program


def _untracked(root: str, *rules: str) -> git.GitProcess:
    """Start listing the untracked files that match the ignore rules selected by the Git options ``rules``."""
    return git.GitProcess(["-C", root, "ls-files", "-z", "--others", "--ignored", *rules], git.scrubbed(os.environ))


def _paths(listing: git.GitProcess) -> list[str]:
    return [path.rstrip("/") for path in os.fsdecode(listing.result()).split("\0")[:-1]]
