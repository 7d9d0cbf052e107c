"""Describe who owns a piece of work, from the viewpoint of the agent whose call is being checked.

An `Owner` has a `Relation`, which selects a row in the permission table of `rights`, and a name to show in messages. An
agent is "live" until its session ends. A "successor" is an agent that has been handed another's work. In names,
"person" means the user.
"""

from dataclasses import dataclass, field, replace

from synapse_git.agents import agent_names
from synapse_git.agents.rights import Relation
from synapse_git.changes.uncommitted.relations import Viewpoint
from synapse_git.history.lines.writers import YOU, Writer, sessions_of


@dataclass(frozen=True, order=True)
class Owner:
    """The holder of lines, a commit, a stash entry, an operation, a worktree or a process.

    Attributes:
        name: the name of a live agent, of a sibling subagent, or of the ended session that has left the lines behind.
        guess: if the writer is only a guess that the acting agent may correct, the name to pass to `synapse-git adopt`.
        may_be_persons: the lines count as a live agent's, although the user may have saved them.
        ended: the ended session that made the work. It only affects the wording of messages.
        giver: the agent that handed the work to its holder. It only affects the wording of messages.
    """

    relation: Relation
    name: str = ""
    guess: str = ""
    may_be_persons: bool = False
    ended: str = field(default="", compare=False)
    giver: str = field(default="", compare=False)

    @property
    def is_live(self) -> bool:
        """Return true if the owner is another agent whose session has not ended."""
        return self.relation.is_live


OWN = Owner(Relation.OWN)
PERSON = Owner(Relation.USER_OR_ENDED)


def of_live(name: str, view: Viewpoint) -> Owner:
    """Return the owner for another agent that is known to be present.

    A script that only holds claims counts as a working agent.
    """
    relation = view.relation_to(name)
    return Owner(relation if relation.is_live else Relation.WORKING, name)


def of_named(name: str, view: Viewpoint, root: str) -> Owner:
    """Return the owner for the writer that a synapse-git command names, in the checkout at ``root``."""
    if name == YOU:
        return PERSON
    if view.may_act_for(name, root):
        return OWN
    return of_live(name, view) if view.is_open(name) else replace(PERSON, ended=name)


def of_writer(writer: Writer, view: Viewpoint) -> Owner:
    """Return the owner of a line that ``writer`` wrote, including how certain that attribution is.

    ``writer.agents`` has several names if the evidence fits them equally well, and none for the user. Two agents are
    "related" if they are the same, or if one is a subagent of the other.
    """
    agent, relation = view.agent, view.relation(writer)
    if successor := view.successor(writer):
        if agent_names.related(successor, agent):
            return OWN if relation is Relation.OWN else Owner(Relation.PASSED, giver=writer.name)
        writer = Writer((successor,))
    # A change that the agent has adopted still counts as the work of those who probably wrote it.
    if writer.adopted_from and writer.may_be(agent):
        return replace(of_writer(Writer(writer.adopted_from, "probably"), view), guess="")
    # The line is the untouched result of a merge, cherry-pick or rebase.
    if writer.how == "git":
        return Owner(Relation.GIT)

    others = [name for name in writer.agents if not agent_names.related(name, agent)]
    live_others = [of_live(name, view) for name in others if view.is_open(name)]
    sessions = " or ".join(sessions_of(writer.agents))
    is_unsure = writer.is_guess or writer.is_uncertain
    guess = sessions if others and is_unsure else ""
    # The user may have made a doubtful change, so it never counts as the agent's own, or as left by an ended session.
    if writer.is_doubtful:
        if live_others and len(others) == len(writer.agents):
            return replace(_best_protected(live_others), may_be_persons=True)
        return Owner(Relation.DOUBTFUL)
    if not writer.may_be(agent):
        if live_others:
            return replace(_best_protected(live_others), guess=guess)
        if relation is Relation.LEFT_OVER:
            return Owner(Relation.LEFT_OVER, sessions)
        return Owner(Relation.USER_OR_ENDED, ended=sessions)
    # The agent may be the writer, but that is not certain. `writer.seen` is set while the tool call is still open, when
    # it may yet turn out that the call was not running at the time of the change.
    if others or writer.seen:
        return Owner(Relation.DOUBTFUL, guess=guess)
    return _of_own_writer(writer, agent)


def _of_own_writer(writer: Writer, agent: str) -> Owner:
    # The agent has taken the change over, by `adopt` or by resetting an ended session's commit.
    if writer.inherited:
        return Owner(Relation.PASSED)
    if writer.is_by_a_sibling_of(agent):
        return Owner(Relation.SIBLING, writer.subagent)
    return Owner(Relation.BACKGROUND) if writer.how == "background" else OWN


def _best_protected(candidates: list[Owner]) -> Owner:
    """Return the candidate with the strongest rights. A greater `Relation` is better protected."""
    return max(candidates, key=lambda owner: owner.relation)
