"""What a command does, as far as it can hurt somebody: a closed set of values.

`rules.commands.table` makes them from a command's words, `rules.commands.resolve` settles those that depend on the
repository, and `rules.verdicts` judges what the look-ups find for them.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal, NamedTuple, TypeAlias

from synapse_hub.shell.model.command import Order, Word

# The pathspec for the whole checkout.
EVERYTHING = (":/",)
# A revision that only the shell knows.
UNKNOWN_REVISION = "?"
# A pathspec that only the shell knows. Git rejects an empty one, so no real one looks like this.
UNKNOWN_PATHSPEC = ""
# The name of the step for our own `commit`.
OWN_COMMIT = "synapse-git commit"

# ---- files, by absolute paths ----


@dataclass(frozen=True)
class Writes:
    """``in_place``: the old content is edited or appended to, not replaced. ``source``: the file that is put there."""

    path: str
    in_place: bool = False
    source: str = ""


@dataclass(frozen=True)
class Removes:
    """Files or directories. ``moved_to``: the directory in which they live on, if they are moved.

    ``by_name``: the command spells each of them out, and uses no wildcard or search.
    ``new_names``: for each of ``paths``, where it is moved. Empty if that is not known.
    """

    paths: tuple[str, ...]
    moved_to: str = ""
    by_name: bool = True
    new_names: tuple[str, ...] = field(default=(), compare=False)


# ---- uncommitted changes, by Git's pathspecs ----


@dataclass(frozen=True)
class Discards:
    """Changes leave the files. ``source``: ``index`` keeps what is staged, and ``stash`` keeps all in a stash entry.

    ``spelled_out``: no pathspec came from a wildcard of the shell or from a listing.
    ``reapplied_after``: for an autostash, the revision that is merged in before the changes come back.
    ``options``: those that advice repeats, as ``git restore`` or ``git stash push`` takes them.
    ``revision``: the commit whose files are written, unless ``source`` is the index; '' if files are only removed.
    """

    pathspecs: tuple[str, ...] = EVERYTHING
    files: Literal["staged", "tracked", "unignored", "all"] = "tracked"
    source: Literal["commit", "index", "stash"] = "commit"
    submodules: Literal["no", "too", "only"] = "no"
    spelled_out: bool = True
    reapplied_after: str = ""
    options: tuple[str, ...] = field(default=(), compare=False)
    revision: str = field(default="HEAD", compare=False)


@dataclass(frozen=True)
class Cleans:
    """``git clean`` with these arguments. ``spelled_out``: as for `Discards`."""

    arguments: tuple[str, ...]
    spelled_out: bool = True


@dataclass(frozen=True)
class Stages:
    """As ``git add`` does. ``named``: the files that are called by their own names, absolute.

    ``pathspecs`` is empty if the words do not tell what is staged.
    """

    pathspecs: tuple[str, ...] = ()
    named: tuple[str, ...] = ()
    new_files: bool = False


@dataclass(frozen=True)
class Unstages:
    pathspecs: tuple[str, ...] = EVERYTHING


class CommitOptions(NamedTuple):
    """The words of a commit command that advice repeats, unquoted.

    ``message``: the options that give it. ``flags``: the others, one word each. ``settings``: Git's ``-c`` options.
    ``selection``: the options that only `synapse-git commit` has, such as ``--of``.
    """

    message: tuple[str, ...] = ()
    flags: tuple[str, ...] = ()
    settings: tuple[str, ...] = ()
    selection: tuple[str, ...] = ()


@dataclass(frozen=True)
class Commits:
    """``only``: it takes what the same command stages, and not the rest of the index."""

    only: bool = False
    options: CommitOptions = field(default=CommitOptions(), compare=False)


@dataclass(frozen=True)
class TakesStash:
    entry: str
    verb: Literal["apply", "pop", "drop", "clear"]
    restores_index: bool = field(default=False, compare=False)


# ---- HEAD and branches ----


@dataclass(frozen=True)
class MovesHead:
    """``target``: the branch or commit to switch to, begin at, rename or pull, where the words tell.

    ``name``: that of a new branch, '' if only the shell knows it. ``merges``: uncommitted changes may conflict.
    ``checks_files``: Git refuses the switch if it would overwrite an edit.
    ``brings``: for a pull or a rebase, the revision whose plain merge gives the same files.
    ``start``: the commit that a rebase, or a switch without a ``target``, checks out.
    ``replays``: for a rebase that names its branch, the upstream and that branch.
    ``may_conflict``: False for a pull that only fast-forwards.
    """

    how: Literal["switch", "new branch", "rename", "pull", "rebase", "bisect"]
    target: str = ""
    name: str = ""
    merges: bool = False
    checks_files: bool = field(default=True, compare=False)
    brings: str = field(default=UNKNOWN_REVISION, compare=False)
    start: str = field(default=UNKNOWN_REVISION, compare=False)
    replays: tuple[str, str] | None = field(default=None, compare=False)
    may_conflict: bool = field(default=True, compare=False)


@dataclass(frozen=True)
class Rewinds:
    """The current branch gives up its commits above ``to``: a reset or an amend.

    ``with_content``: their changes leave the files too.
    """

    to: str
    with_content: bool = False


@dataclass(frozen=True)
class CutsOut:
    """A rebase moves what is above ``upstream`` to ``onto``. If that lies below, the commits between them go.

    ``branch``: '' for the current one.
    """

    onto: str
    upstream: str
    branch: str = ""


@dataclass(frozen=True)
class Rewrites:
    """Branches get new commits in the place of those that ``kept`` lacks. Git runs no hook and checks no worktree.

    ``branch``: the only one that moves, which may be ``HEAD``; '' for each that has ``commit``.
    ``drops``: ``commit`` goes, and its changes with it.
    """

    branch: str
    kept: str
    commit: str = ""
    drops: bool = False


@dataclass(frozen=True)
class Replays:
    """Each branch that ``revisions`` name is rewritten as by `Rewrites`, if its tip is among the commits they select.

    ``revisions``: arguments for ``git rev-list``. ``contained``: branches that they do not name move too.
    """

    revisions: tuple[str, ...]
    contained: bool = False


@dataclass(frozen=True)
class Merges:
    """It may stop at a conflict. ``mainline``: the parent against which a merge commit is picked.

    ``brings``: as for `MovesHead`. ``commits``: false if the result is only staged.
    """

    verb: str
    revisions: tuple[str, ...]
    mainline: int = 1
    may_conflict: bool = True
    brings: str = field(default=UNKNOWN_REVISION, compare=False)
    commits: bool = field(default=True, compare=False)
    may_fast_forward: bool = field(default=True, compare=False)


@dataclass(frozen=True)
class ForgetsMerge:
    """Git silently ends the merge, pick or revert that waits for its commit, if there is one."""


@dataclass(frozen=True)
class GivesUp:
    """An operation in progress ends unfinished. ``resets``: the files that it puts back.

    ``rewinds``: the commits that it has made so far are dropped.
    """

    resets: Literal["nothing", "staged", "tracked"]
    rewinds: bool = False


@dataclass(frozen=True)
class Requires:
    """Git refuses the command unless ``state`` holds, and then the step's other effects do not happen.

    ``clean checkout``: no tracked file is changed, or autostash is on. ``clean worktree``: the one that the step
    removes has no untracked files either. ``unmodified files``: those of ``pathspecs``. ``operation``: one is in
    progress.
    """

    state: Literal["clean checkout", "clean worktree", "unmodified files", "operation"]
    pathspecs: tuple[str, ...] = EVERYTHING


@dataclass(frozen=True)
class Keeps:
    """The branch or tag with the full name ``ref`` holds on to ``revision``.

    Without a revision it is deleted. A branch needs no verdict then, since Git checks that it is merged.
    ``forced``: it replaces a tag of that name.
    """

    revision: str
    ref: str
    forced: bool = False

    @property
    def dropped_tag(self) -> str:
        """The name of the tag that it deletes or replaces; '' for none."""
        if self.ref.startswith("refs/tags/") and (self.forced or not self.revision):
            return self.ref.removeprefix("refs/tags/")
        return ""


@dataclass(frozen=True)
class MovesBranch:
    """By force; an empty ``to`` deletes it. ``unchecked``: Git does that also where the branch is checked out."""

    branch: str
    to: str = ""
    unchecked: bool = False


@dataclass(frozen=True)
class ForcePushes:
    """``remote`` and ``branch`` are empty for Git's defaults; an empty ``source`` deletes the branch there."""

    remote: str
    source: str
    branch: str


@dataclass(frozen=True)
class Pushes:
    """Any push. ``remote`` and ``refspecs`` are empty for Git's defaults; options such as ``--all`` become refspecs.

    ``prunes``: the remote's branches that a wildcard matches are deleted if they do not exist here.
    ``mirrors``: it is forced and prunes, and all refs are the default.
    """

    remote: str = ""
    refspecs: tuple[str, ...] = ()
    forced: bool = False
    prunes: bool = False
    mirrors: bool = False


# ---- what all worktrees share ----


@dataclass(frozen=True)
class Signals:
    """``program``, such as ``pkill``, may send a signal. Only the process table can tell to whom."""

    program: str
    arguments: tuple[str | None, ...]


@dataclass(frozen=True)
class PrunesWorktrees:
    """Git forgets the worktrees that it cannot find. ``root``: only the one that it has recorded at this path."""

    root: str = ""


@dataclass(frozen=True)
class Configures:
    """``key`` is in lower case, and may be a whole section. ``value`` is None where it ``unsets``, or not known.

    ``file``: the one that `git config` writes, as ``--show-scope`` calls it; '' for one that is named by its path.
    """

    key: str
    value: str | None = None
    scope: Literal["command", "worktree", "shared"] = "shared"
    unsets: bool = field(default=False, compare=False)
    file: str = field(default="local", compare=False)


@dataclass(frozen=True)
class Administers:
    """A command of ours that is the person's to run. ``arguments``: all of its words after the program."""

    verb: Literal["allow", "comment", "seen", "uninstall"]
    arguments: tuple[str | None, ...] = field(default=(), compare=False)


@dataclass(frozen=True)
class Lands:
    """``synapse-git land``. ``names``: its operands, None where only the shell knows one. The rest are its options.

    ``pull_request``: None leaves it to the repository's setting.
    ``base``: the value of ``--into``, '' if there is none or only the shell knows it.
    ``rebase``: nothing lands. The current branch is rebased on the one name.
    """

    names: tuple[str | None, ...] = ()
    everything: bool = False
    into: bool = False
    pull_request: bool | None = None
    base: str = ""
    rebase: bool = False


@dataclass(frozen=True)
class Tidies:
    """``synapse-git tidy``. Only the repository can tell which worktrees it removes."""


@dataclass(frozen=True)
class Unknown:
    """The words do not tell. ``may_discard``: but they belong to a program that removes or replaces work."""

    may_discard: bool = False


# ---- what the repository has to settle ----


@dataclass(frozen=True)
class IfPath:
    """``word`` may name a file or a revision. Git takes it for a revision if there is one."""

    word: str
    then: tuple[Effect, ...]
    otherwise: tuple[Effect, ...]


@dataclass(frozen=True)
class IfConfigured:
    """``then`` happens if the boolean setting ``key`` is on."""

    key: str
    then: Effect


@dataclass(frozen=True)
class IfTurnedOff:
    """``then`` happens if the boolean setting ``key``, which is on by default, is off."""

    key: str
    then: Effect


@dataclass(frozen=True)
class RemovesWorktree:
    """``name``: its path, or the last components of that."""

    name: str
    moved: bool = False


@dataclass(frozen=True)
class EndsPullRequest:
    """The local branch of a pull request is deleted.

    ``branch``: '' for the current one, and `UNKNOWN_REVISION` if only the forge or the shell knows it.
    ``removes_worktree``: another linked worktree that has the branch goes too, unless it has uncommitted changes.
    """

    branch: str
    removes_worktree: bool = False


@dataclass(frozen=True)
class ResetsToRemote:
    """A local branch is reset to the remote's branch of that name.

    ``branch``: '' for main, and `UNKNOWN_REVISION` if only the forge or the shell knows it.
    ``checks_out``: the branch is checked out first, so the files are reset even if it is not the current one.
    """

    branch: str
    checks_out: bool = False


@dataclass(frozen=True)
class Sparsifies:
    """``git sparse-checkout VERB``. ``directories``: its known operands. ``cone``: None keeps the present mode."""

    verb: str
    directories: tuple[str, ...] = ()
    cone: bool | None = None


@dataclass(frozen=True)
class Prepares:
    """``synapse-git prepare``. ``name``: a worktree's path or branch."""

    name: str


@dataclass(frozen=True)
class RunsAlias:
    """``name`` is no command of Git's own. ``options``: those of Git itself, before it."""

    name: str
    arguments: tuple[str | None, ...]
    options: tuple[str | None, ...] = ()


InCheckout: TypeAlias = (
    Discards
    | Cleans
    | Stages
    | Unstages
    | TakesStash
    | MovesHead
    | Rewinds
    | CutsOut
    | Rewrites
    | Replays
    | Merges
    | ForgetsMerge
    | GivesUp
    | MovesBranch
    | Keeps
    | ForcePushes
    | Pushes
    | Configures
    | PrunesWorktrees
)
"""These are judged in the checkout in which their command runs."""
Unsettled: TypeAlias = (
    IfPath
    | IfConfigured
    | IfTurnedOff
    | RemovesWorktree
    | EndsPullRequest
    | ResetsToRemote
    | Sparsifies
    | Tidies
    | Prepares
    | RunsAlias
)
"""`rules.commands.resolve` replaces these with others."""
Effect: TypeAlias = (
    InCheckout | Unsettled | Writes | Removes | Commits | Requires | Signals | Administers | Lands | Unknown
)


@dataclass(frozen=True)
class Step:
    """One command. ``name``: such as ``git stash``; ``directory``: where it acts, '' if only the shell knows.

    ``words``: those of a Git command, for advice that repeats it.
    """

    name: str
    directory: str
    effects: tuple[Effect, ...]
    order: Order = Order()  # noqa: RUF009 - it is immutable
    words: tuple[Word, ...] = field(default=(), compare=False)

    @property
    def is_git(self) -> bool:
        """Do its effects say what Git will do? That also holds for `synapse-git commit --amend`."""
        if self.name.startswith(("git ", "gh ", "glab ")):
            return True
        return any(isinstance(effect, Rewinds) for effect in self.effects)
