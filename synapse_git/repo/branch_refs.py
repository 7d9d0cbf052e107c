"""List branches with one Git process, and choose the main one, against which conflicts are predicted."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.repo import git, refs, remotes
from synapse_git.repo.checkout import Checkout

RECENT_S = 14 * 86_400.0
LOCAL, FETCHED = "refs/heads/", "refs/remotes/"

_ORIGIN = f"{FETCHED}origin/"
_USUAL_MAINS = ("main", "master")


class Ref(NamedTuple):
    """All names are full ones. ``leads_to``: the target of a symbolic ref."""

    name: str
    commit: str
    committed_at: float
    leads_to: str
    upstream: str

    @property
    def short(self) -> str:
        for prefix in (LOCAL, FETCHED):
            if self.name.startswith(prefix):
                return self.name.removeprefix(prefix)
        return self.name.removeprefix("refs/")

    @property
    def is_recent(self) -> bool:
        return self.committed_at >= time.time() - RECENT_S


class Mains(NamedTuple):
    """``target``: the remote's main, or the local one where that is ahead and branches land on it.

    ``remote``: the remote's main, or ``target`` if there is none.
    """

    target: Ref
    remote: Ref


def read(directory: str, *patterns: str) -> dict[str, Ref]:
    """The refs that match patterns of ``git for-each-ref``, by name. Raises: CheckoutError."""
    form = "%(refname)%00%(objectname)%00%(committerdate:unix)%00%(symref)%00%(upstream)"
    listed = git.run(["-C", directory, "for-each-ref", f"--format={form}", "--", *patterns], git.scrubbed(os.environ))
    found = {}
    for line in listed.splitlines():
        name, commit, at, leads_to, upstream = repo_paths.from_bytes(line).split("\0")
        found[name] = Ref(name, commit, float(at or 0), leads_to, upstream)
    return found


def mains(here: Checkout, known: Mapping[str, Ref]) -> Mains | None:
    """``known``: all local and fetched branches. None if there is no main branch. Raises: CheckoutError."""
    default = known.get(f"{_ORIGIN}HEAD")
    remote = _first(known, default.leads_to if default else "", *(_ORIGIN + name for name in _USUAL_MAINS))
    names = [remote.name.removeprefix(_ORIGIN)] if remote else _USUAL_MAINS
    local = _first(known, *(LOCAL + name for name in names))
    if local:
        remote = _counterpart(local, known) or remote
    if remote is None:
        local = local or known.get(LOCAL + refs.branch(here.common_dir))
        return Mains(local, local) if local else None
    if local and not remotes.uses_pull_requests(here.settings) and _contains(here, local, remote):
        return Mains(local, remote)
    return Mains(remote, remote)


def _first(known: Mapping[str, Ref], *names: str) -> Ref | None:
    return next((known[name] for name in names if name in known), None)


def _counterpart(local: Ref, known: Mapping[str, Ref]) -> Ref | None:
    """The upstream of ``local``, or else the branch of its name on the only remote."""
    if local.upstream.startswith(FETCHED):
        return known.get(local.upstream)
    fetched_from = {name.split("/")[2] for name in known if name.startswith(FETCHED)}
    return known.get(f"{FETCHED}{min(fetched_from)}/{local.short}") if len(fetched_from) == 1 else None


def _contains(here: Checkout, outer: Ref, inner: Ref) -> bool:
    if outer.commit == inner.commit:
        return True
    return git.output(here.common_dir, "merge-base", outer.commit, inner.commit, ok=(0, 1)) == inner.commit
