"""Classify the writer of a line from the viewpoint of the acting agent: itself, the user, a working agent, and so on.

The resulting `Relation` selects a row in the permission table of `agents.rights`. Start at `Viewpoint.relation`.

A line always keeps its recorded writer, so that the turn which wrote it can be undone. But the line can be "passed" to
a successor, and then counts as if the successor had written it. The agents that have a line now are its "holders". A
handoff, a takeover and the end of a delegate store the successor in `Writer.passed_to`. Between the tries of a run or
the passes of a loop nothing is stored, because the successor follows from the `Actor` records.

Terms:

- A "delegate" is a session that another agent, its "starter", started and waits for.
- A "run" is a `synapse-git run` command. The sessions that it starts for its task are its "workers", or "tries".
- A "loop" is a series of unattended sessions with the same first prompt in one checkout. Each session is a "pass".
- A session is "open" until it has ended.
- A change is "doubtful" if either an agent or the user may have made it.
"""

import os
from collections.abc import Collection, Iterable
from functools import cached_property

from msgspec.structs import replace

from synapse_git.agents import agent_names, rights
from synapse_git.agents.actor import OVER, Actor, ActorKind
from synapse_git.agents.known_actors import ActorState, KnownActors, WorkState
from synapse_git.agents.rights import Relation, Verb
from synapse_git.history.lines.writers import Writer, Writers

# If the writer has one of these relations to the agent, the agent counts as the writer's successor.
_PREDECESSOR_RELATIONS = (Relation.OWN, Relation.PASSED)
_BY_ACTIVITY = {WorkState.WORKING: Relation.WORKING, WorkState.WAITING: Relation.WAITING, WorkState.IDLE: Relation.IDLE}


class Viewpoint:
    """How one agent sees the writers of lines at one moment.

    Args:
        agent: the name of the acting agent, or '' for the user.
        named: the writers that a command names. A run, or an agent without hooks, only holds lines if it is named.
        givers: named writers whose lines count as their own again, although they were passed to a successor.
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
        """Return the relation of a line's writer to the agent.

        If the writer is one of several candidates, return the best protected relation. The caller must handle doubtful
        changes itself.
        """
        holders = self._holders(writer)
        # `Relation` is ordered from the least to the best protected. A change without holders is the user's.
        strictest = max(map(self.relation_to, holders), default=Relation.USER_OR_ENDED)
        is_received = holders != writer.agents and agent_names.related(holders[0], self.agent)
        if is_received or (strictest is Relation.OWN and self._is_from_before_run(writer)):
            return Relation.PASSED
        return strictest

    def relation_to(self, name: str) -> Relation:
        """Return the relation that applies to the lines which the agent ``name`` holds now."""
        me, other = self._me, self._actors.get(name)
        is_own_run = me.kind is ActorKind.WORKER and name == me.run_name
        if is_own_run or agent_names.related(name, self.agent):
            return Relation.OWN
        if self.is_open(name):
            return self._relation_to_open(name)
        # `parent` is whoever a session works for. So this ended session has worked for the acting agent.
        if other and other.parent and other.parent in (me.key, self.agent):
            return Relation.PASSED
        # An ended session's lines count as the user's, unless that session had ended before the acting agent's began.
        if not self._actors.get(self.agent) or not self._actors.has_preceded(name, me):
            return Relation.USER_OR_ENDED
        if other and me.has_task_of(other):
            return Relation.OWN
        if other and me.has_loop_of(other):
            return Relation.PASSED
        return Relation.LEFT_OVER

    def is_open(self, name: str) -> bool:
        """Return true if the session of the agent ``name`` has not ended."""
        return self._actors.state(name) is ActorState.OPEN

    def may_act_for(self, name: str, root: str) -> bool:
        """Return true if the agent may run `commit`, `undo` or `redo` for ``name`` in the checkout at ``root``."""
        if agent_names.related(name, self.agent):
            return not agent_names.acts_for(name, self.agent)  # a subagent may not act for its session
        # `places` are the checkouts in which the session was started, and `made` are the worktrees that it has created.
        works_there = os.path.realpath(root) in map(os.path.realpath, (*self._me.places, *self._me.made))
        return works_there and rights.allows(self.relation_to(name), Verb.TAKE)

    def successor(self, writer: Writer) -> str:
        """Return the name of the agent that holds this writer's change now, or '' if the writer still holds it."""
        if not writer.agents or any(map(writer.may_be, self._givers)):
            return ""
        holders = self._holders(writer)
        # A change that may be the user's, or that came from Git, is only passed on by a stored `Writer.passed_to`.
        if self._named and not writer.is_doubtful and writer.how != "git":
            if run := self._named_run(writer, holders):
                return run
            if self.agent and all(map(self._is_predecessor, holders)):
                return self._me.name
        return holders[0] if holders != writer.agents else ""

    def writer(self, writer: Writer) -> Writer:
        """Return ``writer`` with its successor in its place, if it has a successor."""
        if successor := self.successor(writer):
            return replace(writer, agents=(successor,), subagent="", passed_to="")
        return writer

    def writers(self, writers: Iterable[Writer]) -> Writers:
        """Return the writers, each replaced by its successor if it has one."""
        return frozenset(map(self.writer, writers))

    def writers_for_edit(self, writers: Iterable[Writer]) -> Writers:
        """Like `writers`, but another open agent's lines count as the acting agent's if it may edit them."""
        owners = set()
        for owner in self.writers(writers):
            may_edit = not owner.is_doubtful and any(map(self._may_edit_lines_of, owner.agents))
            owners.add(Writer((self.agent,)) if may_edit else owner)
        return frozenset(owners)

    def _relation_to_open(self, name: str) -> Relation:
        """Return the relation to an open session.

        The answer is cached, so that one check reads the session's state only once, and never sees two different
        states.
        """
        if name not in self._open_relations:
            if any(agent_names.related(name, starter) for starter in self._starters):
                self._open_relations[name] = Relation.STARTER
            else:
                self._open_relations[name] = _BY_ACTIVITY[self._actors.activity(name)]
        return self._open_relations[name]

    def _holders(self, writer: Writer) -> tuple[str, ...]:
        """Return the agents that hold this writer's change now.

        For an agent outside a loop, the lines of the loop's ended passes belong to the pass that is running now.
        """
        marked = self._marked_holders(writer)
        if not self.agent or len(marked) != 1 or writer.is_doubtful or writer.how == "git":
            return marked
        earlier = self._actors.get(marked[0])
        # Only an unattended session has a `request`, the digest of its first prompt. A session inside a run (its
        # `Actor.holder` is set) is not a pass of a loop. Its lines stay with its run, even if another run uses the same
        # prompt.
        if earlier is None or not earlier.request or earlier.holder or self._me.has_loop_of(earlier):
            return marked
        running = self._actors.running_pass_after(earlier)
        return (running.name,) if running else marked

    def _marked_holders(self, writer: Writer) -> tuple[str, ...]:
        """Return the successor that `Writer.passed_to` names, or the writer's own agents if it names no known agent."""
        key = writer.passed_to
        if not key:
            return writer.agents
        if key == self._me.parent:
            # The lines were passed to the acting agent's own parent. The agents that one script starts must see each
            # other's changes in the same way, whether the user or an agent started the script. So lines of a sibling,
            # or of another try at the same task, stay with that session.
            for other in filter(None, map(self._actors.get, (*writer.agents, *writer.awaited_by))):
                if self._me.is_sibling_of(other) or self._me.has_task_of(other):
                    return (other.name,)
        name = key if key in self._named else self._actors.name_of(key)
        return (name,) if name else writer.agents

    def _named_run(self, writer: Writer, holders: Iterable[str]) -> str:
        """Return the run in which the change was made, if the command names that run, and otherwise ''.

        One session may have been resumed in several runs, so the runs recorded with the change take precedence.
        """
        actors = [self._actors.get(holder) or Actor(holder) for holder in holders]
        if not writer.passed_to:
            # `awaited_by` has the sessions and the runs that waited for the writer. Keep the runs.
            recorded = [name for name in writer.awaited_by if not agent_names.is_session(name)]
            # `OVER` is the PID of a session that has ended.
            if recorded or all(actor.pid == OVER for actor in actors):
                return next((name for name in recorded if name in self._named), "")
        runs = {actor.run_name for actor in actors}
        return runs.pop() if len(runs) == 1 and runs <= self._named else ""

    def _is_from_before_run(self, writer: Writer) -> bool:
        """Return true if an earlier try made the change before its session was resumed inside this run."""
        run = self._me.run_name
        return bool(run) and run not in (*writer.awaited_by, *writer.agents) and not writer.may_be(self.agent)

    def _is_predecessor(self, name: str) -> bool:
        return not agent_names.related(name, self.agent) and self.relation_to(name) in _PREDECESSOR_RELATIONS

    def _may_edit_lines_of(self, name: str) -> bool:
        relation = self.relation_to(name)
        return relation.is_live and rights.allows(relation, Verb.EDIT)

    @cached_property
    def _me(self) -> Actor:
        return self._actors.get(self.agent) or Actor(self.agent)

    @cached_property
    def _starters(self) -> list[str]:
        return self._actors.starters(self.agent)
