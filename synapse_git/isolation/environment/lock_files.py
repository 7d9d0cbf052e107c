"""Check whether installed dependencies match their lock files, and build the command that installs them."""

import glob
import os
from collections.abc import Collection, Iterator
from fnmatch import fnmatchcase

from synapse_git.base import files, package_managers, path_lists, repo_paths, texts
from synapse_git.isolation.environment.ignored_files import Environment

# The entries that an install touches in its directory. Their times show when it ran. Caches such as node_modules/.vite
# are not listed, because they change without an install.
_INSTALLED = ("*", ".bin", ".package-lock.json", ".modules.yaml", ".yarn-*", "lib/*/site-packages")
# Some installers write the lock file last. A lock file that is at most this much newer belongs to the same install.
_SAME_INSTALL_S = 0.5
# A lock file at such a path is the input of a test, or belongs to a copy of another project.
_NEVER_INSTALLED = ("*fixture*/*", "*/test*data/*", "*/vendor/*", "*/node_modules/*")


def needs_install(path: str) -> bool:
    """Return true if `install_command` knows this file, and the file is not a test fixture or vendored."""
    if package_managers.installing_from(path) is None:
        return False
    return not any(fnmatchcase(f"/{path.lower()}", pattern) for pattern in _NEVER_INSTALLED)


def install_command(root: str, lock: str, *, is_shared: bool = False) -> str:
    """Return the shell command that installs from ``lock``, to be run in the checkout's top directory ``root``.

    Pass ``is_shared`` if other agents may be using the installed packages.
    """
    project, name = os.path.split(lock)
    manager = package_managers.installing_from(lock)
    if manager is None:
        raise KeyError(lock)
    command = manager.install.format(file=name)
    if is_shared:
        command = manager.shared_install or command
    # Use Go's vendoring command only if Go has created `vendor`. It would empty a directory that another tool filled.
    if os.path.isfile(os.path.join(root, project, "vendor/modules.txt")):
        command = manager.vendored_install or command
    return f"(cd {texts.shell(f'./{project}')} && {command})" if project else command


def notes(
    original: str, environment: Environment, arrived: Collection[str], differing: Collection[str]
) -> Iterator[str]:
    """Yield a note for each copied dependency or virtualenv that may not match the lock file in the checkout's copy.

    Args:
        arrived: the paths that were copied from ``original``.
        differing: the files whose versions differ between ``original`` and the copy.
    """
    for path in (*environment.virtualenvs, *environment.dependencies):
        if path not in arrived:
            continue
        for lock in _locks_of(environment, path):
            if lock in differing:
                why = f"{repo_paths.show(lock)} differs from the one that {repo_paths.show(path)} came from"
            elif _is_older(original, environment, path, lock):
                why = f"{repo_paths.show(lock)} has changed since {repo_paths.show(path)} was installed"
            else:
                continue
            yield f"{why}. Run there: {install_command(original, lock)}"
            break


def note_after_pull(root: str, changed: Collection[str]) -> str:
    """Return a note on what to install after new commits have changed these files, or '' if none is a lock file."""
    locks = [path for path in sorted(changed) if needs_install(path) and os.path.exists(f"{root}/{path}")]
    if not locks:
        return ""
    names = path_lists.few(locks)
    install = " && ".join(install_command(root, lock, is_shared=True) for lock in locks)
    return f"the new commits change {names}. To install that, run in the checkout's top directory: {install}"


def of_installed(environment: Environment) -> set[str]:
    """List the lock files from which the dependencies and virtualenvs may come. The files need not exist."""
    installed = (*environment.virtualenvs, *environment.dependencies)
    return {*_locks_of(environment, path) for path in installed}


def newer_than_installed(root: str, environment: Environment) -> Iterator[str]:
    """Yield the lock files of a checkout that were written after their last install."""
    for path in (*environment.virtualenvs, *environment.dependencies):
        for lock in _locks_of(environment, path):
            if _is_older(root, environment, path, lock):
                yield lock


def _locks_of(environment: Environment, path: str) -> list[str]:
    """List the lock files from which ``path`` may have been installed. The files need not exist."""
    project, name = os.path.split(path)
    if project.endswith("vendor"):  # as in vendor/bundle
        project, name = os.path.split(project)
    if path in environment.virtualenvs:
        # `fills` lists the directories into which a package manager installs. In that list, this name stands for any
        # virtualenv.
        name = package_managers.VIRTUALENV
    names = [*manager.installs_from for manager in package_managers.ALL if name in manager.fills.split()]
    return [os.path.join(project, lock_name) for lock_name in names]


def _is_older(root: str, environment: Environment, path: str, lock: str) -> bool:
    """Return true if the packages at ``path`` were installed before ``lock`` was last written."""
    locked_at = files.written_at(f"{root}/{lock}")
    if not locked_at:
        return False
    installed = environment.virtualenvs.get(path, f"{root}/{path}")
    entries = [*glob.glob(f"{glob.escape(installed)}/{pattern}") for pattern in _INSTALLED]
    return max(map(files.written_at, entries or [installed])) + _SAME_INSTALL_S < locked_at
