"""Find the user's lines that an agent put into a commit, and that are now in no file and on no branch.

Say an agent makes a temporary commit that includes the user's uncommitted lines. Such lines are called "parked". If a
rebase or a reset then drops that commit, the lines are lost. The edit history does not notice the loss, because the
file matches HEAD both before and after.

Lines are compared by "fingerprint": their text without what a formatter changes.
"""

from collections.abc import Iterator, Sequence
from itertools import takewhile

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.history.lines import conflict_markers, line_matching
from synapse_git.history.lines.line_matching import is_significant, unwrapped
from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.recording.losses.other_files import OtherFiles
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.parked_lines import Parked
from synapse_git.history.storage.store import Stored
from synapse_git.repo import commit_lists, git, uncommitted

_MAX_COMMITS = 100
_MAX_OTHER_NAMES = 200


def find(recorder: Recorder, parked: Parked, known_tips: Sequence[str]) -> list[Undone]:
    """Return the parked lines that have vanished, unless they were removed on purpose or another report covers them.

    ``known_tips`` are dropped commits whose loss the user has approved or already knows about. Lines in those commits
    are not returned.

    Raises: CheckoutError.
    """
    search = _Search(recorder, parked)
    for version in search.places(known_tips):
        search.rule_out(version)
        if not search.missing:
            return []
    entries = recorder.store.entries_of(recorder.id, parked.path)
    # Look only at the changes that were recorded after the lines were parked.
    for stored in takewhile(lambda stored: stored.id > parked.after_entry, entries):
        search.missing -= search.explained_by(stored)
    hunks = []
    for hunk in parked.hunks:
        if texts := tuple(text for text in hunk.added if text in search.missing):
            hunks.append(Undone(hunk.owners, texts))
    # Lines that were recently added to another file have not vanished.
    return OtherFiles(recorder.store, recorder.id).not_copied(parked.path, hunks)


class _Search:
    """A search for one file's parked lines. ``missing`` has the fingerprints of the lines not found so far."""

    def __init__(self, recorder: Recorder, parked: Parked) -> None:
        self.missing = {text for hunk in parked.hunks for text in hunk.added if is_significant(text)}
        self._recorder = recorder
        self._parked = parked
        self._versions = FileVersions(recorder.store, recorder.tree, HISTORY_MAX_FILE_BYTES)

    def places(self, known_tips: Sequence[str]) -> Iterator[VersionRef]:
        """Yield the file versions that may contain the lines, the likeliest first."""
        store, tree, head = self._recorder.store, self._recorder.tree, self._recorder.head
        path, old_head = self._parked.path, self._parked.head
        in_head = self._at(head, path)
        yield in_head
        for worktree in store.worktrees_with_files():
            if state := store.file(worktree.id, path):
                yield VersionRef.of_copy(path, state.copy)
        revisions = ["--branches", "--remotes", "--tags", "HEAD", *known_tips]
        if old_head:
            revisions.append(f"^{old_head}")
        commits = commit_lists.ids(
            git.offline(tree.root),
            *revisions,
            pathspecs=uncommitted.specs([path]),
            full_history=True,
            limit=_MAX_COMMITS,
            missing="skip",
        )
        for commit in commits:
            yield self._at(commit, path)
        if old_head and head and not in_head.mode:  # commits may have renamed the file
            new_names = [name for name in tree.between(old_head, head) if not tree.objects.entry(old_head, name)]
            for name in new_names[:_MAX_OTHER_NAMES]:
                yield self._at(head, name)

    def rule_out(self, version: VersionRef) -> None:
        self.missing -= self._found_in(version)

    def explained_by(self, stored: Stored) -> set[bytes]:
        """Return the fingerprints of the lines whose absence this recorded change explains.

        The change explains a line if it is on record as having lost or stashed the line. It also explains a line that
        the user removed, or that an agent edited away outside of a merge conflict.
        """
        entry = stored.entry
        on_record = set[bytes]()
        # `status` is empty if the change removed nothing, or if what it removed is back.
        for hunk in (*entry.lost, *entry.stashed) if stored.status else ():
            if any(owner.how != "git" for owner in hunk.owners):
                on_record.update(hunk.added)
        change = self._versions.change(stored)
        removed = self._found_in(change.before) - self._found_in(change.after)
        # A writer without agents is the user.
        if not entry.writer.agents:
            return on_record | removed
        # It was no edit if Git made the change, or if the file matched HEAD afterwards (`clean`).
        if entry.author.how == "git" or entry.clean:
            return on_record
        before = line_matching.split(self._content(change.before))
        # If the writer is only a guess, the command may not have been an edit: `git checkout COMMIT -- FILE` just
        # replaces the file. So a removed line counts only if a similar line took its place.
        if entry.writer.is_guess:
            removed = _edited(removed, before, line_matching.split(self._content(change.after)))
        return on_record | (removed - conflict_markers.scaffolding(before, with_sides=True))

    def _found_in(self, version: VersionRef) -> set[bytes]:
        """Return the missing lines that ``version`` contains, even if they were reformatted or wrapped."""
        content = self._content(version)
        found = self.missing.intersection(map(line_matching.fingerprint, line_matching.split(content)))
        code = unwrapped(content)
        return found | {text for text in self.missing - found if unwrapped(text) in code}

    def _content(self, version: VersionRef) -> bytes:
        return (self._versions.load(version) or MISSING).content or b""

    def _at(self, commit: str, path: str) -> VersionRef:
        return VersionRef.of_git(path, self._recorder.tree.objects.entry(commit, path))


def _edited(removed: set[bytes], before: Sequence[bytes], after: Sequence[bytes]) -> set[bytes]:
    """Return the fingerprints in ``removed`` for which ``after`` has gained a similar line."""
    old = sorted(removed)
    gained = sorted(map(line_matching.fingerprint, set(after) - set(before)))
    return {old[index] for index, _ in line_matching.similar_pairs(old, gained)}
