"""Going ahead in spite of a refusal: allowed with a reason, and always on record."""

from __future__ import annotations

import json
import os
import signal
import time
from pathlib import Path

import pytest

from synapse_git.repo import checkout_ids
from tests.support.box import Box
from tests.support.hooking import act, allowed, claim, refused, script
from tests.support.waiting import until

WHY = {"SYNAPSE_OVERRIDE": "the build is red"}
AWAY = {"SYNAPSE_HUB": "/nowhere/hub.sock"}


@pytest.fixture
def held(box: Box, repo: Path) -> Path:
    """A guarded repository in which bob holds ``src/b.py`` and ana has changed it."""
    claim(box, "bob", "src/b.py")
    box.write("src/b.py")
    return repo


def _overrides(box: Box) -> list[dict[str, object]]:
    """The overrides in this repository that are on record."""
    events: list[dict[str, object]] = box.synapse("log", "--json").json()["events"]
    project = "local:" + checkout_ids.lookup(str(box.cwd / ".git"), "repository")
    return [event for event in events if event["kind"] == "guard_override" and event["namespace"] == project]


def _waits_for_the_hub(box: Box) -> list[Path]:
    """What hooks have left for it: questions, and records of overrides."""
    return [*box.state.glob("pipes/*/question"), *box.state.glob("overrides/*.json")]


def test_an_override_goes_through_and_is_recorded_once(box: Box, held: Path) -> None:
    """Said on standard error, and found in the audit trail with its reason and whom it went against."""
    ended = allowed(box.git("commit", "-qam", "x", agent="ana", env=WHY))
    assert "bob is working on src/b.py. The change is allowed" in ended.err
    (event,) = _overrides(box)
    text = json.dumps(event)
    for part in ("the build is red", "src/b.py", "ana", "bob", "commit"):
        assert part in text


def test_each_operation_is_on_record_and_none_twice(box: Box, held: Path) -> None:
    """Commits that follow each other for one reason, one with an editor, and a patch, also where plumbing is judged."""
    act(box, "install", strict=True)
    before = _told_bob(box)
    said = allowed(box.git("commit", "-qam", "x", agent="ana", env=WHY)).err
    for text in ("y", "z"):
        box.write("src/b.py", text)
        editor = {"GIT_EDITOR": str(script(box.home / "editor", f"echo {text} >$1"))}
        said += allowed(box.git("commit", "-qa", agent="ana", env=WHY | editor)).err
    patch = box.done("git", "format-patch", "-1", "--stdout")
    box.done("git", "reset", "-q", "--hard", "HEAD~")
    said += allowed(box.git("am", "-q", agent="ana", env=WHY, stdin=patch.encode())).err
    assert said.count("your reason is recorded") == len(_overrides(box)) == 4
    assert _told_bob(box) == before + 4


def _told_bob(box: Box) -> int:
    """How often he was told that somebody went over his claim."""
    return box.done("synapse-git", "inbox", "--agent", "bob", "--json").count("overrode your claim")


def test_an_endless_reason_is_cut(box: Box, held: Path) -> None:
    """Four kilobytes are kept; the log shows a line's worth."""
    allowed(box.git("commit", "-qam", "x", agent="ana", env={"SYNAPSE_OVERRIDE": "why " * 25_000}))
    (event,) = _overrides(box)
    assert len(str(event["reason_text"])) <= 4096
    assert max(map(len, box.done("synapse-git", "log").splitlines())) < 600


def test_without_a_conflict_there_is_nothing_to_override(box: Box, held: Path) -> None:
    """The variable set for good leaves no trace while nothing is refused."""
    box.done("git", "checkout", "-q", "--", ".")
    box.write("src/a.py")
    ended = allowed(box.git("commit", "-qam", "x", agent="ana", env=WHY))
    assert ended.err == ""
    assert _overrides(box) == []


@pytest.mark.parametrize("reason", ["", "  ", "\t"])
def test_a_blank_reason_does_not_count(box: Box, held: Path, reason: str) -> None:
    """An override says why."""
    refused(box.git("commit", "-qam", "x", agent="ana", env={"SYNAPSE_OVERRIDE": reason}), "src/b.py")


def test_plumbing_can_be_overridden(box: Box, held: Path) -> None:
    """Where it is refused."""
    act(box, "install", strict=True)
    tree = box.done("git", "stash", "create").strip()
    made = box.done("git", "commit-tree", "-p", "HEAD", "-m", "x", f"{tree}^{{tree}}").strip()
    refused(box.git("update-ref", "HEAD", made, agent="ana"), "src/b.py")
    allowed(box.git("update-ref", "HEAD", made, agent="ana", env=WHY))
    assert len(_overrides(box)) == 1


def _spooled(box: Box) -> list[Path]:
    return sorted((box.state / "overrides").iterdir())


def test_with_the_hub_away_it_waits_in_a_file(own_hub: Box) -> None:
    """One for each commit, written durably and privately with exactly what the hub takes in, and taken in later."""
    box = own_hub
    act(box, "install", strict=True)
    claim(box, "bob", "src/b.py")
    box.stop_hub()
    box.write("src/b.py")
    editor = {"GIT_EDITOR": str(script(box.home / "editor", "echo x >$1"))}
    ended = allowed(box.git("commit", "-qa", agent="ana", env=WHY | AWAY | editor))
    (file,) = _spooled(box)
    assert f"This change is allowed unchecked, and is recorded in {file}" in ended.err
    assert (file.parent.stat().st_mode & 0o777, file.stat().st_mode & 0o777) == (0o700, 0o600)
    document = json.loads(file.read_text())
    assert set(document) == {"agent", "namespace", "worktree", "paths", "action", "reason_text", "spooled_at"}
    assert (document["agent"], document["paths"], document["reason_text"]) == ("ana", ["src/b.py"], "the build is red")
    assert abs(document["spooled_at"] - time.time()) < 60
    assert box.synapse("hub", "start").code == 0
    until(lambda: not _spooled(box))
    assert len(_overrides(box)) == 1


def test_one_that_can_be_written_nowhere_does_not_count(own_hub: Box) -> None:
    """Nothing goes in against a claim without a trace."""
    (own_hub.state / "overrides").write_text("in the way")
    own_hub.write("src/b.py")
    ended = own_hub.git("commit", "-qam", "x", agent="ana", env=WHY | AWAY)
    assert ended.code == 1
    assert "cannot be recorded" in ended.err


def test_names_that_are_no_text_are_recorded(own_hub: Box) -> None:
    """A path that is not UTF-8 travels as its bytes."""
    with open(os.fsencode(own_hub.cwd) + b"/\xff", "w") as file:
        file.write("x")
    own_hub.done("git", "add", "-A")
    own_hub.stop_hub()  # it would take the file in
    allowed(own_hub.git("commit", "-qm", "x", agent="ana", env=WHY | AWAY))
    assert json.loads(_spooled(own_hub)[0].read_text())["paths"] == [{"b64": "/w=="}]


def test_beside_a_hub_that_hangs_it_is_on_record_once(own_hub: Box) -> None:
    """What the hub comes to afterwards was asked by nobody who is still there."""
    claim(own_hub, "bob", "src/b.py")
    own_hub.write("src/b.py")
    pid = own_hub.hub_pid()
    os.kill(pid, signal.SIGSTOP)
    try:
        allowed(own_hub.git("commit", "-qam", "x", agent="ana", env=WHY))
    finally:
        os.kill(pid, signal.SIGCONT)
    until(lambda: _overrides(own_hub))
    until(lambda: not _waits_for_the_hub(own_hub))
    assert len(_overrides(own_hub)) == 1
    assert "was refused" not in own_hub.done("synapse-git", "log")
