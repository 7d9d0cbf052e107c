"""Relink pnpm's local packages in a copy of a checkout to the sources of that copy.

pnpm installs ``file:`` and injected dependencies as hard links to the project's sources. In a copied ``node_modules``,
these packages therefore contain everybody's uncommitted changes, until they are linked to the copy's sources.
"""

import json
import os
import re
from collections.abc import Iterator
from contextlib import suppress

from synapse_git.base import files, repo_paths
from synapse_git.isolation.environment.ignored_files import Environment, is_within
from synapse_git.isolation.files import mirror

_LOCAL_DIRECTORY = re.compile(r"""resolution: \{directory: (['"]?)(.+)\1, type: directory\}""")


def link_local_packages(original: str, root: str, environment: Environment) -> None:
    """Hard-link the files of each local package in ``root`` to their sources in ``root``.

    ``environment`` must already have been copied from ``original`` to ``root``. Raises: OSError.
    """
    for modules in environment.dependencies:
        for sources, package in _local_packages(root, modules):
            for inner in _files(package):
                source, target = os.path.normpath(f"{sources}/{inner}"), f"{package}/{inner}"
                if _stays_inside(root, source) and os.path.isfile(f"{root}/{source}"):
                    mirror.put_hard_link(target, f"{root}/{source}")
                elif os.path.lexists(f"{original}/{source}") and not is_within(source, environment.ignored):
                    # The source is a new file of somebody whose changes the copy does not include.
                    mirror.remove(target)


def _local_packages(root: str, modules: str) -> Iterator[tuple[str, str]]:
    """Yield, for each local package, the relative path of its sources and the full path at which it is installed."""
    store = f"{modules}/.pnpm"
    lock = os.fsdecode(files.read_or_empty(f"{root}/{store}/lock.yaml"))
    folders = [folder for folder in files.names_in(f"{root}/{store}") if "file+" in folder]
    for _, directory in _LOCAL_DIRECTORY.findall(lock):
        sources = os.path.normpath(os.path.join(os.path.dirname(modules), directory))
        if _stays_inside(root, sources) and (name := _package_name(f"{root}/{sources}")):
            installed = (f"{store}/{folder}/node_modules/{name}" for folder in folders)
            yield from ((sources, f"{root}/{path}") for path in installed if _stays_inside(root, path))


def _package_name(directory: str) -> str:
    with suppress(OSError, ValueError, LookupError, TypeError):
        return str(json.loads(mirror.read(f"{directory}/package.json"))["name"])
    return ""


def _files(package: str) -> Iterator[str]:
    """Yield the relative paths of a package's files, except those in its ``node_modules``."""
    for folder, directories, names in os.walk(package):
        directories[:] = [name for name in directories if name != "node_modules"]
        yield from (os.path.relpath(f"{folder}/{name}", package) for name in names)


def _stays_inside(root: str, path: str) -> bool:
    """Return true if the relative ``path`` stays inside ``root`` and passes through no symlink.

    A symlink could lead into the original checkout.
    """
    full = os.path.normpath(os.path.join(root, path))
    return repo_paths.covers(root, full) and os.path.realpath(full) == full
