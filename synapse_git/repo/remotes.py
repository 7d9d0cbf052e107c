"""The remote that a repository's branches end on, as it was last fetched. Nothing here uses the network."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.repo import git, guard_settings

BY_PULL_REQUEST, LOCALLY = "pr", "local"
"""The values of ``synapse.land.by``."""

_HEADS, _REMOTES = "refs/heads/", "refs/remotes/"
_ORIGIN = "origin"


class RemoteBranch(NamedTuple):
    """``name``: as the remote calls it, such as ``main``."""

    remote: str
    name: str

    @property
    def short(self) -> str:
        """Such as ``origin/main``."""
        return f"{self.remote}/{self.name}"

    @property
    def ref(self) -> str:
        """The remote-tracking ref, which may not exist."""
        return _REMOTES + self.short


def landing_mode(settings: Mapping[str, str]) -> str:
    """The value of ``synapse.land.by`` in `Checkout.settings`, which may be invalid."""
    return settings.get(guard_settings.LAND_BY, "").strip().lower() or LOCALLY


def uses_pull_requests(settings: Mapping[str, str]) -> bool:
    return landing_mode(settings) == BY_PULL_REQUEST


def names(directory: str) -> list[str]:
    """Raises: CheckoutError."""
    return git.output(directory, "remote").splitlines()


def counterpart(directory: str, main: str) -> RemoteBranch | None:
    """The remote's main: the upstream of ``main``, else that name on origin or the only remote.

    Raises: CheckoutError.
    """
    form = "%(refname) %(upstream:remotename) %(upstream:remoteref)"
    for row in git.output(directory, "for-each-ref", f"--format={form}", _HEADS + main).splitlines():
        ref, remote, remote_ref = row.split(" ", 2)
        if ref == _HEADS + main and remote not in ("", ".") and remote_ref.startswith(_HEADS):
            return RemoteBranch(remote, remote_ref.removeprefix(_HEADS))
    known = names(directory)
    if _ORIGIN in known:
        return RemoteBranch(_ORIGIN, main)
    return RemoteBranch(known[0], main) if len(known) == 1 else None


def push_target(directory: str, branch: str, main: RemoteBranch) -> RemoteBranch:
    """Where ``branch`` is pushed for a pull request into ``main``. Raises: CheckoutError.

    It keeps its name there. Its upstream may be the branch that it began at, which must not be pushed to.
    """
    keys = [f"branch.{branch}.pushRemote", "remote.pushDefault"]
    if _setting(directory, f"branch.{branch}.merge") == _HEADS + branch:
        keys.append(f"branch.{branch}.remote")
    known = names(directory)
    for remote in (*(_setting(directory, key) for key in keys), _ORIGIN):
        if remote in known:
            return RemoteBranch(remote, branch)
    return RemoteBranch(main.remote, branch)


def default_branch(directory: str, remote: str) -> str:
    """The name of the remote's default branch, '' if it is not known. Raises: CheckoutError."""
    prefix = f"{_REMOTES}{remote}/"
    return git.output(directory, "symbolic-ref", "--quiet", f"{prefix}HEAD", ok=(0, 1)).removeprefix(prefix)


def _setting(directory: str, key: str) -> str:
    return git.output(directory, "config", "--get", key, ok=(0, 1))
