"""Lock files: what each one installs, by which command, and whether that install is out of date."""

from __future__ import annotations

import glob
import os
from collections.abc import Collection, Iterator

from synapse_git.base import files, repo_paths, texts
from synapse_git.isolation.environment.ignored_files import Environment

# By what they fill: the lock files, each with the command that installs from it.
_OF_NODE = {
    "package-lock.json": "npm ci",
    "npm-shrinkwrap.json": "npm ci",
    "pnpm-lock.yaml": "pnpm install",
    "yarn.lock": "yarn install",
    "bun.lock": "bun install",
    "bun.lockb": "bun install",
}
_OF_PYTHON = {
    "uv.lock": "uv sync",
    "poetry.lock": "poetry install",
    "pdm.lock": "pdm sync",
    "Pipfile.lock": "pipenv sync",
    "requirements.txt": "pip install -r requirements.txt",
    "requirements-dev.txt": "pip install -r requirements-dev.txt",
}
_LOCK_FILES = {
    "node_modules": _OF_NODE,
    ".pnp.cjs": _OF_NODE,
    "vendor": {"composer.lock": "composer install", "Gemfile.lock": "bundle install", "go.sum": "go mod vendor"},
    "Pods": {"Podfile.lock": "pod install"},
}
_INSTALLS = {
    **_OF_NODE,
    **_OF_PYTHON,
    **_LOCK_FILES["vendor"],
    **_LOCK_FILES["Pods"],
    "go.sum": "go mod download",
    "Cargo.lock": "cargo fetch",
}
# What an install touches in its directory. Caches such as node_modules/.vite change without one.
_INSTALLED = ("*", ".bin", ".package-lock.json", ".modules.yaml", ".yarn-*", "lib/*/site-packages")
# Some installers write the lock file last.
_SAME_INSTALL_S = 0.5


def is_lock_file(path: str) -> bool:
    return os.path.basename(path) in _INSTALLS


def install_command(root: str, lock: str) -> str:
    """The command that installs from ``lock``, to be typed in the checkout's top directory ``root``."""
    project, name = os.path.split(lock)
    command = _INSTALLS[name]
    if os.path.isdir(os.path.join(root, project, "vendor")):
        command = _LOCK_FILES["vendor"].get(name, command)
    return f"(cd {texts.shell(f'./{project}')} && {command})" if project else command


def notes(
    original: str, environment: Environment, arrived: Collection[str], differing: Collection[str], *, by_age: bool
) -> Iterator[str]:
    """Name the dependencies and virtualenvs in ``arrived`` that may not match the copy's lock file.

    ``differing``: the files that ``original`` has in another version than the copy.
    ``by_age``: also name those that are out of date in ``original`` itself.
    """
    for path in (*environment.virtualenvs, *environment.dependencies):
        if path not in arrived:
            continue
        for lock in _locks_of(environment, path):
            if lock in differing:
                why = f"{repo_paths.show(lock)} differs from the one that {repo_paths.show(path)} came from"
            elif by_age and _is_older(original, environment, path, lock):
                why = f"{repo_paths.show(lock)} has changed since {repo_paths.show(path)} was installed"
            else:
                continue
            yield f"{why}. Run there: {install_command(original, lock)}"
            break


def newer_than_installed(root: str, environment: Environment) -> Iterator[str]:
    """The lock files of a checkout that were written after their last install."""
    for path in (*environment.virtualenvs, *environment.dependencies):
        for lock in _locks_of(environment, path):
            if _is_older(root, environment, path, lock):
                yield lock


def _locks_of(environment: Environment, path: str) -> list[str]:
    """The lock files from which ``path`` may be installed. They need not exist."""
    project, name = os.path.split(path)
    if project.endswith("vendor"):  # as in vendor/bundle
        project, name = os.path.split(project)
    names = _OF_PYTHON if path in environment.virtualenvs else _LOCK_FILES.get(name, {})
    return [os.path.join(project, lock_name) for lock_name in names]


def _is_older(root: str, environment: Environment, path: str, lock: str) -> bool:
    locked_at = files.written_at(f"{root}/{lock}")
    if not locked_at:
        return False
    installed = environment.virtualenvs.get(path, f"{root}/{path}")
    entries = []
    for pattern in _INSTALLED:
        entries += glob.glob(f"{glob.escape(installed)}/{pattern}")
    return max(map(files.written_at, entries or [installed])) + _SAME_INSTALL_S < locked_at
