"""What the writer of a line is to the agent that acts: the row in the table of `agents.rights`.

A line keeps its recorded writer, so that its turn can be undone. Once it has passed to a successor, it counts as if
that one had written it. A handoff, a takeover and a delegate's end store this in `Writer.passed_to`. Between the
tries of a run and the passes of a loop nothing is stored, since it follows from their `Actor` records.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable
from functools import cached_property

from msgspec.structs import replace

from synapse_git.agents import agent_names, rights
from synapse_git.agents.actor import OVER, Actor, ActorKind
from synapse_git.agents.known_actors import ActorState, KnownActors, WorkState
from synapse_git.agents.rights import Relation, Verb
from synapse_git.history.lines.writers import Writer, Writers

_TAKEN_ON = (Relation.OWN, Relation.PASSED)
_BY_ACTIVITY = {WorkState.WORKING: Relation.WORKING, WorkState.WAITING: Relation.WAITING, WorkState.IDLE: Relation.IDLE}


class Viewpoint:
    """How ``agent`` sees the writers at one moment; '' stands for the person.

    ``named``: the writers that a command names. A run, and an agent without hooks, has lines only when it is named.
    ``givers``: named writers whose passed lines count as theirs again.
    """

    def __init__(
        self, actors: KnownActors, agent: str = "", named: Collection[str] = (), givers: Collection[str] = ()
    ) -> None:
        self._actors = actors
        self.agent = agent
        self._named = {agent, *named} - {""}
        self._givers = givers
        self._open_relations: dict[str, Relation] = {}

    def relation(self, writer: Writer) -> Relation:
        """Find the row for a line. Of several candidates the best protected counts. Doubt is the caller's matter."""
        holders = self._holders(writer)
        found = max(map(self.relation_to, holders), default=Relation.PERSONS)
        is_received = holders != writer.agents and agent_names.related(holders[0], self.agent)
        if is_received or (found is Relation.OWN and self._is_from_before_run(writer)):
            return Relation.PASSED
        return found

    def relation_to(self, name: str) -> Relation:
        """Find the row for the lines that the agent ``name`` has now."""
        me, other = self._me, self._actors.get(name)
        is_own_run = me.kind is ActorKind.WORKER and name == me.run_name
        if is_own_run or agent_names.related(name, self.agent):
            return Relation.OWN
        if self.is_open(name):
            return self._relation_to_open(name)
        if other and other.parent and other.parent in (me.key, self.agent):
            return Relation.PASSED
        if not self._actors.get(self.agent) or not self._actors.has_preceded(name, me):
            return Relation.PERSONS
        if other and me.has_task_of(other):
            return Relation.OWN
        if other and me.has_loop_of(other):
            return Relation.PASSED
        return Relation.LEFT_OVER

    def is_open(self, name: str) -> bool:
        """Check whether the session of this agent has not ended."""
        return self._actors.state(name) is ActorState.OPEN

    def may_act_for(self, name: str, root: str) -> bool:
        """May the agent name this writer in `commit`, `undo` and `redo`, in the checkout at ``root``?"""
        if agent_names.related(name, self.agent):
            return not agent_names.acts_for(name, self.agent)  # a subagent does not speak for its session
        works_there = os.path.realpath(root) in map(os.path.realpath, (*self._me.places, *self._me.made))
        return works_there and rights.allows(self.relation_to(name), Verb.TAKE)

    def successor(self, writer: Writer) -> str:
        """Name the agent that has this writer's change now; '' if it is still the writer's."""
        if not writer.agents or any(map(writer.may_be, self._givers)):
            return ""
        holders = self._holders(writer)
        # What may be the person's, or came from Git, follows nobody.
        if self._named and not writer.is_doubtful and writer.how != "git":
            if run := self._named_run(writer, holders):
                return run
            if self.agent and all(map(self._is_predecessor, holders)):
                return self._me.name
        return holders[0] if holders != writer.agents else ""

    def writer(self, writer: Writer) -> Writer:
        """Put the successor, if there is one, in the place of ``writer``."""
        if successor := self.successor(writer):
            return replace(writer, agents=(successor,), subagent="", passed_to="")
        return writer

    def writers(self, writers: Iterable[Writer]) -> Writers:
        """Apply `writer` to each."""
        return frozenset(map(self.writer, writers))

    def writers_for_edit(self, writers: Iterable[Writer]) -> Writers:
        """As `writers`, but the lines of another open agent count as this one's if it may edit them."""
        owners = set()
        for owner in self.writers(writers):
            is_lent = not owner.is_doubtful and any(map(self._lends_lines, owner.agents))
            owners.add(Writer((self.agent,)) if is_lent else owner)
        return frozenset(owners)

    def _relation_to_open(self, name: str) -> Relation:
        """The answer is kept, so that one check sees an agent in one state, and reads that state once."""
        if name not in self._open_relations:
            if any(agent_names.related(name, starter) for starter in self._starters):
                self._open_relations[name] = Relation.STARTER
            else:
                self._open_relations[name] = _BY_ACTIVITY[self._actors.activity(name)]
        return self._open_relations[name]

    def _holders(self, writer: Writer) -> tuple[str, ...]:
        """To an agent outside a loop, the lines of its ended passes belong to the pass that runs now."""
        marked = self._marked_holders(writer)
        if not self.agent or len(marked) != 1 or writer.is_doubtful or writer.how == "git":
            return marked
        earlier = self._actors.get(marked[0])
        # A worker's lines stay with its run, although other runs may use the same prompt.
        if earlier is None or not earlier.request or earlier.holder or self._me.has_loop_of(earlier):
            return marked
        running = self._actors.running_pass_after(earlier)
        return (running.name,) if running else marked

    def _marked_holders(self, writer: Writer) -> tuple[str, ...]:
        """Follow the stored mark. Without one that counts, the writer's candidates have the line."""
        key = writer.passed_to
        if not key:
            return writer.agents
        if key == self._me.parent:
            # A script's agents must see each other's work alike, whether the person or an agent has started it.
            for other in filter(None, map(self._actors.get, (*writer.agents, *writer.awaited_by))):
                if self._me.is_sibling_of(other) or self._me.has_task_of(other):
                    return (other.name,)
        name = key if key in self._named else self._actors.name_of(key)
        return (name,) if name else writer.agents

    def _named_run(self, writer: Writer, holders: Iterable[str]) -> str:
        """Find the named run in which the change was made. A session may have been resumed in several."""
        actors = [self._actors.get(holder) or Actor(holder) for holder in holders]
        if not writer.passed_to:
            recorded = [name for name in writer.awaited_by if not agent_names.is_session(name)]
            if recorded or all(actor.pid == OVER for actor in actors):
                return next((name for name in recorded if name in self._named), "")
        runs = {actor.run_name for actor in actors}
        return runs.pop() if len(runs) == 1 and runs <= self._named else ""

    def _is_from_before_run(self, writer: Writer) -> bool:
        """Has an earlier try written it before its session was resumed inside the run?"""
        run = self._me.run_name
        return bool(run) and run not in (*writer.awaited_by, *writer.agents) and not writer.may_be(self.agent)

    def _is_predecessor(self, name: str) -> bool:
        return not agent_names.related(name, self.agent) and self.relation_to(name) in _TAKEN_ON

    def _lends_lines(self, name: str) -> bool:
        relation = self.relation_to(name)
        return relation.is_live and rights.allows(relation, Verb.EDIT)

    @cached_property
    def _me(self) -> Actor:
        return self._actors.get(self.agent) or Actor(self.agent)

    @cached_property
    def _starters(self) -> list[str]:
        return self._actors.starters(self.agent)
