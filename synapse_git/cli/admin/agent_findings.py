"""The part of `doctor` that checks whether our hooks would run in each coding agent, such as Claude Code.

The hooks can be installed in the agent's settings for one checkout, or in those for the user. These are the two
"scopes". The first argument of a `Diagnosis` is True for a passed check, False for an error, and None for a remark.
"""

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from synapse_git.agents import unchecked_calls, unknown_triggers
from synapse_git.agents.programs import PROGRAMS
from synapse_git.base import repo_paths, texts
from synapse_git.cli.admin.finding import Diagnosis
from synapse_git.cli.common.agent_setup import title
from synapse_git.repo import setup_scope
from synapse_hooks.agents import newer_events
from synapse_hooks.agents.configuration import Configuration
from synapse_hooks.agents.install import CHECKOUT, USER, is_present, plugin_hooks, plugin_path, run_verb
from synapse_hooks.git import hook_config

# What `agents status` reports of one agent in one scope. "found" is true if the agent's program is on PATH. "plugin" is
# true if the hooks come from our plugin, rather than from entries in the agent's settings.
Status = Mapping[str, Any]


def find(root: str, env: Mapping[str, str]) -> Iterator[Diagnosis]:
    """Yield the findings about all coding agents. ``root`` is the current checkout, or '' outside a checkout."""
    scopes = (CHECKOUT, USER) if root else (USER,)
    directory = root or "/"
    statuses = [*run_verb("status", (), scope, directory, env) for scope in scopes]
    for name in PROGRAMS:
        agent_statuses = [status for status in statuses if status["name"] == name]
        existing = [status for status in agent_statuses if status["state"] != "missing"]
        for status in existing:
            yield from _check_hooks(status, directory, env)
        if not existing and (finding := _without_hooks(name, agent_statuses, directory, env)):
            yield finding
    yield from _unreadable_senders(env)
    yield from _unknown_trigger(env)


def _unknown_trigger(env: Mapping[str, str]) -> Iterator[Diagnosis]:
    """Report if an agent has recently given a prompt's origin (its "trigger") a name that we do not know."""
    if recorded := unknown_triggers.recent(env):
        name, trigger = recorded
        yield Diagnosis(
            None,
            f"{title(name)} began a turn with the unknown trigger {texts.safe(trigger)}, so its prompt allowed nothing",
            "if you typed that prompt, upgrade synapse-git. Until then, approve calls with: synapse-git allow",
        )


def _unreadable_senders(env: Mapping[str, str]) -> Iterator[Diagnosis]:
    """Report the checkouts in which tool calls ran unchecked, because our hook cannot parse what the agent sends."""
    for record in unchecked_calls.recent(env):
        if record.why.startswith(unchecked_calls.UNREADABLE):
            why = texts.safe(record.why, most=None)
            yield Diagnosis(
                None,
                f"the calls of an agent in {repo_paths.show(record.root)} are not checked: {why}",
                "upgrade synapse-git. Until it can read that agent, give the agent a worktree of its own",
                gap="the calls of an agent are not checked",
            )


def _check_hooks(status: Status, directory: str, env: Mapping[str, str]) -> Iterator[Diagnosis]:
    """Report whether the hooks that are in an agent's settings work."""
    name = status["name"]
    if status["state"] == "installed":
        yield Diagnosis(True, f"{title(name)}: hooks installed ({status['file']})")
        yield from _check_newer_events(status, directory, env)
        if PROGRAMS[name].disables_git_hooks and not hook_config.git_reads_hooks(env):
            what = f"{title(name)} disables Git hooks: commits are checked, but not merges, cherry-picks or rebases"
            yield Diagnosis(None, what, "install Git 2.54 or newer, which runs them there as well")
    elif status["state"] == "off":
        what = f"{title(name)}: the hooks do not run ({status['file']}): {status['detail']}"
        yield Diagnosis(None if _awaits_first_use(status, env) else False, what)
    else:
        what = f"the hooks of {name} have to be installed again: {status['file']}: {status['detail']}"
        yield Diagnosis(False, what, *_reinstallation(status, directory, env))


def _check_newer_events(status: Status, directory: str, env: Mapping[str, str]) -> Iterator[Diagnosis]:
    """Check the hooks for events that only newer versions of the agent have.

    Report each such hook that is missing, or that the installed version of the agent does not know.
    """
    name = status["name"]
    hooks = Configuration(name, plugin_hooks(env) if status["plugin"] else status["file"], env)
    command, repair = _reinstallation(status, directory, env)
    for event, newer in PROGRAMS[name].newer_events.items():
        is_missing = event in hooks.missing_newer_events()
        is_too_old = event in newer_events.unknown_to(PROGRAMS[name], env)
        version = ".".join(map(str, newer.since))
        # `without` says what goes wrong without this hook. `is_gap` is true if uncommitted changes are then
        # unprotected.
        unchecked = f"{title(name)}: {newer.without}, since the hook {event} is missing"
        if is_missing and is_too_old:
            fix = f"update {title(name)} to {version} or later, then: {command}"
            yield Diagnosis(None, unchecked, fix, gap=newer.without if newer.is_gap else "")
        elif is_missing:
            yield Diagnosis(False, f"{unchecked} from {hooks.path}", command, repair)
        elif is_too_old:
            what = f"{title(name)} is older than {version}, and complains about the hook {event} in {hooks.path}"
            yield Diagnosis(False, what, command, repair)


def _without_hooks(name: str, statuses: Sequence[Status], directory: str, env: Mapping[str, str]) -> Diagnosis | None:
    """Return the finding about an agent that has no hooks, or None if the agent is not on this machine.

    It is an error if the user has reason to expect hooks: they were installed before, or `setup` covers this agent.
    """
    is_here = is_present(name, env)
    is_set_up = is_here and setup_scope.covers_agent(env, name)
    for status in statuses:
        # Skip the user's settings for an agent that is no longer on this machine.
        if Configuration(name, status["file"], env).was_installed and (is_here or status["scope"] != USER):
            what = f"{title(name)} would not be stopped: its hooks are gone from {status['file']}"
            fix = "synapse-git setup" if is_set_up else _install_command(status)
            return Diagnosis(False, what, fix, _installer(status, directory, env))
    if is_set_up:
        what = f"{title(name)} would not be stopped: it reads {PROGRAMS[name].users(env)}, which has no hooks"
        leave_out = f"To leave it out: synapse-git agents uninstall {name} --user"
        return Diagnosis(False, what, f"synapse-git setup    {leave_out}")
    if statuses[0]["found"]:
        what = f"{title(name)}: no hooks, so only its commits are checked"
        return Diagnosis(None, what, f"synapse-git agents install {name}", gap=f"{title(name)} would not be stopped")
    return None


def _reinstallation(status: Status, directory: str, env: Mapping[str, str]) -> tuple[str, Callable[[], object]]:
    """Return the command that installs these hooks again, and a function that does the same."""
    if status["plugin"]:
        return "synapse-git agents plugin-path", partial(plugin_path, env)
    return _install_command(status), _installer(status, directory, env)


def _install_command(status: Status) -> str:
    command = f"synapse-git agents install {status['name']}"
    return f"{command} --user" if status["scope"] == USER else command


def _installer(status: Status, directory: str, env: Mapping[str, str]) -> Callable[[], object]:
    return partial(run_verb, "install", (status["name"],), status["scope"], directory, env)


def _awaits_first_use(status: Status, env: Mapping[str, str]) -> bool:
    """Return true if the agent runs hooks only once the user trusts them, and has never run on this machine.

    Its inactive hooks are then harmless, because the agent is not editing anything.
    """
    program = PROGRAMS[status["name"]]
    if not program.trust_file or status["found"]:
        return False
    return not os.path.exists(f"{program.directory(env)}/{program.trust_file}")
