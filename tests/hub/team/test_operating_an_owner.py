"""Back up, restore and watch a team's owner, by the commands in the docs."""

import shutil
import socket
import sqlite3
import ssl
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import pytest

from synapse_git.base import hub_process
from synapse_hub import hub_config
from synapse_hub.hub_config import HubFile, Namespace
from synapse_hub.journal.export_and_repair import ArchiveError
from synapse_hub.peers import backup, identity
from tests.faults.scale import variants
from tests.hub.services import FakeClock, running, take
from tests.hub.team.hosts import NAMESPACE, Host, free_port, invite, join, origin
from tests.support.console_examples import OWNER, matches, steps_of
from tests.support.waiting import until
lazy from synapse_hub.journal.postgres_store import Database

RECONNECTED_S = 45


def state_of(host):
    return Path(hub_process.state_dir(host.env))


def follow_docs(server, section):
    for step, expected in steps_of(OWNER, section):
        ended = server.run("bash", "-c", "exec 2>&1\n" + step.removeprefix("server$ "))
        assert ended.code == 0 and matches(expected, ended.out), f"{step}\n{ended.out}"


def connected(owner):
    return [peer["id"] for peer in owner.synapse("team", "status", "--json").json()["peers"] if peer["connected"]]


def destroy(server):
    server.stop_hub()
    shutil.rmtree(state_of(server))


def claim(host, path):
    return host.synapse("claim", path, "--json", agent="ana").json()


@pytest.mark.parametrize("store", variants(["sqlite", "postgresql"], short=["sqlite"]))
def test_an_owner_with_three_members_is_destroyed_and_restored(box, tmp_path, request, store):
    upstream = origin(box)
    options = ["--name", "server", "--listen", f"127.0.0.1:{free_port()}", "--remote", upstream]
    if store == "postgresql":
        database = request.getfixturevalue("database")
        options += ["--journal", database]
    with ExitStack() as stack:
        server, *members = [stack.enter_context(Host(tmp_path, name)) for name in ("server", "a", "b", "c")]
        server.done("synapse-git", "team", "init", NAMESPACE, *options)
        invitation = invite(server, "--uses", "4")
        for member in members:
            member.clone(upstream)
            assert join(member, *invitation).code == 0
            assert "epoch" in claim(member, f"of-{member.name}")
        follow_docs(server, "Back it up")
        assert (server.cwd / "owner.db").stat().st_mode & 0o77 == 0
        lost = claim(members[0], "later")
        destroy(server)
        if store == "postgresql":
            go_on_from_the_database(server, members[1])
            destroy(server)
            empty(database)

        follow_docs(server, "Restore it")
        until(lambda: len(connected(server)) == 3, RECONNECTED_S)
        for member, other in zip(members, "bca", strict=True):
            assert claim(member, f"of-{other}")["conflicts"][0]["owner"] == f"{other}/ana"
        assert claim(members[1], "later")["epoch"] > lost["epoch"]
        assert members[0].commit("of-a", "ana").code == 0
        assert "SCOPE_CONFLICT" in members[0].commit("later", "ana").err
        assert "revoked" in join(members[0], *invitation).err
        follow_docs(server, "Watch it")


def go_on_from_the_database(server, member):
    assert "is invalid" in server.synapse("hub", "import", "owner.db", "--journal", "postgresql:///x?typo=1").err
    refused = server.synapse("hub", "import", "owner.db")
    assert refused.code and not (state_of(server) / "identity.pem").exists()
    server.done("bash", "-c", refused.err[refused.err.index("synapse-git team standby") :])
    until(lambda: claim(member, "later").get("reason") == "SCOPE_CONFLICT", RECONNECTED_S)


def empty(url):
    with closing(Database(url)) as database:
        database.run("DROP TABLE synapse_events, synapse_snapshots, synapse_leader, synapse_files, synapse_hubs")


def make_owner(directory, namespace=NAMESPACE):
    directory.mkdir()
    with running(directory, FakeClock()) as rig:
        rig.answer(take("t1", paths=("src",)))
    identity.load_identity(str(directory))
    hub_config.write(str(directory), HubFile(id="a", namespaces={namespace: Namespace("a")}))
    return directory


@pytest.fixture
def saved(tmp_path):
    backup.export(str(make_owner(tmp_path / "owner")), str(tmp_path / "saved"), with_key=True)
    return tmp_path / "saved"


def restore(directory, source):
    directory.mkdir(exist_ok=True)
    return backup.restore(str(directory), str(source), "", last_seq=None)


def test_restoring_one_backup_twice_never_repeats_an_epoch(tmp_path, saved):
    epochs = []
    for disk in (tmp_path / "second", tmp_path / "third"):
        restore(disk, saved)
        with running(disk, FakeClock()) as rig:
            epochs.append(rig.answer(take("t2", paths=("docs",)))["epoch"])
    assert epochs[0] < epochs[1] < 2**53


def test_an_owner_restored_after_its_spare_issues_higher_epochs(team, tmp_path):
    owner, _ = team
    owner.done("synapse-git", "hub", "export", "owner.db", "--with-key")
    owner.stop_hub()
    on_spare = restore(tmp_path / "spare", owner.cwd / "owner.db")
    owner.done("synapse-git", "hub", "import", "owner.db")
    assert claim(owner, "later")["epoch"] > on_spare["events"]


def test_restoring_an_intact_owner_does_not_replace_a_database_in_use(tmp_path, saved):
    directory = str(tmp_path / "owner")
    hub_config.write(directory, HubFile(id="a", namespaces={NAMESPACE: Namespace("a")}, journal="postgresql:///x"))
    with pytest.raises(ArchiveError, match="still has a journal"):
        backup.restore(directory, str(saved), "", last_seq=lambda url: 1)


def test_a_plain_import_does_not_replace_a_database_that_is_in_use(box, database):
    box.cwd = box.init()
    box.done("synapse-git", "team", "init", NAMESPACE, "--listen", "127.0.0.1:0", "--journal", database)
    box.done("synapse-git", "hub", "export", "plain")
    box.done("synapse-git", "claim", "src", "-t", "later", agent="ana")
    box.stop_hub()
    refused = box.synapse("hub", "import", "plain")
    assert refused.code and "still has a journal" in refused.err
    box.done("bash", "-c", refused.err[refused.err.index("synapse-git team standby") :])
    until(lambda: "later" in box.synapse("status").out, RECONNECTED_S)

    box.stop_hub()
    box.done("synapse-git", "hub", "import", "plain", "--journal", "file")
    box.done("synapse-git", "claim", "src", agent="ben")


def test_a_repair_is_refused_only_if_the_database_has_later_events(tmp_path, saved):
    directory = str(tmp_path / "owner")
    hub_config.write(directory, HubFile(id="a", namespaces={NAMESPACE: Namespace("a")}, journal="postgresql:///x"))
    with pytest.raises(ArchiveError, match="still has a journal"):
        backup.restore(directory, "", "", last_seq=lambda url: 1000)
    assert backup.restore(directory, "", "", last_seq=lambda url: 1)["incarnation"] == 2


def test_restoring_an_intact_owner_keeps_its_newer_settings(tmp_path, saved):
    newer = HubFile(id="a", namespaces={NAMESPACE: Namespace("a", edits="warn")})
    hub_config.write(str(tmp_path / "owner"), newer)
    restore(tmp_path / "owner", saved)
    assert hub_config.read(str(tmp_path / "owner")) == newer


def test_a_refused_restore_changes_nothing(tmp_path, saved):
    other = make_owner(tmp_path / "other", "acme/web")
    before = {file: file.read_bytes() for file in other.iterdir()}
    with pytest.raises(ArchiveError, match="team leave acme/web"):
        restore(other, saved)
    with closing(sqlite3.connect(saved, isolation_level=None)) as connection:
        connection.execute("UPDATE attachments SET body = 'x' WHERE name = 'identity.pem'")
    with pytest.raises(ArchiveError, match="is damaged"):
        restore(other, saved)
    assert {file: file.read_bytes() for file in other.iterdir()} == before


def test_a_plain_export_has_no_key_and_says_so(team):
    owner, _ = team
    assert "lacks identity.pem and hub.toml" in owner.synapse("hub", "export", "plain").err
    assert b"PRIVATE KEY" not in (owner.cwd / "plain").read_bytes()
    destroy(owner)
    assert f"nothing is granted in {NAMESPACE}" in owner.synapse("hub", "import", "plain").err


def test_an_operator_sees_unloaded_settings_and_changes_of_members(team):
    owner, member = team
    settings, address = state_of(owner) / "hub.toml", f"127.0.0.1:{free_port()}"
    settings.write_text(f'loopback = "{address}"\n' + settings.read_text())
    findings = owner.synapse("doctor", "--json", cwd=owner.home).json()["findings"]
    (wrong,) = [finding for finding in findings if finding["ok"] is False]
    assert "hub.toml has changed" in wrong["what"]
    owner.done("bash", "-c", wrong["fix"])

    def scrape():
        token = (state_of(owner) / "token").read_text().strip()
        request = urllib.request.Request(f"http://{address}/v2/metrics", headers={"Authorization": f"Bearer {token}"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as reply:
            return reply.read().decode()

    until(lambda: 'members_connected{namespace="acme/api"} 1' in scrape(), RECONNECTED_S)
    member.stop_hub()
    until(lambda: 'members_connected{namespace="acme/api"} 0' in scrape(), RECONNECTED_S)

    settings.write_text(settings.read_text().replace('edits = "lock"', 'edits = "warn"'))
    owner.done("synapse-git", "team", "remove", NAMESPACE, "b")
    assert 'edits = "warn"' in (state_of(owner) / "hub.toml.before").read_text()
    log = (state_of(owner) / "hub.log").read_text()
    assert log.count("b joined acme/api") == log.count("b is no longer a member of acme/api") == 1


def test_the_documented_script_for_a_handwritten_team_works(box, tmp_path):
    if not shutil.which("openssl") or box.run("openssl", "genpkey", "-algorithm", "ed25519").code:
        pytest.skip("there is no openssl that knows Ed25519")
    script = (OWNER.parent.parent / "team-files.sh").read_text()
    upstream = origin(box)
    script = script.replace("10.0.0.9:8731", f"127.0.0.1:{free_port()}")
    box.done("sh", "-ec", script.replace("git@example.com:acme/api.git", str(upstream)))
    with Host(tmp_path, "server") as server, Host(tmp_path, "laptop") as laptop:
        for host in (server, laptop):
            shutil.copytree(box.cwd / host.name, state_of(host), dirs_exist_ok=True)
            host.done("synapse-git", "hub", "start")
            host.clone(upstream)
        assert "epoch" in claim(laptop, "src")
        assert claim(server, "src")["conflicts"][0]["owner"] == "laptop/ana"


def test_join_reports_a_proxy_that_terminates_tls(box, tmp_path, monkeypatch):
    monkeypatch.setattr(identity, "COMMON_NAME", "proxy.example.com")
    context = identity.load_identity(str(tmp_path)).server_context()
    monkeypatch.undo()

    def shake_hands():
        with listener.accept()[0] as connection, suppress(ssl.SSLError, OSError):
            context.wrap_socket(connection, server_side=True).close()

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        listener.settimeout(30)
        pool.submit(shake_hands)
        refused = box.synapse("team", "join", f"https://127.0.0.1:{listener.getsockname()[1]}", stdin=b"A" * 64)
    assert refused.code == 1 and "a proxy that ends TLS" in refused.err and "new token" not in refused.err
