"""Check that the user has approved an agent's landing, in the cases where `permission` requires an approval.

`land` runs inside an agent's tool call, and cannot ask the user itself. So it refuses, and stores a question. If the
agent's program can show a permission prompt, the user is asked that question when the agent repeats the call. Otherwise
the refusal says how the user can approve.

An approval consists of ids that name what the question showed, such as the last commit of each branch.
`landing_question.ids` builds them.
"""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, nullcontext

from synapse_git.agents import agent_names, consent, pending_calls, process_calls
from synapse_git.agents.consent import ApprovalItem, Topic
from synapse_git.base.errors import Refused
from synapse_git.client.hub_actors import HubActors
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import NotLanded
from synapse_git.landing.stages import landing_question, permission
from synapse_git.landing.stages.destination import Destinations
from synapse_git.landing.stages.people import people_in
from synapse_git.merging.inherited_commits import UnmergedCommit
from synapse_git.repo import commit_lists
lazy from synapse_git.history import opening
lazy from synapse_git.landing.stages import certain_failures


@contextmanager
def applicant(invocation: LandContext) -> Iterator[permission.Applicant]:
    """Yield the calling agent, with the means to look up what it has done.

    The edit history stays open during the block.
    """
    caller, here = invocation.caller, invocation.checkout

    def works_in(root: str) -> bool:
        return any(agent_names.related(name, caller.agent) for name in people_in(invocation, root))

    store = opening.open_store(caller.env, here)
    with closing(store) if store else nullcontext():
        yield permission.Applicant(caller.agent, works_in, caller.hub, store, HubActors(caller.hub))


def require_for_pull(invocation: LandContext, reason: str, ids: tuple[str, ...]) -> None:
    """Raise Refused if the caller is an agent, and the user has not approved this pull.

    ``reason`` says why an approval is needed, and ``ids`` are what the approval must cover.
    """
    caller = invocation.caller
    if not agent_names.by_agent(caller.env):
        return
    call = process_calls.own(caller.hub, caller.agent)
    item = ApprovalItem(landing_question.text("synapse-git land", reason), Topic.BRANCH, ids=ids)
    if not pending_calls.has_yes(caller.hub, call, item):
        fix = pending_calls.refuse_step(caller.hub, call, [item])
        raise Refused(
            {"reason": "NOT_AUTHORISED", "detail": f"this landing needs the user's yes: {reason}", "fix": fix}
        )


class LandingApproval:
    """The approval checks for one run of `land`.

    Methods raise `Refused` if an agent lacks an approval, and may raise `CheckoutError`.
    """

    def __init__(self, invocation: LandContext, request: permission.LandRequest) -> None:
        self._invocation = invocation
        self._here = invocation.checkout
        self._request = request
        is_agent = agent_names.by_agent(invocation.caller.env)
        self.is_needed = is_agent and not permission.is_unrestricted(self._here)

    def check_request(self, chosen: Sequence[Branch], destinations: Destinations) -> None:
        """Check all chosen branches before any of them lands, so that the user gets a single question."""
        if not self.is_needed:
            return
        with applicant(self._invocation) as agent:
            reason = self._reason(chosen, agent)
            if not reason:
                return
            affected = permission.meant_branches(self._here, self._request, chosen)
            # A branch that was started from another unmerged branch "inherits" its commits, which would land too.
            inherited_reason, inherited = permission.against_inherited(
                self._here, affected, lambda branch: destinations.plan(branch).main(), agent
            )
        if self._is_approved():
            return
        # Do not ask if no branch could land anyway. The landing then reports why. If a branch turns out to be able to
        # land after all, `check_branch` asks.
        if not any(self._may_land(branch, destinations) for branch in affected):
            return
        raise self._refusal(permission.joined([reason, inherited_reason]), affected, inherited)

    def check_branch(self, branch: Branch, main: Branch) -> None:
        """Check again with the exact commit that will land. The branch may have got new commits since the question."""
        if not self.is_needed:
            return
        with applicant(self._invocation) as agent:
            reason = self._reason([branch], agent)
        if reason:
            self.require(reason, branch, main)

    def require(
        self, reason: str, branch: Branch, main: Branch, inherited: Sequence[UnmergedCommit] = (), other_way: str = ""
    ) -> None:
        """Raise Refused unless the user has approved landing ``branch`` on ``main``.

        If the branch could not land even with an approval, raise NotLanded instead.

        Args:
            reason: why an approval is needed.
            inherited: commits of other branches that would land too, which the approval must also cover.
            other_way: advice on an alternative, which is appended to the refusal.
        """
        if not self._is_approved(inherited) or self._has_unseen_commits(branch, main):
            self._check_can_land(branch, main)
            raise self._refusal(reason, [branch], inherited, other_way)

    def _may_land(self, branch: Branch, destinations: Destinations) -> bool:
        """Return true if the branch might land once it is approved. For a pull request, rely on the last fetch."""
        try:
            destination = destinations.plan(branch)
        except NotLanded:
            # The plan does not use the network. The real landing may still learn a pull request's base from the remote.
            return self._request.pull_request
        main = destination.main()
        if self._request.everything and branches.is_merged(self._here, branch, main):
            return False
        try:
            self._check_can_land(branch, main)
            destination.check_branch(branch)
        except NotLanded:
            return False
        return True

    def _check_can_land(self, branch: Branch, main: Branch) -> None:
        """Raise NotLanded if the landing would fail even with an approval."""
        if self._request.pull_request:
            certain_failures.check_pull_request(self._invocation, branch, main)
        else:
            certain_failures.check(self._invocation, branch, main)

    def _reason(self, chosen: Sequence[Branch], agent: permission.Applicant) -> str:
        """Return why landing ``chosen`` needs an approval, or '' if it needs none."""
        here, request = self._here, self._request
        return permission.against_request(here, request) or permission.against_branches(here, request, chosen, agent)

    def _is_approved(self, inherited: Sequence[UnmergedCommit] = ()) -> bool:
        # `way` says whether the landing moves the base or opens a pull request. An approval is valid for only one of
        # the two.
        return self._shown_ids().issuperset(landing_question.ids(self._request.way, inherited=inherited))

    def _has_unseen_commits(self, branch: Branch, main: Branch) -> bool:
        """Return true if a commit would land that the approval does not cover.

        The approval covers the commits up to the tips that the question showed. It also covers commits that the
        approved tool call has made itself, as in ``git commit … && synapse-git land``.
        """
        caller = self._invocation.caller
        call = process_calls.own(caller.hub, caller.agent)
        if call is None:
            return True
        seen = [main.commit, *landing_question.approved_tips(self._shown_ids())]
        with applicant(self._invocation) as agent:
            for commit in commit_lists.describe(self._here.common_dir, branch.commit, "--not", *seen, missing="skip"):
                if not permission.is_made_since(agent, commit.id, commit.committed_at, call.began):
                    return True
        return False

    def _shown_ids(self) -> set[str]:
        """Return the ids of everything about branches that the user has approved for the running tool call."""
        caller = self._invocation.caller
        approved = pending_calls.approved(caller.hub, process_calls.own(caller.hub, caller.agent))
        # The empty item serves only to select the approvals of its topic.
        return consent.shown_ids(approved, ApprovalItem("", Topic.BRANCH))

    def _refusal(
        self, reason: str, affected: Sequence[Branch], inherited: Sequence[UnmergedCommit], other_way: str = ""
    ) -> Refused:
        """Store the question, to be asked when the agent repeats the tool call. Return the error to raise now."""
        caller, tips = self._invocation.caller, {branch.name: branch.commit for branch in affected}
        question = landing_question.text("synapse-git land", reason, landing_question.about_tips(self._here, tips))
        item = ApprovalItem(
            question, Topic.BRANCH, ids=landing_question.ids(self._request.way, tips.values(), inherited)
        )
        how_to_approve = pending_calls.refuse_running(caller.hub, process_calls.own(caller.hub, caller.agent), [item])
        detail = f"this landing needs the user's yes: {reason}"
        fix = f"{how_to_approve} They can also allow it permanently: git config synapse.land.agents allow"
        if other_way:
            fix += f"    {other_way}"
        return Refused({"reason": "NOT_AUTHORISED", "detail": detail, "fix": fix})
