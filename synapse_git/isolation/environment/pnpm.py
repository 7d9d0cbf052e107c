"""pnpm installs ``file:`` and injected dependencies as hard links to the project's sources.

A copy of ``node_modules`` therefore has everybody's changes in them, until they are linked to the new sources.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator
from contextlib import suppress

from synapse_git.base import repo_paths
from synapse_git.isolation.environment.ignored_files import Environment, is_within
from synapse_git.isolation.files import mirror

_LOCAL_DIRECTORY = re.compile(r"""resolution: \{directory: (['"]?)(.+)\1, type: directory\}""")


def link_local_packages(original: str, root: str, environment: Environment) -> None:
    """In the checkout ``root``, which has the ``environment`` of ``original``. Raises: OSError."""
    for modules in environment.dependencies:
        for sources, package in _local_packages(root, modules):
            for inner in _files(package):
                source, target = os.path.normpath(f"{sources}/{inner}"), f"{package}/{inner}"
                if _is_own(root, source) and os.path.isfile(f"{root}/{source}"):
                    mirror.put_hard_link(target, f"{root}/{source}")
                elif os.path.lexists(f"{original}/{source}") and not is_within(source, environment.ignored):
                    mirror.remove(target)  # another writer's new file


def _local_packages(root: str, modules: str) -> Iterator[tuple[str, str]]:
    """The relative path of each one's sources, and the full path at which it is installed."""
    store = f"{modules}/.pnpm"
    try:
        lock = os.fsdecode(mirror.read(f"{root}/{store}/lock.yaml"))
    except OSError:
        return
    folders = [folder for folder in os.listdir(f"{root}/{store}") if "file+" in folder]
    for _, directory in _LOCAL_DIRECTORY.findall(lock):
        sources = os.path.normpath(os.path.join(os.path.dirname(modules), directory))
        if _is_own(root, sources) and (name := _package_name(f"{root}/{sources}")):
            installed = (f"{store}/{folder}/node_modules/{name}" for folder in folders)
            yield from ((sources, f"{root}/{path}") for path in installed if _is_own(root, path))


def _package_name(directory: str) -> str:
    with suppress(OSError, ValueError, LookupError, TypeError):
        return str(json.loads(mirror.read(f"{directory}/package.json"))["name"])
    return ""


def _files(package: str) -> Iterator[str]:
    """Relative paths, without those of its own dependencies."""
    for folder, directories, names in os.walk(package):
        directories[:] = [name for name in directories if name != "node_modules"]
        yield from (os.path.relpath(f"{folder}/{name}", package) for name in names)


def _is_own(root: str, path: str) -> bool:
    """Does the relative ``path`` stay in ``root`` without a link? One could lead into the original."""
    full = os.path.normpath(os.path.join(root, path))
    return repo_paths.covers(root, full) and os.path.realpath(full) == full
