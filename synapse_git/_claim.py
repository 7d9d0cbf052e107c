"""Hold a claim during a block of Python. Import the names from `synapse_git`.

This file uses only the standard library, and drives the installed ``synapse-git run``. If it spoke to the hub itself,
a newer copy in a project's virtual environment would replace the user's hub and hooks.
"""

from __future__ import annotations

import errno
import json
import math
import os
import shutil
import subprocess
import sys
import threading
import weakref
from collections.abc import Sequence
from datetime import timedelta
from typing import IO, Any, cast

_VARIABLES = ("SYNAPSE_TASK", "SYNAPSE_AGENT", "SYNAPSE_RUNS")
# The run's command. It reports its variables, and exits with the status that it reads. If we die, the read fails.
_HOLD = r'printf "held\t%s\t%s\t%s\n" "$SYNAPSE_TASK" "$SYNAPSE_AGENT" "$SYNAPSE_RUNS"; read -r code && exit "$code"'


class Error(Exception):
    """A claim has failed. ``reason``: a reason code such as ``OWNER_UNREACHABLE``, or ''."""

    def __init__(self, message: str, reason: str = "") -> None:
        super().__init__(message)
        self.reason = reason


class Busy(Error):
    """Somebody else has the paths or the task, and the wait is over or could never end."""


class Lost(Error):
    """The task is no longer held: it was taken away, or its lease ran out."""


_ERRORS = {"SCOPE_CONFLICT": Busy, "LEASE_LIVE": Busy, "WAIT_CYCLE": Busy, "NOT_HELD": Lost, "NOT_OWNER": Lost}


class _OpenBlocks(threading.local):
    """The runs of this thread's ``with`` blocks. None of them can end while the thread waits for another claim."""

    def __init__(self) -> None:
        self.runs: list[str] = []


def _close_pipes_in_child() -> None:
    """A run learns of our death from its pipes, so a forked child must not keep them open."""
    with open(os.devnull, "r+b") as null:
        for process in _processes:
            for pipe in (process.stdin, process.stdout):
                if pipe and not pipe.closed:
                    os.dup2(null.fileno(), pipe.fileno(), inheritable=False)


_open_blocks = _OpenBlocks()
_processes: weakref.WeakSet[subprocess.Popen[str]] = weakref.WeakSet()
os.register_at_fork(after_in_child=_close_pipes_in_child)


class Task:
    """A task that is held. ``env``: the environment for the commands that edit or commit for it."""

    def __init__(self, run: _Run, env: dict[str, str]) -> None:
        self._run = run
        self.env: dict[str, str] = env
        self.name: str = env["SYNAPSE_TASK"]

    def load(self) -> Any:
        """Return the checkpoint of this attempt or an earlier one, or None. Raises: Lost, Error."""
        return self._checkpoint("--show")

    def save(self, data: Any) -> None:
        """Save a JSON value as the checkpoint. Raises: Lost, Error; TypeError or ValueError, if it is no JSON."""
        self._checkpoint(f"--data={json.dumps(data, allow_nan=False, ensure_ascii=False)}")

    def check(self) -> None:
        """Raise `Lost` if the task was lost more than a few seconds ago. This sends no request."""
        if self._run.process.poll() is not None:
            raise Lost(f"task {self.name} is no longer held", "NOT_HELD")

    def _checkpoint(self, option: str) -> Any:
        self.check()
        with _start([*self._run.program, "checkpoint", option], self.env) as process:
            answer, _ = process.communicate()
        if process.returncode:
            raise _error(answer)
        return json.loads(answer)


class _Run:
    """One process of ``synapse-git run``. ``within``: the runs that cannot end while this one waits."""

    def __init__(self, arguments: Sequence[str], cwd: str, within: Sequence[str] = ()) -> None:
        self.program = [_find_program(), "--json", "-C", cwd]
        env = {**os.environ, "SYNAPSE_RUNS": " ".join([os.environ.get("SYNAPSE_RUNS", ""), *within])}
        self.process = _start([*self.program, "run", *arguments, "--", "/bin/sh", "-c", _HOLD], env)
        self.output = cast(IO[str], self.process.stdout)
        _processes.add(self.process)

    def wait_for_grant(self) -> Task:
        """Block until the task is held. Raises: Busy, Error."""
        line = self.output.readline()
        first, *values = line.removesuffix("\n").split("\t")
        if first != "held":
            raise _error(line)
        variables = {name: value for name, value in zip(_VARIABLES, values, strict=True) if value}
        return Task(self, {**os.environ, **variables})

    def cancel(self) -> None:
        """Stop waiting. If the task was just granted, it ends as a failed one."""
        self.process.terminate()
        self.process.communicate()

    def finish(self, error: BaseException | None) -> None:
        """End the task. Raises: Lost, unless the block has raised ``error``, which matters more."""
        has_succeeded = error is None or (isinstance(error, SystemExit) and not error.code)
        answer, _ = self.process.communicate("0\n" if has_succeeded else "1\n")
        if has_succeeded and self.process.returncode:
            raise _error(answer) if answer else Lost("the task was lost: its `synapse-git run` was killed", "NOT_HELD")


class _Claim:
    """The context manager that `claim` returns. It serves one block at a time."""

    def __init__(self, arguments: Sequence[str], cwd: str) -> None:
        self._arguments = arguments
        self._cwd = cwd
        self._run: _Run | None = None
        self._run_id = ""

    def __enter__(self) -> Task:
        run = self._begin(_open_blocks.runs)
        try:
            task = run.wait_for_grant()
        except BaseException:
            self._end().cancel()
            raise
        self._run_id = task.env["SYNAPSE_RUNS"].split()[-1]
        _open_blocks.runs.append(self._run_id)
        return task

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        _open_blocks.runs = [run for run in _open_blocks.runs if run != self._run_id]
        self._end().finish(error)

    async def __aenter__(self) -> Task:
        run = self._begin(())
        try:
            await _readable(run.output)
            return run.wait_for_grant()
        except BaseException:
            self._end().cancel()
            raise

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        import asyncio

        # A cancellation must not drop the release from the executor's queue.
        await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, self._end().finish, error))

    def _begin(self, within: Sequence[str]) -> _Run:
        if self._run:
            raise Error("this claim is in use. Call synapse_git.claim() for each block")
        self._run = _Run(self._arguments, self._cwd, within)
        return self._run

    def _end(self) -> _Run:
        run, self._run = self._run, None
        if run is None:
            raise Error("this claim was not entered")
        return run


def claim(
    *paths: str | os.PathLike[str],
    task: str | None = None,
    wait: float | str | timedelta | None = None,
    shared: bool = False,
    agent: str | None = None,
    note: str | None = None,
    cwd: str | os.PathLike[str] = ".",
) -> _Claim:
    """Hold ``paths``, relative to ``cwd``, during a ``with`` or ``async with``.

    ``wait``: seconds, a text such as "10m", or None for no limit. The others are options of ``synapse-git run``.
    Entering raises `Busy` or `Error`, and leaving raises `Lost`. An exception in the block keeps the checkpoint.
    """
    if not all(isinstance(path, str | os.PathLike) for path in paths):
        raise Error("each path is a string or a Path. For a list, write claim(*paths)", "INVALID_REQUEST")
    if not paths or not all(map(os.fspath, paths)):
        raise Error('name the paths to claim, or "." for all of cwd', "INVALID_REQUEST")
    # Whoever forgets the environment reads this note in the refusal of their own commit.
    note = note or "a Python block, whose commands need env=task.env"
    arguments = [os.path.join(".", path) for path in paths]  # none looks like an option
    for option, value in (("task", task), ("agent", agent), ("note", note)):
        if value is not None:
            arguments.append(f"--{option}={value}")
    if wait is not None and wait != math.inf:
        arguments.append(f"--wait={_duration(wait)}")
    if shared:
        arguments.append("--shared")
    return _Claim(arguments, os.path.abspath(cwd))


def _duration(wait: float | str | timedelta) -> str:
    """Write a length of time as the program reads it. The program also rejects a wrong one."""
    if isinstance(wait, timedelta):
        wait = wait.total_seconds()
    if isinstance(wait, int | float):
        return f"{math.ceil(wait * 1000)}ms" if wait > 0 else "0"
    return wait


async def _readable(stream: IO[str]) -> None:
    """Wait without a thread. Waiting claims could otherwise fill the executor that their holder needs."""
    import asyncio

    loop, is_readable = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(stream, is_readable.set)
    try:
        await is_readable.wait()
    finally:
        loop.remove_reader(stream)


def _find_program() -> str:
    """Find ``synapse-git`` on PATH. The copy in this Python's own environment comes last."""
    own = os.path.realpath(os.path.dirname(sys.executable))
    folders = [folder for folder in os.get_exec_path() if os.path.isabs(folder) and os.path.realpath(folder) != own]
    program = shutil.which("synapse-git", path=os.pathsep.join([*folders, own]))
    if program is None:
        raise Error("the program synapse-git is not on PATH. Install it, as with `uv tool install`, or add its folder")
    return program


def _start(words: Sequence[str], env: dict[str, str]) -> subprocess.Popen[str]:
    """Start the program in a session of its own, so that Ctrl-C frees no path before the block has cleaned up."""
    pipe = subprocess.PIPE
    try:
        return subprocess.Popen(words, env=env, stdin=pipe, stdout=pipe, encoding="utf-8", start_new_session=True)
    except OSError as error:
        if error.errno == errno.E2BIG and words[-1] == _HOLD:
            raise Error("there are too many paths. Claim the directories above them", "INVALID_SCOPE") from None
        if error.errno == errno.E2BIG:
            raise Error("a checkpoint is at most 64 KiB. Save the name of a file instead", "TOO_LARGE") from None
        raise Error(f"cannot run {words[0]}: {error.strerror}") from error


def _error(answer: str) -> Error:
    """Turn the program's problem document into an exception."""
    try:
        problem = json.loads(answer)
        detail, reason = problem["detail"], problem.get("reason") or ""
    except (ValueError, KeyError, TypeError):
        return Error(f"{_find_program()} gave no answer. It must be release 0.11.0 or later: upgrade or reinstall it")
    if "there is no command 'run'" in detail:
        return Error(f"{_find_program()} is too old. Upgrade it to 0.11.0 or later, in the way that you installed it")
    if reason in _ERRORS:  # their advice is about the command line
        return _ERRORS[reason](detail, reason)
    pattern, is_pattern, _ = detail.partition(" is a pattern, and ")
    if is_pattern:
        return Error(f"{pattern} is a pattern. Claim its directory, or expand it with glob.glob()", reason)
    detail = detail.partition("\nMore: ")[0]  # the program's --help
    return Error(f"{detail}. {problem['fix']}" if problem.get("fix") else detail, reason)
