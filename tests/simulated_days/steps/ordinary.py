"""The steps of an ordinary day, and how often each occurs in 1,000 shell calls of an agent.

The rates of Git, formatters, scripts and `rm` were counted in published sessions. The others are estimates.
"""

from tests.simulated_days.day import Day
from tests.simulated_days.facts import Kind, Part
from tests.simulated_days.properties import true_writers
from tests.simulated_days.session import Session
from tests.simulated_days.steps import (
    approvals,
    background,
    branches,
    calls,
    chores,
    colleague,
    commands,
    dividing,
    editing,
    overlaps,
    person,
    sessions,
    undoing,
    updates,
)
from tests.simulated_days.steps.drawing import Impossible, a_working_agent, one_of


def edit_with_the_tool(day: Day) -> None:
    session = a_working_agent(day)
    editing.use_the_edit_tool(day, session, *editing.a_change(day, session, session.root))


def write_a_file(day: Day) -> None:
    session = a_working_agent(day)
    editing.add_a_file(day, session, session.root)


def run_an_inline_script(day: Day) -> None:
    session = a_working_agent(day)
    script = editing.as_command(*editing.a_change(day, session, session.root))
    calls.run_and_test(day, session, Part(script, Kind.EDIT))


def remove_a_file(day: Day) -> None:
    session = a_working_agent(day)
    editing.delete_a_file(day, session, session.root)


def commit_by_name(day: Day) -> None:
    session = a_working_agent(day)
    paths = " ".join(_changed_by(day, session))
    if not paths:
        raise Impossible
    day.run(session, session.root, f"git add {paths} && git commit -qm 'Change {day.number()}'")


def reset_a_file(day: Day) -> None:
    session = a_working_agent(day)
    day.run(session, session.root, f"git checkout -- {one_of(day, _changed_by(day, session))}", Kind.DISCARD)


def stash_for_a_test(day: Day) -> None:
    session = a_working_agent(day, lambda tree: true_writers.uncommitted(day, tree))
    day.run(session, session.root, f"git stash -q && {day.dice.choice(calls.TESTS)} && git stash pop -q")
    chores.end_conflict(day, session, session.root)


def _changed_by(day: Day, session: Session) -> list[str]:
    worktree = day.worktree(session.root)
    changes = true_writers.uncommitted(day, worktree)
    own = [change for change in changes if session in day.facts.writers[session.root, change]]
    return sorted(true_writers.paths_of(day, worktree, own))


# Counted in published sessions. Of 50 commits, 5 follow a sweeping `git add`.
_MEASURED = {
    commit_by_name: 45,
    chores.commit: 5,
    chores.push: 17,
    calls.run_the_formatter: 23,
    run_an_inline_script: 21,
    remove_a_file: 9,
    branches.switch: 3.5,
    branches.start_a_branch: 3.5,
    chores.rebase: 2.7,
    chores.amend: 2.3,
    stash_for_a_test: 2.3,
    chores.pull: 1.4,
    reset_a_file: 1.3,
}
# Estimates. The person's own steps are set high, so that most days have some.
_ASSUMED = {
    edit_with_the_tool: 200,
    write_a_file: 25,
    calls.check_the_work: 110,
    calls.save_during_a_call: 15,
    sessions.start_a_subagent: 8,
    sessions.end_a_turn: 45,
    sessions.end_a_session: 10,
    sessions.restart_the_hub: 1,
    editing.edit_by_hand: 20,
    person.correct_a_line: 20,
    person.format_on_save: 8,
    person.claim_a_file: 2,
    undoing.take_back: 20,
    dividing.commit_own_changes: 5,
    dividing.commit_a_turn: 5,
    commands.commit_one_writer: 3,
    commands.land_a_pull_request: 3,
    colleague.colleague_changes_a_base: 5,
    colleague.colleague_merges: 2,
    overlaps.write_at_once: 10,
    overlaps.fail_in_a_patch: 5,
    overlaps.type_a_line_of_a_failed_patch: 1,
    overlaps.fail_in_a_script: 4,
    overlaps.write_in_the_background: 2,
    background.commit_in_the_background: 2,
    background.ask_beside_a_background_script: 1,
    approvals.sweep_up_an_idle_agents_work: 8,
    approvals.withdraw_a_pushed_draft: 2,
    approvals.have_an_agent_land: 2,
    updates.pull_beside_a_working_agent: 8,
    updates.land_the_upstream_beneath_work: 8,
    updates.land_a_branch_beneath_work: 4,
}
WEIGHTS = _MEASURED | _ASSUMED
