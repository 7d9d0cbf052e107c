"""hub.toml as people save it, and as other releases write it."""

import re
from pathlib import Path

import pytest

from synapse_git.base import hub_process
from synapse_hub import hub_config
from synapse_hub.hub_config import HubFile

CLEAN = 'id = "a"\nlisten = "127.0.0.1:8731"\n\n[namespaces."acme/äpi"]\nowner = "a"\n'


@pytest.mark.parametrize(
    ("saved", "clean"),
    [
        ("\ufeff" + CLEAN, CLEAN),
        (CLEAN.replace("\n", "\r\n"), CLEAN),
        ("\ufeff# für uns\r\nformat = 1\r\n" + CLEAN.replace("\n", " # why\r\n").rstrip(), CLEAN),
        ("# only a comment", ""),
        ("\ufeff", ""),
    ],
)
def test_a_byte_order_mark_crlf_and_comments_do_not_change_the_settings(tmp_path, saved, clean):
    """A rewrite keeps a file with comments as hub.toml.before, byte for byte."""
    (tmp_path / "hub.toml").write_bytes(saved.encode())
    found = hub_config.read(str(tmp_path))
    assert found == hub_config.parse(clean)
    hub_config.write(str(tmp_path), found)
    assert hub_config.read(str(tmp_path)) == found
    if "#" in saved:
        assert (tmp_path / "hub.toml.before").read_bytes() == saved.encode()


TEAM = 'id = "a"\n[namespaces."acme/api"]\nowner = "a"\n'


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (TEAM + 'members = "b"', 'members in [namespaces."acme/api"] must be a list of names, such as ["laptop"]'),
        (TEAM + 'edits = "never"', 'edits in [namespaces."acme/api"] must be "warn" or "lock"'),
        (TEAM + "member = []", '`member` in [namespaces."acme/api"] is unknown. The entries there are: owner, '),
        (TEAM + 'listen = "a:1"', 'listen is in [namespaces."acme/api"], but belongs above the first heading'),
        (TEAM + "[peers.b]\nkey = 1", 'key in [peers."b"] must be a string'),
        (TEAM + "[peers.b]", '[peers."b"] needs the line key = '),
        (TEAM + '[peers]\nb = "key"', '[peers."b"] must be a heading'),
        ('peers = ["b"]', "peers in the top of the file must be a table for each peer"),
    ],
)
def test_an_error_names_the_entry_its_section_and_the_expected_form(text, said):
    with pytest.raises(ValueError, match=re.escape(said)):
        hub_config.parse(text)


def test_a_malformed_key_or_certificate_is_a_fault_but_the_file_stays_valid():
    file = hub_config.parse(TEAM + '[peers.b]\nkey = "AAAA"\nurl = "https://b:1"\ncertificate = "AAAA"')
    key, certificate = hub_config.peer_faults(file)
    assert key.startswith('the key in [peers."b"]') and certificate.startswith('the certificate in [peers."b"]')


@pytest.mark.parametrize("url", ["https://127.0.0.1:PORT", "https://:8731"])
def test_a_malformed_address_is_a_fault(url):
    file = hub_config.parse(TEAM + f'[peers.b]\nkey = "AAAA"\nurl = "{url}"\ncertificate = "AAAA"')
    assert hub_config.peer_faults(file)[-1].startswith('an address in [peers."b"]')


def test_a_file_of_a_newer_format_is_refused_and_left_alone(box):
    """Even by `team leave`, which otherwise replaces a file that cannot be read."""
    box.done("synapse-git", "team", "init", "acme/api", "--listen", "127.0.0.1:0")
    box.stop_hub()
    path = Path(hub_process.state_dir(box.env), "hub.toml")
    newer = "format = 2\nsomething = true\n" + path.read_text()
    path.write_text(newer)
    for words in (["status"], ["init", "acme/api"], ["leave", "acme/api"]):
        assert "format 2, written by a newer synapse-git" in box.synapse("team", *words).text
    assert path.read_text() == newer


def test_unknown_keys_are_typos_in_the_file_but_ignored_from_another_hub():
    """Standbys get the team's part of the file through their database."""
    text = 'later = 1\nid = "a"\n[peers.b]\nkey = "k"\nlater = 1\n[namespaces.n]\nowner = "a"\nlater = 1\n'
    with pytest.raises(ValueError, match="later"):
        hub_config.parse(text)
    expected = HubFile(id="a", peers={"b": hub_config.Peer("k")}, namespaces={"n": hub_config.Namespace("a")})
    assert hub_config.parse(text, strict=False) == expected
