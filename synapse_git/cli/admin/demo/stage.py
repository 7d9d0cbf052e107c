"""Play the scenes of a demo, and print what happens."""

from __future__ import annotations

import json
import multiprocessing
import subprocess
import textwrap
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import click

from synapse_git.base.errors import EXIT_REFUSED
from synapse_git.cli.admin.demo.machine import CODE, Machine
from synapse_git.cli.common import output
from synapse_git.cli.common.command import Ended, run_program

_WIDTH = 110


class Edit(NamedTuple):
    """An edit tool replaces ``old`` with ``new`` in the file that both agents work on."""

    old: str
    new: str


class Actor(NamedTuple):
    """A coding agent's ``session``, or a person if that is ''."""

    name: str
    colour: str
    machine: Machine
    session: str = ""


class Scene(NamedTuple):
    """A shell command, or an ``edit`` with an agent's own tool.

    ``shows``: print the command's output, or what the agent is told after its edit. ``wait`` is called first.
    """

    actor: Actor
    command: str = ""
    edit: Edit | None = None
    refused: bool = False
    shows: bool = False
    must_say: str = ""
    wait: Callable[[], None] | None = None


class Story(NamedTuple):
    opening: str
    scenes: Sequence[Scene]
    next_step: str


def play(story: Story, *, quiet: bool) -> list[dict[str, object]]:
    """Play every scene up to the first that goes wrong. Returns their outcomes, as ``demo --json`` prints them."""
    if not quiet:
        output.result(story.opening)
    played: list[dict[str, object]] = []
    with ExitStack() as stack:
        # An agent is known by its process, so each has one of its own.
        agents = {}
        for session in {scene.actor.session for scene in story.scenes} - {""}:
            agents[session] = stack.enter_context(ProcessPoolExecutor(1, multiprocessing.get_context("spawn")))
        for scene in story.scenes:
            if scene.wait:
                scene.wait()
            agent = agents.get(scene.actor.session)
            ended = agent.submit(_act, scene).result() if agent else _act(scene)
            refusal = (ended.said or f"it ended with {ended.status}") if ended.status else ""
            wrong = _what_is_wrong(scene, ended, refusal)
            typed = f"edits {CODE}: {scene.edit.new}" if scene.edit else f"$ {scene.command}"
            outcome = {"status": ended.status, "said": ended.said, "refusal": refusal, "as_expected": not wrong}
            played.append({"agent": scene.actor.name, "command": typed, **outcome})
            if not quiet:
                _show(scene.actor, typed, wrong or refusal, ended.said if scene.shows else "")
            if wrong:
                break
    return played


def _what_is_wrong(scene: Scene, ended: Ended, refusal: str) -> str:
    if refusal and not scene.refused:
        return f"WRONG: {refusal}"
    if scene.refused and not refusal:
        return "WRONG: this should be refused"
    if scene.must_say not in ended.said:
        return f"WRONG: this should say {scene.must_say!r}\n{ended.said}"
    return ""


def _act(scene: Scene) -> Ended:
    env, root = scene.actor.machine
    if session := scene.actor.session:
        env = {**env, "CLAUDECODE": "1", "CLAUDE_CODE_SESSION_ID": session}
    if scene.edit:
        return _edit(session, scene.edit, env, root)
    if session:
        return _run(session, scene.command, env, root)
    return run_program(["sh", "-c", scene.command], env, root)


def _run(session: str, command: str, env: Mapping[str, str], root: str) -> Ended:
    """Run a shell command between its two hooks, as Claude Code does."""
    call = {"session_id": session, "cwd": root, "tool_name": "Bash", "tool_input": {"command": command}}
    answer = _hook("PreToolUse", call, env, root)
    if answer.get("permissionDecision") in ("deny", "ask"):
        return Ended(EXIT_REFUSED, answer["permissionDecisionReason"])
    ended = run_program(["sh", "-c", command], env, root)
    _hook("PostToolUse", call, env, root)
    return ended


def _edit(session: str, edit: Edit, env: Mapping[str, str], root: str) -> Ended:
    """Edit the file as Claude Code does, which asks its hook before and tells it afterwards."""
    file = Path(f"{root}/{CODE}")
    given = {"file_path": str(file), "old_string": edit.old, "new_string": edit.new}
    call = {"session_id": session, "cwd": root, "tool_name": "Edit", "tool_input": given}
    answer = _hook("PreToolUse", call, env, root)
    if answer.get("permissionDecision") == "deny":
        return Ended(EXIT_REFUSED, answer["permissionDecisionReason"])
    file.write_text(file.read_text().replace(edit.old, edit.new))
    return Ended(0, _hook("PostToolUse", call, env, root).get("additionalContext", ""))


def _hook(event: str, call: Mapping[str, object], env: Mapping[str, str], root: str) -> dict[str, str]:
    hook = [f"{env['XDG_DATA_HOME']}/synapse-git/agent-hook", "claude", event]
    asked = json.dumps({"hook_event_name": event, **call})
    said = subprocess.run(hook, input=asked, env=env, cwd=root, text=True, stdout=subprocess.PIPE, check=True)
    return dict(json.loads(said.stdout or "{}").get("hookSpecificOutput", {}))


def _show(actor: Actor, typed: str, refusal: str, printed: str) -> None:
    """A scene in colours, which are left out where no terminal is."""
    click.echo(f"\n{click.style(actor.name, fg=actor.colour, bold=True)} {click.style(typed, bold=True)}")
    lines = (refusal or printed or "done").splitlines()
    first, *more = (part for line in lines for part in textwrap.wrap(line, _WIDTH) or [""])
    click.echo(click.style(f"  {first}", fg="red" if refusal else None))
    for line in more:
        click.echo(f"  {line}".rstrip())
    output.flush()
