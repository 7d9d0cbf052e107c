"""Define the records that the edit history stores: `FileState` for a file, and `Entry` for one change.

Readers ignore fields that they do not know.

A "writer" is the agent or user who made a change. The "owners" of a file are the writers of its uncommitted changes. A
"loss" is the removal of somebody's uncommitted changes that survive nowhere else. A "call" is one tool call of an
agent, and a "turn" is all that an agent does for one prompt.
"""

import stat
from enum import Enum, auto
from typing import Literal

import msgspec

from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer, Writers
from synapse_git.history.storage.file_owners import Ownership

# `Entry.reason` for changes that were lost when a stash entry was dropped. The writer did not change the file itself.
STASH_DROP = "git stash drop"
# `Entry.reason` for the user's lines that an agent had put into a commit, and that were lost from that commit in the
# same turn. Here too, the writer did not change the file itself.
COMMIT_REWRITE = "a rewrite of commits"
LOST_IN_GIT = (STASH_DROP, COMMIT_REWRITE)
# In the entries of an undo, `Entry.call` is this prefix and the id of the undo.
UNDO_CALL = "undo-"
# In the entries of an undo, `Entry.reason` is this prefix and the writer whose changes were removed.
UNDO_REASON = "undo of "
# In the entries of a redo, `Entry.call` is this prefix and the id of the undo that it reversed.
REDO_CALL = "redo-"
# The kind and key under which the table of facts stores the list of stash entries.
STASH_LIST = ("stash list", "")
# The kind under which the table of facts stores what agents have staged. The key is the worktree's id.
STAGED = "staged"

Place = tuple[int, int, int]
"""A hunk's position: the 0-based start and end of the removed lines, and the number of lines that replace them."""


Move = Literal["", "stash", "pop", "head"]
"""How Git moved lines: into the stash, back into the file, or by changing the file along with HEAD."""


class EntryKind(Enum):
    """What an entry records. It is derived from the entry's fields, and is not stored."""

    # Somebody wrote, deleted or reset the file.
    EDIT = auto()
    # The Git hooks of an agent's commit rewrote the file.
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
    """The description of one version of a file. The content is stored separately, under the id ``blob``.

    Attributes:
        mode: the mode from `stat`, or 0 if there was no file.
        blob: the content's id, or '' if the content was never read.
        at: since when the file had this version, in Unix seconds.
        outdated: true if ``blob`` is the id of an earlier content.
        private: the depths of the parent directories that only their owner could enter. 0 is the worktree's root.
        fingerprint: a summary of a nested repository, or of a file that is too large to read. See `fingerprints`.
        program: true for a compiled program that Git ignores.
        database: true for an SQLite database that Git ignores, and for the log file of any SQLite database.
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
    def exists(self) -> bool:
        return bool(self.mode)

    @property
    def is_mount_point(self) -> bool:
        """True if this looks like a placeholder made by the bubblewrap sandbox.

        While a command runs, bubblewrap creates an empty read-only file for each protected path that does not exist.
        """
        return not self.size and self.mode == stat.S_IFREG | 0o444


class Stamp(msgspec.Struct, frozen=True):
    """The values from `stat` that show whether a file has changed.

    ``settled`` is true if the file was already so old when it was examined that any later write must change them.
    """

    modified_ns: int = 0
    changed_ns: int = 0
    inode: int = 0
    settled: bool = True


class FileState(msgspec.Struct, frozen=True, omit_defaults=True):
    """The latest recorded state of a file that differs from HEAD.

    Attributes:
        since: the time at which the file began to differ from HEAD.
        base: the mode and blob id of HEAD's version, separated by a space. '' if HEAD has no such file.
        stored: the id of the content as Git would store it, if that differs from the content on disk.
        pending: ``due`` if a copy of the content is still to be made, or ``refused`` if a limit or a setting prevents
            it.
        streak: how many copies were made in quick succession.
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
    """One recorded change of one file.

    Attributes:
        call: the id of the agent's tool call.
        reason: a few words that describe the call.
        before: the file before the change, or None if it matched HEAD. It has no meaning if ``late`` is true.
        clean: true if the file matches HEAD after the change.
        generated: true if the earlier content was generated, and so is nobody's work.
        owners: the owners of the file before the change.
        removal: true if the file was deleted, reset, overwritten, or put back to an earlier content.
        lost: the earlier changes that this change reverted, and that survive nowhere.
        stashed: the earlier changes that this change reverted, and that survive in the stash entry ``stash``.
        rebased: true if HEAD's version of the file changed too.
        base: HEAD's version before the change, in the form of `FileState.base`.
        undone: for a change made by `undo`, the file's state before it. An undo is deliberate, so it is not a loss.
        at_head: HEAD's version at the time of the change, in the form of `FileState.base`. None in entries that release
            0.3.0 wrote.
        late: true if the file did not change, and the entry only adds the delayed copy of an earlier change.
        ownership: the owner of each line of ``before``. It may be None if all changes belonged to ``writer``.
        restored: true if the change brought a lost version back.
        deliberate: true if an edit quoted the user's lines and removed them. The history keeps the lines, but this
            is not a loss.
        places: for an undo of only some changes in a text file, the positions of its hunks. Where lines repeat, a diff
            could only guess them.
        undone_turns: for an undo of turns, the agent and the number of each turn.
        moved: set if Git only moved lines. Such a change belongs to no turn.
        discarded_by_move: true if HEAD moved to other commits, and the writer is responsible only for discarding all of
            ``before``.
        unnamed: true if changes were lost because an agent's command reset or deleted the file without naming it.
        correction: true if the user removed an agent's lines on purpose, by editing. `recover` finds those lines only
            when it is asked for this file.
        by_hooks: true if the agent's call ran only a commit, so the commit's hooks must have made the change.
        partly_undone_turns: used instead of ``undone_turns`` if the undo removed only some of the turns' changes from
            this file. It has the numbers of the turns.
        unstaged: true if an undo has also removed the change from the index.
        pinned: true if the entry does not expire until ``before`` has been recovered.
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
    pinned: bool = False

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
        """The writer whose changes an `undo` removed, or '' for other entries. All releases store it in ``reason``."""
        if self.undone and self.reason.startswith(UNDO_REASON):
            return self.reason.removeprefix(UNDO_REASON)
        return ""

    @property
    def is_by_key(self) -> bool:
        """True if `undo` or `redo` made this change. Such a change belongs to no turn."""
        return bool(self.undone) or self.call.startswith(REDO_CALL)

    @property
    def is_disposable(self) -> bool:
        """True if nobody needs the earlier content, because it was generated or was a sandbox's placeholder."""
        return self.generated or (self.before is not None and self.before.is_mount_point)

    @property
    def is_from_head(self) -> bool:
        """True if the file matched HEAD before this change."""
        return self.before is None and not self.late

    @property
    def was_by_git(self) -> bool:
        """True if all earlier uncommitted changes in the file came from a merge, cherry-pick or rebase."""
        return bool(self.owners) and all(owner.how == "git" for owner in self.owners)

    @property
    def victims(self) -> Writers:
        """The writers who lost uncommitted changes through this change. If there are none, it is not a loss."""
        if self.is_disposable or self.undone:
            return NOBODY
        # A hunk's ``size`` is 0 if it has only blank lines and lone brackets.
        owners = NOBODY.union(*(hunk.owners for hunk in self.lost if hunk.size))
        return frozenset(self._victim_for(owner) for owner in owners if self._is_loss_for(owner))

    def _victim_for(self, owner: Writer) -> Writer:
        """Return the writer to name as the victim when a change by ``owner`` is lost."""
        # The lost change was either this agent's or the user's. The agent discarded it, so only the user can miss it.
        if owner.is_doubtful and owner.has_same_actor(self.writer):
            return PERSON
        return owner

    def _is_loss_for(self, owner: Writer) -> bool:
        """Return true if discarding a change by ``owner`` counts as a loss."""
        # It is no loss if a merge or rebase wrote the change, or if Git ignores the file and the owner is only a guess.
        if owner.how == "git" or (self.ignored and owner.is_guess):
            return False
        # A "doubtful" change is either an agent's or the user's. In the next two cases, the writer may have discarded
        # its own change.
        if owner.is_doubtful and not self.writer.agents:
            return False
        if self.writer.is_doubtful and owner.agents == self.writer.agents:
            return False
        # The change does not count as the work of the writer who discarded it.
        if not owner.overlaps(self.writer):
            return True
        # A subagent has discarded the change of another subagent that has finished. That is a loss, unless it deleted
        # the file with a command that names it.
        if any(map(owner.is_by_a_sibling_of, self.writer.agents)):
            is_removed_by_name = not self.after.mode and self.writer.how == "sure"
            return not is_removed_by_name
        # The commands of several agents overlapped, and the owner is one of them. Another may have reset the file.
        return self.removal and len(self.writer.agents) > 1 and owner.agents != self.writer.agents

    @property
    def displaced(self) -> Writers:
        """The agents whose uncommitted changes another writer has put into the stash with this change."""
        owners = (owner for hunk in self.stashed for owner in hunk.owners if hunk.size)
        agents = (owner for owner in owners if owner.agents and not owner.is_doubtful)
        return frozenset(owner for owner in agents if not owner.has_same_actor(self.writer))

    @property
    def is_open(self) -> bool:
        """True if the change removed something from the file that may come back later."""
        return self.removal or bool(self.lost or self.stashed)
