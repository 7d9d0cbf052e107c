"""Describe which coding agents have our hooks in a checkout, and what the user should do if none has."""

from collections.abc import Mapping
from typing import Any

from synapse_git.agents.programs import PROGRAMS
from synapse_hooks.agents import install


def title(name: str) -> str:
    """Return the product name of a coding agent, such as "Claude Code"."""
    return PROGRAMS[name].title if name in PROGRAMS else name


def is_ignored(report: Mapping[str, Any]) -> bool:
    """Return true if the agent will ignore the newly installed hooks. ``report`` is from `install.run_verb`."""
    # "untrusted" means that the hooks only need the user to trust them in the agent's program.
    return report["state"] not in ("installed", "untrusted")


def describe_installation(report: Mapping[str, Any]) -> str:
    """Say whether the hooks that were just installed will run. If they will not, the note in ``report`` says why."""
    if is_ignored(report):
        return "NOT protected: the hooks are in its settings, but do not run"
    done = "hooks installed" if report["changed"] else "hooks already installed"
    return f"{done}, but they do not run yet" if report["state"] == "untrusted" else done


def asking_programs(root: str, env: Mapping[str, str]) -> list[str]:
    """Return the coding agents whose edits in the checkout at ``root`` are checked by our hooks."""
    return _with_active_hooks(install.states(root, env))


def is_any_present(env: Mapping[str, str]) -> bool:
    """Return true if this machine has a coding agent that we have hooks for."""
    return any(install.is_present(name, env) for name in PROGRAMS)


def next_step(root: str, env: Mapping[str, str]) -> str:
    """Return one line that tells the user what to do next in the checkout at ``root``, which has our Git hooks."""
    states = install.states(root, env)
    if names := _with_active_hooks(states):
        return f"start {' or '.join(names)} as usual: each edit protects its lines"
    if stuck := sorted({name for name, state in states if state in ("off", "outdated")}):
        return f"the hooks of {' and '.join(stuck)} need attention: synapse-git agents status"
    if is_any_present(env):
        return "No coding agent has our hooks yet. Next: synapse-git setup"
    return "To keep a file to yourself: synapse-git claim FILE"


def _with_active_hooks(states: set[tuple[str, str]]) -> list[str]:
    return [name for name in PROGRAMS if (name, "installed") in states and (name, "off") not in states]
