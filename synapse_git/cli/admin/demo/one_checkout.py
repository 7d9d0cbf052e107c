"""The story of ``demo``, in two acts: the undo of a turn, and a commit that a claim refuses."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack

from synapse_git.cli.admin.demo.machine import CODE, GUIDE, new_machine
from synapse_git.cli.admin.demo.stage import Actor, Edit, Scene, Story

_AGENTS_EDIT = Edit("login(user)", "login(user, remember)")
_YOUR_EDIT = Edit("logout(user)", "logout(user, everywhere)")


def set_up(env: Mapping[str, str], place: str, hubs: ExitStack) -> Story:
    machine = new_machine(env, place, hubs)
    machine.create_repository()
    machine.install_hooks()
    you = Actor("you", "green", machine)
    first = Actor("claude-1", "cyan", machine, session="claude-1")
    second = Actor("claude-2", "magenta", machine, session="claude-2")
    return Story(
        "This runs in a scratch repository. The agents are scripted; the commands and their output are real.",
        [*_undo_and_redo(you, first), *_refused_commit(you, first, second)],
        "To protect your own repositories:  synapse-git setup",
    )


def _undo_and_redo(you: Actor, agent: Actor) -> list[Scene]:
    heading = "1. Undo an agent's turn. Your edit of the same file stays."
    undone = f"def {_AGENTS_EDIT.old}: ...\ndef {_YOUR_EDIT.new}"
    redone = f"def {_AGENTS_EDIT.new}: ...\ndef {_YOUR_EDIT.new}"
    return [
        Scene(agent, edit=_AGENTS_EDIT, prompt="Remember the user", heading=heading),
        Scene(you, edit=_YOUR_EDIT),
        Scene(you, "synapse-git undo", shows=True),
        Scene(you, f"grep def {CODE}", shows=True, must_say=undone),
        Scene(you, "synapse-git redo", shows=True),
        Scene(you, f"grep def {CODE}", shows=True, must_say=redone),
    ]


def _refused_commit(you: Actor, first: Actor, second: Actor) -> list[Scene]:
    heading = "2. A second agent claims a file. The first one can then commit only its own work."
    return [
        Scene(second, f"synapse-git claim {GUIDE} -t guide", shows=True, heading=heading),
        Scene(second, edit=Edit("How to log in", "How to sign in", GUIDE)),
        Scene(first, "git commit -a -m 'Remember the user'", refused=True, must_say="SCOPE_CONFLICT"),
        Scene(first, "synapse-git commit -q -m 'Remember the user'"),
        Scene(you, "git show | grep '^[-+]def'", shows=True, must_say=_AGENTS_EDIT.new),
    ]
