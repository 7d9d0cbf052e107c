"""Losses on record: which there are, and what each is called."""

from __future__ import annotations

import time
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import repo_paths, texts
from synapse_git.history.lines.writers import Writer, names
from synapse_git.history.recovery.loss_ids import LossId
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.store import Store, Stored
from synapse_git.repo.git_objects import GITLINK

# How long `status` shows a loss. One that the person caused was probably meant.
_SHOWN_S = 86_400.0
_SHOWN_IF_BY_PERSON_S = 3600.0
_MAX_TYPED_PATHS = 10


class Loss(NamedTuple):
    """What one writer took from the same owners in the checkout at ``root``. An empty name is the person's."""

    root: str
    writer: Writer
    victims: tuple[str, ...]
    entries: Sequence[Stored]

    @property
    def paths(self) -> list[str]:
        return sorted({one.path for one in self.entries})

    @property
    def at(self) -> float:
        return max(one.entry.at for one in self.entries)

    @property
    def reason(self) -> str:
        return self.entries[0].entry.reason

    @property
    def may_be_a_save(self) -> bool:
        """May the person have edited these lines away while an agent's program ran?"""
        return self.writer.is_doubtful and all(stored.entry.after.mode for stored in self.entries)

    def files(self) -> str:
        return texts.few([*map(repo_paths.show, self.paths)], 5)

    @property
    def kept(self) -> dict[str, Copy]:
        """By path, the copies that can be brought back."""
        copies = ((one.path, one.entry.before) for one in self.entries)
        return {path: copy for path, copy in copies if copy and (copy.blob or not copy.mode)}

    def way_back(self) -> str:
        """What has no copy, and the command that brings the rest back, from any directory."""
        kept = self.kept
        uncopied = {one.path: one.entry.before for one in self.entries if one.path not in kept}
        if not uncopied:
            return self._advice()
        why = " or ".join(sorted(set(map(_why_uncopied, uncopied.values()))))
        if not kept:
            return f"No copy was kept: it was {why}"
        files = texts.few([*map(repo_paths.show, sorted(uncopied))], 5)
        return f"No copy was kept of {files}: it was {why}. The rest has one. {self._advice()}"

    def command(self) -> str:
        """The `recover` for the files that have a copy."""
        paths = sorted(self.kept)
        if len(paths) > _MAX_TYPED_PATHS:
            above = (one for one in repo_paths.upwards(paths[0]) if repo_paths.covers(one, paths[-1]))
            paths = [next(above)]
        typed = " ".join(texts.shell(f"{self.root}/{path}".rstrip("/")) for path in paths)
        return f"synapse-git recover {typed} --loss {LossId.of(self.entries)}"

    def _advice(self) -> str:
        if all(copy.outdated for copy in self.kept.values()):
            return f"Only an earlier copy was kept. Bring that back: {self.command()}"
        return f"Bring it back: {self.command()}"


def _why_uncopied(copy: Copy | None) -> str:
    return "a repository of its own" if copy and copy.mode == GITLINK else "over a limit of the history"


def grouped(store: Store, entries: Iterable[Stored]) -> list[Loss]:
    """Newest first, if ``entries`` are."""
    groups: dict[tuple[int, Writer, tuple[str, ...], str], list[Stored]] = {}
    for one in entries:
        victims = tuple(names(one.entry.victims or one.entry.displaced))
        writer = replace(one.entry.writer, seen=0.0, how="probably" if one.entry.writer.is_guess else "sure")
        writer = replace(writer, by_script=False)  # one call sets that only for source files
        kind = "lost" if one.entry.victims else "stashed"
        groups.setdefault((one.worktree, writer, victims, kind), []).append(one)
    return [
        Loss(store.root_of(worktree), writer, victims, some) for (worktree, writer, victims, _), some in groups.items()
    ]


def recent(store: Store) -> list[Loss]:
    """The reported losses that are not back yet, as long as they are news."""
    now = time.time()
    found = store.reported_removals(after=now - _SHOWN_S)
    news = (one for one in found if one.entry.writer.agents or one.entry.at > now - _SHOWN_IF_BY_PERSON_S)
    return grouped(store, (one for one in news if one.entry.victims))


def still_open(store: Store, loss: Loss) -> Loss:
    """``loss`` without the entries whose work is back by now, or has gone from the stash since."""
    from synapse_git.history.storage import versions  # `status` starts sooner without it

    wanted = {one.id for one in loss.entries}
    was_lost = bool(loss.entries[0].entry.victims)
    entries = []
    for one in store.removals():
        if one.id not in wanted or not (one.entry.victims if was_lost else one.entry.displaced):
            continue
        before = versions.before(store, loss.root, one)
        if not before.stands_at(before.full):
            entries.append(one)
    return loss._replace(entries=entries)
