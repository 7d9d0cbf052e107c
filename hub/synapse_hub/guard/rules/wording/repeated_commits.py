"""Keep a refusal or a question from listing the same commits twice.

This module does no I/O.
"""

from dataclasses import replace

from synapse_hub.guard.rules.model.facts import DroppedCommits, Rewind
from synapse_hub.guard.rules.verdicts.decision import Decision


def marked(decision: Decision) -> Decision:
    """Return ``decision`` with ``is_repeat`` set on each commit that an earlier ruling already lists as dropped.

    Several rulings can concern the same commits. A hard reset both drops and rewrites them, and one command line may
    delete a branch both locally and on the remote.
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
