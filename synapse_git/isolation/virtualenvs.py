"""A thin virtualenv for a copy: the copy's sources come first, and the original's packages behind them.

Installers see only what is installed in the thin one, so they never change or remove a package of the original's.
"""

from __future__ import annotations

import json
import os
import stat
from contextlib import suppress

from synapse_git.base import files
from synapse_git.isolation import editable_installs, mirror
from synapse_git.isolation.relocation import Relocation

USUAL_NAMES = (".venv", "venv")

_CONFIGURATION = "pyvenv.cfg"
# Python reads .pth files in the order of their names, and the others may import from the original's packages.
_SEARCH_PATH = "00-synapse-git.pth"
_STAMP = ".synapse-git-stamp"
_MAX_SCRIPT_BYTES = 1 << 18
_MAX_STAMP_BYTES = 1 << 20


def is_virtualenv(directory: str) -> bool:
    return os.path.isfile(f"{directory}/{_CONFIGURATION}")


def make_thin(original: str, thin: str, sources: Relocation) -> None:
    """What was installed into ``thin`` stays until the original changes, unless it hides something. Raises: OSError.

    ``sources``: where editable installs are to lead.
    """
    real = os.path.realpath(original)
    sources = sources.with_moves({original: original, real: real})
    startup = _startup_files(original, sources)
    watched = [f"{original}/{_CONFIGURATION}", f"{original}/bin", *editable_installs.site_packages(original)]
    stamp = ascii((thin, [*map(files.written_at, watched)], startup)).encode()
    with suppress(OSError):
        is_current = mirror.is_directory(thin) and files.read(f"{thin}/{_STAMP}", _MAX_STAMP_BYTES) == stamp
        expected = (_CONFIGURATION, *startup, *(f"bin/{name}" for name in _programs(original)))
        if is_current and all(os.path.lexists(f"{thin}/{path}") for path in expected) and not _hides(thin, original):
            return
    mirror.remove(thin)
    os.makedirs(f"{thin}/bin")
    _copy_programs(original, thin, Relocation({original: thin, real: thin}))
    if os.path.islink(f"{original}/lib64"):
        os.symlink("lib", f"{thin}/lib64")
    # Data that packages have installed, such as Jupyter's, is not linked: an installer would write through the link.
    contents = {_CONFIGURATION: mirror.read(f"{original}/{_CONFIGURATION}"), ".gitignore": b"*\n"}
    for path, content in (contents | startup | {_STAMP: stamp}).items():
        mirror.put_file(mirror.make_parents(thin, path), content, 0o644)


def _hides(thin: str, original: str) -> bool:
    """Has a command installed another version of a package of the original's, or a snapshot of local sources?"""
    installed = _distributions(thin)
    present = _distributions(original) if installed else {}
    return any(
        os.path.basename(present.get(name, folder)).lower() != os.path.basename(folder).lower() or _is_snapshot(folder)
        for name, folder in installed.items()
    )


def _distributions(virtualenv: str) -> dict[str, str]:
    """The folders ``NAME-VERSION.dist-info``, by name."""
    folders = ((site, name) for site in editable_installs.site_packages(virtualenv) for name in os.listdir(site))
    return {name.partition("-")[0].lower(): f"{site}/{name}" for site, name in folders if name.endswith(".dist-info")}


def _is_snapshot(distribution: str) -> bool:
    """Was it installed from a directory, and not as editable? See PEP 610."""
    with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
        return not json.loads(mirror.read(f"{distribution}/direct_url.json"))["dir_info"].get("editable")
    return False


def _programs(virtualenv: str) -> list[str]:
    with os.scandir(f"{virtualenv}/bin") as entries:
        return [entry.name for entry in entries if entry.is_symlink() or entry.is_file()]


def _startup_files(original: str, sources: Relocation) -> dict[str, bytes]:
    """By their paths in the thin virtualenv."""
    contents = {}
    for site in editable_installs.site_packages(original):
        startup, folder = editable_installs.startup_files(site), os.path.relpath(site, original)
        moved = [sources.path(directory) for directory in startup.directories]
        own = [directory for directory in moved if directory not in startup.directories]
        search_path = dict.fromkeys([*own, site, *moved])
        contents[f"{folder}/{_SEARCH_PATH}"] = os.fsencode("".join(f"{directory}\n" for directory in search_path))
        in_code = sources.with_moves({path: sources.path(path) for path in startup.paths_in_code})
        contents |= {f"{folder}/{name}": os.fsencode(in_code.text(text)) for name, text in startup.code.items()}
    return contents


def _copy_programs(original: str, thin: str, relocation: Relocation) -> None:
    """Scripts name the interpreter of their virtualenv. Links to an interpreter outside stay as they are."""
    for name in _programs(original):
        source, target = f"{original}/bin/{name}", f"{thin}/bin/{name}"
        status = os.lstat(source)
        if stat.S_ISLNK(status.st_mode):
            link = os.readlink(source)
            os.symlink(relocation.path(os.path.join(f"{original}/bin", link)) if "/" in link else link, target)
        elif status.st_size > _MAX_SCRIPT_BYTES:
            mirror.copy_file(source, target)
        else:
            mirror.put_file(target, relocation.content(mirror.read(source)), stat.S_IMODE(status.st_mode))
