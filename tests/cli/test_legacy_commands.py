"""Commands, options and JSON keys of the first release do what its reference says."""

from __future__ import annotations

import re
import subprocess
import threading
from pathlib import Path

import pytest

from synapse_git.base.constants import MAX_LISTED_MESSAGES
from synapse_git.cli.log.watch import with_former_keys
from synapse_git.client.hub_client import command
from tests.support.box import PROGRAMS


@pytest.mark.parametrize("content", [b'{"next": "t\xc3\xbcv"}', b'\xef\xbb\xbf{"next": "t\xc3\xbcv"}\r\n'])
def test_checkpoint_reads_a_file_or_standard_input(place, content):
    place.done("synapse-git", "claim", "src", agent="ana")
    (place.cwd / "docs/state.json").write_bytes(content)
    for words in (["-C", "docs", "--file", "state.json"], ["--file", "-"]):
        place.done("synapse-git", "checkpoint", "--data", "null", agent="ana")
        place.done("synapse-git", "checkpoint", *words, stdin=content, agent="ana")
        assert place.synapse("checkpoint", "--show", agent="ana").json() == {"next": "tüv"}
    for words in (["--file", "missing"], ["--file", "src/a.py"], ["--file", "/dev/zero"], ["--file", "-", "--show"]):
        assert place.synapse("checkpoint", *words, agent="ana").code == 2, words


def test_inbox_shows_sent_messages_until_they_are_acknowledged(place):
    def bodies(option):
        return [one["body"] for one in place.synapse("inbox", option, "--json", agent="ana").json()["letters"]]

    place.done("synapse-git", "send", "--to", "ben", "for ben", agent="ana")
    place.done("synapse-git", "send", "--to", "ana", "for ana", agent="cyd")
    place.done("synapse-git", "send", "for everyone", agent="ana")
    assert (bodies("--sent"), bodies("--all")) == (["for ben"], ["for ben", "for ana"])
    assert "ana to ben: for ben  (was not there)" in place.done("synapse-git", "inbox", "--sent", agent="ana")

    place.done("synapse-git", "inbox", agent="ben")
    place.done("synapse-git", "ack", agent="ben")
    assert (bodies("--sent"), bodies("--all")) == ([], ["for ana"])

    many = [str(number) for number in range(MAX_LISTED_MESSAGES + 1)]
    for number, body in enumerate(many):
        command(place.env, "/v2/messages", {"agent": "ana", "to": ("ben", "bob", "cyd")[number % 3], "body": body})
    assert bodies("--sent") == many


def test_only_the_offering_agent_can_withdraw_an_offer(place):
    place.done("synapse-git", "resource", "offer", "test-db", agent="ana")
    assert place.synapse("resource", "withdraw", "test-db", "--json", agent="ben").json()["reason"] == "NOT_HELD"
    assert place.synapse("resource", "withdraw", "test-db", "--json", agent="ana").json()["name"] == "test-db"
    assert place.synapse("resource", "list", "--json").json()["resources"] == []


def test_metrics_and_install_service_print_have_no_side_effects(alone):
    assert alone.synapse("hub", "metrics").code == 3
    printed = alone.synapse("hub", "install-service", "--print", "--json").json()
    assert "synapse_hub" in printed["text"] and not Path(printed["file"]).exists() and not alone.hub_pid()

    alone.done("synapse-git", "send", "--to", "ben", "hello", agent="ana")
    assert "\nsynapse_dead_letters 1\n" in alone.done("synapse-git", "hub", "metrics")


def test_status_names_silenced_agents_and_unguarded_submodules(place):
    place.done("synapse-git", "install")
    place.done("synapse-git", "agents", "install", "codex")
    place.write(".codex/config.toml", "", cwd=place.home)
    place.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", place.cwd, "late")
    (worktree,) = place.synapse("status", "--json").json()["worktrees"]
    assert (list(worktree["silenced"]), worktree["unguarded"]) == (["codex"], ["late"])


def test_watch_says_that_it_is_ready_and_names_a_foreign_edit(alone):
    alone.cwd = alone.init()
    alone.done("synapse-git", "install")
    alone.done("synapse-git", "claim", "src", "-t", "login", agent="ana")
    alone.done("synapse-git", "claim", "docs", agent="bob")
    argv = [PROGRAMS / "synapse-git", "watch"]
    with subprocess.Popen(argv, cwd=alone.cwd, env=alone.env, stdout=subprocess.PIPE, text=True) as process:
        watchdog = threading.Timer(30, process.kill)
        watchdog.start()
        try:
            assert f"watching {alone.cwd}" in process.stdout.readline()
            alone.write("src/a.py")
            assert any("changed src/a.py, held by ana" in line for line in process.stdout)
        finally:
            watchdog.cancel()
            process.kill()
    events = map(with_former_keys, alone.synapse("log", "--json").json()["events"])
    edit = next(one for one in events if one["kind"] == "foreign_edit")
    assert (edit["path"], edit["owner"], edit["task_id"], edit["by"]) == ("src/a.py", "ana", "login", "unknown")


def test_bash_completes_git_synapse(place):
    script = 'eval "$(synapse-git completion bash)"; COMP_WORDS=(git synapse hando) COMP_CWORD=2; _git_synapse'
    assert place.done("bash", "-c", script + '; echo "${COMPREPLY[@]}"') == "handoff\n"


def test_help_does_not_list_legacy_commands_and_options(place):
    for words in ([], ["checkpoint"], ["inbox"], ["hub"], ["hub", "install-service"], ["resource"]):
        told = place.done("synapse-git", *words, "--help")
        assert not re.search(r"^  (quarantine|withdraw|metrics|--file|--sent|--all|--print)\b", told, re.MULTILINE)
