"""Check whether the user has approved that a command takes another writer's uncommitted changes.

The guard (the hook that checks an agent's tool calls) asks the user before the call runs. The command then looks the
answer up here.
"""

from collections.abc import Iterable, Mapping

from synapse_git.agents import agent_names, consent, pending_calls
from synapse_git.agents.consent import PERSON, Degree
from synapse_git.agents.known_actors import ActorState, KnownActors
from synapse_git.agents.running_calls import RunningCall


def is_approved(
    env: Mapping[str, str], call: RunningCall | None, writer: str, degree: Degree, root: str, paths: Iterable[str]
) -> bool:
    """Return true if the running tool ``call`` has the user's approval to take the changes of ``writer`` in ``paths``.

    ``degree`` is how much harm the command would do. The changes of a session that has ended count as the user's.
    """
    # `PERSON` is the name that stands for the user.
    is_open = writer != PERSON and KnownActors(env).state(writer) is ActorState.OPEN
    holder = agent_names.session_of(writer) if is_open else PERSON
    return pending_calls.has_yes(env, call, consent.about_work(holder, degree, root, paths))
