"""Independent models of the hub's rules for claims (`Shadow`) and for messages (`Talk`).

The state machines send each request to both the hub's core and a model, and compare the results. The models use only
plain dictionaries, lists and tuples, without indexes. They import neither the product's decisions nor its scope
algebra, so a bug there shows as a disagreement.
"""

from dataclasses import dataclass, field, replace

CAP = 128
Parts = tuple[str, ...]


def parts(path: str) -> Parts:
    """Split a path: ``a/b`` becomes ("a", "b"), and the root becomes ()."""
    return tuple(path.split("/")) if path else ()


def overlapping(a: Parts, b: Parts) -> bool:
    """Is one a prefix of the other, part by part?"""
    shorter = min(len(a), len(b))
    return a[:shorter] == b[:shorter]


@dataclass(frozen=True)
class Lease:
    """A claim as the model sees it.

    Attributes:
        paths: Never empty. The whole tree is {()}.
        grants: The epoch and paths of each grant since the claim began.
    """

    owner: str
    principal: str
    tree: str
    paths: frozenset[Parts]
    ttl: float
    ends: float
    epoch: int
    version: int = 0
    status: str = "claimed"
    checkpoint: object = None
    grants: tuple[tuple[int, frozenset[Parts]], ...] = ()

    def since(self, path: Parts) -> float:
        """Return the epoch since which the lease has continuously held all of ``path``, or else infinity."""
        found = float("inf")
        for epoch, paths in reversed(self.grants):
            if not any(path[: len(held)] == held for held in paths):
                break
            found = epoch
        return found


@dataclass
class Shadow:
    """The expected registry of claims.

    A method for a request returns the expected reason for refusing it. If the request must be granted, the method
    applies it to the model and returns ''.
    """

    leases: dict[tuple[str, str], Lease] = field(default_factory=dict)
    kept: dict[tuple[str, str], object] = field(default_factory=dict)
    principals: dict[str, str] = field(default_factory=dict)
    epoch: int = 0

    def live(self, now: float) -> dict[tuple[str, str], Lease]:
        """Return the leases that are live at ``now``. A lease that ends exactly then has expired."""
        return {key: lease for key, lease in self.leases.items() if lease.ends > now}

    def blockers(self, agent: str, ns: str, tree: str, paths: frozenset[Parts], now: float) -> set[tuple[str, str]]:
        """Return the keys of other agents' live claims in ``tree`` that overlap ``paths``."""
        return {
            key
            for key, lease in self.live(now).items()
            if lease.owner != agent
            and (lease.tree == tree and (tree != "" or key[0] == ns))
            and any(overlapping(a, b) for a in lease.paths for b in paths)
        }

    def claim(
        self,
        now: float,
        agent: str,
        principal: str,
        key: tuple[str, str],
        tree: str | None,
        paths: list[str] | None,
        ttl: float | None,
        add: bool,
        epoch: int | None = None,
    ) -> str:
        """Take or renew a claim. Return the reason for refusal, or ''."""
        held = self.live(now).get(key)
        if held and held.owner != agent:
            return "LEASE_LIVE"
        if epoch is not None and (held is None or held.epoch != epoch):
            return "STALE_EPOCH" if held else "NOT_HELD"
        if held is None and paths is None:
            return "INVALID_SCOPE"
        if held and tree is not None and tree != held.tree:
            return "INVALID_SCOPE"
        there = held.tree if held else tree or ""
        asked = None if paths is None else frozenset(parts(path) for path in paths) or frozenset({()})
        if held and asked is None:
            wanted = held.paths
        elif held and add:
            assert asked is not None
            wanted = held.paths | asked
        else:
            assert asked is not None
            wanted = asked
        if () in wanted:
            wanted = frozenset({()})
        if self.blockers(agent, key[0], there, wanted, now):
            return "SCOPE_CONFLICT"
        mine = [other for other, lease in self.live(now).items() if lease.principal == principal]
        if not (held and held.principal == principal) and len(mine) >= CAP:
            return "QUOTA_EXCEEDED"
        self.epoch += 1
        before = self.leases.get(key)
        resumed = before.checkpoint if before else self.kept.get(key)
        status = held.status if held else "claimed"
        ttl = ttl or (held.ttl if held else 3600.0)
        grants = (*(held.grants if held else ()), (self.epoch, wanted))
        self.leases[key] = Lease(
            agent,
            principal,
            there,
            wanted,
            ttl,
            now + ttl,
            self.epoch,
            status=status,
            checkpoint=resumed,
            grants=grants,
        )
        self.kept.pop(key, None)
        self.principals[agent] = principal
        return ""

    def fenced(self, now: float, agent: str, key: tuple[str, str], epoch: int | None, force: bool = False) -> str:
        """Return the reason why ``agent`` may not act on the lease, or '' if it may."""
        held = self.live(now).get(key)
        if held is None:
            return "NOT_HELD"
        if held.owner != agent and not force:
            return "NOT_OWNER"
        if epoch is not None and epoch != held.epoch:
            return "STALE_EPOCH"
        return ""

    def release(self, now: float, agent: str, key: tuple[str, str], epoch: int | None, force: bool) -> str:
        """Release a claim. Its checkpoint is kept only if the release is forced."""
        if refused := self.fenced(now, agent, key, epoch, force):
            return refused
        lease = self.leases.pop(key)
        if force and lease.checkpoint is not None:
            self.kept[key] = lease.checkpoint
        return ""

    def release_paths(
        self, now: float, agent: str, key: tuple[str, str], epoch: int | None, force: bool, paths: list[str]
    ) -> str:
        """Take paths out of a claim. The rest keeps its end. The rest and paths taken by force each use an epoch."""
        if refused := self.fenced(now, agent, key, epoch, force):
            return refused
        held, gone = self.leases[key], frozenset(map(parts, paths))
        if not gone or not gone <= held.paths:
            return "INVALID_SCOPE"
        if gone == held.paths:
            return self.release(now, agent, key, epoch, force)
        rest, number = held.paths - gone, self.epoch + 1
        self.leases[key] = replace(held, paths=rest, epoch=number, grants=(*held.grants, (number, rest)))
        self.principals[held.owner] = held.principal
        self.epoch += 2 if force else 1
        return ""

    def update(
        self, now: float, agent: str, key: tuple[str, str], epoch: int | None, version: int | None, status: str
    ) -> str:
        """Set a claim's status, and increment its version."""
        if refused := self.fenced(now, agent, key, epoch):
            return refused
        held = self.leases[key]
        if version is not None and version != held.version:
            return "VERSION_MISMATCH"
        self.leases[key] = replace(held, version=held.version + 1, status=status)
        return ""

    def checkpoint(self, now: float, agent: str, key: tuple[str, str], epoch: int | None, data: object) -> str:
        """Store ``data`` as a claim's checkpoint."""
        if refused := self.fenced(now, agent, key, epoch):
            return refused
        self.leases[key] = replace(self.leases[key], checkpoint=data)
        return ""

    def handoff(self, now: float, agent: str, key: tuple[str, str], epoch: int | None, to: str) -> str:
        """Hand a claim to the agent ``to``.

        The claim then counts against the quota of the recipient's last known principal, or else the giver's.
        """
        if refused := self.fenced(now, agent, key, epoch):
            return refused
        held = self.leases[key]
        if to == agent:
            return "INVALID_REQUEST"
        if self.blockers(to, key[0], held.tree, held.paths, now) - {key}:
            return "SCOPE_CONFLICT"
        principal = self.principals.get(to, held.principal)
        mine = [other for other, lease in self.live(now).items() if lease.principal == principal]
        if principal != held.principal and len(mine) >= CAP:
            return "QUOTA_EXCEEDED"
        self.epoch += 1
        self.leases[key] = replace(
            held, owner=to, principal=principal, ends=now + held.ttl, epoch=self.epoch, version=0
        )
        self.principals[to] = principal
        return ""

    def touch(self, now: float, agent: str) -> None:
        """Model a heartbeat: renew each of the agent's leases that has less than three quarters left."""
        for key, lease in self.live(now).items():
            if lease.owner == agent and lease.ends - now < 0.75 * lease.ttl:
                self.leases[key] = replace(lease, ends=now + lease.ttl)

    def conflicts(self, now: float, agent: str, ns: str, tree: str, path: str) -> set[tuple[str, str]]:
        """Return the keys of the claims that block ``agent`` from changing ``path``.

        These are other agents' claims in ``tree`` and in the namespace's shared tree. A shared claim does not count if
        the agent's own claim came first.
        """
        wanted = parts(path)
        found = self.blockers(agent, ns, tree, frozenset({wanted}), now)
        own = [lease for key, lease in self.live(now).items() if (key[0], lease.owner, lease.tree) == (ns, agent, tree)]
        for key in self.blockers(agent, ns, "", frozenset({wanted}), now):
            shared = self.leases[key]
            inside = {wanted} | {held for _, paths in shared.grants for held in paths if held[: len(wanted)] == wanted}
            contested = [one for one in inside if shared.since(one) < float("inf")]
            if not any(all(lease.since(one) < shared.since(one) for one in contested) for lease in own):
                found.add(key)
        return found


DAY = 86_400.0
MONTH = 30 * DAY


@dataclass(frozen=True)
class Said:
    """A message in the model.

    Attributes:
        to: The recipient, or None for a broadcast.
        about: The subject of a notice from the hub itself.
    """

    seq: int
    at: float
    sender: str
    to: str | None
    body: str
    about: str = ""


@dataclass
class Talk:
    """The expected inboxes, notes and offers, as plain lists that are searched linearly.

    Attributes:
        bounds: How many of each are kept: broadcasts, direct messages per mailbox, direct messages in total, notices
            per mailbox, notes per task, notes per agent, notes in total, and offers.
    """

    bounds: tuple[int, int, int, int, int, int, int, int]
    hub: str
    said: list[Said] = field(default_factory=list)
    marks: dict[str, int] = field(default_factory=dict)
    notes: list[tuple[float, str, str, str]] = field(default_factory=list)
    offers: list[tuple[float, float, str, str]] = field(default_factory=list)
    told: dict[tuple[str, str], float] = field(default_factory=dict)

    def _letters(self, to: str | None = None) -> list[Said]:
        return [one for one in self.said if one.to and one.sender != self.hub and to in (None, one.to)]

    def send(self, seq: int, now: float, sender: str, to: str | None, body: str) -> str:
        """Store a message and return '', or return the expected reason for refusing it."""
        chat, box, letters, *_ = self.bounds
        if to is not None:
            fresh = [one for one in self._letters() if one.at > now - MONTH]
            if sum(one.to == to for one in fresh) >= box or len(fresh) >= letters:
                return "QUOTA_EXCEEDED"
            self.said = [one for one in self.said if one.to is None or one.sender == self.hub or one.at > now - MONTH]
        self.said.append(Said(seq, now, sender, to, body))
        spoken = [one for one in self.said if one.to is None]
        gone = {one.seq for one in spoken[: max(len(spoken) - chat, 0)]}
        self.said = [one for one in self.said if one.seq not in gone]
        return ""

    def notify(self, seq: int, now: float, to: str, about: str) -> bool:
        """Store a notice for ``to``, and return true if the hub must send it.

        The same notice is sent at most once in ten minutes. A full mailbox drops its oldest notices.
        """
        if self.told.get((to, about), -1e18) > now - 600.0:
            return False
        self.told[to, about] = now
        self.said = [one for one in self.said if one.sender != self.hub or one.at > now - MONTH]
        self.said.append(Said(seq, now, self.hub, to, "", about))
        mine = [one.seq for one in self.said if one.sender == self.hub and one.to == to]
        gone = set(mine[: max(len(mine) - self.bounds[3], 0)])
        self.said = [one for one in self.said if one.seq not in gone]
        return True

    def acknowledge(self, agent: str, seq: int, newest: int) -> int:
        """Mark the agent's messages up to ``seq`` as read, and return its new watermark."""
        self.marks[agent] = max(self.marks.get(agent, 0), min(seq, newest))
        self.said = [one for one in self.said if one.to != agent or one.seq > self.marks[agent]]
        return self.marks[agent]

    def waiting(self, agent: str, now: float, after: int = 0) -> list[int]:
        """Return the sequence numbers of the agent's unread messages."""
        after = max(after, self.marks.get(agent, 0))
        return [
            one.seq
            for one in self.said
            if one.seq > after and (one.to == agent or (one.to is None and one.sender != agent and one.at > now - DAY))
        ]

    def note(self, now: float, agent: str, task: str, text: str) -> None:
        """Store a note, unless it repeats the agent's last note."""
        own = [one for one in self.notes if one[1] == agent]
        if own and own[-1][2:] == (task, text):
            return
        self.notes = [one for one in self.notes if one[0] > now - MONTH] + [(now, agent, task, text)]
        of_task, of_agent, in_all = self.bounds[4:7]
        if task:
            self._shed(of_task, [one for one in self.notes if one[2] == task])
        self._shed(of_agent, [one for one in self.notes if one[1] == agent])
        self._shed(in_all, list(self.notes))

    def _shed(self, most: int, group: list[tuple[float, str, str, str]]) -> None:
        for one in group[: max(len(group) - most, 0)]:
            self.notes.remove(one)

    def offer(self, now: float, agent: str, name: str, ttl: float) -> None:
        """Store an offer. It replaces the agent's earlier offer of the same name."""
        kept = [one for one in self.offers if one[1] > now and one[2:] != (agent, name)]
        self.offers = [*kept, (now, now + ttl, agent, name)][-self.bounds[7] :]

    def listed(self, now: float) -> list[tuple[float, float, str, str]]:
        """Return the offers that have not expired."""
        return [one for one in self.offers if one[1] > now]
