"""Where a branch is pushed for its pull request."""

from __future__ import annotations

from typing import NamedTuple

from synapse_git.repo import checkout, git, remotes
from synapse_git.repo.remotes import RemoteBranch


class Target(NamedTuple):
    """The branch ``name`` on ``remote``, which is a remote's name or an address. ``url``: where a push goes.

    ``is_tracked``: the remote fetches from there too, so its remote-tracking refs tell what it has.
    ``tip``: the branch's commit there, '' if it does not exist yet.
    """

    remote: str
    url: str
    is_tracked: bool
    name: str
    tip: str = ""

    @property
    def short(self) -> str:
        """Such as ``origin/cart``. An address is shown without the password that it may contain."""
        return f"{checkout.canonical(self.remote) if self.remote == self.url else self.remote}/{self.name}"

    @property
    def branch(self) -> RemoteBranch:
        return RemoteBranch(self.remote, self.name)


def on_remote(common_dir: str, branch: str, name: str, fallback_remote: str) -> Target:
    """The target for pushing the local ``branch`` as ``name``. Raises: CheckoutError."""
    wanted = [remotes.setting(common_dir, key) for key in (f"branch.{branch}.pushRemote", "remote.pushDefault")]
    upstream = remotes.upstream(common_dir, branch)
    if upstream and upstream.name == name:
        wanted.append(upstream.remote)
    known = remotes.names(common_dir)
    for remote in (*wanted, "origin"):
        if remote in known:
            return _on_named_remote(common_dir, remote, name)
        if ":" in remote or "/" in remote:
            return Target(remote, remote, False, name)
    return _on_named_remote(common_dir, fallback_remote, name)


def _on_named_remote(common_dir: str, remote: str, name: str) -> Target:
    url = git.output(common_dir, "remote", "get-url", "--push", "--", remote)
    is_tracked = checkout.canonical(url) == checkout.canonical(remotes.url(common_dir, remote))
    return Target(remote, url, is_tracked, name)
