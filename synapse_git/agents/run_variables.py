"""Read and write SYNAPSE_RUNS, the variable that tells a command which ``synapse-git run`` commands enclose it.

The value has one word for the process of each run, with the innermost run last.

A run that the user starts may generate a name, and put it in SYNAPSE_AGENT. The run then adds the word ``as=NAME``
before its process. That word is the only way to tell a generated name from a name that the user has chosen.
"""

from collections.abc import Mapping

from synapse_git.base import texts

RUNS = "SYNAPSE_RUNS"
_MADE_UP = "as="


def processes(env: Mapping[str, str]) -> list[str]:
    """List the processes of the runs that enclose this command, the innermost last."""
    return [word for word in env.get(RUNS, "").split() if not word.startswith(_MADE_UP)]


def with_run(env: Mapping[str, str], process: str, made_up_name: str) -> str:
    """Return the value of SYNAPSE_RUNS for the command of one more run.

    ``made_up_name`` is the agent name that this run has generated, or '' if it has generated none.
    """
    words = env.get(RUNS, "").split()
    if made_up_name:
        words.append(_word_for(made_up_name))
    return " ".join([*words, process])


def chosen_name(env: Mapping[str, str]) -> str:
    """Return SYNAPSE_AGENT, or '' if a run has generated that name.

    A generated name is for the run's script, and does not name an agent's session.
    """
    name = env.get("SYNAPSE_AGENT", "")
    is_made_up = RUNS in env and _word_for(name) in env[RUNS].split()
    return "" if is_made_up else name


def _word_for(name: str) -> str:
    return _MADE_UP + texts.percent_encoded(name)
