"""The advice for two working agents whose changes can only be committed together."""

from __future__ import annotations

from synapse_git.base import texts


def for_joint_commit(agent: str, other: str) -> str:
    """Tell ``agent`` of the two handoffs after which one of them has all the changes."""
    return (
        f"For one commit of both, ask {texts.said(other)} to run `synapse-git handoff {texts.shell_operand(agent)}`, "
        f"or give it your changes with `synapse-git handoff {texts.shell_operand(other)}`."
    )
