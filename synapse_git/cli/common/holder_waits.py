"""What an agent with hooks waits for in `check --wait`: another agent that works. An idle one would never be done."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import AUTOMATIC
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.common import work_access
from synapse_git.cli.common.context import Context
from synapse_git.history import sharing
from synapse_git.history.lines.writers import names
from synapse_git.history.sharing import Shared


class Holders(NamedTuple):
    """The other agents that hold the paths by their edits, or have lines there.

    ``awaited``: somebody is in the way who is not known to be idle. ``by_lines``: none of the paths is exclusive.
    """

    working: list[str]
    idle: list[str]
    awaited: bool
    by_lines: bool

    def remark(self) -> str:
        if self.working:
            return f"{_listed(self.working)} still working. Do not change its uncommitted lines there."
        if not self.idle or self.awaited:
            return ""
        way = "Tell the user."
        if self.by_lines:
            way = "You may now build on its lines, with an edit tool that quotes them."
        return f"{_listed(self.idle)} idle, so waiting will not help. {way}"


def holders(context: Context, paths: Sequence[str], conflicts: Sequence[Mapping[str, Any]]) -> Holders:
    """``paths``: as claims spell them. Only an agent with hooks gets any names. Raises: CheckoutError."""
    agent = work_access.acting_agent(context)
    if not agent or agent_tasks.of(context.hub, agent) is None:
        return Holders([], [], bool(conflicts), by_lines=False)
    here, rules = context.checkout, sharing.read(context.checkout)
    by_edits = [conflict["owner"] for conflict in conflicts if conflict["task_id"].startswith(AUTOMATIC)]
    others = {*by_edits}
    with suppress(CheckoutError), work_access.open_work(context) as work:  # without a history, claims tell all
        for file in work.files():
            is_wanted = any(repo_paths.covers(path, here.spell(file.path)) for path in paths)
            if is_wanted and rules.of(here, file.path) is not Shared.NOTHING:
                others.update(name for name in names(file.owners) if name and not agent_names.related(name, agent))
    ended = {session.name for session in agent_names.sessions(context.hub) if agent_names.is_over(session)}
    tasks = {name: task for name in sorted(others - ended) if (task := agent_tasks.of(context.hub, name))}
    working = [name for name, task in tasks.items() if task.working]
    idle = [name for name, task in tasks.items() if not task.working]
    awaited = bool(working) or len(by_edits) < len(conflicts) or any(name not in idle for name in by_edits)
    by_lines = all(rules.of(here.outer, path) is not Shared.NOTHING for path in paths)
    return Holders(working, idle, awaited, by_lines)


def _listed(agents: Sequence[str]) -> str:
    return " and ".join(map(texts.said, agents)) + (" are" if len(agents) > 1 else " is")
