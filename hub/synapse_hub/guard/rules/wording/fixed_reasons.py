"""Write the refusals whose text does not depend on who is working in the checkout.

An example is the refusal of a push to main. `of` selects the function for each kind of fact. Each function returns an
`Explanation`: a reason, and suggestions ("ways") for what to do instead. This module does no I/O.
"""

import os
from typing import assert_never

from synapse_git.base import repo_paths, texts
from synapse_hub.guard.denial import Explanation
from synapse_hub.guard.rules.model.facts import (
    CheckedOutBranch,
    Damage,
    ForcedPermanentBranch,
    ForeignWorktree,
    MainAmend,
    PartialStaging,
    Privileged,
    PrunedWorktree,
    PushedAmend,
    PushToMain,
    Question,
    RemovedFolders,
    RemovedRepositories,
    Setting,
    StaleIndex,
    StrayEntries,
    Unchecked,
    UnnamedTargets,
)
from synapse_hub.guard.rules.verdicts.objections import STRUCTURAL_SETTINGS
from synapse_hub.guard.rules.wording import advice, phrases

_MAX_NAMED = 3
_IF_INTENDED = f'If that is intended:  {advice.OVERRIDE}="why" git commit …'

type FixedFact = (
    RemovedRepositories
    | RemovedFolders
    | PushToMain
    | PrunedWorktree
    | PartialStaging
    | StaleIndex
    | PushedAmend
    | MainAmend
    | UnnamedTargets
    | StrayEntries
    | Setting
    | Privileged
    | ForeignWorktree
    | CheckedOutBranch
    | Damage
    | ForcedPermanentBranch
    | Question
    | Unchecked
)


def of(command: str, fact: FixedFact) -> Explanation:  # noqa: C901 - one case for each kind of fact
    """Explain why ``command`` is refused, using nothing but the ``fact`` that was found about it."""
    match fact:
        case RemovedRepositories() | RemovedFolders():
            return unrecoverable(command, fact)
        case PushToMain():
            return push_to_main(command, fact)
        case PrunedWorktree():
            return pruned_worktree(command, fact)
        case PartialStaging():
            return partial_staging(command, fact)
        case StaleIndex():
            return stale_index(command, fact)
        case PushedAmend():
            return pushed_amend(command, fact)
        case MainAmend():
            return main_amend(command, fact)
        case UnnamedTargets():
            return unnamed_targets(command, fact)
        case StrayEntries():
            return stray_entries(command, fact)
        case Setting():
            return setting(command, fact)
        case Privileged():
            return privileged(command, fact)
        case ForeignWorktree():
            return foreign_worktree(command, fact)
        case CheckedOutBranch():
            return checked_out_branch(command, fact)
        case Damage():
            return damage(command, fact)
        case ForcedPermanentBranch(branch):
            shown = texts.safe(branch)
            return Explanation(f"{command} would take commits off the remote's {shown}. Others may build on it.")
        case Question(item, ways):
            return Explanation(item.question, ways)
        case Unchecked(why):
            return Explanation(f"this call would touch another agent's work, and could not be checked: {why}")
        case _:
            assert_never(fact)


def unrecoverable(command: str, removed: RemovedRepositories | RemovedFolders) -> Explanation:
    if isinstance(removed, RemovedFolders):
        return Explanation(
            f"{command} would remove the files in {phrases.paths(removed.paths, _MAX_NAMED)}, which is outside your "
            "protected projects. No copy is kept, so they could not be brought back."
        )
    kind = "repositories" if len(removed.roots) > 1 else "repository"
    what = f"the Git {kind} {phrases.paths(removed.roots, _MAX_NAMED)}"
    if removed.home:
        what = f"the home directory, {repo_paths.show(removed.home)}"
    return Explanation(f"{command} would remove {what}. No copy is kept, so it could not be brought back.")


def push_to_main(command: str, push: PushToMain) -> Explanation:
    remote = phrases.remote(push.remote)
    main, branch = texts.safe(push.main), push.unnamed_from or push.current
    # `unnamed_from` is the local branch that Git's settings push to main, if the command does not name main.
    if push.unnamed_from:
        reason = (
            f"{command} would move {main} on {texts.safe(remote)}, although it does not name {main}: "
            f"Git's settings send {texts.safe(branch)} there."
        )
    else:
        reason = f"{command} would move {main} on {texts.safe(remote)} without a pull request."
    if branch in ("", "HEAD", push.main):
        way = f"To push to a new branch instead:  git push {texts.shell(remote)} HEAD:refs/heads/NAME"
        return Explanation(reason, (way,))
    refspec = texts.shell(f"{branch}:refs/heads/{branch}")
    way = f"To push your branch under its own name:  git push -u {texts.shell(remote)} {refspec}"
    return Explanation(reason, (way, "To open a pull request:  synapse-git land --pr"))


def pushed_amend(command: str, amend: PushedAmend) -> Explanation:
    reason = (
        f"{command} would amend {amend.commit[:8]}, which is already pushed to {texts.safe(amend.upstream)}. "
        "The next pull would bring back whatever the amend takes out."
    )
    ways = (
        "Make a new commit instead:  synapse-git commit -m MESSAGE",
        "If you were asked to rewrite the remote branch, amend and force-push in one command line.",
    )
    return Explanation(reason, ways)


def main_amend(command: str, amend: MainAmend) -> Explanation:
    reason = (
        f"{command} would amend {phrases.commits([amend.commit])}, which is not yours, and is already on "
        f"{texts.safe(amend.main)}. Your changes would end up in a copy of that commit."
    )
    # `operation` is a Git command that has stopped at a conflict, such as `rebase`.
    if amend.operation:
        git = "git" if amend.place.is_current else f"git -C {texts.shell(amend.place.root)}"
        go_on = f"GIT_EDITOR=true {git} {amend.operation} --continue"
        return Explanation(reason, (f"To commit a resolved conflict, stage the files. Then:  {go_on}",))
    return Explanation(reason, ("If a hook stopped your commit, you have nothing to amend. Commit without --amend.",))


def pruned_worktree(command: str, pruned: PrunedWorktree) -> Explanation:
    recorded = repo_paths.show(pruned.recorded)
    # `root` is '' if the worktree cannot be seen from this side of a mount.
    if pruned.root:
        reason = (
            f"{command} would break the worktree {repo_paths.show(pruned.root)}. "
            f"Git knows it as {recorded}, which may be its path in a container or on the host."
        )
    else:
        reason = (
            f"{command} would break the worktree {recorded}, if it still exists. "
            "A host and a container share this repository, and one cannot see the worktrees of the other."
        )
    way = f"To keep it, lock it first, in a call of its own:  git worktree lock {texts.shell(pruned.recorded)}"
    return Explanation(reason, (way,))


def partial_staging(command: str, staging: PartialStaging) -> Explanation:
    files = phrases.paths(staging.paths, _MAX_NAMED)
    reason = f"{command} would forget which of the changes in {files} the user has staged by hand."
    return Explanation(reason, (advice.stage_own(staging),))


def stale_index(command: str, stale: StaleIndex) -> Explanation:
    files = phrases.paths([*stale.behind, *stale.staged], _MAX_NAMED)
    reason = f"{command} would revert a recent commit in {files}: the branch has moved, and the index was left behind."
    return Explanation(reason, (advice.catch_up(stale), _IF_INTENDED))


def unnamed_targets(command: str, targets: UnnamedTargets) -> Explanation:
    reason = (
        f"{command} would delete {targets.kind} that the command line does not name. "
        f"That may include {phrases.paths(targets.endangered, _MAX_NAMED)}, with somebody else's work."
    )
    listing = "git worktree list" if targets.kind == "worktrees" else "git branch -vv"
    return Explanation(reason, (f"List them first, and then name each in a second call:  {listing}",))


def stray_entries(command: str, strays: StrayEntries) -> Explanation:
    reasons = []
    if strays.links:
        reasons.append(
            f"{command} would add {phrases.paths(strays.links, _MAX_NAMED)} as a link that leads out of the checkout. "
            "Wherever it is merged or pulled, Git deletes the ignored files at that path to make room for the link."
        )
    if strays.worktrees:
        worktrees = phrases.paths(strays.worktrees, _MAX_NAMED)
        reasons.append(f"{command} would add the worktree {worktrees} as a submodule that nobody can check out.")
    return Explanation(reasons[0], (advice.leave_out(strays), _IF_INTENDED), tuple(reasons[1:]))


def setting(command: str, forbidden: Setting) -> Explanation:
    key, value = forbidden.effect.key, forbidden.effect.value
    if key in ("core.hookspath", "core"):
        refusal = _bypass_refusal(command, "core.hooksPath as it is")
        way = "To turn the project's own hooks on, name the directory that has them:  git config core.hooksPath DIR"
        # The scope "command" sets the value for one Git command only.
        is_lasting = forbidden.effect.scope != "command"
        return refusal._replace(ways=(way, *refusal.ways)) if is_lasting else refusal
    if key.partition(".")[0] == "synapse":
        reason = f"{command} would change {texts.safe(key)}. The guard's settings are for the user to set."
        return Explanation(
            reason, (advice.users_setting(forbidden), "To see them:  git config --get-regexp '^synapse'")
        )
    if key in STRUCTURAL_SETTINGS:
        reason = f"{command} would change {key} for all worktrees, and Git would stop working in them."
        return Explanation(reason, ("For a bare copy:  git clone --bare . ../NAME.git",))
    reason = f"{command} would change {texts.safe(key)} for all worktrees, and so for everybody's commits."
    assignment = texts.shell(f"{key}={value or 'VALUE'}")
    return Explanation(reason, (f"For one commit only:  git -c {assignment} commit",))


def privileged(command: str, forbidden: Privileged) -> Explanation:
    match forbidden.effect.verb:
        case "comment":
            way = "To tell another agent something:  synapse-git send --to AGENT TEXT"
            return Explanation(f"{command} speaks for the user, so agents may not run it.", (way,))
        case "allow" | "seen":
            reason = f"{command} is for the user to type, in a terminal of their own."
            return Explanation(reason, (advice.users_command(forbidden.effect),))
        case "uninstall":
            return _bypass_refusal(command, "its hooks as they are")


def foreign_worktree(command: str, foreign: ForeignWorktree) -> Explanation:
    if command == "synapse-git prepare":
        reason = f"{command} would write into {foreign.root}, where the user or another agent works."
        way = f"You work in {foreign.home}. If that is a linked worktree, prepare it:  synapse-git prepare"
        return Explanation(reason, (way,))
    reason = f"{foreign.path} is in another worktree. You work in {foreign.home}: edit {foreign.same} instead."
    way = f"If you were asked to work there, run this first, in a call of its own:  cd {texts.shell(foreign.root)}"
    return Explanation(reason, (way,))


def checked_out_branch(command: str, moved: CheckedOutBranch) -> Explanation:
    reason = (
        f"{moved.branch} is checked out in {moved.root}. {command} would not update its files and index, "
        "so the next commit there would revert the change."
    )
    return Explanation(reason, tuple(advice.fast_forward(moved)))


def damage(command: str, damaged: Damage) -> Explanation:
    path = repo_paths.show(damaged.path)
    match damaged.part:
        case "git hooks":
            return _bypass_refusal(command, "its hooks as they are")
        case "agent hooks":
            reason = f"{command} would remove {path}, which holds the guard's agent hooks."
            folder = texts.shell(os.path.basename(os.path.dirname(damaged.path)))
            if command == "git clean":
                way = f"Leave it out with this option:  -e {folder}"
            else:
                way = "To check them:  synapse-git doctor"
        case "live lock":
            reason = f"{command} would remove {path}, which a running Git command holds."
            way = f"Wait for it:  while [ -e {texts.shell(damaged.path)} ]; do sleep 1; done"
        case "worktree record":
            reason = f"{command} would damage {path}, which ties a worktree to its repository."
            way = "To remove a worktree with its record:  git worktree remove PATH"
        case "config":
            reason = f"{command} would change {path} without the guard's checks."
            way = "Change one setting at a time:  git config KEY VALUE"
        case "git dir":
            reason = f"{command} would damage {path}, which holds everybody's commits, branches and staged work."
            way = "For a fresh start, make another repository:  git init ../NAME"
    return Explanation(reason, (way,))


def _bypass_refusal(command: str, what_to_leave: str) -> Explanation:
    """Refuse a command that would disable the guard. ``what_to_leave`` completes the sentence "Leave …"."""
    reason = f"{command} would bypass the guard, which protects everybody's work. Leave {what_to_leave}."
    return Explanation(reason, ("If the guard seems broken:  synapse-git doctor",))
