"""Whether whoever is in the way still works, and what a refused agent can do about it."""

from __future__ import annotations

import re
from collections.abc import Mapping

from synapse_git.agents import agent_tasks
from synapse_git.agents.ended_holders import has_ended
from synapse_git.base import texts
from synapse_hub.guard.sessions.registry import Sessions

SCOPE_CONFLICT = "SCOPE_CONFLICT"


def is_idle(state_env: Mapping[str, str], holder: str) -> bool:
    """Has its turn ended? False if no hook has told of its turns."""
    task = agent_tasks.of(state_env, holder)
    return task is not None and not task.working


def ask(holder: str) -> str:
    return f"Ask {texts.said(holder)}:  synapse-git send --to {texts.shell(holder)} TEXT"


def advice(state_env: Mapping[str, str], holder: str, *, wait_for: str = "", reserve: str = "") -> str:
    """Say what a refused agent can do. An idle holder reads no message and commits nothing.

    ``wait_for``: a path, as typed, that is worth a wait. ``reserve``: a command that also claims it, to name instead.
    """
    if has_ended(state_env, holder):
        return f"The session {texts.said(holder)} has ended. To see its claims:  synapse-git status"
    task = agent_tasks.of(state_env, holder)
    if task and not task.working:
        return f"{texts.said(holder)} is idle and will not answer. If its changes are in your way, tell the user."
    lines = [f"{texts.said(holder)} is working. {ask(holder)}" if task else ask(holder)]
    if reserve:
        lines.append(f"Do your other work first, or wait for the file and reserve it:  {reserve}")
    elif wait_for:
        lines.append(f"Do your other work first, or wait:  synapse-git check --wait 100s {wait_for}")
    return "\n".join(lines)


def with_states(text: str, sessions: Sessions) -> str:
    """The rules are pure, and advise to `ask` whoever is in the way. Say also whether that agent would answer."""
    for session in sessions.known():
        if ask(session.name) in text:
            text = text.replace(ask(session.name), advice(sessions.env, session.name))
            text = as_holder(text, sessions.env, session.name)
    return text


def as_holder(text: str, state_env: Mapping[str, str], holder: str) -> str:
    """Reword "is working on" for an idle or ended ``holder``. The claims core knows nothing of turns."""
    if not is_idle(state_env, holder) and not has_ended(state_env, holder):
        return text
    return re.sub(rf"(?<!\S)({re.escape(texts.said(holder))}) is working on ", r"\1 holds ", text)


def with_code(text: str) -> str:
    """A refusal that is about an agent's uncommitted lines has the code of one that is about its claim."""
    first, newline, rest = text.partition("\n")
    return text if SCOPE_CONFLICT in text else texts.with_code(first, SCOPE_CONFLICT) + newline + rest
