"""The "effects" of a command: the things it does that can harm somebody's work, such as discarding changes.

Each kind of effect is a class here, and `Effect` is the union of them all. A `Step` is one command with its effects.
`rules.commands.table` derives the effects from the command's words. `rules.commands.resolve` replaces those that depend
on the state of the repository. The guard then looks up whose work each effect touches, and `rules.verdicts` judges the
result.

A command is analysed before it runs. So a value is "unknown" if only the running shell could supply it, as with an
environment variable. "Advice" is the text of a refusal that suggests another command.
"""

from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from synapse_hub.shell.model.command import Order, Word

# The pathspec for the whole checkout.
EVERYTHING = (":/",)
# Stands for a revision that is unknown.
UNKNOWN_REVISION = "?"
# Stands for a pathspec that is unknown. Git rejects an empty pathspec, so this cannot be mistaken for a real one.
UNKNOWN_PATHSPEC = ""
# The `Step.name` of synapse-git's own commit command.
OWN_COMMIT = "synapse-git commit"

# ---- files, by absolute paths ----


@dataclass(frozen=True)
class Writes:
    """The command writes to the file ``path``.

    Attributes:
        in_place: the old content is edited or appended to, not replaced.
        source: the file that is copied or moved to ``path``.
    """

    path: str
    in_place: bool = False
    source: str = ""


@dataclass(frozen=True)
class Removes:
    """The command deletes or moves files or directories.

    Attributes:
        moved_to: if they are moved, the directory that they end up in.
        by_name: the command spells out each path, and uses no wildcard or search.
        new_names: for each of ``paths``, the path that it is moved to. Empty if that is not known.
    """

    paths: tuple[str, ...]
    moved_to: str = ""
    by_name: bool = True
    new_names: tuple[str, ...] = field(default=(), compare=False)


# ---- uncommitted changes, by Git's pathspecs ----


@dataclass(frozen=True)
class Discards:
    """Git removes uncommitted changes from the working tree, as in ``git restore`` or ``git stash``.

    Attributes:
        files: which changes are removed. ``unignored`` covers tracked and untracked files, and ``all`` covers ignored
            files as well.
        submodules: whether the changes inside submodules are removed: not at all, as well, or exclusively.
        source: with ``commit``, the files are reset to a commit. With ``index``, staged changes are kept. With
            ``stash``, all the changes are kept in a stash entry.
        spelled_out: no pathspec came from a shell wildcard or from the output of a listing command.
        reapplied_after: for an autostash, the revision that is merged in before the changes are reapplied.
        options: the options to repeat in advice, in the form that ``git restore`` or ``git stash push`` takes.
        revision: the commit whose files are written, unless ``source`` is the index. '' if files are only removed.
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
    """``git clean`` runs with these arguments.

    ``spelled_out`` is true if no pathspec came from a shell wildcard or from the output of a listing command.
    """

    arguments: tuple[str, ...]
    spelled_out: bool = True


@dataclass(frozen=True)
class Stages:
    """Git stages changes, as in ``git add``.

    Attributes:
        pathspecs: empty if the command does not show what is staged.
        named: the absolute paths of the files that the command names individually.
        new_files: untracked files are staged too.
    """

    pathspecs: tuple[str, ...] = ()
    named: tuple[str, ...] = ()
    new_files: bool = False


@dataclass(frozen=True)
class Unstages:
    pathspecs: tuple[str, ...] = EVERYTHING


class CommitOptions(NamedTuple):
    """The options of a commit command to repeat in advice. The words are not shell-quoted.

    Attributes:
        message: the options that give the commit message.
        flags: the other options, one word each.
        settings: Git's ``-c`` options.
        selection: the options that only `synapse-git commit` has, such as ``--of``.
        typed_message: the text of all ``-m`` options, as far as it is known. It may have several lines.
    """

    message: tuple[str, ...] = ()
    flags: tuple[str, ...] = ()
    settings: tuple[str, ...] = ()
    selection: tuple[str, ...] = ()
    typed_message: str = ""


@dataclass(frozen=True)
class Commits:
    """Git makes a commit. If ``only`` is true, it commits just what this command stages, not the rest of the index."""

    only: bool = False
    options: CommitOptions = field(default=CommitOptions(), compare=False)


@dataclass(frozen=True)
class TakesStash:
    """Git applies or deletes a stash entry, or clears the whole stash."""

    entry: str
    verb: Literal["apply", "pop", "drop", "clear"]
    restores_index: bool = field(default=False, compare=False)


# ---- HEAD and branches ----


@dataclass(frozen=True)
class MovesHead:
    """Git moves HEAD, or renames a branch, in the way that ``how`` names.

    Attributes:
        target: the branch or commit to switch to, start the new branch at, rename or pull, if the command shows it.
        name: the name of a new branch, or '' if it is unknown.
        merges: uncommitted changes are merged into the new files, and may conflict (``git switch --merge``).
        checks_files: Git refuses the switch if it would overwrite an uncommitted change.
        brings: for a pull or a rebase, a revision such that a plain merge of it would produce the same files.
        start: the commit that a rebase checks out, or that a switch without a ``target`` checks out.
        replays: for ``git rebase UPSTREAM BRANCH``, the upstream and the branch.
        may_conflict: false for a pull that can only fast-forward.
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
    """A reset or an amend drops the commits after ``to`` from the current branch.

    If ``with_content`` is true, their changes are removed from the working tree too.
    """

    to: str
    with_content: bool = False


@dataclass(frozen=True)
class CutsOut:
    """``git rebase --onto`` moves the commits after ``upstream`` to ``onto``.

    If ``onto`` is an ancestor of ``upstream``, the commits between the two are dropped. ``branch`` is '' for the
    current branch.
    """

    onto: str
    upstream: str
    branch: str = ""


@dataclass(frozen=True)
class Rewrites:
    """Git replaces the commits of a branch that are not reachable from ``kept``, as in ``git history``.

    Git runs no hook for this, and does not check whether a worktree uses the branch.

    Attributes:
        branch: the only branch that moves, which may be ``HEAD``. If '', every branch that contains ``commit`` moves.
        drops: ``commit`` is dropped, together with its changes.
    """

    branch: str
    kept: str
    commit: str = ""
    drops: bool = False


@dataclass(frozen=True)
class Replays:
    """``git replay --onto`` rewrites several branches, each in the way that `Rewrites` describes.

    A branch is rewritten if ``revisions`` name it, and its tip is among the commits that they select.

    Attributes:
        revisions: arguments for ``git rev-list``.
        contained: branches that ``revisions`` do not name are rewritten too.
    """

    revisions: tuple[str, ...]
    contained: bool = False


@dataclass(frozen=True)
class Merges:
    """Git merges, cherry-picks or reverts ``revisions``, and may stop at a conflict.

    Attributes:
        mainline: the number of the parent against which a merge commit is cherry-picked or reverted.
        brings: a revision such that a plain merge of it would produce the same files.
        commits: false if the result is only staged.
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
    """If a merge, cherry-pick or revert is waiting to be committed, Git silently ends it."""


@dataclass(frozen=True)
class GivesUp:
    """An operation in progress, such as a rebase, is abandoned.

    Attributes:
        resets: which files Git resets.
        rewinds: the commits that the operation has made so far are dropped.
    """

    resets: Literal["nothing", "staged", "tracked"]
    rewinds: bool = False


@dataclass(frozen=True)
class Requires:
    """A precondition. Unless ``state`` holds, Git refuses the command, and the step's other effects do not happen.

    The states are:
        clean checkout: no tracked file is changed, or autostash is on.
        clean worktree: the worktree that the step removes has neither changed nor untracked files.
        unmodified files: the files that match ``pathspecs`` are unchanged.
        operation: an operation, such as a rebase, is in progress.
    """

    state: Literal["clean checkout", "clean worktree", "unmodified files", "operation"]
    pathspecs: tuple[str, ...] = EVERYTHING


@dataclass(frozen=True)
class Keeps:
    """Git points a branch or tag at ``revision``, which keeps that commit reachable.

    An empty ``revision`` means that the ref is deleted. For a branch, the guard need not judge that deletion, since Git
    itself checks that the branch is merged.

    Attributes:
        ref: the full name, such as ``refs/tags/v1``.
        forced: an existing tag of that name is replaced.
    """

    revision: str
    ref: str
    forced: bool = False

    @property
    def dropped_tag(self) -> str:
        """The name of the tag that is deleted or replaced, or '' if there is none."""
        if self.ref.startswith("refs/tags/") and (self.forced or not self.revision):
            return self.ref.removeprefix("refs/tags/")
        return ""


@dataclass(frozen=True)
class MovesBranch:
    """Git moves a branch by force, or deletes it by force if ``to`` is empty.

    If ``unchecked`` is true, Git does so even if a worktree has the branch checked out.
    """

    branch: str
    to: str = ""
    unchecked: bool = False


@dataclass(frozen=True)
class ForcePushes:
    """Git force-pushes ``source`` to a remote branch, or deletes the remote branch if ``source`` is empty.

    ``remote`` and ``branch`` are empty if Git's defaults apply.
    """

    remote: str
    source: str
    branch: str


@dataclass(frozen=True)
class Pushes:
    """Git pushes, with or without force.

    Attributes:
        remote: empty if Git's default applies.
        refspecs: empty if Git's default applies. Options such as ``--all`` are converted to refspecs.
        prunes: remote branches that match a wildcard refspec are deleted if they do not exist locally.
        mirrors: ``--mirror``. The push is forced, prunes, and covers all refs by default.
    """

    remote: str = ""
    refspecs: tuple[str, ...] = ()
    forced: bool = False
    prunes: bool = False
    mirrors: bool = False


# ---- what all worktrees share ----


@dataclass(frozen=True)
class Signals:
    """``program``, such as ``pkill``, may send a signal. Only the process table can tell which processes get it."""

    program: str
    arguments: tuple[str | None, ...]


@dataclass(frozen=True)
class PrunesWorktrees:
    """Git forgets worktrees whose directories are missing. If ``root`` is set, it forgets only the one at that path."""

    root: str = ""


@dataclass(frozen=True)
class Configures:
    """The command sets or unsets a Git setting.

    Attributes:
        key: the key in lower case. It may be a whole section.
        value: None if the key is unset, or if the value is unknown.
        scope: whether the setting applies to one command (as with ``git -c``), to one worktree, or to all worktrees.
        file: the file that `git config` writes, as ``--show-scope`` names it. '' if the command gives a file's path.
    """

    key: str
    value: str | None = None
    scope: Literal["command", "worktree", "shared"] = "shared"
    unsets: bool = field(default=False, compare=False)
    file: str = field(default="local", compare=False)


@dataclass(frozen=True)
class Administers:
    """A synapse-git command runs that is meant for the user, and not for an agent.

    ``arguments`` are all the words after the program's name.
    """

    verb: Literal["allow", "comment", "seen", "uninstall"]
    arguments: tuple[str | None, ...] = field(default=(), compare=False)


@dataclass(frozen=True)
class Installs:
    """``synapse-git install`` runs. With the user's approval, it lets the hub run the repository's Git filters."""


@dataclass(frozen=True)
class Lands:
    """``synapse-git land`` runs. All fields but ``names`` come from its options.

    Attributes:
        names: the operands, with None for an unknown one.
        everything: ``--all`` is given.
        into: ``--into`` is given.
        pull_request: true for ``--pr``, false for ``--no-pr``. With None, the repository's setting decides.
        base: the value of ``--into``, or '' if it is absent or unknown.
        rebase: nothing is landed. Instead, the current branch is rebased on the single entry of ``names``.
    """

    names: tuple[str | None, ...] = ()
    everything: bool = False
    into: bool = False
    pull_request: bool | None = None
    base: str = ""
    rebase: bool = False


@dataclass(frozen=True)
class Tidies:
    """``synapse-git tidy`` runs. Which worktrees it removes depends on the state of the repository."""


@dataclass(frozen=True)
class Unknown:
    """The command's words do not show what it does.

    ``may_discard`` is true if its program is known to remove or replace work.
    """

    may_discard: bool = False


# ---- effects that depend on the state of the repository ----


@dataclass(frozen=True)
class IfPath:
    """The effects depend on whether ``word`` names a file or a revision, as in ``git checkout WORD``.

    ``then`` applies to a file, and ``otherwise`` to a revision. If such a revision exists, Git prefers it.
    """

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
    """Git removes or moves a worktree. ``name`` is the worktree's path, or the last components of the path."""

    name: str
    moved: bool = False


@dataclass(frozen=True)
class EndsPullRequest:
    """``gh`` merges or closes a pull request, and deletes its local branch.

    Attributes:
        branch: '' for the current branch. `UNKNOWN_REVISION` if only GitHub or the running shell knows the name.
        removes_worktree: if another linked worktree has the branch checked out, that worktree is removed too, unless it
            has uncommitted changes.
    """

    branch: str
    removes_worktree: bool = False


@dataclass(frozen=True)
class ResetsToRemote:
    """A local branch is reset to the remote branch of the same name, as in ``gh repo sync --force``.

    Attributes:
        branch: '' for main. `UNKNOWN_REVISION` if only the hosting service or the running shell knows the name.
        checks_out: the branch is checked out first, so the files are reset even if it was not the current branch.
    """

    branch: str
    checks_out: bool = False


@dataclass(frozen=True)
class Sparsifies:
    """``git sparse-checkout VERB`` runs.

    Attributes:
        directories: the operands that are known.
        cone: whether cone mode is used. None keeps the current mode.
    """

    verb: str
    directories: tuple[str, ...] = ()
    cone: bool | None = None


@dataclass(frozen=True)
class Prepares:
    """``synapse-git prepare`` copies dependencies into a worktree. ``name`` is the worktree's path or branch."""

    name: str


@dataclass(frozen=True)
class RunsAlias:
    """``git NAME`` runs, where NAME may be an alias since it is not a built-in. ``options`` come before NAME."""

    name: str
    arguments: tuple[str | None, ...]
    options: tuple[str | None, ...] = ()


InCheckout = (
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
"""The effects that are judged in the checkout in which their command runs."""
Unsettled = (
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
"""The effects that depend on the repository's state. `rules.commands.resolve` replaces them with other effects."""
type Effect = (
    InCheckout | Unsettled | Writes | Removes | Commits | Requires | Signals | Administers | Installs | Lands | Unknown
)


def written_or_removed(effect: Effect) -> tuple[str, ...]:
    """Return the paths that ``effect`` writes or removes directly, as opposed to through Git's pathspecs."""
    if isinstance(effect, Writes):
        return (effect.path,)
    return effect.paths if isinstance(effect, Removes) else ()


@dataclass(frozen=True)
class Step:
    """One command of a command line, with its effects.

    Attributes:
        name: what messages call the command, such as ``git stash``.
        directory: where the command acts, or '' if that is unknown.
        words: for a Git command, its words, so that advice can repeat it.
    """

    name: str
    directory: str
    effects: tuple[Effect, ...]
    order: Order = Order()  # noqa: RUF009 - it is immutable
    words: tuple[Word, ...] = field(default=(), compare=False)

    @property
    def is_git(self) -> bool:
        """True if the effects describe what Git will do. That includes `synapse-git commit --amend`."""
        if self.name.startswith(("git ", "gh ", "glab ")):
            return True
        return any(isinstance(effect, Rewinds) for effect in self.effects)
