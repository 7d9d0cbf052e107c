"""What is said over the connection of a session: from `register` until either side ends it."""

from __future__ import annotations

import asyncio
import base64
import secrets
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Annotated, Any, assert_never

import msgspec
from msgspec.structs import replace
from starlette.websockets import WebSocket, WebSocketDisconnect, WebSocketState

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

# Of how many seconds a client may send all frames at once.
_SAVED_S = 2.0


def verified_key(key: str, signature: str, statement: bytes) -> str:
    """``key``, base64 in the spelling that is compared, if its owner signed ``statement``. Raises: Rejected."""
    # A hub without pinned keys does without the library's weight.
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    try:
        raw = base64.b64decode(key, validate=True)
        Ed25519PublicKey.from_public_bytes(raw).verify(base64.b64decode(signature, validate=True), statement)
    except (InvalidSignature, ValueError):
        raise Rejected("NOT_AUTHORISED", "the signature is not of the key that was given") from None
    return base64.b64encode(raw).decode()


# ---- frames ----

# It travels in a header, and nobody must guess it.
_LENGTHS = f"{{{constants.MIN_SECRET_CHARACTERS},{constants.MAX_SECRET_CHARACTERS}}}"
Secret = Annotated[str, msgspec.Meta(pattern=f"^[!-~]{_LENGTHS}$")]


class Frame(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True, tag_field="type"):
    """Base of what a session sends over its WebSocket."""


class RegisterFrame(Frame, frozen=True, kw_only=True, tag="register"):
    """The first: which name, and the ``secret`` of an earlier ``welcome``; ``key``: base64 of an Ed25519 public key."""

    agent: str
    secret: Secret | None = None
    key: str | None = None
    since_seq: int | None = None


class ProveFrame(Frame, frozen=True, tag="prove"):
    """The answer to a ``challenge``: base64 of a signature by the key that the session registers with."""

    signature: str


class PresenceFrame(Frame, frozen=True, tag="presence"):
    """Asks who else has a session."""


class ReleaseFrame(Frame, frozen=True, tag="release"):
    """Gives the name up: it does not wait for the session to come back."""


class ChatFrame(Frame, frozen=True, tag="chat"):
    """As `MessageBody`, of the session's agent."""

    body: str
    to: str | None = None
    client_msg_id: str | None = None
    client_timestamp: UncheckedNumber = None


class AckFrame(Frame, frozen=True, tag="ack"):
    seq: int


AnyFrame = RegisterFrame | ProveFrame | ChatFrame | AckFrame | PresenceFrame | ReleaseFrame


# ---- the conversation ----

# How a session ends that is refused for a reason; for any other it is about identity or capacity. 1013: try later.
_CLOSE_CODES = {"NAME_OWNED": constants.NAME_OWNED_CLOSE_CODE, "JOURNAL_UNAVAILABLE": 1013}


async def serve_session(services: Services, websocket: WebSocket) -> None:
    """``WS /v2/session``, from the upgrade to the end."""
    services.roster.connections += 1
    try:
        await websocket.accept()
        with suppress(WebSocketDisconnect):
            await _Conversation(services, websocket).hold()
    finally:
        services.roster.connections -= 1


class _Conversation:
    def __init__(self, services: Services, websocket: WebSocket) -> None:
        self._services = services
        self._websocket = websocket
        self._link: Link | None = None

    async def hold(self) -> None:
        """Until either side ends it."""
        try:
            async with asyncio.timeout(constants.RECEIVE_DEADLINE_SECONDS):
                link = await self._register()
        except Rejected as rejected:
            await self._turn_away(rejected.refusal)
        except TimeoutError:
            late = f"no register within {constants.RECEIVE_DEADLINE_SECONDS:g} s"
            await self._turn_away(Refusal("INVALID_REQUEST", late))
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
        """Bind the name that is asked for. Raises: Rejected."""
        if self._services.roster.connections > constants.MAX_SESSIONS:
            raise Rejected("QUOTA_EXCEEDED", f"{constants.MAX_SESSIONS} sessions are open already", "Try again later")
        frame = await self._next()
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
        link.woken.set()  # what it missed
        welcome = {"secret": secret, "agent": agent, "hub_id": self._services.hub.hub_id}
        await self._say("welcome", welcome, answered.seq, answered.now)
        return link

    async def _prove(self, agent: str, key: str) -> str:
        """``key``, once the client has shown that it has its private half. Raises: Rejected."""
        nonce, hub = secrets.token_hex(32), self._services.hub
        await self._say("challenge", {"nonce": nonce, "hub_id": hub.hub_id}, hub.state.seq, hub.now())
        frame = await self._next()
        if not isinstance(frame, ProveFrame):
            raise Rejected("NOT_AUTHORISED", "a challenge is answered by a frame of type prove")
        statement = "\n".join(("synapse-git session", hub.hub_id, agent, nonce))
        return verified_key(key, frame.signature, statement.encode())

    async def _listen(self, link: Link) -> None:
        clock, due = asyncio.get_running_loop().time, 0.0
        async for text in self._texts():
            due = max(due, clock() - _SAVED_S) + 1 / constants.FRAMES_PER_SECOND
            # Meanwhile nothing more is read from it, so the client's own sending comes to a stand.
            await asyncio.sleep(due - clock())
            try:
                await self._answer(link, _frame(text))
            except Rejected as rejected:
                await self._refuse(rejected.refusal)

    async def _answer(self, link: Link, frame: AnyFrame) -> None:
        state, now = self._services.hub.state, self._services.hub.now()
        match frame:
            case PresenceFrame():
                agents = [{"agent": agent, "since": state.names.live[agent].at} for agent in sorted(state.names.live)]
                await self._say("presence", {"agents": agents}, state.seq, now)
            case ChatFrame():
                await self._chat(link, frame)
            case AckFrame():
                command = Acknowledge(agent=link.agent, session=link.secret_sha256, seq=max(0, frame.seq))
                await self._decided("acked", await self._services.transact(command))
            case ReleaseFrame():
                answered = await self._services.transact(ReleaseName(agent=link.agent, session=link.secret_sha256))
                # Else everyone connected under the name is told that it ends; see the roster.
                if isinstance(answered.outcome, Refusal):
                    await self._refuse(answered.outcome)
            case RegisterFrame() | ProveFrame():
                raise Rejected("INVALID_REQUEST", f"this session is registered as {link.agent}")
            case _:
                assert_never(frame)

    async def _chat(self, link: Link, frame: ChatFrame) -> None:
        services = self._services
        try:
            to = frame.to and addressee(services, recipient(services, peer(self._websocket), frame.to))
            command = checked(made_from(frame, SendMessage, agent=link.agent, session=link.secret_sha256, to=to))
        except Rejected as rejected:
            await self._refuse(rejected.refusal, client_msg_id=frame.client_msg_id)
            return
        if host := host_of(services, command.to):
            await self._carry(host, replace(command, session=""))
        else:
            await self._decided("sent", await services.transact(command), client_msg_id=frame.client_msg_id)

    async def _carry(self, host: str, command: SendMessage) -> None:
        """To an agent of another hub's, which answers."""
        found = await self._services.forwarder.ask(host, "/v2/messages", msgspec.json.encode(command))
        if isinstance(found, Refusal):
            await self._refuse(found, client_msg_id=command.client_msg_id)
        else:
            members = {**found.document, "client_msg_id": command.client_msg_id}
            # Its seq counts another journal's events, and who resumes counts ours.
            hub = self._services.hub
            await self._say("refused" if found.reason else "sent", members, hub.state.seq, hub.now())

    async def _decided(self, kind: str, answered: Answered, **members: Any) -> None:
        if isinstance(answered.outcome, Refusal):
            await self._refuse(answered.outcome, **members)
        else:
            await self._say(kind, {**answered.outcome.answer, **members}, answered.seq, answered.now)

    async def _push(self, link: Link) -> None:
        """Tell what nobody asked for: messages, in the hub's order, as fast as they are read; and the end."""
        with suppress(WebSocketDisconnect):
            while link.ending is None:
                await link.woken.wait()
                link.woken.clear()
                state, now = self._services.hub.state, self._services.hub.now()
                for message in state.mail.waiting(link.agent, now, link.told):
                    link.told = message.seq
                    await self._say("message", message.document(), message.seq, now)
            await self._websocket.close(*link.ending)

    async def _turn_away(self, refusal: Refusal) -> None:
        await self._refuse(refusal)
        await self._websocket.close(_CLOSE_CODES.get(refusal.reason, constants.IDENTITY_CLOSE_CODE), refusal.reason)

    async def _refuse(self, refusal: Refusal, **members: Any) -> None:
        state, now = self._services.hub.state, self._services.hub.now()
        await self._say("refused", problem_document(refusal, state.seq, now) | members, state.seq, now)

    async def _say(self, kind: str, members: dict[str, Any], seq: int, now: float) -> None:
        if self._websocket.application_state is WebSocketState.DISCONNECTED:
            raise WebSocketDisconnect
        # "type" of a problem document is a URN; on this wire it tells frames apart.
        document = {**members, "type": kind, "seq": seq, "now": now}
        await self._websocket.send_text(msgspec.json.encode(document).decode())

    async def _next(self) -> AnyFrame:
        async for text in self._texts():
            return _frame(text)
        raise WebSocketDisconnect

    async def _texts(self) -> AsyncIterator[str]:
        while (message := await self._websocket.receive())["type"] == "websocket.receive":
            # Binary frames are no JSON texts; they are refused as such.
            yield message.get("text") or ""


def _frame(text: str) -> AnyFrame:
    """What a session sent. Raises: Rejected."""
    return parse(text.encode(), AnyFrame)  # type: ignore[arg-type]  # a union is no type to mypy
