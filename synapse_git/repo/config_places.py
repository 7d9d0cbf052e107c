"""Where the user keeps Git's global and system configuration, remembered for each repository.

Environment variables say that, and the hub's own are those of whoever started it. So the user's are written down in the
state directory, where a sandbox cannot change them.

Only the shell of `install` counts as the user's, and an agent's program that no other agent has started. Scripts set
``GIT_CONFIG_GLOBAL=/dev/null`` for a single call, and storing that would make the history copy excluded files.
``HOME`` is not followed: people change it to give an agent another account, and not to drop the guard's settings.
"""

from __future__ import annotations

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
# Its two tables, by common git dir: the places that the hub uses, and those of the person's shell.
_CURRENT, _PERSONS = "current", "persons"
_MAX_REPOSITORIES = 5000

Places = Mapping[str, str]
"""The values of those variables that are set."""


def of(env: Mapping[str, str], root: str = "") -> Places:
    """The places that ``env`` names. Like Git, it takes a relative file from the checkout's ``root``."""
    places = {name: env[name] for name in _VARIABLES if name in env}
    for name in _FILES:
        if places.get(name):
            places[name] = os.path.join(root, places[name])
    return places


def applied(env: Mapping[str, str], places: Places) -> dict[str, str]:
    """``env`` with ``places`` instead of its own."""
    others = {name: value for name, value in env.items() if name not in _VARIABLES}
    return {**others, **places}


def recall(env: Mapping[str, str], directory: str) -> Places:
    """The places for the repository of a git dir, or of a directory in a checkout. By default those of ``env``.

    Raises: NewerFormat.
    """
    known = _stored(env)[_CURRENT]
    return known.get(_repository(directory), of(env)) if known else of(env)


def users_env(env: Mapping[str, str], directory: str) -> dict[str, str]:
    """The hub's ``env``, for a command that it runs for the user in ``directory``. Raises: NewerFormat."""
    return applied(env, recall(env, directory))


def remember_persons(env: Mapping[str, str], root: str) -> None:
    """Use the places of the person's ``env`` in the repository at ``root``. Raises: CheckoutError, OSError."""
    places = of(env, root)
    if not is_remembered(env, root, places):
        _store(env, root, places, (_CURRENT, _PERSONS))


def with_persons(env: Mapping[str, str], root: str, places: Places) -> Places:
    """Complete an agent's ``places``: one that is started from the desktop lacks what the person's shell exports.

    Raises: NewerFormat.
    """
    completed = dict(places)
    for name, value in _stored(env)[_PERSONS].get(_repository(root), of(env)).items():
        if name not in completed and (name == _NO_SYSTEM or os.path.exists(value)):
            completed[name] = value
    return completed


def is_remembered(env: Mapping[str, str], root: str, places: Places) -> bool:
    """Raises: NewerFormat."""
    return _stored(env)[_CURRENT].get(_repository(root)) == places


def remember_agents(env: Mapping[str, str], root: str, places: Places) -> None:
    """Use ``places`` in the repository at ``root`` until others are remembered. Raises: CheckoutError, OSError."""
    _store(env, root, places, (_CURRENT,))


def record_file(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/git-config/places.json"


def _store(env: Mapping[str, str], root: str, places: Places, tables: Iterable[str]) -> None:
    folder = os.path.dirname(record_file(env))
    for path in (os.path.dirname(folder), folder):
        os.makedirs(path, mode=0o700, exist_ok=True)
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
    document = _RECORD.read(path)
    return {table: _valid_rows(document.get(table)) for table in (_CURRENT, _PERSONS)}


def _valid_rows(table: object) -> dict[str, Places]:
    if not isinstance(table, dict):
        return {}
    rows = {}
    for repository, places in table.items():
        if isinstance(places, dict) and all(isinstance(value, str) for value in places.values()):
            rows[repository] = of(places)
    return rows


def _repository(directory: str) -> str:
    """The common git dir. For a submodule it is the superproject's, whose settings apply there."""
    git_dir = directory
    if not layout.is_git_dir(directory) and (root := layout.root_around(directory)):
        git_dir = layout.git_dir_of(root)
    common_dir = os.path.realpath(layout.common_dir(git_dir))
    outer, is_inside, _ = common_dir.partition("/.git/")
    return f"{outer}/.git" if is_inside else common_dir
