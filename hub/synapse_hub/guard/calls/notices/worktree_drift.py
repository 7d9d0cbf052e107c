"""Tell a subagent that it is in another worktree than before, although it has not changed its directory.

Subagents can share one working directory, so a sibling's ``cd`` moves them all.
"""

from __future__ import annotations

import os
import re
from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.guard.shell import parser

_CHANGES_DIRECTORY = re.compile(r"\b(cd|pushd|popd)\b")


def check(notices: Notices, run: HookRun) -> None:
    """Call this before each tool. The expected worktrees are kept as keys of notices, which outlast the hub."""
    event = run.event
    if not event.subagent or not run.home or event.names_directory or event.hides_directory:
        return
    prefix = f"worktree of {event.subagent} "  # under a chosen name, subagents share their notices
    root = run.home.outer.root
    expected = notices.told_keys(run.agent, prefix)
    if expected and prefix + root not in expected:
        left = expected[-1].removeprefix(prefix)
        notices.add(
            run.agent,
            f"synapse-git: Your directory changed from the worktree {repo_paths.show(left)} to "
            f"{repo_paths.show(root)} without a cd of yours, so relative paths and Git act there. "
            f"If you did not mean that, check what your last call changed, and go back:  cd {texts.shell(left)}",
        )
    keys = [prefix + worktree for worktree in _worktrees_after(run, root)]
    if keys != expected:
        notices.forget_key(run.agent, *expected)
        notices.remember(run.agent, keys)


def _worktrees_after(run: HookRun, root: str) -> list[str]:
    """Where the call may leave the agent, the likeliest last. Empty if that cannot be told."""
    roots = [root]
    if not _CHANGES_DIRECTORY.search(run.event.command):
        return roots
    with suppress(parser.TooComplex):
        for command in parser.read(run.event.command, run.event.directory):
            there = run.checkouts.around(command.directory) if os.path.isdir(command.directory) else None
            if not there:
                return []
            if there.outer.root not in roots:
                roots.append(there.outer.root)
        return roots
    return []
