"""Run programs that talk to a remote, such as ``git fetch``, with the caller's credentials.

Unlike the local Git commands that `Steps` runs, these can be interrupted. They may ask for a password if a user is at
the terminal.
"""

import os
import re
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress

from synapse_git.base import texts, watchdog
from synapse_git.landing.destinations import downloads
from synapse_git.landing.model import steps
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.model.steps import Done
from synapse_git.repo import git, own_fetches
from synapse_git.repo.remotes import RemoteBranch

_FETCH_TIMEOUT_S = 120.0
_FETCH_ATTEMPTS = 3
# A pre-push hook may run a test suite.
_PUSH_TIMEOUT_S = 900.0
_KILL_AFTER_S = 2.0
_POLL_S = 0.05
_WANTS_LOGIN = re.compile(r"terminal prompts disabled|Permission denied \(|Host key verification|/dev/tty")
_NO_PROMPTS = {"GIT_TERMINAL_PROMPT": "0", "GCM_INTERACTIVE": "never"}


def run(
    words: Sequence[str],
    directory: str,
    env: Mapping[str, str],
    timeout_s: float | None,
    stop: threading.Event | None = None,
) -> Done:
    """Run the command ``words``, and return its result.

    Pass None as ``timeout_s`` if a user can answer prompts. With a timeout, the program gets no terminal, so that ssh
    cannot prompt either. With ``stop`` as well, it is ended when that event is set, or when this process is killed.
    """
    is_unattended = timeout_s is not None
    env = git.in_directory(directory, env)
    with tempfile.TemporaryFile() as printed, tempfile.TemporaryFile() as errors:
        try:
            child = subprocess.Popen(
                words,
                cwd=directory,
                env={**env, **_NO_PROMPTS} if is_unattended else env,
                stdin=subprocess.DEVNULL,
                stdout=printed,
                stderr=errors,
                start_new_session=is_unattended,
            )
        except OSError as error:
            return Done(False, b"", [texts.safe(error)])
        try:
            status = _wait(child, timeout_s, stop) if timeout_s and stop else child.wait(timeout_s)
        except subprocess.TimeoutExpired as expired:
            return Done(False, b"", [*steps.last_lines(errors), f"no answer within {texts.span(expired.timeout)}"])
        finally:
            _terminate(child, has_own_group=is_unattended)
        printed.seek(0)
        return Done(status == 0, printed.read(), steps.last_lines(errors))


def _wait(child: subprocess.Popen[bytes], timeout_s: float, stop: threading.Event) -> int:
    """Return the child's exit status. Raises: TimeoutExpired, also as soon as ``stop`` is set."""
    deadline = time.monotonic() + timeout_s
    with watchdog.if_killed(downloads.__name__, str(child.pid)):
        while child.poll() is None:
            if stop.wait(_POLL_S) or time.monotonic() > deadline:
                raise subprocess.TimeoutExpired(child.args, timeout_s)
    return child.returncode


def _terminate(child: subprocess.Popen[bytes], *, has_own_group: bool) -> None:
    if has_own_group and child.poll() is None:
        downloads.abort(child.pid)
    for signal_number in (signal.SIGTERM, signal.SIGKILL):
        if child.poll() is not None:
            return
        with suppress(ProcessLookupError, subprocess.TimeoutExpired):
            (os.killpg if has_own_group else os.kill)(child.pid, signal_number)
            child.wait(_KILL_AFTER_S)


class Network:
    """Runs Git's fetch and push commands.

    Args:
        env: the caller's environment.
        attended: true if a user at a terminal can answer prompts.
    """

    def __init__(self, env: Mapping[str, str], *, attended: bool) -> None:
        self._env = steps.without_location(env)
        self._attended = attended

    def fetch(self, directory: str, branch: RemoteBranch) -> Done:
        """Update the branch's remote-tracking ref, even in a single-branch clone.

        This fails if the remote has no such branch.
        """
        for _ in range(_FETCH_ATTEMPTS):
            before = git.commit_id(directory, branch.ref)
            done = self._fetch(directory, branch.remote, f"+refs/heads/{branch.name}:{branch.ref}")
            # All worktrees share this ref. If a fetch in another worktree moves it during our download, Git fails to
            # update it. Retry in that case.
            if done.ok or git.commit_id(directory, branch.ref) == before:
                break
        return done

    def forget(self, directory: str, branch: RemoteBranch) -> Done:
        """Delete the remote-tracking ref of a branch that the remote no longer has."""
        return self._git(directory, _FETCH_TIMEOUT_S, "update-ref", "--no-deref", "-d", branch.ref)

    def set_default(self, directory: str, branch: RemoteBranch) -> Done:
        """Point the remote's HEAD in this clone at a fetched branch."""
        return self._git(directory, _FETCH_TIMEOUT_S, "remote", "set-head", "--", branch.remote, branch.name)

    def fetch_file(self, directory: str, revision: str, path: str) -> Done:
        """Make Git fetch one file into a partial clone, if the clone lacks it."""
        return self._git(directory, _FETCH_TIMEOUT_S, "cat-file", "-s", f"{revision}:{path}")

    def fetch_commits(self, directory: str, remote: str, ref: str) -> Done:
        """Fetch the commits of ``ref`` from a remote or an address. No local ref changes."""
        return self._fetch(directory, remote, ref)

    def fetch_objects(self, directory: str, remote: str, ids: Sequence[str]) -> Done:
        """Fetch trees or blobs into a partial clone, with the options that Git uses for a missing object."""
        options = ("--quiet", "--no-tags", "--no-write-fetch-head", "--recurse-submodules=no", "--filter=blob:none")
        fetch = ("-c", "fetch.negotiationAlgorithm=noop", "fetch", "--no-auto-maintenance", *options)
        return self._git(directory, _FETCH_TIMEOUT_S, *fetch, "--", remote, *ids)

    def list_refs(self, directory: str, remote: str, *refs: str) -> Done:
        return self._git(directory, _FETCH_TIMEOUT_S, "ls-remote", "--symref", "--", remote, *refs)

    def push(self, directory: str, source: str, target: RemoteBranch, expected: str) -> Done:
        """Push the ref or commit ``source`` to ``target``, but only if ``target`` is still at the commit ``expected``.

        ``expected`` is '' for a new branch.
        """
        ref = f"refs/heads/{target.name}"
        options = ("--quiet", "--no-follow-tags", f"--force-with-lease={ref}:{expected}")
        return self._git(directory, _PUSH_TIMEOUT_S, "push", *options, "--", target.remote, f"{source}:{ref}")

    def failure(self, done: Done, detail: str, fix: str) -> NotLanded:
        """Return the error for a failed command. If Git needed a password, advice about that replaces ``fix``."""
        if not self._attended and any(map(_WANTS_LOGIN.search, done.errors)):
            fix = "Git cannot ask for a password here. Land in a terminal, or use a credential helper or ssh-agent"
        return NotLanded(Reason.REMOTE, detail, fix, output=done.errors)

    def _fetch(self, directory: str, remote: str, refspec: str) -> Done:
        options = ("--quiet", "--no-tags", "--no-write-fetch-head", "--no-auto-maintenance", "--no-prune")
        # `own_fetches` needs a marked reflog entry, also in a repository that keeps no reflogs.
        fetch = ("-c", "core.logAllRefUpdates=true", "fetch", *options, "--refmap=", "--", remote, refspec)
        return self._git(directory, _FETCH_TIMEOUT_S, *fetch, GIT_REFLOG_ACTION=own_fetches.REFLOG_ACTION)

    def _git(self, directory: str, timeout_s: float, *arguments: str, **variables: str) -> Done:
        env = self._env | variables
        return run([git.program(env), *arguments], directory, env, None if self._attended else timeout_s)
