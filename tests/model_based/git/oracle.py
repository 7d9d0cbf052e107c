"""The Git state machine's oracle: which paths a commit changed, and which paths are claimed.

It only asks Git and the hub, and imports none of the guard's logic.
"""

import json
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

from synapse_git.client import hub_client
from tests.support.box import Box


class Touched(NamedTuple):
    """Changed or claimed paths: those that count in the checkout itself, and those in the shared tree."""

    here: frozenset[str]
    shared: frozenset[str]

    def within(self, held: Touched) -> set[str]:
        """Return the paths that overlap the claimed paths ``held``."""
        pairs = ((self.here, held.here), (self.shared, held.shared))
        return {path for paths, scopes in pairs for path in paths if any(_overlap(path, scope) for scope in scopes)}


class Key(NamedTuple):
    """Identifies a checkout's claims: its namespace, its tree, and the prefix that claims add to its paths."""

    namespace: str
    tree: str
    prefix: str


def _overlap(one: str, other: str) -> bool:
    """Return true if the paths are equal or one is above the other. It compares components, not text."""
    return all(left == right for left, right in zip(one.split("/"), other.split("/"), strict=False))


class Oracle:
    """Queries the checkouts ``roots`` of one repository, and the claims under their ``keys``.

    A method's ``place`` is a checkout's name. The claims include the shared ones of each checkout's namespace.
    """

    def __init__(self, box: Box, roots: dict[str, Path], keys: dict[str, Key]) -> None:
        self.box = box
        self.roots = roots
        self.keys = keys
        self.empty = self.ask("main", "hash-object", "-t", "tree", "/dev/null")[0]

    def ask(self, place: str, *arguments: str) -> list[str]:
        """Run Git in ``place``, and return the lines of its output."""
        return self.box.done("git", *arguments, cwd=self.roots[place]).splitlines()

    def head(self, place: str) -> str:
        """Return the HEAD commit of ``place``, or the empty tree if its branch has no commit yet."""
        found = self.box.git("rev-parse", "--quiet", "--verify", "HEAD", cwd=self.roots[place])
        return found.out.strip() or self.empty

    def known(self) -> frozenset[str]:
        """All commits that a reference or a reflog of any checkout leads to."""
        place = next(iter(self.roots))
        return frozenset(self.ask(place, "rev-list", "--all", "--reflog"))

    def differ(self, place: str, *arguments: str) -> frozenset[str]:
        """Return the paths in ``git diff ARGUMENTS``. A rename gives both of its paths."""
        options = ("--no-ext-diff", "--name-only", "--no-renames", "-z", "--ignore-submodules=none")
        found = self.box.done("git", "diff", *options, *arguments, cwd=self.roots[place])
        return frozenset(found.split("\0")[:-1])

    def staged(self, place: str) -> Touched:
        """What a commit of the index of ``place`` would change: against HEAD, and against every parent."""
        parents = [self.head(place), *self._merging(place)]
        changed = [self.differ(place, "--cached", parent) for parent in parents]
        return Touched(changed[0], frozenset.intersection(*changed))

    def _merging(self, place: str) -> list[str]:
        file = Path(self.ask(place, "rev-parse", "--absolute-git-dir")[0], "MERGE_HEAD")
        return file.read_text().split() if file.exists() else []

    def made(self, place: str, old: str, known: Iterable[str], *, whole: bool) -> Touched:
        """Return the paths that new commits have changed in ``place`` since ``old``.

        A commit is new if it is not in ``known``.

        Args:
            whole: Attribute the whole difference from ``old`` to the new commits. If false, as for a rebase, changes
                that came with existing commits count as nobody's edit.
        """
        new = self.head(place)
        if new in (old, self.empty):
            return Touched(frozenset(), frozenset())
        since = [] if old == self.empty else [f"^{old}"]
        fresh = [commit for commit in self.ask(place, "rev-list", new, *since) if commit not in known]
        if not fresh:
            return Touched(frozenset(), frozenset())
        differing = self.differ(place, old, new)
        here = differing if whole else differing & self._changed(place, "first-parent", fresh)
        return Touched(here, differing & self._changed(place, "combined", fresh))

    def _changed(self, place: str, kind: str, commits: list[str]) -> set[str]:
        log = ("log", "--no-walk", "--format=", "--name-only", "--no-renames", "-z", f"--diff-merges={kind}")
        return set(self.box.done("git", *log, *commits, cwd=self.roots[place]).split("\0"))

    def hub(self, method: str, target: str, body: object = None) -> dict[str, Any]:
        """One request to the hub of the box."""
        now = time.monotonic()
        with hub_client.connect(self.box.env, deadline=now + 10, start_deadline=now + 20) as line:
            content = [("Content-Type", "application/json")]
            answer = line.ask(method, target, content, json.dumps(body).encode() if body else b"")
        found: dict[str, Any] = json.loads(answer.body)
        return found

    def held(self, agent: str) -> dict[str, Touched]:
        """Return the paths that agents other than ``agent`` hold, for each checkout."""
        claims = [claim for claim in self.hub("GET", "/v2/claims?limit=1000")["claims"] if claim["owner"] != agent]
        return {
            place: Touched(_scopes(claims, key), _scopes(claims, key._replace(tree="")))
            for place, key in self.keys.items()
        }


def _scopes(claims: list[dict[str, Any]], key: Key) -> frozenset[str]:
    """Return the paths that ``claims`` hold under ``key``, relative to the checkout."""
    found = [claim["paths"] for claim in claims if (claim["namespace"], claim["worktree"]) == key[:2]]
    return frozenset(path.removeprefix(key.prefix) for paths in found for path in paths)
