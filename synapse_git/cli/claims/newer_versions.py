"""Warn somebody who claims a file that the base branch, or a colleague's branch, has a newer version of it.

The machines of a team exchange summaries ("outlines") of their unmerged changes. This module gets them from the hub,
our background server, and compares them with the commits in this checkout.
"""

import contextvars
import posixpath
import threading
from collections.abc import Collection, Mapping, Sequence
from contextlib import closing
from functools import cache, partial
from typing import Any

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.base.errors import SynapseError
from synapse_git.cli.claims import base_fetch
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.client import base_versions
lazy from synapse_git.merging.outlines import ranges
lazy from synapse_git.protocol.outline import Span
lazy from synapse_git.repo import commit_lists, ref_lists, uncommitted
lazy from synapse_git.repo.git_objects import GitObjects

_SHOWN_BRANCHES = 3
# How far back HEAD is searched for a colleague's commits.
_RECENT_COMMITS = 1000
_MAX_BYTES = 32 << 20

# One branch in the reply to ``GET /v2/outlines/changes``. Its `commits` are the newest unmerged commits, and `paths`
# are all changed files. For some commits, `since` lists the files that changed after that commit.
# `edits` has each file's changed line ranges in the commit `base`, with a digest of their new text.
# `written_at` is the time of the last of those edits.
_Branch = Mapping[str, Any]


class EarlyLook(threading.Thread):
    """Compares the claimed paths with the base while the hub is being asked, so that `claim` takes no longer for it."""

    def __init__(self, here: Checkout, claimed: Sequence[str]) -> None:
        # The copied context carries `git.unconfined` into the thread.
        super().__init__(daemon=True, context=contextvars.copy_context())
        self._here = here
        self._claimed = claimed
        self.note = ""
        self.start()

    def run(self) -> None:
        outer = self._here.outer
        # The command has just read the configuration. That of a linked worktree may differ from the repository's.
        config = outer.config if outer.git_dir == outer.common_dir else None
        self.note = base_versions.note(self._here, self._claimed, config)


def mention(
    context: Context,
    claimed: Sequence[str],
    *,
    may_fetch: bool = True,
    early: EarlyLook | None = None,
    will_remind: bool = False,
) -> None:
    """Print a note for each branch that has changes in ``claimed`` which this checkout lacks.

    An empty ``claimed`` means the whole worktree. This never raises, because the claim has already been granted.
    ``will_remind``: `agent_waits.remind` follows, and says how to get the base's version.
    """
    if context.json:
        return
    here, claimed = context.checkout, claimed or [repo_paths.ROOT]
    has_fetched = may_fetch and base_fetch.for_unmergeable(context, claimed)
    notes = _notes(context.hub, here, claimed)
    if early:
        early.join()
    base_note = early.note if early and not has_fetched else base_versions.note(here, claimed, advises=not will_remind)
    for note in filter(None, [base_note, *notes]):
        output.message(f"note: {note}")


def _notes(env: Mapping[str, str], here: Checkout, claimed: Sequence[str]) -> list[str]:
    """Return the notes about the branches of other machines."""
    try:
        # If `here` is a submodule, `outer` is its superproject. Claimed paths are relative to that.
        newer = _newer_branches(env, here.outer, claimed)
    except SynapseError as error:
        return [f"other machines were not checked for newer versions: {error}"]
    lines = [_note(branch, paths) for branch, paths in newer[:_SHOWN_BRANCHES]]
    if len(newer) > _SHOWN_BRANCHES:
        lines.append(f"in all, {len(newer)} branches have newer versions. See: synapse-git status --all-hosts")
    return lines


def _newer_branches(env: Mapping[str, str], here: Checkout, claimed: Sequence[str]) -> list[tuple[_Branch, list[str]]]:
    project = here.project()
    # The repository belongs to no team, so there are no other machines to ask about.
    if project is None:
        return []
    under = posixpath.commonpath(claimed)
    if not under.isprintable():  # a query cannot carry a name that is not UTF-8
        under = ""
    reply = hub_client.query(env, "/v2/outlines/changes", namespace=project.namespace, under=under)
    branches = reply.document["branches"]
    if not branches:
        return []
    own_commits = set(commit_lists.ids(here.root, "HEAD", limit=_RECENT_COMMITS, missing="skip"))
    scope = set(claimed)
    find_base = cache(partial(base_versions.find, here))
    newer = []
    for branch in branches:
        paths = _unmerged_paths(branch, own_commits)
        # Keep the paths that are claimed, or lie in a claimed directory. `spell` normalises a path as claims do.
        paths = [path for path in paths if scope.intersection(repo_paths.upwards(here.spell(path)))]
        if all(_has_edits(here, find_base(), branch, path) for path in paths):
            continue
        base = find_base()
        if base is None or not _is_superseded(here, base.ref.commit, branch, paths):
            newer.append((branch, paths))
    return newer


def _has_edits(here: Checkout, base: base_versions.CheckoutBase | None, branch: _Branch, path: str) -> bool:
    """Return true if HEAD, or the checkout's ``base``, has all of the branch's edits of ``path``.

    After a squash merge, this checkout may never see the branch's commits. The colleague's machine still reports the
    branch as unmerged, until she fetches.
    """
    edits = branch.get("edits", {}).get(path)
    tips = [refs.head(here.git_dir), base.ref.commit] if base else [refs.head(here.git_dir)]
    if not edits:
        return False
    found = ({span.edit for span in spans} for spans in _changes_in(here, branch, path, tips))
    return any(made.issuperset(map(tuple, edits)) for made in found)


def _changes_in(here: Checkout, branch: _Branch, path: str, tips: Sequence[str]) -> list[Sequence[Span]]:
    """Return how each of ``tips`` has changed ``path`` since the branch's base. Skip those that cannot be compared."""
    with closing(GitObjects(here.common_dir)) as objects:
        if not objects.has(branch["base"]):
            return []
        entries = (objects.entry(commit, path) for commit in (branch["base"], *tips))
        old, *versions = (objects.read(entry.id, _MAX_BYTES) if entry else None for entry in entries)
    return [ranges.diff(old, new).spans for new in versions if new is not None]


def _is_superseded(here: Checkout, base: str, branch: _Branch, paths: Sequence[str]) -> bool:
    """Return true if the commit ``base`` has a later version of the branch's pushed changes to ``paths``.

    If a reviewer corrects a branch before its squash merge, the base never gets the edits that the colleague's machine
    reports. Instead, the base has changed those files since, and the remote branch is gone. The missing remote branch
    alone proves nothing, since this clone may not have fetched since the push.
    """
    if not _is_published(branch, paths):
        return False
    since, commits = int(branch.get("written_at", 0)), f"{branch['base']}..{base}"
    for path in paths:
        if commit_lists.is_empty(here.root, commits, since=since, pathspecs=uncommitted.specs([path]), missing="empty"):
            return False
    if not ref_lists.tips(here.common_dir, f"refs/remotes/*/{branch['branch']}"):
        return True
    # A fetch without `--prune` keeps the ref of a deleted branch. So ask whether the base has changed the same lines.
    return all(_has_changed_same_lines(here, base, branch, path) for path in paths)


def _has_changed_same_lines(here: Checkout, base: str, branch: _Branch, path: str) -> bool:
    edits = [Span(*edit) for edit in branch.get("edits", {}).get(path, ())]
    return any(all(ranges.touching(edit, spans) for edit in edits) for spans in _changes_in(here, branch, path, [base]))


def _unmerged_paths(branch: _Branch, own_commits: Collection[str]) -> list[str]:
    """Return the paths that a branch has changed after the last commit that it shares with this checkout."""
    shared = next((commit for commit in branch["commits"] if commit in own_commits), None)
    if shared in branch["since"]:
        changed = branch["since"][shared]
    elif shared and shared == branch["commits"][0]:
        # This checkout has all of the branch's commits, and the outline does not say which changes are uncommitted.
        changed = []
    else:
        changed = branch["paths"]
    return [repo_paths.from_wire(path) for path in changed]


def _note(branch: _Branch, paths: Sequence[str]) -> str:
    machine, name = branch["machine"], texts.safe(branch["branch"])
    place = f"branch {name}" if name else "a detached HEAD"
    newer = f"{place} on {texts.safe(machine)} has a newer version of {path_lists.few(paths)}"
    send = f"synapse-git send --to {texts.shell(machine)} TEXT"
    if _is_published(branch, paths):
        return f"{newer}. Wait for its merge before you edit, or ask: {send}"
    return f"{newer}, which may not be committed or pushed yet. Ask for it before you edit: {send}"


def _is_published(branch: _Branch, paths: Collection[str]) -> bool:
    """Return true if a fetch can bring all of the branch's changes to ``paths``."""
    # Each commit in `since` has left the colleague's machine. If none of the paths has changed after one of those
    # commits, that commit has all their changes.
    return any(set(paths).isdisjoint(map(repo_paths.from_wire, later)) for later in branch["since"].values())
