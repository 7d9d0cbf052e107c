"""Read synapse-git's settings from Git's configuration, without letting an agent weaken them.

Variables such as ``GIT_CONFIG_GLOBAL`` change where Git's configuration files are. This file calls such a set of
locations `Places`. The hub trusts the user's environment, and the environment of an agent program that the user
started. But an agent can set any variable for the commands that it runs. So settings from a command's environment count
only if they make the guard stricter.
"""

import logging
import os

from synapse_git.agents import agent_names
from synapse_git.base import files, layout, processes
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import config_places, git_config, settings
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.config_places import Places
from synapse_hub.guard.transport.hook_call import HookCall

# For each scope of Git's configuration, the variable that moves its file.
_MOVED_BY = {"global": "GIT_CONFIG_GLOBAL", "system": "GIT_CONFIG_SYSTEM"}
_MAX_CACHED = 1000

# A cache, because `follow_agent` runs for every hook and must be cheap. It maps an agent's directory and variables to
# the stamp that the record file had when it was last found to be up to date for them.
_up_to_date: dict[tuple[str, str], files.Stamp] = {}

log = logging.getLogger("synapse_hub")


def follow_agent(hook: HookCall, directory: str, *, also_unguarded: bool = False) -> None:
    """Record where Git's configuration is for the agent program that sent this hook.

    The record applies to the repository that contains ``directory``.

    Raises: SynapseError.
    """
    cache_key = directory, repr(config_places.of(hook.env))
    stamp = files.stamp(config_places.record_file(os.environ))
    if _up_to_date.get(cache_key) == stamp:
        return
    root = layout.root_around(directory)
    if not root:
        return
    # Fill in the variables that the agent program lacks from those of the user's shell.
    places = config_places.with_persons(os.environ, root, config_places.of(hook.env, root))
    if config_places.is_remembered(os.environ, root, places):
        if len(_up_to_date) > _MAX_CACHED:
            _up_to_date.clear()
        _up_to_date[cache_key] = stamp
        return
    if not (also_unguarded or layout.guarded_root(root)) or _was_started_by_an_agent(hook):
        return
    try:
        config_places.remember_agents(os.environ, root, places)
    except (CheckoutError, OSError) as error:
        # Only log the error. A full disk must not prevent the check of the agent's tool call.
        log.warning("the place of Git's configuration for %s was not stored: %s", root, error)


def of(here: Checkout) -> dict[str, str]:
    """Return the user's `Checkout.settings` for ``here``. Raises: CheckoutError."""
    values = git_config.cached(here.git_dir).settings
    # If a setting is so wrong that commits would be refused, read again with `_read`, which may skip it.
    if not any(settings.refuses_commits(key, value) for key, value in values.items()):
        return dict(values)
    return _read(here, config_places.recall(os.environ, here.git_dir))


def for_git_hook(call: HookCall, here: Checkout) -> dict[str, str]:
    """Return the `Checkout.settings` with which to check a Git command in ``here``. Raises: SynapseError."""
    user_places = config_places.recall(os.environ, here.git_dir)
    command_places = config_places.of(call.env, here.root)
    if command_places == user_places or _is_persons(call, here):
        return _read(here, command_places)
    # An agent's command has a different configuration than the user. Start from the user's settings, and accept each of
    # the command's policies only if it is at least as strict.
    values, command_values = _read(here, user_places), _read(here, command_places)
    for setting in settings.POLICIES:
        key = setting.key.lower()
        word = setting.parse(command_values[key]) if key in command_values else None
        is_valid = key not in values or not settings.is_wrong(key, values[key])
        if word and is_valid and not setting.is_looser(word, than=setting.get(values)):
            values[key] = word
    return values


def _read(here: Checkout, places: Places) -> dict[str, str]:
    """Read the settings from the configuration files at ``places``."""
    config = git_config.cached(here.git_dir, places)
    moved = [scope for scope, variable in _MOVED_BY.items() if variable in places]
    if not moved:
        return dict(config.settings)
    # Some invalid settings make every commit fail. Skip such settings in files that a variable has moved. Hubs before
    # 0.6.0 did not read those files, so an upgrade would otherwise refuse commits that used to pass.
    entries = []
    for entry in config.entries:
        if entry.scope not in moved or not settings.refuses_commits(entry.key, entry.value):
            entries.append(entry)
    return git_config.Config(entries).settings


def _is_persons(call: HookCall, here: Checkout) -> bool:
    """Return true if the user, and not an agent, ran the hook's Git command."""
    if call.env.get("SYNAPSE_AGENT") or agent_names.default_agent(here.git_dir):
        return False
    return not agent_names.within_agent({**os.environ, **call.env}, call.pid)


def _was_started_by_an_agent(hook: HookCall) -> bool:
    program, _ = agent_names.process_of(hook.pid)
    found = processes.look_up(program) if program else None
    parent = found[0] if found else 0
    return bool(parent and agent_names.session_around(os.environ, parent))
