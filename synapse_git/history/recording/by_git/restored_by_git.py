"""Find the earlier writers of lines that Git brings back from a commit or from the stash.

If Ana runs ``git reset --soft HEAD~`` or ``git stash pop``, uncommitted lines appear that she may not have written.
Such lines keep their earlier writer. If that writer is unknown, they belong to the user. Start at `GitReturns.follow`.

A `Draft` is a change of one file that is about to be recorded. Its "fresh" lines have just changed, and have no owner
yet. Appending a hunk (an `Undone`) to ``draft.returned`` gives the matching fresh lines to that hunk's owners. Lines
are compared by "fingerprint": their text without what a formatter changes.

In ``draft.reading``, ``base`` is HEAD's version, and ``mode`` is 0 if the file is missing. ``old`` is the file's last
record, which exists only if the file had uncommitted changes. A writer without ``agents`` is the user. A writer with
``how == "git"`` has only had Git write the lines, as in a merge.
"""

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property, lru_cache
from itertools import groupby, islice

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.agents.actor import Actor
from synapse_git.history.lines import line_order, line_owners, same_file
from synapse_git.history.lines.line_matching import equal_pairs, fingerprint, is_significant
from synapse_git.history.lines.line_owners import FRESH, Undone
from synapse_git.history.lines.writers import NOBODY, PERSON, CallKind, Writer, Writers
from synapse_git.history.recording.by_git import committed_lines
from synapse_git.history.recording.checkout.head_path import HeadPath
from synapse_git.history.recording.checkout.reading import has_content, may_be_from_git
from synapse_git.history.recording.checkout.stashes import MAX_STASHES, Stash, StashCommit, Stashes
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft, content_in_git, recorded_content
from synapse_git.history.recording.losses import returned_lines
from synapse_git.history.storage import file_owners, makers, turns
from synapse_git.history.storage.file_owners import EXISTS, Owned, Ownership
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.repo import ancestry, commit_lists, git, uncommitted
from synapse_git.repo.git_objects import GITLINK, TreeEntry

_BY_USER: Writers = frozenset({PERSON})
_BY_GIT: Writers = frozenset({Writer(how="git")})
# When a file may have been renamed, try at most this many paths that HEAD lacks as its other name.
_MAX_RENAMED = 20


class GitReturns:
    """Finds the earlier writers of lines that Git brings back.

    An instance serves one pass of the recorder over ``tree``, whose HEAD went from ``old_head`` to ``head``. Methods
    may raise `CheckoutError`.
    """

    def __init__(self, store: Store, tree: WorkingTree, stashes: Stashes, old_head: str, head: str) -> None:
        self._store = store
        self._tree = tree
        self._stashes = stashes
        self._old_head = old_head
        self._head = head
        self.head_path = HeadPath(tree.git_dir, old_head)

    def follow(self, draft: Draft) -> None:
        """Give the lines that a reset or a stash pop has brought into the file back to their writers.

        Call this after `ReturnedLines.follow`, which knows the owners of lines that were stashed while the history was
        recording.
        """
        if draft.reading.clean or draft.reading.ignored or draft.cause.writer.how == "git":
            return
        # ``changed`` is false if only HEAD has moved, and the file is the same.
        if self._follow_reset(draft) or not draft.changed:
            return
        self._follow_stash(draft)
        if draft.cause.writer.agents:
            self._follow_new_base(draft)
            # Lines have come back from a stash of the file under an earlier name, or from a commit in which the agent
            # had put the user's lines.
            if draft.unstashed or draft.unparked:
                _credit_git_for_others(draft)
            _keep_replacements_whole(draft)

    def note_committed(self, draft: Draft, state: FileState | None) -> None:
        """Remember who wrote the lines of this file that have just been committed.

        ``state`` is the file's new record, which has the changes that are still uncommitted.
        """
        reading = draft.reading
        # HEAD's version has changed since the file's last record.
        if reading.old and reading.old.base != reading.base_key:
            before = reading.old.ownership.with_text(draft.old.texts)
            if draft.old.mode and not draft.new.mode:  # the commit has a deletion, and not the recorded lines
                before = Owned(None, frozenset({draft.cause.writer}))
            after = state.ownership.with_text(draft.new.texts) if state else None
            committed_lines.record(self._store, draft.path, reading.base_key, before, after)

    # ---- HEAD has moved, and the file has kept its content ----

    def give_back_renamed(self, worktree: int, drafts: Sequence[Draft]) -> None:
        """Restore the writers of lines that a reset has uncommitted after their file was renamed.

        Say Ana commits lines in a.py, and Ben renames the file to b.py without committing. All of b.py is then recorded
        as added by Ben. If a reset now removes Ana's commit, her lines in b.py must be hers again.

        The reset does not change b.py, so only a.py has a draft. This method updates the stored record of b.py, and
        must be called after ``drafts`` are stored.
        """
        deleted = []
        for draft in drafts:
            state = draft.reading.old
            if state and state.base != draft.reading.base_key and not (draft.old.mode or draft.new.mode):
                deleted.append((draft, state.ownership.owners))
        if not (deleted and self.head_path.has_reset and self._has_old_head):
            return
        states = self._store.files(worktree, FileSet.NOT_IGNORED)
        new_files = {path: state for path, state in states.items() if not state.base}
        for draft, movers in deleted:
            previous = self._tree.objects.entry(self._old_head, draft.path)
            committed = content_in_git(self._tree.objects, previous).texts
            name = os.path.basename(draft.path)
            for path in sorted(new_files, key=lambda path: os.path.basename(path) != name)[:_MAX_RENAMED]:
                texts = recorded_content(new_files[path], self._store.blobs).texts
                if committed and texts and same_file.is_same(committed, texts):
                    state = new_files.pop(path)
                    owned = self._with_lines_returned(draft, previous, state.ownership.with_text(texts), movers)
                    self._store.put_file(worktree, path, replace(state, ownership=Ownership.of(owned)))
                    break

    def _with_lines_returned(self, deleted: Draft, previous: TreeEntry | None, moved: Owned, movers: Writers) -> Owned:
        """Return the renamed file's owners, with the lines of the reset commit given to their earlier writers.

        Args:
            deleted: the draft for the file's old name.
            previous: the file's version in the commit that was reset.
            moved: the line owners under the file's new name.
            movers: the writers who renamed the file.
        """
        if moved.lines is None:
            return moved
        added = Counter(self._change(deleted.reading.base, previous).added)
        writers_by_text: dict[bytes, list[Writers]] = {}
        for hunk in self._with_earlier_writers(deleted, previous, added, Counter(), is_whole=False):
            for text in hunk.added:
                writers_by_text.setdefault(text, []).append(hunk.owners)
        lines = list(moved.lines)
        # A bracket or blank line that the commit added has the same text as lines that are still committed. Use a diff
        # against HEAD to skip the committed lines.
        in_head = content_in_git(self._tree.objects, deleted.reading.base).texts or ()
        unchanged = {index for _, index in equal_pairs(in_head, [line.text for line in lines])}
        for index, line in enumerate(lines):
            earlier_writers = writers_by_text.get(fingerprint(line.text))
            if earlier_writers and index not in unchanged and line_order.overlap(line.added_by, movers):
                lines[index] = line._replace(added_by=earlier_writers.pop(0))
        return moved._replace(lines=lines)

    def _follow_reset(self, draft: Draft) -> bool:
        """Restore the writers of changes that HEAD had until now. Return true if the file has any such changes.

        That happens after ``git reset --soft``, or after an amend that drops changes from the commit.
        """
        # The new content cannot come from a reset if an edit tool (``exact``), an undo or a recovery (``restores``)
        # wrote it.
        may_be_reset = draft.changed and not (draft.cause.exact or draft.cause.restores)
        commits = self.head_path.reset_commits(draft.cause.began) if may_be_reset else []
        if self._old_head not in ("", self._head, *commits) and self._has_old_head:
            commits.append(self._old_head)
        return any(self._follow_reset_of(commit, draft) for commit in commits)

    def _follow_reset_of(self, commit: str, draft: Draft) -> bool:
        """Do the work of `_follow_reset` for one ``commit`` that HEAD has left."""
        reading = draft.reading
        previous = self._tree.objects.entry(commit, draft.path)
        # After a switch of branches, an ordinary fix may well make the file equal to its version on the previous
        # branch. That is not a reset.
        if previous == reading.base or (not reading.old and self.head_path.has_only_switched):
            return False
        is_untouched = not draft.changed or (not reading.old and _is_version(draft, previous))
        added, removed = _fresh_lines(draft)
        # The branch has moved without updating the files, as by `git update-ref`. Nobody made this difference.
        if is_untouched and not reading.old and commit == self._old_head and self._has_left_files_behind:
            draft.returned.append(_hunk(_BY_GIT, added, removed, is_whole=True))
            draft.cause = draft.cause._replace(writer=replace(draft.cause.writer, how="git"))
            return True
        if not is_untouched:
            change = self._change(reading.base, previous)
            # Editing lines that were just committed can look like part of a reset. If HEAD has only gained commits, no
            # reset has taken place.
            if not change.is_in(added, removed) or self.head_path.has_only_advanced:
                return False
            added, removed = added & Counter(change.added), removed & Counter(change.removed)
        draft.returned += self._with_earlier_writers(draft, previous, added, removed, is_whole=is_untouched)
        _credit_git(draft)
        return True

    def _with_earlier_writers(
        self,
        draft: Draft,
        previous: TreeEntry | None,
        added: Counter[bytes],
        removed: Counter[bytes],
        *,
        is_whole: bool,
    ) -> list[Undone]:
        """Split the ``added`` and ``removed`` lines into hunks, by who had committed them.

        Lines whose writer is found are taken out of the two counters. The last hunk has the remaining lines.

        Args:
            previous: the file's version in the commit that was reset.
            is_whole: these lines are all the new changes of the file.
        """
        commits = committed_lines.since(self._store, draft.path, draft.reading.base_key)
        hunks = [self._hunk_now(hunk, commit.at, draft) for commit in commits for hunk in commit.take(added, removed)]
        hunks += self._take_reverts(draft, previous, added, removed)
        # The combined diff of several commits may differ from their separate diffs: it may pick other brackets, or show
        # a line as moved (removed and added). If only such lines remain, they go to a known writer of the commits.
        # Otherwise the remaining lines go to the user.
        is_explained = not any(map(is_significant, (added - removed) + (removed - added)))
        previous_id = previous.id if previous else ""
        has_known_writer = bool(hunks) or (bool(commits) and commits[0].base.partition(" ")[2] == previous_id)
        rest_owners = _BY_USER
        if is_explained and has_known_writer:
            rest_owners = hunks[0].owners if hunks else self._owners_now(commits[0].owners, commits[0].at, draft)
        return [*hunks, _hunk(rest_owners, added, removed, is_whole=is_whole)]

    def _take_reverts(
        self, draft: Draft, previous: TreeEntry | None, added: Counter[bytes], removed: Counter[bytes]
    ) -> Iterator[Undone]:
        """Yield a hunk for each ``git revert`` by an agent that the reset has uncommitted.

        The hunk's lines are taken out of ``added`` and ``removed``. A revert commits at once, so the history never saw
        its lines uncommitted, and `committed_lines` has no record of them.
        """
        objects = self._tree.objects
        for revert, parent in self.head_path.reverts:
            before, after = objects.entry(parent, draft.path), objects.entry(revert.commit, draft.path)
            maker = makers.of(self._store, "commit", revert.commit) if before != after else None
            if not maker or not maker.agent or not self._is_uncommitted(revert.commit, draft):
                continue
            change = self._change(before, after)
            revert_added, revert_removed = added & Counter(change.added), removed & Counter(change.removed)
            added -= revert_added
            removed -= revert_removed
            is_whole_change = (before, after) == (draft.reading.base, previous)  # a deletion has no lines
            if revert_added or revert_removed or is_whole_change:
                owners = self._owners_now(frozenset({Writer((maker.agent,))}), maker.at, draft)
                yield _hunk(owners, revert_added, revert_removed)

    def _is_uncommitted(self, commit: str, draft: Draft) -> bool:
        """Return true if a reset has just taken ``commit`` off the branch."""
        tips = [self._old_head, *self.head_path.reset_commits(draft.cause.began)]
        taken_off = commit_lists.ids(git.offline(self._tree.root), *filter(None, tips), "^HEAD", missing="skip")
        return commit in taken_off

    @cached_property
    def _has_left_files_behind(self) -> bool:
        """Return true if the branch has gained commits without the files being updated.

        The files then differ from HEAD although nobody has edited them. A move back to an ancestor does not count: like
        a soft reset, it uncommits somebody's work.
        """
        if not self._head or not self.head_path.has_bypassed_files(self._head):
            return False
        return not ancestry.contains(git.offline(self._tree.root), self._old_head, self._head)

    @cached_property
    def _has_old_head(self) -> bool:
        """Return true if the previous HEAD commit still exists. It may be missing in a new clone at the same path."""
        return self._tree.objects.read(self._old_head, 1 << 30) is not None

    def _follow_new_base(self, draft: Draft) -> None:
        """Credit the change to Git if Git has only carried the uncommitted changes over to other commits.

        ``git pull --autostash`` is an example.
        """
        reading = draft.reading
        # ``undone`` has the uncommitted changes that the write took out. If there are any, not all were carried over.
        if draft.undone or draft.owned.lines is None:
            return
        if reading.old:
            is_carried = reading.old.base != reading.base_key and not any(_fresh_lines(draft))
        elif reading.base and self._old_head != self._head:  # the commits have renamed the file
            is_carried = file_owners.assign_fresh(draft.owned, FRESH, draft.returned).owners.isdisjoint(FRESH)
        else:
            return
        if is_carried and not self.head_path.has_commit:
            _credit_git(draft)

    # ---- the stash ----

    def _follow_stash(self, draft: Draft) -> None:
        """If the draft's change comes from a stash entry, give its lines back to their writers."""
        if not self._may_have_popped(draft) or (not draft.reading.base and _has_only_new_layout(draft)):
            return
        added, removed = _fresh_lines(draft)
        for stash, base, stashed in self._stashed_versions(draft):
            # Skip an entry that did not change this file, or whose version is committed by now.
            if stashed in (base, draft.reading.base):
                continue
            is_stashed_version = not draft.reading.old and _is_version(draft, stashed)
            # If the entry edits a file that HEAD lacks, Git leaves the whole file. Only the edit is the entry's change.
            is_whole = is_stashed_version and bool(draft.reading.base or not base)
            change = _hunk(NOBODY, added, removed) if is_whole else self._change(base, stashed)
            is_applied = is_stashed_version or (change.size and _contains(added, removed, change))
            # Use only an entry that existed before the call began. A newer entry holds only lines that the history
            # already knows, and lines that the call itself has written.
            if is_applied and self._existed_at(stash) < (began := draft.cause.began or draft.reading.changed_at):
                since = began if draft.reading.mode else self._end_of_stash(draft, stash)
                if not returned_lines.is_typed_over_stash(self._tree, draft, [change], since=since):
                    if is_stashed_version and not is_whole:
                        draft.returned.append(Undone(frozenset({draft.cause.writer}), removed=(EXISTS,)))
                    self._give_to_maker(draft, stash, change, is_whole=is_whole)
                return

    def _existed_at(self, stash: Stash) -> float:
        """Return the earliest Unix time at which the stash entry is known to have existed.

        Say Ana stashes, and within the same second the user pops her entry in a new worktree. That worktree's recorder
        first sees the entry after the pop, and the entry's date has only whole seconds. So ``stash.seen`` is later than
        the pop. But Ana was recorded as the entry's maker when her call ended.
        """
        maker = makers.of(self._store, "stash", stash.commit.id)
        return min(stash.seen, maker.at) if maker else stash.seen

    def _end_of_stash(self, draft: Draft, stash: Stash) -> float:
        """Return a Unix time by which the ``git stash`` command had finished.

        The caller uses it in place of the time at which the file was deleted, which is not known. The stash entry's
        date alone can be too early, because ``git stash`` writes the index after it has made its commit.
        """
        entries = (stored.entry for stored in self._store.entries_in_any_worktree(draft.path))
        recorded_at = [entry.at for entry in entries if entry.stash == stash.commit.id]
        return max(stash.seen, min(recorded_at, default=0.0))

    def _may_have_popped(self, draft: Draft) -> bool:
        """Return true if this change may come from applying a stash entry.

        The test is stricter for a change by the user: there must be signs that Git wrote the file. Otherwise lines that
        the user wrote could go to the agent that made the entry.
        """
        if not self._stashes.recent():
            return False
        if draft.cause.writer.agents:
            # `TYPES` means that the call's command line cannot apply a stash entry.
            return draft.cause.kind is not CallKind.TYPES
        # Git restores untracked files from the stash without writing the index.
        is_new_file = not (draft.reading.base or draft.reading.old)
        if draft.cause.restores or not (is_new_file or self._tree.index_was_written(since=draft.reading.changed_at)):
            return False
        return may_be_from_git(draft.reading, self._tree.objects)

    def _stashed_versions(self, draft: Draft) -> Iterator[tuple[Stash, TreeEntry | None, TreeEntry | None]]:
        """Yield each stash entry, with the file's versions before and after the entry's change.

        The file may have been renamed since it was stashed, so an entry is also yielded for each possible old name.
        """
        objects = self._tree.objects
        for stash in self._stashes.recent():
            paths = [draft.path]
            if draft.reading.base and not draft.popped and not objects.entry(stash.commit.parent, draft.path):
                modified = _modified(self._tree.root, stash.commit)
                paths += islice((path for path in modified if not objects.entry(self._head, path)), _MAX_RENAMED)
            for path in paths:
                yield stash, objects.entry(stash.commit.parent, path), stash.commit.entry(objects, path)

    def _give_to_maker(self, draft: Draft, stash: Stash, change: Undone, *, is_whole: bool) -> None:
        """Give the popped lines to their recorded owners, and the rest of ``change`` to the stash entry's maker."""
        # If ``popped`` is set, `ReturnedLines` has already given the recorded lines back.
        if not draft.popped:
            draft.returned += self._as_recorded(draft, stash)
        maker = makers.of(self._store, "stash", stash.commit.id)
        agent = maker.agent if maker else ""
        owners = self._owners_now(frozenset({Writer((agent,))}), stash.seen, draft) if agent else _BY_USER
        draft.returned.append(_hunk(owners, Counter(change.added), Counter(change.removed), is_whole=False))
        if agent and draft.cause.writer.may_be(agent) and self._is_of_this_turn(stash, agent):
            # The agent stashed these lines in this turn, before they were recorded. So they still count as its new
            # work.
            draft.stashed_unseen.append(draft.returned[-1])
        if is_whole and draft.owned.whole and not any(map(_is_about_whole_file, draft.returned)):
            # `EXISTS` is a pseudo-line. It also gives these owners the changes that have no lines, such as a new mode.
            draft.returned.append(Undone(owners, removed=(EXISTS,)))
        draft.popped = True
        _credit_git_for_others(draft)

    def _as_recorded(self, draft: Draft, stash: Stash) -> list[Undone]:
        """Return the hunks of this file that the history saw go into the stash entry, with their current owners.

        `ReturnedLines` misses these hunks if the entry was applied before, because it closed their record then.
        """
        entries = (stored.entry for stored in self._store.entries_in_any_worktree(draft.path))
        hunks = (*entry.stashed for entry in entries if entry.stash == stash.commit.id)
        return [self._hunk_now(hunk, stash.seen, draft) for hunk in hunks]

    def _is_of_this_turn(self, stash: Stash, agent: str) -> bool:
        turn = turns.newest(self._store, agent)
        return turn is not None and turn.start <= stash.seen

    # ---- versions and writers ----

    def _change(self, old: TreeEntry | None, new: TreeEntry | None) -> Undone:
        """Return the fingerprints of the lines that ``new`` adds to and removes from ``old``, without owners."""
        before, after = (Counter(content_in_git(self._tree.objects, entry).texts or ()) for entry in (old, new))
        added, removed = (tuple(map(fingerprint, side.elements())) for side in (after - before, before - after))
        return Undone(NOBODY, added, removed)

    def _hunk_now(self, hunk: Undone, at: float, draft: Draft) -> Undone:
        """Apply `_owner_now` to the hunk's owners, and to the agents that its corrections name."""
        corrections = tuple((text, self._owners_now(agents, at, draft)) for text, agents in hunk.corrections)
        return replace(hunk, owners=self._owners_now(hunk.owners, at, draft), corrections=corrections)

    def _owners_now(self, owners: Writers, at: float, draft: Draft) -> Writers:
        return frozenset(self._owner_now(owner, at, draft.cause.writer) for owner in owners)

    def _owner_now(self, owner: Writer, at: float, acting: Writer) -> Writer:
        """Return who now owns the work that belonged to ``owner`` at the Unix time ``at``.

        The owner's session may have ended, and a newer session may have its name. ``acting`` is the writer who is
        bringing the work back.
        """
        names = tuple(sorted({agent_names.session_of(name) for name in owner.agents}))
        if owner.how == "git" or not any(map(agent_names.is_session, names)):
            return replace(owner, seen=0.0)
        original_sessions = [known for name in names if (known := self._sessions.get(name)) and known.began <= at]
        acting_session = None
        if len(acting.agents) == 1:
            acting_session = self._sessions.get(agent_names.session_of(acting.agents[0]))
        # A session that began later inherits the work if the original sessions have ended.
        if acting_session and acting_session.began > at and all(map(Actor.is_over, original_sessions)):
            return Writer(
                acting.agents, inherited=owner.inherited or (original_sessions[0].id if original_sessions else names[0])
            )
        # If an original session is no longer known, the work goes to the user.
        return replace(owner, agents=names, seen=0.0) if len(original_sessions) == len(names) else PERSON

    @cached_property
    def _sessions(self) -> dict[str, Actor]:
        return {session.name: session for session in agent_names.sessions(os.environ)}


@lru_cache(MAX_STASHES)
def _modified(root: str, stash: StashCommit) -> list[str]:
    """Return the paths that the stash entry modifies, without those that it adds or deletes."""
    options = ("-r", "-z", "--name-only", "--no-renames", "--diff-filter=M")
    with suppress(git.GitFailed):  # a partial clone may lack a tree
        return git.fields(uncommitted.ask(root, ["diff-tree", *options, stash.parent, stash.id, "--"]))
    return []


def _is_version(draft: Draft, version: TreeEntry | None) -> bool:
    """Return true if the file now has the content of ``version``.

    A file that was not read is assumed to have it, unless the call has named the file.
    """
    reading = draft.reading
    if version is None or not reading.mode:
        return version is None and not reading.mode
    if reading.mode == GITLINK:
        return reading.raw == version.id.encode()
    return has_content(version, reading.stored) if reading.stored is not None else draft.cause.writer.how != "sure"


def _has_only_new_layout(draft: Draft) -> bool:
    """Return true if the change has only reformatted the file's lines."""
    old, new = draft.old.texts, draft.new.texts
    return bool(old and new) and [*map(fingerprint, old or ())] == [*map(fingerprint, new or ())]


def _with_fresh_assigned(draft: Draft) -> Owned:
    """Return the file's owners as they will be once every fresh line has an owner."""
    return file_owners.assign_fresh(draft.owned, frozenset({draft.cause.writer}), draft.returned)


def _fresh_lines(draft: Draft) -> tuple[Counter[bytes], Counter[bytes]]:
    """Return the fingerprints of the added lines and of the removed lines that have no owner yet."""
    return line_owners.fresh_change(draft.owned.lines or ())


def _hunk(owners: Writers, added: Counter[bytes], removed: Counter[bytes], *, is_whole: bool = False) -> Undone:
    """Build a hunk of ``owners``. With ``is_whole``, they also get any other new change, such as a mode or deletion."""
    whole_file_marker = [EXISTS] if is_whole else []
    return Undone(owners, tuple(added.elements()), (*removed.elements(), *whole_file_marker))


def _contains(added: Counter[bytes], removed: Counter[bytes], change: Undone) -> bool:
    """Return true if a write that adds and removes these lines includes ``change``.

    If ``change`` adds lines, only those are required, because its removed lines may stay in the file after a conflict:

    >>> change = Undone(NOBODY, added=(b"x=2",), removed=(b"x=1",))
    >>> _contains(Counter([b"x=2"]), Counter(), change)
    True

    A line that was only reformatted has the same fingerprint on both sides. It does not count as added:

    >>> _contains(Counter([b"x=2"]), Counter([b"x=2"]), change)
    False
    """
    required, opposite_in_change, written, opposite_written = change.added, change.removed, added, removed
    if not any(map(is_significant, required)):
        required, opposite_in_change, written, opposite_written = change.removed, change.added, removed, added
    net = written - (opposite_written - Counter(opposite_in_change))
    return all(net[text] for text in required if is_significant(text))


def _is_about_whole_file(hunk: Undone) -> bool:
    """Return true if the hunk has a fingerprint of a whole file. Those begin with a NUL byte."""
    return any(text.startswith(b"\0") for text in (*hunk.added, *hunk.removed))


def _keep_replacements_whole(draft: Draft) -> None:
    """Keep the removal of a line with the doubtful writer of the line that replaces it.

    A writer is doubtful if the change may be an agent's or the user's. If the removal were returned to an earlier
    owner, a commit of that owner's work could delete the old line without adding the new line.
    """
    if not draft.cause.writer.is_doubtful or not draft.returned:
        return
    returned_texts = {*hunk.added for hunk in draft.returned}
    replaced = set[bytes]()
    for _, block in groupby(draft.owned.lines or (), line_owners.is_changed):
        added, removed = line_owners.fresh_change(block)
        if any(map(is_significant, added.keys() - returned_texts)):
            replaced.update(removed)
    for index, hunk in enumerate(draft.returned):
        draft.returned[index] = replace(hunk, removed=tuple(text for text in hunk.removed if text not in replaced))


def _credit_git_for_others(draft: Draft) -> None:
    """Credit the change to Git if the file will have uncommitted changes of other writers."""
    if any(not owner.overlaps(draft.cause.writer) for owner in _with_fresh_assigned(draft).owners):
        _credit_git(draft)


def _credit_git(draft: Draft) -> None:
    """Record an agent's change as made by Git, so that undoing the agent's turn does not reverse it.

    The agent still owns the lines that it wrote itself.
    """
    writer = draft.cause.writer
    if writer.agents and writer.how != "git":
        _keep_replacements_whole(draft)
        draft.before_credit = writer, draft.typed_lines()
        draft.owned, draft.returned = _with_fresh_assigned(draft), []
        draft.cause = draft.cause._replace(writer=replace(writer, how="git"))
