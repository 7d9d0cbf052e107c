"""Tests ``SYNAPSE_OVERRIDE``, which lifts a refusal if it gives a reason, and is always recorded."""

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
    """Return the logged overrides of this repository."""
    events: list[dict[str, object]] = box.synapse("log", "--json").json()["events"]
    project = "local:" + checkout_ids.lookup(str(box.cwd / ".git"), "repository")
    return [event for event in events if event["kind"] == "guard_override" and event["namespace"] == project]


def _pending_files(box: Box) -> list[Path]:
    """Return the files that hooks have left for the hub: questions, and records of overrides."""
    return [*box.state.glob("pipes/*/question"), *box.state.glob("overrides/*.json")]


def test_an_override_goes_through_and_is_recorded_once(box: Box, held: Path) -> None:
    """The override is reported on standard error. The log has its reason and the claim's holder."""
    ended = allowed(box.git("commit", "-qam", "x", agent="ana", env=WHY))
    assert "bob is working on src/b.py. The change is allowed" in ended.err
    (event,) = _overrides(box)
    text = json.dumps(event)
    for part in ("the build is red", "src/b.py", "ana", "bob", "commit"):
        assert part in text


def test_each_overridden_operation_is_recorded_exactly_once(box: Box, held: Path) -> None:
    """In strict mode, three commits (two with an editor) and a patch are overridden with the same reason."""
    act(box, "install", strict=True)
    before = _override_notices_to_bob(box)
    said = allowed(box.git("commit", "-qam", "x", agent="ana", env=WHY)).err
    for text in ("y", "z"):
        box.write("src/b.py", text)
        editor = {"GIT_EDITOR": str(script(box.home / "editor", f"echo {text} >$1"))}
        said += allowed(box.git("commit", "-qa", agent="ana", env=WHY | editor)).err
    patch = box.done("git", "format-patch", "-1", "--stdout")
    box.done("git", "reset", "-q", "--hard", "HEAD~")
    said += allowed(box.git("am", "-q", agent="ana", env=WHY, stdin=patch.encode())).err
    assert said.count("your reason is recorded") == len(_overrides(box)) == 4
    assert _override_notices_to_bob(box) == before + 4


def _override_notices_to_bob(box: Box) -> int:
    """Count the notices in bob's inbox that somebody overrode his claim."""
    return box.done("synapse-git", "inbox", "--agent", "bob", "--json").count("overrode your claim")


def test_a_very_long_reason_is_truncated(box: Box, held: Path) -> None:
    """At most four kilobytes are stored, and the log prints only about a line of them."""
    allowed(box.git("commit", "-qam", "x", agent="ana", env={"SYNAPSE_OVERRIDE": "why " * 25_000}))
    (event,) = _overrides(box)
    assert len(str(event["reason_text"])) <= 4096
    assert max(map(len, box.done("synapse-git", "log").splitlines())) < 600


def test_without_a_conflict_there_is_nothing_to_override(box: Box, held: Path) -> None:
    """A permanently set ``SYNAPSE_OVERRIDE`` leaves no trace while nothing is refused."""
    box.done("git", "checkout", "-q", "--", ".")
    box.write("src/a.py")
    ended = allowed(box.git("commit", "-qam", "x", agent="ana", env=WHY))
    assert ended.err == ""
    assert _overrides(box) == []


@pytest.mark.parametrize("reason", ["", "  ", "\t"])
def test_a_blank_reason_does_not_count(box: Box, held: Path, reason: str) -> None:
    refused(box.git("commit", "-qam", "x", agent="ana", env={"SYNAPSE_OVERRIDE": reason}), "src/b.py")


def test_plumbing_can_be_overridden(box: Box, held: Path) -> None:
    """Plumbing is refused only in strict mode."""
    act(box, "install", strict=True)
    tree = box.done("git", "stash", "create").strip()
    made = box.done("git", "commit-tree", "-p", "HEAD", "-m", "x", f"{tree}^{{tree}}").strip()
    refused(box.git("update-ref", "HEAD", made, agent="ana"), "src/b.py")
    allowed(box.git("update-ref", "HEAD", made, agent="ana", env=WHY))
    assert len(_overrides(box)) == 1


def _spooled(box: Box) -> list[Path]:
    return sorted((box.state / "overrides").iterdir())


def test_with_an_unreachable_hub_the_override_is_spooled_to_a_file(own_hub: Box) -> None:
    """The commit writes one private file with exactly the fields that the hub needs. The hub imports it later."""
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


def test_an_override_that_cannot_be_recorded_is_refused(own_hub: Box) -> None:
    """No change may override a claim without leaving a trace."""
    (own_hub.state / "overrides").write_text("in the way")
    own_hub.write("src/b.py")
    ended = own_hub.git("commit", "-qam", "x", agent="ana", env=WHY | AWAY)
    assert ended.code == 1
    assert "cannot be recorded" in ended.err


def test_a_non_utf8_path_is_spooled_as_base64(own_hub: Box) -> None:
    with open(os.fsencode(own_hub.cwd) + b"/\xff", "w") as file:
        file.write("x")
    own_hub.done("git", "add", "-A")
    # A running hub would import the file.
    own_hub.stop_hub()
    allowed(own_hub.git("commit", "-qm", "x", agent="ana", env=WHY | AWAY))
    assert json.loads(_spooled(own_hub)[0].read_text())["paths"] == [{"b64": "/w=="}]


def test_an_override_is_recorded_once_when_the_hub_hangs(own_hub: Box) -> None:
    """When the hub resumes, it finds a request whose hook has already exited. That must not be logged as well."""
    claim(own_hub, "bob", "src/b.py")
    own_hub.write("src/b.py")
    pid = own_hub.hub_pid()
    os.kill(pid, signal.SIGSTOP)
    try:
        allowed(own_hub.git("commit", "-qam", "x", agent="ana", env=WHY))
    finally:
        os.kill(pid, signal.SIGCONT)
    until(lambda: _overrides(own_hub))
    until(lambda: not _pending_files(own_hub))
    assert len(_overrides(own_hub)) == 1
    assert "was refused" not in own_hub.done("synapse-git", "log")
