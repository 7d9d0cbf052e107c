"""Choose the files that ``diff`` shows, and say which of the requested files it leaves out."""

from collections.abc import Sequence
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base import read_access, repo_paths
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.repo import git
lazy from synapse_git.history.storage.secret_names import is_named_like_secret


class WantedFiles:
    """A filter for the files that the command's ``paths`` select, and whose content the caller may see.

    Unlike ``git diff``, we show untracked files. So an agent that looks at the changes would be sent a `.env` that
    nobody has ignored. Such a file is shown to an agent only if the agent names it.

    Args:
        among: the files from which an exclusion in ``paths`` is subtracted. By default, all changed files.
        stat: no content is shown, only counts.
        commit: the files of this commit count as tracked too.
    """

    def __init__(
        self,
        context: Context,
        work: CheckoutChanges,
        paths: Sequence[str],
        *,
        among: Sequence[str] | None = None,
        stat: bool,
        commit: str = "",
    ) -> None:
        self.pathspecs = work_access.pathspecs(context, work, paths, among=among)
        self._access = read_access.ReadAccess(context.env, work.tree.common_dir)
        # `prompted_in` is set if the user has typed the command at an agent's prompt.
        is_run_by_agent = not context.prompted_in and agent_names.by_agent(context.env)
        self._hides_secrets = is_run_by_agent and not stat
        # With an exclusion such as `:!a.py`, the pathspecs list all other files, which the caller has not named.
        has_pathspec_magic = any(path.startswith(":") for path in paths)
        self._named = () if has_pathspec_magic else self.pathspecs
        self._commit = commit
        self._unreadable: set[str] = set()
        self._secret: set[str] = set()

    def __call__(self, root: str, path: str) -> bool:
        if not matches(path, self.pathspecs):
            return False
        if not self._access.allows(root, path):
            self._unreadable.add(path)
            return False
        if self._hides_secrets and path not in self._named and self._is_untracked_secret(root, path):
            self._secret.add(path)
            return False
        return True

    @property
    def has_left_out(self) -> bool:
        return bool(self._unreadable or self._secret)

    def document(self) -> dict[str, Any]:
        """Return the JSON keys ``unreadable`` and ``withheld``, each only if it has files."""
        left_out = {"unreadable": self._unreadable, "withheld": self._secret}
        return {key: repo_paths.paths_to_wire(sorted(paths)) for key, paths in left_out.items() if paths}

    def mention_left_out(self) -> None:
        if self._unreadable:
            output.message(f"Left out (no read permission): {output.listed(sorted(self._unreadable))}")
        if self._secret:
            output.message(f"Left out (untracked, and named like a secret): {output.listed(sorted(self._secret))}")

    def _is_untracked_secret(self, root: str, path: str) -> bool:
        if not is_named_like_secret(path):
            return False
        with_tree = [f"--with-tree={self._commit}"] if self._commit else []
        # The changes may be from a checkout that has since been removed. Git then exits with 128.
        tracked = git.output(root, "ls-files", *with_tree, "--", f":(literal){path}", ok=(0, 128))
        return not tracked
