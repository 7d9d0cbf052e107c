"""Simulates a coding agent's session: it fires the agent's hooks, and performs its tool calls between them."""

import json
import re
import shlex
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property
from itertools import count
from pathlib import Path
from typing import Any, Self

from tests.simulated_agent import answers, programs
from tests.simulated_agent.outcome import Decision, Outcome
from tests.simulated_agent.routes import OpenCodePlugin, Route, StraightToHub
from tests.support.box import Box, Result

_numbers = count()
_INTRODUCTION = re.compile(
    r"synapse-git: You are .* For when the user asks.*(\n(An ended session|So did|If asked).*)*\n?"
)
_FINISHING = re.compile(r"synapse-git: You are in a worktree. If your task includes a commit.*\n.*\n.*\n?")


class SimulatedAgent:
    """A simulated session. Methods for events and tool calls return an `Outcome`.

    Extra keyword arguments of those methods go into the hooks' payloads. A session's start and end, `begin_edit`,
    `end_edit` and `begin_command` use recorded payloads, and work for every program. All other payloads have the shape
    that Claude Code and Codex share.

    Args:
        session: The session id that the agent's program assigned.
        route: How the hooks are reached. OpenCode always uses its plugin.
        env: Environment variables for its hooks and commands.
        batches: End each whole call with a PostToolBatch event.

    Attributes:
        in_every_payload: Fields that are added to each payload, such as the id of the calling subagent.
        introductions: The notes about our commands that it has received. Every session gets one, so they are removed
            from the outcomes.
        finishing_advice: Likewise, the advice that a session in a worktree gets on how to finish its task.
    """

    def __init__(
        self,
        box: Box,
        cwd: Path | None = None,
        session: str | None = None,
        *,
        program: str = "claude",
        route: Callable[..., Route] = StraightToHub,
        env: dict[str, str] | None = None,
        batches: bool = True,
    ) -> None:
        self.box = box
        self.cwd = cwd or box.cwd
        self.session = f"session-{next(_numbers)}" if session is None else session
        self.program = program
        self.env = env or {}
        self.in_every_payload: dict[str, Any] = {}
        self.route = (OpenCodePlugin if program in programs.OPENCODE else route)(box, program, self.cwd)
        self._events = programs.EVENTS[program]
        self._batches = batches and program == "claude"
        self._last_call = Outcome()
        self._unheard: list[str] = []
        self.introductions: list[str] = []
        self.finishing_advice: list[str] = []

    @cached_property
    def name(self) -> str:
        """The agent's name in synapse-git, such as ``claude-1``."""
        return programs.named(self.box, self.program, self.session)

    @property
    def shell_env(self) -> dict[str, str]:
        """The environment variables that identify a command as this Claude Code session's."""
        return {"CLAUDECODE": "1", "CLAUDE_CODE_SESSION_ID": self.session} | self.env

    # ---- events ----

    def fire(self, event: str, raw: bytes, tool: str = "") -> list[Result]:
        """Run the hooks for ``event`` and ``tool`` with the payload ``raw``, and return their unchecked results."""
        return self.route.fire(event, raw, tool, self.env)

    def recorded(self, kind: str, **values: str) -> dict[str, Any]:
        """The program's recorded payload ``kind``, with this session and ``values`` in it."""
        return programs.recorded(self.program, kind, session=self.session, cwd=str(self.cwd), **values)

    def event(self, name: str, **payload: Any) -> Outcome:
        return self._send(name, {"session_id": self.session, "cwd": str(self.cwd), "hook_event_name": name, **payload})

    def heard(self) -> str:
        """Return everything that the hooks have told the agent since the last call of this method."""
        unheard, self._unheard = self._unheard, []
        return "\n".join(unheard)

    def heard_by_next_call(self) -> str:
        """Run a command that does nothing, so that pending notices arrive, and return `heard`."""
        self.run("true")
        return self.heard()

    def _send(self, event: str, payload: dict[str, Any]) -> Outcome:
        payload = payload | self.in_every_payload
        outcome = Outcome(payload=payload)
        for ended in self.fire(event, json.dumps(payload).encode(), programs.tool_of(payload)):
            assert ended.code == 0, ended.text
            outcome = outcome.followed_by(answers.read(self.program, event, ended.out))
        assert not outcome.permitted or "--wait 2h" in payload["tool_input"]["command"], "only a wait is permitted"
        for pattern, greetings in ((_INTRODUCTION, self.introductions), (_FINISHING, self.finishing_advice)):
            if greeting := pattern.search(outcome.told):
                greetings.append(greeting[0].strip())
                rest = outcome.told.replace(greeting[0], "").strip()
                outcome = replace(outcome, told=rest.removesuffix("Your edit was made."))
        self._unheard += filter(None, (outcome.reason, outcome.told))
        return outcome

    # ---- the session ----

    @classmethod
    def started(cls, *arguments: Any, source: str = "startup", **options: Any) -> Self:
        """Create an agent, and fire its session-start hook."""
        agent = cls(*arguments, **options)
        agent.start_session(source=source)
        return agent

    def start_session(self, session: str = "", **payload: Any) -> Outcome:
        """Fire the session-start hook. ``session`` sets a new id, as after ``/clear``."""
        self.session = session or self.session
        return self._send(self._events.start, self.recorded("start") | payload)

    def end_session(self, **payload: Any) -> Outcome:
        return self._send(self._events.end, self.recorded("end") | payload)

    def exit(self, *, suddenly: bool = False) -> None:
        """End the agent's process. With ``suddenly``, the session-end hook is not fired."""
        if not suddenly:
            self.end_session()
        self.route.close()

    # ---- the two halves of a call ----

    def begin(self, tool: str, given: dict[str, Any], **payload: Any) -> Outcome:
        """Fire the hook that precedes a call of ``tool`` with the input ``given``."""
        call = {"tool_name": tool, "tool_input": given, "tool_use_id": f"call-{next(_numbers)}"}
        self._last_call = outcome = self.event(self._events.before, **call | payload)
        return outcome

    def begin_edit(self, path: Path | str, kind: str = "edit", **payload: Any) -> Outcome:
        """Fire the hook that precedes an edit. ``kind`` is one of `programs.EDIT_TOOLS`."""
        self._last_call = outcome = self._send(self._events.before, self.recorded(kind, path=str(path)) | payload)
        return outcome

    def begin_command(self, command: str, **payload: Any) -> Outcome:
        self._last_call = outcome = self._send(self._events.before, self.recorded("shell", command=command) | payload)
        return outcome

    def end(self, call: Outcome | None = None, *, failed: bool = False, **payload: Any) -> Outcome:
        """Report the end of ``call``, by default of the one begun last."""
        event = f"{self._events.after}Failure" if failed else self._events.after
        return self._send(
            event, (self._last_call if call is None else call).payload | payload | {"hook_event_name": event}
        )

    def end_edit(self, path: Path | str) -> Outcome:
        """Report an edit, whether or not it was begun."""
        return self._send(self._events.after, self.recorded("after", path=str(path)))

    # ---- whole calls ----

    def call(
        self,
        tool: str,
        given: dict[str, Any],
        action: Callable[[], Any],
        *,
        check: bool = True,
        yes: bool = False,
        **payload: Any,
    ) -> Outcome:
        """Simulate a whole tool call: run ``action`` between the hooks, unless they refuse it.

        If the action returns a `Result` with a nonzero status, the call is reported as failed.

        Args:
            check: Assert that the call was checked by the guard, was allowed, and succeeded.
            yes: The user approves if the hook asks.
        """
        outcome = self.begin(tool, given, **payload)
        if outcome.decision is Decision.ALLOW or (yes and outcome.decision is Decision.ASK):
            outcome = self._finish(replace(outcome, confirmed=yes, result=action()))
        assert outcome.ok or not check, outcome
        return outcome

    @contextmanager
    def calling(self, tool: str, **given: Any) -> Iterator[None]:
        """A call that must be allowed. The block does what the tool would."""
        call = self.begin(tool, given)
        assert call.ok, call
        yield
        self._finish(call)

    def _finish(self, call: Outcome) -> Outcome:
        outcome = call.followed_by(self.end(call, failed=bool(call.status)))
        return outcome.followed_by(self.event("PostToolBatch")) if self._batches else outcome

    def write(self, path: str, text: str = "mine\n", **options: Any) -> Outcome:
        given = {"file_path": str(self.cwd / path), "content": text}
        return self.call("Write", given, lambda: self.box.write(path, text, cwd=self.cwd), **options)

    def append(self, path: str, line: str = "by an agent", **options: Any) -> Outcome:
        """Append a line with a Write call whose input does not include the content."""
        file = self.cwd / path

        def add_line() -> None:
            file.parent.mkdir(parents=True, exist_ok=True)
            with file.open("a") as opened:
                opened.write(f"{line}\n")

        return self.call("Write", {"file_path": str(file)}, add_line, **options)

    def edit(self, path: str, old: str, new: str, **options: Any) -> Outcome:
        file = self.cwd / path

        def replace_first() -> None:
            file.write_bytes(file.read_bytes().replace(old.encode(), new.encode(), 1))

        return self.call(
            "Edit", {"file_path": str(file), "old_string": old, "new_string": new}, replace_first, **options
        )

    def run(self, command: str, **options: Any) -> Outcome:
        return self.call("Bash", {"command": command}, lambda: self.shell(command), **options)

    def play_turn(self, prompt: str, commands: Iterable[str]) -> None:
        """Simulate a whole turn in which the user approves everything. A command may fail, but not be denied."""
        self.event("UserPromptSubmit", prompt=prompt)
        for command in commands:
            assert self.run(command, yes=True, check=False).result is not None, command
        self.event("Stop")

    def run_script(self, body: str) -> Outcome:
        """Run ``body`` from a script file, so that the command line does not reveal its effects."""
        script = self.box.write(f"script-{next(_numbers)}.sh", body, cwd=self.box.home)
        return self.run(f"sh {script}")

    def dry_run(self, command: str) -> Outcome:
        """Return the hook's answer for ``command`` without running it. Assert that the guard checked the call."""
        call = self.begin_command(command)
        assert call.was_checked, call
        if not call.refusal:
            self.end(call)
        return call

    def shell(self, command: str) -> Result:
        """Run a command in the agent's shell without any agent hook, as when the user types ``!``."""
        if self.route.has_own_process:  # the guard knows Claude Code's shell by this wrapper
            command = f"eval {shlex.quote(command)} && pwd -P >| /dev/null"
        return self.route.run(["bash", "-c", command], self.shell_env)
