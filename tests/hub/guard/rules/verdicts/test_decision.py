"""Unit tests of `decide`: the table of permissions, and the fixed list of reasons for a final refusal."""

import re
from itertools import product
from pathlib import Path

import pytest

from synapse_git.agents.rights import Permission, Relation, Verb
from synapse_hub.guard.denial import Explanation, WayToApproval
from synapse_hub.guard.rules.model.facts import Correction, Finding, Landing
from synapse_hub.guard.rules.model.owners import Owner
from synapse_hub.guard.rules.verdicts.decision import decide
from synapse_hub.guard.rules.verdicts.objections import Final, Harm, Objection

ROOT = Path(__file__).parents[5]
FINDING = Finding("git x", Landing("any fact", tips="", ids=()))

# For each verb, the relations for which it is not simply allowed: first those that give ASK, then those that give
# CONFIRM. Every verb is FINAL if the holder is working, is waiting or has started the agent, except for the pairs in
# `NOT_FINAL`.
EXPECTED = {
    Verb.BUILD_ON: ("", ""),
    Verb.CARRY: ("", ""),
    Verb.EDIT: ("", "IDLE"),
    Verb.SET_ASIDE: ("", "IDLE"),
    Verb.TAKE: ("DOUBTFUL USER_OR_ENDED", "IDLE"),
    Verb.DISCARD: ("BACKGROUND PASSED LEFT_OVER DOUBTFUL USER_OR_ENDED", "SIBLING IDLE"),
    Verb.COMMIT_BY_NAME: ("", "IDLE"),
    Verb.SWEEP_INTO_COMMIT: ("DOUBTFUL USER_OR_ENDED", "LEFT_OVER IDLE"),
    Verb.REWRITE_COMMIT: ("", "SIBLING IDLE"),
    Verb.STOP_PROCESS: ("", "IDLE"),
}
NOT_FINAL = {("WAITING", Verb.BUILD_ON), ("STARTER", Verb.BUILD_ON), ("STARTER", Verb.EDIT)}


def expected(relation, verb):
    asks, confirms = EXPECTED[verb]
    if relation.name in ("WORKING", "WAITING", "STARTER") and (relation.name, verb) not in NOT_FINAL:
        return Permission.FINAL
    if relation.name in confirms.split():
        return Permission.CONFIRM
    return Permission.ASK if relation.name in asks.split() else Permission.ALLOW


def objection(relation, verb, finding=FINDING, **more):
    return Objection(finding, (Harm(Owner(relation, "ana"), verb),), **more)


def test_each_relation_and_verb_gets_the_expected_verdict():
    for relation, verb in product(Relation, Verb):
        verdict = decide([objection(relation, verb)], can_confirm=True).verdict
        assert verdict is expected(relation, verb), (relation, verb)


def test_every_final_refusal_gives_a_listed_reason_that_applies():
    futile = FINDING._replace(correction=Correction("--force"))
    met = set()
    for relation, verb, final, finding, names_holder, can_confirm in product(
        Relation, Verb, [None, *Final], (FINDING, futile), (False, True), (False, True)
    ):
        made = objection(relation, verb, finding, final=final, names_holder=names_holder)
        decision, cell = decide([made], can_confirm=can_confirm), expected(relation, verb)
        reasons = {final} - {None}
        if cell is Permission.FINAL:
            reasons.add(Final.HOLDER_WORKS)
        if cell is Permission.CONFIRM and not can_confirm:
            reasons.add(Final.NOBODY_TO_ASK)
        if cell is Permission.CONFIRM and finding is futile:
            reasons.add(Final.NEEDS_CORRECTION)
        assert (decision.verdict is Permission.FINAL) == bool(reasons), made
        if reasons:
            assert decision.rulings[0].why in reasons
            met.add(decision.rulings[0].why)
        elif finding is futile:
            assert decision.verdict is Permission.ALLOW, "nobody is asked about a call that must fail"
    assert met == set(Final)


def test_the_manual_lists_as_many_final_refusals_as_there_are():
    page = (ROOT / "docs/reference/consent.md").read_text()
    section = page.partition("## What no approval overrides")[2].partition("\n## ")[0]
    assert len(re.findall(r"(?m)^\d\. ", section)) == len(Final)


@pytest.mark.parametrize(("anybody_asks", "verdict"), [(False, Permission.FINAL), (True, Permission.ASK)])
def test_a_call_that_names_the_holder_asks_without_a_first_refusal(anybody_asks, verdict):
    named = objection(Relation.IDLE, Verb.TAKE, names_holder=True, anybody_asks=anybody_asks)
    assert decide([named], can_confirm=True).verdict is Permission.ASK
    assert decide([named], can_confirm=False).verdict is verdict


def test_a_refusal_suggests_at_most_three_next_steps():
    """The way to get approval and a step that involves the holder are always among them."""
    explanation = Explanation("why", ways=("a", "b", "c", "d"), holder_ways=("ask", "wait"))
    assert explanation.best_ways() == ["a", "b", "ask"]
    assert explanation._replace(approval=WayToApproval("repeat", "")).best_ways() == ["a", "repeat", "ask"]
    assert explanation._replace(ways=("a",)).best_ways() == ["a", "ask", "wait"]
