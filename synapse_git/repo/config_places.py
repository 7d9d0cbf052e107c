"""Remember, for each repository, where the user keeps Git's global and system configuration.

Environment variables such as ``GIT_CONFIG_GLOBAL`` locate those files. This module calls their values "places". The hub
(our background server) has the environment of whoever started it, which may differ from the user's. So the user's
places are stored in the state directory, where a sandboxed agent cannot change them.

Only two environments count as the user's: the shell that runs `install`, and that of an agent's program which no other
agent has started. Scripts often set ``GIT_CONFIG_GLOBAL=/dev/null`` for a single call. If we stored that value, the
edit history (our record of changes to files) would copy files that the user's configuration excludes.

``HOME`` is not stored. People change it to give an agent another account, and do not mean to drop our settings.
"""

import os
from collections.abc import Iterable, Mapping
from functools import lru_cache

from synapse_git.base import files, hub_process, layout
from synapse_git.base.bounded import trim
from synapse_git.base.versioned_files import Format

_FILES = ("GIT_CONFIG_GLOBAL", "GIT_CONFIG_SYSTEM")
_NO_SYSTEM = "GIT_CONFIG_NOSYSTEM"
_VARIABLES = (*_FILES, _NO_SYSTEM, "XDG_CONFIG_HOME")
_RECORD = Format(version=1, max_bytes=16 << 20)
# The record has two tables, both keyed by common git dir. `_CURRENT` has the places that the hub uses. `_USERS_SHELL`
# has the places of the user's own shell.
_CURRENT, _USERS_SHELL = "current", "persons"
_MAX_REPOSITORIES = 5000

Places = Mapping[str, str]
"""The names and values of those variables in `_VARIABLES` that are set."""


def of(env: Mapping[str, str], root: str = "") -> Places:
    """Return the places that ``env`` names. As in Git, a relative file is resolved from the checkout's ``root``."""
    places = {name: env[name] for name in _VARIABLES if name in env}
    for name in _FILES:
        if places.get(name):
            places[name] = os.path.join(root, places[name])
    return places


def applied(env: Mapping[str, str], places: Places) -> dict[str, str]:
    """Return a copy of ``env`` whose configuration variables are replaced by ``places``."""
    others = {name: value for name, value in env.items() if name not in _VARIABLES}
    return {**others, **places}


def recall(env: Mapping[str, str], directory: str) -> Places:
    """Return the places that are stored for a repository, or the places of ``env`` if none are stored.

    ``directory`` is a git dir, or any directory in a checkout. Raises: NewerFile.
    """
    known = _stored(env)[_CURRENT]
    return known.get(_repository(directory), of(env)) if known else of(env)


def users_env(env: Mapping[str, str], directory: str) -> dict[str, str]:
    """Adapt the hub's ``env`` for a command that the hub runs for the user in ``directory``. Raises: NewerFile."""
    return applied(env, recall(env, directory))


def remember_persons(env: Mapping[str, str], root: str) -> None:
    """Store the places of the user's own shell, whose environment is ``env``, for the repository at ``root``.

    Raises: CheckoutError, OSError.
    """
    places = of(env, root)
    if not is_remembered(env, root, places):
        _store(env, root, places, (_CURRENT, _USERS_SHELL))


def with_persons(env: Mapping[str, str], root: str, places: Places) -> Places:
    """Return an agent's ``places``, with missing variables filled in from the user's shell.

    An agent that is started from the desktop lacks the variables that the user's shell exports. Raises: NewerFile.
    """
    completed = dict(places)
    for name, value in _stored(env)[_USERS_SHELL].get(_repository(root), of(env)).items():
        if name not in completed and (name == _NO_SYSTEM or os.path.exists(value)):
            completed[name] = value
    return completed


def is_remembered(env: Mapping[str, str], root: str, places: Places) -> bool:
    """Return true if the hub already uses ``places`` for the repository at ``root``. Raises: NewerFile."""
    return _stored(env)[_CURRENT].get(_repository(root)) == places


def remember_agents(env: Mapping[str, str], root: str, places: Places) -> None:
    """Store an agent's ``places`` for the repository at ``root``. The hub uses them until others are stored.

    Raises: CheckoutError, OSError.
    """
    _store(env, root, places, (_CURRENT,))


def record_file(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/git-config/places.json"


def _store(env: Mapping[str, str], root: str, places: Places, tables: Iterable[str]) -> None:
    folder = files.make_private_folder(os.path.dirname(record_file(env)))
    with files.locked(folder):
        document = dict(_stored(env))
        for table in tables:
            document[table] = {**document[table], _repository(root): places}
            trim(document[table], _MAX_REPOSITORIES)
        _RECORD.write(record_file(env), document)


def _stored(env: Mapping[str, str]) -> Mapping[str, dict[str, Places]]:
    path = record_file(env)
    return _read(path, files.stamp(path))


@lru_cache(maxsize=1)
def _read(path: str, _stamp: files.Stamp) -> Mapping[str, dict[str, Places]]:
    """Read both tables. ``_stamp`` only serves as a cache key, so that a changed file is read again."""
    document = _RECORD.read(path)
    return {table: _valid_rows(document.get(table)) for table in (_CURRENT, _USERS_SHELL)}


def _valid_rows(table: object) -> dict[str, Places]:
    if not isinstance(table, dict):
        return {}
    rows = {}
    for repository, places in table.items():
        if isinstance(places, dict) and all(isinstance(value, str) for value in places.values()):
            rows[repository] = of(places)
    return rows


def _repository(directory: str) -> str:
    """Return the key of a repository in the tables, which is its common git dir.

    A submodule gets its superproject's key, since the superproject's settings apply in it.
    """
    git_dir = directory
    if not layout.is_git_dir(directory) and (root := layout.root_around(directory)):
        git_dir = layout.git_dir_of(root)
    common_dir = os.path.realpath(layout.common_dir(git_dir))
    outer, is_inside, _ = common_dir.partition("/.git/")
    return f"{outer}/.git" if is_inside else common_dir
