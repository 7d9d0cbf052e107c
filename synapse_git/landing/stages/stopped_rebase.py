"""Let ``land --rebase`` stop at a conflict in the caller's own worktree, and go on when it is repeated.

This is an ordinary rebase of Git's, so ``git rebase --abort`` and ``--continue`` work too. Our record of it is in Git's
folder for that rebase, and ends with it.
"""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.agents import agent_names
from synapse_git.agents.known_actors import ActorState, KnownActors
from synapse_git.base import repo_paths, texts
from synapse_git.history import sharing
from synapse_git.landing.model.branches import Pull
from synapse_git.landing.model.invocation import Invocation
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.model.steps import Done, Steps
from synapse_git.landing.stages import combine, conflict_lines, people
from synapse_git.landing.stages.pull_plan import PullPlan
from synapse_git.repo import commit_lists, git, left_markers, operations, refs
from synapse_git.repo.checkout import Checkout

# The script writes the record, since `land` may have been killed by then. It must not claim somebody else's rebase.
_BEGIN = f"""
[ -e "${{record%/*}}" ] && exit 1
{combine.START_REBASE} && exit
[ -d "${{record%/*}}" ] && printf '%s\\0%s\\0%s' "$ref" "$start" "$agent" >"$record"
false"""
_GO_ON = """
export GIT_EDITOR=true
[ -z "$original" ] || git commit --quiet --amend --only --allow-empty --no-verify -C "$original" >&2 || exit
git rebase --continue >&2"""
_OVERRIDE = "SYNAPSE_OVERRIDE"


class Stopped(NotLanded):
    """The rebase is unfinished, and waits for the caller."""


def check_may_stop(invocation: Invocation, pull: Pull, conflict: NotLanded) -> None:
    """Raise ``conflict`` unless a stopped rebase would be in nobody's way. Raises: CheckoutError."""
    here, caller = invocation.checkout, invocation.caller.agent
    is_linked = here.git_dir != here.common_dir
    if not is_linked or not all(agent_names.related(name, caller) for name in people.people_in(invocation, here.root)):
        conflict.fix = f"Nothing has changed. {conflict.fix}"
        raise conflict
    if edited := _states(here):
        conflict.fix = (
            f"Nothing has changed, because of uncommitted edits in {_names([*edited])}. "
            f"Commit them, and it will stop at the conflict for you to resolve: {_command(invocation, pull)}"
        )
        raise conflict


def begin(invocation: Invocation, steps: Steps, pull: Pull, plan: PullPlan) -> None:
    """Rebase in the checkout itself. Raises: Stopped, NotLanded, CheckoutError."""
    here = invocation.checkout
    combine.protect_ignored(here, plan.local, plan.fetched)
    given = {"base": plan.fetched.commit, "last": plan.cut, "record": f"{here.git_dir}/{operations.LAND_RECORD}"}
    given |= {"ref": pull.ref, "start": plan.local.commit, "agent": invocation.caller.agent}
    done = _with_driver(here, steps).run(here.root, _BEGIN, **given)
    _check_finished(invocation, pull, done)


def own_start(invocation: Invocation, pull: Pull) -> str:
    """Find the commit from which the stopped rebase began; '' if there is none that the caller may continue.

    Raises: NotLanded, if that rebase is for another base; CheckoutError.
    """
    here = invocation.checkout
    record = operations.stopped_land(here.git_dir)
    if record is None or not _may_continue(invocation, record.agent):
        return ""
    if record.ref != pull.ref and git.commit_id(here.root, pull.ref) != operations.rebase_base(here.git_dir):
        stopped = pull._replace(ref=record.ref)
        fix = f"Finish it first: {_command(invocation, stopped)}\n  {_giving_up(invocation)}"
        raise NotLanded(Reason.BUSY, f"its rebase on {repo_paths.show(stopped.name)} is unfinished", fix)
    return record.start


def _may_continue(invocation: Invocation, starter: str) -> bool:
    """The person may continue any agent's rebase. Another agent may do so once the starter's session has ended."""
    caller = invocation.caller
    if agent_names.related(starter, caller.agent) or caller.agent == agent_names.person(caller.hub):
        return True
    return KnownActors(caller.hub).state(starter) is ActorState.ENDED


def check_resolved(invocation: Invocation, pull: Pull) -> None:
    """Raise Stopped if a file still has conflict markers, or is not staged. Raises: CheckoutError."""
    here = invocation.checkout
    markers = left_markers.in_files(here)
    if markers and not invocation.caller.env.get(_OVERRIDE, "").strip():
        places = texts.few([f"{repo_paths.show(marker.path)}:{marker.line}" for marker in markers], 10)
        paths = [marker.path for marker in markers]
        stopped = _at_conflict(invocation, pull, f"conflict markers are left in {places}", paths)
        stopped.fix += f'\n  If these lines belong in the file, stage it. Then: {_OVERRIDE}="why" '
        stopped.fix += _command(invocation, pull)
        raise stopped
    unstaged = [path for path, state in _states(here).items() if state[1] != " "]
    conflicts = left_markers.conflicts(here.root)
    if others := [path for path in unstaged if path not in conflicts]:
        detail = f"Git cannot go on with unstaged edits in {people.with_owners(invocation, here.root, others)}"
        fix = (
            "They had no conflict. If they are somebody else's, ask that they be put aside. If they are yours:\n"
            f"    {_going_on(invocation, pull)}"
        )
        raise Stopped(Reason.UNCOMMITTED, detail, fix, paths=others)
    if unstaged:
        raise _at_conflict(invocation, pull, f"your resolution is not staged in {_names(unstaged)}", unstaged)


def go_on(invocation: Invocation, steps: Steps, pull: Pull, start: str) -> None:
    """Commit the staged resolution, and copy the remaining commits. Raises: Stopped, NotLanded, CheckoutError."""
    here = invocation.checkout
    done = _with_driver(here, steps).run(here.root, _GO_ON, original=_misnamed_commit(here, start))
    _check_finished(invocation, pull, done)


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


def _with_driver(here: Checkout, steps: Steps) -> Steps:
    from synapse_git.landing.stages import changelog_entries  # loads pygit2

    changelogs = set(filter(sharing.is_changelog, git.output(here.root, "ls-files", "-z").split("\0")))
    return steps.with_settings(changelog_entries.driver_settings(here, changelogs, steps.env, is_checked=False))


def _check_finished(invocation: Invocation, pull: Pull, done: Done) -> None:
    here = invocation.checkout
    if done.ok:
        return
    if not os.path.exists(f"{here.git_dir}/{operations.LAND_RECORD}"):
        raise NotLanded(Reason.GIT, "Git could not rebase it", "Mend that, then land again", output=done.errors)
    if unmerged := [path for path, state in _states(here).items() if state in conflict_lines.UNMERGED]:
        raise _at_conflict(invocation, pull, f"it has stopped at a conflict in {_names(unmerged)}", unmerged)
    fix = f"Mend that, then repeat this, which goes on: {_command(invocation, pull)}\n  {_giving_up(invocation)}"
    raise Stopped(Reason.GIT, "Git has stopped in the middle", fix, output=done.errors)


def _at_conflict(invocation: Invocation, pull: Pull, detail: str, paths: Sequence[str]) -> Stopped:
    states = _states(invocation.checkout)
    lines = conflict_lines.of_files(invocation.checkout, {path: states.get(path, "") for path in paths})
    fix = (
        f"The side of HEAD has {repo_paths.show(pull.name)}, and the other side is your commit. "
        "Resolve the files. Then go on with this, which needs no `git commit` before it:\n"
        f"    {_going_on(invocation, pull)}\n"
        f"  {_giving_up(invocation)}"
    )
    return Stopped(Reason.CONFLICT, detail, fix, paths=paths, output=lines)


def _command(invocation: Invocation, pull: Pull) -> str:
    return f"{_in_checkout(invocation, 'synapse-git')} land --rebase {texts.shell_operand(pull.name)}"


def _going_on(invocation: Invocation, pull: Pull) -> str:
    return f"{_in_checkout(invocation, 'git')} add -u && {_command(invocation, pull)}"


def _giving_up(invocation: Invocation) -> str:
    return f"To give up: {_in_checkout(invocation, 'git')} rebase --abort"


def _in_checkout(invocation: Invocation, program: str) -> str:
    """Begin a command that acts on the rebased checkout, wherever its reader is."""
    return f"{program} -C {texts.shell(invocation.checkout.root)}" if invocation.is_elsewhere else program


def _states(here: Checkout) -> dict[str, str]:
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
