"""Check that an agent's landing has the person's approval, where `permission` says that it needs one."""

from __future__ import annotations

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


@contextmanager
def applicant(invocation: LandContext) -> Iterator[permission.Applicant]:
    """The caller, with the edit history open."""
    from synapse_git.history import opening  # slow to load, and only agents need it

    caller, here = invocation.caller, invocation.checkout

    def works_in(root: str) -> bool:
        return any(agent_names.related(name, caller.agent) for name in people_in(invocation, root))

    store = opening.open_store(caller.env, here)
    with closing(store) if store else nullcontext():
        yield permission.Applicant(caller.agent, works_in, caller.hub, store, HubActors(caller.hub))


def require_for_pull(invocation: LandContext, reason: str, ids: tuple[str, ...]) -> None:
    """Raise Refused if an agent takes the upstream without an approval of ``ids``."""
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
    """Belongs to one run of `land`. Methods raise `Refused` if an agent lacks an approval, and `CheckoutError`."""

    def __init__(self, invocation: LandContext, request: permission.LandRequest) -> None:
        self._invocation = invocation
        self._here = invocation.checkout
        self._request = request
        is_agent = agent_names.by_agent(invocation.caller.env)
        self.is_needed = is_agent and not permission.is_unrestricted(self._here)

    def check_request(self, chosen: Sequence[Branch], destinations: Destinations) -> None:
        """Ask one question about all branches, before any of them lands."""
        if not self.is_needed:
            return
        with applicant(self._invocation) as agent:
            reason = self._reason(chosen, agent)
            if not reason:
                return
            meant = permission.meant_branches(self._here, self._request, chosen)
            of_inherited, inherited = permission.against_inherited(
                self._here, meant, lambda branch: destinations.plan(branch).main(), agent
            )
        if self._is_approved():
            return
        if not any(self._may_land(branch, destinations) for branch in meant):
            return  # the landing reports why, and `check_branch` asks if that has changed
        raise self._refusal(permission.joined([reason, of_inherited]), meant, inherited)

    def check_branch(self, branch: Branch, main: Branch) -> None:
        """Check again with the very commit that will land. The branch may have grown since the question."""
        if not self.is_needed:
            return
        with applicant(self._invocation) as agent:
            reason = self._reason([branch], agent)
        if reason:
            self.require(reason, branch, main)

    def require(
        self, reason: str, branch: Branch, main: Branch, inherited: Sequence[UnmergedCommit] = (), other_way: str = ""
    ) -> None:
        """For this ``reason``, landing ``branch`` and the ``inherited`` commits on ``main`` needs an approval."""
        if not self._is_approved(inherited) or self._has_unseen_commits(branch, main):
            self._check_can_land(branch, main)
            raise self._refusal(reason, [branch], inherited, other_way)

    def _may_land(self, branch: Branch, destinations: Destinations) -> bool:
        """Could an approval help? For a pull request, this goes by the last fetch."""
        try:
            destination = destinations.plan(branch)
        except NotLanded:
            return self._request.pull_request  # the remote may know its base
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
        """Raise NotLanded if an approval would not help."""
        from synapse_git.landing.stages import certain_failures  # loads pygit2

        if self._request.pull_request:
            certain_failures.check_pull_request(self._invocation, branch, main)
        else:
            certain_failures.check(self._invocation, branch, main)

    def _reason(self, chosen: Sequence[Branch], agent: permission.Applicant) -> str:
        here, request = self._here, self._request
        return permission.against_request(here, request) or permission.against_branches(here, request, chosen, agent)

    def _is_approved(self, inherited: Sequence[UnmergedCommit] = ()) -> bool:
        return self._shown_ids().issuperset(landing_question.ids(self._request.way, inherited=inherited))

    def _has_unseen_commits(self, branch: Branch, main: Branch) -> bool:
        """Would a commit land that the question did not show, and that the approved call has not made itself?"""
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
        caller = self._invocation.caller
        approved = pending_calls.approved(caller.hub, process_calls.own(caller.hub, caller.agent))
        return consent.shown_ids(approved, ApprovalItem("", Topic.BRANCH))

    def _refusal(
        self, reason: str, meant: Sequence[Branch], inherited: Sequence[UnmergedCommit], other_way: str = ""
    ) -> Refused:
        """Leave the question for the call's repeat."""
        caller, tips = self._invocation.caller, {branch.name: branch.commit for branch in meant}
        question = landing_question.text("synapse-git land", reason, landing_question.about_tips(self._here, tips))
        item = ApprovalItem(
            question, Topic.BRANCH, ids=landing_question.ids(self._request.way, tips.values(), inherited)
        )
        how = pending_calls.refuse_running(caller.hub, process_calls.own(caller.hub, caller.agent), [item])
        detail = f"this landing needs the user's yes: {reason}"
        fix = f"{how} They can also allow it permanently: git config synapse.land.agents allow"
        if other_way:
            fix += f"    {other_way}"
        return Refused({"reason": "NOT_AUTHORISED", "detail": detail, "fix": fix})
