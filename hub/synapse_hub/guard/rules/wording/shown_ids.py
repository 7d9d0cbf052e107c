"""Make ids for the things that a question shows to the user, such as commits or worktrees.

An approval stores these ids, and covers nothing else. If the user agrees to drop two commits, a call that would also
drop a third needs a new approval. Uncommitted work is not identified in this way. This module does no I/O.
"""

from collections.abc import Sequence

from synapse_git.agents import consent
from synapse_git.agents.consent import ApprovalItem, Degree, Topic
from synapse_git.base import digests
from synapse_hub.guard.rules.model.facts import (
    Conflict,
    DroppedCommits,
    Fact,
    ForcedPermanentBranch,
    Landing,
    NamedCommit,
    Operation,
    PartialStaging,
    PrunedWorktree,
    PushToMain,
    RemovedFolders,
    RemovedRepositories,
    Rewind,
    Stash,
    UsedWorktree,
)
from synapse_hub.guard.rules.verdicts.objections import Harm


def of_person(fact: Fact, harms: Sequence[Harm], question: str) -> ApprovalItem:
    """Return the approval item for what ``fact`` would do to things that no agent with an open session owns."""
    match fact:
        case DroppedCommits():
            commits = [commit for commit in fact.commits if not commit.owner.is_live] or fact.commits
            return ApprovalItem(question, Topic.BRANCH, degree=Degree.DISCARD, ids=of_dropped(fact, commits))
        case Rewind(commits=commits) if commits:
            return ApprovalItem(question, Topic.BRANCH, degree=Degree.KEEP, ids=tuple(commit.id for commit in commits))
        case ForcedPermanentBranch(branch, tip):
            return ApprovalItem(question, Topic.BRANCH, ids=(consent.forced_branch_id(branch, tip),))
        case PushToMain(remote, main):
            return ApprovalItem(question, Topic.BRANCH, ids=(f"push {_digest(remote)} {main}",))
        case Landing(ids=ids):
            return ApprovalItem(question, Topic.BRANCH, ids=ids)
        case Stash(entries=entries):
            degree = Degree.DISCARD if any(entry.is_lost for entry in entries) else Degree.KEEP
            items = {entry.id for entry in entries} | {harm.item for harm in harms}
            return ApprovalItem(question, degree=degree, ids=tuple(sorted(items)))
        case _:
            return ApprovalItem(question, ids=_of_other(fact))


def of_dropped(dropped: DroppedCommits, commits: Sequence[NamedCommit]) -> tuple[str, ...]:
    """Return the ids for dropping ``commits``. Commits that were never fetched are identified by the branch's tip."""
    ids = [commit.id for commit in commits] or [dropped.tip]
    if not dropped.remote:
        return tuple(ids)
    # Include the remote and the branch, so that an approval does not extend to another branch or to the local one.
    return tuple(f"{_digest(dropped.remote)}/{dropped.branch} {commit}" for commit in ids)


def commit_in(shown_id: str) -> str:
    """Return the commit in an id that `of_dropped` has made, without the remote and the branch."""
    return shown_id.rpartition(" ")[2]


def is_made_and_lost(stash: Stash) -> bool:
    """Return true if the command line creates a stash entry and then drops it.

    When the line is checked, the changes of that entry are still in the files.
    """
    return any(entry.is_lost and not entry.id for entry in stash.entries)


def of_operation(operation: Operation) -> tuple[str, ...]:
    return (f"{operation.kind} {operation.place.root}",)


def of_worktree(used: UsedWorktree) -> tuple[str, ...]:
    root = used.place.root
    return (f"worktree {root}", *(f"ignored {root}/{path}" for path in used.ignored))


def _of_other(fact: Fact) -> tuple[str, ...]:
    match fact:
        case Operation():
            return of_operation(fact)
        case UsedWorktree():
            return of_worktree(fact)
        case RemovedRepositories(roots, home):
            return tuple(f"remove {path}" for path in (*roots, home) if path)
        case RemovedFolders(paths):
            return tuple(f"remove {path}" for path in paths)
        case PrunedWorktree(recorded=recorded):
            return (f"prune {recorded}",)
        case PartialStaging(place, paths):
            return tuple(f"restage {place.root}/{path}" for path in paths)
        case Conflict(place, paths):
            return tuple(f"conflict {place.root}/{path}" for path in paths)
        # For any other fact, an approval only covers an identical finding.
        case _:
            return (f"{type(fact).__name__} {_digest(repr(fact))}",)


def _digest(text: str) -> str:
    """Return a short hash of ``text``. A remote's URL may contain a token, which must not be stored."""
    return digests.of("sha256", text.encode(errors="backslashreplace")).hex()[:16]
