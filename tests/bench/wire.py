"""A minimal HTTP client, so that one process can simulate hundreds of clients and leave the processor to the hub."""

import asyncio
import base64
import secrets
import time
from contextlib import closing
from urllib.parse import urlsplit

import msgspec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from synapse_git.protocol.tokens import read_token
from synapse_hub.peers.identity import load_identity
from synapse_hub.peers.peer_client import JSON, client_context
from synapse_hub.peers.signatures import SignedRequest, Signer
from tests.hub.team.hosts import invite


class Refused(Exception):
    """The hub answered with another status than 200."""


class Connection:
    """An HTTP connection to a hub. ``sign``, if given, adds a member's signature to each request."""

    def __init__(self, reader, writer, sign=None):
        self._reader, self._writer, self._sign = reader, writer, sign

    async def request(self, method, target, headers, body=b""):
        """Send a request. Returns the answer's body, which is empty for a stream."""
        request = SignedRequest(method, target, dict(headers), body)
        if self._sign:
            self._sign(request)
        head = [f"{method} {target} HTTP/1.1", "host: hub", f"content-length: {len(body)}"]
        head += [f"{name}: {value}" for name, value in request.headers.items()]
        if self._writer.is_closing():
            raise ConnectionResetError
        self._writer.write("\r\n".join(head).encode() + b"\r\n\r\n" + body)
        answer = await self._reader.readuntil(b"\r\n\r\n")
        length = answer.partition(b"content-length: ")[2].partition(b"\r\n")[0]
        content = await self._reader.readexactly(int(length or 0))
        if not answer.startswith(b"HTTP/1.1 200"):
            raise Refused(content.decode())
        return content

    async def post(self, target, document, headers=None):
        return await self.request("POST", target, JSON | (headers or {}), msgspec.json.encode(document))

    async def chunk(self):
        """The next chunk of a stream, or nothing at its end."""
        size = int(await self._reader.readuntil(b"\r\n"), 16)
        return (await self._reader.readexactly(size + 2))[:-2]

    def close(self):
        self._writer.transport.abort()


class Enrolment:
    """Adds up to ``size`` simulated members to the team of the host ``owner``, and opens connections as them.

    These members have no hub.
    """

    def __init__(self, owner, size):
        self._owner = owner.name
        self.size = size
        self._keys = {}
        self._tls = client_context(base64.b64encode(load_identity(str(owner.state)).certificate).decode())
        url, token = invite(owner, "--uses", str(size))
        self._port = urlsplit(url).port
        _, self._secret = read_token(token)

    async def join(self, name):
        self._keys[name] = Ed25519PrivateKey.generate()
        body = {"secret": self._secret, "id": name, "key": self._keys[name].public_key().public_bytes_raw()}
        with closing(await self.connect(name)) as connection:
            await connection.post("/v2/team/admit", body)

    async def connect(self, name):
        def sign(request):
            Signer(name, self._keys[name]).sign(request, self._owner, now=time.time(), nonce=secrets.token_hex(12))

        return Connection(*await asyncio.open_connection("127.0.0.1", self._port, ssl=self._tls), sign)


def forwarding_headers(uid=1000):
    """Return the headers that a member adds when it forwards its user's command to the owner."""
    return {"idempotency-key": secrets.token_hex(16), "synapse-principal": f"uid:{uid}"}
