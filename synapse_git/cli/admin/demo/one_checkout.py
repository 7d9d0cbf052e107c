"""The story of ``demo``: a person and two coding agents in one checkout."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path

from synapse_git.cli.admin.demo.machine import FILES, GUIDE, new_machine
from synapse_git.cli.admin.demo.stage import Actor, Edit, Scene, Story


def set_up(env: Mapping[str, str], place: str, hubs: ExitStack) -> Story:
    machine = new_machine(env, place, hubs)
    machine.create_repository()
    machine.install_hooks()
    Path(machine.root, GUIDE).write_text(f"{FILES[GUIDE]}First, open the\n")
    you = Actor("you", "green", machine)
    first = Actor("claude-1", "cyan", machine, session="claude-1")
    second = Actor("claude-2", "magenta", machine, session="claude-2")
    return Story(
        f"You and two coding agents work in one checkout. You are in the middle of {GUIDE}.",
        [
            Scene(first, edit=Edit("login(user)", "login(user, remember=False)")),
            Scene(second, edit=Edit("logout(user)", "logout(user, everywhere=False)"), shows=True),
            Scene(second, "git commit -q -a -m 'Log out everywhere'", refused=True),
            Scene(second, "synapse-git commit -q -m 'Log out everywhere'"),
            Scene(first, "synapse-git commit -q -m 'Remember the user'"),
            Scene(you, "git log -2 -U0 --format='# %s' | grep -E '^(#|.def)'", shows=True),
            Scene(you, "synapse-git diff --stat", shows=True),
        ],
        "To protect your own repositories:  synapse-git setup",
    )
