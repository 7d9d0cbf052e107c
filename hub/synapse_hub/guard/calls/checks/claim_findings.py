"""Find the claims that speak against a tool call's changes. Functions may raise `SynapseError`.

An agent's edit automatically claims the file. Such a file is "held", and that agent is its "holder". These claims only
stand for the holder's uncommitted changes, so they are judged more leniently than other claims.
"""

from collections.abc import Iterable, Iterator, Sequence

from synapse_git.agents.rights import Permission
from synapse_git.base import repo_paths
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.guard.claims.checking import problems
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import ChangedLines, Claimed, File, Finding, Loss
from synapse_hub.guard.rules.verdicts.decision import Decision
from synapse_hub.guard.rules.verdicts.objections import Objection


def held_by_edits(ctx: CheckContext, here: Checkout, paths: Iterable[str]) -> dict[str, File]:
    """Return those of ``paths`` that are claimed only by other agents' edits in this checkout.

    ``paths`` and the keys of the result are spelled as in claims.
    """
    held = {}
    for spelled in paths:
        if holders := ctx.claims.holders_by_edits(ctx.agent, here.outer, spelled):
            path = Spelling(here).of(spelled).removeprefix(f"{here.prefix}/")
            held[spelled] = File(path, frozenset(map(ctx.holder, holders)))
    return held


def of_held(
    ctx: CheckContext, here: Checkout, held: dict[str, File], *, is_edit: bool, quotes: bool
) -> Iterator[Finding]:
    """Yield the finding for the files from `held_by_edits`, if there is one. Nothing is logged yet.

    The finding names the holders, so that the table of rights can decide as it would for their changes. ``is_edit`` is
    true if the call writes the files, and ``quotes`` if it quotes the lines that it changes.
    """
    problem = ctx.claims.judge_edit(ctx.agent, here, [*held], tells_holder=False)
    if problem:
        # Name the holders only if all conflicting claims were taken by edits, and none was asked for.
        is_only_edits = bool(problem.get("conflicts")) and not problems.explicit_conflicts(problem)
        yield Finding("", Claimed(here, problem, tuple(held.values()) if is_only_edits else (), is_edit, quotes))


def of_others(ctx: CheckContext, here: Checkout, paths: Sequence[str], *, is_edit: bool) -> Iterator[Finding]:
    """Yield the finding for any other claim on ``paths``. Such a claim refuses the call.

    For an edit, the refusal is logged at once, which notifies the holder.
    """
    if problem := ctx.claims.judge_edit(ctx.agent, here, paths, tells_holder=is_edit):
        yield Finding("", Claimed(here, problem, is_edit=is_edit))


def judged_lines(root: str, objections: Iterable[Objection]) -> set[tuple[str, str]]:
    """Return ``(holder, path)`` for the lost lines that ``objections`` name in this checkout.

    Each file also contributes the folders above it.
    """
    judged: set[tuple[str, str]] = set()
    for objection in objections:
        if isinstance(objection.fact, Loss) and objection.fact.place.root == root:
            for harm in objection.harms:
                judged.update((harm.holder.name, path) for path in repo_paths.upwards(harm.item))
    return judged


def tell_holders(ctx: CheckContext, decision: Decision) -> bool:
    """Log a refused write against the claims on its files, which notifies their holders.

    Return true if any refusal has been logged.
    """
    is_logged = False
    for ruling in decision.rulings:
        fact, harms = ruling.objection.fact, ruling.objection.harms
        if isinstance(fact, Claimed) and not fact.held:
            # `of_others` has logged this refusal already.
            is_logged = True
        elif isinstance(fact, Claimed | ChangedLines | Loss) and ruling.verdict >= Permission.CONFIRM:
            here = fact.here if isinstance(fact, Claimed) else ctx.checkout(fact.place.root)
            if here is None or asks_another_hub(ctx, here):
                continue
            paths = set()
            for harm in harms:
                if harm.holder.name in ctx.claims.holders_by_edits(ctx.agent, here, harm.item):
                    paths.add(here.spell(harm.item))
            # `judge_edit` logs the refusal as a side effect.
            is_logged |= bool(ctx.claims.judge_edit(ctx.agent, here, sorted(paths)))
    return is_logged


def asks_another_hub(ctx: CheckContext, here: Checkout) -> bool:
    """Return true if checking the claims in ``here`` would have to wait for the hub that grants a team's claims."""
    return bool(here.owned_elsewhere()) and not ctx.claims.machine.warns(here.namespace())
