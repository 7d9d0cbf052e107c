"""Choose the remote to which a branch is pushed for its pull request."""

from typing import NamedTuple

from synapse_git.repo import checkout, git, remotes
from synapse_git.repo.remotes import RemoteBranch


class Target(NamedTuple):
    """The remote branch that a push updates.

    Attributes:
        remote: the name of a remote, or an address.
        url: the address to which a push goes.
        is_tracked: Git also fetches from ``url``, so the remote-tracking refs show what is there.
        name: the branch's name on the remote.
        tip: the branch's commit on the remote, or '' if the branch does not exist there yet.
    """

    remote: str
    url: str
    is_tracked: bool
    name: str
    tip: str = ""

    @property
    def short(self) -> str:
        """The name to show, such as ``origin/cart``. An address is shown without its password."""
        return f"{checkout.canonical(self.remote) if self.remote == self.url else self.remote}/{self.name}"

    @property
    def branch(self) -> RemoteBranch:
        return RemoteBranch(self.remote, self.name)


def on_remote(common_dir: str, branch: str, name: str, fallback_remote: str) -> Target:
    """Return the target for pushing the local ``branch`` under the name ``name``. Raises: CheckoutError."""
    preferred_remotes = [
        remotes.setting(common_dir, key) for key in (f"branch.{branch}.pushRemote", "remote.pushDefault")
    ]
    upstream = remotes.upstream(common_dir, branch)
    if upstream and upstream.name == name:
        preferred_remotes.append(upstream.remote)
    remote_names = remotes.names(common_dir)
    for remote in (*preferred_remotes, "origin"):
        if remote in remote_names:
            return _on_named_remote(common_dir, remote, name)
        # These settings may hold an address or a path in place of a remote's name.
        if ":" in remote or "/" in remote:
            return Target(remote, remote, False, name)
    return _on_named_remote(common_dir, fallback_remote, name)


def _on_named_remote(common_dir: str, remote: str, name: str) -> Target:
    url = git.output(common_dir, "remote", "get-url", "--push", "--", remote)
    is_tracked = checkout.canonical(url) == checkout.canonical(remotes.url(common_dir, remote))
    return Target(remote, url, is_tracked, name)
