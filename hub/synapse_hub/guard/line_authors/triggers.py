"""Recognise a prompt that a timer has sent, if the agent program does not mark it as scheduled.

The program lists its scheduled prompts when the agent stops. A later prompt with the same text is taken to come from
the schedule. This module also records names for a prompt's origin that we do not know.
"""

from collections.abc import Mapping, Sequence
from hashlib import sha256

from synapse_git.agents import agent_tasks, unknown_triggers
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.dialects.origins import Origin, Trigger

# Claude Code lists only the start of a long scheduled prompt.
_COMPARED_CHARACTERS = 400
_MAX_SCHEDULES = 100


def note_schedules(env: Mapping[str, str], agent: str, prompts: Sequence[str] | None) -> None:
    """Store digests of the prompts that the agent's timers will send. ``prompts`` is None if the hook does not say."""
    task = agent_tasks.of(env, agent)
    if task is None or prompts is None:
        return
    schedules = tuple(map(digest, prompts[:_MAX_SCHEDULES]))
    if schedules != task.schedules:
        agent_tasks.put(env, agent, task._replace(schedules=schedules))


def of_prompt(env: Mapping[str, str], agent: str, event: AgentEvent) -> Trigger:
    """Return who sent the event's prompt.

    If the agent program does not say, a prompt that matches one of the agent's schedules counts as scheduled.
    """
    trigger = event.trigger
    if trigger.name:
        if trigger.origin is Origin.UNKNOWN:
            unknown_triggers.record(env, event.harness, trigger.name)
        return trigger
    task = agent_tasks.of(env, agent)
    if task and digest(event.prompt) in task.schedules:
        return Trigger(Origin.SCHEDULE)
    return trigger


def digest(prompt: str) -> str:
    """Return a hash of the prompt's start.

    Unlike the text, the hash is stored even if the settings forbid keeping prompts.
    """
    start = prompt.strip()[:_COMPARED_CHARACTERS]
    return sha256(start.encode(errors="replace")).hexdigest()[:16]
