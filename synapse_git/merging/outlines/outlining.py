"""Make the outlines of this machine's unmerged work, for its team."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence

from synapse_git.merging.outlines import outline
from synapse_git.merging.outlines.comparison import Comparison
from synapse_git.merging.outlines.outline import Agent, File, Outline
from synapse_git.merging.outlines.sides import LocalSide, Source
from synapse_git.merging.outlines.survey import Survey
from synapse_git.repo import branch_refs

_MAX_OTHER_BASES = 20


def outlines(survey: Survey, agents: Mapping[str, Sequence[Agent]]) -> list[Outline]:
    """``agents``: by a worktree's root. Raises: CheckoutError, OSError."""
    found = []
    for source in survey.own():
        made = of(survey, source, agents.get(source.root, ()))
        if made and made.changed_at > time.time() - branch_refs.RECENT_S:
            found.append(made)
    return found


def of(survey: Survey, source: Source, agents: Sequence[Agent] = ()) -> Outline | None:
    """None if all its work is merged. Raises: CheckoutError, OSError."""
    comparison, side = survey.as_others_see_it(source)
    side = comparison.unmerged(side)
    paths = sorted(side.paths)[: outline.MAX_FILES]
    files = tuple(filter(None, map(side.file, paths)))
    if not files:
        return None
    whole = Outline(
        id=source.party.id,
        branch=source.party.branch[: outline.MAX_NAME_CHARACTERS],
        agents=tuple(agents[: outline.MAX_AGENTS]),
        base=side.base,
        tip=source.tip,
        commits=survey.graph.between(side.base, source.tip),
        files=files,
        files_total=len(files) + len(side.paths) - len(paths),
        changed_at=round(max(map(side.written_at, paths))),
        other_bases=_on_other_bases(survey, comparison, side, files),
    )
    return outline.within_limit(whole)


def _on_other_bases(
    survey: Survey, comparison: Comparison, side: LocalSide, files: Sequence[File]
) -> dict[str, tuple[File, ...]]:
    """Map the lines for the peers that may lack our base. Those who change the same files come first."""
    found: dict[str, tuple[File, ...]] = {}
    peers = sorted(survey.peers, key=lambda peer: (not side.meets(peer), peer.base))
    for base in dict.fromkeys(peer.base for peer in peers):
        if len(found) == _MAX_OTHER_BASES:
            break
        if not survey.graph.has(base) or survey.graph.base(side.base, base) == side.base:
            continue
        different = []
        for file in files:
            mapped = comparison.on_base(file, side.base, base)
            if mapped != file:
                different.append(mapped)
        found[base] = tuple(different)
    return found
