"""Write the notices that tell other agents what a call has done to their work, once it has run.

Say the user lets Ben drop a commit of Ana's. Ana, the "holder", has to learn of it, or she might restore the commit.
This module only covers events that the notices about changed lines do not already report. Start at `of`.
This module does no I/O.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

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
    """A notice about a call that needed no approval, because it moved the holder's work without losing any.

    ``text`` only applies if the call has really changed the refs of the checkout at ``root``, or created ``paths``.
    """

    holder: str
    text: str
    root: str
    paths: tuple[str, ...] = ()


class ApprovedNotice(NamedTuple):
    """A notice that the user has allowed ``agent`` to do ``harms`` to the work of ``holder``.

    Its text depends on how much of the approved action the call really carries out.
    """

    holder: str
    agent: str
    finding: Finding
    harms: tuple[Harm, ...]

    def as_done(self, taken: Collection[str]) -> str:
        """Return the notice for the part that has happened, or '' if nothing has.

        ``taken`` has the ids of the things that are gone, such as commits or stash entries.
        """
        if not taken:
            return ""
        done = self._limited_to(taken)
        if not done.harms:
            return ""
        deed = f"ran {self.finding.command} to {done.in_words()}"
        return f"synapse-git: With the user's approval, {texts.safe(self.agent)} {deed}. Do not undo that."

    def as_pending(self) -> str:
        """Return the notice for a call that has had no effect yet, but still may."""
        return (
            f"synapse-git: The user has allowed {texts.safe(self.agent)} to {self.in_words()}. "
            "That had not happened when its call returned. If it has happened since, do not undo it."
        )

    def in_words(self) -> str:
        """Return a phrase such as ``drop your commit "Add a tax"``, or '' if only uncommitted lines are affected."""
        # Only deeds about things other than uncommitted lines, such as commits or processes, have ids.
        return deeds.in_words([deed for deed in deeds.of(self.finding, self.harms) if deed.ids], whose="your")

    def _limited_to(self, taken: Collection[str]) -> ApprovedNotice:
        """Return a copy that only has the commits, stash entries or processes whose ids are in ``taken``."""
        fact, harms = self.finding.fact, self.harms
        match fact:
            case Rewind() | DroppedCommits():
                # A commit that somebody else has amended is listed under only one of its makers. If none is listed as
                # the holder's, consider all the commits.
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


type HolderNotice = CarriedNotice | ApprovedNotice


def of(objections: Sequence[Objection], decision: Decision, agent: str) -> list[HolderNotice]:
    """Return the notices for the other agents that a call of ``agent`` affects.

    They report what was allowed without a question because it loses nothing, and what the user has approved apart from
    changes to uncommitted lines.
    """
    notices: list[HolderNotice] = []
    for objection in objections:
        for holder, harms in _by_holder(objection):
            # `CARRY` is an action that can lose nothing, such as moving a file or renaming the branch.
            is_carried = any(harm.verb is Verb.CARRY for harm in harms)
            if is_carried and isinstance(objection.fact, Loss | HeadMove | Stash):
                notices.append(_of_carried(holder, agent, objection.finding.command, objection.fact))
    # The rulings are the objections that were not simply allowed. If the call runs, the user has approved them.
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
