"""Look up the branches of the remotes, and the open pull requests on the forge (such as GitHub).

A real landing uses `LiveRemoteView`, which asks over the network. A plan, which changes nothing, uses `RemoteView`,
which relies on the last fetch.
"""

import os
import re
from collections.abc import Mapping

from synapse_git.base import repo_paths, texts
from synapse_git.landing.destinations import forge_address, forges
from synapse_git.landing.destinations.network import Network
from synapse_git.landing.destinations.push_target import Target
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.steps import Done
from synapse_git.repo import git, mainlines, remotes
from synapse_git.repo.remotes import RemoteBranch

# Matches "ref: refs/heads/main<tab>HEAD" in the output of `git ls-remote --symref`.
DEFAULT_BRANCH = re.compile(r"^ref: refs/heads/(\S+)\tHEAD$", re.MULTILINE | re.ASCII)


class RemoteView:
    """A view of the remotes as of the last fetch. It does not use the network. Methods may raise `CheckoutError`."""

    def __init__(self, common_dir: str) -> None:
        self._common_dir = common_dir

    def fetch(self, branch: RemoteBranch) -> str:
        """Return the branch's commit, or '' if the branch does not exist.

        If the branch was never fetched, use the local branch of the same name.
        """
        return self._fetched(branch) or git.commit_id(self._common_dir, f"refs/heads/{branch.name}")

    def tip(self, target: Target) -> str:
        """Return the commit that a push to ``target`` would replace, or '' if there is none."""
        return self._fetched(target.branch)

    def can_see(self, target: Target) -> bool:
        """Return true if `tip` finds ``target`` once it is pushed. A single-branch clone keeps no ref for it."""
        return target.is_tracked and mainlines.read(self._common_dir).tracks_pushes(target.name)

    def default(self, remote: str) -> str:
        """Return the name of the remote's default branch, or '' if it has none."""
        return self.known_default(remote)

    def known_default(self, remote: str) -> str:
        """Return the name of the remote's default branch if it is known without a network request, or else ''."""
        is_named = remote in remotes.names(self._common_dir)
        return remotes.default_branch(self._common_dir, remote) if is_named else ""

    def open_bases(self, remote: str, target: Target) -> list[RemoteBranch] | None:  # noqa: ARG002
        """List the branches of ``remote`` into which ``target`` has an open pull request.

        Return None if the lookup fails. This offline view asks no forge, and so finds no pull requests.
        """
        return []

    def _fetched(self, branch: RemoteBranch) -> str:
        return git.commit_id(self._common_dir, branch.ref)


class LiveRemoteView(RemoteView):
    """A view that asks the remotes, and fetches each branch once. Methods may also raise `NotLanded`."""

    def __init__(self, invocation: LandContext, env: Mapping[str, str]) -> None:
        super().__init__(invocation.checkout.common_dir)
        self._root = invocation.checkout.root
        self._reporter = invocation.reporter
        self._env = env
        self._network = Network(env, attended=invocation.attended)
        self._tips: dict[RemoteBranch, str] = {}
        self._defaults: dict[str, str] = {}

    def fetch(self, branch: RemoteBranch) -> str:
        if branch not in self._tips:
            self._reporter.message(f"fetching {repo_paths.show(branch.short)}")
            self._tips[branch] = self._update(branch)
        return self._tips[branch]

    def tip(self, target: Target) -> str:
        # Do not move the remote-tracking ref: `git push --force-with-lease` takes it for what the user has seen.
        ref, source = f"refs/heads/{target.name}", target.remote if target.is_tracked else target.url
        tip = self._list_refs(target.remote, source, target.short, ref).get(ref, "")
        if tip and not git.commit_id(self._common_dir, tip):
            self._raise_if_failed(self._network.fetch_commits(self._root, source, ref), target.short)
        if not tip and target.is_tracked and self._fetched(target.branch):
            self._raise_if_failed(self._network.forget(self._root, target.branch), target.short)
        return tip

    def can_see(self, target: Target) -> bool:  # noqa: ARG002
        return True

    def default(self, remote: str) -> str:
        # This is called for its side effect: it stores the default branch that the remote names.
        self._list_refs(remote, remote, remote)
        return self.known_default(remote)

    def known_default(self, remote: str) -> str:
        return self._defaults.get(remote) or super().known_default(remote)

    def open_bases(self, remote: str, target: Target) -> list[RemoteBranch] | None:
        address = forge_address.of(self._common_dir, remote, target, self._env)
        names = forges.open_bases(address, self._root, self._env)
        return None if names is None else [RemoteBranch(remote, name) for name in names]

    def _update(self, branch: RemoteBranch) -> str:
        """Bring one remote-tracking ref up to date, and return its commit."""
        ref = f"refs/heads/{branch.name}"
        # `git fetch` fails in the same way for a missing branch and for an unreachable remote. So first ask the remote
        # whether it has the branch.
        tip = self._list_refs(branch.remote, branch.remote, branch.short, ref).get(ref, "")
        if tip == self._fetched(branch):
            return tip
        update = self._network.fetch if tip else self._network.forget
        self._raise_if_failed(update(self._root, branch), branch.short)
        return self._fetched(branch)

    def _list_refs(self, remote: str, source: str, subject: str, *refs: str) -> dict[str, str]:
        """Ask ``source``, a remote's name or an address, for the commits of ``refs``. Return them by ref.

        The same answer names the default branch, which is remembered for ``remote``. ``subject`` is what an error
        message says could not be fetched.
        """
        done = self._network.list_refs(self._root, source, "HEAD", *refs)
        self._raise_if_failed(done, subject)
        printed = os.fsdecode(done.printed)
        if default := DEFAULT_BRANCH.search(printed):
            self._defaults[remote] = default[1]
        rows = (line.partition("\t") for line in git.lines(printed))
        return {ref: commit for commit, _, ref in rows}

    def _raise_if_failed(self, done: Done, subject: str) -> None:
        if not done.ok:
            detail = f"Git could not fetch {texts.safe(subject)}"
            raise self._network.failure(done, detail, "Land again once Git can reach the remote")
