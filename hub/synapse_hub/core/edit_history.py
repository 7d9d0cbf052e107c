"""Who changed which file of a checkout, whose unfinished work it is, and who had claimed it. Pure.

An agent changed a file if its edit tool wrote it, or if it changed while one of its commands ran. Unfinished work is
that of whoever began it: an agent's if it began to differ from ``HEAD`` that way, else the person's, and so is whatever
is doubtful. What a session leaves behind is the person's until another agent edits it.

All instants are Unix seconds by the wall clock, since they are compared with the times of files.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Any, Literal, TypeVar

import msgspec

from synapse_git import agent_names, repo_paths
from synapse_git.constants import EDIT_INTENT_SECONDS, MAX_NAMED_CONFLICTS, MAX_REMEMBERED_EDITS, PRESENCE_SECONDS
from synapse_git.repo_paths import to_wire
from synapse_hub.core import path_index
from synapse_hub.core.claim import Claim, comparable, tree_key
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import ForeignEditSeen, Holder
from synapse_hub.core.state import State

PERSON = ""
# In the place of an agent's name, with the id of its session behind it: that has ended. No name begins so.
_LEFT = "\n"
MEMORY_S = 86_400.0
# A tool that did not say so before tells of its edit a little later, and may have a formatter run over it after that.
_AROUND_S = 2.0
# A command that never tells of its end has ended after so long.
_LONGEST_COMMAND_S = 3600.0
# File systems stamp files with a clock that is a little behind.
_CLOCK_STEP_S = 0.1
_MAX_PER_FILE = 16
_MAX_COMMANDS = 2000
_MAX_AGENTS = 1000

T = TypeVar("T")


class Act(msgspec.Struct, array_like=True):
    """An agent writes from ``start`` to ``end``, which is a guess until it has ``ended``."""

    agent: str
    start: float
    end: float
    ended: bool = True

    def finish(self, at: float) -> None:
        if not self.ended:
            self.end, self.ended = at, True

    def at_work(self, at: float, longer_s: float = 0.0) -> bool:
        return self.start - _CLOCK_STEP_S <= at <= self.end + longer_s

    def writes_since(self, since: float) -> bool:
        """Did it begin after that, or is it not over?"""
        return self.start >= since or (not self.ended and since < self.end)


class Change(msgspec.Struct, array_like=True):
    """``content``: any name for it, '' for a deleted file, None where the file is as HEAD has it again.

    ``foreign``: somebody else had claimed the file, so far as is known.
    """

    at: float
    content: str | None
    foreign: bool = False


class _File(msgspec.Struct):
    """``finished``: when it was last committed, so that what differs since was begun since."""

    edits: list[Act] = []
    changes: list[Change] = []
    finished: float = 0.0


class EditHistory(msgspec.Struct):
    """Can be written to a file as it is, and read back."""

    files: dict[str, _File] = {}
    commands: list[Act] = []
    # When each agent was last at work here.
    active: dict[str, float] = {}
    # Who began each unfinished file, complete as of ``settled``; and which agent is to commit it, having named it then.
    owners: dict[str, str] = {}
    settled: float = 0.0
    named: dict[str, tuple[str, float]] = {}

    # ---- what is heard ----

    def editing(self, path: str, agent: str, at: float) -> None:
        _append(self._file(path).edits, Act(agent, at, at + EDIT_INTENT_SECONDS, ended=False))
        self.enter(agent, at)

    def refused(self, path: str, agent: str) -> None:
        """The edit that `editing` told of is not made after all: another agent was quicker."""
        edits = self._file(path).edits
        if begun := next((one for one in reversed(edits) if one.agent == agent and not one.ended), None):
            edits.remove(begun)

    def wrote(self, path: str, agent: str, at: float) -> None:
        edits = self._file(path).edits
        if begun := next((one for one in edits if one.agent == agent and not one.ended and at < one.end), None):
            begun.finish(at)
        else:
            _append(edits, Act(agent, at - _AROUND_S, at))
        self.enter(agent, at)

    def begin_edits(self, agent: str, begun: Mapping[str, float | None], since: float) -> None:
        """An agent may edit these files, each of which differs from ``HEAD`` since then, or not at all.

        ``since``: when it asked, so that this edit itself does not count.
        """
        lately = self._lately()
        for path, changed_at in begun.items():
            owner = _LEFT if changed_at is None else self._owner(path, changed_at, agent, lately, since)
            self.owners[path] = agent if owner.startswith(_LEFT) else owner

    def begin_command(self, agent: str, unfinished: Mapping[str, float], at: float) -> None:
        """A command of an agent is about to run. ``unfinished``: all that differs, and when each last changed."""
        lately = self._lately()
        # Git names a submodule as one. It is that of whoever has begun all that is known in it.
        within: dict[str, dict[str, str]] = {}
        for path, owner in self.owners.items():
            if path not in unfinished and (above := next(filter(unfinished.get, repo_paths.upwards(path)), None)):
                within.setdefault(above, {})[path] = owner
        self.owners = {path: self._owner(path, changed_at, "", lately) for path, changed_at in unfinished.items()}
        for above, inner in within.items():
            owner, *others = {*inner.values()}
            self.owners |= inner if others else {**inner, above: owner}
        # What somebody else has written since it was named was not meant.
        self.named = {
            path: (name, since)
            for path, (name, since) in self.named.items()
            if (changed_at := unfinished.get(path, at)) <= since
            or any(one.agent == name and one.at_work(changed_at) for one in lately)
        }
        self.settled = at
        self.ran(agent, at)

    def ran(self, agent: str, start: float) -> None:
        """A command of an agent runs since ``start``, until `command_ended`."""
        _append(self.commands, Act(agent, start, start + _LONGEST_COMMAND_S, ended=False), _MAX_COMMANDS)
        self.enter(agent, start)

    def command_ended(
        self, agent: str, at: float, untouched: Mapping[str, float] = {}, gone: Mapping[str, float] = {}
    ) -> None:
        """``untouched``: what has changed meanwhile, and when, but not by this command; ``gone``: what is deleted."""
        lately = self._lately()
        others = [one for one in lately if one.agent != agent]
        self.owners |= {path: self._owner(path, changed_at, "", others) for path, changed_at in untouched.items()}
        self.owners |= {path: self._owner(path, changed_at, "", lately) for path, changed_at in gone.items()}
        for act in self.commands:
            if act.agent == agent:
                act.finish(at)
        self.enter(agent, at)

    def saw(self, path: str, at: float, content: str | None, *, foreign: bool = False) -> None:
        """The watcher found a file changed: see `Change`."""
        changes = self._file(path).changes
        if content is None and changes and changes[-1].content is None:
            del changes[-1]  # the later one counts
        if not changes or changes[-1].content != content:
            by_agent = self.owners.get(path) or (changes and changes[-1].content and self.makers(path, changes[-1].at))
            if content and by_agent and not self.makers(path, at) and not self.had(path, content, at):
                self.owners[path] = PERSON  # who writes into an agent's file is to lose nothing by that
            _append(changes, Change(at, content))
            changes.sort(key=lambda change: change.at)  # a commit may be told of before what was committed
        changes[-1].foreign = foreign

    def enter(self, agent: str, at: float) -> None:
        self.active.pop(agent, None)
        self.active[agent] = at
        trim(self.active, _MAX_AGENTS)

    def finished(self, paths: Iterable[str], since: float) -> None:
        """These files were as ``HEAD`` has them at the time ``since``."""
        for path in paths:
            file = self.files.get(path, _File())
            if not any(one.writes_since(since) for one in file.edits):
                file.finished = since
                self.owners.pop(path, None)
                self.named.pop(path, None)

    def leave(self, agent: str, session: str = "") -> None:
        """The session of an agent is over. ``session``: its id, by which it may `resume`."""
        self._rename(lambda name: name == agent or agent_names.acts_for(agent, name), _LEFT + session)

    def resume(self, agent: str, session: str) -> None:
        """A session that was over goes on, as ``agent`` now: what it left behind, and nobody took over, is its own."""
        self._rename(lambda name: name == _LEFT + session, agent)

    def _rename(self, which: Callable[[str], bool], to: str) -> None:
        self.active = {to if which(agent) else agent: at for agent, at in self.active.items()}
        self.owners |= {path: to for path, owner in self.owners.items() if which(owner)}
        for act in self.commands:
            if which(act.agent):
                act.agent = to

    # ---- what follows ----

    def of_others(self, agent: str, unfinished: Mapping[str, float]) -> dict[str, str]:
        """Of files that differ from ``HEAD``, each with when it last changed, those of others; with their owners."""
        lately = self._lately()
        owners = {path: self._owner(path, changed_at, agent, lately) for path, changed_at in unfinished.items()}
        return {
            path: PERSON if owner.startswith(_LEFT) else owner
            for path, owner in owners.items()
            if not agent_names.related(agent, owner)
        }

    def edited_since(self, agent: str, since: float, *, pending: bool = True) -> list[str]:
        """What an agent has begun to edit since then, or is still to write (``pending``)."""
        return [
            path
            for path, file in self.files.items()
            if any(
                one.agent == agent and (one.writes_since(since) if pending else one.start >= since)
                for one in file.edits
            )
        ]

    def last_edit(self, path: str, before: float) -> float:
        """When an agent's tool was last known to be at the file, 0 for never."""
        edits = self.files.get(path, _File()).edits
        return max((one.end if one.ended else one.start for one in edits if one.start < before), default=0.0)

    def _lately(self) -> Collection[Act]:
        """The commands that may have begun what is not in ``owners``."""
        return [one for one in self.commands if one.end >= self.settled]

    def _owner(
        self, path: str, changed_at: float, asker: str, lately: Collection[Act], before: float = math.inf
    ) -> str:
        """Who began ``path``. Acts that began ``before`` count."""
        for above in repo_paths.upwards(path):  # in a submodule, all of which was one entry
            if above in self.owners:
                return self.owners[above]
        file = self.files.get(path, _File())
        for change in reversed(file.changes):  # it may have changed more than once since it began to differ
            if change.content is None or change.at < self.settled:
                break
            changed_at = min(changed_at, change.at)
        edits = (one for one in file.edits if one.start < before and one.end > file.finished)
        found = [one.agent for one in edits if one.at_work(changed_at, _AROUND_S)]
        # What differs since the index or HEAD was moved is older than that.
        found = found or [
            one.agent
            for one in lately
            if one.at_work(changed_at) or (one.start <= self.settled and changed_at <= one.end)
        ]
        return asker if asker in found else found[-1] if found else PERSON

    def makers(self, path: str, at: float) -> set[str]:
        """Every agent that may have changed the file at that instant: by its edit tool, or else by a command."""
        by_tool = {one.agent for one in self.files.get(path, _File()).edits if one.at_work(at, _AROUND_S)}
        by_command = {one.agent for one in self.commands if one.at_work(at)}
        return by_tool or {agent for agent in by_command if not agent.startswith(_LEFT)}

    def before(self, path: str, at: float) -> Change | None:
        """What a file was like before it changed at that instant, as far as anybody saw."""
        return next((one for one in reversed(self.files.get(path, _File()).changes) if one.at < at), None)

    def had(self, path: str, content: str, before: float) -> bool:
        return any(one.content == content and one.at < before for one in self.files.get(path, _File()).changes)

    def present(self, now: float) -> set[str]:
        """Every agent that was at work here within the last hour, and whose session is not over."""
        return {
            agent for agent, at in self.active.items() if at > now - PRESENCE_SECONDS and not agent.startswith(_LEFT)
        }

    def latest(self, most: int) -> dict[str, dict[str, float]]:
        """By agent, what its tools edited, the latest first, and when. Only the last ``most`` files are looked at."""
        found: dict[str, dict[str, float]] = {}
        for path, file in islice(reversed(self.files.items()), most):
            if file.edits:
                last = file.edits[-1]
                found.setdefault(last.agent, {})[path] = last.end if last.ended else last.start
        return found

    def remembers(self, now: float) -> bool:
        """Did anything happen here within a day?"""
        return any(at > now - MEMORY_S for at in self.active.values()) or any(
            file.changes[-1].at > now - MEMORY_S for file in self.files.values() if file.changes
        )

    def _file(self, path: str) -> _File:
        """What is known of a file, which becomes the last one to be forgotten."""
        file = self.files.pop(path) if path in self.files else _File()
        self.files[path] = file
        trim(self.files, MAX_REMEMBERED_EDITS)
        return file


def _append(entries: list[T], entry: T, most: int = _MAX_PER_FILE) -> None:
    """The first entry tells who began, so that the second one goes where there are too many."""
    entries.append(entry)
    if len(entries) > most:
        del entries[1]


def trim(entries: dict[Any, T], most: int) -> None:
    """Forget the oldest where there are more."""
    while len(entries) > most:
        entries.pop(next(iter(entries)), None)


# ---- edits of what others have claimed ----


UNKNOWN = ""

ClaimsAt = Callable[[str], Sequence[Claim]]


class Seen(msgspec.Struct, frozen=True):
    """A file that changed at ``at`` by the wall clock, ``leased_at`` by the clock that leases run on.

    ``state``: it differs from HEAD, is gone, is as HEAD has it again since somebody put it back, or was committed.
    """

    path: str
    at: float
    leased_at: float
    state: Literal["differs", "gone", "restored", "committed"]
    content: str = ""


class Finding(msgspec.Struct, frozen=True):
    """``agent`` changed a file in ``claim``: its holder, another agent, or `UNKNOWN`.

    ``sure``: nothing that anybody may still say would change that.
    """

    seen: Seen
    claim: Claim
    agent: str
    sure: bool

    @property
    def foreign(self) -> bool:
        return self.agent != self.claim.owner

    def document(self) -> dict[str, Any]:
        return {
            "path": to_wire(self.seen.path),
            "owner": self.claim.owner,
            "task_id": self.claim.key[1],
            "namespace": self.claim.key[0],
            "agent": self.agent,
            "restored": self.seen.state == "restored",
            "sure": self.sure,
        }


class Place(msgspec.Struct, frozen=True):
    """A checkout: who is at work in it, and who wrote what. ``settled``: whoever made a change has said so by now."""

    namespace: str
    worktree: str
    present: frozenset[str]
    history: EditHistory
    settled: bool


def find(place: Place, changes: Iterable[Seen], claims_at: ClaimsAt) -> Iterator[Finding]:
    """Who made those of ``changes`` that lie in a claim."""
    for seen in changes:
        claims = claims_at(seen.path) if seen.state != "committed" else ()
        found = [finding for claim in claims if (finding := _judged(place, seen, claim))]
        # Several hold it where a directory changed that has claims in it: a change by any of them is all right.
        if found and len(found) == len(claims):
            yield next((finding for finding in found if not finding.foreign), found[0])


def claims_at(state: State, namespace: str, worktree: str, now: float) -> ClaimsAt:
    """What is claimed at a path here, in the checkout itself or wherever its files count as well."""
    trees = [(tree, state.tree(tree_key(namespace, tree))) for tree in (worktree, "")]

    def found(path: str) -> Sequence[Claim]:
        for tree, root in trees:
            keys = path_index.overlapping(root, comparable(tree, [path])[0])
            if live := [claim for key in dict.fromkeys(keys) if (claim := state.live(key, now))]:
                return live
        return ()

    return found


def _judged(place: Place, seen: Seen, claim: Claim) -> Finding | None:
    """None: it does not matter. An agent is named only by its own word; whoever is alone is the one who edits."""
    restored = seen.state == "restored"
    if seen.leased_at < claim.granted_at or _is_harmless(place.history, seen):
        return None
    makers = place.history.makers(seen.path, seen.at)
    if any(agent_names.related(agent, claim.owner) for agent in makers) or place.present == {claim.owner}:
        return Finding(seen, claim, claim.owner, sure=True)
    agent = min(makers) if len(makers) == 1 else UNKNOWN
    # What was put back may come again, as a hook before a commit does it.
    return Finding(seen, claim, agent, sure=place.settled or (agent != UNKNOWN and not restored))


def _is_harmless(history: EditHistory, seen: Seen) -> bool:
    """Is the file as it was before, and no unfinished work of its holder's is gone by that?"""
    if seen.state == "restored":
        before = history.before(seen.path, seen.at)
        return before is None or before.content is None or before.foreign
    return seen.state == "differs" and history.had(seen.path, seen.content, seen.at)


def evidence(place: Place, findings: Iterable[Finding]) -> list[RecordEvent]:
    """The commands that record the foreign ones of ``findings`` that are sure, one for each writer and holder."""
    groups: dict[tuple[str, str], list[Finding]] = {}
    for finding in findings:
        if finding.foreign and finding.sure:
            groups.setdefault((finding.agent, finding.claim.owner), []).append(finding)
    return [
        RecordEvent(
            ForeignEditSeen(
                at=0.0,
                agent=agent,
                namespace=place.namespace,
                worktree=place.worktree,
                paths=tuple(to_wire(one.seen.path) for one in found[:MAX_NAMED_CONFLICTS]),
                paths_total=len(found),
                holders=tuple(dict.fromkeys(Holder(*one.claim.key, owner) for one in found))[:MAX_NAMED_CONFLICTS],
            )
        )
        for (agent, owner), found in groups.items()
    ]
