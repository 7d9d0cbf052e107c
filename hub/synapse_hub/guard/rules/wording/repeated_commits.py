"""Keep a refusal or a question from listing the same commits twice. Pure."""

from __future__ import annotations

from dataclasses import replace

from synapse_hub.guard.rules.model.facts import DroppedCommits, Rewind
from synapse_hub.guard.rules.verdicts.decision import Decision


def marked(decision: Decision) -> Decision:
    """Mark the commits that an earlier ruling has listed as dropped.

    A hard reset both drops and rewrites commits, and one line may delete a branch here and on the remote.
    """
    listed = set[str]()
    rulings = []
    for ruling in decision.rulings:
        objection, fact = ruling.objection, ruling.objection.fact
        if isinstance(fact, DroppedCommits | Rewind):
            commits = tuple(commit._replace(is_repeat=commit.id in listed) for commit in fact.commits)
            finding = objection.finding._replace(fact=replace(fact, commits=commits))
            objection = replace(objection, finding=finding)
        if isinstance(fact, DroppedCommits):
            holders = {harm.holder for harm in objection.harms}
            listed.update(commit.id for commit in fact.commits if commit.owner in holders)
        rulings.append(ruling._replace(objection=objection))
    return decision._replace(rulings=tuple(rulings))
