import pytest

from tests.changes.undo_key.conversation import Conversation


@pytest.fixture
def talk(box, repo, claude):
    return Conversation(box, claude)
