"""What the claims have against the files that a call changes. Functions may raise `SynapseError`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from synapse_git.agents.rights import Permission
from synapse_git.base import repo_paths
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.guard.claims import problems
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import ChangedLines, Claimed, File, Finding, Loss
from synapse_hub.guard.rules.verdicts.decision import Decision
from synapse_hub.guard.rules.verdicts.objections import Objection


def held_by_edits(ctx: CheckContext, here: Checkout, paths: Iterable[str]) -> dict[str, File]:
    """Those of ``paths``, as claims spell them, that only other agents' edits in this checkout have claimed."""
    held = {}
    for spelled in paths:
        if holders := ctx.claims.holders_by_edits(ctx.agent, here.outer, spelled):
            path = Spelling(here).of(spelled).removeprefix(f"{here.prefix}/")
            held[spelled] = File(path, frozenset(map(ctx.holder, holders)))
    return held


def of_held(
    ctx: CheckContext, here: Checkout, held: dict[str, File], *, is_edit: bool, quotes: bool
) -> Iterator[Finding]:
    """Such a claim stands for its holder's work in the file, so the table decides. Nothing is logged yet."""
    problem = ctx.claims.judge_edit(ctx.agent, here, [*held], tells_holder=False)
    if problem:
        is_only_edits = bool(problem.get("conflicts")) and not problems.explicit_conflicts(problem)
        yield Finding("", Claimed(here, problem, tuple(held.values()) if is_only_edits else (), is_edit, quotes))


def of_others(ctx: CheckContext, here: Checkout, paths: Sequence[str], *, is_edit: bool) -> Iterator[Finding]:
    """Any other claim refuses the call. For an edit that is logged at once, which tells the holder."""
    if problem := ctx.claims.judge_edit(ctx.agent, here, paths, tells_holder=is_edit):
        yield Finding("", Claimed(here, problem, is_edit=is_edit))


def judged_lines(root: str, objections: Iterable[Objection]) -> set[tuple[str, str]]:
    """The holders, each with a file or a folder above it, whose lines ``objections`` have in this checkout."""
    judged: set[tuple[str, str]] = set()
    for objection in objections:
        if isinstance(objection.fact, Loss) and objection.fact.place.root == root:
            for harm in objection.harms:
                judged.update((harm.holder.name, path) for path in repo_paths.upwards(harm.item))
    return judged


def tell_holders(ctx: CheckContext, decision: Decision) -> bool:
    """A write is refused. Log that against the claims on its files, which tells their holders. Was any logged?"""
    is_logged = False
    for ruling in decision.rulings:
        fact, harms = ruling.objection.fact, ruling.objection.harms
        if isinstance(fact, Claimed) and not fact.held:
            is_logged = True  # by `of_others`
        elif isinstance(fact, Claimed | ChangedLines | Loss) and ruling.verdict >= Permission.CONFIRM:
            here = fact.here if isinstance(fact, Claimed) else ctx.checkout(fact.place.root)
            if here is None or asks_another_hub(ctx, here):
                continue
            paths = set()
            for harm in harms:
                if harm.holder.name in ctx.claims.holders_by_edits(ctx.agent, here, harm.item):
                    paths.add(here.spell(harm.item))
            is_logged |= bool(ctx.claims.judge_edit(ctx.agent, here, sorted(paths)))
    return is_logged


def asks_another_hub(ctx: CheckContext, here: Checkout) -> bool:
    """Would a check of the claims in ``here`` have to wait for the owner of a team's project?"""
    return bool(here.owned_elsewhere()) and not ctx.claims.machine.warns(here.namespace())
