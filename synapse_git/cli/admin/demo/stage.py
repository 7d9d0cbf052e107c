"""Run the steps of a demo (its "scenes"), and print what happens.

The agents are scripted, but call our real hooks as Claude Code would. Start reading at `play`.
"""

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
    """An edit that replaces ``old`` with ``new`` in a file, as an agent's edit tool or the user's editor would."""

    old: str
    new: str
    path: str = CODE

    def save(self, root: str) -> None:
        file = Path(root, self.path)
        file.write_text(file.read_text().replace(self.old, self.new))


class Actor(NamedTuple):
    """Somebody who acts in the demo. ``session`` is a coding agent's session ID, or '' for a human."""

    name: str
    colour: str
    machine: Machine
    session: str = ""


class DemoStep(NamedTuple):
    """One step of the demo, in which an actor runs a shell ``command`` or makes an ``edit``.

    Attributes:
        refused: the step is expected to be refused.
        shows: print the command's output, or the message that the agent gets after its edit.
        must_say: text that the output has to contain.
        wait: a function to call before the step.
        prompt: if set, the agent gets this prompt before the step, and finishes its response after it. A step
            with only a prompt shows what the agent is told with that prompt.
        heading: a heading to print before the step, if it begins a new part of the demo.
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
    """Run the steps in order, and stop after any that goes wrong. Return their outcomes, for ``demo --json``."""
    if not quiet:
        output.result(story.opening)
    played: list[dict[str, object]] = []
    with ExitStack() as stack:
        # Our hooks identify an agent by its process, so each agent runs in a separate process.
        agents = {}
        for session in {scene.actor.session for scene in story.scenes} - {""}:
            agents[session] = stack.enter_context(ProcessPoolExecutor(1, multiprocessing.get_context("spawn")))
        for scene in story.scenes:
            if scene.wait:
                scene.wait()
            agent = agents.get(scene.actor.session)
            ended = agent.submit(_act_as_agent, scene).result() if agent else _act_as_person(scene)
            refusal = ""
            if ended.status:
                refusal = ended.said or f"it ended with {ended.status}"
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
        return f"$ {scene.command}" if scene.command else "is told"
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
        answer = _hook("UserPromptSubmit", {**sender, "prompt": scene.prompt}, env, root)
        if not (scene.command or scene.edit):
            return Ended(0, answer.get("additionalContext", ""))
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
    """Edit the file as Claude Code does, calling the hook before and after the edit."""
    tool_input = {"file_path": f"{root}/{edit.path}", "old_string": edit.old, "new_string": edit.new}
    call = {"session_id": session, "cwd": root, "tool_name": "Edit", "tool_input": tool_input}
    answer = _hook("PreToolUse", call, env, root)
    if answer.get("permissionDecision") == "deny":
        return Ended(EXIT_REFUSED, answer["permissionDecisionReason"])
    edit.save(root)
    return Ended(0, _hook("PostToolUse", call, env, root).get("additionalContext", ""))


def _hook(event: str, call: Mapping[str, object], env: Mapping[str, str], root: str) -> dict[str, str]:
    """Call our hook for a Claude Code event, and return its answer."""
    hook = [f"{env['XDG_DATA_HOME']}/synapse-git/agent-hook", "claude", event]
    payload = json.dumps({"hook_event_name": event, **call})
    process = subprocess.run(hook, input=payload, env=env, cwd=root, text=True, stdout=subprocess.PIPE, check=True)
    return dict(json.loads(process.stdout or "{}").get("hookSpecificOutput", {}))


def _show(scene: DemoStep, error: str, printed: str) -> None:
    """Print a step and its output. click leaves out the colours if the output is not a terminal."""
    if scene.heading:
        click.echo(f"\n{click.style(scene.heading, underline=True)}")
    name = click.style(scene.actor.name, fg=scene.actor.colour, bold=True)
    click.echo()
    if scene.prompt:
        click.echo(f'{name} gets your prompt: "{scene.prompt}"')
    click.echo(f"{name} {click.style(_caption(scene), bold=True)}")
    lines = [*(textwrap.wrap(line, _WIDTH) or [""]) for line in (error or printed).splitlines()]
    if error:
        lines[0] = click.style(lines[0], fg="red")
    for line in lines:
        click.echo(f"  {line}".rstrip())
    output.flush()
