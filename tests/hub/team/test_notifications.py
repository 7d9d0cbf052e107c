"""A warning about a claim reaches the user's desktop with its advice, or `doctor` says why it did not."""

import sys

import pytest

from tests.hub.team.desktop import two_people
from tests.support.waiting import settle, until

pytestmark = pytest.mark.skipif(sys.platform == "darwin", reason="macOS shows notifications with osascript")

MISSED = "the last notification could not be shown"


@pytest.fixture
def bob(box, tmp_path):
    """Bob's machine. Ana holds the folder src."""
    with two_people(box, tmp_path) as (ana, bob):
        ana.sh("synapse-git claim src -t redraw")
        settle(ana, bob)
        yield bob


def listen_only_at(desktop, address):
    """Make the machine's ``notify-send`` fail unless it is given the D-Bus ``address``."""
    program = desktop.home / "bin/notify-send"
    first, rest = program.read_text().split("\n", 1)
    check = f'[ "$DBUS_SESSION_BUS_ADDRESS" = "{address}" ] || {{ echo "Could not connect" >&2; exit 1; }}'
    program.write_text(f"{first}\n{check}\n{rest}")


def test_a_warning_says_what_to_do_also_after_a_new_login(bob):
    """The bus of the login session that started the hub is gone, and the desktop is now at the usual address."""
    bob.env["XDG_RUNTIME_DIR"] = str(bob.home)
    bob.env["DBUS_SESSION_BUS_ADDRESS"] = f"unix:path={bob.home}/earlier-bus"
    listen_only_at(bob, f"unix:path={bob.home}/bus")
    bob.sh("synapse-git hub restart")
    bob.write("src/a.py", "mine\n")
    (advice,) = until(bob.advice)
    (item,) = bob.alerts()
    assert advice and advice == item["advice_anywhere"]
    assert MISSED not in bob.sh("synapse-git doctor")


def test_doctor_reports_a_missed_notification_until_its_advice_is_followed(bob):
    session_bus = f"unix:path={bob.home}/session-bus"
    listen_only_at(bob, session_bus)
    bob.write("src/a.py", "mine\n")
    until(bob.alerts)
    assert bob.notifications() == []
    findings = bob.synapse("doctor", "--json").json()["findings"]
    (finding,) = (finding for finding in findings if MISSED in finding["what"])
    assert finding["ok"] is None and "Could not connect" in finding["what"]
    assert MISSED not in bob.sh(
        "git config synapse.notify false; synapse-git doctor; git config --unset synapse.notify"
    )

    bob.env["DBUS_SESSION_BUS_ADDRESS"] = session_bus
    bob.sh(finding["fix"].partition(": ")[2])
    (shown,) = until(bob.notifications)
    assert shown.startswith("An earlier notification was not shown")
    assert MISSED not in bob.sh("synapse-git doctor")
