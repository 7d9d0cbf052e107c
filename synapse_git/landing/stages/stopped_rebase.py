"""Begin the rebase of ``land --rebase``, which may stop at a conflict, and go on with it when that is repeated.

This is an ordinary rebase of Git's, so ``git rebase --abort`` and ``--continue`` work too. Our record of it is in Git's
folder for that rebase, and ends with it.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import ExitStack

from synapse_git.agents import agent_names
from synapse_git.agents.known_actors import ActorState, KnownActors
from synapse_git.base import repo_paths, texts
from synapse_git.history import sharing
from synapse_git.history.storage import makers
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch, Pull
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.model.steps import Done, Steps
from synapse_git.landing.stages import approval, combine, conflict_lines, people
from synapse_git.landing.stages.pull_plan import PullPlan
from synapse_git.merging import taken_sides
from synapse_git.repo import ancestry, commit_lists, git, left_markers, operations, refs, uncommitted
from synapse_git.repo.checkout import Checkout

# If Git fails without a conflict, as when a hook refuses a commit, the rebase is given up. But an abort would reset a
# file that somebody has saved meanwhile, so then the rebase stays.
# The script writes the record, since `land` may have been killed by then. It must not claim somebody else's rebase.
_BEGIN = f"""
[ -e "${{record%/*}}" ] && exit 1
git $options {combine.REBASE_ARGUMENTS} >&2 && exit
[ -d "${{record%/*}}" ] || exit 1
git diff --quiet --ignore-submodules && [ -z "$(git ls-files --unmerged)" ] && git rebase --abort && exit 1
printf '%s\\0%s\\0%s' "$ref" "$start" "$agent" >"$record"
false"""
# After a conflict, Git would take a line of the message such as "#12 Add a cart" for a comment, and remove it.
_GO_ON = """
export GIT_EDITOR=true
[ -z "$original" ] || git commit --quiet --amend --only --allow-empty --no-verify -C "$original" >&2 || exit
comment=$(git config core.commentChar) || comment='#'
if git log -1 --no-show-signature --format=%B REBASE_HEAD -- 2>/dev/null | cut -c1 | grep -qxF -- "$comment" &&
    ! git diff --cached --quiet --ignore-submodules=none
then
    (export GIT_REFLOG_ACTION='rebase (continue)'
        git commit --quiet --no-verify --cleanup=verbatim -C REBASE_HEAD >&2) || exit
fi
git rebase --continue >&2"""
# In these states of a conflict, one side lacks the file.
_ONE_SIDED = ("DD", "DU", "UD", "AU", "UA")
_OVERRIDE = "SYNAPSE_OVERRIDE"


class Stopped(NotLanded):
    """The rebase is unfinished, and waits for the caller."""


def begin(invocation: LandContext, steps: Steps, pull: Pull, plan: PullPlan, *, may_move_others: bool) -> list[str]:
    """Rebase in the checkout itself, and return notes for the report. Raises: Stopped, NotLanded, CheckoutError.

    ``may_move_others``: the setting ``rebase.updateRefs`` applies.
    """
    record = f"{invocation.checkout.git_dir}/{operations.LAND_RECORD}"
    given = {"base": plan.fetched.commit, "last": plan.cut, "record": record}
    given |= {"ref": pull.ref, "start": plan.local.commit, "agent": invocation.caller.agent}
    given["options"] = "" if may_move_others else "-c rebase.updateRefs=false"
    return _run(invocation, steps, pull._replace(local=plan.local), plan.fetched, _BEGIN, given)


def own_start(invocation: LandContext, pull: Pull) -> str:
    """Find the commit at which the stopped rebase began; '' if no rebase is unfinished.

    Raises: NotLanded, if `land` may not go on with that rebase; CheckoutError.
    """
    here = invocation.checkout
    onto = operations.rebase_base(here.git_dir)
    if not onto:
        return ""
    _check_not_cut_off(invocation, pull)
    base = git.commit_id(here.root, pull.ref)
    if record := operations.stopped_land(here.git_dir):
        if _may_continue(invocation, record.agent):
            if record.ref != pull.ref and base != onto:
                stopped = pull._replace(ref=record.ref)
                fix = f"Finish it first: {command(invocation, stopped)}\n  {_giving_up(invocation)}"
                raise NotLanded(Reason.BUSY, f"its rebase on {repo_paths.show(stopped.name)} is unfinished", fix)
            return record.start
    elif start := operations.plain_rebase_start(here.git_dir):
        is_on_base = base and ancestry.contains(here.common_dir, base, onto)
        if is_on_base and _may_continue(invocation, _starter(invocation)):
            return start
    going_on = f"GIT_EDITOR=true {invocation.command_start('git')} rebase --continue"
    fix = f"If you are meant to finish it, resolve and stage the files. Then: {going_on}\n  {_giving_up(invocation)}"
    raise NotLanded(Reason.BUSY, "another rebase is unfinished here", fix)


def _check_not_cut_off(invocation: LandContext, pull: Pull, output: Sequence[str] = ()) -> None:
    if operations.is_rebase_cut_off(invocation.checkout.git_dir):
        again = f"{invocation.command_start('git')} rebase --abort && {command(invocation, pull)}"
        fix = (
            "Unless Git is still running, it was probably killed, and going on could skip a commit. "
            f"Save any edits that you have made since, because this resets the files. Then start over: {again}"
        )
        raise NotLanded(Reason.BUSY, "a rebase is unfinished here, and has not stopped at a commit", fix, output=output)


def _starter(invocation: LandContext) -> str:
    """Name who has typed the unfinished ``git rebase``: the person, unless the hub has recorded an agent."""
    git_dir = invocation.checkout.git_dir
    key = operations.key(git_dir, operations.detached_at(git_dir))
    with approval.applicant(invocation) as caller:
        maker = makers.of(caller.history, "rebase", key) if caller.history else None
    return maker.agent if maker and maker.agent else agent_names.person(invocation.caller.hub)


def _may_continue(invocation: LandContext, starter: str) -> bool:
    """The person may continue any agent's rebase. Another agent may do so once the starter's session has ended."""
    caller = invocation.caller
    if agent_names.related(starter, caller.agent) or caller.agent == agent_names.person(caller.hub):
        return True
    return KnownActors(caller.hub).state(starter) is ActorState.ENDED


def check_resolved(invocation: LandContext, pull: Pull) -> None:
    """Raise Stopped if a file still has conflict markers, or is not staged. Raises: CheckoutError."""
    here = invocation.checkout
    markers = left_markers.in_files(here)
    if markers and not invocation.caller.env.get(_OVERRIDE, "").strip():
        places = texts.few([f"{repo_paths.show(marker.path)}:{marker.line}" for marker in markers], 10)
        paths = [marker.path for marker in markers]
        stopped = _at_conflict(invocation, pull, f"conflict markers are left in {places}", paths)
        stopped.fix += f'\n  If these lines belong in the file, stage it. Then: {_OVERRIDE}="why" '
        stopped.fix += command(invocation, pull)
        raise stopped
    _check_no_side_taken(invocation, pull)
    unstaged = [path for path, state in changed_files(here).items() if state[1] != " "]
    conflicts = left_markers.conflicts(here.root)
    if others := [path for path in unstaged if path not in conflicts]:
        detail = f"Git cannot go on with unstaged edits in {people.with_owners(invocation, here.root, others)}"
        fix = (
            "They had no conflict. If they are somebody else's, ask that they be put aside. If they are yours:\n"
            f"    {_going_on(invocation, pull, unstaged)}"
        )
        raise Stopped(Reason.UNCOMMITTED, detail, fix, paths=others)
    if unstaged:
        raise _at_conflict(invocation, pull, f"your resolution is not staged in {_names(unstaged)}", unstaged)


def _check_no_side_taken(invocation: LandContext, pull: Pull) -> None:
    """Stop an agent once if it has resolved a file by taking one side, and so drops work that had merged cleanly.

    Our Git hook checks that too. But if nothing is left to commit, Git drops the commit and runs no hook.
    """
    here, caller = invocation.checkout, invocation.caller
    if caller.agent == agent_names.person(caller.hub) or caller.env.get(_OVERRIDE, "").strip():
        return
    taken = taken_sides.find(here)
    if taken_sides.first_refusal(here, taken):
        going_on = f"After that, or if you do mean to drop those changes: {command(invocation, pull)}"
        fix = f"{taken_sides.way_back(here, taken)}\n  {going_on}"
        raise Stopped(Reason.CONFLICT, taken_sides.problem(taken), fix, paths=[side.path for side in taken])


def go_on(invocation: LandContext, steps: Steps, pull: Pull) -> list[str]:
    """Commit the staged resolution, copy the remaining commits, and return notes for the report.

    ``pull`` has the branch as it was before the rebase. Raises: Stopped, NotLanded, CheckoutError.
    """
    here = invocation.checkout
    base = Branch(pull.name, operations.rebase_base(here.git_dir), "", "", pull.ref)
    return _run(invocation, steps, pull, base, _GO_ON, {"original": _misnamed_commit(here, pull.local.commit)})


def _misnamed_commit(here: Checkout, start: str) -> str:
    """Find the commit at which Git has stopped, if its resolution was committed with the message of ``start``.

    That happens when an agent repeats its whole line, with the ``git commit -m`` of its last commit. '' otherwise.
    """
    stopped_at = refs.pseudo_ref(here.git_dir, "REBASE_HEAD")
    if stopped_at == start:
        return ""
    (last,) = commit_lists.describe(here.root, start, ancestors=False)
    is_repeated = [entry.message for entry in refs.head_log(here.git_dir, 1)] == [f"commit: {last.subject}"]
    return stopped_at if is_repeated else ""


def _run(
    invocation: LandContext, steps: Steps, pull: Pull, base: Branch, script: str, variables: Mapping[str, str]
) -> list[str]:
    """Run a script that rebases, with our changelog driver. Return notes, with the output of Git and its hooks."""
    here = invocation.checkout
    changelogs = [*filter(sharing.is_changelog, branches.changes(here, pull.local.commit, base.commit))]
    kept = []
    with ExitStack() as stack:
        if changelogs:
            from synapse_git.landing.stages import changelog_entries  # loads pygit2

            kept = changelog_entries.mergeable_by_commit(here, pull.local, base)
            steps = stack.enter_context(changelog_entries.merging(here, steps, checked=kept, strict=changelogs))
        done = steps.run(here.root, script, **variables)
    _check_finished(invocation, pull, done)
    notes = [f"kept the new entries of both in {repo_paths.show(path)}" for path in kept]
    return notes + [f"| {line}" for line in done.errors if line.strip()]


def _check_finished(invocation: LandContext, pull: Pull, done: Done) -> None:
    here = invocation.checkout
    if done.ok:
        return
    if not operations.is_rebasing(here.git_dir):
        fix = "Nothing has changed. Mend that, then land again"
        raise NotLanded(Reason.GIT, "Git could not rebase it", fix, output=done.errors)
    _check_not_cut_off(invocation, pull, done.errors)
    if unmerged := [path for path, state in changed_files(here).items() if state in conflict_lines.UNMERGED]:
        raise _at_conflict(invocation, pull, f"it has stopped at a conflict in {_names(unmerged)}", unmerged)
    fix = f"Mend that, then repeat this, which goes on: {command(invocation, pull)}\n  {_giving_up(invocation)}"
    raise Stopped(Reason.GIT, "Git has stopped in the middle", fix, output=done.errors)


def _at_conflict(invocation: LandContext, pull: Pull, detail: str, paths: Sequence[str]) -> Stopped:
    states = changed_files(invocation.checkout)
    unstaged = [path for path in left_markers.conflicts(invocation.checkout.root) if states.get(path, "  ")[1] != " "]
    lines = conflict_lines.of_files(invocation.checkout, {path: states.get(path, "") for path in paths})
    fix = (
        f"The side of HEAD has {repo_paths.show(pull.name)}, and the other side is your commit. "
        "Resolve the files. Then go on with this, which needs no `git commit` before it:\n"
        f"    {_going_on(invocation, pull, sorted({*paths, *unstaged}))}\n"
        f"  {_giving_up(invocation)}"
    )
    return Stopped(Reason.CONFLICT, detail, fix, paths=paths, output=lines)


def command(invocation: LandContext, pull: Pull) -> str:
    """Spell the command that begins the rebase, and goes on with it."""
    return f"{invocation.command_start('synapse-git')} land --rebase {texts.shell_operand(pull.name)}"


def _going_on(invocation: LandContext, pull: Pull, paths: Sequence[str]) -> str:
    """Spell the line that stages ``paths`` and goes on. ``git add -u`` would also take back a submodule's update."""
    here = invocation.checkout
    states = changed_files(here)
    if any(states.get(path) in _ONE_SIDED for path in paths):  # `git add` would fail after the user's `git rm`
        stage = f"git -C {texts.shell(here.root)} update-index --add --remove -- {' '.join(map(texts.shell, paths))}"
    else:
        stage = f"{invocation.command_start('git')} {uncommitted.add_arguments(paths)}"
    return f"{stage} && {command(invocation, pull)}"


def _giving_up(invocation: LandContext) -> str:
    return f"To give up: {invocation.command_start('git')} rebase --abort"


def changed_files(here: Checkout) -> dict[str, str]:
    """Map each changed tracked file to its two letters in ``git status``."""
    options = ("--porcelain", "-z", "--no-renames", "--untracked-files=no", "--ignore-submodules=dirty")
    states = {}
    for entry in git.output(here.root, "status", *options).split("\0")[:-1]:
        state, path = entry[:2], entry[3:]
        is_moved_submodule = state == " M" and os.path.isdir(f"{here.root}/{path}")  # no obstacle for Git
        if not is_moved_submodule:
            states[path] = state
    return states


def _names(paths: Sequence[str]) -> str:
    return texts.few([*map(repo_paths.show, paths)], 10)
