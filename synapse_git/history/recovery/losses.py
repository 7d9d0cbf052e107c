"""Group the edit history's entries into losses, and word the advice on how to recover each loss.

A "loss" is the removal of uncommitted changes that survive nowhere else. An agent's changes that another writer has put
into the stash are grouped in the same way.
"""

import time
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.history.lines.writers import Writer, names
from synapse_git.history.recovery.loss_ids import LossId
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.store import Store, Stored
from synapse_git.repo.git_objects import GITLINK
lazy from synapse_git.history.storage import versions

# How long `status` shows a loss. A loss that the user caused was probably intended, so it is shown for less time.
_SHOWN_S = 86_400.0
_SHOWN_IF_BY_PERSON_S = 3600.0
# With more paths than this, the suggested command names their common directory instead.
_MAX_PATHS_IN_COMMAND = 10


class Loss(NamedTuple):
    """The uncommitted changes that one writer has removed from the checkout at ``root``.

    ``victims`` has the names of the writers who owned the changes. An empty name stands for the user.
    """

    root: str
    writer: Writer
    victims: tuple[str, ...]
    entries: Sequence[Stored]

    @property
    def paths(self) -> list[str]:
        return sorted({stored.path for stored in self.entries})

    @property
    def at(self) -> float:
        return max(stored.entry.at for stored in self.entries)

    @property
    def reason(self) -> str:
        return self.entries[0].entry.reason

    @property
    def may_be_a_save(self) -> bool:
        """True if the user may have removed these lines by saving an edit while an agent's command ran."""
        # A doubtful writer is either an agent or the user. A save cannot have deleted a file (mode 0).
        return self.writer.is_doubtful and all(stored.entry.after.mode for stored in self.entries)

    def files(self) -> str:
        return path_lists.few(self.paths, 5)

    @property
    def kept(self) -> dict[str, Copy]:
        """The copies that can be brought back, by path."""
        copies = ((stored.path, stored.entry.before) for stored in self.entries)
        # A copy with mode 0 stands for a deletion, which needs no content.
        return {path: copy for path, copy in copies if copy and (copy.blob or not copy.mode)}

    def way_back(self) -> str:
        """Return a message that says which files have no copy, and gives the command that recovers the others.

        The command works from any directory. `loss_advice.way_back` also checks that the lost lines can be merged.
        """
        kept = self.kept
        uncopied = {stored.path: stored.entry.before for stored in self.entries if stored.path not in kept}
        if not uncopied:
            return self._advice()
        why = " or ".join(sorted(set(map(_why_uncopied, uncopied.values()))))
        if not kept:
            return f"No copy was kept: it was {why}"
        files = path_lists.few(sorted(uncopied), 5)
        return f"No copy was kept of {files}: it was {why}. The rest has one. {self._advice()}"

    def command(self) -> str:
        """Return the `recover` command for the files that have a copy."""
        paths = sorted(self.kept)
        if len(paths) > _MAX_PATHS_IN_COMMAND:
            common_directories = (
                directory for directory in repo_paths.upwards(paths[0]) if repo_paths.covers(directory, paths[-1])
            )
            paths = [next(common_directories)]
        arguments = " ".join(texts.shell(f"{self.root}/{path}".rstrip("/")) for path in paths)
        return f"synapse-git recover {arguments} --loss {LossId.of(self.entries)}"

    def _advice(self) -> str:
        if all(copy.outdated for copy in self.kept.values()):
            return f"Only an earlier copy was kept. Bring that back: {self.command()}"
        return f"Bring it back: {self.command()}"


def _why_uncopied(copy: Copy | None) -> str:
    return "a repository of its own" if copy and copy.mode == GITLINK else "over a limit of the history"


def grouped(store: Store, entries: Iterable[Stored]) -> list[Loss]:
    """Group ``entries`` by worktree, writer and victims, and by whether the changes were lost or stashed.

    If ``entries`` are newest first, the losses are newest first too.
    """
    groups: dict[tuple[int, Writer, tuple[str, ...], str], list[Stored]] = {}
    for stored in entries:
        # ``displaced`` has the agents whose changes another writer has put into the stash.
        victims = tuple(names(stored.entry.victims or stored.entry.displaced))
        # Drop the details that may differ between the entries of one writer, so that they share a key.
        writer = replace(stored.entry.writer, seen=0.0, how="probably" if stored.entry.writer.is_guess else "sure")
        # A call sets `by_script` only for source files. Clear it, so that all files of the call form one group.
        writer = replace(writer, by_script=False)
        kind = "lost" if stored.entry.victims else "stashed"
        groups.setdefault((stored.worktree, writer, victims, kind), []).append(stored)
    return [
        Loss(store.root_of(worktree), writer, victims, group)
        for (worktree, writer, victims, _), group in groups.items()
    ]


def recent(store: Store) -> list[Loss]:
    """Return the reported losses that are not recovered yet, and are recent enough for `status` to show."""
    now = time.time()
    reported = store.reported_removals(after=now - _SHOWN_S)
    shown = (
        stored for stored in reported if stored.entry.writer.agents or stored.entry.at > now - _SHOWN_IF_BY_PERSON_S
    )
    return grouped(store, (stored for stored in shown if stored.entry.victims))


def still_open(store: Store, loss: Loss) -> Loss:
    """Return ``loss`` without the entries whose changes are back by now, or have since left the stash."""
    wanted = {stored.id for stored in loss.entries}
    was_lost = bool(loss.entries[0].entry.victims)
    entries = []
    for stored in store.removals():
        if stored.id not in wanted or not (stored.entry.victims if was_lost else stored.entry.displaced):
            continue
        before = versions.before(store, loss.root, stored)
        if not before.stands_at(before.full):
            entries.append(stored)
    return loss._replace(entries=entries)
