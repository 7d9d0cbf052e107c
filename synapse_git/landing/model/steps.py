"""Run the Git commands that change something so that they always finish.

Each step is a shell script in a session of its own that undoes its work if it fails. Neither Ctrl-C nor the death of
`land` interrupts it, so a worktree is never left in the middle of a rebase. The shell holds the landing lock as its
standard input, so the next `land` waits for it.
"""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Collection, Mapping, Sequence
from typing import IO, NamedTuple

from synapse_git.base import texts
from synapse_git.base.interruptions import uninterrupted
from synapse_git.repo import git, hook_forwarding

# Set when `land` is started from a Git hook or alias. They would lead every command to the caller's worktree.
_LOCATING = ("GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE", "GIT_PREFIX")
# No command inherits the lock: a hook may start a daemon.
_PRELUDE = 'git() { "$program" -c maintenance.auto=false -c submodule.recurse=false "$@" </dev/null; }'
_TAIL_BYTES = 16_384
# Without blank lines, and with them.
_TAIL_LINES, _MAX_TAIL_LINES = 20, 40
_MAX_LINE_CHARACTERS = 350


class Done(NamedTuple):
    """``printed``: the standard output; ``errors``: the last lines of the error output, safe to show."""

    ok: bool
    printed: bytes
    errors: list[str]


class Steps:
    """``env``: the user's environment, for identity, signing and hooks. ``lock``: the descriptor of the lock."""

    def __init__(self, env: Mapping[str, str], lock: int) -> None:
        self.env = without_location(env)
        self._lock = lock

    def acting_for(self, agent: str) -> Steps:
        return Steps({**self.env, "SYNAPSE_AGENT": agent}, self._lock)

    def with_settings(self, settings: Mapping[str, str]) -> Steps:
        """Steps whose Git has these settings too."""
        return Steps(hook_forwarding.with_settings(self.env, settings), self._lock)

    def with_hooks(self, git_dir: str, folder: str, *, without: Collection[str]) -> Steps:
        """Steps whose Git takes its hooks from ``folder``. See `hook_forwarding.redirected`."""
        return Steps(hook_forwarding.redirected(git_dir, self.env, folder, without=without), self._lock)

    def run(self, directory: str, script: str, **variables: str) -> Done:
        """Run ``script`` with these shell variables, which are never parsed as code.

        A script that leaves a git dir must unset ``GIT_DIR``.
        """
        variables["program"] = git.program(self.env)
        assignments = [f"{name}=${{{number}}}" for number, name in enumerate(variables, 1)]
        source = "\n".join([*assignments, _PRELUDE, script, "exit $?"])
        with uninterrupted(), tempfile.TemporaryFile() as printed, tempfile.TemporaryFile() as errors:
            status = subprocess.call(
                ["/bin/sh", "-c", source, "sh", *variables.values()],
                cwd=directory,
                env=git.in_directory(directory, self.env),
                stdin=self._lock,
                stdout=printed,
                stderr=errors,
                start_new_session=True,
            )
            printed.seek(0)
            return Done(status == 0, printed.read(), last_lines(errors))

    def start_git(self, directory: str, arguments: Sequence[str], error_file: str) -> subprocess.Popen[bytes]:
        """Start a Git with pipes for its input and output. The shell around it holds the lock as its error output."""
        script = 'errors=$1; shift; ("$@" 2>"$errors"); exit $?'
        return subprocess.Popen(
            ["/bin/sh", "-c", script, "sh", error_file, git.program(self.env), *arguments],
            cwd=directory,
            env=self.env,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._lock,
            start_new_session=True,
        )


def without_location(env: Mapping[str, str]) -> dict[str, str]:
    """The user's environment for Git in any worktree."""
    return {name: value for name, value in env.items() if name not in _LOCATING}


def last_lines(file: IO[bytes]) -> list[str]:
    """The end of a program's output, in its own layout, without colours or anything that a terminal would obey."""
    from click import unstyle

    file.seek(max(0, file.seek(0, 2) - _TAIL_BYTES))
    lines = unstyle(file.read().decode("utf-8", "replace")).expandtabs().splitlines()
    filled = [number for number, line in enumerate(lines) if line.strip()][-_TAIL_LINES:]
    filled = [number for number in filled if number > filled[-1] - _MAX_TAIL_LINES]
    shown = lines[filled[0] : filled[-1] + 1] if filled else []
    return [texts.safe_indented(line, most=_MAX_LINE_CHARACTERS) for line in shown]
