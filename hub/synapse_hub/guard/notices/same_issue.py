"""Tell an agent at its prompt that somebody has a branch, or has claimed a name, for the issue that the prompt names.

Nothing of the prompt leaves this machine. Its issues ("keys") are compared with the names that the hub already knows.
`ConflictNotices` asks for the branches together with the agent's conflicts, so that a hook waits for the survey of the
repository only once.
"""

import time
from collections.abc import Sequence

from synapse_git.agents import issue_keys
from synapse_git.agents.agent_names import session_of
from synapse_git.base import texts
from synapse_git.base.bounded import put_newest
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.repo_paths import from_wire, show
from synapse_git.merging.outlines.unmerged_changes import Wanted
from synapse_git.protocol.unmerged import NAMED_PATHS, UnmergedChange
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects.agent_event import Moment
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services

_KEY = "issue "
_MAX_AGENTS = 1000
_MAX_LISTED = 3
_ADVICE = "If your task may repeat that work, tell the user before you change any file. Otherwise go on."


class SameIssue:
    """The source of these notices for all agents. Each branch and claim is named once in a conversation."""

    def __init__(self, services: Services, sessions: Sessions) -> None:
        self._services = services
        self._sessions = sessions
        self._notices = sessions.notices
        # By agent: the keys of its latest prompt, until its first tool call has been answered. Some programs show the
        # model nothing at a prompt, and a hub that has just started may not know the other machines' branches yet.
        self._asked: dict[str, frozenset[str]] = {}

    def note_event(self, run: HookRun) -> None:
        """Remember the issues of a prompt. If the agent's context was cleared, forget what it has been told."""
        event = run.event
        if event.moment is Moment.PROMPT and event.prompt and not event.subagent:
            put_newest(self._asked, run.agent, issue_keys.of_prompt(event.prompt), _MAX_AGENTS)
        elif event.moment is Moment.START and event.source == "clear":
            self._asked.pop(run.agent, None)
            self._notices.forget_key(run.agent, *self._notices.told_keys(run.agent, _KEY))

    def note_write(self, agent: str, here: Checkout) -> None:
        """Remember the branch on which the agent has written. It stays no news when the agent switches to another."""
        branch = refs.branch(here.git_dir)
        if issue_keys.of_name(branch):
            self._notices.remember_if_new(session_of(agent), _branch_key(here, show(branch)))

    def wanted(self, agent: str) -> Wanted | None:
        """Select the branches for the agent's issues. Return None if it has no issue to hear about."""
        keys = self._asked.get(agent)
        if not keys:
            return None
        # One further file shows that the list is not complete.
        return Wanted(branch=lambda name: not keys.isdisjoint(issue_keys.of_name(name)), max_paths=NAMED_PATHS + 1)

    def tell(self, run: HookRun, here: Checkout, changes: Sequence[UnmergedChange] | None) -> None:
        """Add the claims and the `wanted` ``changes`` that the agent has not heard of to this hook's answer.

        ``changes`` is None if the survey has not answered. The next hook then asks again.
        """
        asked = self._asked.get(run.agent)
        if not asked:
            return
        if changes is not None and run.event.moment is Moment.AFTER:
            self._asked.pop(run.agent, None)
        rows, told = self._claims(run.agent, here, asked), list[str]()
        for change in changes or ():
            side = change.side
            if not self._notices.has_told(run.agent, key := _branch_key(here, side.name_on_remote, side.machine)):
                issue = min(asked & issue_keys.of_name(side.name_on_remote), default="")
                rows[key] = f"  {issue}: {change.describe(time.time())}"
                # The same branch may appear later as its fetched copy.
                told.append(_branch_key(here, side.name_on_remote))
        if rows:
            lines = ["synapse-git: Somebody may already be working on this issue:", *[*rows.values()][:_MAX_LISTED]]
            if len(rows) > _MAX_LISTED:
                lines.append(f"  and {len(rows) - _MAX_LISTED} more:  synapse-git status --all-hosts")
            self._notices.say(run.agent, "\n".join([*lines, _ADVICE]), [*rows, *told])

    def _claims(self, agent: str, here: Checkout, asked: frozenset[str]) -> dict[str, str]:
        """Describe the claims of others on names for the ``asked`` issues, by the key under which each is told."""
        rows = {}
        for claim in self._services.claims.of_all_machines(here.namespace(), NAMES_TREE):
            for name in map(from_wire, claim.paths):
                issues = asked & issue_keys.of_name(name)
                if not issues or claim.revoked or self._sessions.is_held_for(agent, claim):
                    continue
                if not self._notices.has_told(agent, key := f"{_KEY}claim {claim.tree} {claim.holder} {name}"):
                    age = texts.span(self._services.hub.now() - claim.granted_at)
                    rows[key] = f"  {min(issues)}: {texts.safe(claim.holder)} claimed the name {show(name)} {age} ago"
        return rows


def _branch_key(here: Checkout, branch: str, machine: str = "") -> str:
    """Return the key under which a branch is stored as told. Two machines may each start a branch of one name."""
    return f"{_KEY}branch {here.common_dir} {machine} {branch}"
