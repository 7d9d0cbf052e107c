"""Tell a command whether the person has approved that it takes another writer's changes. The guard has asked."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from synapse_git.agents import agent_names, consent, pending_calls
from synapse_git.agents.consent import PERSON, Degree
from synapse_git.agents.known_actors import ActorState, KnownActors
from synapse_git.agents.running_calls import RunningCall


def is_approved(
    env: Mapping[str, str], call: RunningCall | None, writer: str, degree: Degree, root: str, paths: Iterable[str]
) -> bool:
    """Has the running ``call`` an approval for these files? An ended session's work counts as the person's."""
    is_open = writer != PERSON and KnownActors(env).state(writer) is ActorState.OPEN
    holder = agent_names.session_of(writer) if is_open else PERSON
    return pending_calls.has_yes(env, call, consent.about_work(holder, degree, root, paths))
