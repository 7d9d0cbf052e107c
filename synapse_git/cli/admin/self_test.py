"""Try out a refusal for real: a scratch checkout, a claim in it, and another agent's commit that must fail."""

from __future__ import annotations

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
_REMOVED_S = 2.0
# The project's own hooks would install packages and the like.
_WITHOUT_HOOKS = (*no_hooks.OPTIONS, "-c", "core.fsmonitor=false")
_COMMIT = (
    *("-c", "user.name=synapse-git doctor", "-c", "user.email=doctor@example.invalid"),
    *("-c", "commit.gpgSign=false", "-c", "core.editor=true", "-c", "core.fsmonitor=false"),
)


@contextmanager
def scratch_directory(purpose: str) -> Iterator[str]:
    """A new private directory, gone afterwards whatever happens: SIGTERM ends the block as Ctrl-C does."""
    before = signal.signal(signal.SIGTERM, lambda *_: sys.exit(_TERMINATED))
    path = tempfile.mkdtemp(prefix=f"synapse-{purpose}-")
    try:
        yield path
    finally:
        patience = time.monotonic() + _REMOVED_S
        while os.path.exists(path) and time.monotonic() < patience:  # the watcher may still write copies into it
            shutil.rmtree(path, ignore_errors=True)
        signal.signal(signal.SIGTERM, before)


def refused_commit(context: Context, here: Checkout | None) -> str:
    """Try it in a scratch worktree of ``here``, else in a scratch repository; what is wrong, '' if nothing is.

    Raises: SynapseError, where it could not be tried.
    """
    env = git.scrubbed(context.hub)
    env.pop("SYNAPSE_OVERRIDE", None)
    with scratch_directory("doctor") as place:
        if here:
            with _worktree(place, here, env) as root:
                return _try(context, root, env)
        root = f"{place}/repository"
        run_checked(["git", "init", "-q", "--template=", root], env, place)
        git_hooks.install(root, env)
        try:
            return _try(context, root, env)
        finally:
            git_hooks.uninstall(root, env)  # under a global core.hooksPath, its hooks lie outside of it


@contextmanager
def _worktree(place: str, here: Checkout, env: Mapping[str, str]) -> Iterator[str]:
    """A worktree of ``here`` without files but with HEAD's index."""
    root = f"{place}/worktree"
    quiet = ["git", "-C", here.root, *_WITHOUT_HOOKS, "worktree"]
    try:
        run_checked([*quiet, "add", "-q", "--detach", "--no-checkout", root, "HEAD"], env, here.root)
        run_checked(["git", *_WITHOUT_HOOKS, "read-tree", "HEAD"], env, root)
        yield root
    finally:
        run_program([*quiet, "remove", "--force", root], env, here.root)


def _try(context: Context, root: str, env: Mapping[str, str]) -> str:
    holder = path = f"{PROOF}{os.urandom(4).hex()}"
    place = checkout.find(root, context.env)
    task = {"task_id": holder, "agent": holder, "namespace": place.namespace(create=True)}
    # The shortest claim there is, in case this is killed.
    claim = {"worktree": place.tree(create=True), "paths": [place.spell(path)], "ttl_s": MINIMUM_TTL_SECONDS}
    context.command("/v2/claim", task | claim)
    try:
        with open(f"{root}/{path}", "w", encoding="utf-8") as file:
            file.write("made by synapse-git doctor, safe to remove\n")
        run_checked(["git", *_WITHOUT_HOOKS, "add", "-f", "--", path], env, root)
        # --no-verify skips the project's own pre-commit hook, which would miss its files here. It does not skip ours.
        commit = ["git", *_COMMIT, "commit", "-q", "--no-verify", "-m", "synapse-git doctor"]
        ended = run_program(commit, {**env, "SYNAPSE_AGENT": f"{holder}-other"}, root)
    finally:
        context.command("/v2/release", task)
    if ended.status == 0:
        return "a test commit of a claimed file went through: the hooks do not run"
    if "SCOPE_CONFLICT" not in ended.said:
        return f"a commit failed, but not because of the claim: {ended.said.partition(chr(10))[0] or ended.status}"
    return ""


def run_checked(argv: Sequence[str], env: Mapping[str, str], cwd: str) -> None:
    """Run it. Raises: CheckoutError, where it fails."""
    ended = run_program(argv, env, cwd)
    if ended.status:
        raise CheckoutError(f"{' '.join(argv)} exited with status {ended.status}: {ended.said}")
