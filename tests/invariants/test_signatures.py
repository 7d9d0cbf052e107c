"""Signed requests: what proves them, for how long, and how often. The clock is an argument."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

# It is documented there, and re-exported without saying so.
from http_message_signatures.algorithms import ED25519
from http_message_signatures.exceptions import InvalidSignature
from http_message_signatures.resolvers import HTTPSignatureKeyResolver
from http_message_signatures.signatures import HTTPMessageVerifier
from hypothesis import given as drawn
from hypothesis import strategies as st

from synapse_git.base import constants
from synapse_git.base.constants import DEFAULT_MESSAGE_AUTH_FUTURE_SKEW_SECONDS as AHEAD_S
from synapse_git.base.constants import DEFAULT_MESSAGE_AUTH_WINDOW_SECONDS as WINDOW_S
from synapse_hub.core.refusals import Refusal
from synapse_hub.team import signatures
from synapse_hub.team.signatures import SeenNonces, SignedRequest, Signer, verify

KEY = Ed25519PrivateKey.generate()
BODY = b'{"task_id": "t"}'
SIGNED_AT = 1_000_000


def request(at: float = SIGNED_AT, nonce: str = "n", *, to: str = "a", key: Ed25519PrivateKey = KEY) -> SignedRequest:
    """A request that hub b signed for hub a."""
    headers = {"content-type": "application/json", "idempotency-key": "k", "synapse-principal": "uid:1", "host": "x"}
    made = SignedRequest("POST", "/v2/claim?x=1", headers, BODY)
    Signer("b", key).sign(made, to, now=at, nonce=nonce)
    # As they come from the wire.
    made.headers = {name.lower(): value for name, value in made.headers.items()}
    return made


def judge(given: SignedRequest, now: float = SIGNED_AT, *, started: float = 0.0, seen: SeenNonces | None = None) -> str:
    """Who sent it, else the reason of the refusal."""
    keys = {"b": KEY.public_key()}
    found = verify(
        given, recipient="a", keys=keys, now=now, started=started, seen=SeenNonces() if seen is None else seen
    )
    return found.reason if isinstance(found, Refusal) else found


@pytest.mark.parametrize(
    ("age", "verdict"),
    [
        (0.0, "b"),
        (WINDOW_S, "b"),
        (WINDOW_S + 0.001, "EXPIRED"),
        (3600.0, "EXPIRED"),
        (-AHEAD_S, "b"),
        (-AHEAD_S - 0.001, "EXPIRED"),
        (-3600.0, "EXPIRED"),
    ],
)
def test_inv_ck_2_both_edges_of_the_window(age: float, verdict: str) -> None:
    """Ten seconds late and one second early pass, a moment more does not."""
    assert judge(request(), SIGNED_AT + age) == verdict


def test_inv_ck_2_what_was_signed_before_the_start_is_expired() -> None:
    """A hub that has just started cannot know whether it was here before; what came later it takes at once."""
    assert judge(request(SIGNED_AT + 0.6), SIGNED_AT + 1, started=SIGNED_AT + 0.5) == "b"
    assert judge(request(SIGNED_AT + 0.4), SIGNED_AT + 1, started=SIGNED_AT + 0.5) == "EXPIRED"
    assert judge(request(), SIGNED_AT + 1, started=SIGNED_AT + 0.5) == "EXPIRED"
    assert judge(request(), SIGNED_AT + 1, started=SIGNED_AT) == "b"


def test_who_started_on_a_clock_that_was_hours_ahead_is_to_be_restarted() -> None:
    """All that is signed by the right time is from before its start, for hours: sending it again is no help."""
    keys = {"b": KEY.public_key()}
    found = verify(request(), recipient="a", keys=keys, now=SIGNED_AT, started=SIGNED_AT + 3600, seen=SeenNonces())
    assert isinstance(found, Refusal) and found.reason == "EXPIRED" and "hub restart" in found.fix


def test_inv_ck_2_a_nonce_counts_once_for_as_long_as_the_window_is_open() -> None:
    """At its last instant a replay is still known; other nonces, and the same one of another hub, are their own."""
    seen = SeenNonces()
    assert judge(request(), seen=seen) == "b"
    assert judge(request(), SIGNED_AT + WINDOW_S, seen=seen) == "NOT_AUTHORISED"
    assert judge(request(nonce="other"), seen=seen) == "b"
    assert not seen.known("c", "000-n", SIGNED_AT)


def test_inv_ck_2_a_clock_that_is_set_back_makes_no_replay_new() -> None:
    """A nonce may be forgotten when its window is over, and is not let in again if the window seems to open anew."""
    seen = SeenNonces()
    assert judge(request(), seen=seen) == "b"
    later = SIGNED_AT + WINDOW_S + 100
    assert judge(request(later, "later"), later, seen=seen) == "b"
    assert judge(request(), SIGNED_AT + 1, seen=seen) == "EXPIRED"
    assert judge(request(later - 1, "new"), later - 5, seen=seen) == "EXPIRED"
    assert judge(request(later, "newer"), later, seen=seen) == "b"


def test_nonces_are_forgotten_with_their_window() -> None:
    """What is kept is bounded by what can still come, not by how long the hub runs."""
    seen = SeenNonces()
    for second in range(100):
        assert seen.remember("b", str(second), SIGNED_AT + second, SIGNED_AT + second)
    assert len(seen) == WINDOW_S + 1


def test_more_requests_than_can_be_told_apart_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    """At the bound nothing is forgotten early and nothing is let in unremembered."""
    monkeypatch.setattr(signatures, "MAX_REMEMBERED_NONCES", 2)
    seen = SeenNonces()
    assert [judge(request(nonce=str(n)), seen=seen) for n in range(3)] == ["b", "b", "QUOTA_EXCEEDED"]
    assert constants.MAX_REMEMBERED_NONCES == 100_000


def _set(name: str, value: object) -> Callable[[SignedRequest], None]:
    return lambda given: setattr(given, name, value)


def _header(name: str, value: str | None) -> Callable[[SignedRequest], None]:
    def alter(given: SignedRequest) -> None:
        given.headers.pop(name, None)
        if value is not None:
            given.headers[name] = value

    return alter


ALTERATIONS: dict[str, Callable[[SignedRequest], None]] = {
    "method": _set("method", "GET"),
    "path": _set("target", "/v2/release?x=1"),
    "query": _set("target", "/v2/claim?x=2"),
    "body": _set("body", b'{"task_id": "u"}'),
    "body emptied": _set("body", b""),
    "digest": _header("content-digest", "sha-256=:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=:"),
    "digest gone": _header("content-digest", None),
    "principal": _header("synapse-principal", "uid:2"),
    "principal gone": _header("synapse-principal", None),
    "key": _header("idempotency-key", "other"),
    "content type": _header("content-type", "application/x-synapse-paths"),
    "a header more": _header("synapse-query", "1"),
    "signature gone": _header("signature", None),
    "signature garbled": _header("signature", "hub=:AAAA:"),
    "input gone": _header("signature-input", None),
    "input garbled": _header("signature-input", "hub=(("),
}


@pytest.mark.parametrize("altered", ALTERATIONS)
def test_inv_ck_2_anything_altered_is_refused(altered: str) -> None:
    """Method, target, body, and every header that means something."""
    given = request()
    ALTERATIONS[altered](given)
    assert judge(given) == "NOT_AUTHORISED"


@pytest.mark.parametrize(
    ("name", "value"),
    [("created=1000000", "created=1000001"), ('nonce="000-n"', 'nonce="000-m"'), ('keyid="b"', 'keyid="c"')],
)
def test_inv_ck_2_time_nonce_and_sender_are_covered(name: str, value: str) -> None:
    """What the signature says of itself cannot be altered either."""
    given = request()
    assert name in given.headers["signature-input"]
    given.headers["signature-input"] = given.headers["signature-input"].replace(name, value)
    assert judge(given) == "NOT_AUTHORISED"


def test_inv_ck_2_a_request_is_for_one_hub() -> None:
    """What was signed for another hub proves nothing here, and neither does another's key."""
    assert judge(request(to="c")) == "NOT_AUTHORISED"
    assert judge(request(key=Ed25519PrivateKey.generate())) == "NOT_AUTHORISED"


def test_a_host_name_is_not_covered() -> None:
    """A hub may be reached under several."""
    given = request()
    given.headers["host"] = "another:1"
    assert judge(given) == "b"


def test_two_signatures_are_one_too_many() -> None:
    """Both of the sender, one after the other: which one counts would be anybody's guess."""
    first, second = request(), request(nonce="m")
    for name in ("signature", "signature-input"):
        first.headers[name] += ", " + second.headers[name].replace("hub=", "hub2=", 1)
    assert judge(first) == "NOT_AUTHORISED"


class _Keys(HTTPSignatureKeyResolver):
    def resolve_public_key(self, key_id: str) -> Ed25519PublicKey:
        return KEY.public_key()


class _AnyTime(HTTPMessageVerifier):
    def validate_created_and_expires(self, sig_input: Any, max_age: Any = None) -> None:
        pass


class _Message:
    """A request as the library wants it."""

    def __init__(self, given: SignedRequest) -> None:
        self.method, self.headers, self.body = given.method, given.headers, given.body
        self.url = f"https://hub{given.target}"


def library(given: SignedRequest) -> tuple[object, ...]:
    """Sender, second and nonce of a signature, as the general library for RFC 9421 reads it; () where it is none."""
    needed = tuple(name for name in given.covered() if name != "content-digest")
    verifier = _AnyTime(signature_algorithm=ED25519, key_resolver=_Keys())
    try:
        (found,) = verifier.verify(
            _Message(given), max_age=None, expect_tag="synapse for a", require_components=needed, body=given.body
        )
    except InvalidSignature:
        return ()
    return tuple(found.parameters.get(name) for name in ("keyid", "created", "nonce"))


def test_inv_ck_2_the_general_library_proves_what_is_signed_here() -> None:
    """Our one form is RFC 9421."""
    assert library(request()) == ("b", SIGNED_AT, "000-n")


@drawn(
    st.sampled_from(["signature", "signature-input", "content-digest", "content-type", "synapse-principal", "x"]),
    st.integers(0, 300),
    st.integers(0, 3),
    st.text(st.characters(max_codepoint=255), max_size=3),
)
def test_inv_ck_2_nothing_is_accepted_that_the_library_does_not_prove(name: str, at: int, gone: int, put: str) -> None:
    """A few characters of a header replaced by others: what counts here is proved there as well."""
    made = request()
    before = made.headers.get(name, "")
    made.headers[name] = before[:at] + put + before[at + gone :]
    if judge(made) == "b":
        assert library(made)[:1] == ("b",)


def test_a_header_that_cannot_be_signed_is_not_sent() -> None:
    """It would arrive as something else."""
    made = SignedRequest("POST", "/v2/claim", {"idempotency-key": "a\r\nb: c"}, BODY)
    with pytest.raises(ValueError, match="cannot be signed"):
        Signer("b", KEY).sign(made, "a", now=SIGNED_AT, nonce="n")
