"""Find the claimed files of which the base branch has a newer version than the checkout.

The "base" is the long-lived branch, such as main, that the checkout's branch will be merged into. Nothing here fetches.
"""

from collections.abc import Collection, Sequence
from contextlib import closing, suppress
from itertools import batched
from typing import NamedTuple

from synapse_git.agents.background_waits import GO_ON
from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import bases, commit_logs, git, mainlines, prefetches, refs, remotes
from synapse_git.repo.branch_refs import LOCAL, Ref
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_config import Config
from synapse_git.repo.remotes import RemoteBranch
lazy from synapse_git.repo import reflogs, team_remotes
lazy from synapse_git.repo.committed_renames import CommittedRenames
lazy from synapse_git.repo.git_objects import GitObjects

_SHOWN_FILES = 3
_MERGE = "The base branch has a newer version than your checkout: first merge that branch"
_FETCH = "A colleague's change may not be here yet. If you do not have it, first run git fetch and look at it."


class CheckoutBase(NamedTuple):
    """The base of a checkout: the ``ref`` to compare with, and the branch on a ``remote`` that it comes from.

    After a prefetch, ``ref`` has a newer commit than Git's ref of that name.
    """

    ref: Ref
    remote: RemoteBranch | None

    @property
    def command(self) -> str:
        """The command that merges the base into the checkout."""
        if self.remote and self.remote.ref == self.ref.name:
            # The remote-tracking ref may be old, and a pull brings what has been merged since.
            return f"git pull --no-rebase {texts.shell(self.remote.remote)} {texts.shell(self.remote.name)}"
        return f"git merge {texts.shell(self.ref.short)}"


def find(here: Checkout, config: Config | None = None) -> CheckoutBase | None:
    """Return the base of the checkout's HEAD, or None before the first commit. Raises: CheckoutError.

    Pass the repository's ``config`` if you have just read it.
    """
    lines = mainlines.read(here.common_dir, config)
    branch, tip = refs.branch(here.git_dir), refs.head(here.git_dir)
    if not tip or not lines.main:
        return None
    head_ref = LOCAL + branch if branch else reflogs.head_ref(here.common_dir, here.git_dir)
    line = bases.Bases(lines).of(head_ref, tip).line
    # In a team, only the team's remote counts. In a fork, the base may track another one.
    if here.project() and (of_team := team_remotes.names(here, lines)):
        branch_of_team = RemoteBranch(of_team[0], line.name)
        return CheckoutBase(prefetches.tip(lines, branch_of_team) or line.published, branch_of_team)
    remote = lines.remote_branch(line.published.name)
    line = line._replace(remote=line.remote and prefetches.newest(lines, line.remote))
    is_local_base = line.local is not None and line.local.name == head_ref
    return CheckoutBase(lines.target(line, by_pr=is_local_base or remotes.uses_pull_requests(here.settings)), remote)


def note(here: Checkout, claimed: Collection[str], config: Config | None = None, *, advises: bool = True) -> str:
    """Say which files under ``claimed`` are newer on the base, and how to get them. Return '' if there is none.

    An empty ``claimed`` means the whole worktree. This never raises, because the claim has already been granted.
    ``config`` is as for `find`. Unless ``advises`` is true, the note leaves the advice to `after_wait`.
    """
    base, paths, shown = None, [], ""
    with suppress(CheckoutError):
        # If `here` is a submodule, `outer` is its superproject. Claimed paths are relative to that.
        if base := find(here.outer, config):
            paths = newer_paths(here.outer, base.ref.commit, claimed or [repo_paths.ROOT])
            shown = _with_new_names(here.outer, base.ref.commit, paths) if paths else ""
    if not base or not paths:
        return ""
    fact = f"{texts.safe(base.ref.short)} has a newer version of {shown or path_lists.few(paths)}."
    return f"{fact} Get it before you edit: {base.command}" if advises else fact


def _with_new_names(here: Checkout, base_commit: str, paths: Sequence[str]) -> str:
    """List the first of ``paths``, each with its new name if the base has renamed it. A claim does not follow that."""
    shown = []
    with closing(GitObjects(here.common_dir)) as objects:
        renames = CommittedRenames(here.root, objects)
        for path in paths[:_SHOWN_FILES]:
            is_gone = not objects.entry(base_commit, path)
            new_path = renames.follow(path, refs.head(here.git_dir), base_commit) if is_gone else path
            renamed = f" (renamed to {repo_paths.show(new_path)})" if new_path != path else ""
            shown.append(repo_paths.show(path) + renamed)
    return texts.few(shown, _SHOWN_FILES, len(paths))


def after_wait(here: Checkout, paths: Collection[str]) -> str:
    """Tell an agent how to go on once ``paths`` are free. The text has no unusual name, so it is safe in a prompt."""
    if note(here, paths) and (base := find(here.outer)):
        has_usual_name = base.ref.short.removeprefix("origin/") in mainlines.MAIN_NAMES
        command = base.command if has_usual_name else "git pull --no-rebase REMOTE BRANCH"
        return f"{_MERGE}, with `{command}`. {GO_ON}"
    # In a team, the file may have changed on another machine.
    return GO_ON if here.project() is None else f"{_FETCH} {GO_ON}"


def newer_paths(here: Checkout, base_commit: str, claimed: Collection[str]) -> list[str]:
    """List the files under ``claimed`` that the base has changed to a version which HEAD's branch has never had."""
    repository, scope = git.offline(here.root), set(claimed)
    if base_commit == refs.head(here.git_dir):
        return []
    listing = git.start(repository, "diff", "--no-renames", *commit_logs.RAW_DIFF, f"HEAD...{base_commit}", "--")
    changed = []
    for facts, path in batched(git.fields(listing.result()), 2, strict=True):
        _old_mode, _mode, _old_blob, blob, _letter = facts.split()
        if scope.intersection(repo_paths.upwards(here.spell(path))):
            changed.append((path, blob))
    # After a squash merge or a cherry-pick, the base has this branch's own version in another commit.
    own_versions = commit_logs.written_blobs(repository, "HEAD", f"^{base_commit}") if changed else set()
    return [path for path, blob in changed if (path, blob) not in own_versions]
