"""The advice for two working agents whose changes can only be committed together."""

from synapse_git.base import texts


def for_joint_commit(agent: str, other: str) -> str:
    """Tell ``agent`` how to get its changes and those of ``other`` into one commit."""
    return (
        "Commit without --of: work that is tied goes in in order, or together once both of you have asked. "
        f"To take over its work instead, ask {texts.safe(other)} to run "
        f"`synapse-git handoff {texts.shell_operand(agent)}`."
    )
