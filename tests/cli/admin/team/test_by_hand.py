"""Tests for a team whose hub.toml is written by hand: the README's example, and the reports of mistakes."""

import re
import socket
from pathlib import Path

from tests.hub.team.hosts import NAMESPACE, Host, free_port, invite, join, origin
from tests.support.waiting import until

PAGE = Path(__file__).resolve().parents[4] / "docs/reference/settings.md"
REMOTE = "git@example.com:acme/api.git"
OWNED = f'id = "server"\n[namespaces."{NAMESPACE}"]\nowner = "server"\nremotes = ["{REMOTE}"]\n'


def write_hub_toml(host, text):
    host.write("hub.toml", text, cwd=host.state)


def clone(host, upstream):
    host.clone(upstream)
    host.done("git", "remote", "set-url", "origin", REMOTE)


def status_field(host, name):
    """Return the value that `hub status` prints on the line that starts with ``name``."""
    return re.search(rf"^{name} (\S+)$", host.done("synapse-git", "hub", "status"), re.MULTILINE)[1]


def test_the_documented_configuration_makes_a_team_that_others_can_join(box, tmp_path):
    blocks = re.findall(r"```toml\n(.*?)```", PAGE.read_text(), re.DOTALL)
    (example,) = [block for block in blocks if "[namespaces." in block]
    upstream = origin(box)
    with Host(tmp_path, "server") as server, Host(tmp_path, "laptop") as laptop:
        clone(server, upstream)
        clone(laptop, upstream)
        write_hub_toml(server, re.sub(r'listen = "[^"]*"', 'listen = "127.0.0.1:0"', example))
        assert server.synapse("hub", "restart").err == ""
        assert join(laptop, *invite(server)).code == 0
        server.done("synapse-git", "claim", "src/a.py", agent="ana")
        assert "SCOPE_CONFLICT" in laptop.synapse("claim", "src/a.py", agent="ben").err
        assert f"this clone is in the team {NAMESPACE}, which server owns" in laptop.done("synapse-git", "doctor")


def test_a_team_can_be_configured_from_the_output_of_hub_status(box, tmp_path):
    """A key that was copied incompletely is reported by `hub restart`, `team status` and `doctor`."""
    upstream, address = origin(box), f"127.0.0.1:{free_port()}"
    with Host(tmp_path, "server") as server, Host(tmp_path, "laptop") as laptop:
        clone(server, upstream)
        clone(laptop, upstream)
        key = status_field(laptop, "key")
        owners = f'listen = "{address}"\n{OWNED}members = ["laptop"]\n[peers.laptop]\nkey = "{key}"\n'
        write_hub_toml(server, owners.replace(key, key[4:]))
        assert 'the key in [peers."laptop"]' in server.synapse("hub", "restart").err
        assert 'the key in [peers."laptop"]' in server.done("synapse-git", "team", "status")
        diagnosis = server.synapse("doctor")
        assert diagnosis.code == 1 and 'WRONG the key in [peers."laptop"]' in diagnosis.out
        server.done("synapse-git", "claim", "src/a.py", agent="ana")  # the hub works all the same

        write_hub_toml(server, owners)
        server.done("synapse-git", "hub", "restart")
        entries = "".join(f'{name} = "{status_field(server, name)}"\n' for name in ("key", "certificate"))
        members = OWNED.replace('id = "server"', 'id = "laptop"')
        write_hub_toml(laptop, f'{members}[peers.server]\nurl = "https://{address}"\n{entries}')
        assert laptop.synapse("hub", "restart").err == ""
        assert "SCOPE_CONFLICT" in laptop.synapse("claim", "src/a.py", agent="ben").err


def test_an_edited_hub_toml_is_reported_until_the_hub_reads_it(box):
    """If the edited file is invalid, `hub restart` refuses to stop a working hub."""
    box.done("synapse-git", "hub", "start")
    working = box.hub_pid()
    write_hub_toml(box, OWNED)
    assert "has changed since the hub read it" in box.done("synapse-git", "team", "status")

    write_hub_toml(box, OWNED + 'members = "laptop"')
    refused = box.synapse("hub", "restart")
    assert refused.code == 4 and f'members in [namespaces."{NAMESPACE}"]' in refused.err
    assert box.hub_pid() == working

    box.stop_hub()
    assert box.synapse("hub", "restart").code == 1 and box.hub_pid()
    write_hub_toml(box, OWNED)
    assert "has changed since the hub read it" in box.synapse("team", "status").out
    box.done("synapse-git", "hub", "restart")
    assert "has changed" not in box.done("synapse-git", "team", "status")


def test_hub_status_warns_if_another_program_has_the_address(box):
    with socket.create_server(("127.0.0.1", 0)) as other:
        write_hub_toml(box, f'listen = "127.0.0.1:{other.getsockname()[1]}"\n{OWNED}')
        box.done("synapse-git", "hub", "restart")
        # On a busy machine the hub answers before it has tried the address.
        assert until(lambda: "listen in hub.toml cannot be opened" in box.synapse("hub", "status").err)


def test_doctor_advises_how_to_add_a_clone_that_matches_no_team(box):
    box.cwd = box.init()
    box.done("git", "remote", "add", "origin", "https://me:secret@example.com/acme/apy.git")
    box.done("synapse-git", "install")
    write_hub_toml(box, OWNED)
    box.done("synapse-git", "hub", "restart")
    told = box.done("synapse-git", "doctor")
    assert f"this clone is in none of this machine's teams ({NAMESPACE})" in told
    assert "acme/apy" in told and REMOTE in told and "secret" not in told and "all is well" not in told
    box.done("sh", "-c", re.search("if it belongs to one: (.*)", told)[1])
    assert f"this clone is in the team {NAMESPACE}" in box.done("synapse-git", "doctor")
