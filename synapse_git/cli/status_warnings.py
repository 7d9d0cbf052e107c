"""What `status` warns of: anything that makes the guard protect less than its user thinks."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping
from contextlib import closing
from typing import NamedTuple

from synapse_git.agents import agent_tasks, pending_calls, running_calls, unchecked_calls
from synapse_git.base import repo_paths, texts
from synapse_git.cli.common.context import Context
from synapse_git.history.storage import location
from synapse_git.landing import results as landing_results
from synapse_git.repo import checkout, guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_git.views.reader import Reader

_MAX_LOSSES = 5


class Warnings(NamedTuple):
    texts: list[str]
    roots_with_losses: frozenset[str] = frozenset()


def find(context: Context, here: Checkout | None) -> Warnings:
    """For the repository of ``here``; without one, for this machine."""
    env = context.env
    of_history = _of_history(here, env, Reader.of(context)) if here else Warnings([])
    found = guard_settings.read(here).problems if here else []
    found += of_history.texts
    found += landing_results.unattended_failures(here) if here else []
    for stored in (agent_tasks, pending_calls, running_calls, unchecked_calls):
        found += stored.refusals(env)
    for one in unchecked_calls.recent(env):
        if here is None or _same_repository(one.root, here):
            calls = "1 call of an agent was" if one.calls == 1 else f"{one.calls} calls of agents were"
            found.append(
                f"{calls} not checked in {repo_paths.show(one.root)}, "
                f"the last one {texts.span(time.time() - one.at)} ago: {texts.said(one.why, most=None)}"
            )
    return of_history._replace(texts=found)


def _of_history(here: Checkout, env: Mapping[str, str], reader: Reader) -> Warnings:
    """Recent losses, and work that is too large to be copied."""
    folder = location.folder(env, here.outer.common_dir)
    if not location.exists(folder):
        return Warnings([])
    from synapse_git.history.recovery import losses
    from synapse_git.history.storage import damage, upkeep
    from synapse_git.history.storage.store import FileSet, HistoryError, Store

    try:
        with closing(Store(folder)) as store:
            lost = losses.recent(store)
            pending = [store.files(one.id, FileSet.PENDING_NOT_IGNORED) for one in store.worktrees()]
    except HistoryError as error:
        return Warnings([str(error)])
    found = [
        f"{texts.span(time.time() - one.at)} ago {reader.name(one.writer.name)} took away "
        f"{reader.work_of(one.victims)} in {one.files()}. {one.way_back()}"
        for one in lost[:_MAX_LOSSES]
    ]
    if len(lost) > _MAX_LOSSES:
        found.append(f"and {len(lost) - _MAX_LOSSES} earlier losses: synapse-git recover")
    if set_aside_at := damage.set_aside_at(folder):
        found.append(
            f"{texts.span(time.time() - set_aside_at)} ago the edit history was damaged, and a new one began. "
            "See: synapse-git doctor"
        )
    if large := [path for some in pending for path, state in some.items() if upkeep.is_too_large(path, state)]:
        found.append(
            f"too large to be copied, so it could not be recovered: {texts.few([*map(repo_paths.show, large)])}"
        )
    return Warnings(found, frozenset(loss.root for loss in lost))


def _same_repository(root: str, here: Checkout) -> bool:
    return os.path.realpath(checkout.shared(checkout.at(root))) == os.path.realpath(here.common_dir)
