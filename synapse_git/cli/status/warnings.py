"""Collect the warnings of `status`: anything that leaves work less protected than the user would assume."""

import os
import time
from collections.abc import Mapping
from contextlib import closing
from typing import NamedTuple

from synapse_git.agents import agent_names, agent_tasks, pending_calls, running_calls, unchecked_calls
from synapse_git.agents.programs import PROGRAMS, program_of
from synapse_git.base import hub_process, path_lists, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.common import other_hosts
from synapse_git.cli.common.context import Context
from synapse_git.history.storage import location
from synapse_git.landing.model import results as landing_results
from synapse_git.repo import checkout, guard_settings, orphaned_worktrees, team_remotes, withheld_drivers
from synapse_git.repo.checkout import Checkout
from synapse_git.views import marks
from synapse_git.views.reader import Reader
lazy from synapse_git.history.recovery import loss_advice
lazy from synapse_git.history.storage import damage, upkeep
lazy from synapse_git.history.storage.store import FileSet, HistoryError, Store
lazy from synapse_git.views import backlog
lazy from synapse_hooks.agents import install

_MAX_LOSSES = 5


class Warnings(NamedTuple):
    """The warnings for one run of `status`.

    Attributes:
        also_items: warnings about losses and failed landings. These are also items of the "Needs you" list, and the
            JSON output has them in both places.
        other: all other warnings.
        seen_at: the Unix time up to which the user has dismissed the warnings about other events.
    """

    also_items: list[str]
    other: list[str]
    seen_at: float


def find(context: Context, here: Checkout | None) -> Warnings:
    """Return the warnings for the repository of ``here``, or for the whole machine if ``here`` is None."""
    env, seen = context.hub, marks.SEEN.read(context.hub)
    # The user may have dismissed the warnings for the whole machine (''), or for this repository.
    seen_at = max(seen.get(marks.key_of_warnings(where), 0.0) for where in ("", here.outer.common_dir if here else ""))
    warnings = Warnings([], [], seen_at)
    _add_teams(warnings, context, here)
    if here:
        settings = guard_settings.read(here, with_base=False)
        warnings.other.extend(settings.problems)
        if unjoined := guard_settings.unjoined_team(here, settings.policy):
            warnings.other.append(unjoined)
        if withheld := withheld_drivers.warning(here.outer.root, env):
            warnings.other.append(withheld)
        _add_untrusted_hooks(warnings, here, context.env)
        _add_history(warnings, context, here)
        _add_landings(warnings, here, seen)
    # Warn of stored files that a newer release has written in a format that this release cannot read.
    for storage_module in (agent_tasks, pending_calls, running_calls, unchecked_calls):
        warnings.other.extend(storage_module.refusals(env))
    warnings.other.extend(marks.FORMAT.refusals(marks.SEEN.path(env)))
    for unchecked in unchecked_calls.recent(env):
        if unchecked.at > seen_at and (here is None or _same_repository(unchecked.root, here)):
            calls = "1 call of an agent was" if unchecked.calls == 1 else f"{unchecked.calls} calls of agents were"
            warnings.other.append(
                f"{calls} not checked in {repo_paths.show(unchecked.root)}, "
                f"the last one {texts.span(time.time() - unchecked.at)} ago: {texts.safe(unchecked.why, most=None)}"
            )
    return warnings


def _add_teams(warnings: Warnings, context: Context, here: Checkout | None) -> None:
    """Warn if the connection to a team has a problem.

    No conflict warnings arrive from the team then, and the user would assume that there are no conflicts.
    """
    if not checkout.read_projects(hub_process.state_dir(context.hub)) or (here and not here.project()):
        return
    if here and not context.json and not agent_names.by_agent(context.env):
        warnings.other.extend(team_remotes.tell_of_changed_url(here))
    for team in other_hosts.team_status(context).namespaces:
        if team.problem and (here is None or team.namespace == here.namespace()):
            warnings.other.append(other_hosts.describe_problem(team.problem))


def _add_untrusted_hooks(warnings: Warnings, here: Checkout, env: Mapping[str, str]) -> None:
    """Warn if an agent program does not run our hooks.

    Codex skips hooks that the user has not trusted, and its app does not say so.
    """
    names = [name for name, program in PROGRAMS.items() if program.trust_file and os.path.isdir(program.directory(env))]
    if not names:
        return
    # Codex has an option that runs hooks even without that trust. Only a hook records a session's location (`places`),
    # so a live session with a location proves that the hooks run.
    hooked = [program_of(actor.name) for actor in agent_names.sessions(env) if actor.places and not actor.is_over()]
    for name, state in sorted(install.states(here.outer.root, env, names)):
        if state == "off" and PROGRAMS[name] not in hooked:
            warnings.other.append(
                f"{PROGRAMS[name].title} is not guarded: it has not trusted our hooks, or they are turned off. "
                "See: synapse-git agents status"
            )


def _add_history(warnings: Warnings, context: Context, here: Checkout) -> None:
    """Warn of recent losses, a damaged edit history, pruned worktrees, and files that are too large to back up."""
    folder, reader = location.folder(context.hub, here.outer.common_dir), Reader.of(context)
    if not location.exists(folder):
        return
    try:
        with closing(Store(folder)) as store:
            # The text has the losses only among its items.
            lost = backlog.unseen_losses(context.hub, store) if context.json else []
            for loss in lost[:_MAX_LOSSES]:
                advice = loss_advice.way_back(store, here.outer.common_dir, loss)
                warnings.also_items.append(
                    f"{texts.span(time.time() - loss.at)} ago {reader.name(loss.writer.name)} took away "
                    f"{reader.work_of(loss.victims)} in {loss.files()}. {advice}"
                )
            worktrees = store.worktrees()
            # "Pending" files are those whose current content has no copy in the history.
            pending = [store.files(one.id, FileSet.PENDING_NOT_IGNORED) for one in store.worktrees_with_files()]
    except HistoryError as error:
        warnings.other.append(str(error))
        return
    if len(lost) > _MAX_LOSSES:
        warnings.also_items.append(f"and {len(lost) - _MAX_LOSSES} earlier losses: synapse-git recover")
    if (set_aside_at := damage.set_aside_at(folder)) and set_aside_at > warnings.seen_at:
        warnings.other.append(
            f"{texts.span(time.time() - set_aside_at)} ago the edit history was damaged, and a new one began. "
            "See: synapse-git doctor"
        )
    for worktree in worktrees:
        if orphaned_worktrees.is_orphan(worktree.root, here.common_dir):
            repair = orphaned_worktrees.repair_command(here, worktree.root, worktree.head)
            warnings.other.append(
                f"Git no longer works in {repo_paths.show(worktree.root)}: its record was pruned, "
                f"perhaps from a container. Its files are still there. To repair it: {repair}"
            )
    if large := [path for states in pending for path, state in states.items() if upkeep.is_too_large(path, state)]:
        warnings.other.append(f"too large to be copied, so it could not be recovered: {path_lists.few(large)}")


def _add_landings(warnings: Warnings, here: Checkout, seen: Mapping[str, float]) -> None:
    try:
        failures = landing_results.unattended_failures(here)
    except CheckoutError as error:
        warnings.other.append(str(error))
        return
    for name, failure in failures.items():
        if failure.at > seen.get(backlog.key_of_landing(here.outer.common_dir, name), 0.0):
            what = f"{repo_paths.show(name)} did not land {texts.span(time.time() - failure.at)} ago: {failure.detail}"
            warnings.also_items.append(f"{what}. {landing_results.retry_advice(name, by_pr=failure.by_pr)}")


def _same_repository(root: str, here: Checkout) -> bool:
    return os.path.realpath(checkout.shared(checkout.at(root))) == os.path.realpath(here.common_dir)
