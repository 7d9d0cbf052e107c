"""Find the changes that would stay after an undo but depend on the undone changes, and name who made them.

Say Ana adds `def total():` to a.py, and Ben adds a call of it to b.py. Undoing Ana's change would break Ben's. The
function `divide` finds such dependencies. It takes a `Cut` for each file: the file's lines, and which of them the
result keeps. `DependencyFinder.cuts` builds these, and `DependencyFinder.conflicts` reports the dependencies.

Here b.py is a "bystander": a changed file that the undo does not write. Ben is a "builder": an agent, the user or a
turn (an agent's work on one prompt) that made a dependent change.

The "draft" is the undo to check. By path, it has the ``steps`` that write the files, and their ``cuts``. If a file goes
back to a version that it once had, ``draft.earlier`` has the period in which it had that version.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property

import msgspec

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.separability import file_cuts, names, needed_files
from synapse_git.changes.separability.cuts import DOUBTS, Cut, Dependency, Paths
from synapse_git.changes.separability.divide import divide
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork, names_of
from synapse_git.changes.uncommitted.separation import KeptLines
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.turn_choice import LATER, ChosenTurns
from synapse_git.changes.undo.follow.changed_files import ChangedFiles
from synapse_git.changes.undo.model import hunks
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.request import KeptChange
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.records import EntryKind
from synapse_git.languages import parsers

_SHOWN_LINES = 6


class DependencyFinder:
    """Finds the changes that depend on one draft of an undo. Methods may raise `CheckoutError`."""

    def __init__(self, work: CheckoutChanges, choice: Choice, draft: Draft) -> None:
        self._work = work
        self._choice = choice
        self._draft = draft
        self._versions = FileVersions(work.store, work.tree, HISTORY_MAX_FILE_BYTES)
        # When the undone changes began. `choice.turns` is None if all of a writer's changes are undone.
        self._began_at = choice.turns.start if choice.turns else _first_change_at(draft)
        self._changed_since = ChangedFiles(work, self._versions, self._began_at)
        # True if HEAD may have some of the undone changes, as in `undo 3 --committed`.
        self._is_committed = any(step.is_committed for step in draft.steps.values())
        self._undone_paths = {*draft.steps, *draft.cuts}

    def cuts(self) -> list[Cut]:
        """Return the cuts to check: those of the undo's files, and of bystanders that may use their names."""
        if self._is_rewind():
            return []
        cuts = []
        for path, cut in self._draft.cuts.items():
            # If c.py called `total()` before the turn defined it, the undo does not break that call. So if a file goes
            # back to a version from before the undone changes, its use of names is not checked.
            span = self._draft.earlier.get(path)
            is_older = span is not None and span.start <= self._began_at
            cuts.append(replace(cut, may_depend=not is_older))
        if self._is_committed:
            # `related` keeps only the bystanders that may depend on the undo's files through a name, or the reverse.
            return cuts + names.related(cuts, list(self._bystanders_by_diff()))
        return [*cuts, *self._bystanders_by_owners()]

    def conflicts(self, cuts: Sequence[Cut]) -> list[KeptChange]:
        """List each dependent change, with the writers or turns that made it."""
        by_path = {cut.path: cut for cut in cuts}
        conflicts = []
        dependencies = divide(self._work, cuts)
        # Also find the changes that need a file which the undo deletes, in the files that have no dependency yet.
        dependent_paths = {dependency.path for dependency in dependencies}
        for dependency in needed_files.find_dependencies(self._work, cuts, self._removed_files):
            if dependency.path not in dependent_paths:
                dependencies.append(dependency)
        for dependency in dependencies:
            # `DOUBTS` are the reasons of the dependencies that are only suspected, such as Ben's use of a name that
            # Ana's undone change defines. A request with `ignores_names` accepts those.
            if dependency.reason not in DOUBTS or not self._choice.request.ignores_names:
                conflicts.append(self._conflict(dependency, by_path[dependency.path]))
        return conflicts

    @cached_property
    def _removed_files(self) -> list[FileWork]:
        """The uncommitted new files that the undo deletes."""
        deleted = {path for path, step in self._draft.steps.items() if step.deletes}
        return [file for file in self._work.files() if file.path in deleted and not file.base] if deleted else []

    def _is_rewind(self) -> bool:
        """Return true if the whole checkout goes back to a state that it once had.

        That is so if the last turn is undone, and nobody has changed any file since it began. Nothing in such a state
        can depend on the undone changes, so no check is needed.
        """
        draft = self._draft
        # It is no rewind if only some hunks were picked (`is_narrowed`), or if a file gets a version that it never had.
        if draft.is_narrowed or not self._undone_paths <= draft.earlier.keys():
            return False
        if not draft.earlier:
            return True
        first_change_at = _first_change_at(draft)
        # Say Ana edits a.py at 10:00, Ben edits b.py at 10:05, and Ana edits b.py at 10:10. Her undo gives b.py its
        # version of 10:05, which never existed together with the earlier a.py.
        if any(span.start > first_change_at for span in draft.earlier.values()):
            return False
        # Every file that has changed since must go back too.
        if self._is_committed:
            return all(change.after.path in draft.steps for change in self._changed_since.files)
        return all(
            file.path in draft.steps or self._had_same_content_at(file, first_change_at) for file in self._work.files()
        )

    def _had_same_content_at(self, file: FileWork, moment: float) -> bool:
        """Return true if the file had its current content at the Unix time ``moment``."""
        copy = file.state.copy
        # `copy.at` is the time since which the file has had its current content.
        if copy.at <= moment:
            return True
        # The file was written since. But an undo of later turns may have brought the old content back.
        copy_then = None
        for stored in self._work.store.entries_of(self._work.worktree, file.path):
            if stored.entry.at < moment:
                break
            # Entries come newest first. `before` is None if the file equalled HEAD's version.
            copy_then = stored.entry.before
        return copy_then is not None and (copy_then.mode, copy_then.blob) == (copy.mode, copy.blob)

    def _bystanders_by_owners(self) -> Iterator[Cut]:
        """Yield a cut for each uncommitted bystander that may share a name, a package or moved code with the undo.

        The cut keeps the file as it is. The history has recorded the "owners" of its lines, who added or removed each.
        `strip` removes the undone writer from a set of owners.
        """
        strip = self._choice.strip
        files = self._work.files()
        staying = (file for file in files if file.path not in self._undone_paths)
        may_use_removed_files = needed_files.possible_users(staying, self._removed_files)
        for file in file_cuts.relevant(files, {*self._undone_paths, *may_use_removed_files}):
            lines = None if file.path in self._undone_paths else file_cuts.lines_of(self._work, file)
            if lines is None:
                continue
            # Only Ana's `def total():` was chosen, and her call of it in this file stays. Relabel her changes here as
            # another writer's, so that they are checked too.
            has_unchosen_changes = self._draft.is_narrowed and strip(file.owners) != file.owners
            if has_unchosen_changes:
                lines = hunks.only_at([], lines, strip)
            selection = KeptLines(lines, [not line.removed_by for line in lines])
            yield Cut(
                file_cuts.paths_of(file),
                selection,
                content=separation.join(selection.texts),
                stays=lambda owners: bool(strip(owners)),
                # The result is the file as it is now, so it is a version that the file has really had.
                is_earlier=True,
                # If the file is unchanged since the undone changes began, its lines cannot have been built on them.
                may_depend=has_unchosen_changes or not self._had_same_content_at(file, self._began_at),
            )

    def _bystanders_by_diff(self) -> Iterator[Cut]:
        """Yield a cut that keeps every line for each bystander in the same family of languages as a file of the undo.

        This is for an undo of committed changes. Committed lines have no recorded owners, so each file is compared with
        its version from before the turns. The differences get `LATER`, the placeholder for an unknown writer.
        """
        families = {parsers.family(path) for path in self._undone_paths} - {""}
        if not families:
            return
        for old, new, _ in self._changed_since.files:
            if new.path in self._undone_paths or parsers.family(new.path) not in families:
                continue
            content = self._content(new)
            lines = hunks.by_diff(self._content(old), content, frozenset({LATER}))
            # A version whose `mode` is 0 is a missing file, and has the path ''.
            path_now = new.path if new.mode else ""
            paths = Paths(base=old.path if old.mode else "", result=path_now, whole=path_now)
            selection = KeptLines(lines, [not line.removed_by for line in lines])
            yield Cut(paths, selection, content, stays=lambda _: True, is_earlier=True)

    def _conflict(self, dependency: Dependency, cut: Cut) -> KeptChange:
        """Describe a dependency for the report, with its builders and the text of the dependent lines."""
        # Git's three-way merge gives another result than the line owners do. No builder is to blame for that.
        if dependency.reason == "unverified":
            return KeptChange(dependency.path, "unverified", detail=dependency.detail)
        # `dependency.kept` are the writers whose changes stay, such as Ben, who added the call. Ana's hunks that were
        # not picked have been relabelled as another writer's, and `real_writer` makes them hers again.
        builders = frozenset(map(hunks.real_writer, dependency.kept))
        # `paths.base` is '' for a new file. The whole of such a file is one change, so a dependency in it is reported
        # at line 1. The first line that a builder added is more useful.
        if dependency.line == 1 and not cut.paths.base:
            dependency = dependency._replace(line=_first_line_by(cut, dependency.kept))
        texts = _texts_at(cut, dependency.line)
        if turns := self._choice.turns:
            # The report should say "turn 4 uses `total`", so that the user can undo that turn too. But a cut has turns
            # as owners only for the undo's own files, and even there the owner may be unknown (`LATER`). Otherwise,
            # look up the line's writer in the history.
            knows_turns = dependency.path in self._draft.cuts and LATER not in builders
            if texts and not knows_turns:
                builders |= self._writer_of(turns, dependency.path, texts[0])
            conflict = turns.built_on(dependency.path, builders, dependency.line, dependency.detail)
        else:
            conflict = KeptChange(dependency.path, "built_on", names_of(builders), dependency.line, dependency.detail)
        lines = [text.decode(errors="replace") for text in texts]
        # "unparsed" means that the changes are merely adjacent, in a file for which there is no parser.
        return msgspec.structs.replace(conflict, lines=lines, neighbour=dependency.reason == "unparsed")

    def _writer_of(self, turns: ChosenTurns, path: str, text: bytes) -> Writers:
        """Return the turn or writer that last added a line with this text.

        The result is empty if that is one of the undone turns, or if the history does not show it.
        """
        for stored in self._work.store.entries_of(self._work.worktree, path):
            if stored.entry.at < self._began_at:
                break
            if stored.entry.kind is not EntryKind.EDIT:
                continue
            change = self._versions.change(stored)
            before, after = self._content(change.before).splitlines(), self._content(change.after).splitlines()
            if after.count(text) > before.count(text):
                return turns.strip(frozenset({turns.writer_of(stored)}))
        return NOBODY

    def _content(self, version: VersionRef) -> bytes:
        blob = self._versions.load(version) or MISSING
        return (blob.content or b"").replace(b"\r\n", b"\n")


def _first_change_at(draft: Draft) -> float:
    """Return a Unix time that is no later than the first undone change."""
    # `span.end` is when a file's earlier version was replaced. `state.since` is when a file began to differ from HEAD.
    times = [span.end for span in draft.earlier.values()]
    for path, step in draft.steps.items():
        if step.state and path not in draft.earlier:
            times.append(step.state.since)
    return min(times, default=0.0)


def _first_line_by(cut: Cut, builders: Writers) -> int:
    """Return the number of the first line that one of ``builders`` added, or 1 if there is none."""
    # `cut.lines` includes removed lines. `cut.whole.indexes` has the positions of those that the file has now.
    for number, index in enumerate(cut.whole.indexes, 1):
        if cut.lines[index].added_by & builders:
            return number
    return 1


def _texts_at(cut: Cut, number: int) -> list[bytes]:
    """Return the consecutive changed lines that begin at line ``number``, up to ``_SHOWN_LINES`` of them."""
    if not number:
        return []
    texts = []
    for index in cut.whole.indexes[number - 1 : number - 1 + _SHOWN_LINES]:
        if not line_owners.is_changed(cut.lines[index]):
            break
        texts.append(cut.lines[index].text.rstrip(b"\r\n"))
    return texts
