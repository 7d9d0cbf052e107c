"""Property 4: a turn's diff shows exactly the marks that its agent wrote or removed. See also `true_undos`."""

from tests.simulated_days import marks, patches
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Kind, Turn
from tests.simulated_days.properties import no_doubt, same_order, true_writers, whole_blocks


def watch(day: Day, act: Act) -> None:
    """Keep the record of what each agent does in its turn."""
    for session, turn in day.facts.open_turns.items():
        if act.actor is session.machine and act.root == session.root and act.kind is Kind.EDIT:
            turn.has_a_save = True
    turn = day.facts.open_turns.get(act.actor)
    if turn is None:
        return
    if act.kind is Kind.EDIT:
        committed = day.oracle.marks(act.before.worktrees[act.root].head)
        turn.withdrawn |= act.removed & turn.wrote & committed
        turn.removed |= act.removed - turn.wrote
        turn.wrote = (turn.wrote - act.removed) | act.added
        turn.moved |= act.moved | _moved_in_the_index(day, act)
        turn.either |= act.touched & act.before.worktrees[act.root].copies
    elif act.kind in (Kind.DISCARD, Kind.PRODUCT):
        turn.either |= act.touched
    elif act.kind is Kind.RESOLVE:
        worktree = act.before.worktrees[act.root]
        turn.either |= marks.union(worktree.files.get(path, marks.NONE) for path in worktree.unmerged)


def _moved_in_the_index(day: Day, act: Act) -> marks.Marks:
    """Return the staged marks of the paths that the act removed from the index.

    ``git mv`` also moves the staged version, which a checkout may write into the file later.
    """
    before, after = act.before.worktrees[act.root].index, act.after.worktrees[act.root].index
    return marks.union(day.oracle.marks(before[path]) for path in before.keys() - after.keys())


def check_diff(day: Day, turn: Turn) -> None:
    """Check the listing and the diff of a turn that has just ended, and record its name and number."""
    day.count("property", "4 true turns: diffs")
    if listed := day.listed(turn):
        turn.agent, turn.number = listed["agent"], listed["turn"]
        day.facts.ended_turns.append(turn)
        day.facts.listed_turns.append(turn)
        with day.going_on():
            no_doubt.check_turn(day, turn, listed)
    with day.going_on():
        _check_patch(day, turn, listed)
    true_writers.check_diff(day, turn.session.root, turn.agent)


def _check_patch(day: Day, turn: Turn, listed: dict | None) -> None:
    patch = ""
    if listed and listed["files"]:
        patch = day.query(turn.session.machine, f"diff {turn.agent} --turn {turn.number}").json()["patch"]
    change = patches.net_change(patch)
    said = f"{listed}\n{patch}"
    extra = (change.added - turn.wrote) | (change.removed - turn.removed)
    missing = (turn.wrote - change.added) | (turn.removed - change.removed)
    if listed and listed.get("uncertain"):
        missing = no_doubt.without_doubtable(day, missing)
    day.exempt(Exemption.EITHER, len((extra | missing) & turn.either))
    if extra := extra - turn.either:
        day.fail("a turn shows another's line", marks.show(extra), said, day.facts.first_paths(extra))
    if missing := missing - turn.either:
        day.fail("a turn lacks its agent's line", marks.show(missing), said, day.facts.first_paths(missing))
    same_order.check(day, "a turn", patches.sides(patch), said)
    whole_blocks.check_patch(day, "a turn", patch, said)
