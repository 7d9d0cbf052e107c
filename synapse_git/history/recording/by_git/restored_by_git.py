"""What Git brings back from a commit or from the stash is not the work of whoever ran Git.

It keeps its earlier writer, and is the person's if that is unknown.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property, lru_cache
from itertools import groupby, islice

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.agents.actor import Actor
from synapse_git.base import repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_order, line_owners, same_file
from synapse_git.history.lines.line_matching import equal_pairs, fingerprint, is_significant
from synapse_git.history.lines.line_owners import FRESH, Undone
from synapse_git.history.lines.writers import NOBODY, PERSON, CallKind, Writer, Writers
from synapse_git.history.recording.by_git import committed_lines
from synapse_git.history.recording.checkout.head_path import HeadPath
from synapse_git.history.recording.checkout.reading import has_content, may_be_from_git
from synapse_git.history.recording.checkout.stashes import MAX_STASHES, Stash, StashCommit, Stashes
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft, recorded_content
from synapse_git.history.recording.losses import returned_lines
from synapse_git.history.storage import file_owners, makers, turns
from synapse_git.history.storage.file_owners import EXISTS, Content, Owned, Ownership
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.repo import ancestry, commit_lists, git, uncommitted
from synapse_git.repo.git_objects import GITLINK, TreeEntry

_PERSONS: Writers = frozenset({PERSON})
_GITS: Writers = frozenset({Writer(how="git")})
# This many files that HEAD lacks are tried as a file's other name.
_MAX_RENAMED = 20


class GitReturns:
    """Finds the earlier writers of lines that Git brings back.

    For one pass over ``tree``, whose HEAD went from ``old_head`` to ``head``. Raises: CheckoutError.
    """

    def __init__(self, store: Store, tree: WorkingTree, stashes: Stashes, old_head: str, head: str) -> None:
        self._store = store
        self._tree = tree
        self._stashes = stashes
        self._old_head = old_head
        self._head = head
        self.head_path = HeadPath(tree.git_dir, old_head)

    def follow(self, draft: Draft) -> None:
        """Give the lines that a reset or a pop has brought into the file to their writers.

        Call it after `ReturnedLines.follow`, which knows the owners of what was stashed while the history ran.
        """
        if draft.reading.clean or draft.reading.ignored or draft.cause.writer.how == "git":
            return
        if self._follow_reset(draft) or not draft.changed:
            return
        self._follow_stash(draft)
        if draft.cause.writer.agents:
            self._follow_new_base(draft)
            if draft.unstashed or draft.unparked:
                _credit_git_for_others(draft)
            _keep_replacements_whole(draft)

    def note_committed(self, draft: Draft, state: FileState | None) -> None:
        """Remember whose lines a commit has taken. ``state``: the file's new record."""
        reading = draft.reading
        if reading.old and reading.old.base != reading.base_key:
            before = reading.old.ownership.with_text(draft.old.texts)
            if draft.old.mode and not draft.new.mode:  # the commit has a deletion, and not the recorded lines
                before = Owned(None, frozenset({draft.cause.writer}))
            after = state.ownership.with_text(draft.new.texts) if state else None
            committed_lines.record(self._store, draft.path, reading.base_key, before, after)

    # ---- HEAD has moved away from under the file ----

    def give_back_renamed(self, worktree: int, drafts: Sequence[Draft]) -> None:
        """A reset has taken lines out of a commit after their file was renamed. They are not the mover's.

        The file under the new name has not changed, and so has no draft. Call it once ``drafts`` are stored.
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
            committed = self._content(previous).texts
            name = os.path.basename(draft.path)
            for path in sorted(new_files, key=lambda path: os.path.basename(path) != name)[:_MAX_RENAMED]:
                texts = recorded_content(new_files[path], self._store.blobs).texts
                if committed and texts and same_file.is_same(committed, texts):
                    state = new_files.pop(path)
                    owned = self._with_lines_returned(draft, previous, state.ownership.with_text(texts), movers)
                    self._store.put_file(worktree, path, replace(state, ownership=Ownership.of(owned)))
                    break

    def _with_lines_returned(self, deleted: Draft, previous: TreeEntry | None, moved: Owned, movers: Writers) -> Owned:
        """``moved``, in which the lines that only the commit's version ``previous`` had have their earlier writers."""
        if moved.lines is None:
            return moved
        added = Counter(self._change(deleted.reading.base, previous).added)
        writers: dict[bytes, list[Writers]] = {}
        for hunk in self._with_earlier_writers(deleted, previous, added, Counter(), is_whole=False):
            for text in hunk.added:
                writers.setdefault(text, []).append(hunk.owners)
        lines = list(moved.lines)
        # A bracket or a blank line of the commit has equal ones that are still committed.
        in_head = self._content(deleted.reading.base).texts or ()
        unchanged = {index for _, index in equal_pairs(in_head, [line.text for line in lines])}
        for index, line in enumerate(lines):
            waiting = writers.get(fingerprint(line.text))
            if waiting and index not in unchanged and line_order.overlap(line.added_by, movers):
                lines[index] = line._replace(added_by=waiting.pop(0))
        return moved._replace(lines=lines)

    def _follow_reset(self, draft: Draft) -> bool:
        """Does the file have changes that HEAD had until now, as after ``reset --soft`` or an amend that drops them?"""
        may_be_reset = draft.changed and not (draft.cause.exact or draft.cause.restores)
        commits = self.head_path.reset_commits(draft.cause.began) if may_be_reset else []
        if self._old_head not in ("", self._head, *commits) and self._has_old_head:
            commits.append(self._old_head)
        return any(self._follow_reset_of(commit, draft) for commit in commits)

    def _follow_reset_of(self, commit: str, draft: Draft) -> bool:
        reading = draft.reading
        previous = self._tree.objects.entry(commit, draft.path)
        # After a switch, a fix may well make the file what the last branch had.
        if previous == reading.base or (not reading.old and self.head_path.has_only_switched):
            return False
        is_untouched = not draft.changed or (not reading.old and _is_version(draft, previous))
        added, removed = _fresh(draft)
        if is_untouched and not reading.old and commit == self._old_head and self._has_left_files_behind:
            draft.returned.append(_hunk(_GITS, added, removed, is_whole=True))
            draft.cause = draft.cause._replace(writer=replace(draft.cause.writer, how="git"))
            return True
        if not is_untouched:
            change = self._change(reading.base, previous)
            # An edit of lines that were just committed removes them too, but no reset has taken place.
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
        """``previous``: the version in the commit. ``is_whole``: these are all the new changes of the file."""
        commits = committed_lines.since(self._store, draft.path, draft.reading.base_key)
        hunks = [
            replace(hunk, owners=self._owners_now(hunk.owners, commit.at, draft))
            for commit in commits
            for hunk in commit.take(added, removed)
        ]
        hunks += self._of_reverts(draft, previous, added, removed)
        # Where the diff of several commits differs from theirs, it has other brackets, or takes a line for moved.
        is_explained = not any(map(is_significant, (added - removed) + (removed - added)))
        previous_id = previous.id if previous else ""
        has_known_writer = bool(hunks) or (bool(commits) and commits[0].base.partition(" ")[2] == previous_id)
        rest_owners = _PERSONS
        if is_explained and has_known_writer:
            rest_owners = hunks[0].owners if hunks else self._owners_now(commits[0].owners, commits[0].at, draft)
        return [*hunks, _hunk(rest_owners, added, removed, is_whole=is_whole)]

    def _of_reverts(
        self, draft: Draft, previous: TreeEntry | None, added: Counter[bytes], removed: Counter[bytes]
    ) -> Iterator[Undone]:
        """Take the lines of agents' reverts out of ``added`` and ``removed``. They were never seen uncommitted."""
        objects = self._tree.objects
        for revert, parent in self.head_path.reverts:
            before, after = objects.entry(parent, draft.path), objects.entry(revert.commit, draft.path)
            maker = makers.of(self._store, "commit", revert.commit) if before != after else None
            if not maker or not maker.agent or not self._is_uncommitted(revert.commit, draft):
                continue
            change = self._change(before, after)
            its_added, its_removed = added & Counter(change.added), removed & Counter(change.removed)
            added -= its_added
            removed -= its_removed
            is_whole_change = (before, after) == (draft.reading.base, previous)  # a deletion has no lines
            if its_added or its_removed or is_whole_change:
                owners = self._owners_now(frozenset({Writer((maker.agent,))}), maker.at, draft)
                yield _hunk(owners, its_added, its_removed)

    def _is_uncommitted(self, commit: str, draft: Draft) -> bool:
        """Has a reset just taken ``commit`` off the branch?"""
        tips = [self._old_head, *self.head_path.reset_commits(draft.cause.began)]
        taken_off = commit_lists.ids(git.offline(self._tree.root), *filter(None, tips), "^HEAD", missing="skip")
        return commit in taken_off

    @cached_property
    def _has_left_files_behind(self) -> bool:
        """Has the branch gained commits that never reached the files? What differs then is nobody's edit.

        A step back is like a soft reset, which uncommits somebody's work.
        """
        if not self._head or not self.head_path.has_bypassed_files(self._head):
            return False
        return not ancestry.contains(git.offline(self._tree.root), self._old_head, self._head)

    @cached_property
    def _has_old_head(self) -> bool:
        """It is missing in a new clone at the same place."""
        return self._tree.objects.read(self._old_head, 1 << 30) is not None

    def _follow_new_base(self, draft: Draft) -> None:
        """Git has carried the uncommitted changes over to other commits, as ``--autostash`` does, and that is all."""
        reading = draft.reading
        if draft.undone or draft.owned.lines is None:
            return
        if reading.old:
            is_carried = reading.old.base != reading.base_key and not any(_fresh(draft))
        elif reading.base and self._old_head != self._head:  # the commits have renamed the file
            is_carried = file_owners.assign_fresh(draft.owned, FRESH, draft.returned).owners.isdisjoint(FRESH)
        else:
            return
        if is_carried and not self.head_path.has_commit:
            _credit_git(draft)

    # ---- the stash ----

    def _follow_stash(self, draft: Draft) -> None:
        if not self._may_have_popped(draft) or (not draft.reading.base and _has_only_new_layout(draft)):
            return
        added, removed = _fresh(draft)
        for stash, base, stashed in self._stashed_versions(draft):
            if stashed in (base, draft.reading.base):  # it never changed the file, or that is committed
                continue
            is_whole = not draft.reading.old and _is_version(draft, stashed)
            change = _hunk(NOBODY, added, removed) if is_whole else self._change(base, stashed)
            is_applied = is_whole or (change.size and _contains(added, removed, change))
            # A newer entry holds only lines that the history knows, and those that the call itself has written.
            if is_applied and stash.seen < (began := draft.cause.began or draft.reading.changed_at):
                since = began if draft.reading.mode else self._end_of_stash(draft, stash)
                if not returned_lines.is_typed_over_stash(self._tree, draft, [change], since=since):
                    self._give_to_maker(draft, stash, change, is_whole=is_whole)
                return

    def _end_of_stash(self, draft: Draft, stash: Stash) -> float:
        """A time by which the stash had ended. It stands in for the time of a deletion, which is not known.

        The entry's date can be too early, since `git stash` writes the index after its commit.
        """
        entries = (stored.entry for stored in self._store.entries_in_any_worktree(draft.path))
        recorded_at = [entry.at for entry in entries if entry.stash == stash.commit.id]
        return max(stash.seen, min(recorded_at, default=0.0))

    def _may_have_popped(self, draft: Draft) -> bool:
        """The person's lines go to an agent only if Git has written them."""
        if not self._stashes.recent():
            return False
        if draft.cause.writer.agents:
            return draft.cause.kind is not CallKind.TYPES
        is_new_file = not (draft.reading.base or draft.reading.old)  # Git restores those without the index
        if draft.cause.restores or not (is_new_file or self._tree.index_was_written(since=draft.reading.changed_at)):
            return False
        return may_be_from_git(draft.reading, self._tree.objects)

    def _stashed_versions(self, draft: Draft) -> Iterator[tuple[Stash, TreeEntry | None, TreeEntry | None]]:
        """Each stash entry, with the file before and after its change. The entry may have it under another name."""
        objects = self._tree.objects
        for stash in self._stashes.recent():
            paths = [draft.path]
            if draft.reading.base and not draft.popped and not objects.entry(stash.commit.parent, draft.path):
                modified = _modified(self._tree.root, stash.commit)
                paths += islice((path for path in modified if not objects.entry(self._head, path)), _MAX_RENAMED)
            for path in paths:
                yield stash, objects.entry(stash.commit.parent, path), stash.commit.entry(objects, path)

    def _give_to_maker(self, draft: Draft, stash: Stash, change: Undone, *, is_whole: bool) -> None:
        if not draft.popped:
            draft.returned += self._as_recorded(draft, stash)
        maker = makers.of(self._store, "stash", stash.commit.id)
        agent = maker.agent if maker else ""
        owners = self._owners_now(frozenset({Writer((agent,))}), stash.seen, draft) if agent else _PERSONS
        draft.returned.append(_hunk(owners, Counter(change.added), Counter(change.removed), is_whole=False))
        if agent and draft.cause.writer.may_be(agent) and self._is_of_this_turn(stash, agent):
            draft.stashed_unseen.append(draft.returned[-1])
        if is_whole and draft.owned.whole and not any(map(_is_about_whole_file, draft.returned)):
            draft.returned.append(Undone(owners, removed=(EXISTS,)))
        draft.popped = True
        _credit_git_for_others(draft)

    def _as_recorded(self, draft: Draft, stash: Stash) -> list[Undone]:
        """What the history saw go into the entry.

        `ReturnedLines` has closed that record if the entry was applied before.
        """
        entries = (stored.entry for stored in self._store.entries_in_any_worktree(draft.path))
        hunks = (hunk for entry in entries if entry.stash == stash.commit.id for hunk in entry.stashed)
        return [replace(hunk, owners=self._owners_now(hunk.owners, stash.seen, draft)) for hunk in hunks]

    def _is_of_this_turn(self, stash: Stash, agent: str) -> bool:
        turn = turns.newest(self._store, agent)
        return turn is not None and turn.start <= stash.seen

    # ---- versions and writers ----

    def _change(self, old: TreeEntry | None, new: TreeEntry | None) -> Undone:
        before, after = (Counter(self._content(entry).texts or ()) for entry in (old, new))
        added, removed = (tuple(map(fingerprint, side.elements())) for side in (after - before, before - after))
        return Undone(NOBODY, added, removed)

    def _content(self, entry: TreeEntry | None) -> Content:
        if entry is None or entry.mode == GITLINK:
            return Content()
        return file_owners.content_of(self._tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES), entry.mode)

    def _owners_now(self, owners: Writers, at: float, draft: Draft) -> Writers:
        return frozenset(self._owner_now(owner, at, draft.cause.writer) for owner in owners)

    def _owner_now(self, owner: Writer, at: float, acting: Writer) -> Writer:
        """Who has the work that was ``owner``'s at the Unix time ``at``. A session's name may be another's by now."""
        names = tuple(sorted({agent_names.session_of(name) for name in owner.agents}))
        if owner.how == "git" or not any(map(agent_names.is_session, names)):
            return replace(owner, seen=0.0)
        same = [known for name in names if (known := self._sessions.get(name)) and known.began <= at]
        heir = self._sessions.get(agent_names.session_of(acting.agents[0])) if len(acting.agents) == 1 else None
        if heir and heir.began > at and all(map(Actor.is_over, same)):
            return Writer(acting.agents, inherited=owner.inherited or (same[0].id if same else names[0]))
        return replace(owner, agents=names, seen=0.0) if len(same) == len(names) else PERSON

    @cached_property
    def _sessions(self) -> dict[str, Actor]:
        return {session.name: session for session in agent_names.sessions(os.environ)}


@lru_cache(MAX_STASHES)
def _modified(root: str, stash: StashCommit) -> list[str]:
    options = ("-r", "-z", "--name-only", "--no-renames", "--diff-filter=M")
    with suppress(git.GitFailed):  # a partial clone may lack a tree
        printed = uncommitted.ask(root, ["diff-tree", *options, stash.parent, stash.id, "--"])
        return [*map(repo_paths.from_bytes, printed.split(b"\0")[:-1])]
    return []


def _is_version(draft: Draft, version: TreeEntry | None) -> bool:
    """Is the file that version? One that was not read is taken to be, unless the call has named it."""
    reading = draft.reading
    if version is None or not reading.mode:
        return version is None and not reading.mode
    if reading.mode == GITLINK:
        return reading.raw == version.id.encode()
    return has_content(version, reading.stored) if reading.stored is not None else draft.cause.writer.how != "sure"


def _has_only_new_layout(draft: Draft) -> bool:
    old, new = draft.old.texts, draft.new.texts
    return bool(old and new) and [*map(fingerprint, old or ())] == [*map(fingerprint, new or ())]


def _settled(draft: Draft) -> Owned:
    return file_owners.assign_fresh(draft.owned, frozenset({draft.cause.writer}), draft.returned)


def _fresh(draft: Draft) -> tuple[Counter[bytes], Counter[bytes]]:
    """The fingerprints of the lines that have no owner yet."""
    return line_owners.fresh_change(draft.owned.lines or ())


def _hunk(owners: Writers, added: Counter[bytes], removed: Counter[bytes], *, is_whole: bool = False) -> Undone:
    """``is_whole``: ``owners`` also get whatever else is new, such as a mode or a deletion."""
    return Undone(owners, tuple(added.elements()), (*removed.elements(), *[EXISTS] * is_whole))


def _contains(added: Counter[bytes], removed: Counter[bytes], change: Undone) -> bool:
    """In a conflict the removed lines may stay. A line that has only got another layout has not come back."""
    lines, opposite_lines, side, opposite = change.added, change.removed, added, removed
    if not any(map(is_significant, lines)):
        lines, opposite_lines, side, opposite = change.removed, change.added, removed, added
    net = side - (opposite - Counter(opposite_lines))
    return all(net[text] for text in lines if is_significant(text))


def _is_about_whole_file(hunk: Undone) -> bool:
    return any(text.startswith(b"\0") for text in (*hunk.added, *hunk.removed))


def _keep_replacements_whole(draft: Draft) -> None:
    """The lines that a doubtful line replaces are doubtful too. Otherwise a commit could take the removal alone."""
    if not draft.cause.writer.is_doubtful or not draft.returned:
        return
    back = {text for hunk in draft.returned for text in hunk.added}
    replaced = set[bytes]()
    for _, block in groupby(draft.owned.lines or (), line_owners.is_changed):
        added, removed = line_owners.fresh_change(block)
        if any(map(is_significant, added.keys() - back)):
            replaced.update(removed)
    for index, hunk in enumerate(draft.returned):
        draft.returned[index] = replace(hunk, removed=tuple(text for text in hunk.removed if text not in replaced))


def _credit_git_for_others(draft: Draft) -> None:
    if any(not owner.overlaps(draft.cause.writer) for owner in _settled(draft).owners):
        _credit_git(draft)


def _credit_git(draft: Draft) -> None:
    """Record the change as Git's, so that undoing the agent's turn leaves it. The agent keeps its own lines."""
    writer = draft.cause.writer
    if writer.agents and writer.how != "git":
        _keep_replacements_whole(draft)
        draft.before_credit = writer, draft.typed_lines()
        draft.owned, draft.returned = _settled(draft), []
        draft.cause = draft.cause._replace(writer=replace(writer, how="git"))
