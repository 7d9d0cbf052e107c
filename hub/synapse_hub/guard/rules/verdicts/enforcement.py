"""Act on a verdict of the rules: refuse the call, or say exactly what it needs a yes for."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.agents import consent
from synapse_git.agents.consent import PERSON, Degree, Stake, Topic
from synapse_hub.guard.objection import Objection
from synapse_hub.guard.rules.model.facts import (
    DroppedCommits,
    Fact,
    Finding,
    ForcedPermanentBranch,
    HeadMove,
    Landing,
    Loss,
    PushToMain,
    Rewind,
    Stash,
)
from synapse_hub.guard.rules.verdicts.decision import Ask, Deny, Verdict, at_stake, decide
from synapse_hub.guard.sessions.approvals import Approval
from synapse_hub.guard.shell.model.effects import Discards, Removes, Writes


def enforce(verdict: Verdict, findings: Sequence[Finding], approval: Approval) -> None:
    """Apply the ``verdict`` on these ``findings``. Returns if the call may go on. Raises: Objection."""
    match verdict:
        case Deny(text):
            raise Objection(text)
        case Ask(text=text):
            stakes = []
            for finding in findings:
                if isinstance(asked := decide([finding]), Ask):
                    stakes += _stakes(finding.fact, asked.question)
            approval.require(stakes, text)


def degree_of(loss: Loss) -> Degree:
    match loss.effect:
        case Discards(source="stash"):
            return Degree.KEEP
        case Writes():
            return Degree.EDIT
        case Removes(moved_to=target) if target or loss.by_name:
            return Degree.EDIT
        case _:
            return Degree.DISCARD


def _stakes(fact: Fact, question: str) -> list[Stake]:
    match fact:
        case Loss():
            return _of_loss(fact, question)
        case HeadMove():
            return [consent.about_work(PERSON, Degree.KEEP, fact.place.root, fact.at_work.edited, question)]
        case Stash():
            return [Stake(question, entries=" ".join(fact.entries))]
        case DroppedCommits() | ForcedPermanentBranch() | Landing() | PushToMain() | Rewind():
            return [Stake(question, Topic.BRANCH)]
        case _:
            return [Stake(question)]


def _of_loss(loss: Loss, question: str) -> list[Stake]:
    hurt = set(at_stake(loss))
    ignored = hurt.intersection(file.path for file in loss.files if file.ignored)
    degree, root = degree_of(loss), loss.place.root
    stakes = []
    if edited := hurt - ignored:
        stakes.append(consent.about_work(PERSON, degree, root, edited, question))
    if ignored:  # a server may write to its database all the time, which must not void each yes
        stakes.append(consent.about_work(PERSON, degree, root, ignored, question)._replace(as_of=0.0))
    return stakes
