"""The script of ``demo``: a commit of a claimed file is refused, and then the user undoes an agent's edit."""

from collections.abc import Mapping
from contextlib import ExitStack

from synapse_git.agents.programs import PROGRAMS
from synapse_git.cli.admin.demo.machine import CODE, GUIDE, new_machine
from synapse_git.cli.admin.demo.stage import Actor, DemoScript, DemoStep, Edit
from synapse_hooks.agents.install import is_present

_AGENTS_EDIT = Edit("login(user)", "login(user, remember)")
_UNWANTED_EDIT = Edit(_AGENTS_EDIT.new, "login(user, remember, debug)")
_YOUR_EDIT = Edit("logout(user)", "logout(user, everywhere)")


def set_up(env: Mapping[str, str], place: str, hubs: ExitStack) -> DemoScript:
    machine = new_machine(env, place, hubs)
    machine.create_repository()
    machine.install_hooks()
    you = Actor("you", "green", machine)
    first = Actor("claude-1", "cyan", machine, session="claude-1")
    second = Actor("claude-2", "magenta", machine, session="claude-2")
    return DemoScript(
        "This runs in a scratch repository. The agents are scripted; the commands and their output are real.",
        [*_refused_commit(first, second), *_undo(you, first)],
        _next_step(env),
    )


def _refused_commit(first: Actor, second: Actor) -> list[DemoStep]:
    heading = "1. Two agents share a checkout. Neither can commit the other's work."
    return [
        DemoStep(first, edit=_AGENTS_EDIT, heading=heading),
        DemoStep(second, f"synapse-git claim {GUIDE} -t guide", shows=True),
        DemoStep(second, edit=Edit("How to log in", "How to sign in", GUIDE)),
        DemoStep(first, "git commit -a -m 'Remember the user'", refused=True, must_say="SCOPE_CONFLICT"),
        DemoStep(first, f"git commit -m 'Remember the user' -- {CODE}", shows=True, must_say="1 file changed"),
    ]


def _undo(you: Actor, agent: Actor) -> list[DemoStep]:
    heading = "2. The guard knows who wrote each line. So you can undo an agent's edit, and keep your own."
    undone = f"def {_UNWANTED_EDIT.old}: ...\ndef {_YOUR_EDIT.new}"
    return [
        DemoStep(agent, edit=_UNWANTED_EDIT, prompt="Add a debug flag", heading=heading),
        DemoStep(you, edit=_YOUR_EDIT),
        DemoStep(you, f"synapse-git undo {agent.name} --last", shows=True),
        DemoStep(you, f"grep def {CODE}", shows=True, must_say=undone),
    ]


def _next_step(env: Mapping[str, str]) -> str:
    reach = "Claims also work for people and scripts, and across a team's machines."
    if any(is_present(name, env) for name in PROGRAMS):
        return f"{reach}\nTo protect your own repositories:  synapse-git setup"
    return f"{reach}\nYou have no coding agent here yet. To protect a repository, type in it:  synapse-git install"
