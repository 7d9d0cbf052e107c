"""Read the uncommitted changes in one checkout from the edit history, and separate them by who wrote them.

Say Ana and Ben have both edited a.py, and Ana wants to commit only her lines. `CheckoutChanges` lists the changed
files. Each is a `FileWork`, which can build the version with only Ana's changes. Nothing here writes to the checkout or
the history.

Terms:

- A "writer" is an agent, the user, or Git. The "owners" of a line or file are the writers who changed it.
- ``chosen`` is a predicate that selects writers. See `written_by`.
- A change is "uncertain" if several candidates may have made it, and "doubtful" if one of those is the user.
- A "correction" is the user's edit of an agent's uncommitted lines.
- A "touch-up" is a rename or reformatting within another writer's uncommitted line. The line keeps its owner.
- A file is "hidden" if it is marked assume-unchanged or skip-worktree.
"""

import dataclasses
import glob
import os
import stat
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cache, cached_property, partial
from itertools import filterfalse, groupby
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.uncommitted import moved_lines, renames, replaced_lines, separation
from synapse_git.changes.uncommitted.lock_versions import LockVersions
from synapse_git.changes.uncommitted.other_files import OtherFile, OtherFiles
from synapse_git.history.lines import line_matching, line_owners, same_file
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, PERSON, YOU, Chosen, Writer, Writers, sessions_of
from synapse_git.history.recording.checkout.working_tree import WorkingTree, git_mode
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.file_owners import EXISTS, Owned, Ownership, Run
from synapse_git.history.storage.records import Copy, FileState
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.repo import git_config, refs, settings
from synapse_git.repo.git_objects import GITLINK, TreeEntry
lazy from synapse_git.base import content_kinds
lazy from synapse_git.changes.plumbing import filters
lazy from synapse_git.changes.uncommitted import json_commas, pending_renames, shared_imports
lazy from synapse_git.changes.uncommitted.relations import Viewpoint
lazy from synapse_git.history.recording.recorder import Recorder

GIT = "git"
"""The writer name for the untouched result of a merge, cherry-pick or rebase in progress."""
REGULAR = 0o100644
EXECUTABLE = 0o100755


def written_by(*names: str) -> Chosen:
    """Return a predicate that selects the named writers. A name is `YOU`, `GIT`, or an agent with its subagents.

    An uncertain change is selected only if all of its candidates are named, or if its combined name from `names_of` is
    given.
    """

    def chosen(writer: Writer) -> bool:
        if writer.how == "git":
            return GIT in names
        called = [any(is_called(agent, name) for name in names) for agent in writer.candidates]
        return (all(called) or _name_of(writer) in names) if writer.is_uncertain else any(called)

    return chosen


def is_called(agent: str, name: str) -> bool:
    """Check whether ``agent`` is ``name`` or one of its subagents."""
    return agent == name or agent_names.acts_for(name, agent)


def names_of(writers: Iterable[Writer]) -> list[str]:
    """Return the writers' names as `written_by` accepts them, sorted, with the user last.

    A subagent gets the name of its session. An uncertain writer gets a combined name, such as ``claude-1 or claude-2``
    or ``claude-1 or you``.
    """
    return sorted({*map(_name_of, writers)}, key=lambda name: (name == YOU, len(name), name))


def _name_of(writer: Writer) -> str:
    if writer.how == "git":
        return GIT
    return replace(writer, agents=tuple(sessions_of(writer.agents))).name


def _resolved(writer: Writer, names: Sequence[str]) -> Writer:
    """Resolve an uncertain writer to its first candidate that is among ``names``. Return any other writer unchanged."""
    candidates = [agent for agent in writer.candidates if any(is_called(agent, name) for name in names)]
    if not candidates or not writer.is_uncertain:
        return writer
    return PERSON if candidates[0] == YOU else replace(writer, agents=(candidates[0],), doubt="")


def matches(path: str, pathspecs: Collection[str]) -> bool:
    """Return true if ``path`` equals a pathspec, is below one, or matches its wildcards. An empty list matches all."""
    return not pathspecs or any(repo_paths.covers(one, path) or fnmatchcase(path, one) for one in pathspecs)


class Blob(NamedTuple):
    """A version of a file.

    Attributes:
        mode: Git's file mode, or 0 if there is no file.
        content: None if the content has to be read from the worktree.
    """

    mode: int
    content: bytes | None

    @property
    def exists(self) -> bool:
        return bool(self.mode)


class TakenDoubt(NamedTuple):
    """A decision to count a file's doubtful changes as changes of ``agent``.

    With ``only_adjacent``, this applies only within runs of changed lines that also have a change by that agent.
    """

    agent: str
    only_adjacent: bool

    def applied_to(self, ownership: Ownership) -> Ownership:
        """Return ``ownership`` with the doubtful lines assigned to the agent."""
        taken = ownership.relabelled(lambda writer: _resolved(writer, [self.agent]) if writer.is_doubtful else writer)
        if not self.only_adjacent or ownership.runs is None or taken.runs is None:
            return taken
        runs: list[Run] = []
        for _, group in groupby(ownership.runs, lambda run: bool(run.added_by or run.removed_by)):
            block = tuple(group)
            if any(map(written_by(self.agent), Ownership(block).owners)):
                block = taken.runs[len(runs) : len(runs) + len(block)]
            runs += block
        return replace(ownership, runs=tuple(runs))


class Counts(NamedTuple):
    """The size of a change: its files, and its added and removed lines."""

    files: int
    added: int
    removed: int


class Origin(NamedTuple):
    """The deleted ``file`` that a new file was renamed from. ``head`` has the deleted file's lines in HEAD."""

    file: FileWork
    head: Sequence[bytes]


class OwnLines(NamedTuple):
    """The lines of a text file that a commit of the chosen writers would contain.

    Attributes:
        imports: the names that other writers imported and that the commit must include, each with those writers.
        is_earlier: true if the selection is an earlier version of a lock file, as the chosen writers' install left it.
    """

    selection: separation.KeptLines
    imports: Mapping[str, Writers]
    is_earlier: bool = False


@dataclass(eq=False, repr=False)
class FileWork:
    """A file that differs from HEAD, with the owners of its changes.

    Attributes:
        mode: the mode that Git would record, or 0 if the file is deleted.
        load: returns the content of a blob in the edit history.
        _deleted: returns the checkout's deleted text files.
        _filtered: returns the paths that have a clean filter.
        _removed: returns the lines of HEAD that were removed from each changed file, by path.
        _other_files: returns all changed files, like `CheckoutChanges.other_files`.
    """

    path: str
    state: FileState
    mode: int
    load: Callable[[str], bytes | None]
    _deleted: Callable[[], Sequence[Origin]]
    _filtered: Callable[[], Collection[str]]
    _removed: Callable[[], dict[str, list[Line]]]
    _other_files: OtherFiles
    _lock_versions: LockVersions | None = None

    @cached_property
    def base(self) -> TreeEntry | None:
        """The file's entry in HEAD, or None for a new file."""
        return TreeEntry.of_key(self.state.base)

    @cached_property
    def content(self) -> bytes | None:
        """The content as Git would store it. None if the file is deleted or too large, or the history has no copy."""
        copy = self.state.copy
        # `pending` is set if the copy of the current content is still to be made, or was refused.
        is_readable = copy.blob and not self.state.pending and copy.size <= HISTORY_MAX_FILE_BYTES
        # `stored` is the id of the content as Git would store it. It is set only if that differs from the content on
        # disk.
        return self.load(self.state.stored or copy.blob) if is_readable else None

    @cached_property
    def is_filtered(self) -> bool:
        """True if Git stores other content than the user sees, apart from line endings.

        That happens with a clean filter, and where ``ident`` or ``working-tree-encoding`` change the content. The
        changes of such a file cannot be separated by line.
        """
        if not stat.S_ISREG(self.mode):
            return False
        if self.state.stored and self.content is not None:
            seen = self.load(self.state.copy.blob) or b""
            if seen.replace(b"\r\n", b"\n") != self.content.replace(b"\r\n", b"\n"):
                return True
        return self.path in self._filtered()

    @property
    def divisible_lines(self) -> list[Line] | None:
        """The file's lines with their owners, or None if its changes cannot be separated by line."""
        return None if self.owned.lines is None or self.is_filtered else self.owned.lines

    @property
    def original(self) -> TreeEntry | None:
        """The file's entry in HEAD. If the file has an `origin`, this is the entry under its old name."""
        return self.origin.file.base if self.origin else self.base

    @cached_property
    def owned(self) -> Owned:
        """The owners of the file's changes.

        If the file has an `origin`, the changes are relative to HEAD's version of that file. The rename itself then
        counts as a change to the whole file, in `Owned.whole`.
        """
        return self.against(self.origin) if self.origin else self._recorded

    def against(self, origin: Origin) -> Owned:
        """Work out a renamed file's line owners, relative to the file that it came from."""
        old, lines = origin.file, self._recorded.lines or ()
        return Owned(renames.as_changes_to(lines, origin.head, old.owners, old.state.ownership.removals), old.owners)

    @cached_property
    def origin(self) -> Origin | None:
        """The deleted file that this text file was renamed from, if several writers have changed this file.

        With only one writer there is nothing to separate, so the search is skipped and this is None.
        """
        return self.renamed_from if not self.base and len(names_of(self.owners)) > 1 else None

    @cached_property
    def renamed_from(self) -> Origin | None:
        """The deleted file that this text file was renamed from, or None. Finding it reads all deleted files."""
        if self.base or (lines := self._recorded.lines) is None:
            return None

        def similarity(origin: Origin) -> float:
            return same_file.likeness(origin.head, renames.moved_texts(lines, origin.file.owners))

        best = max(self._deleted(), key=similarity, default=None)
        return best if best and similarity(best) and not self.is_filtered else None

    @cached_property
    def _recorded(self) -> Owned:
        ownership = self.state.ownership
        # `runs` is None unless the file's changes are recorded line by line.
        content = None if ownership.runs is None else self.content
        owned = ownership.with_text(None if content is None else line_matching.split(content))
        if owned.lines is None:
            return owned
        return owned._replace(lines=moved_lines.marked(owned.lines, self._removed_elsewhere))

    def _removed_elsewhere(self) -> list[list[Line]]:
        return [lines for path, lines in self._removed().items() if path != self.path]

    def runs(self, chosen: Chosen) -> Sequence[Run]:
        """Return the runs of lines with equal owners, as they count in the version that `only` builds.

        The file's content is read only if one writer has replaced another's line.
        """
        runs = self.state.ownership.runs or ()
        if any(run.added_by and run.removed_by for run in runs) and (lines := self._recorded.lines):
            return Ownership.of(Owned(separation.as_shown(lines, chosen))).runs or ()
        return runs

    @cached_property
    def owners(self) -> Writers:
        """The writers who changed the file.

        A deleted file belongs only to whoever deleted it, even if others had removed some of its lines before.
        """
        ownership = self.state.ownership
        # The deletion of the file itself is recorded as the removal of the made-up line `EXISTS`.
        deleters = (hunk.owners for hunk in ownership.removals if EXISTS in hunk.removed)
        return NOBODY.union(*deleters) or ownership.owners

    def has_only_retractions(self, chosen: Chosen) -> bool:
        """Return true if the chosen writers have only deleted other writers' uncommitted lines.

        Their patch against HEAD then does not contain this file.
        """
        if self.base and self.base.mode != self.mode:
            return False
        has_retracted = False
        for run in self.state.ownership.runs or ():
            has_removed = any(map(chosen, run.removed_by))
            if any(map(chosen, run.added_by)) or (has_removed and not run.added_by):
                return False
            has_retracted |= has_removed
        return has_retracted

    def others(self, chosen: Chosen) -> Writers:
        """Return the file's writers that are not chosen."""
        return frozenset(one for one in self.owners if not chosen(one))

    def writers_touched_up_by(self, chosen: Chosen) -> Writers:
        """Return the other writers in whose added lines the chosen writers have renamed or reformatted something."""
        writers: Writers = frozenset()
        for run in self.state.ownership.runs or ():
            if run.removed_by or not run.touch_up or any(map(chosen, run.added_by)):
                continue
            for touch_up in run.touch_up.with_earlier():
                if not touch_up.committed and any(map(chosen, touch_up.by)):
                    writers |= run.added_by
        return writers

    def only(self, chosen: Chosen) -> Blob:
        """Return HEAD's version plus the chosen writers' changes, or the whole file if it cannot be separated."""
        if not self.others(chosen) or (lines := self.divisible_lines) is None:
            return Blob(self.mode, self.content)
        return self.part(chosen, self._with_imports(lines, chosen).selection.texts)

    def to_commit(self, lines: Sequence[Line], chosen: Chosen) -> OwnLines:
        """Select the chosen writers' changes from ``lines``, with the imports that those changes need.

        Their lines are taken as they wrote them, without other writers' uncommitted renames.
        """
        as_written = pending_renames.left_out(lines, chosen, self._other_files)
        if as_written is lines:
            return self._with_imports(lines, chosen)
        return self._with_imports(as_written, chosen, set(as_written).difference(lines))

    def _with_imports(self, lines: Sequence[Line], chosen: Chosen, needed: Collection[Line] = ()) -> OwnLines:
        if not self.others(chosen) or not any(map(chosen, self.owners)):
            return OwnLines(separation.to_commit(lines, chosen, needed), {})
        if self._lock_versions and (installed := self._lock_versions.as_left(self.path, self.state, lines, chosen)):
            return OwnLines(installed, {}, is_earlier=True)

        def staying(owners: Writers) -> Writers:
            return frozenset(filter(chosen, owners))

        shared = shared_imports.share(self.path, lines, staying, self._other_files)
        return OwnLines(separation.to_commit(shared.lines, chosen, {*needed, *shared.restored}), shared.taken)

    def renamers_in(self, content: bytes, chosen: Chosen) -> Writers:
        """Return the other writers whose uncommitted renames appear in the chosen writers' lines in ``content``."""
        lines = self.owned.lines or ()
        renamed = set(pending_renames.left_out(lines, chosen, self._other_files)).difference(lines)
        texts = set(line_matching.split(content))
        return NOBODY.union(*(line.added_by for line in renamed if not line.removed_by and line.text in texts))

    def is_shared(self, chosen: Chosen) -> bool:
        """Return true if anybody but the chosen writers has changed the file, even if only by a touch-up."""
        return bool(self.others(chosen) or self.writers_touched_up_by(lambda writer: not chosen(writer)))

    def part(self, chosen: Chosen, texts: Sequence[bytes]) -> Blob:
        """Build a version from the lines ``texts``. A changed mode is included if the chosen writers changed it."""
        # `whole` has the owners of the changes that the lines do not describe, such as a new mode.
        whole = self.owned.whole
        mode = self.mode if not whole or any(map(chosen, whole)) else self.earlier_mode
        return Blob(mode, separation.join(json_commas.mended(texts, self.content or b"")))

    def place_for(self, chosen: Chosen) -> FileWork:
        """Return the file under whose path the result of `only` belongs.

        That is this file, unless somebody other than the chosen writers renamed it. Then it is the file with the old
        name.
        """
        return self.origin.file if self.origin and not any(map(chosen, self.owned.whole)) else self

    @property
    def earlier_mode(self) -> int:
        """The mode of a text file before anybody changed it."""
        return self.original.mode if self.original else REGULAR

    def others_in(self, mode: int, content: bytes | None, chosen: Chosen) -> Writers:
        """Return the other writers whose changes are in the given version, such as a staged one.

        In doubt, return all other writers of the file.
        """
        others = self.others(chosen)
        lines, whole = self.owned.lines, self.owned.whole
        if not others or lines is None or content is None:
            return others
        if Blob(mode, content) == self.part(chosen, separation.to_commit(lines, chosen).texts):
            return NOBODY
        if Blob(mode, content) == self.part(chosen, self.to_commit(lines, chosen).selection.texts):
            return NOBODY
        changes = {*separation.writers_in(separation.align(lines, line_matching.split(content)))}
        changes |= {whole} if whole and mode != self.earlier_mode else set()
        # An empty set of owners stands for a line of unknown origin, which may be by any of the others.
        return NOBODY.union(*(owners or others for owners in changes if not any(map(chosen, owners))))


class CheckoutChanges:
    """The uncommitted changes of one checkout, without ignored and hidden files.

    Several methods adjust who counts as the owner of some lines. Those adjustments only affect this object, and are
    never stored. Every method may raise `CheckoutError`.
    """

    def __init__(self, store: Store, worktree: int, tree: WorkingTree) -> None:
        self.store = store
        self.worktree = worktree
        self.tree = tree
        self._preferred_writers_by_path: dict[str, Sequence[str]] = {}
        self._resolves_doubtful = True
        self.taken_doubts: dict[str, TakenDoubt] = {}
        self.corrected_agents: Chosen | None = None
        self._uncorrected_agents: Chosen | None = None
        self.corrected_paths: set[str] = set()
        self._viewpoint: Viewpoint | None = None

    @classmethod
    def of(cls, recorder: Recorder) -> CheckoutChanges:
        """Return the uncommitted changes in the recorder's checkout."""
        return cls(recorder.store, recorder.id, recorder.tree)

    def files(self, pathspecs: Collection[str] = ()) -> list[FileWork]:
        """Return the changed files that match ``pathspecs`` (see `matches`), sorted by path."""
        states = self.store.files(self.worktree, FileSet.NOT_IGNORED)
        return self._visible({path: states[path] for path in sorted(states) if matches(path, pathspecs)})

    def files_for_patch(self, pathspecs: Collection[str] = ()) -> list[FileWork]:
        """Return `files`, for a patch of one writer's changes that must apply to HEAD.

        Say Ana moves committed lines, and Ben replaces one at the new place. HEAD has that line only at the old place,
        so Ben's patch removes it there. It would do the same if his edit had come before the move. If Ana has deleted
        the file at the old place, the result has that path twice: as her deletion, and as Ben's edit.
        """
        files = self.files(pathspecs)
        shared = [*(file.owned.lines or ()) for file in files if len(file.owners) > 1]
        movers = NOBODY.union(*(line.added_by for line in shared if line.is_moved))
        states = {file.path: file.state for file in files}
        for file in (file for file in files if file.base and file.owners & movers and file.owned.lines):
            lines = moved_lines.removed_at_source(file.owned.lines or (), shared, movers)
            states[file.path] = replace(file.state, ownership=Ownership.of(file.owned._replace(lines=lines)))
        if not movers:
            return files
        deleted = [file for file in files if not file.mode and file.owners & movers]
        edited = [edit for file in deleted if (edit := self._before_deletion(file, shared))]
        return sorted([*self._visible(states), *edited], key=lambda file: file.path)

    def _before_deletion(self, file: FileWork, moved: Sequence[Line]) -> FileWork | None:
        """Return HEAD's version of a deleted file, without the lines that others have removed at their new place.

        ``moved`` has the lines of the files that may be that place. Return None if nobody has removed such a line.
        """
        deleters = written_by(*names_of(file.owners))
        cut = [Line(text, NOBODY, file.owners) for text in self.lines_in_head(file)]
        lines = []
        for line in moved_lines.removed_at_source(cut, moved, file.owners):
            lines.append(line._replace(removed_by=frozenset(filterfalse(deleters, line.removed_by))))
        if not (file.base and line_owners.owners(lines)):
            return None
        content = b"".join(line_owners.current(lines))
        copy = Copy(file.base.mode, len(content), blob_id(content), file.state.copy.at)
        state = replace(file.state, copy=copy, stored="", ownership=Ownership.of(Owned(lines)))
        return dataclasses.replace(file, state=state, mode=file.base.mode, load=lambda _: content)

    def file(self, path: str) -> FileWork | None:
        """Return one changed file, or None if it is unchanged, ignored or hidden."""
        state = self.store.file(self.worktree, path)
        return next(iter(self._visible({path: state})), None) if state and not state.ignored else None

    def lines(self) -> dict[str, Sequence[Line]]:
        """Return the lines of each changed text file with their owners, by path."""
        return {file.path: file.owned.lines for file in self.files() if file.owned.lines}

    def other_files(self) -> list[OtherFile]:
        """List all changed files, in the form that is needed as context for separating the changes in one of them."""

        def lines_of(file: FileWork) -> Sequence[Line]:
            if file.mode:
                return file.owned.lines or ()
            return [Line(text, NOBODY, file.owners) for text in self.lines_in_head(file)]

        return [OtherFile(file.path, file.owners, not file.base, partial(lines_of, file)) for file in self.files()]

    def take_uncertain(self, names: Sequence[str], paths: Iterable[str], *, with_doubtful: bool = True) -> None:
        """Count the uncertain changes in ``paths`` as changes of the writers ``names``, where those are candidates.

        This is for paths that a command names explicitly. Without ``with_doubtful``, changes that may be the user's
        stay uncertain.
        """
        self._preferred_writers_by_path |= dict.fromkeys(paths, names)
        self._resolves_doubtful = with_doubtful

    def set_viewpoint(self, handed: Viewpoint) -> None:
        """Count lines that were handed over to another agent, as in a handoff or takeover, as that agent's lines."""
        self._viewpoint = handed

    def take_corrections(self, chosen: Chosen) -> None:
        """Count the user's corrections of the chosen agents' lines as changes of those agents.

        As files are read, `corrected_paths` collects the paths in which this made a difference.
        """
        self.corrected_agents = chosen

    def leave_corrections(self, chosen: Chosen) -> None:
        """Count the chosen agents' lines that the user has replaced as part of those agents' changes again.

        Otherwise such a line would be missing from a commit or a copy of those agents' work.
        """
        self._uncorrected_agents = chosen

    def uncertain(self, names: Sequence[str], pathspecs: Collection[str] = ()) -> dict[str, list[str]]:
        """Find the uncertain changes that may be by ``names``, but that `written_by` does not select.

        Return their paths by the combined name of the uncertain writer, such as ``claude-1 or you``.
        """
        chosen = written_by(*names)
        paths: dict[str, list[str]] = {}
        for file in self.files(pathspecs):
            for name in names_of(owner for owner in file.others(chosen) if _resolved(owner, names) != owner):
                paths.setdefault(name, []).append(file.path)
        return paths

    def count(self, file: FileWork, chosen: Chosen) -> tuple[int, int]:
        """Return how many lines the chosen writers have added and removed. Both are 0 for a binary file."""
        if not file.mode:
            return 0, len(self.lines_in_head(file))
        added = removed = 0
        for run in file.runs(chosen):
            if any(map(chosen, run.removed_by)):
                removed += 0 if run.added_by else run.count
            elif any(map(chosen, run.added_by)):
                added += run.count
        return added, removed

    def submodules_with(self, chosen: Chosen) -> list[str]:
        """Return the paths of the submodules in which the chosen writers have changes."""
        ids_by_root = {worktree.root: worktree.id for worktree in self.store.worktrees_with_files()}
        paths = []
        for path in self.tree.submodules():
            inner_ids = (
                worktree_id
                for root, worktree_id in ids_by_root.items()
                if repo_paths.covers(self.tree.full(path), root)
            )
            states = (*self.store.files(worktree_id, FileSet.NOT_IGNORED).values() for worktree_id in inner_ids)
            if any(chosen(owner) for state in states for owner in state.ownership.owners):
                paths.append(path)
        return paths

    def lines_in_head(self, file: FileWork) -> list[bytes]:
        """Return the lines of HEAD's version of the file, or an empty list if that version is binary or too large."""
        if not file.base or not stat.S_ISREG(file.base.mode):
            return []
        content = self.tree.objects.read(file.base.id, HISTORY_MAX_FILE_BYTES) or b""
        return line_matching.split(content) if content_kinds.is_text(content) else []

    def is_hidden(self, path: str) -> bool:
        """Check whether Git hides the file's changes, by ``assume-unchanged`` or ``skip-worktree``."""
        return path in self.tree.hidden_paths()

    def is_as_recorded(self, path: str, state: FileState | None) -> bool:
        """Return true if nobody has written the file since ``state`` was recorded, or if there is no state."""
        if state is None or state.copy.mode == GITLINK:
            return True
        # The path now opens a file with a different real path, because of a symlink or of letter case.
        if self.tree.is_alias(path):
            return not state.copy.mode
        try:
            status = os.lstat(self.tree.full(path))
        except OSError:
            return not state.copy.mode
        if not state.copy.mode:
            return stat.S_ISDIR(status.st_mode)
        stamp = state.stamp
        return (status.st_mtime_ns, status.st_ctime_ns, status.st_ino) == (
            stamp.modified_ns,
            stamp.changed_ns,
            stamp.inode,
        )

    @property
    def records_modes(self) -> bool:
        """True if Git takes the executable bit from the file system (``core.filemode``)."""
        return self._supports["filemode"]

    def _visible(self, states: dict[str, FileState]) -> list[FileWork]:
        """Build a `FileWork` for each of these files, except hidden and excluded ones."""
        hidden = self.tree.hidden_paths() if any(state.base for state in states.values()) else frozenset()
        deleted = cache(self._deleted)
        others = cache(self.other_files)
        filtered = cache(lambda: filters.with_clean_filter(self.tree.root, states))
        removed = cache(self._removed_from_head)
        load = self.store.blobs.get
        locks = LockVersions(self.store, self.worktree, others)
        return [
            FileWork(
                path,
                self._with_adjusted_owners(path, state),
                self._mode(state),
                load,
                deleted,
                filtered,
                removed,
                others,
                locks,
            )
            for path, state in states.items()
            if path not in hidden and not self._is_excluded(path, state)
        ]

    def _with_adjusted_owners(self, path: str, state: FileState) -> FileState:
        """Apply the adjustments that were requested on this object, such as `take_corrections`, to a file's owners."""
        if is_chosen := self._uncorrected_agents:
            ownership = replaced_lines.added_to(
                state, lambda old: is_chosen(self._holder(old)), self.store, self.worktree, path
            )
            state = replace(state, ownership=ownership)
        if self._viewpoint and any(map(self._viewpoint.successor, state.ownership.owners)):
            state = replace(state, ownership=state.ownership.relabelled(self._viewpoint.writer))
        state = self._with_chosen_writers(path, state)
        if doubt := self.taken_doubts.get(path):
            state = replace(state, ownership=doubt.applied_to(state.ownership))
        if self.corrected_agents is None:
            return state
        ownership = state.ownership.with_corrections_given_to(self.corrected_agents)
        if state.ownership.has_corrections_of(self.corrected_agents):
            self.corrected_paths.add(path)
        return replace(state, ownership=ownership)

    def _holder(self, writer: Writer) -> Writer:
        """Return whose lines ``writer``'s lines are now. After a handoff or a takeover, that is the recipient."""
        return self._viewpoint.writer(writer) if self._viewpoint else writer

    def _with_chosen_writers(self, path: str, state: FileState) -> FileState:
        """Give the file's uncertain changes to the writers that were chosen for it. `TurnWork` overrides this."""
        names = self._preferred_writers_by_path.get(path) or self._preferred_writers_by_path.get(glob.escape(path))
        if not names:
            return state

        def taken(writer: Writer) -> Writer:
            return _resolved(writer, names) if self._resolves_doubtful or not writer.is_doubtful else writer

        return replace(state, ownership=state.ownership.relabelled(taken))

    def _deleted(self) -> list[Origin]:
        states = self.store.files(self.worktree, FileSet.WITHOUT_BLOB_NOT_IGNORED)
        gone = self._visible({path: state for path, state in states.items() if not state.copy.mode})
        return [Origin(file, texts) for file in gone if (texts := self.lines_in_head(file))]

    def _removed_from_head(self) -> dict[str, list[Line]]:
        removed = {}
        for file in self.files():
            if file.mode:
                removed[file.path] = moved_lines.removed_from_head(file.state.ownership)
            else:
                removed[file.path] = [Line(text, NOBODY, file.owners) for text in self.lines_in_head(file)]
        return removed

    def _is_excluded(self, path: str, state: FileState) -> bool:
        """Return true for a new path that is not anybody's change.

        Examples are a placeholder file that a sandbox creates, and a nested repository such as a worktree inside this
        one.
        """
        if state.base:
            return False
        # Git does not see a file in a submodule that is not checked out. Committing it would delete the submodule.
        if path.startswith(self._submodule_prefixes):
            return True
        return state.copy.is_mount_point or (state.copy.mode == GITLINK and path not in self.tree.submodules())

    def _mode(self, state: FileState) -> int:
        """Return the mode that Git would record, given ``core.filemode`` and ``core.symlinks``."""
        mode, base = git_mode(state.copy.mode), TreeEntry.of_key(state.base)
        earlier = base.mode if base else REGULAR
        if mode == earlier or not stat.S_ISREG(mode):
            return mode
        if stat.S_ISLNK(earlier):
            return mode if self._supports["symlinks"] else earlier
        return mode if self._supports["filemode"] or not stat.S_ISREG(earlier) else earlier

    @cached_property
    def _submodule_prefixes(self) -> tuple[str, ...]:
        prefixes = []
        for path in self.tree.declared_submodules():
            entry = self.tree.objects.entry(refs.head(self.tree.git_dir), path)
            if entry and entry.mode == GITLINK:
                prefixes.append(f"{path}/")
        return tuple(prefixes)

    @cached_property
    def _supports(self) -> dict[str, bool]:
        config = git_config.cached(self.tree.git_dir)
        entries = {key: config.last(f"core.{key}") for key in ("filemode", "symlinks")}
        return {key: entry is None or bool(settings.boolean(entry.value)) for key, entry in entries.items()}
