"""Standby hubs, which share the leader's journal in a database, as their operator sees them."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from synapse_git.base import hub_process
from tests.faults.scale import long_only
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, edits_of, free_port, invite, join, origin, switch
from tests.support.waiting import until
lazy from synapse_hub.journal.postgres_store import Database


@pytest.fixture
def leader(tmp_path: Path, database: str) -> Iterator[Host]:
    with Host(tmp_path, "a") as host:
        told = host.synapse("team", "init", NAMESPACE, "--listen", f"127.0.0.1:{free_port()}", "--journal", database)
        assert told.code == 0, told.text
        yield host


def stand_by(host: Host, database: str) -> str:
    """Run `team standby` on ``host``, and return its output."""
    return host.synapse("team", "standby", "--listen", f"127.0.0.1:{free_port()}", "--journal", database).text


@long_only
def test_doctor_says_whether_another_hub_would_take_over(tmp_path: Path, leader: Host, database: str) -> None:
    """On the standby, `doctor` and other commands say that it is a standby."""
    assert "no other hub would take over" in leader.synapse("doctor").text
    with Host(tmp_path, "b") as standby:
        assert "leads" in stand_by(standby, database)
        assert "this hub stands by" in standby.synapse("hub", "start").text
        refused = standby.synapse("claim", "x", "--json", cwd=standby.init())
        assert refused.json()["reason"] == "JOURNAL_UNAVAILABLE" and "leads" in refused.json()["detail"]
        assert "this hub stands by" in standby.synapse("doctor").text
        pid = standby.hub_pid()
        assert "leads" in stand_by(standby, database) and standby.hub_pid() == pid
        told = leader.synapse("doctor").text
        assert "a write to its database takes" in told and "has no synchronous standby" in told


def test_standby_is_refused_with_local_claims_or_a_password_in_the_url(
    tmp_path: Path, leader: Host, database: str
) -> None:
    """The claims would be lost, and the password would be stored where others can read it."""
    with Host(tmp_path, "b") as other:
        other.cwd = other.init()
        claimed = other.synapse("claim", "src", "-t", "mine", agent="ana")
        assert claimed.code == 0, claimed.text
        assert "agents hold claims on this machine" in stand_by(other, database)
        assert "~/.pgpass" in stand_by(other, database.replace("synapse@", "synapse:secret@"))
        assert other.synapse("renew", "-t", "mine", agent="ana").code == 0


def test_standby_without_a_team_advises_team_init(tmp_path: Path, database: str) -> None:
    with Host(tmp_path, "b") as host:
        assert "synapse-git team init" in stand_by(host, database)


def test_a_member_learns_of_a_new_standby_at_once(tmp_path, leader, database):
    """It does not wait for the feed's next idle line. This also works if the standby picks its own port."""
    with Host(tmp_path, "m") as member, Host(tmp_path, "b") as standby:
        invitation = leader.synapse("team", "init", NAMESPACE, "--json").json()
        assert join(member, invitation["url"], invitation["token"]).code == 0

        def owner():
            return member.synapse("team", "status", "--json").json()["peers"][0]

        until(lambda: owner()["standing"] == "following", PROMPTLY_S)
        assert owner()["standbys"] == []
        standby.done("synapse-git", "team", "standby", "--listen", "127.0.0.1:0", "--journal", database)
        until(lambda: owner()["standbys"], PROMPTLY_S)
        url = "https://" + standby.synapse("team", "status", "--json").json()["listen"]
        assert f"Its standbys: {url}\n" in member.synapse("team", "status").out


def test_tables_of_a_newer_format_are_refused_and_left_alone(tmp_path, leader, database):
    """Both a hub that starts on them and a hub that is to become a standby refuse them."""

    def contents():
        tables = ("events", "snapshots", "leader", "files", "hubs")
        return [connection.run(f"SELECT * FROM synapse_{table} ORDER BY 1").fetchall() for table in tables]

    leader.stop_hub()
    with closing(Database(database)) as connection, Host(tmp_path, "b") as other:
        assert connection.run("UPDATE synapse_files SET body = '2' WHERE name = 'format' AND body = '1'").rowcount
        before = contents()
        refused = leader.synapse("claim", "x", cwd=leader.init())
        assert refused.code == 3
        for text in (refused.text, stand_by(other, database)):
            assert "format 2, written by a newer synapse-git" in text and "Upgrade" in text, text
        assert contents() == before
        assert not Path(hub_process.state_dir(other.env), "hub.toml").exists()


def test_a_standby_takes_over_with_the_setting_edits_and_the_invitations(tmp_path, leader, database):
    with Host(tmp_path, "m") as member, Host(tmp_path, "b") as standby:
        stand_by(standby, database)
        _, revoked = invite(leader)
        leader.done("synapse-git", "team", "invite", "--revoke")
        _, token = invite(leader)
        switch(leader, "warn")
        leader.stop_hub()
        until(lambda: standby.synapse("team", "invite").code == 0, PROMPTLY_S)
        url, _ = invite(standby)
        assert "revoked" in join(member, url, revoked).err
        assert join(member, url, token).code == 0
        assert edits_of(standby) == edits_of(member) == "warn"


def test_standby_works_inside_a_guarded_clone(box, tmp_path, leader, database):
    """The clone accepts the standby as its hub, also once that has taken over."""
    with Host(tmp_path, "b") as standby:
        standby.clone(origin(box))
        for _ in range(2):
            assert "this hub stands by" in stand_by(standby, database)
        standby.done("synapse-git", "team", "status")
        leader.stop_hub()
        until(lambda: standby.synapse("claim", "src", agent="ana").code == 0, PROMPTLY_S)
        assert "ana" in standby.commit("src/a.py", "bob").err
        assert standby.commit("src/a.py", "ana").code == 0
