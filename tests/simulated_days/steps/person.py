"""Steps in which the user works beside their agents: corrects a line, formats on save, or claims a file."""

from tests.simulated_days import marks
from tests.simulated_days.day import Day
from tests.simulated_days.facts import Kind
from tests.simulated_days.snapshot import Worktree
from tests.simulated_days.steps import dividing, editing, sessions, undoing
from tests.simulated_days.steps.drawing import Theme, a_working_agent, a_worktree, one_of, step


@step(8, Theme.CHECKOUT, basic=False)
def correct_a_line(day: Day) -> None:
    """The user rewords or deletes an agent's line, or adds one below it. Usually the agent's turn has ended."""
    worktree = a_worktree(day, lambda tree: _agents_lines(day, tree))
    if day.chance(0.7):
        for session in day.sessions:
            if session.root == worktree.root:
                sessions.end_turn(day, session)
    path, old = one_of(day, _agents_lines(day, day.worktree(worktree.root)))
    line = editing.new_line(day, worktree.machine, path)
    [new] = day.dice.choices((line, "", old + line), weights=(2, 2, 1))
    day.run(worktree.machine, worktree.root, editing.as_command(path, old, new), Kind.EDIT)
    # After the review, the user sometimes commits or undoes the work.
    if day.chance(0.4):
        day.dice.choice((dividing.commit_a_turn, undoing.take_back))(day)


@step(3, basic=False)
def format_on_save(day: Day) -> None:
    worktree = a_worktree(day)
    path = one_of(day, [path for path in worktree.sources if path.endswith(".py")])
    command = f"black {path}"
    if day.chance(0.5):
        change = editing.a_change(day, worktree.machine, worktree.root, path)
        command = f"{editing.as_command(*change)} && {command}"
    day.run(worktree.machine, worktree.root, command, Kind.EDIT)


@step(3, basic=False)
def claim_a_file(day: Day) -> None:
    """The user claims a file, and their agent then edits it.

    If the file has no uncommitted changes, the guard must ask for approval rather than deny the edit.
    """
    session = a_working_agent(day)
    worktree = day.worktree(session.root)
    path, old, new = editing.a_change(day, session, session.root)
    task = f"task{day.number()}"
    if not day.synapse(session.machine, session.root, f"claim {path} -t {task}").succeeded:
        return
    day.facts.claimed.add(path)
    act = editing.use_the_edit_tool(day, session, path, old, new)
    is_clean = marks.in_order(worktree.texts[path]) == day.oracle.files(worktree.head).get(path)
    if not act.call.asked and (is_clean or act.call.ran):
        with day.going_on():
            day.fail("the person's claim did not ask", path, act.said)
    day.synapse(session.machine, session.root, f"release {task}")
    day.facts.claimed.clear()


def _agents_lines(day: Day, worktree: Worktree) -> list[tuple[str, str]]:
    """The path and text of each uncommitted line that an agent has written."""
    committed = day.oracle.marks(worktree.head)
    found = []
    for path, text in worktree.sources.items():
        for line in text.splitlines(keepends=True):
            if line.startswith("agent") and not marks.find(line) & committed:
                found.append((path, line))
    return found
