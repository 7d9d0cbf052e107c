"""Suggest ``git merge --autostash`` when uncommitted changes in main's checkout have stopped a landing.

That command stashes the changes, moves main, and applies the changes again. `advice` suggests it only if a trial merge
shows that the changes apply cleanly, and the stash would lose nothing.
"""

import os
from collections.abc import Collection, Sequence

from synapse_git.base import texts
from synapse_git.base.errors import SynapseError
from synapse_git.landing.model import uncommitted_files
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import NotLanded
from synapse_git.landing.stages import claims
from synapse_git.landing.stages.destination import Candidate
from synapse_git.merging import trial_merge, worktree_changes
from synapse_git.merging.attributes import Attributes
from synapse_git.merging.trial_merge import NewCommit
from synapse_git.merging.worktree_changes import DirtyFile
from synapse_git.repo import git

_STATUS = ("status", "--porcelain", "-z", "--no-renames", "--untracked-files=no", "--ignore-submodules=none")
# These are the two-letter states of `git status --porcelain`.
_STAGED_EDITS = ("M ", "T ", "D ")
# A stash does not restore a file in any other state: partly staged, unmerged, or added with --intent-to-add.
_STASHABLE = (*_STAGED_EDITS, "A ", " M", " T", " D")


def advice(invocation: LandContext, candidate: Candidate, in_the_way: Collection[str], *, is_tested: bool) -> str:
    """Return advice that ends with the command which moves main to the candidate and keeps the uncommitted changes.

    ``in_the_way`` has the paths that stopped the landing. Return '' if the command might conflict, lose something, or
    change a file that somebody has claimed.
    """
    main = candidate.main
    try:
        states = _tracked_states(main.root)
        # `mode` is None for an untracked file.
        changes = [change for change in worktree_changes.find(main.root) if change.mode is not None]
        if not _survives_stash(main.root, states, changes, in_the_way):
            return ""
        if not _applies_cleanly(invocation, main, changes, candidate.commit):
            return ""
        claims.check_claims(invocation, main, [*candidate.changes], candidate.people)
        revision = _revision(candidate)
    except NotLanded, SynapseError:  # a file is claimed, or Git is too old for a trial merge
        return ""
    sentences = ["That work applies cleanly on top, so you can also merge by hand."]
    if invocation.test_command and not is_tested:
        sentences.append("This skips the tests.")
    if any(state in _STAGED_EDITS for state in states.values()):
        sentences.append("If you merge by hand, staged changes will become unstaged.")
    command = f"git -C {texts.shell(main.root)} merge --ff-only --autostash {texts.shell_operand(revision)}"
    sentences.append(f"Until {main.shown} moves, you can run: {command}")
    return " ".join(sentences)


def _tracked_states(root: str) -> dict[str, str]:
    """Map each changed tracked file or submodule to its two letters in `git status`."""
    entries = git.output(root, *_STATUS).split("\0")[:-1]
    return {entry[3:]: entry[:2] for entry in entries}


def _survives_stash(
    root: str, states: dict[str, str], changes: Sequence[DirtyFile], in_the_way: Collection[str]
) -> bool:
    """Return true if a stash would clear all paths ``in_the_way`` and lose nothing.

    A stash resets every tracked file, so all changed files are checked.
    """
    stashed = {change.path for change in changes}
    # A stash leaves untracked and ignored files where they are.
    if not stashed.issuperset(in_the_way):
        return False
    # `states` includes submodules and `stashed` does not, so a difference means that a submodule has changes.
    if states.keys() != stashed:
        return False
    if any(state not in _STASHABLE for state in states.values()):
        return False
    # After `git rm --cached a.py`, the file counts as deleted but is still on disk. The stash's reset would overwrite
    # it, or anything else that now has a deleted file's path.
    deleted = [path for path, state in states.items() if "D" in state]
    if any(os.path.lexists(f"{root}/{path}") for path in deleted):
        return False
    if not stashed.issuperset(uncommitted_files.blocking(root, deleted)):
        return False
    return not _may_hide_edits(root)


def _may_hide_edits(root: str) -> bool:
    """Return true if a file is marked --assume-unchanged. Both the trial merge and the stash would miss its edits."""
    entries = git.output(root, "ls-files", "-v", "-z").split("\0")
    return any(entry[:1].islower() for entry in entries)


def _applies_cleanly(invocation: LandContext, main: Branch, changes: Sequence[DirtyFile], commit: str) -> bool:
    """Return true if the uncommitted changes merge without a conflict into ``commit``, which contains main.

    This is a trial merge, which writes nothing to the repository.
    """
    here = invocation.checkout
    with trial_merge.opened(main.root, here.common_dir, here.settings, drivers_as_text=True) as merger:
        entries = worktree_changes.entries(main.root, changes, Attributes(here.common_dir), merger.read_one)
        (edited,) = merger.commit([NewCommit([main.commit], entries=entries)])
        (merged,) = merger.merge([(commit, edited)])
    # A string is Git's error message.
    return not isinstance(merged, str) and not merged.conflicts


def _revision(candidate: Candidate) -> str:
    """Return the revision to name in the merge command: the branch's name if possible, or else a commit id.

    If the landing has rebased or merged the branch, it resets the branch when it fails. Only the id then names the
    combined commit.
    """
    branch, root = candidate.branch, candidate.main.root
    if branch.commit == candidate.commit == git.commit_id(root, branch.name):
        return branch.name
    return git.output(root, "rev-parse", "--short=12", candidate.commit)
