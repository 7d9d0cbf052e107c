"""Decide which claims do not stop a commit because of who makes the commit.

The user may commit files that their own agents have claimed, if the policy allows that. An agent with hooks may commit
files that the user has claimed, once the user approves. A command under `synapse-git run` may commit the files that the
run has claimed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.repo.spelling import Spelling
from synapse_hub.guard.claims.line_claims import LineClaims
from synapse_hub.guard.claims.proposed_change import Action, ProposedChange
from synapse_hub.service.services import Services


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
        author = change.author
        # `has_agents` is true for the user for whom this machine's agents work. `is_session` below is true for the
        # names that we generate for those agents, such as `claude-1`.
        outranks_sessions = author.has_agents and change.policy.own_agents == "allow"
        can_ask = not author.person and self._sessions.has_hooks(author.name)

        def yields_to_mcp_agent(holder: str) -> bool:
            if holder in author.mcp_agents:
                return True
            # Git runs under a program, such as an editor, that also hosts agents which use our MCP server. If none of
            # those agents holds a claim, assume that the user is committing from the editor.
            is_by_agent = any(map(self._claims.owned, author.mcp_agents))
            if is_by_agent and not self._sessions.lets_others_build_on(holder):
                return False
            return outranks_sessions and agent_names.is_session(holder) and not agent_names.is_mcp_agent(holder)

        if author.mcp_agents and not can_ask:
            return yields_to_mcp_agent
        if outranks_sessions:
            return agent_names.is_session
        if can_ask and not change.overriding and self._persons.held_paths(change.here, paths):
            return self._persons.is_person
        return None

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
