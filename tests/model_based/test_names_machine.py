"""Compares the hub's registry of agent names with a dictionary model, also across restarts.

A name never has two holders, and nobody can use a held name without its secret.
"""

from dataclasses import dataclass
from typing import Any

from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import invariant, rule

from synapse_git.base.constants import DEFAULT_LEASE_OFFLINE_TTL
from synapse_hub.core.commands import BindName, Command, EndSessions, ReclaimName, ReleaseName, SendMessage
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.state import State, apply_all
from synapse_hub.journal.rows_and_snapshots import capture, restore
from tests.faults.scale import times
from tests.model_based.core import CoreMachine

NAMES = st.sampled_from(["ana", "ben"])
SECRETS = st.sampled_from(["s1", "s2"])
USERS = st.sampled_from(["uid:1", "uid:2"])
KEYS = st.sampled_from(["", "k1", "k2"])


@dataclass
class Owner:
    """The session that holds a name. ``gone`` is when it disconnected, or None while it is connected."""

    secret: str
    user: str
    gone: float | None = None


class NamesMachine(CoreMachine):
    def __init__(self) -> None:
        super().__init__()
        self.owners: dict[str, Owner] = {}
        # For each name, its pinned key and the user who pinned it.
        self.pins: dict[str, tuple[str, str]] = {}

    def owner(self, name: str) -> Owner | None:
        found = self.owners.get(name)
        over = found is None or (found.gone is not None and self.now >= found.gone + DEFAULT_LEASE_OFFLINE_TTL)
        return None if over else found

    def reason(self, command: Command) -> str:
        outcome = self.do(command)
        return outcome.reason if isinstance(outcome, Refusal) else ""

    @rule(name=NAMES, secret=SECRETS, user=USERS, key=KEYS)
    def register(self, name: str, secret: str, user: str, key: str) -> None:
        """A session may register a free name or its own. If a key is pinned, it must present that key."""
        owner, pin = self.owner(name), self.pins.get(name)
        expected = ""
        if owner and (owner.secret, owner.user) != (secret, user):
            expected = "NAME_OWNED"
        elif pin and pin[0] != key:
            expected = "NOT_AUTHORISED"
        assert self.reason(BindName(agent=name, principal=user, secret_sha256=secret, key=key)) == expected
        if not expected:
            self.owners[name] = Owner(secret, user)
            if key:
                self.pins.setdefault(name, (key, user))

    @rule(name=NAMES, secret=SECRETS)
    def disconnect(self, name: str, secret: str) -> None:
        """Only the holding session can disconnect. Ending the session a second time changes nothing."""
        owner = self.owner(name)
        was = owner is not None and owner.secret == secret and owner.gone is None
        assert len(self.do(EndSessions(sessions=((name, secret), (name, secret)))).events) == was
        if was and owner:
            owner.gone = self.now

    @rule(name=NAMES, secret=SECRETS)
    def give_up(self, name: str, secret: str) -> None:
        """The holding session may release its name, connected or not. The name is then free at once."""
        owner = self.owner(name)
        expected = "NAME_OWNED" if owner and owner.secret != secret else ""
        assert self.reason(ReleaseName(agent=name, session=secret)) == expected
        if not expected:
            self.owners.pop(name, None)

    @rule(name=NAMES, user=USERS)
    def reclaim(self, name: str, user: str) -> None:
        """The user of the session or of the pinned key may reclaim a name. That removes both session and key."""
        owner, pin = self.owner(name), self.pins.get(name)
        users = {one for one in (owner and owner.user, pin and pin[1]) if one}
        expected = "NOT_HELD" if not users else "" if user in users else "NOT_AUTHORISED"
        assert self.reason(ReclaimName(agent=name, principal=user)) == expected
        if not expected:
            self.owners.pop(name, None)
            self.pins.pop(name, None)

    @rule(name=NAMES, secret=st.sampled_from(["", "s1", "s2"]))
    def act(self, name: str, secret: str) -> None:
        """Sending under a name requires its secret, unless nobody holds the name."""
        owner = self.owner(name)
        expected = "NAME_OWNED" if owner and owner.secret != secret else ""
        assert self.reason(SendMessage(agent=name, session=secret, to=None, body="x")) == expected

    @rule(seconds=st.sampled_from([1.0, DEFAULT_LEASE_OFFLINE_TTL - 1.0, DEFAULT_LEASE_OFFLINE_TTL]))
    def wait(self, seconds: float) -> None:
        """Time passes."""
        self.now += seconds

    @rule(snapshot=st.booleans())
    def restart(self, snapshot: bool) -> None:
        """INV-RR-1: the rows or a snapshot restore the same names. Every session is then disconnected."""
        rows = (row.event() for row in self.rows)
        again = restore(capture(self.state, b"")) if snapshot else apply_all(State(), rows)
        assert again.names.live == self.state.names.live
        self.state = again
        live: tuple[Any, ...] = tuple((name, bound.secret_sha256) for name, bound in again.names.live.items())
        self.do(EndSessions(sessions=live))
        for owner in self.owners.values():
            owner.gone = self.now if owner.gone is None else owner.gone

    @invariant()
    def each_name_has_the_holder_of_the_model(self) -> None:
        """Each name's holder, connection state and pinned key match the model."""
        for name in ("ana", "ben"):
            found, owner = self.state.names.owner(name, self.now), self.owner(name)
            held = found and (found.secret_sha256, found.principal)
            assert held == (owner and (owner.secret, owner.user))
            assert (name in self.state.names.live) is (owner is not None and owner.gone is None)
            assert self.state.names.key(name) == self.pins.get(name, ("", ""))[0]


TestNames = NamesMachine.TestCase
TestNames.settings = settings(max_examples=times(20, 800), stateful_step_count=40, deadline=None)
