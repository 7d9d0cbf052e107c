"""SYNAPSE_RUNS, which tells a command of the runs around it.

It has the process of each run, the innermost last. If the person's run has made up the name in SYNAPSE_AGENT, a
word before them says so. Nothing else tells that name from one that the person has chosen.
"""

from __future__ import annotations

from collections.abc import Mapping

from synapse_git.base import texts

RUNS = "SYNAPSE_RUNS"
_MADE_UP = "as="


def processes(env: Mapping[str, str]) -> list[str]:
    """List the processes of the runs whose command this is, the innermost last."""
    return [word for word in env.get(RUNS, "").split() if not word.startswith(_MADE_UP)]


def with_run(env: Mapping[str, str], process: str, made_up_name: str) -> str:
    """Make the variable's value for the command of one more run. ``made_up_name``: '' if it has made up none."""
    words = env.get(RUNS, "").split()
    if made_up_name:
        words.append(_word_for(made_up_name))
    return " ".join([*words, process])


def chosen_name(env: Mapping[str, str]) -> str:
    """Return SYNAPSE_AGENT, unless a run has made it up. Such a name is for scripts, and names no session."""
    name = env.get("SYNAPSE_AGENT", "")
    is_made_up = RUNS in env and _word_for(name) in env[RUNS].split()
    return "" if is_made_up else name


def _word_for(name: str) -> str:
    return _MADE_UP + texts.percent_encoded(name)
