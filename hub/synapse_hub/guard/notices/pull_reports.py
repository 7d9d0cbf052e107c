"""After a pull, report how it has affected the other agents in the checkout.

The check before a pull knows the remote's commits only as of the last fetch. The pull may bring newer commits, which
change a claimed file or collide with uncommitted edits.
"""

import os
from contextlib import suppress

from synapse_git.base import files, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.isolation.environment import lock_files
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.records.watched_pulls import WatchedPull
from synapse_hub.guard.line_authors.git_operation import open_merges
from synapse_hub.guard.rules.branches import pull_lookups
from synapse_hub.guard.rules.model.check_context import CheckContext, NewContext
from synapse_hub.guard.rules.model.owners import OWN
from synapse_hub.guard.rules.wording import advice, phrases
from synapse_hub.guard.sessions.notices import Notices


def report(new_context: NewContext, run: HookRun, pull: WatchedPull) -> None:
    """Tell the agents concerned if the pull has failed, or has changed a claimed file or a dependency lock file."""
    # If the pull has stopped in an unfinished merge, `tell_of_open_merge` reports that instead.
    if not os.path.isdir(pull.here.git_dir) or open_merges(pull.here.git_dir):
        return
    with suppress(CheckoutError):  # the next call reports a broken history
        ctx = new_context(run.author, pull.here)
        changed = pull_lookups.changed_files(pull.here, pull.head, "HEAD") if pull.head else frozenset()
        _report_claimed(ctx, pull, changed)
        if note := lock_files.note_after_pull(pull.here.root, changed):
            ctx.sessions.notices.add(ctx.agent, f"synapse-git: {note}")
        _report_failure(ctx, pull)


def tell_of_open_merge(notices: Notices, new_context: NewContext, run: HookRun, here: Checkout) -> None:
    """Tell the agent, once, that an unfinished merge or cherry-pick keeps other agents from committing.

    The agent that began the merge is asked to finish it, and the other agents to wait. Each hook checks the current
    state, so a merge that has already ended is never reported.

    Raises: CheckoutError.
    """
    for merge, verb in open_merges(here.git_dir).items():
        key = f"open merge {merge}"
        if notices.has_told(run.agent, key):
            continue
        ctx = new_context(run.author, here)
        # The maker of any Git operation, including a merge, is recorded under the kind "rebase".
        owner = ctx.maker(here, "rebase", merge)
        blocked_agents = ctx.at_work(here).agents if owner == OWN else ()
        # Say nothing unless this agent's merge blocks others, or the merge is another running agent's.
        if not blocked_agents and not owner.is_live:
            continue
        state = "is unfinished"
        if conflicts := changed_paths.conflicted(here.root):
            state = f"has stopped at a conflict in {phrases.paths(sorted(conflicts))}"
        if blocked_agents:
            text = (
                f"Your {verb} {state}, and {phrases.names(blocked_agents)} cannot commit until it ends. "
                f"Finish it now, and stage only its own files. Or take it back:  git {verb} --abort"
            )
        else:
            text = (
                f"A {verb} of {texts.safe(owner.name)} {state}. You can go on editing other files, but do not stage "
                f"or commit until that agent has finished it, or taken it back with `git {verb} --abort`."
            )
        notices.say(run.agent, f"synapse-git: {text}", [key])


def _report_claimed(ctx: CheckContext, pull: WatchedPull, changed: frozenset[str]) -> None:
    """Tell the agent that pulled which files with an explicit claim the pull has changed.

    The holders of the claims need no notice from here. The journal tells them of every such move of HEAD.
    """
    here, at_work = pull.here, pull.move.at_work
    # A "typed" claim is an explicit one, as opposed to one that an edit took automatically.
    if not at_work.has_typed_claim:
        return
    if claimed := pull_lookups.claimed_files(ctx, here, at_work, changed):
        holders = {claim.holder for path in claimed for claim in ctx.claims.lines.claims_on(here, path)}
        names = phrases.names(agent for agent in at_work.agents if agent.name in holders)
        text = f"synapse-git: The new commits have changed {phrases.paths(claimed)}, claimed by {names}, who is told."
        recovery_advice = advice.earlier_version(pull.move.place, pull.head, claimed)
        ctx.sessions.notices.add(ctx.agent, f"{text} {recovery_advice}")


def _report_failure(ctx: CheckContext, pull: WatchedPull) -> None:
    """If uncommitted edits made the pull fail, tell the agent how to get the new commits safely.

    Git's own advice is to commit or stash the edits, but they may belong to others.
    """
    here, notices = pull.here, ctx.sessions.notices
    uncommitted = ctx.unfinished(here)
    in_the_way = sorted(pull_lookups.incoming_files(here, pull.source).intersection(uncommitted))
    if not in_the_way:
        return
    # When a merge fails, Git may reset and rewrite the files with uncommitted edits. Collect the files that were
    # written during the pull, by the live agents that have lines in them.
    rewritten: dict[str, list[str]] = {}
    for path, written_at in pull.written_at.items():
        if path in uncommitted and files.written_at(f"{here.root}/{path}") != written_at:
            for owner in ctx.owners(uncommitted[path].ownership.owners, here):
                if owner.is_live:
                    rewritten.setdefault(owner.name, []).append(path)

    text = f"synapse-git: Git cannot merge into {phrases.paths(in_the_way)} while there are uncommitted lines."
    for holder, paths in rewritten.items():
        shown = phrases.paths(paths)
        text += f" It may have rewritten {shown} of {texts.safe(holder)} as it gave up."
        notices.add(
            ctx.sessions.listener(holder),
            f"synapse-git: A merge of {texts.safe(ctx.agent)} has failed, and Git may have reset and rewritten "
            f"{shown}. Read that again before you edit. If lines are missing:  synapse-git recover",
        )
    # `landing` is the argument with which `synapse-git land` can bring in the commits, or '' if it cannot.
    if landing := pull_lookups.landing_name(ctx, here, pull.source):
        next_step = advice.land_beneath(pull.move.place, landing)
    else:
        next_step = advice.worktree(pull.move.place)
    notices.add(ctx.agent, f"{text} Do not stash. {next_step}")
