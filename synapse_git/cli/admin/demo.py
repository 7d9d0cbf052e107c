"""``demo``: a person and two coding agents in one checkout, played with the installed programs."""

from __future__ import annotations

import json
import multiprocessing
import os
import subprocess
import sys
import textwrap
from collections.abc import Mapping
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import click

from synapse_git.base.errors import EXIT_REFUSED
from synapse_git.cli.admin import self_test
from synapse_git.cli.admin.install import way_to_keep
from synapse_git.cli.common import output
from synapse_git.cli.common.command import Ended, command, run_program
from synapse_git.cli.common.context import Context

_KEPT = ("LANG", "LC_ALL", "LC_CTYPE", "TERM", "TMPDIR", "TZ")
_GITCONFIG = "[user]\n\tname = Demo\n\temail = demo@example.invalid\n[init]\n\tdefaultBranch = main\n"
_SHARED, _HALF_DONE = "src/login.py", "docs/guide.md"
_FILES = {_HALF_DONE: "How to log in\n", _SHARED: "def login(user): ...\n\n\ndef logout(user): ...\n"}
_SET_UP = ("git init -q", "git add .", "git commit -q -m first", "synapse-git install")
_WIDTH = 110


class Edit(NamedTuple):
    """An edit tool replaces ``old`` with ``new`` in the file that both agents work on."""

    old: str
    new: str


class Scene(NamedTuple):
    """``who`` is "you" or a session of a coding agent; what it does is a command, or an ``edit`` with its own tool.

    ``shows``: the command's output is printed, or what the agent is told after its edit.
    """

    who: str
    command: str = ""
    edit: Edit | None = None
    refused: bool = False
    shows: bool = False


_SCENES = (
    Scene("claude-1", edit=Edit("login(user)", "login(user, remember=False)")),
    Scene("claude-2", edit=Edit("logout(user)", "logout(user, everywhere=False)"), shows=True),
    Scene("claude-2", "git commit -q -a -m 'Log out everywhere'", refused=True),
    Scene("claude-2", "synapse-git commit -q -m 'Log out everywhere'"),
    Scene("claude-1", "synapse-git commit -q -m 'Remember the user'"),
    Scene("you", "git log -2 -U0 --format='# %s' | grep -E '^(#|.def)'", shows=True),
    Scene("you", "synapse-git diff --stat", shows=True),
)


@command()
def demo(context: Context) -> int:
    """See it work in a scratch repository.

    You and two coding agents share a checkout. Both agents edit one file. A commit that would sweep up the others'
    work is refused, and each agent commits only its own lines. Nothing of yours is touched, and nothing is left
    behind.
    """
    with self_test.scratch_directory("demo") as place:
        env = _account(context.env, place)
        try:
            played = _play(context, env, _repository(place, env))
        finally:
            run_program(["synapse-git", "hub", "stop"], env, place)
    passed = len(played) == len(_SCENES) and all(scene["as_expected"] for scene in played)
    if context.json:
        output.structure({"passed": passed, "scenes": played})
    elif passed:
        keep = [f"To keep it:                        {typed}"] if (typed := way_to_keep()) else []
        now = "To protect your own repositories:  synapse-git setup"
        output.result("\n".join(["", *keep, now]))
    else:
        output.result("\nThis went wrong. See: synapse-git doctor")
    return 0 if passed else EXIT_REFUSED


def _account(env: Mapping[str, str], place: str) -> dict[str, str]:
    """A user's account of its own: nothing of the real one is read or written."""
    return {name: env[name] for name in _KEPT if name in env} | {
        "HOME": f"{place}/home",
        "XDG_RUNTIME_DIR": f"{place}/run",
        "XDG_STATE_HOME": f"{place}/home/state",
        "XDG_DATA_HOME": f"{place}/home/data",
        "XDG_CONFIG_HOME": f"{place}/home/config",
        "GIT_CONFIG_NOSYSTEM": "1",
        "PATH": f"{os.path.dirname(sys.executable)}:{env.get('PATH', os.defpath)}",
    }


def _repository(place: str, env: Mapping[str, str]) -> str:
    root = f"{place}/shop"
    os.mkdir(env["XDG_RUNTIME_DIR"], 0o700)
    os.mkdir(env["HOME"])
    Path(f"{env['HOME']}/.gitconfig").write_text(_GITCONFIG)
    for name, text in _FILES.items():
        os.makedirs(os.path.dirname(f"{root}/{name}"), exist_ok=True)
        Path(f"{root}/{name}").write_text(text)
    for typed in (*_SET_UP, "synapse-git agents install claude --user"):
        self_test.must(typed.split(), env, root)
    Path(f"{root}/{_HALF_DONE}").write_text(f"{_FILES[_HALF_DONE]}First, open the\n")
    return root


def _play(context: Context, env: Mapping[str, str], root: str) -> list[dict[str, object]]:
    """Every scene up to the first that goes wrong."""
    if not context.json:
        output.result(f"You and two coding agents work in one checkout. You are in the middle of {_HALF_DONE}.")
    played: list[dict[str, object]] = []
    with ExitStack() as stack:
        # An agent is known by its process, so each has one of its own.
        started = multiprocessing.get_context("spawn")
        agents = {
            who: stack.enter_context(ProcessPoolExecutor(1, started)) for who in {one.who for one in _SCENES} - {"you"}
        }
        for scene in _SCENES:
            agent = agents.get(scene.who)
            ended = agent.submit(_act, scene, env, root).result() if agent else _act(scene, env, root)
            refusal = (ended.said or f"it ended with {ended.status}") if ended.status else ""
            expected = bool(refusal) == scene.refused
            typed = f"edits {_SHARED}: {scene.edit.new}" if scene.edit else f"$ {scene.command}"
            outcome = {"status": ended.status, "said": ended.said, "refusal": refusal, "as_expected": expected}
            played.append({"agent": scene.who, "command": typed, **outcome})
            if not context.json:
                problem = refusal if expected else f"WRONG: {refusal or 'this should be refused'}"
                _show(scene.who, typed, problem, ended.said if scene.shows else "")
            if not expected:
                break
    return played


def _act(scene: Scene, env: Mapping[str, str], root: str) -> Ended:
    if scene.who != "you":
        env = {**env, "CLAUDECODE": "1", "CLAUDE_CODE_SESSION_ID": scene.who}
    if scene.edit:
        return _edit(scene.who, scene.edit, env, root)
    return run_program(["sh", "-c", scene.command], env, root)


def _edit(session: str, edit: Edit, env: Mapping[str, str], root: str) -> Ended:
    """Edit the file as Claude Code does, which asks its hook before and tells it afterwards."""
    file = Path(f"{root}/{_SHARED}")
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


def _show(who: str, typed: str, refusal: str, printed: str) -> None:
    """A scene in colours, which are left out where no terminal is."""
    colour = {"you": "green", "claude-1": "cyan"}.get(who, "magenta")
    click.echo(f"\n{click.style(who, fg=colour, bold=True)} {click.style(typed, bold=True)}")
    lines = (refusal or printed or "done").splitlines()
    first, *more = (part for line in lines for part in textwrap.wrap(line, _WIDTH) or [""])
    click.echo(click.style(f"  {first}", fg="red" if refusal else None))
    for line in more:
        click.echo(f"  {line}".rstrip())
    output.flush()
