import pytest

from tests.changes.undo_stack.conversation import Conversation


@pytest.fixture
def talk(box, repo, claude):
    return Conversation(box, claude)
