"""List branches with one Git process."""

import os
import time
from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.repo import git

RECENT_S = 14 * 86_400.0
LOCAL, FETCHED = "refs/heads/", "refs/remotes/"


class Ref(NamedTuple):
    """One Git ref. ``leads_to`` is the target of a symbolic ref. All names are full, as in ``refs/heads/main``."""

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


def read(directory: str, *patterns: str, dated: bool = True) -> dict[str, Ref]:
    """Return the refs that match the ``git for-each-ref`` patterns, by name.

    If ``dated`` is false, ``committed_at`` is 0, which saves Git from opening each commit. Raises: CheckoutError.
    """
    date = "%(committerdate:unix)" if dated else ""
    form = f"%(refname)%00%(objectname)%00{date}%00%(symref)%00%(upstream)"
    listed = git.run(["-C", directory, "for-each-ref", f"--format={form}", "--", *patterns], git.scrubbed(os.environ))
    found = {}
    for line in listed.splitlines():
        name, commit, at, leads_to, upstream = repo_paths.from_bytes(line).split("\0")
        found[name] = Ref(name, commit, float(at or 0), leads_to, upstream)
    return found


def is_free(directory: str, name: str, reserved: Iterable[str] = ()) -> bool:
    """Return true if a branch ``name`` can be created, given the existing branches and the ``reserved`` names.

    Git does not allow both a branch ``a`` and a branch ``a/b``. Raises: CheckoutError.
    """
    related = read(directory, LOCAL + name.partition("/")[0], dated=False)
    taken = [*reserved, *(ref.short for ref in related.values())]
    return not any(f"{name}/".startswith(f"{other}/") or other.startswith(f"{name}/") for other in taken)
