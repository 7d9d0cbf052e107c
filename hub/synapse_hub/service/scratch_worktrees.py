"""Recognise the temporary worktree in which `synapse-git doctor` tests that a refusal works.

The hub neither lists that worktree nor records its edits.
"""

from synapse_git.agents.agent_names import PROOF
from synapse_hub.core.events import WorktreeRegistered


def is_scratch(entry: WorktreeRegistered) -> bool:
    """Return true if a test agent of `doctor`, whose name starts with `PROOF`, has registered the worktree."""
    return entry.agent.startswith(PROOF)
