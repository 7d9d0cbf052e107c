"""All sides of one repository, and the conflicts of this machine's own. Start reading this package here."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import islice

from synapse_git.base.repo_paths import from_wire
from synapse_git.history import sharing
from synapse_git.merging import changelogs
from synapse_git.merging.conflict import Clash, Conflict
from synapse_git.merging.outlines.commit_graph import CommitGraph
from synapse_git.merging.outlines.comparison import Comparison
from synapse_git.merging.outlines.contents import Contents
from synapse_git.merging.outlines.outline import Machine
from synapse_git.merging.outlines.sides import LocalSide, PeerSide, Side, Source
from synapse_git.merging.outlines.sources import Branches, Records, Sources
from synapse_git.repo import branch_refs, git, remotes
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects

MAX_FILES = 100
"""More files of one conflict are not reported."""

_MAX_CACHED = 1000


class Survey:
    """Call `refresh`, then ask. Whatever has not changed since the last time is not read or compared again.

    ``version`` grows with each change. For one thread at a time. Methods may raise `CheckoutError` and `OSError`.
    """

    def __init__(self, here: Checkout, records: Records = lambda _: None) -> None:
        self.version = 0
        self.peers: list[PeerSide] = []
        self._here = here
        self._objects = GitObjects(here.common_dir)
        self.graph = CommitGraph(here.common_dir, self._objects)
        self._contents = Contents(self._objects)
        self._sources = Sources(here.common_dir, records)
        self._branches: Branches | None = None
        self._worktrees: list[Source] = []
        self._machines: Sequence[Machine] | None = None
        self._sides: dict[tuple[str, str], LocalSide] = {}
        self._fetched: list[LocalSide] | None = None
        self._conflicts: dict[str, list[Conflict]] = {}
        self._ask_git = lru_cache(_MAX_CACHED)(git.output)

    def close(self) -> None:
        """End the Git process that reads objects. The next question starts another."""
        self._objects.close()

    def refresh(self, here: Checkout, machines: Sequence[Machine] | None, *, thorough: bool = False) -> None:
        """Take up all changes. ``here``: any checkout of the repository, with its present settings.

        ``machines``: the others in its team, None without one. ``thorough``: see `Sources.worktrees`.
        """
        self._here = here
        branches = self._sources.branches(here)
        has_no_rival = branches is None or (machines is None and self._sources.is_only_main(branches))
        worktrees = [] if has_no_rival else self._sources.worktrees(thorough=thorough)
        if branches is self._branches and worktrees == self._worktrees and machines is self._machines:
            return
        if branches is not self._branches:
            self.graph.forget_missing()
            self._ask_git.cache_clear()
            self._fetched = None
            self._drop_old_sides(branches)
        if machines is not self._machines:
            self.peers = [*self._peer_sides(machines or ())]
        self._branches, self._worktrees, self._machines = branches, worktrees, machines
        self._conflicts.clear()
        self.version += 1

    def own(self) -> list[Source]:
        """This machine's worktrees, and its recent branches that have none."""
        if self._branches is None:
            return []
        checked_out = {source.ref for source in self._worktrees}
        return [*self._worktrees, *(source for source in self._branches.local if source.ref not in checked_out)]

    def conflicts(self, source: Source) -> list[Conflict]:
        """The conflicts of one of `own` with all other sides."""
        if source.party.id not in self._conflicts:
            self._conflicts[source.party.id] = self._find(source)
        return self._conflicts[source.party.id]

    def remote_conflicts(self) -> list[Conflict]:
        """The conflicts of all of `own` with fetched branches and other machines."""
        if not self.peers and not self._fetched_sides():
            return []
        return [found for source in self.own() for found in self.conflicts(source) if found.theirs.is_remote]

    def as_others_see_it(self, source: Source) -> tuple[Comparison, LocalSide]:
        """One of `own`, for other machines. To them, the commits of a local main are unmerged until they are pushed."""
        branches = self._known_branches()
        main = branches.remote_main if source.ref == branches.main.ref else branches.main
        return Comparison(self.graph, self._contents, main.tip), self._side(source, main.tip)

    # ---- the sides ----

    def _known_branches(self) -> Branches:
        if self._branches is None:
            raise git.GitFailed("there is no main branch to compare with")
        return self._branches

    def _side(self, source: Source, main: str) -> LocalSide:
        """A source that shares no history with main has only its uncommitted changes."""
        return self._side_since(source, self.graph.base(source.tip, main) or source.tip)

    def _side_since(self, source: Source, base: str) -> LocalSide:
        side = self._sides.get((source.party.id, base))
        if side is None or side.source != source:
            side = self._sides[source.party.id, base] = LocalSide(self.graph, self._contents, source, base)
        return side

    def _drop_old_sides(self, branches: Branches | None) -> None:
        if branches is None or self._branches is None or branches.main != self._branches.main:
            self._sides = {}
            return
        current = {branches.main, *branches.local, *branches.fetched}
        self._sides = {key: side for key, side in self._sides.items() if side.source in current}

    def _fetched_sides(self) -> list[LocalSide]:
        if self._fetched is None and self._branches:
            main = self._branches.main.tip
            self.graph.preload([source.tip for source in self._branches.fetched], main)
            self._fetched = [self._side(source, main) for source in self._branches.fetched]
        return self._fetched or []

    def _peer_sides(self, machines: Sequence[Machine]) -> Iterator[PeerSide]:
        known = {(side.party.machine, side.outline.id): side for side in self.peers}
        for machine in machines:
            for outline in machine.outlines:
                side = known.get((machine.name, outline.id))
                yield side if side and side.outline is outline else PeerSide(machine.name, outline)

    # ---- the conflicts ----

    def _find(self, source: Source) -> list[Conflict]:
        found = []
        listed = set[str]()
        for comparison, ours, theirs in self._pairs(source):
            candidates = islice(comparison.clashes(ours, theirs), MAX_FILES)
            clashes = [clash for clash in candidates if not self._is_resolved(clash, ours, theirs)]
            if not clashes:
                continue
            # A branch is often there twice: as a worktree or an outline, and as its pushed copy.
            names = {_name_on_remote(theirs), theirs.tip}
            if theirs.party.kind == "fetched" and (names & listed or self._is_base(source, theirs)):
                continue
            listed |= names
            found.append(Conflict(source.party, theirs.party, tuple(clashes)))
        return found

    def _pairs(self, source: Source) -> Iterator[tuple[Comparison, LocalSide, Side]]:
        """The sides whose paths meet those of ``source``: main, this machine's, other machines', and fetched ones."""
        main, own = self._known_branches().main, self.own()
        comparison, ours = Comparison(self.graph, self._contents, main.tip), self._side(source, main.tip)
        if ours.paths:
            self.graph.preload([other.tip for other in own], main.tip)
            local = [self._side(other, main.tip) for other in own if other.party.id != source.party.id]
            for side in (self._side_since(main, ours.base), *local):
                if ours.meets(side):
                    yield comparison, ours, side
        if not self.peers and not self._known_branches().fetched:
            return
        comparison, ours = self.as_others_see_it(source)
        if not ours.paths:
            return
        for peer in filter(ours.meets, self.peers):
            yield comparison, ours, peer
        tips = {peer.party.branch: peer.tip for peer in self.peers}
        tips |= {other.party.branch: other.tip for other in own}
        for side in filter(ours.meets, self._fetched_sides()):
            name = _name_on_remote(side)
            if name != source.party.branch and (name not in tips or self._is_ahead(side.tip, tips[name])):
                yield comparison, ours, side

    def _is_ahead(self, pushed: str, original: str) -> bool:
        """A pushed copy counts only if somebody has added to it. Otherwise the original is the newer one."""
        return pushed != original and self.graph.has(original) and self.graph.base(pushed, original) == original

    def _is_base(self, source: Source, fetched: Side) -> bool:
        """Does ``source`` track that branch, or will its pull request go there?"""
        ref = self._known_branches().refs.get(source.ref)
        if ref is None:
            return False
        key = f"branch.{ref.short}.synapseBase"
        chosen = self._ask_git(self._here.common_dir, "config", "--get", key, ok=(0, 1))
        return fetched.party.branch in (ref.upstream.removeprefix(branch_refs.FETCHED), chosen)

    def _is_resolved(self, clash: Clash, ours: LocalSide, theirs: Side) -> bool:
        """Will a merge driver take care of it, or `land`, which keeps both sides' entries of a changelog?"""
        path, settings = from_wire(clash.path), self._here.settings
        if clash.kind not in ("changed", "inserted", "added", "unknown"):
            return False
        root = ours.source.root or self._here.root
        driver = self._ask_git(root, "check-attr", "-z", "merge", "--", f"./{path}").split("\0")[2]
        if driver == "union" or f"merge.{driver}.driver" in settings:
            return True
        if isinstance(theirs, PeerSide) or theirs.party.is_remote or remotes.uses_pull_requests(settings):
            return False
        if not sharing.is_changelog(path):
            return False
        older = self.graph.base(ours.base, theirs.base)
        base = self._contents.read(self._contents.in_commit(older, path))
        our_text, their_text = (self._contents.read(side.version(path), like=base) for side in (ours, theirs))
        if base is None or our_text is None or their_text is None:
            return False
        return changelogs.with_both_entries(base, our_text, their_text) is not None


def _name_on_remote(side: Side) -> str:
    """``cart`` for ``origin/cart`` too."""
    if side.party.kind == "fetched":
        return side.party.branch.partition("/")[2]
    return side.party.branch
