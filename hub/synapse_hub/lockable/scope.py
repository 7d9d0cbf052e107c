"""Select the files of a clone whose changes are observed. Start at `ObservedFiles.select`.

Those are the lockable files, and the files under a claim that this machine has lost, since the user must be alerted
to her changes of both. Paths are Git's, unless they are a `ClaimPath`. Methods may raise `CheckoutError`.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from functools import partial
from typing import NamedTuple

from synapse_git.repo import lockable_files
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.core.claim import Claim
from synapse_hub.lockable.attributes import LockableAttribute, Lookup
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath, claim_path
from synapse_hub.lockable.clone_entries import CloneLedger
from synapse_hub.lockable.saves import Save
from synapse_hub.lockable.unmerged_commits import BasedCommit, Diffs


class Scope(NamedTuple):
    """Which files to observe.

    Attributes:
        has_lockable: those with the attribute.
        lost: those under these claims, whatever their attribute.
        inherited: for these, a change counts even if it is older than the join, or untracked.
    """

    has_lockable: bool = True
    lost: Sequence[Claim] = ()
    inherited: frozenset[ClaimPath] = frozenset()


class Selection(NamedTuple):
    """The observed ``paths`` among some files, and those of them that are ``lockable``."""

    paths: set[str]
    lockable: set[str]


class ObservedFiles:
    """Applies a `Scope` to the clone of ``here``. Each pass sets ``scope`` anew."""

    def __init__(self, here: Checkout, ledger: CloneLedger, diffs: Diffs, attributes: LockableAttribute) -> None:
        self.scope = Scope()
        self._here = here
        self._ledger = ledger
        self._diffs = diffs
        self._attributes = attributes

    def select(self, start: BasedCommit, paths: Collection[str], in_checkout: Lookup | None = None) -> Selection:
        """Find those ``paths`` that are observed.

        The files are those of the commit ``start``, or of a checkout on it whose attributes ``in_checkout`` reads.
        """
        lockable = set[str]()
        if paths and self.scope.has_lockable:
            own = in_checkout or self._own_attributes(start)
            lockable = self._attributes.lockable(paths, start.base.commit, start.fork, own)
        lost = ClaimsByPath(self.scope.lost)
        observed = {path for path in paths if path in lockable or lost.covers(claim_path(self._here, path))}
        return Selection(observed, lockable)

    def lockable_now(self, here: Checkout, head: BasedCommit | None, paths: Collection[str]) -> set[str]:
        """Return the lockable ``paths`` of a checkout, by its present attributes and by the base of its ``head``."""
        in_checkout = partial(lockable_files.among, here)
        if not head:
            return in_checkout(paths)
        return self._attributes.lockable(paths, head.base.commit, head.fork, in_checkout)

    def preload(self, paths_by_start: Iterable[tuple[BasedCommit, Collection[str]]]) -> None:
        """Fill the caches for many calls of `select`, with few Git processes."""
        if not self.scope.has_lockable:
            return
        paths_by_base = defaultdict[str, set[str]](set)
        spans = []
        for start, paths in paths_by_start:
            paths_by_base[start.base.commit].update(paths)
            spans.append((start.fork, start.commit))
        self._diffs.load(spans)
        for base, paths in paths_by_base.items():
            self._attributes.lockable(paths, base, base, None)

    def since_joining(self, saves: Iterable[Save]) -> list[Save]:
        """Leave out the saves from before the clone joined its project, unless their file is inherited or lost."""
        return [save for save in saves if self._counts(save)]

    def _counts(self, save: Save) -> bool:
        # A commit's time is in whole seconds.
        if save.at >= int(self._ledger.joined_at):
            return True
        path = claim_path(self._here, save.file.path)
        return path in self.scope.inherited or ClaimsByPath(self.scope.lost).covers(path)

    def untracked(self, git_dir: str) -> set[str]:
        """Return the files that count even if they are untracked. The name of any other stays on this machine."""
        prefix = f"{self._here.prefix}/" if self._here.prefix else ""
        in_this_clone = [path for path in self.scope.inherited if path.startswith(prefix)]
        inherited = [path.removeprefix(prefix) for path in Spelling(self._here).all(in_this_clone)]
        return {*self._ledger.written_by_agents.get(git_dir, ()), *inherited}

    def _own_attributes(self, start: BasedCommit) -> Lookup | None:
        """Return a lookup in a commit's attributes files, if it has changed one since its merge base."""
        changed = self._diffs.between(start.fork, start.commit)
        has_own = any(path.endswith(".gitattributes") for path in changed)
        return self._attributes.in_commit(start.commit) if has_own else None
