"""Create the virtualenv for a copy of a checkout from the original checkout's virtualenv. Start at `make`.

The new virtualenv is normally "thin": it has no packages of its own. Its search path has the copy's sources first,
followed by the original's packages. Installers see only what is installed in the thin virtualenv, so they never change
or remove the original's packages.

For the same reason, `uv run` would install everything again into a thin virtualenv. So a virtualenv that uv manages is
made "whole" instead, with all packages, as uv would make it. A file that is a hard link into uv's cache is linked once
more, and any other file is copied.
"""

import json
import os
import re
import stat
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.isolation.files import mirror
from synapse_git.isolation.files.relocation import Relocation
from synapse_git.isolation.toolchains import editable_installs

USUAL_NAMES = (".venv", "venv")

_CONFIGURATION = "pyvenv.cfg"
# The .pth file that sets a thin virtualenv's search path. Python reads .pth files in the order of their names. This
# file must come first, because the other files may import from the original's packages.
_SEARCH_PATH = "00-synapse-git.pth"
# The file in a new virtualenv that records from which state of the original it was made.
STAMP = ".synapse-git-stamp"
_MAX_SCRIPT_BYTES = 1 << 18
_MAX_STAMP_BYTES = 1 << 20
_ACTIVATED_PATH = re.compile(r"""VIRTUAL_ENV=['"]?(/[^'"\n]+)""")
_MADE_BY_UV = re.compile(rb"^uv = ", re.MULTILINE)


class Venv(NamedTuple):
    """The location of a new virtualenv.

    Attributes:
        path: where the virtualenv will be used.
        built_at: where it is written. If that differs from ``path``, the caller moves it afterwards.
    """

    path: str
    built_at: str


class _Contents(NamedTuple):
    """The files and symlinks that must point to the copy's sources, by their paths in the virtualenv."""

    files: dict[str, bytes]
    links: dict[str, str]


def is_virtualenv(directory: str) -> bool:
    return os.path.isfile(f"{directory}/{_CONFIGURATION}")


def make(
    original: str, place: Venv, sources: Relocation, count: Callable[[], None] = lambda: None, *, for_uv: bool = False
) -> None:
    """Create or update the virtualenv at ``place`` from the virtualenv ``original``. Raises: OSError.

    Packages that were installed into the new virtualenv stay there until the original changes, unless they hide the
    copy's sources or the original's version of a package.

    Args:
        sources: maps the targets of editable installs to their new locations.
        count: is called for each file of a whole virtualenv.
        for_uv: treat the virtualenv as managed by uv, although it is not beside a ``uv.lock``.
    """
    real, new = os.path.realpath(original), place.built_at
    # A `Relocation` maps old paths to new ones. `sources` leaves paths inside the original virtualenv as they are,
    # since a thin virtualenv imports from there. `moved` redirects those paths to the new virtualenv too.
    sources = sources.with_moves({original: original, real: real})
    moved = sources.with_moves(dict.fromkeys([original, real, *_own_spellings(real)], place.path))
    is_whole = for_uv or _is_managed_by_uv(original)
    contents = _whole_contents(original, moved) if is_whole else _thin_contents(original, sources)
    watched = [f"{original}/{_CONFIGURATION}", f"{original}/bin", *editable_installs.site_packages(original)]
    stamp = ascii((place.path, [*map(files.written_at, watched)], contents)).encode()
    if _is_current(original, new, stamp, contents, is_whole=is_whole):
        return
    if is_whole:
        _copy_packages(original, new, moved, count)
    else:
        mirror.remove(new)
        os.makedirs(new)
    _copy_programs(original, new, moved)
    if os.path.islink(f"{original}/lib64"):
        mirror.put_link(f"{new}/lib64", "lib")
    for path, target in contents.links.items():
        mirror.put_link(mirror.make_parents(new, path), target)
    # Data that packages have installed, such as Jupyter's, is not linked. An installer would write through the link.
    own_files = {_CONFIGURATION: mirror.read(f"{original}/{_CONFIGURATION}"), ".gitignore": b"*\n"}
    for path, content in (own_files | contents.files | {STAMP: stamp}).items():
        mirror.put_file(mirror.make_parents(new, path), content, 0o644)


def _own_spellings(real: str) -> list[str]:
    """Return the spellings of the virtualenv's path in its activate script. ``uv venv ../venv`` leaves ``..`` there."""
    named = _ACTIVATED_PATH.findall(os.fsdecode(files.read_or_empty(f"{real}/bin/activate")))
    return [path for path in named if os.path.realpath(path) == real]


def _is_managed_by_uv(virtualenv: str) -> bool:
    has_lock_file = os.path.exists(f"{os.path.dirname(virtualenv)}/uv.lock")
    return has_lock_file and bool(_MADE_BY_UV.search(mirror.read(f"{virtualenv}/{_CONFIGURATION}")))


def _is_current(original: str, new: str, stamp: bytes, contents: _Contents, *, is_whole: bool) -> bool:
    """Return true if ``new`` was made from the current state of ``original``, and no command has spoiled it since.

    A command spoils it by removing something, by installing a project from a directory as non-editable, or by
    installing another version of one of the original's packages.
    """
    if not mirror.is_directory(new) or files.read_or_empty(f"{new}/{STAMP}", _MAX_STAMP_BYTES) != stamp:
        return False
    expected = [_CONFIGURATION, *contents.files, *contents.links, *(f"bin/{name}" for name in _programs(original))]
    # `snapshots` lists the projects that were installed from a directory as non-editable.
    if not all(os.path.lexists(f"{new}/{path}") for path in expected) or editable_installs.snapshots(new):
        return False
    installed = _versions(new)
    wanted = _versions(original) if installed or is_whole else {}
    if is_whole and not wanted.keys() <= installed.keys():
        return False
    return all(wanted.get(name, version) == version for name, version in installed.items())


def _versions(virtualenv: str) -> dict[str, str]:
    folders = editable_installs.distributions(virtualenv)
    return {name: os.path.basename(folder).lower() for name, folder in folders.items()}


def _programs(virtualenv: str) -> list[str]:
    with os.scandir(f"{virtualenv}/bin") as entries:
        return [entry.name for entry in entries if entry.is_symlink() or entry.is_file()]


def _thin_contents(original: str, sources: Relocation) -> _Contents:
    contents = _Contents({}, {})
    for site in editable_installs.site_packages(original):
        startup, folder = editable_installs.startup_files(site), os.path.relpath(site, original)
        moved = [_moved_directory(directory, sources) for directory in startup.directories]
        relocated_directories = [directory for directory in moved if directory not in startup.directories]
        search_path = dict.fromkeys([*relocated_directories, site, *moved])
        contents.files[f"{folder}/{_SEARCH_PATH}"] = os.fsencode("".join(f"{path}\n" for path in search_path))
        in_code = sources.with_moves({path: sources.path(path) for path in startup.paths_in_code})
        for name, text in startup.code.items():
            contents.files[f"{folder}/{name}"] = os.fsencode(in_code.text(text))
        for name, target in editable_installs.linked_packages(site).items():
            if sources.path(target) != target:
                contents.links[f"{folder}/{name}"] = sources.path(target)
    return contents


def _whole_contents(original: str, relocation: Relocation) -> _Contents:
    """Return the files of a whole virtualenv that need rewriting. `_copy_packages` redirects the symlinks."""
    contents = _Contents({}, {})
    for site in editable_installs.site_packages(original):
        startup, folder = editable_installs.startup_files(site), os.path.relpath(site, original)
        in_code = relocation.with_moves({path: relocation.path(path) for path in startup.paths_in_code})
        for name, lines in editable_installs.path_files(site).items():
            moved = (_moved_line(line, site, in_code) for line in lines)
            contents.files[f"{folder}/{name}"] = os.fsencode("".join(f"{line}\n" for line in moved))
        for name, text in startup.code.items():
            contents.files.setdefault(f"{folder}/{name}", os.fsencode(in_code.text(text)))
    for folder in editable_installs.distributions(original).values():
        with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
            origin = json.loads(mirror.read(f"{folder}/direct_url.json"))
            directory = editable_installs.path_of_url(origin["url"])
            if (moved_directory := relocation.path(directory)) != directory:
                origin["url"] = Path(moved_directory).as_uri()
                contents.files[f"{os.path.relpath(folder, original)}/direct_url.json"] = json.dumps(origin).encode()
    return contents


def _moved_line(line: str, site: str, relocation: Relocation) -> str:
    if editable_installs.is_code(line):
        return relocation.text(line)
    return _moved_directory(os.path.normpath(os.path.join(site, line)), relocation)


def _moved_directory(directory: str, relocation: Relocation) -> str:
    """Return the new location of a directory on the search path.

    If the original is itself thin, its search path has another virtualenv's ``site-packages``, which is not relocated.
    """
    return directory if os.path.basename(directory) == "site-packages" else relocation.path(directory)


def _copy_packages(original: str, new: str, relocation: Relocation, count: Callable[[], None]) -> None:
    def retarget(link: str, target: str) -> str:
        return relocation.path(os.path.normpath(os.path.join(os.path.dirname(link), target)))

    skipped = frozenset(("__pycache__", STAMP))
    mirror.remove(f"{new}/{STAMP}" if mirror.is_directory(new) else new)
    mirror.copy_tree(original, new, mirror.Rules(retarget, relocation.content, count, skipped, keeps_hard_links=True))


def _copy_programs(original: str, new: str, relocation: Relocation) -> None:
    """Copy the ``bin`` directory, and rewrite the scripts so that they name the new virtualenv's interpreter.

    Links to an interpreter outside the virtualenv stay as they are.
    """
    mirror.make_directory(f"{new}/bin")
    for name in _programs(original):
        source, target = f"{original}/bin/{name}", f"{new}/bin/{name}"
        status = os.lstat(source)
        if stat.S_ISLNK(status.st_mode):
            link = os.readlink(source)
            mirror.put_link(target, relocation.path(os.path.join(f"{original}/bin", link)) if "/" in link else link)
        elif status.st_size > _MAX_SCRIPT_BYTES:
            mirror.copy_file(source, target)
        else:
            mirror.put_file(target, relocation.content(mirror.read(source)), stat.S_IMODE(status.st_mode))
