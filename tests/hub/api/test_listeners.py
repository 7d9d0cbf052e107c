"""The hub's TCP listeners, tested over real sockets.

The loopback listener serves local clients that have the token. The peer listener serves signed requests from other
hubs.
"""

import http.client
import json
import re
import ssl
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from websockets.exceptions import ConnectionClosedError, InvalidStatus
from websockets.sync.client import connect

from synapse_git.base.constants import MAX_FRAME_BYTES
from synapse_git.client import hub_client
from synapse_hub import hub_config
from synapse_hub.hub_config import HubFile, ListenAddress, Peer
from synapse_hub.peers.identity import Identity
from synapse_hub.peers.signatures import SignedRequest, Signer
from tests.support.box import Box

PEER = Ed25519PrivateKey.generate()
FREE = ListenAddress("127.0.0.1", 0)


def configure(box: Box, file: HubFile) -> HubFile:
    """Start a hub with ``file`` as its configuration, and return that with the chosen ports filled in."""
    box.state.mkdir(parents=True, mode=0o700)
    hub_config.write(str(box.state), file)
    box.done("synapse-git", "hub", "start")
    found = hub_config.read(str(box.state))
    assert found is not None
    return found


def exchange(line: http.client.HTTPConnection, method: str, target: str, body: Any = None, **headers: str) -> Any:
    """Send a request, and return the status and the JSON body. In header names, ``_`` stands for ``-``."""
    data = body if isinstance(body, bytes) else json.dumps(body).encode() if body is not None else None
    try:
        line.request(method, target, data, {name.replace("_", "-"): value for name, value in headers.items()})
        answer = line.getresponse()
        return answer.status, json.loads(answer.read())
    finally:
        line.close()


# ---- loopback ----


@pytest.fixture
def loopback(box: Box) -> Iterator[tuple[Box, int, str]]:
    """A box whose hub listens on a free port, the port, and the token."""
    place = configure(box, HubFile(loopback=FREE)).loopback
    assert place and place.port
    yield box, place.port, (box.state / "token").read_text().strip()


CLAIM = {"task_id": "t", "agent": "ana", "paths": ["src"]}
JSON = "application/json"


def test_the_loopback_listener_serves_clients_with_the_token(loopback: tuple[Box, int, str]) -> None:
    """The routes and the principal are the same as on the socket. Only the user can read the token."""
    box, port, token = loopback
    assert (box.state / "token").stat().st_mode & 0o777 == 0o600
    line = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    bearer = f"Bearer {token}"
    status, claim = exchange(line, "POST", "/v2/claim", CLAIM, Authorization=bearer, Content_Type=JSON)
    assert status == 200 and claim["owner"] == "ana"
    assert exchange(line, "GET", "/v2/claims", Authorization=bearer)[1]["claims"][0]["task_id"] == "t"
    assert [claim["task_id"] for claim in box.synapse("status", "--json").json()["claims"]] == ["t"]


@pytest.mark.parametrize(
    ("reason", "altered"),
    [
        ("NOT_AUTHORISED", {"Authorization": "Bearer wrong"}),
        ("NOT_AUTHORISED", {"Authorization": ""}),
        ("NOT_AUTHORISED", {"Origin": "http://127.0.0.1"}),
        ("NOT_AUTHORISED", {"Origin": "null"}),
        ("NOT_AUTHORISED", {"Host": "evil.example"}),
        ("NOT_AUTHORISED", {"Host": "127.0.0.1"}),
        ("INVALID_REQUEST", {"Content-Type": "text/plain"}),
        ("INVALID_REQUEST", {"Content-Type": "application/x-www-form-urlencoded"}),
    ],
)
def test_the_loopback_listener_refuses_untrusted_requests(
    loopback: tuple[Box, int, str], reason: str, altered: dict[str, str]
) -> None:
    """The cases are a wrong token, a web page's request, a DNS-rebound host name and a form post."""
    _, port, token = loopback
    line = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    headers = {"Authorization": f"Bearer {token}", "Content-Type": JSON} | altered
    status, problem = exchange(line, "POST", "/v2/claim", CLAIM, **headers)
    assert problem["reason"] == reason and status == (403 if reason == "NOT_AUTHORISED" else 400)


def test_a_session_over_loopback_requires_the_token(loopback: tuple[Box, int, str]) -> None:
    """A web page is refused even with the token. The frame size limit is the same as on the socket."""
    _, port, token = loopback
    place, proof = f"ws://127.0.0.1:{port}/v2/session", {"Authorization": f"Bearer {token}"}
    for headers in ({}, {"Authorization": "Bearer x"}, {**proof, "Origin": "http://127.0.0.1"}):
        with pytest.raises(InvalidStatus) as refused, connect(place, additional_headers=headers):
            pass
        assert refused.value.response.status_code == 403
    with connect(place, additional_headers=proof) as session:
        session.send(json.dumps({"type": "register", "agent": "ana"}))
        assert json.loads(session.recv(10))["type"] == "welcome"
        session.send("x" * (MAX_FRAME_BYTES + 1))
        with pytest.raises(ConnectionClosedError):
            session.recv(10)


def test_a_client_reaches_a_hub_by_url(loopback: tuple[Box, int, str]) -> None:
    """``SYNAPSE_HUB=http://127.0.0.1:PORT`` works for the command line and for hooks, with the same token."""
    box, port, _ = loopback
    root = box.init()
    box.env["SYNAPSE_HUB"] = f"http://127.0.0.1:{port}"
    box.done("synapse-git", "install", cwd=root)
    assert box.synapse("claim", "src", "-t", "login", agent="ana", cwd=root).code == 0
    box.write("src/a.py", cwd=root)
    refused = box.git("commit", "-qam", "x", agent="ben", cwd=root)
    assert refused.code == 1 and "SCOPE_CONFLICT" in refused.text


def test_a_client_says_what_is_wrong_with_a_url(box: Box) -> None:
    """The URL names another machine or uses HTTPS, or the client has no token. Each error gives advice."""
    for url, said in (
        ("http://10.0.0.1:80", "through one"),
        ("https://127.0.0.1:80", "http://127.0.0.1:PORT"),
        ("http://127.0.0.1:1", "token"),
    ):
        ended = box.synapse("status", env={"SYNAPSE_HUB": url})
        assert ended.code == 3 and said in ended.err, ended.err


def test_the_port_is_the_same_after_a_restart(loopback: tuple[Box, int, str]) -> None:
    """With port 0, the hub picks a free port once and records it in its configuration."""
    box, port, token = loopback
    box.done("synapse-git", "hub", "stop")
    box.done("synapse-git", "hub", "start")
    line = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    assert exchange(line, "GET", "/v2/health", Authorization=f"Bearer {token}")[0] == 200


def test_an_invalid_hub_toml_is_logged_and_the_hub_still_starts(box: Box) -> None:
    box.state.mkdir(parents=True, mode=0o700)
    (box.state / "hub.toml").write_text('id = "a"\n\nloopback = "0.0.0.0:80"\n')
    box.done("synapse-git", "hub", "start")
    log = (box.state / "hub.log").read_text()
    assert "hub.toml: loopback is for this machine only" in log


# ---- peers ----


class Partner:
    """A client that acts as hub ``b``, a known peer of the box's hub ``a``."""

    def __init__(self, box: Box) -> None:
        public = Identity(PEER, b"", "").public
        found = configure(box, HubFile(id="a", listen=FREE, peers={"b": Peer(key=public)}))
        assert found.listen
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.load_verify_locations(str(box.state / "certificate.pem"))
        self.port = found.listen.port
        self.line = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=10, context=context)

    def signed(self, nonce: str, *, at: float = 0.0, target: str = "/v2/ping") -> SignedRequest:
        request = SignedRequest("POST", target, {"content-type": JSON, "idempotency-key": "k"}, b"{}")
        Signer("b", PEER).sign(request, "a", now=time.time() + at, nonce=nonce)
        return request

    def send(self, request: SignedRequest) -> Any:
        """Send ``request``, and return 200 or the reason for its refusal."""
        status, found = exchange(self.line, request.method, request.target, request.body, **request.headers)
        return found.get("reason", status)


@pytest.fixture
def partner(box: Box) -> Partner:
    """A hub that knows one peer."""
    return Partner(box)


def test_inv_ck_2_a_signed_request_is_accepted_only_once(partner: Partner) -> None:
    """Replayed, altered, late, early and unsigned requests are refused, each with the right reason."""
    good = partner.signed("1")
    assert partner.send(good) == 200
    assert partner.send(good) == "NOT_AUTHORISED"
    altered = partner.signed("2")
    altered.body = b"[]"
    assert partner.send(altered) == "NOT_AUTHORISED"
    keyed = partner.signed("3")
    keyed.headers["idempotency-key"] = "other"
    assert partner.send(keyed) == "NOT_AUTHORISED"
    assert partner.send(partner.signed("4", at=-12)) == "EXPIRED"
    assert partner.send(partner.signed("5", at=+3)) == "EXPIRED"
    assert partner.send(SignedRequest("POST", "/v2/ping", {"content-type": JSON}, b"{}")) == "NOT_AUTHORISED"
    assert partner.send(partner.signed("6")) == 200


def test_inv_ck_2_requests_signed_before_a_restart_are_refused(box: Box, partner: Partner) -> None:
    """A restarted hub has forgotten its nonces, so it could not detect a replay."""
    good = partner.signed("1")
    assert partner.send(good) == 200
    box.done("synapse-git", "hub", "stop")
    box.done("synapse-git", "hub", "start")
    partner.line.close()
    assert partner.send(good) == "EXPIRED"


def test_inv_mh_3_a_peer_cannot_use_routes_for_local_clients(partner: Partner) -> None:
    assert partner.send(partner.signed("1", target="/v2/worktrees")) == "NOT_AUTHORISED"
    assert partner.send(partner.signed("2", target="/v2/worktrees")) == "NOT_AUTHORISED"


def test_the_peer_listener_does_not_answer_plain_http(partner: Partner) -> None:
    plain = http.client.HTTPConnection("127.0.0.1", partner.port, timeout=10)
    with pytest.raises((http.client.HTTPException, OSError)):
        exchange(plain, "POST", "/v2/ping", {})


# ---- metrics ----


def test_metrics_report_claims_commands_and_refusals(box: Box) -> None:
    """Each metric also has a HELP line and a TYPE line."""
    root = box.init()
    box.done("synapse-git", "claim", "src", "-t", "one", cwd=root)
    assert box.synapse("claim", "src", "-t", "two", agent="ben", cwd=root).code == 1
    assert box.synapse("check", "src", agent="ben", cwd=root).code == 1
    text = hub_client.query(box.env, "/v2/metrics").body.decode()
    values = dict(line.rsplit(" ", 1) for line in text.splitlines() if not line.startswith("#"))
    assert values["synapse_claims"] == "1" and values["synapse_granting"] == "1"
    assert values['synapse_commands_total{command="TakeClaim"}'] == "1"
    assert values['synapse_refusals_total{reason="SCOPE_CONFLICT"}'] == "1"
    assert values['synapse_verdicts_total{verdict="refuse"}'] == "1"
    assert int(values["synapse_journal_seq"]) > 0 and int(values["synapse_journal_bytes"]) > 0
    assert values["synapse_batch_seconds_count"] != "0"
    for name in values:
        family = re.sub(r"(_bucket|_sum|_count)?(\{.*)?$", "", name)
        assert f"# TYPE {family} " in text and f"# HELP {family} " in text


def test_hub_toml_reads_back_as_written(tmp_path: Path) -> None:
    """If a file with comments is overwritten, a backup is kept beside it."""
    file = HubFile(
        "a", FREE, ListenAddress("::1", 7), {"b": Peer("k", "https://h:1", "c")},
        {"acme/api": hub_config.Namespace("a", ("git@x:y",), "worktree", ("b",))},
    )  # fmt: skip
    hub_config.write(str(tmp_path), file)
    assert hub_config.read(str(tmp_path)) == file
    hub_config.write(str(tmp_path), file)
    assert not (tmp_path / "hub.toml.before").exists()
    with (tmp_path / "hub.toml").open("a") as more:
        more.write("# ours\n")
    hub_config.write(str(tmp_path), file)
    assert (tmp_path / "hub.toml.before").read_text().endswith("# ours\n")
    (tmp_path / "hub.toml").write_bytes("\ufeff".encode() + (tmp_path / "hub.toml").read_bytes())
    assert hub_config.read(str(tmp_path)) == file  # as an editor of Windows saves it


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ('id = "a"\nlisten = "x"', "HOST:PORT"),
        ("colour = 1", "`colour`"),
        ('id = "a b"', "name of a hub"),
        ('id = "a"\n[peers.b]\nkey = 1', "str"),
        ('id = "a"\n[peers.b]\nkey = "k"\nport = 1', "port"),
        ('id = "a"\n[peers.b]\nkey = "k"\nurl = "http://x"', "https"),
        ('id = "a"\n[peers.a]\nkey = "k"', "this hub itself"),
        ('id = "a"\n[namespaces."x"]\nowner = "c"', "neither this hub nor"),
        ('id = "a"\n[namespaces."x"]\nowner = "a"\nexclusion = "none"', "exclusion"),
        ('id = "a"\n[namespaces."local:x"]\nowner = "a"', "local:x"),
        ('[namespaces."x"]\nowner = "a"', "needs an id"),
        ("id = ", "Invalid value"),
    ],
)
def test_each_mistake_in_hub_toml_is_reported_with_advice(tmp_path: Path, text: str, said: str) -> None:
    (tmp_path / "hub.toml").write_text(text)
    with pytest.raises(hub_config.HubFileBroken) as wrong:
        hub_config.read(str(tmp_path))
    assert said in str(wrong.value) and "Fix the file" in str(wrong.value)
