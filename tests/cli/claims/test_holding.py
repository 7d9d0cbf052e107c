"""The verbs on a claim that is held, waiting for one, and the journal's own verbs, as a user types them."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import threading
from pathlib import Path
from typing import Any

import pytest

from synapse_git.base import hub_process
from synapse_git.client import hub_client
from tests.cli.waiting_claims import until_queued
from tests.support.box import PROGRAMS, Box
from tests.support.stopwatch import Stopwatch
from tests.support.waiting import until


@pytest.fixture
def held(place: Box) -> Box:
    """Ana has claimed src for the task login."""
    place.done("synapse-git", "claim", "src", "-t", "login", agent="ana")
    return place


@pytest.fixture
def alone(box: Box) -> Box:
    """The same in an account of its own, whose journal may be broken."""
    box.cwd = box.init()
    box.done("synapse-git", "claim", "src", "-t", "login", agent="ana")
    return box


def shown(box: Box) -> dict[str, Any]:
    document: dict[str, Any] = box.synapse("show", "login", "--json").json()
    return document


def test_update_changes_status_and_note_and_compares_versions(held: Box) -> None:
    """Others see it in ``show``; a stale version is refused with the current one."""
    done = held.synapse("update", "--status", "review", "--note", "look", agent="ana")
    assert done.out == "task login is review, version 1\n"
    assert (shown(held)["status"], shown(held)["note"]) == ("review", "look")
    late = held.synapse("update", "--status", "done", "--expected-version", "0", agent="ana")
    assert late.code == 1 and "(VERSION_MISMATCH)" in late.err.splitlines()[0]
    assert held.synapse("update", agent="ana").code == 2


def test_handoff_moves_the_claim_and_fences_the_giver_out(held: Box) -> None:
    """One step; afterwards it is the other's, whoever asks."""
    done = held.synapse("handoff", "ben", agent="ana")
    assert done.code == 0 and done.out.startswith("task login (src) is ben's now, until ")
    assert shown(held)["owner"] == "ben"
    refused = held.synapse("release", "-t", "login", agent="ana")
    assert refused.code == 1 and "(NOT_OWNER)" in refused.err.splitlines()[0]
    assert held.synapse("handoff", "ben", "-t", "login", agent="ben").code == 1
    assert held.synapse("handoff", agent="ben").code == 2


def test_a_checkpoint_is_kept_shown_and_given_to_the_next_claimant(held: Box) -> None:
    """Any JSON value."""
    assert held.synapse("checkpoint", "--data", '{"next": [1, null]}', agent="ana").code == 0
    assert held.synapse("checkpoint", "--show", agent="ana").json() == {"next": [1, None]}
    assert held.synapse("checkpoint", "--data", '"more"', agent="ana").code == 0
    taken = held.synapse("release", "-t", "login", "--force", "--reason", "ana is away", agent="ben")
    assert taken.code == 0, taken.text
    assert held.synapse("claim", "src", "-t", "login", "--json", agent="ben").json()["checkpoint"] == "more"


@pytest.mark.parametrize("words", [(), ("--data", "{"), ("--data", "1", "--show")])
def test_a_checkpoint_that_makes_no_sense_is_wrong_usage(held: Box, words: tuple[str, ...]) -> None:
    """Exit 2, and what was meant."""
    refused = held.synapse("checkpoint", *words, agent="ana")
    assert refused.code == 2 and "Traceback" not in refused.text


def test_a_file_is_taken_away_by_its_path(held: Box) -> None:
    """Whoever wants it need not know how the claim on it is called."""
    taken = held.synapse("release", "src/a.py", "--force", "--reason", "ana is away", agent="ben")
    assert taken.code == 0 and "login" in taken.out, taken.text


def test_a_forced_release_needs_a_task_and_a_reason_and_is_on_record(held: Box) -> None:
    """Who took it away, from whom, and why."""
    assert held.synapse("release", "-t", "login", "--force", agent="ben").code == 2
    assert held.synapse("release", "--force", "--reason", "x", agent="ben").code == 2
    assert held.synapse("release", "-t", "login", "--force", "--reason", "ana is away", agent="ben").code == 0
    log = held.synapse("log").out
    assert "ben" in log and "ana is away" in log
    again = held.synapse("release", "-t", "login", "--force", "--reason", "x", agent="ben")
    assert again.code == 1 and "(NOT_HELD)" in again.err.splitlines()[0]


def test_a_renewal_keeps_its_length_and_can_be_fenced(held: Box) -> None:
    """An epoch that is no longer current renews nothing."""
    first = held.synapse("claim", "docs", "-t", "long", "--ttl", "1d", "--json", agent="ana").json()
    again = held.synapse("renew", "-t", "long", "--json", agent="ana").json()
    assert again["lease_expires_at"] - again["now"] == pytest.approx(86_400)
    late = held.synapse("renew", "-t", "long", "--epoch", str(first["epoch"]), agent="ana")
    assert late.code == 1 and "STALE_EPOCH" in late.err


def waiting(box: Box, *words: str, agent: str = "ben") -> subprocess.Popen[str]:
    """A claim that waits; returns once it does."""
    process = subprocess.Popen(
        [PROGRAMS / "synapse-git", "claim", *words],
        cwd=box.cwd,
        env=box.env | {"SYNAPSE_AGENT": agent},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stderr and process.stderr.readline().startswith("waiting up to 10 min for ana")
    until_queued(box)
    return process


def test_claim_wait_gets_it_when_the_holder_is_done(held: Box) -> None:
    """Without asking again and again."""
    process = waiting(held, "--wait", "10m", "src/a.py", "-t", "mine")
    assert held.synapse("release", "-t", "login", agent="ana").code == 0
    out, _ = process.communicate(timeout=20)
    assert process.returncode == 0 and out.startswith("claimed src/a.py for task mine as ben")


def test_claim_wait_ends_with_its_time(held: Box) -> None:
    """The refusal that it had all the while."""
    refused = held.synapse("claim", "--wait", "1", "src/a.py", agent="ben")
    assert refused.code == 1 and "SCOPE_CONFLICT" in refused.err


def test_claim_wait_goes_on_over_a_restart_of_the_hub(held: Box) -> None:
    """Killed while somebody waits: it waits on for what is left of its time, with the next hub, and gets it there."""
    process = waiting(held, "--wait", "10m", "src", "-t", "mine")
    assert hub_process.end(held.hub_pid(), signal.SIGKILL)
    until(held.hub_pid)  # the command that waits starts it
    until_queued(held)
    assert held.synapse("release", "-t", "login", agent="ana").code == 0
    out, err = process.communicate(timeout=20)
    assert process.returncode == 0 and out.startswith("claimed src for task mine as ben"), err


def test_a_wait_over_a_restart_is_no_longer_than_asked_for(held: Box, monkeypatch: pytest.MonkeyPatch) -> None:
    """A hub that is killed during a wait does not make it begin anew: the next one is asked for what is left."""
    command, waits_s = hub_client.command, []
    killer = threading.Timer(1, os.kill, (held.hub_pid(), signal.SIGKILL))

    def recording_command(env, target, body, **options):
        if "wait_s" in body:
            waits_s.append(body["wait_s"])
            if len(waits_s) == 1:
                killer.start()
        return command(env, target, body, **options)

    monkeypatch.setattr(hub_client, "command", recording_command)
    refused = held.synapse("claim", "--wait", "4", "src", agent="ben")
    killer.join()
    assert refused.code == 1 and "SCOPE_CONFLICT" in refused.err
    assert waits_s[0] <= 4 and waits_s[1] <= 3


def test_an_interrupted_wait_leaves_nothing_behind(held: Box) -> None:
    """Ctrl-C is quiet, and the line moves on without the one who left."""
    process = waiting(held, "--wait", "10m", "src")
    process.send_signal(signal.SIGINT)
    _, err = process.communicate(timeout=20)
    assert process.returncode == 130 and err == ""
    assert held.synapse("release", "-t", "login", agent="ana").code == 0
    assert held.synapse("status", "--json").json()["claims"] == []


def test_two_who_wait_for_each_other_are_told(held: Box) -> None:
    """The second is refused with WAIT_CYCLE, at once."""
    assert held.synapse("claim", "docs", agent="ben").code == 0
    process = waiting(held, "--wait", "10m", "src")
    stopwatch = Stopwatch(held.hub_pid())
    refused = held.synapse("claim", "--wait", "10m", "docs", agent="ana")
    assert refused.code == 1 and "WAIT_CYCLE" in refused.err and stopwatch.elapsed_s() < 10
    process.kill()
    process.communicate()
    assert "ana was refused docs (WAIT_CYCLE)" in held.synapse("log").out


def test_check_records_nothing(held: Box) -> None:
    """Asking is not trying."""
    before = held.synapse("hub", "status", "--json").json()["seq"]
    assert held.synapse("check", "src/a.py", agent="ben").code == 1
    assert held.synapse("hub", "status", "--json").json()["seq"] == before


@pytest.mark.parametrize("paths", [(".",), ("docs", ".")])
def test_check_of_the_whole_checkout_finds_a_claim_inside(held: Box, paths: tuple[str, ...]) -> None:
    checked = held.synapse("check", *paths, agent="ben")
    assert checked.code == 1 and "held by ana" in checked.out
    assert held.synapse("check", *paths, agent="ana").code == 0


def test_check_waits_until_a_path_is_free_and_claims_nothing(held: Box) -> None:
    """So nothing is left behind by an agent that has given up meanwhile; its edit claims by itself."""
    with subprocess.Popen(
        [PROGRAMS / "synapse-git", "check", "--wait", "100s", "src/a.py", "--agent", "ben"],
        cwd=held.cwd,
        env=held.env,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        with pytest.raises(subprocess.TimeoutExpired):
            process.wait(1)
        assert held.synapse("release", "-t", "login", agent="ana").code == 0
        assert process.communicate(timeout=20)[0] == "free: src/a.py\n" and process.returncode == 0
    assert held.synapse("status", "--json").json()["claims"] == []


def test_the_journal_is_verified_exported_and_imported(alone: Box, tmp_path: Path) -> None:
    """The way of a backup, with what was there kept and named."""
    assert alone.synapse("hub", "verify").code == 0
    backup = tmp_path / "backup.jsonl"
    assert alone.synapse("hub", "export", backup).code == 0
    assert alone.synapse("hub", "export", backup).code == 4
    running = alone.synapse("hub", "import", backup)
    assert running.code == 4 and "hub stop" in running.err
    alone.synapse("hub", "stop")
    done = alone.synapse("hub", "import", backup, "--json").json()
    assert done["incarnation"] == 2 and os.path.isdir(done["kept"])
    assert shown(alone)["owner"] == "ana"
    assert alone.synapse("hub", "import", tmp_path / "no such").code == 4


def test_a_broken_journal_says_how_to_go_on_and_that_way_works(alone: Box) -> None:
    """From the error to a hub that grants, by what the messages say."""
    alone.synapse("hub", "stop")
    (alone.state / "journal.mark").unlink()
    refused = alone.synapse("claim", "docs", agent="ana")
    assert refused.code == 3 and "synapse-git hub import" in refused.err
    assert alone.synapse("hub", "verify").code == 1
    assert alone.synapse("hub", "import").code == 0
    assert alone.synapse("hub", "verify", "--json").json()["ok"]
    first = json.loads(alone.synapse("claim", "docs", "--json", agent="ana").out)
    assert first["epoch"] > 1_000_000 and shown(alone)["owner"] == "ana"
    alone.synapse("hub", "stop")
    (alone.state / "journal.db").unlink()
    refused = alone.synapse("check", "docs", agent="ben")
    assert refused.code == 3 and "synapse-git hub import" in refused.err
    done = alone.synapse("hub", "import")
    assert done.code == 0 and "is forgotten" in done.err and "kept" in done.out
    assert alone.synapse("claim", "docs", agent="ben").code == 0


def test_a_dash_does_not_replace_the_checkpoint(held):
    held.done("synapse-git", "checkpoint", "--data", "- step one", agent="ana")
    refused = held.synapse("checkpoint", "--data", "-", agent="ana", stdin=b"step two")
    assert refused.code == 2
    assert held.synapse("checkpoint", "--show", agent="ana").json() == "- step one"

    advice = refused.err[refused.err.rindex("--data") :].splitlines()[0]
    held.done("sh", "-c", f"echo step two | synapse-git checkpoint {advice}", agent="ana")
    assert held.synapse("checkpoint", "--show", agent="ana").json() == "step two"
