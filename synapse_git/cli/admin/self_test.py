"""Test the installed Git hooks: claim a file in a scratch checkout, and check that another agent cannot commit it.

Start reading at `refused_commit`.
"""

import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

from synapse_git.agents.agent_names import PROOF
from synapse_git.base.constants import MINIMUM_TTL_SECONDS
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.common.command import run_program
from synapse_git.cli.common.context import Context
from synapse_git.repo import checkout, git, no_hooks
from synapse_git.repo.checkout import Checkout
from synapse_hooks.git import install as git_hooks

_TERMINATED = 143
_REMOVAL_TIMEOUT_S = 2.0
# Git options that disable hooks. The project's own hooks might install packages or do other slow setup.
_WITHOUT_HOOKS = (*no_hooks.OPTIONS, "-c", "core.fsmonitor=false")
_COMMIT_OPTIONS = (
    *("-c", "user.name=synapse-git doctor", "-c", "user.email=doctor@example.invalid"),
    *("-c", "commit.gpgSign=false", "-c", "core.editor=true", "-c", "core.fsmonitor=false"),
)


@contextmanager
def scratch_directory(purpose: str) -> Iterator[str]:
    """Yield a new private directory, and always remove it afterwards. SIGTERM ends the block, as Ctrl-C does."""
    previous_handler = signal.signal(signal.SIGTERM, lambda *_: sys.exit(_TERMINATED))
    path = tempfile.mkdtemp(prefix=f"synapse-{purpose}-")
    try:
        yield path
    finally:
        deadline = time.monotonic() + _REMOVAL_TIMEOUT_S
        # Retry, because the hub's file watcher may still be writing copies of files into the directory.
        while os.path.exists(path) and time.monotonic() < deadline:
            shutil.rmtree(path, ignore_errors=True)
        signal.signal(signal.SIGTERM, previous_handler)


def refused_commit(context: Context, here: Checkout | None) -> str:
    """Try to commit a claimed file. Return '' if the commit is refused as expected, or else what went wrong.

    The test runs in a scratch worktree of ``here``, or in a scratch repository if ``here`` is None.

    Raises: SynapseError, if the test could not run.
    """
    # `context.hub` is the environment that selects this checkout's hub (the background server that grants claims).
    env = git.scrubbed(context.hub)
    env.pop("SYNAPSE_OVERRIDE", None)
    with scratch_directory("doctor") as directory:
        if here:
            with _worktree(directory, here, env) as root:
                return _commit_claimed_file(context, root, env)
        root = f"{directory}/repository"
        run_checked(["git", "init", "-q", "--template=", root], env, directory)
        git_hooks.install(root, env)
        try:
            return _commit_claimed_file(context, root, env)
        finally:
            # With a global core.hooksPath, the hooks are outside the scratch directory, and would be left behind.
            git_hooks.uninstall(root, env)


@contextmanager
def _worktree(directory: str, here: Checkout, env: Mapping[str, str]) -> Iterator[str]:
    """Yield the root of a temporary worktree of ``here``. Its index matches HEAD, but no files are checked out."""
    root = f"{directory}/worktree"
    git_worktree = ["git", "-C", here.root, *_WITHOUT_HOOKS, "worktree"]
    try:
        run_checked([*git_worktree, "add", "-q", "--detach", "--no-checkout", root, "HEAD"], env, here.root)
        run_checked(["git", *_WITHOUT_HOOKS, "read-tree", "HEAD"], env, root)
        yield root
    finally:
        run_program([*git_worktree, "remove", "--force", root], env, here.root)


def _commit_claimed_file(context: Context, root: str, env: Mapping[str, str]) -> str:
    """Claim a new file as one agent, and commit it as another. Return what went wrong, or '' if that is refused."""
    # One random name serves as the agent, the task and the file. `PROOF` is the prefix reserved for this test.
    holder = path = f"{PROOF}{os.urandom(4).hex()}"
    scratch = checkout.find(root, context.env)
    task = {"task_id": holder, "agent": holder, "namespace": scratch.namespace(create=True)}
    # Use the shortest lifetime, so that the claim soon expires if this process is killed.
    claim = {"worktree": scratch.tree(create=True), "paths": [scratch.spell(path)], "ttl_s": MINIMUM_TTL_SECONDS}
    context.command("/v2/claim", task | claim)
    try:
        with open(f"{root}/{path}", "w", encoding="utf-8") as file:
            file.write("made by synapse-git doctor, safe to remove\n")
        run_checked(["git", *_WITHOUT_HOOKS, "add", "-f", "--", path], env, root)
        # --no-verify skips the project's own pre-commit hook, which would fail without the project's files. It does not
        # skip our check.
        commit = ["git", *_COMMIT_OPTIONS, "commit", "-q", "--no-verify", "-m", "synapse-git doctor"]
        ended = run_program(commit, {**env, "SYNAPSE_AGENT": f"{holder}-other"}, root)
    finally:
        context.command("/v2/release", task)
    if ended.status == 0:
        return "a test commit of a claimed file went through: the hooks do not run"
    if "SCOPE_CONFLICT" not in ended.said:
        return f"a commit failed, but not because of the claim: {ended.said.partition(chr(10))[0] or ended.status}"
    return ""


def run_checked(argv: Sequence[str], env: Mapping[str, str], cwd: str) -> None:
    """Run a program. Raises: CheckoutError, if it fails."""
    ended = run_program(argv, env, cwd)
    if ended.status:
        raise CheckoutError(f"{' '.join(argv)} exited with status {ended.status}: {ended.said}")
