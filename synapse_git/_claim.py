"""Claim files for the duration of a Python ``with`` block, so that other agents stay out of them.

Users import these names from `synapse_git`. Start reading at `claim`. Each block starts one ``synapse-git run`` process
(a "run"), which holds the claim under a task name until the block ends.

This file uses only the standard library, and starts the installed ``synapse-git`` program. If it contacted the hub (our
background server) itself, a newer copy of this package in a project's virtual environment would replace the user's hub
and hooks.
"""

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
lazy import asyncio

_VARIABLES = ("SYNAPSE_TASK", "SYNAPSE_AGENT", "SYNAPSE_RUNS")
# The shell command that `synapse-git run` starts once it holds the claim. It prints its variables, waits to read an
# exit status from this process, and exits with that status. If this process dies, the read fails, and the claim ends.
_HOLD = r'printf "held\t%s\t%s\t%s\n" "$SYNAPSE_TASK" "$SYNAPSE_AGENT" "$SYNAPSE_RUNS"; read -r code && exit "$code"'


class Error(Exception):
    """An operation on a claim has failed. ``reason`` is a code such as ``OWNER_UNREACHABLE``, or ''."""

    def __init__(self, message: str, reason: str = "") -> None:
        super().__init__(message)
        self.reason = reason


class Busy(Error):
    """Somebody else holds the paths or the task, and the wait has timed out or would be a deadlock."""


class Lost(Error):
    """The task is no longer held: somebody has taken it away, or its lease has expired."""


_ERRORS = {"SCOPE_CONFLICT": Busy, "LEASE_LIVE": Busy, "WAIT_CYCLE": Busy, "NOT_HELD": Lost, "NOT_OWNER": Lost}


class _OpenBlocks(threading.local):
    """The run ids of this thread's open ``with`` blocks. They cannot end while the thread waits for another claim."""

    def __init__(self) -> None:
        self.runs: list[str] = []


def _close_pipes_in_child() -> None:
    """Close a forked child's copies of the runs' pipes. A run notices our death only when those pipes close."""
    with open(os.devnull, "r+b") as null:
        for process in _processes:
            for pipe in (process.stdin, process.stdout):
                if pipe and not pipe.closed:
                    os.dup2(null.fileno(), pipe.fileno(), inheritable=False)


_open_blocks = _OpenBlocks()
_processes: weakref.WeakSet[subprocess.Popen[str]] = weakref.WeakSet()
os.register_at_fork(after_in_child=_close_pipes_in_child)


class Task:
    """A task whose claim is held. Pass ``env`` as the environment of any command that edits or commits for it."""

    def __init__(self, run: _Run, env: dict[str, str]) -> None:
        self._run = run
        self.env: dict[str, str] = env
        self.name: str = env["SYNAPSE_TASK"]

    def load(self) -> Any:
        """Return the checkpoint that this or an earlier attempt at the task saved, or None. Raises: Lost, Error."""
        return self._checkpoint("--show")

    def save(self, data: Any) -> None:
        """Save a JSON value as the task's checkpoint.

        Raises: Lost, Error; TypeError or ValueError, if ``data`` cannot be written as JSON.
        """
        self._checkpoint(f"--data={json.dumps(data, allow_nan=False, ensure_ascii=False)}")

    def check(self) -> None:
        """Raise `Lost` if the task was lost more than a few seconds ago. Only ``until_merged`` needs a request."""
        if isinstance(self._run, _UntilMerged):
            self._ask("renew", f"--task={self.name}")
        elif self._run.process.poll() is not None:
            raise Lost(f"task {self.name} is no longer held", "NOT_HELD")

    def _checkpoint(self, option: str) -> Any:
        self.check()
        return self._ask("checkpoint", option)

    def _ask(self, *words: str) -> Any:
        with _start([*self._run.program, *words], self.env) as process:
            answer, _ = process.communicate()
        if process.returncode:
            raise _error(answer)
        return json.loads(answer)


class _Run:
    """One process that takes a claim. ``within`` has the ids of the runs that cannot end while this one waits."""

    def __init__(self, arguments: Sequence[str], cwd: str, within: Sequence[str] = ()) -> None:
        self.program = [_find_program(), "--json", "-C", cwd]
        env = {**os.environ, "SYNAPSE_RUNS": " ".join([os.environ.get("SYNAPSE_RUNS", ""), *within])}
        # With `SYNAPSE_EMBEDDED`, the program never fetches.
        self.process = _start([*self.program, *arguments], env | {"SYNAPSE_EMBEDDED": "1"})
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
        """End the task. ``error`` is the exception that the block has raised, if any.

        Raises: Lost, but only if the block has succeeded. The block's own exception matters more.
        """
        has_succeeded = error is None or (isinstance(error, SystemExit) and not error.code)
        answer, _ = self.process.communicate("0\n" if has_succeeded else "1\n")
        if has_succeeded and self.process.returncode:
            raise _error(answer) if answer else Lost("the task was lost: its `synapse-git run` was killed", "NOT_HELD")


class _UntilMerged(_Run):
    """One ``synapse-git claim --until-merged`` process. It exits after the grant, and the claim outlives the block."""

    def wait_for_grant(self) -> Task:
        answer, _ = self.process.communicate()
        if self.process.returncode:
            raise _error(answer)
        granted = json.loads(answer)
        return Task(self, {**os.environ, "SYNAPSE_TASK": granted["task_id"], "SYNAPSE_AGENT": granted["owner"]})

    def cancel(self) -> None:
        if self.process.returncode is None:
            super().cancel()

    def finish(self, error: BaseException | None) -> None:
        """Leave the claim as it is."""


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
        # SYNAPSE_RUNS lists the ids of the enclosing runs, and ends with this run's own id.
        self._run_id = task.env.get("SYNAPSE_RUNS", "").rpartition(" ")[2]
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
        # A cancellation must not drop the release from the executor's queue.
        await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, self._end().finish, error))

    def _begin(self, within: Sequence[str]) -> _Run:
        if self._run:
            raise Error("this claim is in use. Call synapse_git.claim() for each block")
        kind = _Run if self._arguments[0] == "run" else _UntilMerged
        self._run = kind(self._arguments, self._cwd, within)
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
    until_merged: bool = False,
) -> _Claim:
    """Claim ``paths``, relative to ``cwd``, for the duration of a ``with`` or ``async with`` block.

    ``wait`` is how long to wait for the claim: seconds, a text such as "10m", or None for no limit. The other
    arguments are the options of ``synapse-git run`` with the same names. With ``until_merged``, the claim outlives the
    block, as that of ``synapse-git claim --until-merged`` does.

    Entering the block may raise `Busy` or `Error`, and leaving it may raise `Lost`. If the block raises an exception,
    the task's checkpoint is kept.
    """
    if not all(isinstance(path, str | os.PathLike) for path in paths):
        raise Error("each path is a string or a Path. For a list, write claim(*paths)", "INVALID_REQUEST")
    if not paths or not all(map(os.fspath, paths)):
        raise Error('name the paths to claim, or "." for all of cwd', "INVALID_REQUEST")
    # If a script commits without `env=task.env`, its own claim refuses the commit, and the refusal shows this note.
    if not until_merged:
        note = note or "a Python block, whose commands need env=task.env"
    # The prefix `./` keeps a path from looking like an option.
    arguments = [os.path.join(".", path) for path in paths]
    for option, value in (("task", task), ("agent", agent), ("note", note)):
        if value is not None:
            arguments.append(f"--{option}={value}")
    if wait is not None and wait != math.inf:
        arguments.append(f"--wait={_duration(wait)}")
    if shared:
        arguments.append("--shared")
    if until_merged:
        # Unlike `run`, `claim` does not wait by default. Of two options `--wait`, the last one counts.
        return _Claim(["claim", "--until-merged", "--wait=30d", *arguments], os.path.abspath(cwd))
    return _Claim(["run", *arguments, "--", "/bin/sh", "-c", _HOLD], os.path.abspath(cwd))


def _duration(wait: float | str | timedelta) -> str:
    """Format a duration for the command line. An invalid text is left for the program to reject."""
    if isinstance(wait, timedelta):
        wait = wait.total_seconds()
    if isinstance(wait, int | float):
        return f"{math.ceil(wait * 1000)}ms" if wait > 0 else "0"
    return wait


async def _readable(stream: IO[str]) -> None:
    """Wait until ``stream`` can be read, without using a thread.

    Otherwise, waiting claims could occupy all of the executor's threads, and the holder needs one to release its claim.
    """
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
    """Start the program in a new session, so that Ctrl-C does not release the claim before the block has cleaned up."""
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
    """Turn the JSON error that the program has printed into an exception."""
    try:
        problem = json.loads(answer)
        detail, reason = problem["detail"], problem.get("reason") or ""
    except ValueError, KeyError, TypeError:
        return Error(f"{_find_program()} gave no answer. Upgrade or reinstall it")
    # For these reasons, leave out the program's `fix`, which is advice for the command line.
    if reason in _ERRORS:
        return _ERRORS[reason](detail, reason)
    pattern, is_pattern, _ = detail.partition(" is a pattern, and ")
    if is_pattern:
        return Error(f"{pattern} is a pattern. Claim its directory, or expand it with glob.glob()", reason)
    # Drop the pointer to the program's --help.
    detail = detail.partition("\nMore: ")[0]
    return Error(f"{detail}. {problem['fix']}" if problem.get("fix") else detail, reason)
