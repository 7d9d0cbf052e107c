"""Tests for `hub install-service`: its unit file, other people's files, and its calls to systemd or launchd."""

import plistlib
import shutil
import sys
from pathlib import Path

import pytest

from synapse_git.base import own_python
from synapse_git.base.errors import UsageError
from synapse_git.cli.admin.hub import service
from tests.faults.scale import long_only
from tests.support import systemd
from tests.support.box import Box
from tests.support.waiting import until

pytestmark = pytest.mark.skipif(not sys.platform.startswith("linux"), reason="plays systemd's part")


@pytest.fixture
def managed(box: Box) -> Box:
    """A box whose systemd can be reached."""
    systemd.provide(box)
    return box


@pytest.fixture
def alone(box: Box) -> Box:
    """A box whose systemd cannot be reached, as in a container."""
    box.write("bin/systemctl", "#!/bin/sh\necho 'Failed to connect to bus' >&2\nexit 1\n").chmod(0o755)
    box.env["PATH"] = f"{box.cwd}/bin:{box.env['PATH']}"
    return box


def _unit(box: Box) -> Path:
    return Path(box.env["XDG_CONFIG_HOME"]) / "systemd/user/synapse-git.service"


def _systemctl_calls(box: Box) -> list[str]:
    return (box.home / "asked").read_text().splitlines()


def test_the_service_replaces_a_running_hub_and_keeps_its_claims(managed: Box) -> None:
    managed.cwd = managed.init()
    managed.done("synapse-git", "claim", "-t", "login", "src", agent="ana")
    before = managed.hub_pid()
    ended = managed.synapse("hub", "install-service")
    assert ended.code == 0, ended.text
    assert ended.out == f"systemd starts the hub at every login ({_unit(managed)})\n"
    assert managed.hub_pid() not in (0, before)
    assert [claim["task_id"] for claim in managed.synapse("status", "--json").json()["claims"]] == ["login"]
    assert [line.split()[1] for line in _systemctl_calls(managed)] == ["disable", "daemon-reload", "enable", "restart"]


def test_restart_restarts_the_service_and_leaves_its_unit_alone(managed: Box) -> None:
    """If systemd cannot be reached, the hub is restarted outside its service."""
    managed.done("synapse-git", "hub", "install-service")
    _unit(managed).write_text(edited := _unit(managed).read_text() + "# mine\n")
    before, asked = managed.hub_pid(), _systemctl_calls(managed)
    assert managed.synapse("hub", "restart").err == ""
    assert _systemctl_calls(managed) == [*asked, "--user restart synapse-git.service"]
    assert managed.hub_pid() not in (0, before) and _unit(managed).read_text() == edited

    managed.write("bin/systemctl", "#!/bin/sh\necho 'Failed to connect to bus' >&2\nexit 1\n")
    ended = managed.synapse("hub", "restart")
    assert ended.code == 0 and "outside its service" in ended.err and managed.hub_pid()


@long_only
def test_installing_again_does_not_replace_the_unit_file(managed: Box) -> None:
    managed.done("synapse-git", "hub", "install-service")
    written = _unit(managed).stat().st_ino
    managed.done("synapse-git", "hub", "install-service")
    assert managed.hub_pid() and _unit(managed).stat().st_ino == written


def test_a_unit_that_the_user_edited_is_kept_beside_the_new_one(managed: Box) -> None:
    """The JSON output gives the path of the copy."""
    _unit(managed).parent.mkdir(parents=True)
    _unit(managed).write_text(edited := service("linux", managed.env).text + "# mine\n")
    told = managed.synapse("hub", "install-service", "--json").json()
    assert (told["changed"], Path(told["kept"]).read_text(), told["to_type"]) == (True, edited, [])


def test_the_commands_are_printed_if_systemd_is_unreachable(alone: Box) -> None:
    """The unit is still written, and the exit status is 3."""
    ended = alone.synapse("hub", "install-service")
    assert ended.code == 3 and "Failed to connect to bus" in ended.err
    assert "\n  systemctl --user daemon-reload\n  systemctl --user enable synapse-git.service\n" in ended.err
    assert _unit(alone).is_file()


def test_a_unit_file_that_is_not_ours_is_not_overwritten(alone: Box) -> None:
    """The file is the user's own unit, or a masked unit (a symlink to /dev/null). The exit status is 4."""
    unit = _unit(alone)
    unit.parent.mkdir(parents=True)
    unit.write_text("[Service]\nExecStart=/mine\n")
    assert alone.synapse("hub", "install-service").code == 4
    assert unit.read_text() == "[Service]\nExecStart=/mine\n"
    unit.unlink()
    unit.symlink_to("/dev/null")
    assert alone.synapse("hub", "install-service").code == 4 and unit.is_symlink()


@long_only
def test_uninstall_stops_the_service_and_removes_its_file(managed: Box) -> None:
    """A second uninstall is not an error. A unit file that is not ours stays, and the exit status is then 4."""
    managed.done("synapse-git", "hub", "install-service")
    ended = managed.synapse("hub", "install-service", "--uninstall")
    assert ended.code == 0, ended.text
    assert not _unit(managed).exists()
    assert _systemctl_calls(managed)[-1] == "--user disable --now synapse-git.service"
    assert "nothing to do" in managed.synapse("hub", "install-service", "--uninstall").out
    _unit(managed).write_text("mine\n")
    ended = managed.synapse("hub", "install-service", "--uninstall")
    assert ended.code == 4
    assert _unit(managed).read_text() == "mine\n"


def test_a_systemctl_failure_is_reported_with_exit_status_3(managed: Box) -> None:
    managed.write("bin/systemctl", '#!/bin/sh\ncase "$*" in *enable*) echo "no such thing"; exit 5;; esac\n')
    ended = managed.synapse("hub", "install-service")
    assert ended.code == 3
    assert "no such thing" in ended.err and "systemctl --user enable" in ended.err


def test_install_service_is_refused_if_synapse_hub_is_set(managed: Box) -> None:
    """Somebody else manages a hub that SYNAPSE_HUB names."""
    assert managed.synapse("hub", "install-service", env={"SYNAPSE_HUB": "/tmp/x.sock"}).code == 2


def test_the_services_hub_uses_the_users_state_directory(managed: Box) -> None:
    managed.done("synapse-git", "hub", "install-service")
    until(managed.hub_pid)
    assert Path(managed.synapse("hub", "status", "--json").json()["journal"]).is_relative_to(managed.state)


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="systemd-analyze is not installed")
def test_systemd_finds_nothing_wrong_with_the_unit(alone: Box) -> None:
    """`systemd-analyze verify` accepts the unit, even if its paths contain spaces and per cent signs."""
    odd = alone.home / "a b 100%"
    odd.mkdir()
    (odd / "python").symlink_to(sys.executable)
    env = {"HOME": str(alone.home), "XDG_STATE_HOME": f"{odd}/state"}
    unit = alone.home / "synapse-git.service"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("synapse_git.cli.admin.hub._PROGRAM", (f"{odd}/python", *["-I", "-m", "synapse_hub", "run"]))
        unit.write_text(service("linux", env).text)
    ended = alone.run("systemd-analyze", "verify", "--user", unit)
    assert "synapse-git.service:" not in ended.text, ended.text


def test_the_launchd_agent_is_a_valid_property_list() -> None:
    """It has the label, program, environment and log, even if paths contain XML's special characters."""
    env = {"HOME": "/Users/a & b", "XDG_STATE_HOME": "/state <x>"}
    found = service("darwin", env)
    assert found.file == "/Users/a & b/Library/LaunchAgents/synapse-git.hub.plist"
    agent = plistlib.loads(found.text.encode())
    assert agent["Label"] == "synapse-git.hub"
    assert agent["ProgramArguments"] == [own_python.path(), "-I", "-m", "synapse_hub", "run"]
    assert agent["EnvironmentVariables"] == {"XDG_STATE_HOME": "/state <x>"}
    assert agent["StandardErrorPath"] == "/state <x>/synapse-git/hub.log"
    assert plistlib.loads(service("darwin", {"HOME": "/h"}).text.encode())["EnvironmentVariables"] == {}


def test_launchctl_bootstrap_is_retried_while_the_old_job_ends(box: Box, monkeypatch: pytest.MonkeyPatch) -> None:
    """The fake launchctl fails once with status 5, and then starts a hub that logs into the state directory."""
    launchctl = f"""#!/bin/sh
[ "$1" = bootstrap ] || exit 0
mkdir "$HOME/asked" && exit 5
'{sys.executable}' -I -m synapse_hub run >'{box.state}/hub.log' 2>&1 &
"""
    box.write("bin/launchctl", launchctl).chmod(0o755)
    box.env["PATH"] = box.env["PATH"].replace(":", f":relative:{box.cwd}/bin:", 1)
    monkeypatch.setattr("synapse_git.cli.admin.hub.service", lambda _, env: service("darwin", env))
    file = Path(box.synapse("hub", "install-service", "--json").json()["file"])
    path = plistlib.loads(file.read_bytes())["EnvironmentVariables"]["PATH"].split(":")
    assert box.hub_pid() and f"{box.cwd}/bin" in path and "relative" not in path


def test_an_unsupported_platform_gets_an_error_that_suggests_hub_run() -> None:
    with pytest.raises(UsageError, match="synapse-git hub run"):
        service("freebsd14", {"HOME": "/h"})


def test_a_unit_that_cannot_be_written_is_an_error(alone: Box) -> None:
    _unit(alone).parent.parent.mkdir(parents=True)
    _unit(alone).parent.write_text("")
    ended = alone.synapse("hub", "install-service")
    assert ended.code == 4 and f"cannot write {_unit(alone)}" in ended.err
