"""Turn the guard's decision into questions for the user. Start at `of`.

Each result is an `ApprovalItem`, which has the text of a question and records exactly what an approval would cover.
Several items may share one question.

A "holder" is whoever owns the affected work, and an agent is "live" until its session ends. In names, "person" means
the user, and a "deed" is one thing that the call would do to an agent's work.
"""

import os
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from synapse_git.agents import consent
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.consent import PERSON, ApprovalItem, Degree
from synapse_git.base import texts
from synapse_hub.guard.rules.model.facts import (
    ChangedLines,
    Claimed,
    Fact,
    GitChange,
    HeadMove,
    Loss,
    NamedWork,
    Question,
    Rewind,
    Stash,
)
from synapse_hub.guard.rules.verdicts.decision import Decision
from synapse_hub.guard.rules.verdicts.objections import Objection
from synapse_hub.guard.rules.wording import deeds, git_changes, reasons, repeated_commits, shown_ids
from synapse_hub.guard.rules.wording.deeds import Impact
from synapse_hub.guard.rules.wording.holder_advice import RefusedAgent

# What a lasting approval also allows, by degree of harm. Each degree includes the milder ones.
_ALSO_ALLOWED = {
    Degree.KEEP: "commit or stash",
    Degree.EDIT: "edit, delete or commit",
    Degree.DISCARD: "discard, edit or commit",
}


AddContents = Callable[[ApprovalItem], ApprovalItem]
"""Adds the holder's current changes to an approval item about uncommitted work."""


def of(decision: Decision, reader: RefusedAgent, add_contents: AddContents) -> list[ApprovalItem]:
    """Return the items that the user has to approve. Work that no live agent holds is treated as the user's."""
    items = []
    by_holder = defaultdict[str, list[Impact]](list)
    for ruling in repeated_commits.marked(decision).rulings:
        objection = ruling.objection
        user_harms = tuple(harm for harm in objection.harms if not harm.holder.is_live)
        harms_only_user = user_harms == objection.harms
        # Giving an agent's lines to another writer also counts as a harm to the user. The question about that agent's
        # lines already covers it, so do not ask a second one.
        if user_harms and (harms_only_user or not isinstance(objection.fact, NamedWork)):
            items += _of_person(replace(objection, harms=user_harms), reader, add_contents, is_alone=harms_only_user)
        for holder in dict.fromkeys(harm.holder.name for harm in objection.harms if harm.holder.is_live):
            harms = [harm for harm in objection.harms if harm.holder.is_live and harm.holder.name == holder]
            by_holder[session_of(holder)] += deeds.of(objection.finding, harms)
    for holder in sorted(by_holder):
        items += _of_agent(holder, by_holder[holder], reader.agent, add_contents)
    return items


def _of_person(
    objection: Objection, reader: RefusedAgent, add_contents: AddContents, *, is_alone: bool
) -> list[ApprovalItem]:
    """Return the approval items for the harms to the user's work.

    ``is_alone`` is true if the same objection involves no work of a live agent.
    """
    fact, paths = objection.fact, {harm.item for harm in objection.harms}
    if isinstance(fact, GitChange):
        question = git_changes.question(fact, objection.harms, names_way_out=is_alone)
        item = add_contents(consent.about_work(PERSON, Degree.KEEP, fact.work.place.root, paths, question))
        item = item._replace(commits=True)
        # A commit that was not predicted may come from a script that rewrites the files on each run. Setting `as_of` to
        # 0 makes the approval depend only on the files' content, not on when they last changed.
        return [item if fact.context.is_foreseen else item._replace(as_of=0.0)]
    explanation = reasons.of(objection, reader)
    question = "\n".join([explanation.reason, *explanation.details])
    if isinstance(fact, Rewind) and fact.unfinished:
        question += f"\n{deeds.squash_warning(fact)}"
    match fact:
        case Question(item):
            return [item]
        case Loss():
            return _of_persons_loss(fact, paths, question, add_contents)
        case NamedWork(place=place):
            item = consent.about_work(PERSON, deeds.degree_of_action(fact), place.root, fact.paths, question)
            item = item._replace(commits=fact.action == "commit")
        case HeadMove(place=place):
            item = consent.about_work(PERSON, Degree.KEEP, place.root, fact.at_work.edited, question)
        case ChangedLines(place=place):
            item = consent.about_work(PERSON, Degree.EDIT, place.root, paths, question)
        case Claimed(here, is_edit=is_edit):
            item = consent.about_work(PERSON, Degree.EDIT if is_edit else Degree.KEEP, here.root, paths, question)
        case _:
            listed = shown_ids.of_person(fact, objection.harms, question)
            return [listed, *_persons_files_in(fact, paths, question, add_contents)]
    return [add_contents(item)]


def _persons_files_in(fact: Fact, items: set[str], question: str, add_contents: AddContents) -> list[ApprovalItem]:
    """Return extra items for the user's files, when the question itself is about commits or a stash entry."""
    if isinstance(fact, Rewind) and fact.paths:
        squashed = consent.about_work(PERSON, Degree.KEEP, fact.place.root, fact.paths, question)
        return [squashed._replace(commits=True, as_of=0.0)]
    if isinstance(fact, Stash) and shown_ids.is_made_and_lost(fact):
        paths = items.difference(entry.id for entry in fact.entries)
        return [add_contents(consent.about_work(PERSON, Degree.DISCARD, fact.place.root, paths, question))]
    return []


def _of_persons_loss(loss: Loss, paths: set[str], question: str, add_contents: AddContents) -> list[ApprovalItem]:
    ignored = paths.intersection(file.path for file in loss.files if file.ignored)
    degree, root = deeds.degree_of(loss), loss.place.root
    items = []
    if edited := paths - ignored:
        items.append(add_contents(consent.about_work(PERSON, degree, root, edited, question)))
    # An ignored file may be a database that a server writes to all the time. That must not invalidate the approval, so
    # `as_of=0` turns off the check for later changes.
    if ignored:
        items.append(consent.about_work(PERSON, degree, root, ignored, question)._replace(as_of=0.0))
    return items


def _of_agent(
    holder: str, all_deeds: Sequence[Impact], agent: str, add_contents: AddContents
) -> Iterator[ApprovalItem]:
    """Yield the approval items for an idle session. They share one question, which lists all effects on its work."""
    # `Degree.NONE` is harmless, such as a new branch at HEAD, and needs no question.
    asked = [deed for deed in all_deeds if deed.degree is not Degree.NONE]
    if not asked:
        return
    # An approval that "lasts" covers all of the holder's work in the checkout, for the rest of the agent's turn.
    lasts = all(deed.lasts for deed in asked)
    sentences = [f"{texts.safe(holder)} is idle. This would {deeds.in_words(asked)}."]
    sentences += dict.fromkeys(deed.warning for deed in asked if deed.warning)
    if lasts:
        rest = f"{_ALSO_ALLOWED[max(deed.degree for deed in asked)]} the rest of {texts.safe(holder)}'s work"
        sentences.append(f"A yes also lets {texts.safe(agent)} {rest}, for this request only.")
    question = " ".join(sentences)

    # A deed without `ids` is about uncommitted work, and is approved by its paths. `ids` identify commits, stash
    # entries and the like.
    paths_by_harm = defaultdict[tuple[str, Degree, bool], set[str]](set)
    for deed in asked:
        if not deed.ids:
            paths_by_harm[deed.root, deed.degree, deed.commits].update(deed.paths)
    for (root, degree, commits), paths in sorted(paths_by_harm.items()):
        item = consent.about_work(holder, degree, root, paths, question)
        yield add_contents(item._replace(lasts=lasts, commits=commits))
    for deed in asked:
        # The changes to these paths are still in the commits, and not yet in the files. So there are no contents to
        # add.
        if deed.ids and deed.paths:
            yield consent.about_work(holder, deed.degree, deed.root, deed.paths, question)._replace(commits=True)
        if deed.ids:
            root = os.path.realpath(deed.root) if deed.root else ""
            yield ApprovalItem(question, deed.topic, holder, deed.degree, root, as_of=time.time(), ids=deed.ids)
