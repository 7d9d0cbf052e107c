"""Signed requests between hubs: what a signature covers, how long it is valid, and that it counts only once.

The time is passed as an argument, so no test needs a real clock.
"""

from collections.abc import Callable
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

# The library documents this name in that module, but does not export it explicitly.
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
from synapse_hub.peers import signatures
from synapse_hub.peers.signatures import SeenNonces, SignedRequest, Signer, verify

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
    """Verify a request as hub a. Return its sender, or the reason of the refusal."""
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
def test_inv_ck_2_a_signature_is_valid_only_within_its_time_window(age: float, verdict: str) -> None:
    """A request may be up to ten seconds late or one second early."""
    assert judge(request(), SIGNED_AT + age) == verdict


def test_inv_ck_2_a_request_signed_before_the_hub_started_is_expired() -> None:
    """A hub that has just started cannot know if such a request is a replay. Later requests are accepted at once."""
    assert judge(request(SIGNED_AT + 0.6), SIGNED_AT + 1, started=SIGNED_AT + 0.5) == "b"
    assert judge(request(SIGNED_AT + 0.4), SIGNED_AT + 1, started=SIGNED_AT + 0.5) == "EXPIRED"
    assert judge(request(), SIGNED_AT + 1, started=SIGNED_AT + 0.5) == "EXPIRED"
    assert judge(request(), SIGNED_AT + 1, started=SIGNED_AT) == "b"


def test_a_hub_whose_start_time_is_in_the_future_advises_a_restart() -> None:
    """Its clock was hours ahead at its start. For hours, every request would seem older than that start."""
    keys = {"b": KEY.public_key()}
    found = verify(request(), recipient="a", keys=keys, now=SIGNED_AT, started=SIGNED_AT + 3600, seen=SeenNonces())
    assert isinstance(found, Refusal) and found.reason == "EXPIRED" and "hub restart" in found.fix


def test_inv_ck_2_a_nonce_is_accepted_only_once_within_its_window() -> None:
    """A replay is detected up to the window's last instant. The same nonce from another hub is not a replay."""
    seen = SeenNonces()
    assert judge(request(), seen=seen) == "b"
    assert judge(request(), SIGNED_AT + WINDOW_S, seen=seen) == "NOT_AUTHORISED"
    assert judge(request(nonce="other"), seen=seen) == "b"
    assert not seen.known("c", "000-n", SIGNED_AT)


def test_inv_ck_2_setting_the_clock_back_does_not_allow_a_replay() -> None:
    """A nonce may be forgotten after its window. Its request stays refused if the window seems to open again."""
    seen = SeenNonces()
    assert judge(request(), seen=seen) == "b"
    later = SIGNED_AT + WINDOW_S + 100
    assert judge(request(later, "later"), later, seen=seen) == "b"
    assert judge(request(), SIGNED_AT + 1, seen=seen) == "EXPIRED"
    assert judge(request(later - 1, "new"), later - 5, seen=seen) == "EXPIRED"
    assert judge(request(later, "newer"), later, seen=seen) == "b"


def test_nonces_are_forgotten_with_their_window() -> None:
    """Memory use depends on the length of the window, not on how long the hub has run."""
    seen = SeenNonces()
    for second in range(100):
        assert seen.remember("b", str(second), SIGNED_AT + second, SIGNED_AT + second)
    assert len(seen) == WINDOW_S + 1


def test_requests_are_refused_when_the_nonce_store_is_full(monkeypatch: pytest.MonkeyPatch) -> None:
    """No nonce is dropped early, and no request is accepted without storing its nonce."""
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
    """The signature covers the method, the target, the body and each header that the hub uses."""
    given = request()
    ALTERATIONS[altered](given)
    assert judge(given) == "NOT_AUTHORISED"


@pytest.mark.parametrize(
    ("name", "value"),
    [("created=1000000", "created=1000001"), ('nonce="000-n"', 'nonce="000-m"'), ('keyid="b"', 'keyid="c"')],
)
def test_inv_ck_2_time_nonce_and_sender_are_covered(name: str, value: str) -> None:
    """The signature's own parameters cannot be altered either."""
    given = request()
    assert name in given.headers["signature-input"]
    given.headers["signature-input"] = given.headers["signature-input"].replace(name, value)
    assert judge(given) == "NOT_AUTHORISED"


def test_inv_ck_2_a_request_is_for_one_hub() -> None:
    """A request that was signed for another hub is refused, and so is one that was signed with another key."""
    assert judge(request(to="c")) == "NOT_AUTHORISED"
    assert judge(request(key=Ed25519PrivateKey.generate())) == "NOT_AUTHORISED"


def test_a_host_name_is_not_covered() -> None:
    """A hub may be reachable under several host names."""
    given = request()
    given.headers["host"] = "another:1"
    assert judge(given) == "b"


def test_a_request_with_two_signatures_is_refused() -> None:
    """Even if both are the sender's, it would be unclear which one counts."""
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
    """Verify with the general RFC 9421 library. Return sender, creation time and nonce, or () if invalid."""
    needed = tuple(name for name in given.covered() if name != "content-digest")
    verifier = _AnyTime(signature_algorithm=ED25519, key_resolver=_Keys())
    try:
        (found,) = verifier.verify(
            _Message(given), max_age=None, expect_tag="synapse for a", require_components=needed, body=given.body
        )
    except InvalidSignature:
        return ()
    return tuple(found.parameters.get(name) for name in ("keyid", "created", "nonce"))


def test_inv_ck_2_a_general_rfc_9421_library_accepts_our_signatures() -> None:
    assert library(request()) == ("b", SIGNED_AT, "000-n")


@drawn(
    st.sampled_from(["signature", "signature-input", "content-digest", "content-type", "synapse-principal", "x"]),
    st.integers(0, 300),
    st.integers(0, 3),
    st.text(st.characters(max_codepoint=255), max_size=3),
)
def test_inv_ck_2_we_accept_no_signature_that_the_library_rejects(name: str, at: int, gone: int, put: str) -> None:
    """Each case replaces a few random characters of one header."""
    made = request()
    before = made.headers.get(name, "")
    made.headers[name] = before[:at] + put + before[at + gone :]
    if judge(made) == "b":
        assert library(made)[:1] == ("b",)


def test_a_header_that_cannot_be_signed_is_not_sent() -> None:
    """A value with a line break would arrive as different headers."""
    made = SignedRequest("POST", "/v2/claim", {"idempotency-key": "a\r\nb: c"}, BODY)
    with pytest.raises(ValueError, match="cannot be signed"):
        Signer("b", KEY).sign(made, "a", now=SIGNED_AT, nonce="n")
