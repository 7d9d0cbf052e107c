"""Run the Git commands that change the repository in such a way that they always finish.

Each "step" is a shell script. It runs in its own process session, so neither Ctrl-C nor the death of `land` interrupts
it. Cleaning up after a failure is up to the script. A rebase can still be left unfinished: `land --rebase` stops at a
conflict, and `stages.combine` does not undo a rebase if that could reset somebody's edits.

The shell gets the file descriptor of the landing lock as its standard input. It thereby keeps holding the lock, and the
next `land` waits for the step to end.
"""

import subprocess
import tempfile
from collections.abc import Collection, Mapping, Sequence
from typing import IO, NamedTuple

lazy from click import unstyle

from synapse_git.base import texts
from synapse_git.base.interruptions import uninterrupted
from synapse_git.repo import git, hook_forwarding

# Git sets these variables when `land` is started from a Git hook or alias. They would make every command act on the
# caller's worktree.
_LOCATING = ("GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE", "GIT_PREFIX")
# Git reads from /dev/null, so that it does not inherit the lock. Otherwise a daemon that a hook starts would keep it.
_PRELUDE = 'git() { "$program" -c maintenance.auto=false -c submodule.recurse=false "$@" </dev/null; }'
_TAIL_BYTES = 16_384
# An excerpt of output has at most `_TAIL_LINES` lines with text, and at most `_MAX_TAIL_LINES` including blank ones.
_TAIL_LINES, _MAX_TAIL_LINES = 20, 40
_MAX_LINE_CHARACTERS = 350


class Done(NamedTuple):
    """The result of a command.

    Attributes:
        printed: the standard output.
        errors: the last lines of the error output, made safe to show in a terminal.
    """

    ok: bool
    printed: bytes
    errors: list[str]


class Steps:
    """A runner for the shell scripts of one landing.

    Args:
        env: the user's environment, which Git needs for the user's identity, for signing and for hooks.
        lock: the file descriptor of the landing lock. For a rebase in the caller's own worktree, it is that of the
            worktree's lock.
    """

    def __init__(self, env: Mapping[str, str], lock: int) -> None:
        self.env = without_location(env)
        self._lock = lock

    def acting_for(self, agent: str) -> Steps:
        """Return a runner whose Git commands our hooks attribute to ``agent``."""
        return Steps({**self.env, "SYNAPSE_AGENT": agent}, self._lock)

    def with_settings(self, settings: Mapping[str, str]) -> Steps:
        """Return a runner that also passes these configuration settings to Git."""
        return Steps(hook_forwarding.with_settings(self.env, settings), self._lock)

    def with_hooks(self, git_dir: str, folder: str, *, without: Collection[str]) -> Steps:
        """Return a runner in which Git takes its hooks from ``folder``.

        ``without`` names the hook events for which the hooks in Git's configuration are turned off.
        """
        return Steps(hook_forwarding.redirected(git_dir, self.env, folder, without=without), self._lock)

    def run(self, directory: str, script: str, **variables: str) -> Done:
        """Run ``script`` in ``directory``. ``variables`` become shell variables, and are never parsed as code.

        If ``directory`` is a git dir, ``GIT_DIR`` is set, and a script that changes to another directory must unset it.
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
        """Start a Git command with pipes for its input and output. Its error output goes to ``error_file``.

        Standard input is taken by the pipe, so the shell around Git holds the lock as its standard error.
        """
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
    """Return ``env`` without variables such as ``GIT_DIR``, so that Git can use it in any worktree."""
    return {name: value for name, value in env.items() if name not in _LOCATING}


def last_lines(file: IO[bytes]) -> list[str]:
    """Return the last lines of a program's output. Keep the layout, but remove colours and terminal control codes."""
    file.seek(max(0, file.seek(0, 2) - _TAIL_BYTES))
    lines = unstyle(file.read().decode("utf-8", "replace")).expandtabs().splitlines()
    non_blank = [number for number, line in enumerate(lines) if line.strip()][-_TAIL_LINES:]
    non_blank = [number for number in non_blank if number > non_blank[-1] - _MAX_TAIL_LINES]
    shown = lines[non_blank[0] : non_blank[-1] + 1] if non_blank else []
    return [texts.safe_indented(line, most=_MAX_LINE_CHARACTERS) for line in shown]
