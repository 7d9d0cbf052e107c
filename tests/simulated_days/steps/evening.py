"""The end of every day: sessions end, losses are brought back, and all work is merged and tidied."""

from tests.simulated_days.day import Day
from tests.simulated_days.facts import Kind
from tests.simulated_days.machine import Machine
from tests.simulated_days.properties import clean_end, commands_run, no_loss, true_writers
from tests.simulated_days.steps import chores, colleague, commands, sessions

# On a conflict the colleague keeps the base's content. The branch's commits still count as merged.
_MERGE = "git merge -q --no-ff -m Merge {tip} || {{ git reset -q --hard && git merge -q -s ours -m Merge {tip}; }}"


def finish(day: Day) -> None:
    for session in list(day.sessions):
        sessions.end_session(day, session)
    for loss in reversed(day.facts.losses[:]):
        no_loss.bring_back(day, loss)
    for machine in day.project.machines:
        _hand_in(day, machine)
    if pushed := [branch for branch in day.facts.bases if f"origin/{branch}" in day.now.remote]:
        day.run(day.project.colleague, day.project.colleague.clone, f"git push -q origin --delete {' '.join(pushed)}")
    for machine in day.project.machines:
        _clear_up(day, machine)
    for machine in day.project.machines:
        clean_end.check(day, machine)
    commands_run.check_hub_logs(day)


def _hand_in(day: Day, machine: Machine) -> None:
    """Commit what is in each worktree, and have it merged."""
    for worktree in day.now.worktrees_of(machine):
        if day.oracle.commit_files(worktree.root, worktree.head) != worktree.head:
            true_writers.check_diff(day, worktree.root, "you")
            chores.commit_all(day, machine, worktree.root)
        name = worktree.name
        base = day.now.remote[day.published(day.facts.leads_to(name))]
        head = day.worktree(worktree.root).head
        if head in day.facts.merged or day.oracle.contains(base, head):
            continue
        if name in day.world.flow.bases:
            name = f"{machine.name}-{day.number()}"
            day.facts.bases[name] = worktree.name
        if day.run(machine, worktree.root, f"git push -qf origin HEAD:refs/heads/{name}").succeeded:
            colleague.merge(day, name, _MERGE)


def _clear_up(day: Day, machine: Machine) -> None:
    """Run ``tidy``, and then remove the remaining worktrees, branches and stash entries with Git."""
    root = machine.clone
    day.run(machine, root, "git fetch -q --all --prune && git stash clear")
    if len(day.now.worktrees_of(machine)) > 1:
        commands.tidy_up(day, machine)
    for worktree in day.now.worktrees_of(machine):
        if worktree.root != root:
            day.run(machine, root, f"git worktree remove --force {worktree.root}")
    day.run(machine, root, f"git checkout -qf -B main {day.published('main')} && git clean -fdq", Kind.DISCARD)
    if branches := [branch for branch in day.now.clones[machine].branches if branch != "main"]:
        day.run(machine, root, f"git branch -qD {' '.join(branches)}")
