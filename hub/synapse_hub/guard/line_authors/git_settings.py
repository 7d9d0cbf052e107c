"""Decide whose environment tells the hub where Git's configuration is.

The person's does, and so does that of an agent's program, which the person has started. An agent chooses the
environment of its commands, so that can only make the guard stricter.
"""

from __future__ import annotations

import logging
import os

from synapse_git.agents import agent_names
from synapse_git.base import files, layout, processes
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import config_places, git_config, settings
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.config_places import Places
from synapse_hub.guard.transport.hook_call import HookCall

_MOVED_BY = {"global": "GIT_CONFIG_GLOBAL", "system": "GIT_CONFIG_SYSTEM"}
_MAX_CACHED = 1000

# By an agent's directory and variables: the stamp of a record that has them. Every hook asks, so this must be cheap.
_up_to_date: dict[tuple[str, str], files.Stamp] = {}

log = logging.getLogger("synapse_hub")


def follow_agent(hook: HookCall, directory: str, *, also_unguarded: bool = False) -> None:
    """Remember where the program that sent this hook has Git's configuration, for the repository of ``directory``.

    Raises: SynapseError.
    """
    question = directory, repr(config_places.of(hook.env))
    stamp = files.stamp(config_places.record_file(os.environ))
    if _up_to_date.get(question) == stamp:
        return
    root = layout.root_around(directory)
    if not root:
        return
    places = config_places.with_persons(os.environ, root, config_places.of(hook.env, root))
    if config_places.is_remembered(os.environ, root, places):
        if len(_up_to_date) > _MAX_CACHED:
            _up_to_date.clear()
        _up_to_date[question] = stamp
        return
    if not (also_unguarded or layout.guarded_root(root)) or _was_started_by_an_agent(hook):
        return
    try:
        config_places.remember_agents(os.environ, root, places)
    except (CheckoutError, OSError) as error:  # a full disk must not keep the call from being checked
        log.warning("the place of Git's configuration for %s was not stored: %s", root, error)


def of(here: Checkout) -> dict[str, str]:
    """The user's `Checkout.settings` for ``here``. Raises: CheckoutError."""
    values = git_config.cached(here.git_dir).settings
    if not any(settings.refuses_commits(key, value) for key, value in values.items()):
        return dict(values)
    return _read(here, config_places.recall(os.environ, here.git_dir))


def for_git_hook(call: HookCall, here: Checkout) -> dict[str, str]:
    """The `Checkout.settings` by which a Git command in ``here`` is checked. Raises: SynapseError."""
    users = config_places.recall(os.environ, here.git_dir)
    own = config_places.of(call.env, here.root)
    if own == users or _is_persons(call, here):
        return _read(here, own)
    values, wanted = _read(here, users), _read(here, own)
    for setting in settings.POLICIES:
        key = setting.key.lower()
        word = setting.parse(wanted[key]) if key in wanted else None
        is_valid = key not in values or not settings.is_wrong(key, values[key])
        if word and is_valid and not setting.is_looser(word, than=setting.get(values)):
            values[key] = word
    return values


def _read(here: Checkout, places: Places) -> dict[str, str]:
    """Skip the mistakes in moved files. Hubs before 0.6.0 did not read those, and so let commits pass."""
    config = git_config.cached(here.git_dir, places)
    moved = [scope for scope, variable in _MOVED_BY.items() if variable in places]
    if not moved:
        return dict(config.settings)
    entries = []
    for entry in config.entries:
        if entry.scope not in moved or not settings.refuses_commits(entry.key, entry.value):
            entries.append(entry)
    return git_config.Config(entries).settings


def _is_persons(call: HookCall, here: Checkout) -> bool:
    if call.env.get("SYNAPSE_AGENT") or agent_names.default_agent(here.git_dir):
        return False
    return not agent_names.within_agent({**os.environ, **call.env}, call.pid)


def _was_started_by_an_agent(hook: HookCall) -> bool:
    program, _ = agent_names.process_of(hook.pid)
    found = processes.look_up(program) if program else None
    parent = found[0] if found else 0
    return bool(parent and agent_names.session_around(os.environ, parent))
