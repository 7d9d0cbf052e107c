"""Look up a repository's remotes and their branches, as last fetched. Nothing here uses the network."""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from synapse_git.repo import git
from synapse_git.repo.settings import LAND_BY

BY_PULL_REQUEST, LOCALLY = "pr", "local"
"""The values of ``synapse.land.by``, which says whether `land` opens a pull request or merges locally."""

_HEADS, _REMOTES = "refs/heads/", "refs/remotes/"
_ORIGIN = "origin"


class RemoteBranch(NamedTuple):
    """A branch on a remote. ``name`` is what the remote calls the branch, such as ``main``."""

    remote: str
    name: str

    @property
    def short(self) -> str:
        """Return the short name, such as ``origin/main``."""
        return f"{self.remote}/{self.name}"

    @property
    def ref(self) -> str:
        """Return the full name of the remote-tracking ref, which may not exist."""
        return _REMOTES + self.short


def landing_mode(settings: Mapping[str, str]) -> str:
    """Return the value of ``synapse.land.by`` in `Checkout.settings`. The value may be invalid."""
    return LAND_BY.given(settings).lower() or LAND_BY.default


def uses_pull_requests(settings: Mapping[str, str]) -> bool:
    return landing_mode(settings) == BY_PULL_REQUEST


def names(directory: str) -> list[str]:
    """List the names of the remotes. Raises: CheckoutError."""
    return git.lines(git.output(directory, "remote"))


def counterpart(directory: str, main: str) -> RemoteBranch | None:
    """Return the remote branch that corresponds to the local branch ``main``, or None.

    That is its upstream, or else the branch of the same name on the `primary` remote. Raises: CheckoutError.
    """
    form = "%(refname) %(upstream:remotename) %(upstream:remoteref)"
    for row in git.lines(git.output(directory, "for-each-ref", f"--format={form}", _HEADS + main)):
        ref, remote, remote_ref = row.split(" ", 2)
        if ref == _HEADS + main and remote not in ("", ".") and remote_ref.startswith(_HEADS):
            return RemoteBranch(remote, remote_ref.removeprefix(_HEADS))
    remote = primary(directory)
    return RemoteBranch(remote, main) if remote else None


def primary(directory: str) -> str:
    """Return ``origin``, or else the only remote, or '' if there is neither. Raises: CheckoutError."""
    return primary_among(names(directory))


def primary_among(known: Sequence[str]) -> str:
    """Choose the `primary` remote from the remotes ``known``."""
    if _ORIGIN in known:
        return _ORIGIN
    return known[0] if len(known) == 1 else ""


def upstream(directory: str, branch: str) -> RemoteBranch | None:
    """Return the branch that ``branch`` tracks, or None. Its remote may be a URL or ``.``. Raises: CheckoutError."""
    ref = setting(directory, f"branch.{branch}.merge")
    remote = setting(directory, f"branch.{branch}.remote") if ref.startswith(_HEADS) else ""
    return RemoteBranch(remote, ref.removeprefix(_HEADS)) if remote else None


def parse(directory: str, name: str) -> RemoteBranch | None:
    """Split ``origin/main`` or ``refs/remotes/origin/main``. None if it names no remote. Raises: CheckoutError."""
    return split_ref(names(directory), _REMOTES + name.removeprefix(_REMOTES))


def split_ref(known: Iterable[str], ref: str) -> RemoteBranch | None:
    """Split the full name of a remote-tracking ref. Return None unless it belongs to one of the remotes ``known``."""
    for remote in sorted(known, key=len, reverse=True):
        if ref.startswith(f"{_REMOTES}{remote}/"):
            return RemoteBranch(remote, ref.removeprefix(f"{_REMOTES}{remote}/"))
    return None


def url(directory: str, remote: str) -> str:
    """Return the URL from which ``remote`` fetches. Raises: CheckoutError."""
    return git.output(directory, "remote", "get-url", "--", remote)


def default_branch(directory: str, remote: str) -> str:
    """Return the name of the remote's default branch, or '' if it is not known. Raises: CheckoutError."""
    prefix = f"{_REMOTES}{remote}/"
    return git.output(directory, "symbolic-ref", "--quiet", f"{prefix}HEAD", ok=(0, 1)).removeprefix(prefix)


def setting(directory: str, key: str) -> str:
    """Return a value of Git's configuration, or '' if it is not set. Raises: CheckoutError."""
    return git.output(directory, "config", "--get", key, ok=(0, 1))
