"""Check a commit, a merge, a move of a branch or a push against the claims, and refuse it if necessary.

`change_checks` calls `CommitCheck.check` for the verdict, and then `refuse_if_blocked`. The caller supplies the
exemptions and the text of a refusal, because both depend on sessions and on the edit history.

The "team's owner" is the hub that grants claims for all machines of a team. It may be unreachable.
"""

import os
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol

from msgspec.structs import replace

from synapse_git.base import unchecked_changes
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS
from synapse_git.repo.spelling import Spelling
from synapse_hub.core import path_index
from synapse_hub.core.claim import tree_key
from synapse_hub.core.refusals import Refusal, Rejected
from synapse_hub.core.verdict import Query
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.checking import trials
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.claims.checking.problems import Problem
from synapse_hub.guard.claims.checking.proposed_change import Action, ProposedChange
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.service.callers import Caller, of_user
from synapse_hub.service.services import Services
from synapse_hub.service.team import owner_sync
from synapse_hub.service.verdicts import ChangeTrial


class ClaimsVerdict(NamedTuple):
    """The result of checking a change against the claims.

    Attributes:
        problem: the reason to refuse the change, or {} if there is none.
        remarks: messages for the author, whether or not the change is refused.
        unchecked: the reason code, if the team's owner gave no verdict and the change is allowed anyway.
    """

    problem: Problem
    remarks: Sequence[str] = ()
    unchecked: str = ""


class Exemptions(Protocol):
    """Decides which claims of others do not stop a change, such as the claims of the user's own agents."""

    def lent_paths(self, change: ProposedChange) -> Collection[str]:
        """Return the changed paths that a `synapse-git run` has claimed for the author, spelled as in claims."""

    def outranked(self, change: ProposedChange, paths: Sequence[str]) -> Callable[[str], bool] | None:
        """Return a test for the holders whose claims do not refuse the change; None if all claims count."""

    def remarks(self, change: ProposedChange, outranked: Mapping[str, Sequence[str]]) -> Iterable[str]:
        """Yield messages that tell the author whose claimed files the change includes.

        ``outranked`` has those files, by holder.
        """


class CommitCheck:
    """Checks Git's changes against the claims. The methods block, so do not call them on the event loop.

    In each method, ``exempt_paths`` are the paths on which others' claims do not count, spelled as in claims.
    """

    def __init__(self, services: Services, loop: EventLoop, presence: Presence, exemptions: Exemptions) -> None:
        self._services = services
        self._loop = loop
        self._presence = presence
        self._exemptions = exemptions

    def check(self, change: ProposedChange, exempt_paths: Collection[str] = ()) -> ClaimsVerdict:
        """Compare a change with the claims. This also logs a refusal, and extends the author's own leases."""
        # An author that uses another session's name gets no exemptions.
        if exempt_paths and trials.is_impostor(self._services, change.author.name, change.author.session):
            exempt_paths = ()
        self._presence.register(change.author.name, change.here, change.here.tree(), change.here.namespace())
        remarks: list[str] = []
        unchecked = ""
        for question, paths in self._questions(change, exempt_paths):
            trials.wait_for_feeds(self._services, self._loop, question.namespace)
            caller = Caller(
                of_user(os.geteuid()),
                outranks=self._exemptions.outranked(change, paths),
                overrides=change.overriding,
                only_warns=change.only_warns,
                owner_down=_owner_down(change),
            )
            try:
                trial = ChangeTrial(self._services, question, caller)
            except Rejected as rejected:
                return ClaimsVerdict(trials.problem_of(self._services, rejected), remarks)
            relevant = self._relevant_paths(question, paths)
            trial.judge(relevant)
            finished = self._loop.start(trial.finish())
            # No claim can refuse these paths, so Git need not wait while the trial records the author's activity.
            if not relevant:
                continue
            judgement = finished.result(CLIENT_DEADLINE_SECONDS)
            if judgement.verdict == "refuse":
                return ClaimsVerdict(judgement.document(), remarks)
            if judgement.unanswered and not unchecked:
                unchecked = judgement.unanswered.reason
                remarks.insert(0, self._unchecked_warning(change, judgement.unanswered))
            if judgement.verdict == "warn":
                document = Spelling(change.here).problem(judgement.document())
                remarks.append(f"{document['detail']}. {document.get('fix', '')}")
            remarks += self._exemptions.remarks(change, trial.verdict.outranked)
        return ClaimsVerdict({}, remarks, unchecked)

    def catch_up(self, namespace: str) -> bool:
        """Wait until this hub knows the team's current claims. Return false if their owner does not answer."""
        return self._loop.wait(owner_sync.catch_up(self._services, namespace)) is None

    def _unchecked_warning(self, change: ProposedChange, cause: Refusal) -> str:
        what = "push" if change.action is Action.PUSH else "change"
        why = trials.why_unchecked(cause.detail)
        return f"warning: this {what} {why} {unchecked_changes.advice(cause.reason, cause.fix)}"

    def _questions(self, change: ProposedChange, exempt_paths: Collection[str]) -> Iterator[tuple[Query, list[str]]]:
        """Yield the queries for the claims, each with the paths to ask about."""
        lent = self._exemptions.lent_paths(change)
        for question, changed in change.questions():
            paths = [path for path in changed if path not in lent]
            yield question, [path for path in paths if path not in exempt_paths]
            if exempt_paths and self._services.claims.warns(question.namespace):
                # In a team with `edits = "warn"`, the exemption covers only this machine's claims. A colleague may have
                # claimed such a file since the last report, so ask about the team's claims separately.
                in_team = replace(question, worktree="", unclaimed="allow")
                yield in_team, [path for path in paths if path in exempt_paths]

    def _relevant_paths(self, question: Query, paths: list[str]) -> list[str]:
        """Return the paths that need a verdict, leaving out those that no claim can overlap.

        Keep all paths if something else may refuse them: another hub, the policy on unclaimed files, or the author's
        use of a name that belongs to another session.
        """
        state = self._services.hub.state
        # The project (the "namespace") exists only on this machine, and has no project-wide claims.
        local = question.namespace.startswith("local:") and tree_key(question.namespace, "") not in state.trees
        if not local or question.unclaimed != "allow":
            return paths
        if trials.is_impostor(self._services, question.agent, question.session):
            return paths
        return path_index.near(state.tree(tree_key(question.namespace, question.worktree)), paths)


def _owner_down(change: ProposedChange) -> str:
    """Return `Caller.owner_down` for a change."""
    if change.overriding:
        return ""  # a missing answer must come back as a problem, so that the override is logged with its own reason
    return "warn" if change.only_warns else change.policy.owner_down


def refuse_if_blocked(verdict: ClaimsVerdict, explain: Callable[[], Explanation]) -> None:
    """Refuse the change if the verdict has a problem. The user's approval cannot lift this refusal.

    This is the only place in Git's hooks that acts on the problem. The guard's rules do not check it again.

    Raises:
        Denied: with the explanation that ``explain`` returns.
    """
    if verdict.problem:
        raise Denied(explain(), is_logged=True)
