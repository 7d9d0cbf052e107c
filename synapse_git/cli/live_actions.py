"""What the keys of ``status --watch`` do. They run on the normal screen, mostly as commands of our own."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Sequence

from synapse_git.agents import agent_names, pending_calls
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common import output
from synapse_git.cli.common.confirmation import confirm
from synapse_git.cli.common.context import Context
from synapse_git.cli.live_screen import Row, Screen
from synapse_git.repo import git

_PROGRAM = (sys.executable, "-I", "-m", "synapse_git")
_NOTHING_DONE = "Nothing was changed"


class Actions:
    """Each action returns a line to show afterwards."""

    def __init__(self, context: Context) -> None:
        self._context = context

    def press(self, key: str, screen: Screen, selected: Row | None) -> str:
        """``screen`` and ``selected``: what the person saw when they pressed it."""
        on_agent = {
            "d": self._diff,
            "c": self._commit,
            "u": self._undo,
            "s": self._send,
            "h": self._hand_over,
            "r": self._release,
        }
        try:
            if key == "a":
                return self._allow(screen, selected)
            if key == "l":
                return self._losses(screen)
            return on_agent[key](selected) if selected and key in on_agent else ""
        except (EOFError, KeyboardInterrupt):
            output.result("")
            return "Cancelled"
        except SynapseError as error:
            return texts.said(error, most=None)

    # ---- uncommitted work ----

    def _diff(self, row: Row) -> str:
        name, root = row.agent["name"], _root(row)
        env = dict(self._context.env) | {"LESS": "R"}  # else it would end at once where all fits on the screen
        if row.agent["work"]["files"] or (agent_names.is_session(name) and agent_names.SUBAGENT in name):
            command = [*_PROGRAM, "-C", root, "diff", name]
        elif root and row.agent["tasks"] and not row.agent["state"]:
            # No hooks tell what it wrote, so this shows all changes to what it has claimed.
            env = git.scrubbed(env)
            diff = [git.program(env), "-C", root, "--literal-pathspecs", "--paginate", "diff", "HEAD"]
            command = [*diff, "--", *([] if row.agent["everything"] else row.agent["paths"])]
        else:
            return _no_changes(name)
        # Git starts its pager even for an empty diff.
        if not row.agent["work"]["files"] and not _has_output(command, env):
            return _no_changes(name)
        ended = subprocess.run(command, env=env, stderr=subprocess.PIPE, text=True, errors="replace", check=False)
        return _first_line(ended.stderr)

    def _commit(self, row: Row) -> str:
        if not row.agent["work"]["files"]:
            return _no_changes(row.agent["name"])
        if not self._confirm_changes(row, "Commit"):
            return _NOTHING_DONE
        message = input("Message (empty opens your editor): ").strip()
        return self._run(row, "commit", f"--of={row.agent['name']}", *([f"-m{message}"] if message else []))

    def _undo(self, row: Row) -> str:
        if not row.agent["work"]["files"]:
            return _no_changes(row.agent["name"])
        return self._run(row, "undo", row.agent["name"]) if self._confirm_changes(row, "Undo") else _NOTHING_DONE

    def _confirm_changes(self, row: Row, verb: str) -> bool:
        """Shows the changes as they are now: the screen may have been behind."""
        name = texts.said(row.agent["name"])
        output.result(f"\nUncommitted, by {name}, in {row.worktree['place']}:")
        output.flush()
        listing = [*_PROGRAM, "-C", _root(row), "diff", "--stat", row.agent["name"]]
        if subprocess.run(listing, env=dict(self._context.env) | {"GIT_PAGER": "cat"}, check=False).returncode:
            _pause()
            return False
        if row.agent["state"] == "working":
            output.result(f"{name} is still working.")
        return confirm(f"{verb} these changes? Everybody else's stay as they are.")

    def _run(self, row: Row, *words: str) -> str:
        """On the terminal, since it may open an editor, and all that it prints matters."""
        ended = subprocess.run([*_PROGRAM, "-C", _root(row), *words], env=dict(self._context.env), check=False)
        _pause()
        return f"{words[0]} ended with status {ended.returncode}" if ended.returncode else ""

    def _losses(self, screen: Screen) -> str:
        found = [(worktree, one) for worktree in screen.worktrees for one in worktree["losses"]]
        if not found:
            return "No recent losses. For older ones: synapse-git recover"
        for worktree, one in found:
            whose = " and ".join("yours" if name == "you" else name for name in one["of"])
            output.result(f"\n{one['by']} took away work of {whose} in {worktree['place']}:")
            for path in one["paths"]:
                output.result(f"  {path}")
            if one["total"] > len(one["paths"]):
                output.result(f"  and {one['total'] - len(one['paths'])} more")
            output.result(one["fix"])
        _pause()
        return ""

    # ---- calls that need a yes ----

    def _allow(self, screen: Screen, selected: Row | None) -> str:
        """The selected agent's oldest call, else the oldest of all that are shown."""
        rows = [selected] if selected and selected.agent["asks"] else screen.rows()
        ids = {one["id"] for row in rows for one in row.agent["asks"]}
        call = next((call for call in pending_calls.waiting(self._context.hub) if call.id in ids), None)
        if call is None:
            return "Nobody needs your yes"
        agent = texts.said(call.agent)
        output.result(f"\n{agent} wants to run, in {texts.said(call.directory, most=None)}:")
        for line in call.command.split("\n"):
            output.result(f"  | {texts.said(line, most=None)}")
        for line in call.reason.split("\n"):
            output.result(texts.said(line, most=None))
        if not confirm("Allow it once?"):
            return "Not allowed"
        pending_calls.allow(self._context.hub, call)
        return f"Allowed. Tell {agent} to try again"

    # ---- messages and claims ----

    def _send(self, row: Row) -> str:
        name = row.agent["name"]
        text = input(f"Tell {name}: ").strip() if name != "you" else ""
        return self._quietly(["send", "--to", name, "--", text]) if text else ""

    def _hand_over(self, row: Row) -> str:
        name, tasks = row.agent["name"], _tasks(row)
        to = input(f"Hand over what {name} has claimed to: ").strip() if tasks else ""
        return self._quietly(*(["handoff", "-t", task, "--agent", name, "--", to] for task in tasks)) if to else ""

    def _release(self, row: Row) -> str:
        name, tasks = row.agent["name"], _tasks(row)
        if not tasks or name == self._context.agent:
            return self._quietly(*(["release", "-t", task] for task in tasks))
        reason = input(f"Take it away from {name}, who is told why. Reason: ").strip()
        forced = (["release", "-t", task, "--force", "--reason", reason] for task in tasks)
        return self._quietly(*forced) if reason else ""

    def _quietly(self, *commands: Sequence[str]) -> str:
        said = ""
        for words in commands:
            env = dict(self._context.env)
            ended = subprocess.run([*_PROGRAM, *words], env=env, capture_output=True, text=True, check=False)
            said = _first_line(ended.stdout + ended.stderr)
        return said


def _pause() -> None:
    output.flush()
    input("\nPress Enter to go back. ")


def _has_output(command: Sequence[str], env: dict[str, str]) -> bool:
    with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        return bool(process.stdout and process.stdout.read(1))


def _no_changes(name: str) -> str:
    return f"No uncommitted changes by {texts.said(name)}"


def _first_line(text: str) -> str:
    return texts.said(text.strip().partition("\n")[0], most=None)


def _root(row: Row) -> str:
    return os.fsdecode(repo_paths.to_bytes(repo_paths.from_wire(row.worktree["root"])))


def _tasks(row: Row) -> list[str]:
    return [one["task"] for one in row.agent["tasks"]]
