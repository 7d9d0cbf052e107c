"""Run Git as a child process, without a shell. Most callers need only `output` or `start`.

``GIT_*`` variables that were inherited by accident would point Git at the wrong repository. So they are dropped (see
`scrubbed`), unless the caller is a hook of the repository in question.

By default every call is "confined": `git_confinement` keeps Git from starting programs that an agent may have chosen.
This matters in the hub, our background server, which runs outside the agents' sandboxes. Calls within `unconfined` are
exempt.
"""

import os
import subprocess
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from functools import partial
from typing import IO, NamedTuple
lazy import tempfile

from synapse_git.base import layout, repo_paths
from synapse_git.base.constants import GIT_TIMEOUT_SECONDS
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import git_calls, lfs_scratch, no_hooks
lazy from synapse_git.base import trusted_programs
lazy from synapse_git.repo import config_places, git_confinement

# Our Git commands never ask a file-system monitor, never take a lock that a user's own command may need, and never page
# or prompt. The monitor is set to '' because Git 2.34 would take "false" for the name of a program.
_SETTINGS = ("-c", "core.fsmonitor=")
_NO_LOCKS = "--no-optional-locks"
# `scrubbed` keeps these variables. They only locate the user's settings, and do not select a repository. Hooks read the
# settings from the same files.
_CONFIG_VARIABLES = ("GIT_CONFIG_GLOBAL", "GIT_CONFIG_SYSTEM", "GIT_CONFIG_NOSYSTEM")

IN_UTF_8 = "--encoding=UTF-8"
LOG = ("log", "--no-show-signature", "--no-follow", "--root", "--no-color", "--no-notes", IN_UTF_8)
"""The start of every ``git log`` that we parse. The options cancel the user's settings that would change its output."""

_deadline = ContextVar[float | None]("deadline", default=None)
_is_confined = ContextVar("is_confined", default=True)


class GitFailed(CheckoutError):
    """Git ended with a status that the caller does not expect."""


class GitTimeout(CheckoutError):
    """Git did not finish in time, and was killed."""


class Access(NamedTuple):
    """A way to point Git at a repository: by ``options`` before the subcommand, or else by ``env``, as in a hook."""

    env: Mapping[str, str]
    options: Sequence[str] = ()


# A plain string is a directory in the repository.
type Repository = str | Access


@contextmanager
def deadline(seconds: float | None) -> Iterator[None]:
    """Make the Git calls of this thread time out once ``seconds`` have passed, however many there are.

    None lifts the caller's deadline, so that each call has only its own timeout.
    """
    with _deadline.set(None if seconds is None else time.monotonic() + seconds):
        yield


@contextmanager
def unconfined() -> Iterator[None]:
    """Let the Git calls of this thread run as the user's own commands would, with hooks, filters and fetches.

    This is meant for our command-line program, which has no more rights than whoever starts it.
    """
    with _is_confined.set(False):
        yield


def time_left() -> float:
    """Return how many seconds a Git call that starts now may take."""
    end = _deadline.get()
    return GIT_TIMEOUT_SECONDS if end is None else max(end - time.monotonic(), 0.0)


def scrubbed(env: Mapping[str, str]) -> dict[str, str]:
    """Return ``env`` without the variables that could point Git at another repository.

    The result also makes Git's messages English, since we never show one to the user unprocessed.
    """
    clean = {key: value for key, value in env.items() if not key.startswith("GIT_") or key in _CONFIG_VARIABLES}
    clean["LC_ALL"] = "C"
    return clean


def env_for(git_dir: str) -> dict[str, str]:
    """Return this process's environment, `scrubbed`, for a Git process that works on ``git_dir``."""
    return scrubbed(os.environ) | {"GIT_DIR": git_dir}


def in_directory(directory: str, env: Mapping[str, str]) -> Mapping[str, str]:
    """Return the environment for a Git process that starts in ``directory``.

    If ``directory`` is a git dir, the environment names it explicitly, as ``--git-dir`` would. Git refuses to discover
    a git dir by itself if the user has set ``safe.bareRepository=explicit``.
    """
    # An "embedded" git dir may have come with a project's files, so leave it to Git's own safety check.
    if "GIT_DIR" in env or not layout.is_git_dir(directory) or layout.is_embedded(directory):
        return env
    # Git sets these same variables when it discovers a git dir. GIT_IMPLICIT_WORK_TREE=0 keeps Git from taking the
    # directory for a worktree.
    return {**env, "GIT_DIR": os.path.realpath(directory), "GIT_IMPLICIT_WORK_TREE": "0"}


def program(env: Mapping[str, str]) -> str:
    """Return the absolute path of ``git``.

    Relative entries of PATH are skipped, since a repository could plant its own ``git`` there.

    Raises: CheckoutError, if Git is not found.
    """
    if _is_confined.get():
        if path := trusted_programs.find("git", env):
            return path
        raise CheckoutError("git is not on PATH, outside of checkouts. Install Git 2.34 or newer, or repair PATH")
    for directory in env.get("PATH", os.defpath).split(":"):
        if directory.startswith("/") and os.access(directory + "/git", os.X_OK):
            return directory + "/git"
    raise CheckoutError("git is not on PATH. Install Git 2.34 or newer, or repair PATH")


def users_places(directory: str) -> Mapping[str, str]:
    """Return the variables, such as GIT_CONFIG_GLOBAL, that locate the user's configuration for ``directory``.

    A confined thread gets the values that `config_places` has stored. Any other thread gets those of this process.
    Raises: CheckoutError.
    """
    return config_places.recall(os.environ, directory) if _is_confined.get() else config_places.of(os.environ)


def _with_users_config(arguments: Sequence[str], env: Mapping[str, str]) -> Mapping[str, str]:
    """Return ``env`` with the variables that point the hub's Git at the user's configuration.

    ``env`` is left alone if the caller has already chosen another configuration than the hub's own.
    """
    directory = arguments[1] if arguments[0] in ("-C", "--git-dir") else env.get("GIT_DIR")
    if not directory or config_places.of(env) != config_places.of(os.environ):
        return env
    return config_places.applied(env, users_places(directory))


def _prepared(
    arguments: Sequence[str],
    env: Mapping[str, str],
    *,
    owns_index: bool = False,
    keeps_config: bool = False,
    discovers: bool = False,
    drivers: bool = True,
) -> tuple[list[str], Mapping[str, str]]:
    """Return the command line and the environment with which to start Git. Raises: CheckoutError."""
    if _is_confined.get():
        config_env = env if keeps_config else _with_users_config(arguments, env)
        arguments, env = git_confinement.confined(
            arguments, config_env, lambda words: run(words, config_env, ok=(0, 1)), drivers=drivers
        )
        env = {**env, "PATH": trusted_programs.search_path(env)}
    if arguments[0] == "-C" and "--git-dir" not in arguments and not discovers:
        env = in_directory(arguments[1], env)
    return [program(env), *_SETTINGS, *([] if owns_index else [_NO_LOCKS]), *arguments], env


class _Child(subprocess.Popen[bytes]):
    def wait(self, timeout: float | None = None) -> int:  # noqa: ARG002 - overrides
        """Wait without a timeout. Git has closed its output by now, and is exiting.

        With a timeout, Popen would poll and lose 1 ms.
        """
        return super().wait()


class GitProcess:
    """A running ``git`` command. Start several, then `finish` each: they run side by side."""

    def __init__(
        self,
        arguments: Sequence[str],
        env: Mapping[str, str],
        *,
        reads: GitProcess | None = None,
        stdin: IO[bytes] | None = None,
        owns_index: bool = False,
        keeps_config: bool = False,
        discovers: bool = False,
        drivers: bool = True,
    ) -> None:
        """Start Git.

        Args:
            reads: a process whose output is piped into this one. The `finish` of that process then returns no output.
            stdin: a file to use as the input instead.
            owns_index: nobody else uses the index that ``env`` names, so Git may lock it to update its caches.
            keeps_config: use the configuration files that ``env`` names, whatever `config_places` has stored.
            discovers: the directory after ``-C`` may be anybody's, so Git must apply its ``safe.*`` checks.
            drivers: a confined Git may run the filters and merge drivers of a trusted configuration.
        """
        self._arguments = arguments
        self._may_repeat = drivers and _is_confined.get() and not reads and (stdin is None or stdin.seekable())
        self._stdin = stdin
        self._again = partial(GitProcess, arguments, env, keeps_config=keeps_config, discovers=discovers)
        words, env = _prepared(
            arguments, env, owns_index=owns_index, keeps_config=keeps_config, discovers=discovers, drivers=drivers
        )
        with ExitStack() as cleanup:
            if lfs_scratch.only_looks(arguments):
                directory = arguments[1] if arguments[0] == "-C" else "."
                words[1:1] = cleanup.enter_context(lfs_scratch.store(directory, env))
            self._child: _Child = _Child(
                words,
                env=env,
                stdin=reads._child.stdout if reads else stdin or subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
            )
            self._cleanup = cleanup.pop_all()
        if reads and reads._child.stdout:
            reads._child.stdout.close()
            reads._child.stdout = None
            reads._may_repeat = False

    def finish(self) -> tuple[int, bytes, str]:
        """Wait for Git, and return its exit status, output and error output. Raises: GitTimeout.

        Use this if the status is the answer that you want. Otherwise use `result`.
        """
        try:
            printed, errors = self._child.communicate(timeout=time_left())
        except subprocess.TimeoutExpired:
            self._kill()
            raise GitTimeout(f"{self._name()} took too long") from None
        finally:
            self._cleanup.close()
        status, error_text = self._child.returncode, errors.decode("utf-8", "replace").strip()
        # A filter such as git-lfs may be missing from the hub's PATH, which makes the whole command fail. That must not
        # hide the changes in all other files, so retry without filters.
        may_retry = status and self._may_repeat
        if may_retry and git_confinement.may_work_without_filters(self._arguments, status, error_text):
            if self._stdin:
                os.lseek(self._stdin.fileno(), 0, os.SEEK_SET)  # the file object does not know how far Git has read
            return self._again(drivers=False, stdin=self._stdin).finish()
        return status, printed or b"", error_text

    def result(self, ok: Collection[int] = (0,)) -> bytes:
        """Wait for Git, and return its output. Raises: GitFailed, GitTimeout.

        ``ok`` lists the exit statuses that count as success.
        """
        status, printed, errors = self.finish()
        if status not in ok:
            raise GitFailed(f"{self._name()} failed: {errors.removeprefix('fatal: ') or f'exit status {status}'}")
        return printed

    def cancel(self) -> None:
        """Kill the process, unless it has already been finished."""
        if self._child.returncode is None:
            self._kill()
        self._cleanup.close()

    def _kill(self) -> None:
        """Kill Git and close its pipes. They are not drained, because a child of Git may hold them open."""
        self._child.kill()
        self._child.wait()
        for pipe in filter(None, (self._child.stdout, self._child.stderr)):
            pipe.close()

    def _name(self) -> str:
        """Return the command's name for error messages, such as ``git status``."""
        return f"git {git_calls.split(self._arguments).verb}".rstrip()


def start_batch(git_dir: str) -> subprocess.Popen[bytes]:
    """Start a ``git cat-file --batch`` that never fetches. Raises: CheckoutError."""
    offline = scrubbed(os.environ) | {"GIT_NO_LAZY_FETCH": "1", "GIT_TERMINAL_PROMPT": "0"}
    arguments, env = _prepared(["--git-dir", git_dir, "cat-file", "--batch"], offline)
    pipe = subprocess.PIPE
    return subprocess.Popen(arguments, env=env, cwd="/", bufsize=0, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL)


def ask(arguments: Sequence[str], env: Mapping[str, str]) -> tuple[int, bytes, str]:
    """Run Git, and return its exit status, output and error output. The caller must check the status.

    Raises: GitTimeout.
    """
    return GitProcess(arguments, env).finish()


def run(arguments: Sequence[str], env: Mapping[str, str], *, ok: Collection[int] = (0,)) -> bytes:
    """Run Git, and return its output. An exit status outside ``ok`` is a failure. Raises: GitFailed, GitTimeout."""
    return GitProcess(arguments, env).result(ok)


def run_with_input(
    arguments: Sequence[str], env: Mapping[str, str], stdin: bytes, *, ok: Collection[int] = (0,)
) -> bytes:
    """Like `run`, but give Git ``stdin`` as its input."""
    with tempfile.TemporaryFile() as file:
        file.write(stdin)
        file.seek(0)
        return GitProcess(arguments, env, stdin=file).result(ok)


def offline(directory: str) -> Access:
    """Return an `Access` to the repository at ``directory`` that allows no fetch or hook, even within `unconfined`."""
    env = {**scrubbed(os.environ), "GIT_NO_LAZY_FETCH": "1", "GIT_TERMINAL_PROMPT": "0"}
    return Access(env, ("-C", directory, *no_hooks.OPTIONS))


def start(repository: Repository, *arguments: str) -> GitProcess:
    """Start Git in ``repository``. Raises: CheckoutError."""
    if isinstance(repository, str):
        return GitProcess(["-C", repository, *arguments], scrubbed(os.environ))
    return GitProcess([*repository.options, *arguments], repository.env)


def output(repository: Repository, *arguments: str, ok: Collection[int] = (0,)) -> str:
    """Run Git in ``repository``, and return its output without the last newline. Raises: GitFailed, GitTimeout."""
    return os.fsdecode(start(repository, *arguments).result(ok)).removesuffix("\n")


def lines(printed: str) -> list[str]:
    r"""Split Git's output into its non-empty lines. `str.splitlines` would also split a ref's name, as at U+2028.

    >>> lines("refs/heads/a\x85b\nrefs/heads/c\n")
    ['refs/heads/a\x85b', 'refs/heads/c']
    """
    return [line for line in printed.split("\n") if line]


def fields(printed: bytes) -> list[str]:
    r"""Split the output of a command with ``-z``, and decode each field as a repository's path.

    >>> fields(b"a.py\0docs/b.md\0")
    ['a.py', 'docs/b.md']
    """
    return repo_paths.from_bytes(printed).split("\0")[:-1]


def commit_id(directory: str, revision: str) -> str:
    """Return the id of the commit that ``revision`` names, or '' if there is none. Raises: GitFailed, GitTimeout."""
    # `:/text` searches commit messages, and would take the suffix `^{commit}` for a part of its pattern.
    peeled = revision if revision.startswith(":/") else f"{revision}^{{commit}}"
    # Git exits with 128 instead of 1 for some names that do not exist, such as stash@{9}, but prints nothing.
    arguments = ["-C", directory, "rev-parse", "--quiet", "--verify", "--end-of-options", peeled]
    status, printed, errors = ask(arguments, scrubbed(os.environ))
    if status not in (0, 1) and errors and "upstream" not in errors:
        raise GitFailed(f"git rev-parse failed: {errors.removeprefix('fatal: ')}")
    return "" if status else printed.decode("ascii").strip()
