"""3. ``conflicts`` agrees with Git's merge, or says what it did not compare.

A verdict is True for a conflict, False for none, and None where Git's answer depends on how the work is merged.
"""

from __future__ import annotations

import itertools
from pathlib import Path
from typing import NamedTuple

from tests.days.day import Day
from tests.days.facts import Act

_WORDS = {True: "conflict", False: "clean", None: "it depends"}


class Side(NamedTuple):
    """``commit`` has its uncommitted work too. ``base``: the long-lived branch that it leads to, as last fetched."""

    name: str
    commit: str
    base: str


def check(day: Day, act: Act) -> None:
    """``act`` has run ``conflicts --json``."""
    report = act.call.result.json()
    if "conflicts" not in report:
        day.fail("a command crashed", act.command, act.said)
    sides = _sides(day, act)
    reported = {_pair(day, sides, conflict) for conflict in report["conflicts"]}
    doubted = {_pair(day, sides, conflict) for conflict in report.get("uncertain", ())}
    not_compared = {_name(day, sides, side) for side in report["unknown"]}
    verdicts = _verdicts(day, act, sides)
    for pair in sorted(reported - verdicts.keys(), key=sorted):
        day.fail("wrong base", f"{_show(pair)} are compared, and will never be merged", act.said)
    for pair, verdict in verdicts.items():
        day.count("property", f"3 true conflicts: pairs, Git says {_WORDS[verdict]}")
        if verdict is False and pair in reported:
            day.fail("false conflict", f"Git merges {_show(pair)}", act.said)
        if verdict and pair not in reported | doubted and not pair & not_compared:
            day.fail("false merges cleanly", f"{_show(pair)} conflict in Git", act.said)


def _sides(day: Day, act: Act) -> dict[str, Side]:
    clone = day.now.clones[act.machine]
    commits = {branch: clone.refs[branch] for branch in clone.branches}
    for worktree in day.now.worktrees_of(act.machine):
        commits[worktree.name] = day.oracle.commit_files(worktree.root, worktree.head)
    return {name: Side(name, commit, day.published(day.facts.leads_to(name))) for name, commit in commits.items()}


def _verdicts(day: Day, act: Act, sides: dict[str, Side]) -> dict[frozenset[str], bool | None]:
    """For each side with its base, and each two sides that have the same base."""
    refs = day.now.clones[act.machine].refs
    verdicts = {}
    for side in sides.values():
        verdicts[frozenset({side.name, side.base})] = _with_base(day, side, refs[side.base])
    for one, other in itertools.combinations(sides.values(), 2):
        if one.base == other.base:
            verdicts[frozenset({one.name, other.name})] = _with_each_other(day, one, other, refs[one.base])
    looked_at = {side.name for side in sides.values() if (side.name, side.commit) in day.facts.looked_at}
    for pair, verdict in verdicts.items():
        # Somebody else's branch that was only looked at is not ours to merge, so silence is right too.
        if verdict and pair & looked_at:
            verdicts[pair] = None
    return verdicts


def _with_base(day: Day, side: Side, base: str) -> bool | None:
    if _share_a_change(day, side.commit, base):
        return None
    return day.oracle.merge(base, side.commit) is None


def _with_each_other(day: Day, one: Side, other: Side, base: str) -> bool | None:
    """Both orders of merging into the base must agree."""
    if _with_base(day, one, base) is not False or _with_base(day, other, base) is not False:
        return None
    if _share_a_change(day, one.commit, other.commit):
        return None
    verdicts = set()
    for first, second in ((one, other), (other, one)):
        verdicts.add(day.oracle.merge(day.oracle.merge(base, first.commit), second.commit) is None)
    return verdicts.pop() if len(verdicts) == 1 else None


def _share_a_change(day: Day, one: str, other: str) -> bool:
    """After a squash or a cherry-pick, a merge can conflict where a rebase would skip the commit."""
    oracle = day.oracle
    common = oracle.history(oracle.merge_base(one, other))
    if (oracle.history(one) & oracle.history(other)) - common:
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
    """Our name for a side of the report. A local long-lived branch without work of its own stands for the remote's."""
    if side["worktree"]:
        return day.worktree(Path(side["worktree"])).name
    branch = side["branch"]
    if branch in day.world.flow.bases and branch in sides:
        published = day.published(branch)
        if sides[branch].commit == day.now.remote[published]:
            return published
    return branch


def _show(pair: frozenset[str]) -> str:
    return " and ".join(sorted(pair))
