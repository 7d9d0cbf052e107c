"""Property 5: the commands that the product suggests can be run, and no command ends in a traceback."""

import re

from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Kind

_BUG = 70
_WRONG_USAGE = 2
# The messages with which the shell or Git rejects a command as invalid. A command that stops at a conflict or at
# uncommitted work is valid.
_REJECTED = re.compile(
    r"not found|[Ss]yntax error|^usage: |is not a git command|not something we can merge|unknown revision"
    r"|invalid (upstream|reference)|bad revision|cannot change to|did not match any|unknown option",
    re.MULTILINE,
)
_UNCHECKED = re.compile(r"could not be checked|was not checked")


def watch(day: Day, act: Act) -> None:
    day.count("property", "5 commands run: acts")
    if "Traceback" in act.said or (act.kind is Kind.PRODUCT and act.call.result.code == _BUG):
        day.fail("a command crashed", act.command, act.said)
    if _UNCHECKED.search(act.call.told):
        day.fail("the guard failed on a call", act.command, act.said)


def check_printed(day: Day, act: Act) -> None:
    """Check that a command which the product suggested, and ``act`` ran, was valid."""
    day.count("property", "5 commands run: printed ones")
    if act.succeeded:
        return
    is_misused = act.kind is Kind.PRODUCT and act.call.result.code == _WRONG_USAGE
    if is_misused or _REJECTED.search(act.said):
        day.fail("a printed command does not run", act.command, act.said)
    day.exempt(Exemption.ADVICE_STOPPED)


def check_hub_logs(day: Day) -> None:
    for machine in day.project.machines:
        log = machine.hub_log()
        if "Traceback" in log:
            day.fail("the hub logged a traceback", machine.name, log[log.index("Traceback") :])
