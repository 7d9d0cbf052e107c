"""The part of `conflicts` about fetched branches and other machines."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import closing
from functools import partial
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.cli.common.context import Context
from synapse_git.merging import wording
from synapse_git.merging.conflict import Conflict
from synapse_git.merging.conflicts import Side
from synapse_git.merging.outlines import from_hub
from synapse_git.merging.outlines.outline import Machine
from synapse_git.merging.outlines.sources import Recorded
from synapse_git.merging.outlines.survey import Survey

_SHOWN_FILES = 20
# A machine that is online reports twice a minute.
_STALE_S = 90.0


class Remote(NamedTuple):
    conflicts: Sequence[Conflict] = ()
    machines: Sequence[Machine] = ()
    # Says what could not be compared.
    warning: str = ""


def find(context: Context, worktrees: Sequence[Side]) -> Remote:
    """``worktrees``: as they have just been read. Only a team's member needs a hub. Raises: SynapseError."""
    here = context.checkout
    project = here.project() if here.outer is here else None
    reported = from_hub.reported(context.hub, project.namespace) if project else from_hub.Reported()
    records = {side.root: Recorded(side.commit, None, partial(_uncommitted, side)) for side in worktrees}
    with closing(Survey(here, records.get)) as survey:
        survey.refresh(here, reported.machines)
        return Remote(survey.remote_conflicts(), reported.machines, reported.warning)


def paragraph(conflict: Conflict, machines: Sequence[Machine]) -> str:
    if conflict.certain:
        lines = [f"{wording.both(conflict)} conflict in {texts.count(len(conflict.certain), 'file')}"]
    else:
        ours, theirs = wording.name(conflict.ours), wording.name(conflict.theirs)
        lines = [f"{theirs} also changes {texts.count(len(conflict.files), 'file')} of your {ours}"]
    lines += [f"  {wording.place(clash)}: {wording.what(clash)}" for clash in conflict.files[:_SHOWN_FILES]]
    if len(conflict.files) > _SHOWN_FILES:
        lines.append(f"  and {len(conflict.files) - _SHOWN_FILES} more: synapse-git conflicts --json")
    for machine in machines:
        age_s = time.time() - machine.heard_at
        if machine.name == conflict.theirs.machine and age_s > _STALE_S:
            lines.append(f"  {texts.said(machine.name)} last reported {texts.span(age_s)} ago.")
    lines.append(f"  {wording.advice(conflict)}")
    return "\n".join(lines)


def _uncommitted(side: Side) -> list[str]:
    return [change.path for change in side.changes]
