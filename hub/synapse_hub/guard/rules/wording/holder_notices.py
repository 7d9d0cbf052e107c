"""What other agents are told once a call has run, where no notice about their lines says it already. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.agents.rights import Verb
from synapse_git.base import repo_paths, texts
from synapse_hub.guard.rules.model.facts import HeadMove, Loss, Stash
from synapse_hub.guard.rules.verdicts.decision import Decision
from synapse_hub.guard.rules.verdicts.objections import Harm, Objection
from synapse_hub.guard.rules.wording import deeds, phrases
from synapse_hub.guard.shell.model.effects import Removes


class HolderNotice(NamedTuple):
    """With a ``root``, it is true only if the call has changed the refs of that checkout, or made ``paths``."""

    holder: str
    text: str
    root: str = ""
    paths: tuple[str, ...] = ()


def of(objections: Sequence[Objection], decision: Decision, agent: str) -> list[HolderNotice]:
    """Word what has passed unasked because it loses nothing, and what the person has approved beyond lines."""
    notices = []
    for objection in objections:
        for holder, harms in _by_holder(objection):
            is_carried = any(harm.verb is Verb.CARRY for harm in harms)
            if is_carried and isinstance(objection.fact, Loss | HeadMove | Stash):
                notices.append(_of_carried(holder, agent, objection.finding.command, objection.fact))
    for ruling in decision.rulings:
        for holder, harms in _by_holder(ruling.objection):
            if done := [deed for deed in deeds.of(ruling.objection.finding, harms) if deed.ids]:
                deed = f"ran {ruling.objection.finding.command} to {deeds.in_words(done, whose='your')}"
                text = f"synapse-git: With the user's approval, {texts.said(agent)} {deed}. Do not undo that."
                notices.append(HolderNotice(holder, text))
    return list(dict.fromkeys(notices))


def _by_holder(objection: Objection) -> Iterator[tuple[str, list[Harm]]]:
    live = [harm for harm in objection.harms if harm.holder.is_live]
    for name in dict.fromkeys(harm.holder.name for harm in live):
        yield name, [harm for harm in live if harm.holder.name == name]


def _of_carried(holder: str, agent: str, command: str, fact: Loss | HeadMove | Stash) -> HolderNotice:
    root, start = fact.place.root, f"synapse-git: {texts.said(agent)} has"
    match fact:
        case Loss(effect=Removes(paths, new_names=new_names)):
            moved = phrases.paths([path.removeprefix(f"{root}/") for path in paths])
            targets = phrases.paths([path.removeprefix(f"{root}/") for path in new_names])
            text = f"{start} moved {moved} to {targets}. Your uncommitted lines there are still yours."
            return HolderNotice(holder, text, root, new_names)
        case HeadMove(effect) if effect.how == "rename":
            text = f"{start} renamed the branch in {repo_paths.show(root)}. Your work is unchanged."
        case Stash(title=title):
            text = f"{start} popped your stash {phrases.title(title)}, which had none of your lines."
        case _:
            where = repo_paths.show(root)
            text = f"{start} run {command} with an autostash in {where}. Read a file again before you edit it."
    return HolderNotice(holder, text, root)
