"""Property 6: the day ends cleanly.

Once all work is merged and tidied, no problem needs the user's attention, no claim is left, and the hub forgets the
removed worktrees.
"""

from pathlib import Path

from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.machine import Machine

# These kinds of item only report what has happened. They stay until the user has read them.
_NEWS = ("finished", "loss")


def check(day: Day, machine: Machine) -> None:
    day.count("property", "6 clean end: machines")
    for _ in day.patiently():
        status = day.query(machine, "status --all").json()
        if not (left := _left_over(status)):
            break
    if left:
        day.fail("something is left at the end", "; ".join(left))
    day.exempt(Exemption.NEWS, len(status["needs_you"]))
    if _removed_worktrees(status):
        _check_forgotten(day, machine)


def _left_over(status: dict) -> list[str]:
    items = [f"{item['kind']}: {item['text']}" for item in status["needs_you"] if item["kind"] not in _NEWS]
    return items + [f"{claim['owner']} claims {claim['paths']}" for claim in status["claims"]]


def _check_forgotten(day: Day, machine: Machine) -> None:
    """Check that the hub forgets removed worktrees.

    A hub looks for them when it starts, so a restart is quicker than waiting for its next periodic check.
    """
    day.count("property", "6 clean end: machines with removed worktrees")
    day.run(machine, machine.clone, "synapse-git hub stop && synapse-git hub start")
    for _ in day.patiently():
        if not (removed := _removed_worktrees(day.query(machine, "status --all").json())):
            return
    day.fail("a removed worktree is not forgotten", ", ".join(removed))


def _removed_worktrees(status: dict) -> list[str]:
    return [one["root"] for one in status["worktrees"] if not Path(one["root"]).exists()]
