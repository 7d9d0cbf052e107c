"""What the history stores of a file and of a change. Readers ignore fields that they do not know."""

from __future__ import annotations

import stat
from enum import Enum, auto
from typing import Literal

import msgspec

from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer, Writers
from synapse_git.history.storage.file_owners import Ownership

# The reason of an entry for work that was lost from the stash. Whoever dropped it has not changed the file.
STASH_DROP = "git stash drop"
# The same for the person's lines that were lost from a commit, into which an agent had put them in that turn.
COMMIT_REWRITE = "a rewrite of commits"
LOST_IN_GIT = (STASH_DROP, COMMIT_REWRITE)
# The entries of one undo have this as their call, followed by the id of the undo.
UNDO_CALL = "undo-"
# Their reason is this, followed by the writer whose changes went.
UNDO_REASON = "undo of "
# The entries of a redo have this as their call, followed by the id of the undo that it reversed.
REDO_CALL = "redo-"
# The kind and key of the fact that lists the stash's entries.
STASH_LIST = ("stash list", "")
# The kind of the facts on what agents have staged. The key is the worktree's id.
STAGED = "staged"

Place = tuple[int, int, int]
"""A change of a text: the first row and the end of the lines that go, 0-based, and how many take their place."""


Move = Literal["", "stash", "pop", "head"]
"""How Git moved lines: it put them aside, brought them back, or changed the file along with HEAD."""


class EntryKind(Enum):
    """What an entry records. It is derived from the entry's fields, and is not stored."""

    # Somebody wrote, deleted or reset the file.
    EDIT = auto()
    # The hooks of an agent's commit rewrote it.
    HOOK = auto()
    UNDO = auto()
    # A lost or undone version was brought back.
    RECOVERY = auto()
    # The file's changes went into the stash.
    STASH = auto()
    # Lines came back from the stash, or from another place.
    POP = auto()
    # Git changed the file along with HEAD, as in a pull.
    HEAD_MOVE = auto()
    # The file did not change. The entry only adds the copy of an earlier change.
    COPY = auto()


class Copy(msgspec.Struct, frozen=True, omit_defaults=True):
    """A file at one time. ``mode``: as `stat` has it, 0 if there was no file. ``at``: since when, in Unix seconds.

    ``blob``: '' if the content was never read. ``outdated``: it is the blob of an earlier content.
    ``private``: the directories above it that only their owner could enter, by depth; 0 is the worktree's root.
    ``fingerprint``: of a nested repository, or of a file that is too large to read; see `fingerprints`.
    ``program``: it is an ignored compiled program. ``database``: it is an ignored SQLite database, or the log of any.
    """

    mode: int = 0
    size: int = 0
    blob: str = ""
    at: float = 0.0
    outdated: bool = False
    private: tuple[int, ...] = ()
    fingerprint: bytes = b""
    program: bool = False
    database: bool = False

    @property
    def is_mount_point(self) -> bool:
        """While a command runs, bubblewrap makes an empty read-only file for each missing one that it protects."""
        return not self.size and self.mode == stat.S_IFREG | 0o444


class Stamp(msgspec.Struct, frozen=True):
    """What `stat` said. ``settled``: the file was old enough then that another write must change this."""

    modified_ns: int = 0
    changed_ns: int = 0
    inode: int = 0
    settled: bool = True


class FileState(msgspec.Struct, frozen=True, omit_defaults=True):
    """A file that differs from HEAD, since the time ``since``. ``base``: HEAD's mode and id for it, '' for none.

    ``stored``: the blob of the content as Git would store it, if that is another one.
    ``pending``: a copy is ``due``, or ``refused`` because of a limit or a setting.
    ``streak``: how many copies were made in quick succession.
    """

    copy: Copy
    stamp: Stamp
    ownership: Ownership
    since: float
    base: str = ""
    stored: str = ""
    ignored: bool = False
    pending: Literal["", "due", "refused"] = ""
    streak: int = 0


class Entry(msgspec.Struct, frozen=True, omit_defaults=True):
    """One change of one file. ``before`` is None if the file was as HEAD had it; ``clean``: now it is.

    ``call``, ``reason``: the id of the agent's call and a few words on it. ``owners``: whose the file was before.
    ``lost``: the undone changes that survive nowhere. ``stashed``: those that survive in the stash entry ``stash``.
    ``removal``: the file was deleted, reset, overwritten or put back. ``generated``: it is nobody's work.
    ``rebased``: HEAD's version of the file changed too. ``base``: HEAD's version before, as in `FileState`.
    ``undone``: for a change made by `undo`, the state before it. It is deliberate, and so no loss.
    ``at_head``: HEAD's version at the time, as `FileState.base`; None in entries of 0.3.0.
    ``late``: it only adds the copy of an earlier change, so ``before`` says nothing.
    ``ownership``: whose each line of ``before`` was. It may be missing if all were the writer's own.
    ``restored``: it brought a lost version back.
    ``deliberate``: the removal is that of the person's lines, by an edit that quoted them. It is kept, but is no loss.
    ``places``: for an undo that divided a text, where it changed it. Among equal lines a diff could only guess that.
    ``undone_turns``: for the undo of turns, the agent and the number of each.
    ``partly_undone_turns``: their numbers instead, if it took only some of their changes out of this file.
    ``moved``: Git only moved lines, so the change is in no turn.
    ``discarded_by_move``: HEAD moved to other commits, and the writer's part is only that all of ``before`` is gone.
    ``unnamed``: work was lost when an agent's command reset or deleted the file without naming it.
    ``correction``: the person has edited an agent's lines away on purpose. Only `recover` of that file finds them.
    ``by_hooks``: only a commit ran in the agent's call, so its hooks have made the change.
    ``unstaged``: an undo has also taken the change out of the index.
    """

    at: float
    writer: Writer = PERSON
    call: str = ""
    reason: str = ""
    branch: str = ""
    before: Copy | None = None
    after: Copy = Copy()
    clean: bool = False
    ignored: bool = False
    generated: bool = False
    owners: Writers = NOBODY
    removal: bool = False
    lost: tuple[Undone, ...] = ()
    stashed: tuple[Undone, ...] = ()
    stash: str = ""
    rebased: bool = False
    base: str = ""
    undone: FileState | None = None
    at_head: str | None = None
    late: bool = False
    ownership: Ownership | None = None
    restored: bool = False
    deliberate: bool = False
    places: tuple[Place, ...] = ()
    undone_turns: tuple[tuple[str, int], ...] = ()
    moved: Move = ""
    discarded_by_move: bool = False
    unnamed: bool = False
    correction: bool = False
    by_hooks: bool = False
    partly_undone_turns: tuple[int, ...] = ()
    unstaged: bool = False

    @property
    def kind(self) -> EntryKind:
        """What the entry records."""
        if self.undone:
            return EntryKind.UNDO
        if self.late:
            return EntryKind.COPY
        if self.restored:
            return EntryKind.RECOVERY
        if self.moved == "pop":
            return EntryKind.POP
        if self.moved == "head":
            return EntryKind.HEAD_MOVE
        if self.moved == "stash" or self.stashed:
            return EntryKind.STASH
        if self.by_hooks:
            return EntryKind.HOOK
        return EntryKind.EDIT

    @property
    def author(self) -> Writer:
        """The writer to credit with this change, marked as Git's if Git only moved lines."""
        return msgspec.structs.replace(self.writer, how="git") if self.moved else self.writer

    @property
    def undone_writer(self) -> str:
        """Whose changes an `undo` took out; '' for any other entry. Every release has stored that in ``reason``."""
        if self.undone and self.reason.startswith(UNDO_REASON):
            return self.reason.removeprefix(UNDO_REASON)
        return ""

    @property
    def is_by_key(self) -> bool:
        """Did `undo` or `redo` write it? Such a change is in no turn."""
        return bool(self.undone) or self.call.startswith(REDO_CALL)

    @property
    def is_disposable(self) -> bool:
        """Does nobody miss what was there before?"""
        return self.generated or (self.before is not None and self.before.is_mount_point)

    @property
    def is_from_head(self) -> bool:
        """Was the file as HEAD had it?"""
        return self.before is None and not self.late

    @property
    def was_by_git(self) -> bool:
        """Had only a merge, pick or rebase written the file before?"""
        return bool(self.owners) and all(owner.how == "git" for owner in self.owners)

    @property
    def victims(self) -> Writers:
        """Those whose work this change lost. If there are none, it is no loss."""
        if self.is_disposable or self.undone:
            return NOBODY
        owners = NOBODY.union(*(hunk.owners for hunk in self.lost if hunk.size))
        return frozenset(self._who_misses(owner) for owner in owners if self._hurts(owner))

    def _who_misses(self, owner: Writer) -> Writer:
        """If an agent discards what may be its own change, only the person can miss that."""
        if owner.is_doubtful and owner.has_same_actor(self.writer):
            return PERSON
        return owner

    def _hurts(self, owner: Writer) -> bool:
        if owner.how == "git" or (self.ignored and owner.is_guess):
            return False
        if owner.is_doubtful and not self.writer.agents:
            return False
        if self.writer.is_doubtful and owner.agents == self.writer.agents:
            return False
        if not owner.overlaps(self.writer):
            return True
        if any(map(owner.is_by_a_sibling_of, self.writer.agents)):
            is_removed_by_name = not self.after.mode and self.writer.how == "sure"
            return not is_removed_by_name
        # Of two agents whose commands overlapped, the other one may have reset the file.
        return self.removal and len(self.writer.agents) > 1 and owner.agents != self.writer.agents

    @property
    def displaced(self) -> Writers:
        """The agents whose work another writer has put into the stash."""
        owners = (owner for hunk in self.stashed for owner in hunk.owners if hunk.size)
        agents = (owner for owner in owners if owner.agents and not owner.is_doubtful)
        return frozenset(owner for owner in agents if not owner.has_same_actor(self.writer))

    @property
    def is_open(self) -> bool:
        """Did it take something out of the file that may come back?"""
        return self.removal or bool(self.lost or self.stashed)
