"""Decide which claims do not stop a commit because of who makes the commit.

The user may commit files that their own agents have claimed, if the policy allows that. An agent with hooks may commit
files that the user has claimed, once the user approves. A command under `synapse-git run` may commit the files that the
run has claimed.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum, auto

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.repo.spelling import Spelling
from synapse_hub.guard.claims.checking.line_claims import LineClaims
from synapse_hub.guard.claims.checking.proposed_change import Action, ProposedChange
from synapse_hub.service.services import Services


class _Committer(Enum):
    """The cases in which the author of a commit may pass somebody's claim."""

    # The user commits from a terminal, and `ownAgents` lets them include the files of their own agents.
    USER = auto()
    # The same, but from an editor that also hosts agents which use our MCP server. It may be one of those agents.
    USER_OR_MCP_AGENT = auto()
    # Git runs under a program that hosts agents which use our MCP server. Only their own claims are passed.
    MCP_AGENT = auto()
    # An agent with hooks, through which the user can be asked about the user's own claims.
    AGENT_THAT_CAN_ASK = auto()


class SessionExemptions:
    """The `Exemptions` that follow from this machine's sessions."""

    def __init__(self, services: Services, lines: LineClaims) -> None:
        self._claims = services.claims
        self._lines = lines
        self._sessions = lines.sessions
        self._persons = lines.persons

    def lent_paths(self, change: ProposedChange) -> set[str]:
        """Return the changed paths that a `synapse-git run` has claimed for the author, spelled as in claims."""
        return self._lines.lent_for_commit(change.author.name, change.here, change.changed.paths)

    def outranked(self, change: ProposedChange, paths: Sequence[str]) -> Callable[[str], bool] | None:
        """Return a test for the holders whose claims do not count, or None if all claims count.

        If the user's claims are exempted for an agent, the caller asks the user for approval instead.
        """
        mcp_agents = change.author.mcp_agents
        match self._committer(change):
            case _Committer.USER:
                # A session's name is one that we generate for this machine's agents, such as `claude-1`.
                return agent_names.is_session
            case _Committer.USER_OR_MCP_AGENT:
                return lambda holder: holder in mcp_agents or self._yields_to_editor(holder, mcp_agents)
            case _Committer.MCP_AGENT:
                return lambda holder: holder in mcp_agents
            case _Committer.AGENT_THAT_CAN_ASK if self._persons.held_paths(change.here, paths):
                return self._persons.is_person
        return None

    def _committer(self, change: ProposedChange) -> _Committer | None:
        author = change.author
        if not author.person and self._sessions.has_hooks(author.name):
            # An agent that overrides the guard has given its reason, so the user is not asked.
            return None if change.overriding else _Committer.AGENT_THAT_CAN_ASK
        if author.is_user and change.policy.own_agents == "allow":
            return _Committer.USER_OR_MCP_AGENT if author.mcp_agents else _Committer.USER
        return _Committer.MCP_AGENT if author.mcp_agents else None

    def _yields_to_editor(self, holder: str, mcp_agents: frozenset[str]) -> bool:
        """Return true if a commit from the editor that hosts ``mcp_agents`` may include the files of ``holder``."""
        # If none of the editor's agents holds a claim, assume that the user is committing.
        is_by_agent = any(map(self._claims.owned, mcp_agents))
        if is_by_agent and not self._sessions.lets_others_build_on(holder):
            return False
        return agent_names.is_session(holder) and not agent_names.is_mcp_agent(holder)

    def remarks(self, change: ProposedChange, outranked: Mapping[str, Sequence[str]]) -> Iterator[str]:
        """Yield messages that tell the user which agents' claimed files the change includes.

        ``outranked`` has those files, by holder.
        """
        # `picks_writers` means that `synapse-git commit` was told whose work to commit, so no remark is needed.
        if not change.author.person or change.author.picks_writers:
            return
        for owner, claimed in outranked.items():
            shown = texts.few([*map(repo_paths.show, Spelling(change.here).all(claimed))], 1)
            if self._sessions.actors.is_in_turn(owner):
                yield f"{owner} was still working on {shown}"
            elif change.action is Action.COMMIT:
                yield f"this commit includes {shown}, on which {owner} has worked"
