"""Find the ref in which a clone's changes count as merged. Start at `BaseBranches.named`.

A "base" is a long-lived branch, such as main or a release branch, that changes are merged into. A clone has up to two
refs for it, such as ``main`` and ``origin/main``. In a team, only the second counts, since colleagues cannot see the
first. Methods may raise `CheckoutError`.
"""

import os

from synapse_git.base import texts
from synapse_git.client.base_versions import CheckoutBase
from synapse_git.repo import branch_refs, git, prefetches, remotes, team_remotes
from synapse_git.repo.branch_refs import FETCHED, LOCAL, Ref
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.mainlines import Mainline, Mainlines
from synapse_git.repo.remotes import RemoteBranch
from synapse_hub.lockable.clone_places import BaseBranch


class BaseBranches:
    """The long-lived branches of the clone of ``here``, as they were when this was created.

    Attributes:
        mainlines: has all branches, and knows which of them are long-lived.
    """

    def __init__(self, here: Checkout) -> None:
        common_dir = os.path.realpath(here.common_dir)
        self.mainlines = Mainlines(common_dir, branch_refs.read(common_dir, LOCAL, FETCHED))
        self._here = here
        self._teams_remotes = team_remotes.names(here, self.mainlines) if here.project() else []
        self._by_name: dict[str, BaseBranch] = {}

    def named(self, name: str) -> BaseBranch:
        """Return the long-lived branch ``name``, or main if the clone has no such branch."""
        if name not in self._by_name:
            self._by_name[name] = self._find(name)
        return self._by_name[name]

    def _find(self, name: str) -> BaseBranch:
        main = self.mainlines.main
        if main is None:
            raise git.GitFailed(f"{self._here.root} has no main branch")
        branch = self.mainlines.by_name.get(name, main)
        if not self._teams_remotes:
            return self._without_team(branch)
        # The team has not seen a long-lived branch that is only here. Its changes still have to reach main.
        return self._on_teams_remote(branch) or self._on_teams_remote(main) or self._unpushed(main)

    def _on_teams_remote(self, branch: Mainline) -> BaseBranch | None:
        """Return a branch as it was last fetched from the team's remote, or None if it never was."""
        on_remote = RemoteBranch(self._teams_remotes[0], branch.name)
        last_fetched = prefetches.tip(self.mainlines, on_remote)
        return _describe(branch, last_fetched, on_remote) if last_fetched else None

    def _unpushed(self, main: Mainline) -> BaseBranch:
        return _describe(main, main.published, RemoteBranch(self._teams_remotes[0], main.name))

    def _without_team(self, branch: Mainline) -> BaseBranch:
        """Return the ref that the user merges into: the remote's with pull requests, and usually the local one."""
        target = self.mainlines.target(branch, by_pr=remotes.uses_pull_requests(self._here.settings))
        last_fetched = prefetches.newest(self.mainlines, target)
        return _describe(branch, last_fetched, self.mainlines.remote_branch(target.name))


def _describe(branch: Mainline, ref: Ref, on_remote: RemoteBranch | None) -> BaseBranch:
    merge_command = CheckoutBase(ref, on_remote).command
    return BaseBranch(branch.name, ref.commit, shown=texts.safe(ref.short), command=merge_command)
