"""Report what a pull has done to other agents that the last fetch did not show."""

from __future__ import annotations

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
    """Tell the agents concerned if the pull has changed a claimed file or a lock file, or has failed."""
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
    """Say once that an agent's merge or pick keeps other agents from committing. Raises: CheckoutError.

    Each hook looks afresh, so nobody hears of a merge that is over.
    """
    for merge, verb in open_merges(here.git_dir).items():
        key = f"open merge {merge}"
        if notices.has_told(run.agent, key):
            continue
        ctx = new_context(run.author, here)
        maker = ctx.maker(here, "rebase", merge)
        others = ctx.at_work(here).agents if maker == OWN else ()
        if not others and not maker.is_live:
            continue
        state = "is unfinished"
        if conflicts := changed_paths.conflicted(here.root):
            state = f"has stopped at a conflict in {phrases.paths(sorted(conflicts))}"
        if others:
            text = (
                f"Your {verb} {state}, and {phrases.names(others)} cannot commit until it ends. "
                f"Finish it now, and stage only its own files. Or take it back:  git {verb} --abort"
            )
        else:
            text = (
                f"A {verb} of {texts.safe(maker.name)} {state}. You can go on editing other files, but do not stage "
                f"or commit until that agent has finished it, or taken it back with `git {verb} --abort`."
            )
        notices.say(run.agent, f"synapse-git: {text}", [key])


def _report_claimed(ctx: CheckContext, pull: WatchedPull, changed: frozenset[str]) -> None:
    """Tell the puller of claimed files that have changed. The journal tells their holders of every such move."""
    here, at_work = pull.here, pull.move.at_work
    if not at_work.has_typed_claim:
        return
    if claimed := pull_lookups.claimed_files(ctx, here, at_work, changed):
        holders = {claim.owner for path in claimed for claim in ctx.claims.lines.claims_on(here, path)}
        names = phrases.names(agent for agent in at_work.agents if agent.name in holders)
        text = f"synapse-git: The new commits have changed {phrases.paths(claimed)}, claimed by {names}, who is told."
        way = advice.earlier_version(pull.move.place, pull.head, claimed)
        ctx.sessions.notices.add(ctx.agent, f"{text} {way}")


def _report_failure(ctx: CheckContext, pull: WatchedPull) -> None:
    """Git tells the puller to commit or stash others' lines. Give it a way that works instead."""
    here, notices = pull.here, ctx.sessions.notices
    unfinished = ctx.unfinished(here)
    in_the_way = sorted(pull_lookups.incoming_files(here, pull.source).intersection(unfinished))
    if not in_the_way:
        return
    rewritten: dict[str, list[str]] = {}
    for path, written_at in pull.written_at.items():
        if path in unfinished and files.written_at(f"{here.root}/{path}") != written_at:
            for owner in ctx.owners(unfinished[path].ownership.owners, here):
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
    if landing := pull_lookups.landing_name(ctx, here, pull.source):
        way = advice.land_beneath(pull.move.place, landing)
    else:
        way = advice.worktree(pull.move.place)
    notices.add(ctx.agent, f"{text} Do not stash. {way}")
