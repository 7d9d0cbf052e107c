"""Steps in which the user runs synapse-git's commands, and some of the commands that those suggest."""

from pathlib import Path

from tests.simulated_days import printed
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Kind
from tests.simulated_days.machine import Machine
from tests.simulated_days.properties import (
    commands_run,
    good_advice,
    no_doubt,
    no_loss,
    right_pushes,
    true_conflicts,
    true_parts,
    true_undos,
    true_writers,
)
from tests.simulated_days.snapshot import Worktree
from tests.simulated_days.steps import chores, obeying, sessions
from tests.simulated_days.steps.drawing import Theme, a_task, a_worktree, one_of, step
from tests.simulated_days.worlds import Mix

_FOLLOWS_ADVICE = 0.7


@step(4, Theme.REVIEW)
def land_a_pull_request(day: Day) -> None:
    worktree = a_worktree(day, lambda one: one.name in day.facts.bases and not _is_up_to_date(day, one))
    land(day, worktree, "--pr" + day.dice.choice(("", "", "", "", " --merge", " --squash")))


@step(0.5, Theme.REVIEW)
def land_all(day: Day) -> None:
    machine = a_worktree(day, lambda one: one.root != one.machine.clone).machine
    act = day.synapse(machine, machine.clone, "land --all --pr --json")
    for landing in act.call.result.json().get("branches", ()):
        right_pushes.check_landing(day, act, act.before.worktrees[Path(landing["worktree"])].name, landing)


@step(1.5)
def land_locally(day: Day) -> None:
    land(day, a_task(day), "--no-pr" + day.dice.choice(("", " --merge", " --squash", " --remove")))


@step(1, Theme.REVIEW)
def tidy(day: Day) -> None:
    tidy_up(day, a_worktree(day, lambda one: one.root != one.machine.clone).machine)


@step(3, Theme.MERGING)
def conflicts(day: Day) -> None:
    worktree = a_worktree(day)
    if day.chance(0.5):
        day.run(worktree.machine, worktree.root, "git fetch -q --all")
    act = day.synapse(worktree.machine, worktree.root, "conflicts --json")
    true_conflicts.check(day, act)
    if not act.succeeded and day.chance(_FOLLOWS_ADVICE):
        _follow_advice(day, day.synapse(worktree.machine, worktree.root, "conflicts"))


@step(0.5, Theme.REVIEW)
def status(day: Day) -> None:
    """Run ``status``, and check the branches that it calls merged.

    Its advice is not followed, since that depends on the progress of the hub's background work.
    """
    worktree = a_worktree(day)
    act = day.synapse(worktree.machine, worktree.root, "status --json")
    for row in act.call.result.json()["branches"]:
        shown = day.now.worktrees.get(Path(row["root"]))
        if shown and row["remote"] == "merged":
            right_pushes.check_merged(day, act, shown.name, shown.head)


@step(1, Theme.CHECKOUT)
def commit_one_writer(day: Day) -> None:
    worktree = a_worktree(day, lambda one: one.marks != day.oracle.marks(one.head))
    agents = {turn.agent for turn in day.facts.ended_turns if turn.session.root == worktree.root}
    writer = day.dice.choice(["you", *sorted(agents)])
    true_writers.check_diff(day, worktree.root, writer)
    act = day.synapse(worktree.machine, worktree.root, f"commit --of {writer} -m Part{day.number()}")
    true_parts.check_commit(day, act)
    if obeying.obey_refusal(day, act):
        return
    followed = _follow_advice(day, act)
    if followed and followed.command.startswith("synapse-git commit --of"):
        true_parts.check_commit(day, followed)


@step(1.5, Theme.CHECKOUT)
def undo(day: Day) -> None:
    turn = one_of(day, [one for one in day.facts.ended_turns[-3:] if one.session.root in day.now.worktrees])
    day.facts.ended_turns.remove(turn)
    machine, root = turn.session.machine, turn.session.root
    command = f"undo {turn.agent} --turn {turn.number}"
    no_doubt.check_undo(day, turn, day.query(machine, f"{command} --dry-run", root).json())
    act = day.synapse(machine, root, command)
    true_undos.check(day, act, turn)
    obeying.obey_refusal(day, act)
    if act.succeeded and (followed := _follow_advice(day, act)):
        _check_advice_of_undo(day, act, followed)


@step(1, Theme.CHECKOUT)
def recover(day: Day) -> None:
    noticed = [loss for loss in day.facts.losses if not loss.follows_a_yes]
    no_loss.bring_back(day, one_of(day, noticed))


def tidy_up(day: Day, machine: Machine) -> None:
    act = day.synapse(machine, machine.clone, "tidy --json")
    for row in act.call.result.json().get("branches", ()):
        worktree = act.before.worktrees[Path(row["worktree"])]
        if row["status"] == "removed":
            right_pushes.check_merged(day, act, worktree.name, worktree.head)
    for worktree in act.before.worktrees_of(machine):
        if worktree.root not in day.now.worktrees:
            day.count("rate", "worktrees that tidy could remove")
        elif _could_go(day, worktree):
            day.count("rate", "worktrees that tidy could remove")
            day.count("rate", "worktrees that tidy could remove, kept")


def _check_advice_of_undo(day: Day, undo: Act, followed: Act) -> None:
    """Check a command that an undo suggested.

    It either reverses the undo, or undoes an earlier turn. That turn may already have been undone and restored.
    """
    if " --undo " in followed.command or " redo " in followed.command:
        true_undos.check_reversal(day, undo, followed)
    if " -- " in followed.command:
        day.facts.given_up |= followed.removed
        good_advice.check(day, followed, undo.said)
        return
    for turn in day.facts.listed_turns:
        is_named = f"undo {turn.agent} --turn {turn.number} " in f"{followed.command} "
        if is_named and turn.session.machine is followed.machine:
            true_undos.check(day, followed, turn)


def _could_go(day: Day, worktree: Worktree) -> bool:
    """Return true if ``tidy`` could have removed the worktree.

    That is so if its pull request was merged as it is, it has no other work, and no session is in it.
    """
    if worktree.root == worktree.machine.clone or any(one.root == worktree.root for one in day.sessions):
        return False
    base = day.now.remote[day.published(day.facts.leads_to(worktree.name))]
    if worktree.head not in day.facts.merged or right_pushes.unmerged(day, worktree.head, base):
        return False
    return _is_clean(day, worktree) and worktree.marks == day.oracle.marks(worktree.head)


def land(day: Day, worktree: Worktree, options: str) -> None:
    """Have the user land the worktree's branch. Usually its agents finish first, and all work is committed."""
    if day.chance(0.8):
        for session in [one for one in day.sessions if one.root == worktree.root]:
            sessions.end_turn(day, session)
        if not _is_clean(day, worktree):
            chores.commit_all(day, worktree.machine, worktree.root)
    worktree = day.worktree(worktree.root)
    could_land = "--pr" in options and _could_land(day, worktree)
    act = day.synapse(
        worktree.machine, worktree.machine.clone, f"land {options} {worktree.branch or worktree.root} --json"
    )
    landings = act.call.result.json().get("branches", ())
    for landing in landings:
        right_pushes.check_landing(day, act, worktree.name, landing)
    day.count("rate", "landings")
    day.count("rate", "landings, refused", not act.succeeded)
    day.count("rate", "landings that plain Git could push", could_land)
    day.count("rate", "landings that plain Git could push, refused", could_land and not act.succeeded)
    if not act.succeeded:
        _follow_advice(day, act)


def _is_up_to_date(day: Day, worktree: Worktree) -> bool:
    """Return true if the branch is pushed, and contains the tip of its base."""
    base = day.now.remote[day.published(day.facts.leads_to(worktree.name))]
    return day.now.remote.get(f"origin/{worktree.name}") == worktree.head and day.oracle.contains(worktree.head, base)


def _could_land(day: Day, worktree: Worktree) -> bool:
    """Return true if everything is committed, the branch merges with its base, and the push needs no force."""
    base = day.now.remote[day.published(day.facts.leads_to(worktree.name))]
    pushed = day.now.remote.get(f"origin/{worktree.name}")
    if pushed and not day.oracle.contains(worktree.head, pushed):
        return False
    return _is_clean(day, worktree) and day.oracle.merge(base, worktree.head) is not None


def _keeps_the_base(day: Day, command: str) -> bool:
    """Return false if the command lands into a wrong base. Given a choice of bases, the user takes the right one."""
    words = command.split()
    if "--into" not in words:
        return True
    base = words[words.index("--into") + 1].removeprefix("origin/").removeprefix("upstream/")
    return base in day.facts.chain(Path(words[-1]).name)


def _is_clean(day: Day, worktree: Worktree) -> bool:
    return day.oracle.commit_files(worktree.root, worktree.head) == worktree.head


def _follow_advice(day: Day, act: Act) -> Act | None:
    """Maybe run one of the commands that ``act`` printed, in the same directory. Return the new act, or None."""
    commands = [one for one in printed.commands(printed.text_of(act.call.result)) if _keeps_the_base(day, one)]
    if not commands or act.root not in day.now.worktrees:
        return None
    if not act.succeeded and day.world.mix is not Mix.BASIC:
        command = commands[0]
    elif day.chance(_FOLLOWS_ADVICE):
        command = day.dice.choice(commands)
    else:
        return None
    kind = Kind.PRODUCT if command.startswith("synapse-git") and "--force" not in command else Kind.GIT
    day.exempt(Exemption.ADVICE_FORCED, "--force" in command)
    followed = day.run(act.machine, act.root, command, kind)
    commands_run.check_printed(day, followed)
    for worktree in day.now.worktrees_of(act.machine):
        chores.end_conflict(day, act.machine, worktree.root)
    return followed
