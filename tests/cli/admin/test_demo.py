"""Test `demo --team`, which runs two real hubs."""

import tempfile
from pathlib import Path

import psutil

from synapse_git.cli.admin.demo import stage
from synapse_git.client import hub_client
from tests.support.waiting import until


def test_the_team_demo_shows_each_step_and_cleans_up(box, monkeypatch):
    """Two simulated machines show a claim, a refusal, the merge, a lockable file, and a conflict warning."""
    scratch = Path(box.env["XDG_RUNTIME_DIR"], "t p")  # short enough for the sockets
    scratch.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(scratch))
    hubs, play = set(), stage.play

    def note_hubs_and_play(story, **options):
        hubs.update(hub_client.listening_pid(scene.actor.machine.env) for scene in story.scenes)
        return play(story, **options)

    monkeypatch.setattr(stage, "play", note_hubs_and_play)
    for manager in ("systemctl", "launchctl"):
        box.write(f"bin/{manager}", f"#!/bin/sh\ntouch '{box.home}/asked'\n").chmod(0o755)
    box.env["PATH"] = box.env["PATH"].replace(":", f":{box.cwd}/bin:", 1)
    ended = box.synapse("demo", "--team", env={"TMPDIR": str(scratch)})
    assert ended.code == 0, ended.text
    story = [
        "or until merged",
        "> I am rewriting it",
        "SCOPE_CONFLICT",
        "check --wait 2m",
        "*.svg lockable",
        "release logo.svg --force",
        "will conflict with branch",
        "team init",
    ]
    places = [ended.out.index(text) for text in story]
    assert places == sorted(places) and "new-guide" in ended.out
    assert "For when the user asks" not in ended.out and "another terminal" not in ended.out
    assert list(scratch.iterdir()) == [] and not (box.state / "hub.toml").exists()
    assert len(hubs) == 2 and not (box.home / "asked").exists()
    until(lambda: all(map(has_ended, hubs)))


def has_ended(pid):
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True
