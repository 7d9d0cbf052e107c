"""Property 3: ``conflicts`` agrees with Git's merge, or says what it did not compare.

A *verdict* is Git's answer for two branches: True for a conflict, False for none, and None if the answer depends on how
the work is merged.
"""

import itertools
import json
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act
from tests.simulated_days.machine import Machine

_WORDS = {True: "conflict", False: "clean", None: "it depends"}


class Side(NamedTuple):
    """A branch or detached worktree to compare.

    ``commit`` includes its uncommitted work. ``base`` is the long-lived branch that it will be merged into, as last
    fetched.
    """

    name: str
    commit: str
    base: str


def check(day: Day, act: Act) -> None:
    """Compare the output of ``conflicts --json``, which ``act`` has run, with Git's verdicts."""
    report = act.call.result.json()
    if "conflicts" not in report and not act.succeeded and report.get("detail"):
        day.exempt(Exemption.NOTHING_COMPARED)
        return
    sides = _sides(day, act.machine)
    reported = {_pair(day, sides, conflict) for conflict in report.get("conflicts", ())}
    doubted = {_pair(day, sides, conflict) for conflict in report.get("uncertain", ())}
    not_compared = {_name(day, sides, side) for side in report.get("unknown", ())}
    verdicts = _verdicts(day, act, sides)
    for conflict in report.get("conflicts", ()):
        if (pair := _pair(day, sides, conflict)) not in verdicts:
            detail = f"{_show(pair)} have different bases, and will never be merged"
            day.fail("false conflict", detail, json.dumps(conflict))
    for pair, verdict in verdicts.items():
        day.count("property", f"3 true conflicts: pairs, Git says {_WORDS[verdict]}")
        if verdict is False and pair in reported:
            day.fail("false conflict", f"Git merges {_show(pair)}", act.said)
        day.exempt(Exemption.NO_VERDICT, verdict is None)
        if not verdict or pair in reported:
            continue
        if pair in doubted:
            day.exempt(Exemption.UNCERTAIN_CONFLICT)
        elif pair & not_compared:
            day.exempt(Exemption.NOT_COMPARED)
        else:
            day.fail("false merges cleanly", f"{_show(pair)} conflict in Git", act.said)
    _check_elsewhere(day, act, sides)


def _check_elsewhere(day: Day, act: Act, ours: dict[str, Side]) -> None:
    """Check the conflicts with fetched branches and with other machines.

    Hubs compute those in the background, so the check is retried until it passes or times out.
    """
    refs = day.now.clones[act.machine].refs
    verdicts = {}
    for one, other in itertools.product(ours.values(), _sides_elsewhere(day, act.machine)):
        is_related = one.name in day.facts.chain(other.name) or other.name in ours
        if not is_related and (one.name, one.commit) not in day.facts.looked_at:
            verdict = _with_each_other(day, one, other, refs[one.base]) if one.base == other.base else False
            verdicts[one.name, other.name] = verdict
            day.count("property", f"3 true conflicts: pairs elsewhere, Git says {_WORDS[verdict]}")
            day.exempt(Exemption.NO_VERDICT, verdict is None)
        else:
            day.exempt(Exemption.RELATED)
    result = act.call.result
    for _ in day.patiently():
        finding = _disagreement(day, result.json(), verdicts)
        if finding is None:
            return
        for machine in reversed(day.project.machines):
            day.query(machine, "conflicts")
        result = day.query(act.machine, "conflicts")
    day.fail(*finding, result.text)


def _disagreement(day: Day, report: dict, verdicts: dict[tuple[str, str], bool | None]) -> tuple[str, str] | None:
    reported, named = set(), set()
    for conflict in report.get("elsewhere", ()):
        ours, theirs = conflict["ours"], conflict["theirs"]
        pair = (ours["branch"] or Path(ours["worktree"]).name, theirs["branch"].removeprefix("origin/"))
        named.add(pair)
        is_pushed_copy = theirs["kind"] == "fetched" and not pair[1].startswith(day.project.colleague.name)
        if not is_pushed_copy and any(file["kind"] not in ("unknown", "driver") for file in conflict["files"]):
            reported.add(pair)
    gaps = [*report.get("unknown", ()), *report.get("unknown_elsewhere", ())]
    for pair, verdict in verdicts.items():
        if verdict is False and pair in reported:
            return "false conflict elsewhere", f"Git merges {_show(pair)}, or they have different bases"
        if verdict and pair not in named and not any(_covers(gap, pair) for gap in gaps):
            return "false merges cleanly elsewhere", f"{_show(pair)} conflict in Git"
    conflicting = {pair for pair, verdict in verdicts.items() if verdict}
    day.exempt(Exemption.NOT_COMPARED, len(conflicting - named))
    day.exempt(Exemption.UNCERTAIN_CONFLICT, len((conflicting & named) - reported))
    return None


def _covers(gap: dict, pair: tuple[str, str]) -> bool:
    """Return true if ``gap``, which the product says it did not compare, includes a side of the pair.

    A branch's name begins with the name of its machine.
    """
    if gap["branch"]:
        return gap["branch"].removeprefix("origin/") in pair
    if gap.get("worktree"):
        return Path(gap["worktree"]).name == pair[0]
    return pair[1].startswith(gap.get("machine") or "")


def _sides_elsewhere(day: Day, machine: Machine) -> list[Side]:
    """The colleague's fetched branches, and the branches of a team's machine that has fetched the same base."""
    refs = day.now.clones[machine].refs
    sides = []
    for name in day.facts.bases:
        if name.startswith(day.project.colleague.name) and f"origin/{name}" in refs:
            sides.append(Side(name, refs[f"origin/{name}"], day.published(day.facts.leads_to(name))))
    for other in day.project.machines:
        if other is machine:
            continue
        clone = day.now.clones[other]
        for side in _sides(day, other).values():
            is_own = side.name.startswith(other.name) and side.name in clone.branches
            if is_own and clone.refs[side.base] == refs[side.base]:
                sides.append(side)
    return sides


def _sides(day: Day, machine: Machine) -> dict[str, Side]:
    clone = day.now.clones[machine]
    commits = {branch: clone.refs[branch] for branch in clone.branches}
    for worktree in day.now.worktrees_of(machine):
        commits[worktree.name] = day.oracle.commit_files(worktree.root, worktree.head)
    return {name: Side(name, commit, day.published(day.facts.leads_to(name))) for name, commit in commits.items()}


def _verdicts(day: Day, act: Act, sides: dict[str, Side]) -> dict[frozenset[str], bool | None]:
    """Return Git's verdict for each side with its base, and for each two sides that have the same base."""
    refs = day.now.clones[act.machine].refs
    verdicts = {}
    for side in sides.values():
        verdicts[frozenset({side.name, side.base})] = _with_base(day, side, refs[side.base])
    for one, other in itertools.combinations(sides.values(), 2):
        if one.base == other.base:
            verdicts[frozenset({one.name, other.name})] = _with_each_other(day, one, other, refs[one.base])
    looked_at = {side.name for side in sides.values() if (side.name, side.commit) in day.facts.looked_at}
    for pair, verdict in verdicts.items():
        # The user will not merge somebody else's branch that they only looked at. So the product may leave its
        # conflicts out.
        if verdict and pair & looked_at:
            verdicts[pair] = None
    return verdicts


def _with_base(day: Day, side: Side, base: str) -> bool | None:
    if _share_a_change(day, side.commit, base):
        return None
    return day.oracle.merge(base, side.commit) is None


def _with_each_other(day: Day, one: Side, other: Side, base: str) -> bool | None:
    """Return the verdict for merging both sides into the base. It is None unless both orders agree."""
    if _with_base(day, one, base) is not False or _with_base(day, other, base) is not False:
        return None
    if _share_a_change(day, one.commit, other.commit):
        return None
    verdicts = set()
    for first, second in ((one, other), (other, one)):
        verdicts.add(day.oracle.merge(day.oracle.merge(base, first.commit), second.commit) is None)
    return verdicts.pop() if len(verdicts) == 1 else None


def _share_a_change(day: Day, one: str, other: str) -> bool:
    """Return true if both commits have the same change through different commits.

    That happens after a squash or a cherry-pick. A merge can then conflict where a rebase would skip the commit.
    """
    oracle = day.oracle
    common = oracle.history(oracle.merge_base(one, other))
    if (oracle.history(one) & oracle.history(other)) - common or oracle.share_a_patch(one, other):
        return True
    # A squashed pull request may have only removed or moved lines.
    for tip, result in day.facts.merged.items():
        for with_tip, with_result in ((one, other), (other, one)):
            is_squashed = oracle.contains(with_result, result) and not oracle.contains(with_result, tip)
            if is_squashed and oracle.contains(with_tip, tip):
                return True
    return False


def _pair(day: Day, sides: dict[str, Side], conflict: dict) -> frozenset[str]:
    return frozenset(_name(day, sides, side) for side in conflict["sides"])


def _name(day: Day, sides: dict[str, Side], side: dict) -> str:
    """Return the simulation's name for a side of the report.

    A local long-lived branch that equals the remote's stands for the remote's.
    """
    if side["worktree"]:
        return day.worktree(Path(side["worktree"])).name
    branch = side["branch"]
    if branch in day.world.flow.bases and branch in sides:
        published = day.published(branch)
        if sides[branch].commit == day.now.remote[published]:
            return published
    return branch


def _show(pair: Iterable[str]) -> str:
    return " and ".join(sorted(pair))
