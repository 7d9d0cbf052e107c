"""Tests that `read_intent` recognises command lines that commit or push."""

import pytest

from synapse_hub.guard.calls.intent.call_intent import read_intent
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("git add . && git commit -m x", True),
        ("timeout 9 git -C . push", True),
        ("git -c alias.ci=commit ci", True),
        ("synapse-git commit -n -m x", True),
        ("git synapse commit -m x", True),
        ("git add .", False),
        ("git stash push", False),
        ("echo git commit", False),
    ],
)
def test_a_commit_or_a_push_is_recognised(tmp_path, line, expected):
    event = AgentEvent("claude", Moment.BEFORE, "session", str(tmp_path), command=line)
    assert read_intent(event).commits_or_pushes is expected
