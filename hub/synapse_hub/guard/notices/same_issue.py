"""Tell an agent at its prompt that somebody has a branch, or has claimed a name, for the issue that the prompt names.

Say the prompt is "Fix PAY-12", and a colleague has the branch pay-12-rounding. Three calls lead to the notice:

1. `note_event` finds the issue PAY-12 in the prompt. Nothing of the prompt leaves this machine.
2. `wanted` selects the branches of that issue. The caller looks for them, in the same survey as for conflicts.
3. `tell` gets the branches that were found, adds the claimed names, and tells the agent.
"""

import time
from collections.abc import Iterator, Sequence

from synapse_git.agents import issue_keys
from synapse_git.agents.agent_names import session_of
from synapse_git.base.bounded import put_newest
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.repo_paths import from_wire, show
from synapse_git.merging.outlines.unmerged_changes import Wanted
from synapse_git.protocol.unmerged import NAMED_PATHS, UnmergedChange
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects.agent_event import Moment
from synapse_hub.guard.notices import issue_notice
from synapse_hub.guard.notices.issue_notice import Lead
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services

type Issues = frozenset[str]

_MAX_AGENTS = 1000


class SameIssue:
    """The source of these notices for all agents. Each branch and claim is named once in a conversation."""

    def __init__(self, services: Services, sessions: Sessions) -> None:
        self._services = services
        self._sessions = sessions
        self._notices = sessions.notices
        self._issues_by_agent: dict[str, Issues] = {}

    def note_event(self, run: HookRun) -> None:
        """Remember the issues of a prompt. If the agent's context was cleared, forget what it has been told."""
        event, agent = run.event, run.agent
        if event.moment is Moment.PROMPT and event.prompt and not event.subagent:
            put_newest(self._issues_by_agent, agent, issue_keys.of_prompt(event.prompt), _MAX_AGENTS)
        elif event.moment is Moment.START and event.source == "clear":
            self._issues_by_agent.pop(agent, None)
            told_ids = self._notices.told_keys(agent, issue_notice.LEAD_ID_PREFIX)
            self._notices.forget_key(agent, *told_ids)

    def note_write(self, agent: str, here: Checkout) -> None:
        """Count the branch on which an agent writes as told, so that it is never warned of its own branch."""
        branch = refs.branch(here.git_dir)
        if issue_keys.of_name(branch):
            self._notices.remember_if_new(session_of(agent), issue_notice.branch_id(here.common_dir, show(branch)))

    def wanted(self, agent: str) -> Wanted | None:
        """Select the branches for the agent's issues. Return None if it has no issue to hear about."""
        issues = self._issues_by_agent.get(agent)
        if not issues:
            return None
        # One further file shows that the list is not complete.
        return Wanted(branch=lambda name: bool(_issue_in(name, issues)), max_paths=NAMED_PATHS + 1)

    def tell(self, run: HookRun, here: Checkout, branches: Sequence[UnmergedChange] | None) -> None:
        """Add what the agent has not heard of to this hook's answer. ``branches`` is None if the survey is late."""
        issues = self._issues_by_agent.get(run.agent)
        if not issues:
            return
        leads = [*self._claim_leads(run.agent, here, issues), *_branch_leads(branches or (), here, issues)]
        by_id = {lead.id: lead for lead in leads}
        if news := [lead for lead in by_id.values() if not self._notices.has_told(run.agent, lead.id)]:
            self._notices.say(run.agent, issue_notice.text(news), issue_notice.ids(news))

        # Some programs show the model nothing at a prompt, and a new hub may not know other machines' branches yet.
        # So each hook looks again, until a tool call has ended with the survey's answer.
        if branches is not None and run.event.moment is Moment.AFTER:
            self._issues_by_agent.pop(run.agent, None)

    def _claim_leads(self, agent: str, here: Checkout, issues: Issues) -> Iterator[Lead]:
        """Yield the names for these issues that somebody else has claimed."""
        for claim in self._services.claims.of_all_machines(here.namespace(), NAMES_TREE):
            for name in map(from_wire, claim.paths):
                issue = _issue_in(name, issues)
                if issue and not claim.revoked and not self._sessions.is_held_for(agent, claim):
                    yield issue_notice.claim_lead(claim, name, issue, self._services.hub.now())


def _branch_leads(branches: Sequence[UnmergedChange], here: Checkout, issues: Issues) -> Iterator[Lead]:
    for branch in branches:
        issue = _issue_in(branch.side.name_on_remote, issues)
        yield issue_notice.branch_lead(branch, issue, here.common_dir, time.time())


def _issue_in(name: str, issues: Issues) -> str:
    """Return the first of ``issues`` that a branch's or a claim's ``name`` contains, or '' if it contains none."""
    return min(issues & issue_keys.of_name(name), default="")
