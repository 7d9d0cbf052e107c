"""Steps in which an agent runs a command in the background.

Each command begins with a fake ``pytest`` that blocks until the step calls `wait`. So the step decides when the rest of
the command runs.
"""

import time

from tests.simulated_days.day import Day
from tests.simulated_days.facts import Act, Kind
from tests.simulated_days.properties import true_yeses
from tests.simulated_days.session import Session
from tests.simulated_days.steps import editing
from tests.simulated_days.steps.drawing import Theme, a_working_agent, step

# No hook reports a job's end, so the hub could take a save right after it for the job's write. Pause to avoid that.
_PAUSE_S = 2.5


@step(2, Theme.CHECKOUT, basic=False)
def commit_in_the_background(day: Day) -> None:
    """An agent commits everything in the background, and the user wants their new file committed too."""
    session = a_working_agent(day)
    editing.add_a_file(day, session.machine, session.root)
    job = start(day, session, _sweep(day), is_wanted=True)
    if job.call.ran:
        end = wait(day, job)
        with day.going_on():
            true_yeses.check_held(day, end)


@step(2, Theme.CHECKOUT, basic=False)
def ask_beside_a_background_script(day: Day) -> None:
    """A background script reaches its commit while the question about the agent's own commit is open.

    The user then declines that question.
    """
    session = a_working_agent(day)
    before = day.worktree(session.root).marks
    editing.add_a_file(day, session.machine, session.root)
    at_stake = day.worktree(session.root).marks - before
    script = session.machine.home / f"save{day.number()}.sh"
    script.write_text(f"{_sweep(day)}\n")
    job = start(day, session, f"sh {script}")
    if not job.call.ran:
        return
    ends = []
    day.ask_for(session, _sweep(day), meanwhile=lambda: ends.append(wait(day, job)), says_yes=False)
    if not ends:
        wait(day, job)
        return
    with day.going_on():
        true_yeses.check_unanswered(day, ends[0], at_stake)


def start(day: Day, session: Session, command: str, *, is_wanted: bool = False) -> Act:
    """Make the call that starts the job. If ``is_wanted``, the user approves it when asked."""
    line = f"pytest -q && {command}"
    day.note(f"{session.name} runs the next command in the background")
    if is_wanted:
        return day.ask_for(session, line, tool=session.background_tool(line))
    tool = session.background_tool(line)
    return day.perform(session, session.root, line, Kind.GIT, lambda answer: session.call(tool, answer))


def wait(day: Day, job: Act, kind: Kind = Kind.GIT) -> Act:
    """Let the tests end, and record the rest of the command. An approval of the call also covers this rest."""
    day.note(f"the background command of {job.actor.name} goes on")
    end = day.finish_job(job, kind)
    time.sleep(_PAUSE_S)
    return end


def _sweep(day: Day) -> str:
    return f"git add -A && git commit -qm 'Change {day.number()}'"
