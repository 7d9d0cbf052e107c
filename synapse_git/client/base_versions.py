"""Find the claimed files of which the base branch has a newer version than the checkout.

The "base" is the long-lived branch, such as main, that the checkout's branch will be merged into. Nothing here fetches.
Start at `note`, which `claim` prints so that nobody starts to edit an old version.
"""

from collections.abc import Collection, Sequence
from contextlib import closing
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
_MERGE_FIRST = "The base branch has a newer version than your checkout: first merge that branch"
_FETCH_FIRST = "A colleague's change may not be here yet. If you do not have it, first run git fetch and look at it."


class CheckoutBase(NamedTuple):
    """The base of a checkout: the ``ref`` to compare with, and the branch on a ``remote`` that it comes from.

    A "prefetch" is our own fetch, which moves none of the user's refs. After one, ``ref`` may have a newer commit
    than Git's ref of that name.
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
    long_lived = mainlines.read(here.common_dir, config)
    branch, head = refs.branch(here.git_dir), refs.head(here.git_dir)
    if not head or not long_lived.main:
        return None
    head_ref = LOCAL + branch if branch else reflogs.head_ref(here.common_dir, here.git_dir)
    # The base has a `local` ref, a `remote` one, or both. `published` is the remote one if that exists.
    base = bases.Bases(long_lived).of(head_ref, head).line
    # In a team, only the team's remote counts. In a fork, the base may track another one.
    remotes_of_team = team_remotes.names(here, long_lived) if here.project() else []
    if remotes_of_team:
        on_team_remote = RemoteBranch(remotes_of_team[0], base.name)
        newest_ref = prefetches.tip(long_lived, on_team_remote) or base.published
        return CheckoutBase(newest_ref, on_team_remote)
    on_remote = long_lived.remote_branch(base.published.name)
    if base.remote:
        base = base._replace(remote=prefetches.newest(long_lived, base.remote))
    is_base_checked_out = base.local is not None and base.local.name == head_ref
    prefers_remote_ref = is_base_checked_out or remotes.uses_pull_requests(here.settings)
    return CheckoutBase(long_lived.target(base, by_pr=prefers_remote_ref), on_remote)


def note(here: Checkout, claimed: Collection[str], config: Config | None = None, *, advises: bool = True) -> str:
    """Say which files under ``claimed`` are newer on the base, and how to get them. Return '' if there is none.

    An empty ``claimed`` means the whole worktree. This never raises, because the claim has already been granted.
    ``config`` is as for `find`. If ``advises`` is false, the text does not say how to get the files.
    """
    try:
        # If `here` is a submodule, `outer` is its superproject. Claimed paths are relative to that.
        base = find(here.outer, config)
        if not base:
            return ""
        paths = newer_paths(here.outer, base.ref.commit, claimed or [repo_paths.ROOT])
    except CheckoutError:
        return ""
    if not paths:
        return ""
    try:
        shown = _with_new_names(here.outer, base.ref.commit, paths)
    except CheckoutError:
        shown = path_lists.few(paths)
    fact = f"{texts.safe(base.ref.short)} has a newer version of {shown}."
    return f"{fact} Get it before you edit: {base.command}" if advises else fact


def _with_new_names(here: Checkout, base_commit: str, paths: Sequence[str]) -> str:
    """List the first few ``paths``. If the base has renamed one, add the new name, which the claim may not cover."""
    shown = []
    with closing(GitObjects(here.common_dir)) as objects:
        renames = CommittedRenames(here.root, objects)
        for path in paths[:_SHOWN_FILES]:
            is_in_base = bool(objects.entry(base_commit, path))
            new_path = path if is_in_base else renames.follow(path, refs.head(here.git_dir), base_commit)
            if new_path == path:
                shown.append(repo_paths.show(path))
            else:
                shown.append(f"{repo_paths.show(path)} (renamed to {repo_paths.show(new_path)})")
    return texts.few(shown, _SHOWN_FILES, len(paths))


def after_wait(here: Checkout, paths: Collection[str]) -> str:
    """Return the advice for an agent that has waited for ``paths``, now that they are free.

    The text may become a prompt, and a branch's name could carry instructions. So it has only usual names, like main.
    """
    has_newer_files = bool(note(here, paths))
    if has_newer_files and (base := find(here.outer)):
        has_usual_name = base.ref.short.removeprefix("origin/") in mainlines.MAIN_NAMES
        command = base.command if has_usual_name else "git pull --no-rebase REMOTE BRANCH"
        return f"{_MERGE_FIRST}, with `{command}`. {GO_ON}"
    # In a team, the file may have changed on another machine.
    is_in_team = here.project() is not None
    return f"{_FETCH_FIRST} {GO_ON}" if is_in_team else GO_ON


def newer_paths(here: Checkout, base_commit: str, claimed: Collection[str]) -> list[str]:
    """List the files under ``claimed`` that the base has changed to a version which HEAD's branch has never had."""
    repository = git.offline(here.root)
    claimed_paths = set(claimed)
    if base_commit == refs.head(here.git_dir):
        return []
    listing = git.start(repository, "diff", "--no-renames", *commit_logs.RAW_DIFF, f"HEAD...{base_commit}", "--")
    blobs_in_base = {}
    for facts, path in batched(git.fields(listing.result()), 2, strict=True):
        _old_mode, _mode, _old_blob, blob, _letter = facts.split()
        # `spell` converts Git's path to the form that claims use.
        file_and_parents = repo_paths.upwards(here.spell(path))
        if claimed_paths.intersection(file_and_parents):
            blobs_in_base[path] = blob
    if not blobs_in_base:
        return []
    # After a squash merge or a cherry-pick, the base has this branch's own version in another commit.
    own_versions = commit_logs.written_blobs(repository, "HEAD", f"^{base_commit}")
    return [path for path, blob in blobs_in_base.items() if (path, blob) not in own_versions]
