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
    """An agent's edit tool, or a person's editor, replaces ``old`` with ``new``."""

    old: str
    new: str
    path: str = CODE

    def save(self, root: str) -> None:
        file = Path(root, self.path)
        file.write_text(file.read_text().replace(self.old, self.new))


class Actor(NamedTuple):
    """A coding agent's ``session``, or a person if that is ''."""

    name: str
    colour: str
    machine: Machine
    session: str = ""


class DemoStep(NamedTuple):
    """A shell command, or an ``edit``. With a ``prompt``, it is a whole turn of an agent.

    ``shows``: print the command's output, or what the agent is told after its edit. ``wait`` is called first.
    ``heading``: printed before the scene, where it begins a new act.
    """

    actor: Actor
    command: str = ""
    edit: Edit | None = None
    refused: bool = False
    shows: bool = False
    must_say: str = ""
    wait: Callable[[], None] | None = None
    prompt: str = ""
    heading: str = ""


class DemoScript(NamedTuple):
    opening: str
    scenes: Sequence[DemoStep]
    next_step: str


def play(story: DemoScript, *, quiet: bool) -> list[dict[str, object]]:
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
            ended = agent.submit(_act_as_agent, scene).result() if agent else _act_as_person(scene)
            refusal = (ended.said or f"it ended with {ended.status}") if ended.status else ""
            wrong = _what_is_wrong(scene, ended, refusal)
            outcome = {"status": ended.status, "said": ended.said, "refusal": refusal, "as_expected": not wrong}
            played.append({"agent": scene.actor.name, "command": _caption(scene), **outcome})
            if not quiet:
                _show(scene, wrong or refusal, ended.said if scene.shows else "")
            if wrong:
                break
    return played


def _caption(scene: DemoStep) -> str:
    if not scene.edit:
        return f"$ {scene.command}"
    if scene.actor.session:
        return f"edits {scene.edit.path}: {scene.edit.new}"
    return f"edit {scene.edit.path}: {scene.edit.new}"


def _what_is_wrong(scene: DemoStep, ended: Ended, refusal: str) -> str:
    if refusal and not scene.refused:
        return f"WRONG: {refusal}"
    if scene.refused and not refusal:
        return "WRONG: this should be refused"
    if scene.must_say not in ended.said:
        return f"WRONG: this should say {scene.must_say!r}\n{ended.said}"
    return ""


def _act_as_person(scene: DemoStep) -> Ended:
    env, root = scene.actor.machine
    if scene.edit:
        scene.edit.save(root)
        return Ended(0, "")
    return run_program(["sh", "-c", scene.command], env, root)


def _act_as_agent(scene: DemoStep) -> Ended:
    env, root = scene.actor.machine
    session = scene.actor.session
    env = {**env, "CLAUDECODE": "1", "CLAUDE_CODE_SESSION_ID": session}
    sender = {"session_id": session, "cwd": root}
    if scene.prompt:
        _hook("UserPromptSubmit", {**sender, "prompt": scene.prompt}, env, root)
    ended = _edit(session, scene.edit, env, root) if scene.edit else _run(session, scene.command, env, root)
    if scene.prompt:
        _hook("Stop", sender, env, root)
    return ended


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
    given = {"file_path": f"{root}/{edit.path}", "old_string": edit.old, "new_string": edit.new}
    call = {"session_id": session, "cwd": root, "tool_name": "Edit", "tool_input": given}
    answer = _hook("PreToolUse", call, env, root)
    if answer.get("permissionDecision") == "deny":
        return Ended(EXIT_REFUSED, answer["permissionDecisionReason"])
    edit.save(root)
    return Ended(0, _hook("PostToolUse", call, env, root).get("additionalContext", ""))


def _hook(event: str, call: Mapping[str, object], env: Mapping[str, str], root: str) -> dict[str, str]:
    hook = [f"{env['XDG_DATA_HOME']}/synapse-git/agent-hook", "claude", event]
    asked = json.dumps({"hook_event_name": event, **call})
    said = subprocess.run(hook, input=asked, env=env, cwd=root, text=True, stdout=subprocess.PIPE, check=True)
    return dict(json.loads(said.stdout or "{}").get("hookSpecificOutput", {}))


def _show(scene: DemoStep, refusal: str, printed: str) -> None:
    """A scene in colours, which are left out where no terminal is."""
    if scene.heading:
        click.echo(f"\n{click.style(scene.heading, underline=True)}")
    name = click.style(scene.actor.name, fg=scene.actor.colour, bold=True)
    click.echo()
    if scene.prompt:
        click.echo(f'{name} gets your prompt: "{scene.prompt}"')
    click.echo(f"{name} {click.style(_caption(scene), bold=True)}")
    lines = []
    for line in (refusal or printed).splitlines():
        lines += textwrap.wrap(line, _WIDTH) or [""]
    if refusal:
        lines[0] = click.style(lines[0], fg="red")
    for line in lines:
        click.echo(f"  {line}".rstrip())
    output.flush()
