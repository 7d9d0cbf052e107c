"""A team whose network, processes and keys fail.

Each request must still take effect only once, and no agent may work on a path that another agent holds.
"""

import json
import os
import shutil
import signal
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import httpx
import pytest

from synapse_hub import hub_config
from synapse_hub.peers.identity import load_identity
from synapse_hub.peers.peer_client import client_context
from synapse_hub.peers.signatures import SignedRequest, Signer
from tests.faults.scale import long_only
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, heard, join, origin, start_team
from tests.hub.team.proxy import Proxy
from tests.support.box import Box
from tests.support.waiting import settle, until


@pytest.fixture
def between(box: Box, tmp_path: Path) -> Iterator[tuple[Host, Host, Proxy]]:
    """The owner a, the member b, and the proxy through which b reaches a."""
    upstream = origin(box)
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b:
        a.clone(upstream)
        b.clone(upstream)
        url, token = start_team(a)
        with Proxy(int(url.rpartition(":")[2])) as proxy:
            joined = join(b, f"https://127.0.0.1:{proxy.port}", token)
            assert joined.code == 0, joined.text
            # The first exchange after a start may be put off by a second.
            assert b.synapse("claim", "docs", "-t", "warm", agent="ben").code == 0
            # The member reports on a new claim in the background. The proxy must not take that for a test's request.
            settle(b, a, b)
            yield a, b, proxy


def granted(host: Host, task: str) -> list[int]:
    """Return the epochs of the claims that ``host`` lists for ``task``."""
    return [claim["epoch"] for claim in host.synapse("status", "--json").json()["claims"] if claim["task_id"] == task]


def test_inv_cr_1_a_claim_whose_answer_is_lost_is_granted_once(
    between: tuple[Host, Host, Proxy],
) -> None:
    """The member retries with the same idempotency key, and the owner replays its answer."""
    a, b, proxy = between
    before = granted(a, "warm")
    proxy.swallow = 1
    claim = b.synapse("claim", "src/a.py", "-t", "login", "--json", agent="ben")
    assert claim.code == 0, claim.text
    assert proxy.swallow == 0 and claim.json()["replayed"] is True
    assert granted(a, "login") == [before[0] + 1]
    until(lambda: granted(b, "login") == granted(a, "login"), PROMPTLY_S)


def test_inv_mh_2_a_replayed_grant_does_not_allow_a_commit(between: tuple[Host, Host, Proxy]) -> None:
    """The claim was released in between, but the owner still replays its answer for the same idempotency key."""
    a, b, _ = between
    body = {"task_id": "login", "agent": "ben", "namespace": NAMESPACE, "paths": ["src/a.py"]}
    for replayed in (None, True):
        assert b.ask("/v2/claim", body, key="once").get("replayed") is replayed
        if not replayed:
            assert b.synapse("release", "-t", "login", agent="ben").code == 0
            assert a.synapse("claim", "src/a.py", "-t", "mine", agent="ana").code == 0
    refused = b.commit("src/a.py", "ben")
    assert refused.code == 1 and "SCOPE_CONFLICT" in refused.text


def test_a_claim_that_was_never_answered_can_still_be_released(between: tuple[Host, Host, Proxy]) -> None:
    """The agent is warned that the claim may have been granted. Its release works although the member got no answer."""
    a, b, proxy = between
    proxy.swallow = 10
    lost = b.synapse("claim", "src/a.py", "-t", "login", "--json", agent="ben")
    assert (
        lost.code == 3
        and lost.json()["reason"] == "OWNER_UNREACHABLE"
        and "may have been done" in lost.json()["detail"]
    )
    assert granted(a, "login")
    proxy.swallow = 0
    assert b.synapse("release", "-t", "login", agent="ben").code == 0
    assert not granted(a, "login")
    again = b.synapse("release", "-t", "login", "--json", agent="ben")
    assert again.code == 1 and again.json()["reason"] == "NOT_HELD"
    assert b.synapse("claim", "src/a.py", "-t", "login", agent="ben").code == 0
    assert a.synapse("claim", "src/a.py", agent="ana").code == 1


def test_a_partitioned_member_grants_nothing_and_recovers_afterwards(between: tuple[Host, Host, Proxy]) -> None:
    """During the partition it still allows a commit that a cached lease covers."""
    a, b, proxy = between
    b.done("git", "config", "synapse.guard.ownerDown", "refuse")
    proxy.closed = True
    proxy.cut()
    assert b.synapse("claim", "src", "--json", agent="ben").json()["reason"] == "OWNER_UNREACHABLE"
    assert b.commit("docs/guide.md", "ben").code == 0
    assert b.commit("src/a.py", "ben").code == 1
    b.done("git", "reset", "-q", "--hard")
    assert a.synapse("claim", "src", "-t", "mine", agent="ana").code == 0
    proxy.closed = False
    assert b.synapse("claim", "src", "--json", agent="ben").json()["reason"] == "SCOPE_CONFLICT"


@pytest.mark.parametrize("killed", ["owner", "edge"])
def test_claims_survive_when_the_owner_or_the_member_is_killed(between: tuple[Host, Host, Proxy], killed: str) -> None:
    a, b, _ = between
    assert b.synapse("claim", "src/a.py", "-t", "login", agent="ben").code == 0
    victim = a if killed == "owner" else b
    os.kill(victim.hub_pid(), signal.SIGKILL)
    victim.done("synapse-git", "hub", "start")
    assert granted(a, "login") == granted(b, "login")
    assert b.commit("src/a.py", "ben").code == 0
    assert a.synapse("claim", "src/a.py", agent="ana").code == 1
    until(lambda: b.synapse("release", "-t", "login", agent="ben").code == 0, PROMPTLY_S)
    assert a.synapse("claim", "src/a.py", agent="ana").code == 0


def signed_claim(host: Host, task: str) -> SignedRequest:
    """Return a claim request, signed as the host's hub would sign it."""
    body = {"task_id": task, "agent": "ben", "namespace": NAMESPACE, "paths": ["src"]}
    headers = {"content-type": "application/json", "synapse-principal": "uid:1"}
    request = SignedRequest("POST", "/v2/claim", headers, json.dumps(body).encode())
    Signer(host.name, load_identity(str(host.state)).key).sign(request, "a", now=time.time(), nonce=task)
    return request


def refusal_reason(host: Host, request: SignedRequest) -> str:
    """Send ``request`` to the host's owner. Return the reason for its refusal, or '' if it is accepted."""

    file = hub_config.read(str(host.state))
    assert file is not None
    url, trusted = file.peers["a"].url + request.target, client_context(file.peers["a"].certificate)
    with httpx.Client(verify=trusted, trust_env=False) as client:
        answer = client.request(request.method, url, headers=request.headers, content=request.body)
    return str(answer.json().get("reason", ""))


@long_only
def test_inv_ck_2_replayed_and_altered_requests_are_refused(between: tuple[Host, Host, Proxy]) -> None:
    """A real owner gets them over TLS. A replay is also refused after a restart has erased the memory of requests."""
    a, b, _ = between
    request = signed_claim(b, "login")
    assert refusal_reason(b, request) == ""
    before = granted(a, "login")
    assert refusal_reason(b, request) == "NOT_AUTHORISED"
    altered = signed_claim(b, "other")
    altered.body = altered.body.replace(b"src", b"doc")
    assert refusal_reason(b, altered) == "NOT_AUTHORISED"
    os.kill(a.hub_pid(), signal.SIGKILL)
    a.done("synapse-git", "hub", "start")
    assert refusal_reason(b, request) == "EXPIRED"
    assert granted(a, "login") == before and not granted(a, "other")


@long_only
def test_inv_mh_1_an_owner_restored_from_a_copy_grants_nothing_until_imported(
    between: tuple[Host, Host, Proxy],
) -> None:
    """The copy lacks a member's later claim. The owner refuses claims until the user runs `hub import`."""
    a, b, _ = between
    a.stop_hub()
    shutil.copytree(a.state, a.home / "copy", ignore=shutil.ignore_patterns("pipes"))
    a.done("synapse-git", "hub", "start")
    until(lambda: b.synapse("claim", "src/a.py", "-t", "login", agent="ben").code == 0, PROMPTLY_S)
    a.stop_hub()
    shutil.rmtree(a.state)
    shutil.copytree(a.home / "copy", a.state)
    refused = a.synapse("claim", "src", agent="ana")
    assert refused.code == 3 and "b heard of its event" in refused.text and "hub import" in refused.text, refused.text
    assert b.synapse("claim", "docs", agent="ben").code == 3
    for host in (a, b):
        unchecked = host.commit("free", "cy")
        assert unchecked.code == 0 and "put back to an older state" in unchecked.err, unchecked.text
    a.done("git", "config", "synapse.guard.ownerDown", "refuse")
    assert a.commit("src/a.py", "ana").code == 1
    assert "put back to an older state" in a.synapse("team", "status").out
    a.stop_hub()
    a.done("synapse-git", "hub", "import")
    assert a.synapse("claim", "src", agent="ana").code == 0
    until(
        lambda: "task login (src/a.py) is no longer yours, according to a" in b.synapse("inbox", agent="ben").out, 30.0
    )


def test_an_owner_with_a_new_certificate_is_not_trusted_until_rejoined(between: tuple[Host, Host, Proxy]) -> None:
    a, b, _ = between
    a.stop_hub()
    for name in ("identity.pem", "certificate.pem"):
        (a.state / name).unlink()
    a.done("synapse-git", "hub", "start")
    refused = b.synapse("claim", "src", "--json", agent="ben").json()
    assert refused["reason"] == "OWNER_UNREACHABLE" and "has another certificate" in refused["detail"]
    assert "team join URL" in refused["detail"] and "ssl" not in refused["detail"].lower()
    assert join(b, *start_team(a)).code == 0 and b.synapse("claim", "src", agent="ben").code == 0


def test_a_member_with_a_new_key_is_refused_until_it_rejoins(between: tuple[Host, Host, Proxy]) -> None:
    """It can join under its old name only after the owner has removed the old member."""
    a, b, _ = between
    b.stop_hub()
    for name in ("identity.pem", "certificate.pem"):
        (b.state / name).unlink()
    b.done("synapse-git", "hub", "start")
    stranger = b.synapse("claim", "src", "--json", agent="ben").json()
    assert stranger["reason"] == "NOT_AUTHORISED" and "joined with another key" in stranger["detail"]
    refused = join(b, *start_team(a))
    assert refused.code == 1 and "another hub of the team is called b" in refused.text
    assert f"synapse-git team remove {NAMESPACE} b" in refused.text
    assert a.synapse("team", "remove", NAMESPACE, "b").code == 0
    assert join(b, *start_team(a)).code == 0 and b.synapse("claim", "src", agent="ben").code == 0


def test_inv_cr_4_two_owners_of_one_namespace_grant_nothing_until_one_gives_way(
    between: tuple[Host, Host, Proxy],
) -> None:
    """Both hubs refuse claims, also after a restart, until one of them reports that it no longer owns the namespace."""
    a, b, _ = between
    file = b.state / "hub.toml"
    before = file.read_text()
    file.write_text(before.replace('owner = "a"', 'owner = "b"\nmembers = ["a"]'))
    heard(b)
    for host in (a, b):
        until(partial(is_refused, host, "CONTESTED"), PROMPTLY_S)
        assert "CONTESTED" in host.synapse("team", "status").out
        host.stop_hub()
    for host in (a, b):
        assert reason(host) == "CONTESTED"
    file.write_text(before)
    heard(b)
    for host in (a, b):
        until(partial(is_refused, host, ""), PROMPTLY_S)


def is_refused(host: Host, expected: str) -> bool:
    return reason(host) == expected


def reason(host: Host) -> str:
    """Why the host's agent gets no claim, '' if it does."""
    claim = host.synapse("claim", f"src/{host.name}.py", "-t", host.name, "--json", agent="ana")
    return str(claim.json().get("reason", ""))
