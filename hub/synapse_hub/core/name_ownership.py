"""Decide which session may act under an agent's name, so that one session cannot act as another.

A name is bound to the first session that registers it. The session identifies itself with a secret, of which this
module sees only the digest. After the session disconnects, the name stays reserved for it for
`DEFAULT_LEASE_OFFLINE_TTL`. A session can also "pin" a public key to the name. From then on, only a session with that
key may bind the name.

The size limits of the tables are enforced again whenever an event is applied, and so also in a replay (Spec: INV-RR-2).
"""

from synapse_git.base.constants import (
    DEFAULT_LEASE_OFFLINE_TTL,
    KEY_RETENTION_SECONDS,
    MAX_BOUND_NAMES,
    MAX_PINNED_KEYS,
)
from synapse_git.base.texts import shell_operand
from synapse_hub.core.commands import BindName, EndSessions, ReclaimName, ReleaseName
from synapse_hub.core.events import (
    Event,
    KeyPinned,
    NameBound,
    NameDisconnected,
    NameReclaimed,
    NameReleased,
    event_from,
)
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State

# ---- decisions ----


def name_owned_refusal(state: State, agent: str, session: str, now: float) -> Refusal | None:
    """Refuse with NAME_OWNED if the name ``agent`` is bound to another session.

    ``session`` is the digest of the caller's secret, or '' if it gave none.
    """
    owner = state.names.owner(agent, now)
    if owner is None or owner.secret_sha256 == session:
        return None
    return _bound_elsewhere_refusal(state, agent, now)


def decide_bind(state: State, command: BindName, now: float) -> Outcome:
    """Bind a free name to a session, or reconnect the session that has the name.

    If the command has a key, the key is pinned to the name. If a key is already pinned, the command must have that key.

    Refuses with NAME_OWNED (another session has the name), NOT_AUTHORISED (the key is missing or wrong),
    QUOTA_EXCEEDED.
    """
    names = state.names
    owner = names.owner(command.agent, now)
    # The principal is the operating system user behind the session.
    if owner and (owner.secret_sha256, owner.principal) != (command.secret_sha256, command.principal):
        return _bound_elsewhere_refusal(state, command.agent, now)
    pinned = names.key(command.agent)
    if pinned and command.key != pinned:
        return _wrong_key_refusal(command)
    if refused := _refusal_if_full(state, command, now, known=owner is not None, pinned=bool(pinned)):
        return refused
    events: list[Event] = []
    if command.agent not in names.live:
        events.append(event_from(NameBound, command, now))
    if command.key and not pinned:
        events.append(event_from(KeyPinned, command, now))
    return Decided(events, {"agent": command.agent})


def decide_end(state: State, command: EndSessions, now: float) -> Decided:
    """Record that these sessions have disconnected. Their names stay reserved for a while."""
    disconnected = [
        agent
        for agent, secret in command.sessions
        if (owner := state.names.live.get(agent)) and owner.secret_sha256 == secret
    ]
    return Decided([NameDisconnected(at=now, agent=agent) for agent in dict.fromkeys(disconnected)], {})


def decide_free(state: State, command: ReleaseName, now: float) -> Decided:
    """Release a session's name, if it is bound."""
    owner = state.names.owner(command.agent, now)
    return Decided([NameReleased(at=now, agent=command.agent)] if owner else [], {"agent": command.agent})


def decide_reclaim(state: State, command: ReclaimName, now: float) -> Outcome:
    """Free a name at the request of the user it belongs to, who needs neither the secret nor the key.

    The session's secret and the pinned key are both forgotten. Claims are not affected.

    Refuses with NOT_HELD, NOT_AUTHORISED.
    """
    owner = state.names.owner(command.agent, now)
    pin = state.names.keys.get(command.agent)
    # The users to whom the name belongs: that of its session, and that of its pinned key. ``pin`` is ``(time, key)``.
    principals = {record.principal for record in (owner, pin and pin[1]) if record}
    if not principals:
        return Refusal("NOT_HELD", f"the name {command.agent} is bound to no session and no key is pinned to it")
    if command.principal not in principals:
        return Refusal("NOT_AUTHORISED", f"the name {command.agent} belongs to {min(principals)}")
    return Decided(
        [event_from(NameReclaimed, command, now)],
        {"agent": command.agent, "was_connected": command.agent in state.names.live},
    )


def _bound_elsewhere_refusal(state: State, agent: str, now: float) -> Refusal:
    free_at = state.names.free_at(agent)
    holder = "a session that is connected"
    if free_at is not None:
        holder = f"a session that disconnected and may come back for another {max(1, round(free_at - now))} s"
    return Refusal(
        "NAME_OWNED",
        f"the name {agent} is bound to {holder}",
        "Act from within that session (it has SYNAPSE_SESSION), choose another name with --agent, "
        f"or take the name back: synapse-git names reclaim {shell_operand(agent)}",
    )


def _wrong_key_refusal(command: BindName) -> Refusal:
    given = "another one was given" if command.key else "none was given"
    return Refusal(
        "NOT_AUTHORISED",
        f"a key is pinned to the name {command.agent}, and {given}",
        f"Register with the key that was first used, or take the name back: "
        f"synapse-git names reclaim {shell_operand(command.agent)}",
    )


def _refusal_if_full(state: State, command: BindName, now: float, *, known: bool, pinned: bool) -> Refusal | None:
    """Refuse with QUOTA_EXCEEDED if the table of names or of keys is full of entries that sessions may still rely on.

    ``known`` is true if the name is already bound, and ``pinned`` if it already has a key.
    """
    # ``live`` has the names of connected sessions, and ``absent`` those that are reserved for disconnected ones.
    live, absent, keys = state.names.live, state.names.absent, state.names.keys
    if not known and not absent.has_room(now, DEFAULT_LEASE_OFFLINE_TTL, MAX_BOUND_NAMES - len(live)):
        return Refusal("QUOTA_EXCEEDED", f"{MAX_BOUND_NAMES} names are bound already", "Try again later")
    if command.key and not pinned and not keys.has_room(now, KEY_RETENTION_SECONDS, MAX_PINNED_KEYS):
        return Refusal(
            "QUOTA_EXCEEDED",
            f"{MAX_PINNED_KEYS} keys are pinned already",
            "Register without a key, or take back names that nobody uses: synapse-git names reclaim NAME",
        )
    return None
