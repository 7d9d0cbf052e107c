"""WebSocket sessions over a real socket: name ownership, message delivery and disconnection."""

import base64
import json
import socket
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, Self

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from websockets.exceptions import ConnectionClosed
from websockets.frames import Frame, Opcode
from websockets.sync.client import connect

from synapse_git.base.constants import (
    FRAMES_PER_SECOND,
    IDENTITY_CLOSE_CODE,
    MIN_SECRET_CHARACTERS,
    NAME_OWNED_CLOSE_CODE,
)
from tests.faults.served import JSON, Served, ask
from tests.support.stopwatch import Stopwatch
from tests.support.waiting import until

pytestmark = pytest.mark.hub

_PATIENCE_S = 10.0


class SessionClient:
    """A client's end of a session."""

    def __init__(self, hub: Served) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(hub.path())
        self._open = ExitStack()

    def __enter__(self) -> Self:
        opened = connect("ws://hub/v2/session", sock=self.socket, compression=None, ping_interval=None)
        self._connection = self._open.enter_context(opened)
        return self

    def __exit__(self, *_: object) -> None:
        self._open.close()

    def say(self, kind: str, **members: Any) -> None:
        self._connection.send(json.dumps({"type": kind, **members}))

    def send(self, raw: str | bytes) -> None:
        self._connection.send(raw)

    def hear(self, kind: str) -> dict[str, Any]:
        """Return the next frame, and assert that its type is ``kind``."""
        frame: dict[str, Any] = json.loads(self._connection.recv(timeout=_PATIENCE_S))
        assert frame["type"] == kind, frame
        return frame

    def register(self, agent: str, **members: Any) -> dict[str, Any]:
        self.say("register", agent=agent, **members)
        return self.hear("welcome")

    def code(self) -> int:
        """Skip frames until the hub closes, and return the close code, or 0 if there was no close frame."""
        with pytest.raises(ConnectionClosed) as closed:
            while True:
                self._connection.recv(timeout=_PATIENCE_S)
        return closed.value.rcvd.code if closed.value.rcvd else 0


@pytest.fixture(scope="module")
def hub(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    """A hub shared by all tests here that do not kill it. Each test uses its own agent names."""
    with Served(tmp_path_factory.mktemp("sessions")) as served:
        yield served


def post(hub: Served, target: str, body: dict[str, Any], secret: str = "") -> dict[str, Any]:
    headers = [JSON, *([("Synapse-Session", secret)] if secret else [])]
    with hub.line(_PATIENCE_S) as line:
        answer = line.ask("POST", target, headers, json.dumps(body).encode())
    return {"http": answer.status, **json.loads(answer.body)}


def claimed(hub: Served, agent: str, secret: str = "") -> str:
    """Make a claim as ``agent``, and return the claim's owner or the reason for the refusal."""
    body = {"task_id": agent, "agent": agent, "worktree": f"wt:{agent}", "paths": ["src"]}
    answer = post(hub, "/v2/claim", body, secret)
    return str(answer.get("owner") or answer["reason"])


def test_using_a_registered_name_requires_its_secret(hub: Served) -> None:
    """Without the secret, claims and messages get NAME_OWNED until the session releases the name."""
    with SessionClient(hub) as ana:
        secret = ana.register("ana1")["secret"]
        assert len(secret) >= MIN_SECRET_CHARACTERS
        assert claimed(hub, "ana1") == claimed(hub, "ana1", "x" * 40) == "NAME_OWNED"
        assert claimed(hub, "ana1", secret) == "ana1"
        assert post(hub, "/v2/messages", {"agent": "ana1", "body": "hi"})["reason"] == "NAME_OWNED"
        ana.say("release")
        assert ana.code() == 1000
    assert claimed(hub, "ana1") == "ana1"


def test_only_a_session_with_the_secret_can_register_an_owned_name(hub: Served) -> None:
    """Any other session is closed with code 4016, whether or not the name's owner is connected."""
    with SessionClient(hub) as ana:
        secret = ana.register("ana2")["secret"]
        with SessionClient(hub) as eve:
            eve.say("register", agent="ana2")
            assert eve.hear("refused")["reason"] == "NAME_OWNED" and eve.code() == NAME_OWNED_CLOSE_CODE
        with SessionClient(hub) as other:
            assert other.register("ana2", secret=secret)["secret"] == secret
    with SessionClient(hub) as eve:
        eve.say("register", agent="ana2", secret="e" * 40)
        assert eve.code() == NAME_OWNED_CLOSE_CODE
    with SessionClient(hub) as ana:
        ana.register("ana2", secret=secret)


def test_name_ownership_survives_killing_the_hub(tmp_path: Path) -> None:
    """The hub does not store the secret itself, only a digest."""
    with Served(tmp_path) as hub:
        with SessionClient(hub) as ana:
            secret = ana.register("ana")["secret"]
        hub.kill()
        hub.start()
        assert claimed(hub, "ana") == "NAME_OWNED"
        with SessionClient(hub) as ana:
            ana.register("ana", secret=secret)
        for kept in hub.state.iterdir():
            assert kept.is_dir() or secret.encode() not in kept.read_bytes(), kept


def signed(voice: SessionClient, agent: str, key: Ed25519PrivateKey, by: Ed25519PrivateKey | None = None) -> None:
    """Register with ``key``, and sign the challenge with ``by``, which defaults to ``key``."""
    voice.say("register", agent=agent, key=base64.b64encode(key.public_key().public_bytes_raw()).decode())
    challenge = voice.hear("challenge")
    lines = ("synapse-git session", challenge["hub_id"], agent, challenge["nonce"])
    signature = (by or key).sign("\n".join(lines).encode())
    voice.say("prove", signature=base64.b64encode(signature).decode())


def test_a_key_is_pinned_at_first_use(hub: Served) -> None:
    """Another key, no key and a wrong signature get code 4013. A reclaimed name accepts a new key."""
    key, other = Ed25519PrivateKey.generate(), Ed25519PrivateKey.generate()
    with SessionClient(hub) as eve:
        signed(eve, "ana3", key, by=other)
        assert eve.hear("refused")["reason"] == "NOT_AUTHORISED" and eve.code() == IDENTITY_CLOSE_CODE
    with SessionClient(hub) as ana:
        signed(ana, "ana3", key)
        ana.hear("welcome")
        ana.say("release")
        assert ana.code() == 1000
    with SessionClient(hub) as eve:
        signed(eve, "ana3", other)
        assert eve.code() == IDENTITY_CLOSE_CODE
    with SessionClient(hub) as eve:
        eve.say("register", agent="ana3")
        assert eve.code() == IDENTITY_CLOSE_CODE
    assert post(hub, "/v2/names/reclaim", {"agent": "ana3"})["http"] == 200
    with SessionClient(hub) as ana:
        signed(ana, "ana3", other)
        ana.hear("welcome")


def test_reclaiming_a_name_ends_its_session(hub: Served) -> None:
    """The same user can reclaim the name, and the next session can then register it."""
    with SessionClient(hub) as ana:
        ana.register("ana4")
        assert post(hub, "/v2/names/reclaim", {"agent": "ana4"})["was_connected"] is True
        assert ana.code() == NAME_OWNED_CLOSE_CODE
    with SessionClient(hub) as ben:
        ben.register("ana4")


def test_inv_dg_1_chat_is_delivered_with_its_client_id(hub: Served) -> None:
    """The hub adds its own timestamp. A repeated message arrives again with the same id."""
    with SessionClient(hub) as ana, SessionClient(hub) as ben:
        ana.register("ana5")
        ben.register("ben5")
        for _ in range(2):
            ana.say("chat", to="ben5", body="done?", client_msg_id="m1", client_timestamp=4e9)
            assert ana.hear("sent")["delivered"] is True
            heard = ben.hear("message")
            assert (heard["sender"], heard["body"], heard["client_msg_id"]) == ("ana5", "done?", "m1")
            assert abs(heard["timestamp"] - time.time()) < 3600 and heard["client_timestamp"] == 4e9


def test_inv_dg_3_missed_messages_are_redelivered_until_acknowledged(hub: Served) -> None:
    """They arrive in the hub's order, starting after the watermark, which never decreases."""
    for number in range(3):
        told = post(hub, "/v2/messages", {"agent": "ana6", "to": "ben6", "body": f"m{number}"})
        assert told["delivered"] is False
    with SessionClient(hub) as ben:
        secret = ben.register("ben6")["secret"]
        seqs = [ben.hear("message")["seq"] for _ in range(3)]
        assert seqs == sorted(seqs)
        ben.say("ack", seq=seqs[1])
        assert ben.hear("acked")["pending"] == 1
        ben.say("ack", seq=seqs[0])
        assert ben.hear("acked")["watermark"] == seqs[1]
    with SessionClient(hub) as ben:
        ben.register("ben6", secret=secret)
        assert ben.hear("message")["body"] == "m2"
    with SessionClient(hub) as ben:
        ben.register("ben6", secret=secret, since_seq=seqs[2])
        ben.say("presence")
        assert "ben6" in {one["agent"] for one in ben.hear("presence")["agents"]}


def test_invalid_frames_are_refused_without_closing_the_session(hub: Served) -> None:
    """The cases are binary or malformed frames, unknown types or fields, and a second registration."""
    with SessionClient(hub) as ana:
        ana.register("ana7")
        for raw in (b"\0", "{", "[]", '{"type": "dance"}', '{"type": "ack", "seq": 1, "x": 2}', "[" * 5000):
            ana.send(raw)
            assert ana.hear("refused")["reason"] == "INVALID_REQUEST"
        ana.say("register", agent="ana7")
        assert ana.hear("refused")["reason"] == "INVALID_REQUEST"
        ana.say("presence")
        ana.hear("presence")


def test_a_session_that_does_not_register_first_is_closed(hub: Served) -> None:
    """A silent session is closed after two seconds. One that begins with another frame is closed too."""
    with SessionClient(hub) as silent, SessionClient(hub) as rude:
        rude.say("presence")
        assert rude.code() == IDENTITY_CLOSE_CODE
        stopwatch = Stopwatch(hub.pid)
        assert silent.code() == IDENTITY_CLOSE_CODE and stopwatch.elapsed_s() < 8


def test_a_flood_is_throttled_and_then_cut_off_while_others_get_answers(hub: Served) -> None:
    frame = Frame(Opcode.TEXT, b'{"type": "presence"}').serialize(mask=True)
    per_second = int(FRAMES_PER_SECOND)
    with SessionClient(hub) as eve, SessionClient(hub) as ana:
        eve.register("eve8")
        ana.register("ana8")

        def others_are_answered_at() -> float:
            # Connect only now: the hub cuts a connection that is silent for its first two seconds.
            with hub.line(_PATIENCE_S) as line:
                assert ask(line, "/v2/claims")["http"] == 200
            ana.say("presence")
            return ana.hear("presence")["now"]

        def others_overtake_a_burst() -> bool:
            eve.socket.sendall(frame * per_second)
            answered_at = others_are_answered_at()
            answers = [eve.hear("presence") for _ in range(per_second)]
            return answered_at < answers[-1]["now"]

        # The hub accepts a burst of two seconds' worth of frames, so three seconds' worth take one second.
        began = time.monotonic()
        for _ in range(3 * per_second):
            eve.say("presence")
            eve.hear("presence")
        assert time.monotonic() - began > 0.9
        until(others_overtake_a_burst, 3 * _PATIENCE_S)

        with suppress(OSError):  # it may be cut off before it has sent all
            eve.socket.sendall(frame * 20 * per_second)
        assert others_are_answered_at()
        assert eve.code() == 0
        assert others_are_answered_at()


def test_only_one_of_a_hundred_sessions_holds_a_name_at_once(hub: Served) -> None:
    """Each holder releases the name for the next, until one disconnects without releasing it."""
    # Each handover takes two consecutive disk syncs, which can be slow, so their number is limited.
    held, most, taken, enough, turns = 0, 0, 0, 20, threading.Lock()

    def contend(_: int) -> bool:
        nonlocal held, most, taken
        with SessionClient(hub) as voice:
            voice.say("register", agent="one")
            try:
                voice.hear("welcome")
            except AssertionError:
                return voice.code() != NAME_OWNED_CLOSE_CODE
            with turns:
                held, taken = held + 1, taken + 1
                most, last = max(most, held), taken == enough
            time.sleep(0.002)
            with turns:
                held -= 1
            if last:
                voice.socket.shutdown(socket.SHUT_RDWR)
            else:
                voice.say("release")
        return True

    with ThreadPoolExecutor(20) as crowd:
        outcomes = list(crowd.map(contend, range(100)))
    assert any(outcomes) and most == 1 and 1 < taken <= enough
