"""A refusal says if the holder has been inactive, and then tells a human how to release the claim by force."""

import hashlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from synapse_git.base.errors import EXIT_REFUSED, Refused
from synapse_git.cli import app
from synapse_git.cli.common.context import Context
from synapse_hub.core.commands import BindName, EndSessions, ExtendLeases
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.verdict import Query, Verdict
from synapse_hub.guard.line_authors.git_operation import Operation
from synapse_hub.guard.rules.model.facts import ChangeContext
from tests.hub.guard.git_hooks.refusals import refusal_of
from tests.hub.services import FakeClock, Rig, running, take

SECRET = hashlib.sha256(b"mine").hexdigest()
BIND = BindName(agent="ana", principal="uid:1", secret_sha256=SECRET, key="")
END = EndSessions(sessions=(("ana", SECRET),))
HOUR_S = 3600.0


@pytest.fixture
def rig(tmp_path: Path) -> Iterator[Rig]:
    """A hub in which Ana has just claimed ``src`` for an hour. A test may bind her name to a session."""
    with running(tmp_path, FakeClock()) as made:
        made.answer(take("t1", ttl_s=HOUR_S))
        yield made


def quiet(rig: Rig, after_s: float) -> float:
    """Advance the clock, and return for how many seconds Ana is reported to be inactive.

    Also check that the guard's refusal and the refusal of a claim give the same number.
    """
    rig.clock.at += after_s
    verdict = Verdict(rig.hub.state, Query("ben", "", "wt:1", "commit"), rig.clock.at)
    verdict.judge(["src/a"])
    (found,) = verdict.document()["conflicts"]
    refused = rig.do(take("t2", "ben", ("src/b",)))
    assert isinstance(refused, Refusal)
    assert [one.quiet_s for one in refused.conflicts] == [found.get("quiet_s", 0.0)]
    return float(found.get("quiet_s", 0.0))


def test_a_holder_that_may_have_worked_a_moment_ago_is_not_quiet(rig: Rig) -> None:
    """Activity does not extend a lease in its first 15 minutes, so inactivity is counted only from then on."""
    assert quiet(rig, 900 + 59) == 0.0
    assert quiet(rig, 1) == 60.0
    assert quiet(rig, 600) == 660.0
    rig.answer(ExtendLeases(tasks=(("", "t1"),)))
    assert quiet(rig, 900 + 59) == 0.0


def test_a_holder_with_a_session_is_quiet_from_the_sessions_end(rig: Rig) -> None:
    """A connected holder is never quiet. Activity after the session's end resets the count."""
    rig.answer(BIND)
    assert quiet(rig, 3000) == 0.0
    rig.answer(END)
    assert quiet(rig, 100) == 100.0
    rig.answer(take("t1", session=SECRET))
    assert quiet(rig, 100) == 0.0


@pytest.mark.parametrize(("agent", "known"), [("", True), ("CLAUDECODE", True), ("CLAUDE_CODE_CHILD_SESSION", False)])
def test_only_a_human_is_shown_the_command_for_a_forced_release(
    agent: str, known: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    """Everybody sees that the holder is inactive. Both rules apply to hooks and to commands."""
    around = ChangeContext(Operation("commit", "", "git commit …"), ["a"], ["a"], by_agent=not known)
    held: dict[str, Any] = {"owner": "ana", "task_id": "my task", "paths": ["a"], "changed": ["a"], "worktree": "wt:1"}
    env = {"HOME": "/nowhere", agent: "1"}
    problem = {"reason": "SCOPE_CONFLICT", "detail": "", "conflicts": [held | {"quiet_s": 720.0}]}
    assert app._fail(Refused(problem), Context(env)) == EXIT_REFUSED
    for text in (refusal_of(problem, around), capsys.readouterr().err):
        assert "(no activity for 12 min)" in text
        assert ("synapse-git release -t 'my task' --force --reason WHY" in text) is known
    assert "release" not in refusal_of(problem | {"conflicts": [held]}, around)
