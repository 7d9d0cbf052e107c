import pytest

from tests.changes.undo_stack.conversation import Conversation


@pytest.fixture
def talk(box, repo, claude):
    """A `Conversation` between the user and one simulated Claude Code agent."""
    return Conversation(box, claude)
