"""Advise a merge by hand, where uncommitted work on main stops a landing but would apply on top of it."""

from __future__ import annotations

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
_STAGED_EDITS = ("M ", "T ", "D ")
# A stash does not bring back other states: partly staged, unmerged, or added with --intent-to-add.
_STASHABLE = (*_STAGED_EDITS, "A ", " M", " T", " D")


def advice(invocation: LandContext, candidate: Candidate, in_the_way: Collection[str], *, is_tested: bool) -> str:
    """Sentences that end with the command which moves main to the candidate, and keeps the work ``in_the_way``.

    Empty if that command might conflict, lose something or go against a claim.
    """
    main = candidate.main
    try:
        states = _tracked_states(main.root)
        changes = [change for change in worktree_changes.find(main.root) if change.mode is not None]
        if not _survives_stash(main.root, states, changes, in_the_way):
            return ""
        if not _applies_cleanly(invocation, main, changes, candidate.commit):
            return ""
        claims.check_claims(invocation, main, [*candidate.changes], candidate.people)
        revision = _revision(candidate)
    except (NotLanded, SynapseError):  # a claim, or a Git that is too old for a trial merge
        return ""
    sentences = ["That work applies cleanly on top, so you can also merge by hand."]
    if invocation.test_command and not is_tested:
        sentences.append("This skips the tests.")
    if any(state in _STAGED_EDITS for state in states.values()):
        sentences.append("Staged changes become unstaged.")
    command = f"git -C {texts.shell(main.root)} merge --ff-only --autostash {texts.shell_operand(revision)}"
    sentences.append(f"Until {main.shown} moves, you can run: {command}")
    return " ".join(sentences)


def _tracked_states(root: str) -> dict[str, str]:
    """The two letters of `git status` for each changed file or submodule."""
    entries = git.output(root, *_STATUS).split("\0")[:-1]
    return {entry[3:]: entry[:2] for entry in entries}


def _survives_stash(
    root: str, states: dict[str, str], changes: Sequence[DirtyFile], in_the_way: Collection[str]
) -> bool:
    """Would a stash take away all that is in the way, and lose nothing? It resets every tracked file."""
    stashed = {change.path for change in changes}
    if not stashed.issuperset(in_the_way):  # untracked and ignored files stay where they are
        return False
    if states.keys() != stashed:  # a submodule has changes
        return False
    if any(state not in _STASHABLE for state in states.values()):
        return False
    # The reset would overwrite what has taken a deleted file's place, as after `git rm --cached`.
    deleted = [path for path, state in states.items() if "D" in state]
    if any(os.path.lexists(f"{root}/{path}") for path in deleted):
        return False
    if not stashed.issuperset(uncommitted_files.blocking(root, deleted)):
        return False
    return not _may_hide_edits(root)


def _may_hide_edits(root: str) -> bool:
    """Is a file marked --assume-unchanged? Neither the trial merge nor the stash would have its edits."""
    entries = git.output(root, "ls-files", "-v", "-z").split("\0")
    return any(entry[:1].islower() for entry in entries)


def _applies_cleanly(invocation: LandContext, main: Branch, changes: Sequence[DirtyFile], commit: str) -> bool:
    """Merge the uncommitted changes with ``commit``, which contains main, outside of the repository."""
    here = invocation.checkout
    with trial_merge.opened(main.root, here.common_dir, here.settings, drivers_as_text=True) as merger:
        entries = worktree_changes.entries(main.root, changes, Attributes(here.common_dir), merger.read_one)
        (edited,) = merger.commit([NewCommit([main.commit], entries=entries)])
        (merged,) = merger.merge([(commit, edited)])
    return not isinstance(merged, str) and not merged.conflicts


def _revision(candidate: Candidate) -> str:
    """The branch's name, or else the id of its combination with main, since a failed landing puts the branch back."""
    branch, root = candidate.branch, candidate.main.root
    if branch.commit == candidate.commit == git.commit_id(root, branch.name):
        return branch.name
    return git.output(root, "rev-parse", "--short=12", candidate.commit)
