"""Recognise the worktree in which `doctor` tries a refusal. It is neither shown nor recorded."""

from synapse_git.agents.agent_names import PROOF
from synapse_hub.core.events import WorktreeRegistered


def is_scratch(entry: WorktreeRegistered) -> bool:
    return entry.agent.startswith(PROOF)
