"""What other agents are told once a call has run, where no notice about their lines says it already. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple, TypeAlias

from synapse_git.agents.rights import Verb
from synapse_git.base import repo_paths, texts
from synapse_hub.guard.rules.model.facts import (
    DroppedCommits,
    Finding,
    HeadMove,
    Loss,
    Rewind,
    SignalledProcesses,
    Stash,
)
from synapse_hub.guard.rules.verdicts.decision import Decision
from synapse_hub.guard.rules.verdicts.objections import Harm, Objection
from synapse_hub.guard.rules.wording import deeds, phrases
from synapse_hub.shell.model.effects import Removes


class CarriedNotice(NamedTuple):
    """``text`` is true only if the call has changed the refs of the checkout at ``root``, or made ``paths``."""

    holder: str
    text: str
    root: str
    paths: tuple[str, ...] = ()


class ApprovedNotice(NamedTuple):
    """The person lets ``agent`` do ``harms`` to ``holder``. The words depend on how much of that the call does."""

    holder: str
    agent: str
    finding: Finding
    harms: tuple[Harm, ...]

    def as_done(self, taken: Collection[str]) -> str:
        """Word the part that has happened, '' if none has. ``taken``: the ids of what is gone."""
        if not taken:
            return ""
        done = self._limited_to(taken)
        if not done.harms:
            return ""
        deed = f"ran {self.finding.command} to {done.in_words()}"
        return f"synapse-git: With the user's approval, {texts.safe(self.agent)} {deed}. Do not undo that."

    def as_pending(self) -> str:
        """Word it for a call that may still take effect."""
        return (
            f"synapse-git: The user has allowed {texts.safe(self.agent)} to {self.in_words()}. "
            "That had not happened when its call returned. If it has happened since, do not undo it."
        )

    def in_words(self) -> str:
        """Such as ``drop your commit "Add a tax"``; '' if only uncommitted lines are concerned."""
        return deeds.in_words([deed for deed in deeds.of(self.finding, self.harms) if deed.ids], whose="your")

    def _limited_to(self, taken: Collection[str]) -> ApprovedNotice:
        fact, harms = self.finding.fact, self.harms
        match fact:
            case Rewind() | DroppedCommits():
                # A commit that another has amended is listed under one of its makers only.
                own = [commit for commit in fact.commits if commit.owner.name == self.holder] or fact.commits
                commits = tuple(commit for commit in own if commit.id in taken)
                fact = replace(fact, commits=commits)
                if not commits:
                    harms = ()
            case Stash(entries=entries):
                items = set(taken)
                for entry in entries:
                    if entry.id in taken:
                        items.update(file.path for file in entry.files)
                harms = tuple(harm for harm in harms if harm.item in items)
            case SignalledProcesses():
                harms = tuple(harm for harm in harms if harm.item in taken)
        return self._replace(finding=self.finding._replace(fact=fact), harms=harms)


HolderNotice: TypeAlias = CarriedNotice | ApprovedNotice


def of(objections: Sequence[Objection], decision: Decision, agent: str) -> list[HolderNotice]:
    """Word what has passed unasked because it loses nothing, and what the person has approved beyond lines."""
    notices: list[HolderNotice] = []
    for objection in objections:
        for holder, harms in _by_holder(objection):
            is_carried = any(harm.verb is Verb.CARRY for harm in harms)
            if is_carried and isinstance(objection.fact, Loss | HeadMove | Stash):
                notices.append(_of_carried(holder, agent, objection.finding.command, objection.fact))
    for ruling in decision.rulings:
        for holder, harms in _by_holder(ruling.objection):
            approved = ApprovedNotice(holder, agent, ruling.objection.finding, tuple(harms))
            if approved.in_words():
                notices.append(approved)
    return notices


def _by_holder(objection: Objection) -> Iterator[tuple[str, list[Harm]]]:
    live = [harm for harm in objection.harms if harm.holder.is_live]
    for name in dict.fromkeys(harm.holder.name for harm in live):
        yield name, [harm for harm in live if harm.holder.name == name]


def _of_carried(holder: str, agent: str, command: str, fact: Loss | HeadMove | Stash) -> CarriedNotice:
    root, start = fact.place.root, f"synapse-git: {texts.safe(agent)} has"
    match fact:
        case Loss(effect=Removes(paths, new_names=new_names)):
            moved = phrases.paths([path.removeprefix(f"{root}/") for path in paths])
            targets = phrases.paths([path.removeprefix(f"{root}/") for path in new_names])
            text = f"{start} moved {moved} to {targets}. Your uncommitted lines there are still yours."
            return CarriedNotice(holder, text, root, new_names)
        case HeadMove(effect) if effect.how == "rename":
            text = f"{start} renamed the branch in {repo_paths.show(root)}. Your work is unchanged."
        case Stash(title=title):
            text = f"{start} popped your stash {phrases.title(title)}, which had none of your lines."
        case _:
            where = repo_paths.show(root)
            text = f"{start} run {command} with an autostash in {where}. Read a file again before you edit it."
    return CarriedNotice(holder, text, root)
