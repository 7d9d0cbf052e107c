"""The WebSocket protocol of a "session": a connection that reserves an agent's name and carries its messages.

The client's first frame must be `register`. If that frame has a public key, the hub sends a `challenge`, and the client
answers with `prove`. The hub then sends `welcome`. From then on the client may chat, acknowledge messages, ask who is
connected, or release its name. The hub pushes the agent's messages as they arrive.

Start reading at `_Conversation.run`.
"""

import asyncio
import base64
import secrets
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Annotated, Any, assert_never

import msgspec
from msgspec.structs import replace
from starlette.websockets import WebSocket, WebSocketDisconnect, WebSocketState
lazy from cryptography.exceptions import InvalidSignature
lazy from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from synapse_git.base import constants
from synapse_hub.api.requests import peer, principal
from synapse_hub.core.commands import Acknowledge, BindName, ReleaseName, SendMessage, UncheckedNumber
from synapse_hub.core.events import made_from
from synapse_hub.core.refusals import Refusal, Rejected
from synapse_hub.service.callers import digest, named, recipient
from synapse_hub.service.fields import checked
from synapse_hub.service.json_bodies import parse
from synapse_hub.service.problems import problem_document
from synapse_hub.service.recipients import addressee, host_of
from synapse_hub.service.roster import Link
from synapse_hub.service.services import Services
from synapse_hub.writer import Answered

# Frames are rate-limited. A client that has been quiet may send this many seconds' worth of frames at once.
_BURST_S = 2.0


def verified_key(key: str, signature: str, statement: bytes) -> str:
    """Check that ``signature`` is a signature of ``statement`` by ``key``, and return the key in canonical base64.

    Raises: Rejected.
    """
    try:
        raw = base64.b64decode(key, validate=True)
        Ed25519PublicKey.from_public_bytes(raw).verify(base64.b64decode(signature, validate=True), statement)
    except InvalidSignature, ValueError:
        raise Rejected("NOT_AUTHORISED", "the signature is not of the key that was given") from None
    return base64.b64encode(raw).decode()


# ---- frames ----

# A session's secret is sent in an HTTP header, so it must be printable ASCII. It must also be too long to guess.
_LENGTHS = f"{{{constants.MIN_SECRET_CHARACTERS},{constants.MAX_SECRET_CHARACTERS}}}"
Secret = Annotated[str, msgspec.Meta(pattern=f"^[!-~]{_LENGTHS}$")]


class Frame(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True, tag_field="type"):
    """A frame that a client sends over its WebSocket."""


class RegisterFrame(Frame, frozen=True, kw_only=True, tag="register"):
    """The first frame of a session.

    Attributes:
        agent: the name that the session asks for.
        secret: the secret from an earlier ``welcome``, to resume that session.
        key: an Ed25519 public key, in base64.
        since_seq: acknowledges the messages up to this number, so that only later ones are pushed.
    """

    agent: str
    secret: Secret | None = None
    key: str | None = None
    since_seq: int | None = None


class ProveFrame(Frame, frozen=True, tag="prove"):
    """The answer to a ``challenge``. ``signature`` is in base64, and made with the key of the `register` frame."""

    signature: str


class PresenceFrame(Frame, frozen=True, tag="presence"):
    """A request for the list of agents that are connected."""


class ReleaseFrame(Frame, frozen=True, tag="release"):
    """A request to free the session's name now, rather than keep it reserved for the session's return."""


class ChatFrame(Frame, frozen=True, tag="chat"):
    """A message from the session's agent, as in ``POST /v2/messages``. Without ``to``, it goes to everyone."""

    body: str
    to: str | None = None
    client_msg_id: str | None = None
    client_timestamp: UncheckedNumber = None


class AckFrame(Frame, frozen=True, tag="ack"):
    """An acknowledgement that the agent has read its messages up to the number ``seq``."""

    seq: int


AnyFrame = RegisterFrame | ProveFrame | ChatFrame | AckFrame | PresenceFrame | ReleaseFrame


# ---- the conversation ----

# The WebSocket close code for each reason to refuse a session. 1013 means "try again later". All other reasons concern
# identity or capacity, and get `IDENTITY_CLOSE_CODE`.
_CLOSE_CODES = {"NAME_OWNED": constants.NAME_OWNED_CLOSE_CODE, "JOURNAL_UNAVAILABLE": 1013}


async def serve_session(services: Services, websocket: WebSocket) -> None:
    """``WS /v2/session``: accept the WebSocket, and serve the session until it ends."""
    services.roster.connections += 1
    try:
        await websocket.accept()
        with suppress(WebSocketDisconnect):
            await _Conversation(services, websocket).run()
    finally:
        services.roster.connections -= 1


class _Conversation:
    """The exchange of frames on one WebSocket. ``_link`` is its entry in the hub's roster of connected sessions."""

    def __init__(self, services: Services, websocket: WebSocket) -> None:
        self._services = services
        self._websocket = websocket
        self._link: Link | None = None

    async def run(self) -> None:
        """Register the session, and then exchange frames until either side ends it."""
        try:
            async with asyncio.timeout(constants.RECEIVE_DEADLINE_SECONDS):
                link = await self._register()
        except Rejected as rejected:
            await self._refuse_and_close(rejected.refusal)
        except TimeoutError:
            late = f"no register within {constants.RECEIVE_DEADLINE_SECONDS:g} s"
            await self._refuse_and_close(Refusal("INVALID_REQUEST", late))
        else:
            pushing = asyncio.create_task(self._push(link))
            try:
                await self._listen(link)
            finally:
                pushing.cancel()
        finally:
            if self._link:
                self._services.roster.leave(self._link)

    async def _register(self) -> Link:
        """Read the `register` frame, bind the name that it asks for, and send `welcome`. Raises: Rejected."""
        if self._services.roster.connections > constants.MAX_SESSIONS:
            raise Rejected("QUOTA_EXCEEDED", f"{constants.MAX_SESSIONS} sessions are open already", "Try again later")
        frame = await self._next_frame()
        if not isinstance(frame, RegisterFrame):
            raise Rejected("INVALID_REQUEST", "a session begins with a frame of type register")
        agent = named(self._services, peer(self._websocket), frame.agent)
        secret = frame.secret or secrets.token_urlsafe(constants.MIN_SECRET_CHARACTERS)
        key = await self._prove(agent, frame.key) if frame.key else ""
        self._link = link = Link(agent, digest(secret))
        self._services.roster.enter(link)
        command = BindName(agent=agent, principal=principal(self._websocket), secret_sha256=link.secret_sha256, key=key)
        answered = await self._services.transact(command)
        if isinstance(answered.outcome, Refusal):
            raise Rejected.of(answered.outcome)
        link.bound = True
        if frame.since_seq is not None:
            await self._services.transact(
                Acknowledge(agent=agent, session=link.secret_sha256, seq=max(0, frame.since_seq))
            )
        # Have `_push` send the messages that arrived while the agent was not connected.
        link.woken.set()
        welcome = {"secret": secret, "agent": agent, "hub_id": self._services.hub.hub_id}
        await self._send("welcome", welcome, answered.seq, answered.now)
        return link

    async def _prove(self, agent: str, key: str) -> str:
        """Challenge the client to prove that it has the private half of ``key``. Return the key. Raises: Rejected."""
        nonce, hub = secrets.token_hex(32), self._services.hub
        await self._send("challenge", {"nonce": nonce, "hub_id": hub.hub_id}, hub.state.seq, hub.now())
        frame = await self._next_frame()
        if not isinstance(frame, ProveFrame):
            raise Rejected("NOT_AUTHORISED", "a challenge is answered by a frame of type prove")
        statement = "\n".join(("synapse-git session", hub.hub_id, agent, nonce))
        return verified_key(key, frame.signature, statement.encode())

    async def _listen(self, link: Link) -> None:
        """Answer the client's frames until it disconnects, at an average rate of at most `FRAMES_PER_SECOND`."""
        clock, due = asyncio.get_running_loop().time, 0.0
        async for text in self._received_texts():
            due = max(due, clock() - _BURST_S) + 1 / constants.FRAMES_PER_SECOND
            # Nothing is read during this sleep, so a client that sends too fast is eventually blocked.
            await asyncio.sleep(due - clock())
            try:
                await self._answer(link, _parse_frame(text))
            except Rejected as rejected:
                await self._refuse(rejected.refusal)

    async def _answer(self, link: Link, frame: AnyFrame) -> None:
        state, now = self._services.hub.state, self._services.hub.now()
        match frame:
            case PresenceFrame():
                agents = [{"agent": agent, "since": state.names.live[agent].at} for agent in sorted(state.names.live)]
                await self._send("presence", {"agents": agents}, state.seq, now)
            case ChatFrame():
                await self._chat(link, frame)
            case AckFrame():
                command = Acknowledge(agent=link.agent, session=link.secret_sha256, seq=max(0, frame.seq))
                await self._send_decision("acked", await self._services.transact(command))
            case ReleaseFrame():
                answered = await self._services.transact(ReleaseName(agent=link.agent, session=link.secret_sha256))
                # Only a refusal needs an answer. On success, the roster closes every connection under this name.
                if isinstance(answered.outcome, Refusal):
                    await self._refuse(answered.outcome)
            case RegisterFrame() | ProveFrame():
                raise Rejected("INVALID_REQUEST", f"this session is registered as {link.agent}")
            case _:
                assert_never(frame)

    async def _chat(self, link: Link, frame: ChatFrame) -> None:
        services = self._services
        try:
            # Translate the recipient to the name that this hub uses. The name of another machine stands for its user.
            to = frame.to and addressee(services, recipient(services, peer(self._websocket), frame.to))
            command = checked(made_from(frame, SendMessage, agent=link.agent, session=link.secret_sha256, to=to))
        except Rejected as rejected:
            await self._refuse(rejected.refusal, client_msg_id=frame.client_msg_id)
            return
        # ``host`` is the hub to forward the message to, or '' if this hub stores it.
        if host := host_of(services, command.to):
            await self._forward_message(host, replace(command, session=""))
        else:
            await self._send_decision("sent", await services.transact(command), client_msg_id=frame.client_msg_id)

    async def _forward_message(self, host: str, command: SendMessage) -> None:
        """Forward a message to the hub ``host`` of another machine, and relay that hub's answer to the client."""
        reply = await self._services.forwarder.ask(host, "/v2/messages", msgspec.json.encode(command))
        if isinstance(reply, Refusal):
            await self._refuse(reply, client_msg_id=command.client_msg_id)
        else:
            members = {**reply.document, "client_msg_id": command.client_msg_id}
            # Replace the answer's ``seq`` with this hub's. The other hub's number counts the events of another journal,
            # but a client that resumes its session must give a number of this hub's journal.
            hub = self._services.hub
            await self._send("refused" if reply.reason else "sent", members, hub.state.seq, hub.now())

    async def _send_decision(self, kind: str, answered: Answered, **members: Any) -> None:
        """Send the hub's decision on a command: a frame of type ``kind`` on success, and otherwise `refused`."""
        if isinstance(answered.outcome, Refusal):
            await self._refuse(answered.outcome, **members)
        else:
            await self._send(kind, {**answered.outcome.answer, **members}, answered.seq, answered.now)

    async def _push(self, link: Link) -> None:
        """Send the agent's messages in order, as fast as the client reads them.

        Close the WebSocket once the hub wants the session to end.
        """
        with suppress(WebSocketDisconnect):
            # The hub sets ``link.ending`` to a close code and a reason to end the session.
            while link.ending is None:
                await link.woken.wait()
                link.woken.clear()
                state, now = self._services.hub.state, self._services.hub.now()
                # ``link.told`` is the number of the last message that was sent on this connection.
                for message in state.mail.waiting(link.agent, now, link.told):
                    link.told = message.seq
                    await self._send("message", message.document(), message.seq, now)
            await self._websocket.close(*link.ending)

    async def _refuse_and_close(self, refusal: Refusal) -> None:
        await self._refuse(refusal)
        await self._websocket.close(_CLOSE_CODES.get(refusal.reason, constants.IDENTITY_CLOSE_CODE), refusal.reason)

    async def _refuse(self, refusal: Refusal, **members: Any) -> None:
        state, now = self._services.hub.state, self._services.hub.now()
        await self._send("refused", problem_document(refusal, state.seq, now) | members, state.seq, now)

    async def _send(self, kind: str, members: dict[str, Any], seq: int, now: float) -> None:
        if self._websocket.application_state is WebSocketState.DISCONNECTED:
            raise WebSocketDisconnect
        # A refusal has its own "type", a URN. Overwrite it, since "type" is what tells frames apart on a WebSocket.
        document = {**members, "type": kind, "seq": seq, "now": now}
        await self._websocket.send_text(msgspec.json.encode(document).decode())

    async def _next_frame(self) -> AnyFrame:
        async for text in self._received_texts():
            return _parse_frame(text)
        raise WebSocketDisconnect

    async def _received_texts(self) -> AsyncIterator[str]:
        while (message := await self._websocket.receive())["type"] == "websocket.receive":
            # A binary frame has no text. It becomes '', which is then refused as invalid JSON.
            yield message.get("text") or ""


def _parse_frame(text: str) -> AnyFrame:
    """Parse a frame that the client has sent. Raises: Rejected."""
    return parse(text.encode(), AnyFrame)  # type: ignore[arg-type]  # mypy does not accept a union as a type
