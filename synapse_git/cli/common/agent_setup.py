"""Which coding agents have our hooks in a checkout, and what to type if none has."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from synapse_git.agents.programs import PROGRAMS
from synapse_hooks.agents import install


def title(name: str) -> str:
    """What its makers call a coding agent."""
    return PROGRAMS[name].title if name in PROGRAMS else name


def is_ignored(report: Mapping[str, Any]) -> bool:
    """Will the agent ignore the hooks that were just installed? ``report``: of `install.run_verb`."""
    return report["state"] not in ("installed", "untrusted")


def describe_installation(report: Mapping[str, Any]) -> str:
    """Say whether the hooks that were just installed will run. The report's note has the reason if not."""
    if is_ignored(report):
        return "NOT protected: the hooks are in its settings, but do not run"
    done = "hooks installed" if report["changed"] else "hooks already installed"
    return f"{done}, but they do not run yet" if report["state"] == "untrusted" else done


def asking_programs(root: str, env: Mapping[str, str]) -> list[str]:
    """The coding agents that ask before they edit in the checkout at ``root``."""
    return _asking(install.states(root, env))


def next_step(root: str, env: Mapping[str, str]) -> str:
    """One line that says what to do so that agents are checked in the checkout at ``root``."""
    states = install.states(root, env)
    if names := _asking(states):
        return f"start {' or '.join(names)} as usual: each edit protects its lines"
    if stuck := sorted({name for name, state in states if state in ("off", "outdated")}):
        return f"the hooks of {' and '.join(stuck)} need attention: synapse-git agents status"
    return "No coding agent has our hooks yet. Next: synapse-git setup"


def _asking(states: set[tuple[str, str]]) -> list[str]:
    return [name for name in PROGRAMS if (name, "installed") in states and (name, "off") not in states]
