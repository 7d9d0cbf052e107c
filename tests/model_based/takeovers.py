"""A state machine in which three machines pass lockable files around, over a network that delays and repeats requests.

A request is built from the owner's state at one step, and may arrive at any later step. The model knows, for each file,
who holds it with which versions, and who held it before. Spec: INV-LK-2, INV-LK-3
"""

from typing import NamedTuple

from hypothesis import strategies as st
from hypothesis.stateful import initialize, invariant, precondition, rule

from synapse_git.claimed_work.report import FileLine, WorkReport
from synapse_hub.core.claim_parts import MAX_EARLIER_HOLDERS
from synapse_hub.core.commands import (
    DropEarlier,
    EndMerged,
    ExpireDue,
    RecordEvent,
    ReleaseClaim,
    ReportWork,
    TakeClaim,
    TakeOver,
)
from synapse_hub.core.events import NamespaceGoverned
from synapse_hub.core.refusals import Decided
from synapse_hub.core.state import State, apply_all
from tests.model_based.core import CoreMachine

NAMESPACE = "acme/art"
# Each person has a machine. Ana's is the team's owner.
ANA, BEN, CYD = PEOPLE = ("ana", "b/ben", "c/cyd")
TTL_S = 10_000.0
OWNS_TEAM = RecordEvent(
    event=NamespaceGoverned(at=0.0, namespace=NAMESPACE, owner="a", mine=True, remotes=(), exclusion="repository")
)

_FILES = ("boat.png", "dock.png")
_PEOPLE = st.sampled_from(PEOPLE)
_PATHS = st.lists(st.sampled_from(_FILES), min_size=1, unique=True).map(tuple)
_IS_LATE = st.sampled_from([False, False, False, True])


def key_of(person):
    return NAMESPACE, f"lockable:{person[-3:]}"


def task_of(person):
    """Return the fields with which a command names the lockable claim of ``person``."""
    return {"agent": person, "namespace": NAMESPACE, "task_id": key_of(person)[1]}


def take(person, paths, lines=()):
    """Build the request that a hub sends for changed files. With ``lines``, it takes them over."""
    principal = f"{person.removesuffix(person[-3:])}uid:1"
    fields = task_of(person) | {"principal": principal, "add": True, "until_merged": True, "ttl_s": TTL_S}
    return TakeOver(**fields, paths=paths, lines=lines) if lines else TakeClaim(**fields, paths=paths)


class _Holding(NamedTuple):
    """``versions`` are those that the holder has reported. The other fields are set when the file is taken over."""

    person: str
    versions: tuple[str, ...] = ()
    epoch: int = 0
    ends_at: float = 0.0


class TakeoverMachine(CoreMachine):
    def __init__(self):
        super().__init__()
        self.do(OWNS_TEAM)
        self.sent = []
        self.saves = 0
        # The holders of each file, oldest first. The last one holds it now.
        self.lines = {path: [] for path in _FILES}

    def claim_of(self, person):
        claim = self.state.live(key_of(person), self.now)
        return claim if claim and not claim.revoked else None

    def new_version(self):
        self.saves += 1
        return f"v{self.saves}"

    def send(self, command, is_late):
        self.sent.append(command)
        if not is_late:
            self.deliver(command)

    @initialize(person=_PEOPLE)
    def begin(self, person):
        self.save(person, _FILES, is_late=False)
        self.report(person, count=1, is_late=False)

    @rule(person=_PEOPLE, paths=_PATHS, is_late=_IS_LATE)
    def save(self, person, paths, is_late):
        self.send(take(person, paths), is_late)

    @rule(person=_PEOPLE, paths=_PATHS, most=st.sampled_from([2, 2, 1]), is_late=_IS_LATE)
    def go_on(self, person, paths, most, is_late):
        """Change the files on top of ``most`` of their holders' versions."""
        builds_on = {path: line[-1].versions[:most] if line else () for path, line in self.lines.items()}
        lines = tuple(FileLine(path, (self.new_version(),), builds_on[path]) for path in paths)
        self.send(take(person, paths, lines), is_late)

    @rule(person=_PEOPLE, count=st.integers(1, 2), is_late=_IS_LATE)
    def report(self, person, count, is_late):
        if claim := self.claim_of(person):
            versions = tuple(self.new_version() for _ in range(count))
            report = WorkReport(lines=tuple(FileLine(path, versions) for path in claim.paths))
            self.send(ReportWork(**task_of(person), epoch=claim.epoch, report=report), is_late)

    @rule(path=st.sampled_from(_FILES), is_all=st.booleans(), is_late=_IS_LATE)
    def give_up(self, path, is_all, is_late):
        for holding in self.lines[path][-1:]:
            epoch = self.claim_of(holding.person).epoch
            self.send(ReleaseClaim(**task_of(holding.person), epoch=epoch, paths=None if is_all else (path,)), is_late)

    @rule(path=st.sampled_from(_FILES), is_merged=st.booleans(), is_late=_IS_LATE)
    def end_for_good(self, path, is_merged, is_late):
        """The holder's version is merged, or Ana forces the file away."""
        for holding in self.lines[path][-1:]:
            fields = task_of(holding.person) | {"epoch": self.claim_of(holding.person).epoch, "paths": (path,)}
            self.send(
                EndMerged(**fields) if is_merged else ReleaseClaim(**fields | {"agent": ANA}, force=True), is_late
            )

    @rule(path=st.sampled_from(_FILES), index=st.integers(0, 2), is_late=_IS_LATE)
    def drop_earlier(self, path, index, is_late):
        if index < len(line := self.lines[path]) - 1:
            self.send(DropEarlier(**task_of(line[-1].person), earlier_epoch=line[index].epoch, paths=(path,)), is_late)

    @precondition(lambda self: self.sent)
    @rule(data=st.data())
    def deliver_any(self, data):
        """A request arrives late, or once more."""
        self.deliver(data.draw(st.sampled_from(self.sent[-6:])))

    @rule(seconds=st.sampled_from([1.0, 100.0, 0.6 * TTL_S]), sweeps=st.booleans())
    def wait(self, seconds, sweeps):
        self.now += seconds
        for line in self.lines.values():
            if line and not self.claim_of(line[-1].person):
                line.clear()
        if sweeps:
            self.do(ExpireDue(tasks=tuple(sorted(self.state.claims))))

    def deliver(self, command):
        """Let the core decide, and move the model on. `holders_match_the_model` compares the two."""
        before = self.state
        is_accepted = isinstance(self.do(command), Decided)
        if isinstance(command, TakeClaim):
            assert is_accepted == self.may_take(before, command)
        if not is_accepted:
            assert self.state.claims == before.claims
            return
        claim = before.claims.get((NAMESPACE, command.task_id))
        assert command.epoch is None or command.epoch == claim.epoch
        match command:
            case TakeClaim():
                self.follow_take(before, command)
            case ReportWork():
                for line in command.report.lines:
                    self.lines[line.path][-1] = _Holding(command.agent, line.versions)
            case DropEarlier():
                (path,) = command.paths
                if path in claim.paths:
                    self.lines[path] = [one for one in self.lines[path] if one.epoch != command.earlier_epoch]
            case ReleaseClaim(force=False) if not claim.revoked:
                self.follow_return(before, command.paths or claim.paths)
            case _ if not claim.revoked:
                self.lines[command.paths[0]].clear()

    def may_take(self, state, command):
        # A revoked claim keeps its task and its files until its holder's machine has heard of its end.
        for claim in state.claims.values():
            stands_in_the_way = claim.holder != command.agent and not set(claim.paths).isdisjoint(command.paths)
            if claim.revoked and claim.live(self.now) and (claim.task_id == command.task_id or stands_in_the_way):
                return False
        builds_on = {line.path: set(line.builds_on) for line in getattr(command, "lines", ())}
        for path in command.paths:
            for held in self.lines[path][-1:]:
                goes_on = held.versions and builds_on.get(path, set()).issuperset(held.versions)
                if held.person != command.agent and not goes_on:
                    return False
        return True

    def follow_take(self, before, command):
        versions = {line.path: line.versions for line in getattr(command, "lines", ())}
        for path in command.paths:
            line = self.lines[path]
            if line and line[-1].person == command.agent:
                line[-1] = _Holding(command.agent, versions.get(path, line[-1].versions))
                continue
            if line:
                hers = before.claims[key_of(line[-1].person)]
                line[-1] = line[-1]._replace(epoch=hers.epoch, ends_at=hers.lease_expires_at)
                rest = self.claim_of(hers.holder)
                assert not rest or before.epoch < rest.epoch < self.claim_of(command.agent).epoch
            self.lines[path] = [*line[-MAX_EARLIER_HOLDERS:], _Holding(command.agent, versions.get(path, ()))]

    def follow_return(self, before, paths):
        latest_end = max(one.ends_at for path in paths for one in self.lines[path])
        for path in paths:
            line = self.lines[path]
            giver = line.pop()
            if not line:
                continue
            hers, rest = line[-1], before.claims.get(key_of(line[-1].person))
            is_ending = rest and (rest.revoked or not rest.live(self.now))
            if hers.ends_at <= self.now or is_ending or hers.person == giver.person:
                line.clear()
                continue
            line[-1] = _Holding(hers.person, hers.versions)
            returned = self.claim_of(hers.person)
            assert returned.epoch > before.epoch
            assert returned.lease_expires_at <= (rest.lease_expires_at if rest else latest_end)

    @invariant()
    def holders_match_the_model(self):
        """A file has at most one holder, whose claim knows her versions and the holders before her."""
        for path, line in self.lines.items():
            claims = [claim for person in PEOPLE if (claim := self.claim_of(person)) and path in claim.paths]
            assert [claim.holder for claim in claims] == [one.person for one in line[-1:]]
            for claim in claims:
                parts = [*(part for part in claim.earlier if path in part.paths), claim]
                found = [(part.holder, part.line_of(path).versions if part.line_of(path) else ()) for part in parts]
                assert found == [(one.person, one.versions) for one in line]

    def teardown(self):
        assert apply_all(State(), (row.event() for row in self.rows)) == self.state
