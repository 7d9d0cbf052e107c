"""Put a decision into questions for the person. Each is a `Stake`, which also says what an approval covers."""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from synapse_git.agents import consent
from synapse_git.agents.consent import PERSON, Degree, Stake, Topic
from synapse_git.base import texts
from synapse_hub.guard.rules.model.facts import (
    DroppedCommits,
    ForcedPermanentBranch,
    GitChange,
    HeadMove,
    Landing,
    Loss,
    NamedWork,
    PushToMain,
    Question,
    Rewind,
    Stash,
)
from synapse_hub.guard.rules.verdicts.decision import Decision
from synapse_hub.guard.rules.verdicts.objections import Objection
from synapse_hub.guard.rules.wording import deeds, git_changes, reasons
from synapse_hub.guard.rules.wording.deeds import Deed
from synapse_hub.guard.rules.wording.holder_advice import Reader
from synapse_hub.guard.sessions.registry import top

_ALSO_ALLOWED = {
    Degree.KEEP: "commit or stash",
    Degree.EDIT: "edit, delete or commit",
    Degree.DISCARD: "discard, edit or commit",
}


def of(decision: Decision, reader: Reader) -> list[Stake]:
    """List what the person has to approve. What no live agent holds is asked about as theirs."""
    stakes = []
    by_holder = defaultdict[str, list[Deed]](list)
    for ruling in decision.rulings:
        objection = ruling.objection
        persons = tuple(harm for harm in objection.harms if not harm.holder.is_live)
        is_only_persons = persons == objection.harms
        # The question about an agent's lines is enough to give them to another writer.
        if persons and (is_only_persons or not isinstance(objection.fact, NamedWork)):
            stakes += _of_person(replace(objection, harms=persons), reader, is_alone=is_only_persons)
        for holder in dict.fromkeys(harm.holder.name for harm in objection.harms if harm.holder.is_live):
            harms = [harm for harm in objection.harms if harm.holder.is_live and harm.holder.name == holder]
            by_holder[top(holder)] += deeds.of(objection.finding, harms)
    for holder in sorted(by_holder):
        stakes += _of_agent(holder, by_holder[holder], reader.agent)
    return stakes


def _of_person(objection: Objection, reader: Reader, *, is_alone: bool) -> list[Stake]:
    """``is_alone``: no agent's work is in the same objection."""
    fact, paths = objection.fact, [harm.item for harm in objection.harms]
    if isinstance(fact, GitChange):
        question = git_changes.question(fact, objection.harms, names_way_out=is_alone)
        stake = consent.about_work(PERSON, Degree.KEEP, fact.work.place.root, set(paths), question)
        # A script may rewrite the files each time that it runs.
        return [stake if fact.context.is_foreseen else stake._replace(as_of=0.0)]
    explanation = reasons.of(objection, reader)
    question = "\n".join([explanation.reason, *explanation.details])
    match fact:
        case Question(stake):
            return [stake]
        case Loss():
            return _of_persons_loss(fact, set(paths), question)
        case NamedWork():
            return [consent.about_work(PERSON, deeds.degree_of_action(fact), fact.place.root, fact.paths, question)]
        case HeadMove():
            return [consent.about_work(PERSON, Degree.KEEP, fact.place.root, fact.at_work.edited, question)]
        case Stash():
            return [Stake(question, entries=" ".join(entry.id for entry in fact.entries if entry.id))]
        case DroppedCommits() | ForcedPermanentBranch() | Landing() | PushToMain() | Rewind():
            return [Stake(question, Topic.BRANCH)]
        case _:
            return [Stake(question)]


def _of_persons_loss(loss: Loss, paths: set[str], question: str) -> list[Stake]:
    ignored = paths.intersection(file.path for file in loss.files if file.ignored)
    degree, root = deeds.degree_of(loss), loss.place.root
    stakes = []
    if edited := paths - ignored:
        stakes.append(consent.about_work(PERSON, degree, root, edited, question))
    if ignored:  # a server may write to its database all the time, which must not void each approval
        stakes.append(consent.about_work(PERSON, degree, root, ignored, question)._replace(as_of=0.0))
    return stakes


def _of_agent(holder: str, all_deeds: Sequence[Deed], agent: str) -> Iterator[Stake]:
    """One question names all that would happen to the work of this idle session."""
    asked = [deed for deed in all_deeds if deed.degree is not Degree.NONE]
    if not asked:
        return
    lasts = all(deed.lasts for deed in asked)
    sentences = [f"{texts.said(holder)} is idle. This would {deeds.in_words(asked)}."]
    sentences += dict.fromkeys(deed.warning for deed in asked if deed.warning)
    if lasts:
        rest = f"{_ALSO_ALLOWED[max(deed.degree for deed in asked)]} the rest of {texts.said(holder)}'s work"
        sentences.append(f"A yes also lets {texts.said(agent)} {rest}, for this request only.")
    question = " ".join(sentences)

    of_files = [deed for deed in asked if deed.paths or not deed.ids]
    for root in sorted({deed.root for deed in of_files}):
        here = [deed for deed in of_files if deed.root == root]
        paths = {path for deed in here for path in deed.paths}
        stake = consent.about_work(holder, max(deed.degree for deed in here), root, paths, question)
        yield stake._replace(lasts=lasts)
    for deed in asked:
        if deed.ids:
            root = os.path.realpath(deed.root) if deed.root else ""
            yield Stake(question, deed.topic, holder, deed.degree, root, as_of=time.time(), entries=" ".join(deed.ids))
