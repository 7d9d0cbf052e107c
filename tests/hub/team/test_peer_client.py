"""`PeerClient` against a scripted server, especially whether an unanswered request may have arrived."""

import asyncio
import base64
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, cast

import httpx
import pytest
import uvloop

from synapse_hub.hub_config import Peer
from synapse_hub.peers.identity import Identity, load_identity
from synapse_hub.peers.peer_client import PeerClient, Unreachable
from synapse_hub.peers.rollback_check import RollbackCheck
from synapse_hub.peers.signatures import Signer

OK = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}"


class Server:
    """Sends each connection the ``answers`` in order, one per request, and then closes it.

    ``ends`` records how each connection has ended.
    """

    def __init__(self, *answers: bytes) -> None:
        self.ends: list[str] = []
        self._answers = answers

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            for answer in self._answers:
                await reader.readuntil(b"\r\n\r\n")
                writer.write(answer)
            if not self._answers:
                await reader.read()
            self.ends.append("closed")
        except ConnectionResetError, asyncio.IncompleteReadError:
            self.ends.append("reset")
        writer.close()


@pytest.fixture
def known(tmp_path: Path) -> Identity:
    return load_identity(str(tmp_path))


def asked(known: Identity, server: Server, play: Callable[[PeerClient], Awaitable[None]], *, port: int = 0) -> None:
    """Start ``server`` with the identity ``known``, and run ``play`` with a client for it, or for ``port`` if given."""

    async def run() -> None:
        listening = await asyncio.start_server(server.serve, "127.0.0.1", 0, ssl=known.server_context())
        url = f"https://127.0.0.1:{port or listening.sockets[0].getsockname()[1]}"
        peer = Peer(known.public, url, base64.b64encode(known.certificate).decode())
        rollback = RollbackCheck(cast("Any", None), lambda: False)
        client = PeerClient(Signer("b", known.key), "a", peer, rollback)
        try:
            await play(client)
        finally:
            await client._transport.aclose()
            listening.close()
            await asyncio.sleep(0.05)

    uvloop.run(run())


async def get(client: PeerClient, deadline_s: float = 5.0) -> dict[str, Any]:
    return (await client.ask("GET", "/", {}, deadline_s=deadline_s)).document


def test_a_connection_is_kept_and_a_closed_one_is_not_used(known: Identity) -> None:
    """The server closes a connection after two answers, so the third request needs a new one."""
    server = Server(OK, OK)

    async def play(client: PeerClient) -> None:
        assert await get(client) == await get(client) == {} and server.ends == ["closed"]
        await asyncio.sleep(0.05)
        assert await get(client) == {} and server.ends == ["closed"]

    asked(known, server, play)


@pytest.mark.parametrize(
    "answer",
    [b"", b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhi", b"SSH-2.0-OpenSSH\r\n\r\n"],
    ids=["none", "half", "odd"],
)
def test_a_broken_answer_is_retried_once_and_reported_as_possibly_sent(known: Identity, answer: bytes) -> None:
    server = Server(answer)

    async def play(client: PeerClient) -> None:
        with pytest.raises(Unreachable) as lost:
            await get(client)
        assert lost.value.sent and len(server.ends) == 2

    asked(known, server, play)


def test_a_timed_out_request_resets_its_connection(known: Identity) -> None:
    """The reset discards undelivered data, so the request cannot arrive later."""
    server = Server()

    async def play(client: PeerClient) -> None:
        with pytest.raises(Unreachable, match="did not answer"):
            await get(client, 1.0)

    asked(known, server, play)
    assert server.ends == ["reset"]


def test_a_slash_after_the_address_does_not_change_the_signed_target(known: Identity) -> None:
    transport = httpx.MockTransport(lambda request: httpx.Response(200, json={"path": request.url.path}))
    peer, rollback = Peer(known.public, "https://127.0.0.1:8731/"), RollbackCheck(cast("Any", None), lambda: False)
    client = PeerClient(Signer("b", known.key), "a", peer, rollback, transport=transport)
    assert uvloop.run(get(client)) == {"path": "/"}


def test_a_malformed_address_makes_the_peer_unreachable(known: Identity) -> None:
    peer = Peer(known.public, "https://127.0.0.1:PORT", base64.b64encode(known.certificate).decode())
    client = PeerClient(Signer("b", known.key), "a", peer, RollbackCheck(cast("Any", None), lambda: False))
    with pytest.raises(Unreachable, match="not a valid address") as error:
        uvloop.run(get(client))
    assert not error.value.sent


def test_nothing_is_sent_to_a_closed_port_or_a_wrong_certificate(known: Identity, tmp_path: Path) -> None:
    (tmp_path / "other").mkdir()
    server = Server(OK)

    async def play(client: PeerClient, why: str) -> None:
        with pytest.raises(Unreachable, match=why) as error:
            await get(client)
        assert not error.value.sent

    asked(known, server, lambda client: play(client, "refused"), port=1)
    stranger = load_identity(str(tmp_path / "other"))

    async def as_another(client: PeerClient) -> None:
        certificate = base64.b64encode(stranger.certificate).decode()
        peer = Peer(stranger.public, client.peer.url, certificate)
        rollback = RollbackCheck(cast("Any", None), lambda: False)
        await play(PeerClient(Signer("b", known.key), "a", peer, rollback), "certificate")

    asked(known, server, as_another)
    assert not server.ends
