"""A colleague without the guard works on the remote, and merges pull requests as a forge does."""

from tests.simulated_days.day import Day
from tests.simulated_days.steps import chores, editing
from tests.simulated_days.steps.drawing import Theme, one_of, step

_MERGES = {
    "squash": "git merge -q --squash {tip} && git commit -qm 'Squash {branch}'",
    "rebase": "git rebase -q --force-rebase {base} {tip}",
    "merge": "git merge -q --no-ff -m 'Merge {branch}' {tip}",
}


@step(1.5, Theme.MERGING)
def colleague_changes_a_base(day: Day) -> None:
    base = day.published(_a_busy_base(day))
    _check_out(day, base)
    chores.work(day, day.project.colleague, day.project.colleague.clone)
    _push(day, base)


@step(2.5, Theme.REVIEW)
def colleague_renames(day: Day) -> None:
    base = day.published(_a_busy_base(day))
    _check_out(day, base)
    editing.move_a_file(day, day.project.colleague, day.project.colleague.clone)
    chores.commit_all(day, day.project.colleague, day.project.colleague.clone)
    _push(day, base)


@step(1.5)
def colleague_opens_a_pull_request(day: Day) -> None:
    branch = f"cy-{day.number()}"
    base = day.facts.bases[branch] = day.dice.choice(day.world.flow.bases)
    _check_out(day, day.published(base))
    chores.work(day, day.project.colleague, day.project.colleague.clone)
    _push(day, f"origin/{branch}")


@step(1.5)
def colleague_adds_to_a_pull_request(day: Day) -> None:
    ref = f"origin/{one_of(day, _open_pull_requests(day))}"
    _check_out(day, ref)
    chores.work(day, day.project.colleague, day.project.colleague.clone)
    _push(day, ref)


@step(3, Theme.REVIEW)
def colleague_merges(day: Day) -> None:
    branch = one_of(day, _open_pull_requests(day))
    if merge(day, branch, day.dice.choice(list(_MERGES.values()))) and day.chance(0.5):
        _run(day, f"git push -q origin :{branch}")


@step(4)
def colleague_reverts(day: Day) -> None:
    """The colleague reverts the last commit of a base, if that commit came from a pull request."""
    bases = map(day.published, day.world.flow.bases)
    base = one_of(day, [base for base in bases if day.now.remote[base] in day.facts.merged.values()])
    before = day.oracle.marks(day.now.remote[base])
    _check_out(day, base)
    if _run(day, "git revert --no-edit -m 1 HEAD"):
        _push(day, base)
        day.facts.reverted |= before ^ day.oracle.marks(day.now.remote[base])
        day.facts.has_revert = True


def push_a_new_file(day: Day, branch: str) -> None:
    ref = f"origin/{branch}"
    _check_out(day, ref)
    editing.add_a_file(day, day.project.colleague, day.project.colleague.clone)
    chores.commit_all(day, day.project.colleague, day.project.colleague.clone)
    _push(day, ref)


def merge(day: Day, branch: str, command: str) -> bool:
    """Merge a pull request with ``command``, and push the base. Return false if it conflicts."""
    base = day.published(day.facts.leads_to(branch))
    tip = day.now.remote[f"origin/{branch}"]
    _check_out(day, base)
    if not _run(day, command.format(tip=f"origin/{branch}", base=base, branch=branch)):
        _run(day, "git rebase --quit 2>/dev/null; git reset -q --hard")
        return False
    _push(day, base)
    day.facts.merged[tip] = day.now.remote[base]
    return True


def _a_busy_base(day: Day) -> str:
    """Draw a long-lived branch. One that more branches lead to is drawn more often."""
    return day.dice.choice([*day.world.flow.bases, *map(day.facts.leads_to, day.facts.bases)])


def _open_pull_requests(day: Day) -> list[str]:
    tips = {branch: day.now.remote.get(f"origin/{branch}") for branch in day.facts.bases}
    return [branch for branch, tip in tips.items() if tip and tip not in day.facts.merged]


def _check_out(day: Day, ref: str) -> None:
    _run(day, f"git fetch -q --all && git checkout -qf --detach {ref}")


def _push(day: Day, ref: str) -> None:
    remote, _, branch = ref.partition("/")
    _run(day, f"git push -q {remote} HEAD:refs/heads/{branch}")


def _run(day: Day, command: str) -> bool:
    return day.run(day.project.colleague, day.project.colleague.clone, command).succeeded
