"""Read whole reflogs through Git. If you need only the newest entries, `refs` has cheaper functions."""

import os
import re
from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.repo import commit_lists, git
from synapse_git.repo.commit_lists import Commit

COMMITTING = ("commit", "cherry-pick", "revert", "am:")
"""The message prefixes of reflog entries that add a commit with new changes."""

CREATED = "branch: Created from "
"""The message prefix of a branch's first entry, if Git or our command `new` has created the branch."""
SPLIT = "split: for the changes of "
"""The message prefix of a branch's first entry, if our command `split` has created the branch."""

# Git reads the clock once for a new commit, and once more for its reflog entry.
_CREATION_S = 2
# One user may commit on one machine, and check that commit out on another a second later.
_ONLY_MOVED = re.compile(r"^(checkout|branch|reset): |^[^:]*(: [Ff]ast-forward$|\(start\): )")


class RefMove(NamedTuple):
    """One entry of a reflog: the commit that the ref moved to, its tree, and Git's message.

    ``at`` is the time of the move in Unix seconds. ``parent`` is the commit's first parent, or '' if it has none.
    """

    commit: str
    tree: str
    message: str
    at: int
    parent: str

    @property
    def rebased_onto(self) -> str:
        """Return the new base, if this entry finishes a rebase that has made commits. Otherwise return ''."""
        if "(finish)" not in self.message or " onto " not in self.message or self.message.endswith(self.commit):
            return ""
        return self.message.rpartition(" ")[2]

    @property
    def is_new_commit(self) -> bool:
        """Return true if this step created the commit, rather than reaching it by a reset, a switch or a pull."""
        if self.rebased_onto or ": Merge made by " in self.message:
            return True
        return self.message.startswith((*COMMITTING, "land: Merge")) and self.message != "cherry-pick: fast-forward"


class CreatedCommit(NamedTuple):
    """A commit that was created in this clone ``at`` a Unix time. It ``follows`` its parents, and what it amends."""

    id: str
    at: int
    follows: tuple[str, ...]


class LocalLog(NamedTuple):
    """All ``commits`` of a clone's local reflogs, and those of them that were ``created`` here, oldest first."""

    commits: set[str]
    created: list[CreatedCommit]


def local(common_dir: str, heads: Collection[str], since: int) -> LocalLog:
    """Read the reflogs of the local branches and of ``heads``, from a Unix time on. Raises: CheckoutError.

    A commit counts as created here if an entry has its committer and its time, unless Git says that it has only moved
    there. Any other message proves nothing, since a client that uses a Git library can write any.
    """
    form = "%x00".join(["%H", "%P", "%ct", "%ce", "%gD", "%ge", "%gs"])
    options = ("--walk-reflogs", "--ignore-missing", "--date=unix", f"--since=@{since} +0000", f"--format={form}")
    rows = git.lines(git.output(common_dir, *git.LOG, *options, "--glob=refs/heads/*", *heads, "--"))
    commits, created = set[str](), dict[str, CreatedCommit]()
    # For each ref: the commit of its previous entry, and that commit's parents.
    previous: dict[str, tuple[str, str]] = {}
    for row in reversed(rows):
        commit, parents, committed_at, committer, selector, writer, message = row.split("\0")
        ref, _, written_at = selector.removesuffix("}").rpartition("@{")
        before, its_parents = previous.get(ref, (commit, ""))
        previous[ref] = commit, parents
        commits.add(commit)
        is_fresh = committer == writer and abs(int(written_at) - int(committed_at or 0)) <= _CREATION_S
        if parents and is_fresh and not _ONLY_MOVED.search(message):
            amended = [before] if its_parents == parents and before != commit else []
            created.setdefault(commit, CreatedCommit(commit, int(committed_at), (*parents.split(), *amended)))
    return LocalLog(commits, sorted(created.values(), key=lambda commit: commit.at))


def read(common_dir: str, refs: Collection[str]) -> defaultdict[str, list[RefMove]]:
    """Map each ref to its reflog, newest first. A ref without a reflog has an empty list. Raises: CheckoutError."""
    logs = defaultdict[str, list[RefMove]](list)
    if not refs:
        return logs
    options = ("--walk-reflogs", "--ignore-missing", "-z", "--date=unix")
    for line in git.output(common_dir, *git.LOG, *options, "--format=%H %T %P%n%gD %gs", *refs, "--").split("\0")[:-1]:
        ids, entry = line.split("\n", 1)
        commit, tree, *parents = ids.split()
        selector, message = entry.split(" ", 1)
        ref, _, at = selector.removesuffix("}").rpartition("@{")
        logs[ref].append(RefMove(commit, tree, message, int(at), parents[0] if parents else ""))
    return logs


def of(common_dir: str, ref: str) -> list[RefMove]:
    """Return the reflog of one ref, newest first. Raises: CheckoutError."""
    return read(common_dir, [ref])[ref]


def was_renamed(common_dir: str, old: str, new: str) -> bool:
    """Return true if the branch ``old`` was renamed to ``new``, and no other branch has taken the old name.

    Raises: CheckoutError.
    """
    if not old or not new:
        return False
    old_ref, new_ref = f"refs/heads/{old}", f"refs/heads/{new}"
    logs = read(common_dir, [old_ref, new_ref])
    return not logs[old_ref] and any(move.message.startswith(f"Branch: renamed {old_ref} ") for move in logs[new_ref])


def commits(repository: git.Repository, ref: str) -> list[str]:
    """List the commit of each entry of a reflog, newest first. Raises: CheckoutError, also if ``ref`` is missing."""
    return git.output(repository, "rev-list", "--walk-reflogs", ref, "--").split()


def described(repository: git.Repository, ref: str, *, limit: int | None = None) -> list[tuple[Commit, str]]:
    """List each entry's commit and message, newest first; none if ``ref`` is missing. Raises: CheckoutError."""
    form = "%n".join(["%gs", *commit_lists.FIELDS])
    options = ["--walk-reflogs", "--ignore-missing", "-z", f"--format={form}"]
    if limit is not None:
        options.append(f"--max-count={limit}")
    entries = []
    for record in git.output(repository, *git.LOG, *options, ref, "--").split("\0")[:-1]:
        message, *values = record.split("\n")
        entries.append((Commit.parse(values), message))
    return entries


def pushes(common_dir: str, limit: int = 2000) -> list[tuple[str, str]]:
    """List the remote branch and the commit of this clone's latest pushes, newest first. Raises: CheckoutError."""
    by_push = ("--basic-regexp", "--grep-reflog=^update by push")  # grep.patternType may say otherwise
    options = ("--walk-reflogs", "--remotes", *by_push, f"--max-count={limit}", "--format=%H %gD")
    found = []
    for line in git.lines(git.output(common_dir, *git.LOG, *options, "--")):
        commit, selector = line.split(" ", 1)
        found.append((selector.rpartition("@{")[0], commit))
    return found


def creating_push(common_dir: str, ref: str) -> RefMove | None:
    """Return the push by which this clone created the remote-tracking ``ref``, if any. Raises: CheckoutError."""
    log = of(common_dir, ref)
    # `git clone` writes no reflog for these refs. So a first entry may be an update, which has an earlier commit.
    if log and log[-1].message == "update by push" and not git.commit_id(common_dir, f"{ref}@{{{len(log)}}}"):
        return log[-1]
    return None


def head_ref(common_dir: str, git_dir: str) -> str:
    """Return the ref name under which any worktree can find the HEAD of ``git_dir``."""
    return "main-worktree/HEAD" if git_dir == common_dir else f"worktrees/{os.path.basename(git_dir)}/HEAD"


def created_from(log: Sequence[RefMove]) -> str:
    """Return the start point from which the branch with this reflog was created, or '' if it is unknown.

    The start point is spelled as it was on the command line, such as ``HEAD`` or ``origin/main``.
    """
    first = log[-1].message if log else ""
    if first.startswith(SPLIT):
        return first.partition(" from ")[2] or "HEAD"
    return first.removeprefix(CREATED) if first.startswith(CREATED) else ""
