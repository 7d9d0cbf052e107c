"""`team init` and `team join` have the hub start at login, and `team leave` takes that back."""

import sys
from pathlib import Path

import pytest

from synapse_git.cli.admin.hub import service
from tests.hub.team.hosts import NAMESPACE, Host, invite, join, start_team
from tests.support import systemd
from tests.support.box import PROGRAMS

pytestmark = [pytest.mark.hub, pytest.mark.skipif(not sys.platform.startswith("linux"), reason="plays systemd's part")]

ADDED = "now starts the hub at every login"
NOT_ADDED = "will not start at login"


@pytest.fixture
def managed(tmp_path):
    """A machine without a clone, whose service manager can be reached."""
    with Host(tmp_path, "managed") as host:
        systemd.provide(host)
        yield host


@pytest.fixture
def owner(tmp_path):
    with Host(tmp_path, "owner") as host:
        start_team(host)
        yield host


def unit(host):
    return Path(service("linux", host.env).file)


def asked(host):
    """Return the arguments of each call of the service manager."""
    log = host.home / "asked"
    return log.read_text().splitlines() if log.exists() else []


def init(host, *options, namespace=NAMESPACE):
    ended = host.synapse("team", "init", namespace, "--listen", "127.0.0.1:0", "--name", host.name, *options)
    assert ended.code == 0, ended.text
    return ended.text


def test_joining_adds_the_service_and_restarts_no_hub(owner, managed):
    managed.done("synapse-git", "hub", "start")
    pid = managed.hub_pid()
    joined = join(managed, *invite(owner))
    assert joined.code == 0 and ADDED in joined.err and NOT_ADDED not in joined.err
    assert asked(managed) == ["--user daemon-reload", "--user enable synapse-git.service"]
    assert managed.hub_pid() == pid and NOT_ADDED not in managed.synapse("doctor").text

    assert "no longer starts at login" in managed.synapse("team", "leave").err
    assert not unit(managed).exists() and asked(managed)[-1] == "--user disable synapse-git.service"
    assert managed.hub_pid() == pid


def test_the_service_stays_until_the_last_team_is_left(managed):
    started = init(managed)
    assert ADDED in started and "after a reboot" not in started
    assert ADDED not in init(managed, namespace="acme/web")
    managed.done("synapse-git", "team", "leave", NAMESPACE)
    assert unit(managed).exists()
    managed.done("synapse-git", "team", "leave")
    assert not unit(managed).exists()


def test_no_service_declines_also_for_a_later_change_of_settings(owner, managed):
    assert "after a reboot" in init(managed, "--no-service", namespace="acme/web")
    init(managed, "--edits", "warn", namespace="acme/web")
    assert NOT_ADDED in join(managed, *invite(owner), "--no-service").err
    assert not unit(managed).exists() and not asked(managed)


@pytest.mark.parametrize("obstacle", ["no manager", "unwritable", "foreign file"])
def test_a_join_succeeds_although_the_service_cannot_be_added(owner, managed, obstacle):
    if obstacle == "no manager":
        managed.write("bin/systemctl", "#!/bin/sh\nexit 1\n")
    else:
        blocker = managed.write(unit(managed).parent if obstacle == "unwritable" else unit(managed), "mine\n")
    joined = join(managed, *invite(owner))
    assert joined.code == 0 and NOT_ADDED in joined.err and ADDED not in joined.err
    managed.done("synapse-git", "team", "leave")
    assert not unit(managed).exists() if obstacle == "no manager" else blocker.read_text() == "mine\n"


@pytest.mark.parametrize("how", ["installed before", "installed after", "edited"])
def test_leaving_keeps_a_service_that_is_the_users_own(managed, how):
    if how == "installed before":
        managed.done("synapse-git", "hub", "install-service")
    init(managed)
    if how == "installed after":
        managed.done("synapse-git", "hub", "install-service")
    if how == "edited":
        unit(managed).write_text(unit(managed).read_text() + "# mine\n")
    calls = asked(managed)
    managed.done("synapse-git", "team", "leave")
    assert unit(managed).exists() and asked(managed) == calls


def test_launchd_loads_the_service_only_at_a_restart_of_the_hub(managed, monkeypatch):
    monkeypatch.setattr("synapse_git.cli.admin.hub.service", lambda _, env: service("darwin", env))
    managed.env["PATH"] = f"{PROGRAMS}:{managed.env['PATH']}"  # so that commands run in this process
    assert f"launchd {ADDED}" in init(managed)
    assert [call.split()[0] for call in asked(managed)] == ["enable"]
    start_hub = f"""[ "$1" != bootstrap ] || '{sys.executable}' -I -m synapse_hub run >/dev/null 2>&1 &\n"""
    managed.write("bin/launchctl", (managed.cwd / "bin/launchctl").read_text() + start_hub)
    assert "warning" not in managed.synapse("hub", "restart").err
    assert [call.split()[0] for call in asked(managed)] == ["enable", "bootout", "bootstrap"]
    managed.done("synapse-git", "team", "leave")
    assert not Path(service("darwin", managed.env).file).exists()
