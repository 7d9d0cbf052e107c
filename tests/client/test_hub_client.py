"""Tests for the client when a hub answers badly, late or not at all. They use real sockets and scripted answers."""

import json
import os
import socket
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from synapse_git.base.errors import HubUnreachable, Refused
from synapse_git.client import hub_client

Answer = bytes | None


def _http(status: int, body: object, kind: str = "application/json") -> bytes:
    raw = body if isinstance(body, bytes) else json.dumps(body).encode()
    head = f"HTTP/1.1 {status} X\r\nContent-Type: {kind}\r\nContent-Length: {len(raw)}\r\n\r\n"
    return head.encode() + raw


class ScriptedHub:
    """A fake hub that answers each connection with the script's next entry. None closes it without an answer."""

    def __init__(self, path: str, script: list[Answer]) -> None:
        self.requests: list[bytes] = []
        self._script = script
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(path)
        os.chmod(path, 0o600)
        self._listener.listen()
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    def _serve(self) -> None:
        for answer in self._script:
            line, _ = self._listener.accept()
            with line:
                self.requests.append(self._request(line))
                if answer is not None:
                    line.sendall(answer)

    def _request(self, line: socket.socket) -> bytes:
        data = b""
        while b"\r\n\r\n" not in data:
            data += line.recv(65536)
        head, _, body = data.partition(b"\r\n\r\n")
        length = int(next(part for part in head.split(b"\r\n") if part.startswith(b"Content-Length")).split()[1])
        while len(body) < length:
            body += line.recv(65536)
        return head + b"\r\n\r\n" + body

    def close(self) -> None:
        self._thread.join(5)
        self._listener.close()

    def header(self, number: int, name: str) -> str:
        lines = self.requests[number].partition(b"\r\n\r\n")[0].decode().split("\r\n")
        return next((line.partition(": ")[2] for line in lines if line.startswith(name + ":")), "")


Start = Callable[..., tuple[dict[str, str], ScriptedHub]]


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """A function that starts a scripted hub, and returns the client's environment and the hub."""
    hubs: list[ScriptedHub] = []
    with tempfile.TemporaryDirectory(dir="/tmp") as short:

        def starts(*script: Answer) -> tuple[dict[str, str], ScriptedHub]:
            path = f"{short}/hub.sock"
            hub = ScriptedHub(path, list(script))
            hubs.append(hub)
            return {"HOME": str(tmp_path), "SYNAPSE_HUB": path}, hub

        yield starts
        for hub in hubs:
            hub.close()


def test_a_successful_answer_is_returned_parsed_and_raw(start: Start) -> None:
    """The raw bytes are needed for --json."""
    env, hub = start(_http(200, {"task_id": "t", "epoch": 4}))
    reply = hub_client.command(env, "/v2/claim", {"task_id": "t", "ttl_s": 30.0, "paths": ["ü"]})
    assert reply.document == {"task_id": "t", "epoch": 4}
    assert json.loads(reply.body) == reply.document
    assert hub.requests[0].startswith(b"POST /v2/claim HTTP/1.1\r\n")
    assert json.loads(hub.requests[0].partition(b"\r\n\r\n")[2]) == {"task_id": "t", "ttl_s": 30.0, "paths": ["ü"]}


def test_a_lost_answer_is_retried_with_the_same_idempotency_key(start: Start) -> None:
    """The connection breaks after the request has been sent (INV-CR-1)."""
    env, hub = start(None, _http(200, {"replayed": True}))
    assert hub_client.command(env, "/v2/claim", {}).document == {"replayed": True}
    keys = {hub.header(number, "Idempotency-Key") for number in (0, 1)}
    assert len(keys) == 1
    assert all(len(key) == 32 for key in keys)


def test_a_broken_connection_is_retried_even_after_the_deadline(start, monkeypatch):
    """On a slow machine the deadline can pass while a hub starts. If that hub then exits, the next one is asked."""
    env, hub = start(None, _http(200, {"claims": []}))
    monkeypatch.setattr(
        hub_client, "time", SimpleNamespace(monotonic=lambda: time.monotonic() + 60 * len(hub.requests))
    )
    assert hub_client.query(env, "/v2/claims").document == {"claims": []}


def test_each_command_has_its_own_idempotency_key(start: Start) -> None:
    env, hub = start(_http(200, {}), _http(200, {}))
    hub_client.command(env, "/v2/claim", {})
    hub_client.command(env, "/v2/claim", {})
    assert hub.header(0, "Idempotency-Key") != hub.header(1, "Idempotency-Key")


def test_an_unanswered_command_warns_that_it_may_have_been_applied(start: Start) -> None:
    env, _ = start(None, None, None, None)
    with pytest.raises(HubUnreachable, match="may have been done anyway"):
        hub_client.command(env, "/v2/claim", {})


def test_an_unanswered_query_does_not_warn_that_it_was_applied(start: Start) -> None:
    """A query changes nothing."""
    env, _ = start(None, None, None, None)
    with pytest.raises(HubUnreachable, match=r"^(?!.*may have been done)"):
        hub_client.query(env, "/v2/claims")


def test_a_problem_document_is_a_refusal(start: Start) -> None:
    """The exception has the reason code, which also determines the exit status."""
    env, _ = start(_http(409, {"reason": "SCOPE_CONFLICT", "detail": "held"}, "application/problem+json"))
    with pytest.raises(Refused, match="held") as refused:
        hub_client.command(env, "/v2/claim", {})
    assert (refused.value.reason, refused.value.exit_status) == ("SCOPE_CONFLICT", 1)


def test_an_unavailable_journal_gives_exit_status_3(start: Start) -> None:
    """JOURNAL_UNAVAILABLE is a refusal, but has the exit status of an unreachable hub."""
    env, _ = start(_http(503, {"reason": "JOURNAL_UNAVAILABLE", "detail": "disk"}, "application/problem+json"))
    with pytest.raises(Refused) as refused:
        hub_client.command(env, "/v2/claim", {})
    assert refused.value.exit_status == 3


@pytest.mark.parametrize("body", [b"Internal Server Error", b"[1]", b'{"detail": "odd"}', b'{"reason": "NEVER_HEARD"}'])
def test_an_unexpected_answer_is_reported_with_status_and_log_file(start: Start, body: bytes) -> None:
    """An answer that is neither a success nor a known refusal means that the hub has failed."""
    env, _ = start(_http(500, body))
    with pytest.raises(HubUnreachable, match=r"answered 500.*hub\.log"):
        hub_client.command(env, "/v2/claim", {})


def test_a_missing_configured_hub_is_reported_with_the_variables_name(tmp_path: Path) -> None:
    """A hub that SYNAPSE_HUB names is never started automatically."""
    with pytest.raises(HubUnreachable, match="SYNAPSE_HUB"):
        hub_client.query({"HOME": str(tmp_path), "SYNAPSE_HUB": str(tmp_path / "none")}, "/v2/claims")


def test_filters_are_percent_encoded_and_empty_ones_left_out(start: Start) -> None:
    env, hub = start(_http(200, {"claims": [], "next": None}))
    hub_client.claims(env, agent="a&b ü", task_id="")
    assert hub.requests[0].startswith(b"GET /v2/claims?agent=a%26b%20%C3%BC HTTP/1.1\r\n")


def test_all_pages_are_fetched(start: Start) -> None:
    env, hub = start(
        _http(200, {"claims": [{"n": 1}, {"n": 2}], "next": "abc="}), _http(200, {"claims": [{"n": 3}], "next": None})
    )
    assert hub_client.claims(env, agent="a") == [{"n": 1}, {"n": 2}, {"n": 3}]
    assert b"after=abc%3D&agent=a" in hub.requests[1]


def test_judge_sends_the_paths_as_nul_terminated_bytes(start: Start) -> None:
    """That allows any file name and any number of paths. The other arguments are percent-encoded headers."""
    env, hub = start(_http(200, {"verdict": "allow"}))
    hub_client.judge(env, "änn", "acme/api", "wt:1", ["a", "b/\udcff"])
    assert hub.requests[0].endswith(b"\r\n\r\na\0b/\xff\0")
    assert hub.header(0, "Synapse-Agent") == "%C3%A4nn"
    assert hub.header(0, "Synapse-Namespace") == "acme%2Fapi"
    assert hub.header(0, "Synapse-Worktree") == "wt%3A1"
    assert hub.header(0, "Content-Type") == "application/x-synapse-paths"


def _chunks(*parts: bytes) -> bytes:
    head = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
    return head + b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (*parts, b""))


def test_events_are_reassembled_from_arbitrary_chunks(start: Start) -> None:
    """Comment lines are skipped."""
    env, hub = start(
        _chunks(
            b": hello\n\nid: 1:5\nevent: claim_gra", b'nted\ndata: {"at": 1}\n', b"\nid: 1:6\nevent: x\ndata: {}\n\n"
        )
    )
    found = [tuple(told.values()) for told in hub_client.stream(env, "/v2/events", after="4", follow="false")]
    assert found == [("1:5", "claim_granted", '{"at": 1}'), ("1:6", "x", "{}")]
    assert hub.requests[0].startswith(b"GET /v2/events?after=4&follow=false HTTP/1.1\r\n")


def test_a_stream_that_breaks_off_is_an_error(start: Start) -> None:
    """A truncated stream is not mistaken for a complete one."""
    env, _ = start(_chunks(b"id: 1:5\nevent: x\ndata: {}\n\n")[:-5])
    with pytest.raises(HubUnreachable, match="broke off"):
        list(hub_client.stream(env, "/v2/events"))
