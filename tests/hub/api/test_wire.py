"""The hub's HTTP API as a raw client sees it: response formats, refusals, and misbehaving clients."""

import json
import re
import socket
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from synapse_git.base.constants import MAX_DECLARED_PATHS, MAX_HEADER_BYTES, WIRE_PROTOCOL_VERSION
from synapse_git.client.hub_client import Answer, HubConnection, connect
from tests.support.box import Box
from tests.support.stopwatch import Stopwatch

JSON = ("Content-Type", "application/json")
PATHS = ("Content-Type", "application/x-synapse-paths")


class Wire:
    """An HTTP client for the box's hub."""

    def __init__(self, box: Box) -> None:
        self.box = box
        end = time.monotonic() + 15
        with connect(box.env, deadline=end, start_deadline=end) as line:
            self.path: str = json.loads(line.ask("GET", "/v2/health").body)["socket"]

    def ask(
        self, method: str, target: str, body: Any = None, *headers: tuple[str, str], raw: bytes | None = None
    ) -> Answer:
        """``body`` is sent as JSON, ``raw`` as it is."""
        data = raw if raw is not None else json.dumps(body).encode() if body is not None else b""
        given = headers if any(name == "Content-Type" for name, _ in headers) else (JSON, *headers)
        with HubConnection(self.path, time.monotonic() + 10) as line:
            return line.ask(method, target, given, data)

    def post(self, route: str, body: Any = None, *headers: tuple[str, str], raw: bytes | None = None) -> dict[str, Any]:
        answer = self.ask("POST", f"/v2/{route}", body, *headers, raw=raw)
        found: dict[str, Any] = json.loads(answer.body)
        assert found.get("status") in (answer.status, "claimed", "released", None)
        return found

    def claim(self, task: str = "t1", agent: str = "ana", paths: Any = ("src",), **more: Any) -> dict[str, Any]:
        scope = {} if paths is None else {"paths": list(paths)}
        return self.post("claim", {"task_id": task, "agent": agent, "worktree": "wt:x"} | scope | more)


@pytest.fixture
def wire(box: Box) -> Iterator[Wire]:
    """A started hub."""
    yield Wire(box)


def test_a_claim_response_has_the_documented_fields(wire: Wire) -> None:
    """``seq`` and ``now`` are among the top-level fields, and a header has the protocol version."""
    answer = wire.ask("POST", "/v2/claim", {"task_id": "t", "agent": "ana", "paths": ["a"], "note": "why"})
    assert answer.status == 200 and answer.headers["synapse-protocol"] == str(WIRE_PROTOCOL_VERSION)
    claim = json.loads(answer.body)
    assert set(claim) == {
        "task_id", "namespace", "owner", "worktree", "paths", "status", "note", "epoch", "version",
        "granted_at", "lease_expires_at", "checkpoint", "hub_id", "seq", "now",
    }  # fmt: skip
    assert (claim["namespace"], claim["worktree"], claim["note"], claim["checkpoint"]) == ("", "", "why", None)


def test_a_refusal_is_a_problem_document(wire: Wire) -> None:
    """The document follows RFC 9457, and adds ``reason``, ``conflicts``, ``seq`` and ``now``."""
    wire.claim("t1", "ana", note="refactoring")
    answer = wire.ask("POST", "/v2/claim", {"task_id": "t2", "agent": "ben", "paths": ["src/a"], "worktree": "wt:x"})
    problem = json.loads(answer.body)
    assert answer.status == problem["status"] == 409
    assert answer.headers["content-type"] == "application/problem+json"
    assert problem["reason"] == "SCOPE_CONFLICT" and {"seq", "now", "title", "type", "detail", "fix"} <= set(problem)
    (conflict,) = problem["conflicts"]
    assert conflict.pop("lease_expires_at") > problem["now"]
    assert conflict == {
        "task_id": "t1", "namespace": "", "owner": "ana", "paths": ["src"], "worktree": "wt:x", "note": "refactoring",
        "epoch": 1, "changed": ["src/a"], "changed_total": 1,
    }  # fmt: skip


@pytest.mark.parametrize("text", ["NaN", "Infinity", "-Infinity", "1e999", '"90"', "true", "null", "[1]"])
def test_inv_ll_3_a_ttl_that_is_not_a_finite_number_means_the_default(wire: Wire, text: str) -> None:
    """This includes values that are not valid JSON, such as NaN."""
    claim = wire.post("claim", raw=f'{{"task_id":"t","agent":"a","paths":[],"ttl_s":{text}}}'.encode())
    assert claim["lease_expires_at"] - claim["granted_at"] == pytest.approx(3600)


@pytest.mark.parametrize(
    ("raw", "status", "reason"),
    [
        (b"", 400, "INVALID_REQUEST"),
        (b"{", 400, "INVALID_REQUEST"),
        (b"[]", 400, "INVALID_REQUEST"),
        (b'{"task_id":"t"}', 400, "INVALID_REQUEST"),
        (b'{"task_id":"t","agent":"a","paths":[],"what":1}', 400, "INVALID_REQUEST"),
        (b'{"task_id":1,"agent":"a","paths":[]}', 400, "INVALID_REQUEST"),
        (b'{"task_id":"t","agent":"","paths":[]}', 400, "INVALID_REQUEST"),
        (b'{"task_id":"t","agent":"a\\u0007","paths":[]}', 400, "INVALID_REQUEST"),
        (b'{"task_id":"t","agent":"a\\ud800","paths":[]}', 400, "INVALID_REQUEST"),
        (b'{"task_id":"","agent":"a","paths":[]}', 400, "INVALID_TASK"),
        (b'{"task_id":"  ","agent":"a","paths":[]}', 400, "INVALID_TASK"),
        (b'{"task_id":"t","agent":"a","paths":["../x"]}', 400, "INVALID_SCOPE"),
        (b'{"task_id":"t","agent":"a","paths":["/x"]}', 400, "INVALID_SCOPE"),
        (b'{"task_id":"t","agent":"a","paths":["x\\u0000"]}', 400, "INVALID_SCOPE"),
        (b'{"task_id":"t","agent":"a","paths":[{"b64":"!!"}]}', 400, "INVALID_SCOPE"),
        (b'{"task_id":"t","agent":"a","paths":[{"b65":"aa"}]}', 400, "INVALID_SCOPE"),
        (b'{"task_id":"t","agent":"a"}', 400, "INVALID_SCOPE"),
        (b'{"task_id":"t","agent":"a","paths":["' + b"x" * 4097 + b'"]}', 400, "INVALID_SCOPE"),
        (b"[" * 100_000, 400, "INVALID_REQUEST"),
        (b'{"task_id":"' + b"x" * 1_100_000 + b'"}', 413, "TOO_LARGE"),
        (b"\xff\xfe", 400, "INVALID_REQUEST"),
    ],
)
def test_malformed_claims_are_refused_with_a_reason(wire: Wire, raw: bytes, status: int, reason: str) -> None:
    """No malformed request reaches a decision or causes a 500."""
    answer = wire.ask("POST", "/v2/claim", raw=raw)
    assert (answer.status, json.loads(answer.body)["reason"]) == (status, reason)


def test_over_512_declared_paths_are_refused_with_advice(wire: Wire) -> None:
    """The refusal names the limit, and suggests claiming a directory."""
    refused = wire.claim(paths=[f"f{number}" for number in range(MAX_DECLARED_PATHS + 1)])
    assert refused["reason"] == "INVALID_SCOPE" and str(MAX_DECLARED_PATHS) in refused["detail"]
    assert "director" in refused["detail"]
    assert wire.claim(paths=[f"f{number}" for number in range(MAX_DECLARED_PATHS)])["status"] == "claimed"


def test_a_path_that_is_not_utf_8_travels_as_base64(wire: Wire) -> None:
    """This holds for requests and responses. The guard's streamed form takes the raw bytes."""
    claim = wire.claim(paths=[{"b64": "Y2Fm6Q=="}])
    assert claim["paths"] == [{"b64": "Y2Fm6Q=="}]
    verdict = guard(wire, b"caf\xe9\0", "ben")
    assert verdict["verdict"] == "refuse" and verdict["conflicts"][0]["changed"] == [{"b64": "Y2Fm6Q=="}]


def guard(wire: Wire, raw: bytes, agent: str, worktree: str = "wt:x", *headers: tuple[str, str]) -> dict[str, Any]:
    """Ask the guard about a commit of the NUL-terminated paths in ``raw``, and return its verdict."""
    who = (("Synapse-Agent", agent), ("Synapse-Worktree", worktree), ("Synapse-Action", "commit"))
    answer = wire.ask("POST", "/v2/guard", None, PATHS, *who, *headers, raw=raw)
    found: dict[str, Any] = json.loads(answer.body)
    assert answer.headers.get("synapse-verdict") == found.get("verdict")
    return found


def test_the_guard_names_holder_paths_and_count(wire: Wire) -> None:
    """A SCOPE_CONFLICT lists up to ten paths, and gives their total number."""
    wire.claim("t1", "ana", ["src"])
    verdict = guard(wire, b"".join(b"src/%d\0" % number for number in range(300)) + b"docs/x\0", "ben")
    (conflict,) = verdict["conflicts"]
    assert (verdict["verdict"], verdict["reason"]) == ("refuse", "SCOPE_CONFLICT")
    assert len(conflict["changed"]) == 10 and conflict["changed_total"] == 300
    assert guard(wire, b"src/1\0", "ana")["verdict"] == "allow"


def test_a_fresh_lease_is_not_extended(wire: Wire) -> None:
    """Neither an allowed change nor a heartbeat writes an event or moves the expiry of a fresh lease."""
    first = wire.claim("t1", "ana", ["src"])
    seq = wire.post("heartbeat", {"agent": "nobody"})["seq"]
    assert guard(wire, b"src/1\0", "ana")["seq"] == seq
    assert wire.post("heartbeat", {"agent": "ana"})["claims"][0]["lease_expires_at"] == first["lease_expires_at"]


def test_a_query_to_the_guard_writes_no_event(wire: Wire) -> None:
    """A query gets the same verdict as a real change, but nothing is recorded."""
    seq = wire.claim("t1", "ana", ["src"])["seq"]
    asked = guard(wire, b"src/1\0", "ben", "wt:x", ("Synapse-Query", "1"))
    assert asked["verdict"] == "refuse" and wire.post("heartbeat", {"agent": "nobody"})["seq"] == seq


def test_policy_unclaimed_warns_or_refuses(wire: Wire) -> None:
    """The ``unclaimed`` policy applies to paths that none of the agent's claims covers."""
    assert guard(wire, b"free\0", "ana", "wt:x", ("Synapse-Unclaimed", "refuse"))["reason"] == "UNCLAIMED"
    assert guard(wire, b"free\0", "ana", "wt:x", ("Synapse-Unclaimed", "warn"))["verdict"] == "warn"
    body = {"agent": "ana", "worktree": "wt:x", "paths": ["free"], "action": "edit", "policy": {"unclaimed": "refuse"}}
    assert wire.post("guard", body)["reason"] == "UNCLAIMED"


def test_a_shared_tree_claim_applies_to_every_worktree_of_its_namespace(wire: Wire) -> None:
    """The claim does not affect another namespace."""
    wire.claim("t1", "ana", ["Src"], worktree="", namespace="acme")
    assert guard(wire, b"src/a\0", "ben", "wt:1", ("Synapse-Namespace", "acme"))["verdict"] == "refuse"
    assert guard(wire, b"src/a\0", "ben", "wt:1", ("Synapse-Namespace", "other"))["verdict"] == "allow"


def test_thirty_thousand_paths_are_judged_in_one_request(wire: Wire) -> None:
    """The number of streamed paths is not limited."""
    wire.claim("t1", "ana", ["gen/zzz"])
    body = b"".join(b"gen/%s%06d\0" % (b"n" * 90, number) for number in range(30_000)) + b"gen/zzz\0"
    assert guard(wire, body, "ben")["conflicts"][0]["changed"] == ["gen/zzz"]


def test_inv_cr_1_an_idempotency_key_makes_a_retry_harmless(wire: Wire) -> None:
    """The retry gets the first answer, marked as replayed, with the current ``seq``."""
    body = {"task_id": "t", "agent": "ana", "paths": ["a"]}
    first = wire.post("claim", body, ("Idempotency-Key", "one"))
    wire.claim("other", "ben", ["b"])
    again = wire.post("claim", body, ("Idempotency-Key", "one"))
    assert again["replayed"] and again["epoch"] == first["epoch"] and again["seq"] > first["seq"]
    other = wire.post("claim", {**body, "paths": ["z"]}, ("Idempotency-Key", "one"))
    assert other["reason"] == "IDEMPOTENCY_CONFLICT"


def test_listings_page_and_filter(wire: Wire) -> None:
    """Following ``next`` returns each claim exactly once."""
    for number in range(7):
        wire.claim(f"t{number}", f"agent{number % 2}", [f"d{number}"], worktree=f"wt:{number % 3}")
    seen: list[str] = []
    after: str | None = ""
    while after is not None:
        page = json.loads(wire.ask("GET", f"/v2/claims?limit=2&after={after}").body)
        seen += [claim["task_id"] for claim in page["claims"]]
        after = page["next"]
        assert after is None or re.fullmatch(r"[A-Za-z0-9_=-]+", after)
    assert seen == [f"t{number}" for number in range(7)]
    listed = json.loads(wire.ask("GET", "/v2/claims?agent=agent1&worktree=wt:0").body)["claims"]
    assert [claim["task_id"] for claim in listed] == ["t3"]
    assert wire.ask("GET", "/v2/claims?colour=blue").status == 400


def test_worktrees_are_registered_and_listed(wire: Wire) -> None:
    """The listing names the agents in each worktree."""
    wire.claim("t", "ana", ["a"], worktree="wt:x")
    wire.post("worktrees", {"worktree": "wt:x", "root": "/r", "branch": "main", "layers": ["hooks"]})
    (listed,) = json.loads(wire.ask("GET", "/v2/worktrees").body)["worktrees"]
    assert (listed["root"], listed["agents"], listed["layers"]) == ("/r", ["ana"], ["hooks"])


def test_events_stream_the_journal(wire: Wire) -> None:
    """Each server-sent event has the id ``incarnation:seq``. With ``follow=false``, the stream ends."""
    for number in range(3):
        wire.claim(f"t{number}", paths=[f"d{number}"])
    with HubConnection(wire.path, time.monotonic() + 5) as line:
        text = b"".join(line.stream("/v2/events?after=1:1&follow=false")).decode()
    assert re.findall(r"^id: (.+)$", text, re.MULTILINE) == ["1:2", "1:3"]
    assert json.loads(text.split("data: ")[1].split("\n")[0])["claim"]["task_id"] == "t1"


def test_a_subscriber_receives_new_events_as_they_happen(wire: Wire) -> None:
    with HubConnection(wire.path, time.monotonic() + 5) as line:
        stream = line.stream("/v2/events?after=0")
        wire.claim("t1")
        assert b"claim_granted" in next(stream)
        wire.claim("t2", paths=["docs"])
        assert b'"t2"' in next(stream)


def test_unknown_routes_and_methods_are_problem_documents(wire: Wire) -> None:
    """404 and 405 are JSON too."""
    assert wire.ask("GET", "/v2/nope").status == 404
    answer = wire.ask("GET", "/v2/claim")
    assert answer.status == 405 and json.loads(answer.body)["reason"] == "INVALID_REQUEST"


def test_an_override_needs_a_reason_and_lists_the_overridden_holders(wire: Wire) -> None:
    wire.claim("t1", "ana", ["src"])
    body = {"agent": "ben", "worktree": "wt:x", "paths": ["src/a"], "reason_text": "outage"}
    assert wire.post("overrides", body)["conflicts"][0]["owner"] == "ana"
    assert wire.post("overrides", body | {"reason_text": " "})["reason"] == "INVALID_REQUEST"


def raw(wire: Wire) -> socket.socket:
    """Open a plain socket to the hub."""
    line = socket.socket(socket.AF_UNIX)
    line.settimeout(8)
    line.connect(wire.path)
    return line


def test_stalled_clients_are_disconnected_while_others_are_served(wire: Wire) -> None:
    """A client has two seconds for its headers, for its body, and for each further part of a path stream."""
    silent, dripping, stuck, stream = raw(wire), raw(wire), raw(wire), raw(wire)
    dripping.sendall(b"POST /v2/claim HTTP/1.1\r\n")
    stuck.sendall(b"POST /v2/claim HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n{")
    paths = b"Content-Type: application/x-synapse-paths\r\nSynapse-Agent: ana\r\nSynapse-Worktree: wt:1\r\n"
    stream.sendall(b"POST /v2/guard HTTP/1.1\r\nHost: h\r\n" + paths + b"Content-Length: 99999\r\n\r\na\0")
    stopwatch = Stopwatch(wire.box.hub_pid())
    wire.claim("t1")
    for line in (silent, dripping, stuck, stream):
        assert drained(line) == b""
    assert stopwatch.elapsed_s() < 6


def test_a_slow_path_stream_is_accepted_while_it_makes_progress(wire: Wire) -> None:
    """The stream takes more than two seconds in total, but sends enough data in each second."""
    line, part = raw(wire), b"a\0" * 5000
    paths = b"Content-Type: application/x-synapse-paths\r\nSynapse-Agent: ana\r\nSynapse-Worktree: wt:1\r\n"
    line.sendall(b"POST /v2/guard HTTP/1.1\r\nHost: h\r\n" + paths + b"Content-Length: 80000\r\n\r\n")
    for _ in range(8):
        time.sleep(0.3)
        line.sendall(part)
    assert drained(line).startswith(b"HTTP/1.1 200")


def drained(line: socket.socket) -> bytes:
    """Return the next bytes from the hub, or b"" if it has hung up, and close the socket."""
    try:
        return line.recv(1000)
    except ConnectionError:
        return b""
    finally:
        line.close()


def test_a_response_is_one_write_and_bodyless_headers_are_not_delayed(wire: Wire) -> None:
    """A single write wakes the client only once.

    The headers of a HEAD response, or of a stream that has no events yet, must not wait for a body.
    """
    seq = wire.claim("t1")["seq"]
    with raw(wire) as line:
        line.sendall(b"POST /v2/ping HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n")
        head, _, body = line.recv(65536).partition(b"\r\n\r\n")
        assert head.startswith(b"HTTP/1.1 200") and json.loads(body)["seq"] == seq
        line.sendall(b"HEAD /v2/health HTTP/1.1\r\nHost: h\r\n\r\n")
        assert line.recv(65536).startswith(b"HTTP/1.1 200")
        line.sendall(b"GET /v2/events?after=%d&follow=1 HTTP/1.1\r\nHost: h\r\n\r\n" % seq)
        assert line.recv(65536).startswith(b"HTTP/1.1 200")


def test_huge_headers_close_the_connection(wire: Wire) -> None:
    """The hub must not buffer them without limit."""
    line = raw(wire)
    with pytest.raises(ConnectionError):
        line.sendall(b"GET /v2/health HTTP/1.1\r\nX: " + b"x" * (MAX_HEADER_BYTES * 100))
        if not line.recv(10):
            raise ConnectionError
    line.close()


def test_four_hundred_idle_connections_do_not_block_a_claim(wire: Wire) -> None:
    lines = [raw(wire) for _ in range(400)]
    assert wire.claim("t1")["status"] == "claimed"
    for line in lines:
        line.close()


def test_spooled_overrides_are_recorded_at_start_and_bad_ones_kept(box: Box) -> None:
    """A hook spools an override to a file if the hub is unreachable. The next hub records it once."""
    spool = box.state / "overrides"
    spool.mkdir(parents=True)
    box.state.chmod(0o700)
    fields = {"agent": "ben", "worktree": "wt:x", "paths": ["a"], "reason_text": "hub away", "spooled_at": 5.0}
    (spool / "1.json").write_text(json.dumps(fields))
    (spool / "2.json").write_text("{")
    wire = Wire(box)
    with HubConnection(wire.path, time.monotonic() + 5) as line:
        text = b"".join(line.stream("/v2/events?follow=false")).decode()
    assert text.count("guard_override") >= 1 and '"spooled_at":5.0' in text
    assert sorted(path.name for path in spool.iterdir()) == ["2.json.rejected"]


def test_the_log_is_quiet_about_ordinary_traffic(wire: Wire) -> None:
    """The hub does not log a line for each request."""
    wire.claim("t1")
    log: Path = wire.box.state / "hub.log"
    assert len(log.read_text().splitlines()) <= 3
