"""Find the virtualenvs that Poetry keeps outside a checkout.

Poetry names each virtualenv after a hash of its project's path. This module computes the location from Poetry's
settings, because asking Poetry takes a second for each project.
"""

import base64
import os
import sys
from collections.abc import Mapping

from synapse_git.base import digests, files, hub_process
from synapse_git.isolation.toolchains import toml_files, virtualenvs
from synapse_git.repo import git

_HASH_LENGTH = 8


def outside_virtualenvs(root: str, env: Mapping[str, str]) -> dict[str, str]:
    """Return the full paths of Poetry's outside virtualenvs for the projects in ``root``. Raises: CheckoutError.

    Each key is the relative path, such as ``api/.venv``, at which Poetry would use a copy in another checkout.
    """
    is_in_use = any(map(os.path.isdir, (_cache_folder(env), _settings_folder(env))))
    if not is_in_use and not env.get("POETRY_VIRTUALENVS_PATH"):
        return {}
    listed = git.output(root, "ls-files", "-z", "--", ":(glob)**/pyproject.toml").split("\0")
    by_relative_path = {}
    for project in dict.fromkeys(map(os.path.dirname, listed)):
        relative_path = os.path.join(project, ".venv")
        if not os.path.lexists(f"{root}/{relative_path}") and (
            virtualenv := _project_virtualenv(f"{root}/{project}", env)
        ):
            by_relative_path[relative_path] = virtualenv
    return by_relative_path


def passes_over_venv(project: str, env: Mapping[str, str]) -> bool:
    """Return true if Poetry is configured never to use the ``.venv`` in the directory ``project``."""
    in_project = _setting(project, env, "POETRY_VIRTUALENVS_IN_PROJECT", "virtualenvs", "in-project")
    return in_project.lower() in ("false", "0")


def _project_virtualenv(project: str, env: Mapping[str, str]) -> str:
    """Return the virtualenv that `poetry env use` has chosen, or else the newest virtualenv, or '' if there is none."""
    folder = _virtualenvs_folder(project, env)
    digest = digests.of("sha256", os.fsencode(os.path.realpath(project)))
    suffix = "-" + base64.urlsafe_b64encode(digest).decode()[:_HASH_LENGTH]
    names = [name for name in files.names_in(folder) if name.rpartition("-py")[0].endswith(suffix)]
    choices = toml_files.read(f"{folder}/envs.toml")

    def rank(name: str) -> tuple[bool, float]:
        stem, _, version = name.rpartition("-py")
        return toml_files.value(choices, stem, "minor") == version, files.written_at(f"{folder}/{name}/pyvenv.cfg")

    usable = (name for name in names if virtualenvs.is_virtualenv(f"{folder}/{name}"))
    best = max(usable, key=rank, default="")
    return best and f"{folder}/{best}"


def _virtualenvs_folder(project: str, env: Mapping[str, str]) -> str:
    cache = _setting(project, env, "POETRY_CACHE_DIR", "cache-dir") or _cache_folder(env)
    folder = _setting(project, env, "POETRY_VIRTUALENVS_PATH", "virtualenvs", "path") or "{cache-dir}/virtualenvs"
    return os.path.normpath(os.path.join(project, os.path.expanduser(folder.replace("{cache-dir}", cache))))


def _setting(project: str, env: Mapping[str, str], variable: str, *keys: str) -> str:
    layers = map(toml_files.read, (f"{project}/poetry.toml", f"{_settings_folder(env)}/config.toml"))
    return env.get(variable) or next(filter(None, (toml_files.value(layer, *keys) for layer in layers)), "")


def _cache_folder(env: Mapping[str, str]) -> str:
    return env.get("POETRY_CACHE_DIR") or _users_folder(env, "XDG_CACHE_HOME", ".cache", "Library/Caches")


def _settings_folder(env: Mapping[str, str]) -> str:
    usual = _users_folder(env, "XDG_CONFIG_HOME", ".config", "Library/Application Support")
    return env.get("POETRY_CONFIG_DIR") or usual


def _users_folder(env: Mapping[str, str], variable: str, on_linux: str, on_macos: str) -> str:
    """Return Poetry's folder below the XDG directory that ``variable`` names, if it exists, or else the default folder.

    On macOS, only newer versions of Poetry follow the XDG variables.
    """
    usual = f"{hub_process.home(env)}/{on_macos if sys.platform == 'darwin' else on_linux}/pypoetry"
    chosen = f"{env[variable]}/pypoetry" if env.get(variable) else ""
    return chosen if os.path.isdir(chosen) else usual
