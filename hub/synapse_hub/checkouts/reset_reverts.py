"""Detect a commit that accidentally reverts another branch's changes after a reset.

Say an agent squashes its commits with ``git reset --soft main``, but main has moved on. HEAD now has main's new
changes, while the index and the files lack them. The next commit would revert those changes. Start at
`ResetReverts.find`.

The reflog does not distinguish a soft or mixed reset from a hard one. So after any reset, each affected file is
"watched" until it is seen to equal HEAD. Lines that are removed from the file after that are removed on purpose.
"""

import threading
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from itertools import takewhile
from typing import NamedTuple

from synapse_git.base.bounded import trim
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching
from synapse_git.repo import ancestry, commit_lists, git, partial_clones, reflogs, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects, TreeEntry
from synapse_hub.checkouts import changed_paths, head_moves, index_entries
from synapse_hub.checkouts.head_moves import ReflogMove

_MAX_RESETS = 256
_RESET = "reset: moving to "
_STEPS_BACK = ("HEAD~", "HEAD^", "@~", "@^")


class Reverted(NamedTuple):
    """The files in which a commit would revert changes, and the reset that is the cause.

    Attributes:
        target: the target of the reset, as written on the command line.
        merge_base: the merge base of the target and the commit that HEAD was at before the reset.
    """

    target: str
    merge_base: str
    paths: Sequence[str]


@dataclass
class _Reset:
    """A reset in the reflog.

    ``watched`` has the files in which the reset brought changes into HEAD, and which have not yet been seen to equal
    HEAD.
    """

    move: ReflogMove
    merge_base: str
    watched: frozenset[str]


class ResetReverts:
    """A tracker of the recent resets in each checkout, and of their watched files.

    It starts no Git process unless the reflog has a recent reset. Thread-safe. Methods may raise `CheckoutError`.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._resets: dict[tuple[str, ReflogMove], _Reset] = {}

    def find(self, here: Checkout, env: Mapping[str, str], target: str = "HEAD") -> Reverted | None:
        """Return what a commit of the index in ``env`` would revert, or None.

        If a soft reset will move HEAD before the commit, ``target`` is the target of that reset.
        """
        self.drop_clean_files(here)
        resets = self._recent(here)
        if target == "HEAD" and not resets:
            return None
        head, parent = refs.head(here.git_dir), git.commit_id(here.root, target)
        if not head or not parent:
            return None
        # A treeless clone may lack the target's tree. `git commit` downloads it, and Git's hook then checks again.
        with partial_clones.skipping_missing_objects(here.common_dir):
            # The reset is not in the reflog yet, so examine it as if it had happened.
            if parent != head:
                resets.append(_examine(here, ReflogMove(head, parent, _RESET + target)))
            changed = changed_paths.staged_since(env, parent)
            for reset in resets:
                if paths := _reverted_files(here, env, reset, parent, sorted(reset.watched & changed)):
                    return Reverted(reset.move.how.removeprefix(_RESET), reset.merge_base, paths)
        return None

    def taken_back_by(self, here: Checkout, target: str) -> str:
        """Return the commit that a watched reset went to, if a reset to ``target`` would undo it. Otherwise ''.

        ``target`` undoes a reset if it is that reset's merge base, or the commit that HEAD was at before.
        """
        for reset in self._recent(here):
            if git.commit_id(here.root, target) in (reset.merge_base, reset.move.old):
                return reset.move.new
        return ""

    def drop_clean_files(self, here: Checkout) -> None:
        """Stop watching the files that equal HEAD, on the disk and in the index."""
        for reset in self._recent(here):
            changed = set(index_entries.of_changed_files(here.root, reset.watched))
            # A file may be clean only because it was stashed. `git stash pop` would bring its old content back, so keep
            # watching the files of the newest stash entry.
            for entry in refs.stash(here.common_dir)[:1]:
                changed.update(changed_paths.between(git.env_for(here.git_dir), f"{entry}^", entry))
            reset.watched &= changed

    def _recent(self, here: Checkout) -> list[_Reset]:
        """Return the resets since the last switch, merge or rebase that still have watched files, oldest first."""
        resets = []
        for move in reversed(head_moves.last_moves(here.git_dir)):
            if move.old == move.new or move.how.startswith("commit"):
                continue
            if not move.how.startswith(_RESET):
                break
            # A soft reset downloads no tree into a treeless clone. Such a reset is examined again at the next call.
            with partial_clones.skipping_missing_objects(here.common_dir):
                reset = self._resets.get((here.git_dir, move)) or _examine(here, move)
                with self._lock:
                    self._resets[here.git_dir, move] = reset
                    trim(self._resets, _MAX_RESETS)
                if reset.watched:
                    resets.append(reset)
        return resets[::-1]


def _examine(here: Checkout, move: ReflogMove) -> _Reset:
    """Find the files in which a reset brings changes from another branch."""
    harmless = _Reset(move, "", frozenset())
    if move.how.removeprefix(_RESET).startswith(_STEPS_BACK):
        return harmless
    env = git.env_for(here.git_dir)
    merge_base = ancestry.merge_base(git.Access(env), move.old, move.new, missing="empty")
    # The reset brings in nothing if the histories are unrelated, or if it goes back to an ancestor.
    if merge_base in ("", move.new) or _was_made_on_this_branch(here, move.new):
        return harmless
    return _Reset(move, merge_base, frozenset(changed_paths.between(env, merge_base, move.new)))


def _was_made_on_this_branch(here: Checkout, commit: str) -> bool:
    """Return true if ``commit`` was created on the current branch, like the commit that an amend has replaced."""
    ref = reflogs.head_ref(here.common_dir, here.git_dir)
    if branch := refs.branch(here.git_dir):
        ref = f"refs/heads/{branch}"
    log = reflogs.of(here.common_dir, ref)
    since_switch = takewhile(lambda entry: not entry.message.startswith("checkout:"), log)
    return any(entry.commit == commit and entry.is_new_commit for entry in since_switch)


def _reverted_files(
    here: Checkout, env: Mapping[str, str], reset: _Reset, parent: str, paths: Sequence[str]
) -> list[str]:
    """Return those ``paths`` whose staged version lacks a change that the reset has brought into ``parent``."""
    if not paths:
        return []
    staged = index_entries.read(here.root, paths, env)
    own_range = f"{reset.merge_base}..{reset.move.old}"
    own_commits = commit_lists.ids(here.root, own_range, pathspecs=uncommitted.specs(paths))
    reverted = []
    with closing(GitObjects(here.common_dir)) as objects:
        for path in paths:
            base = objects.entry(reset.merge_base, path)
            old = objects.entry(reset.move.old, path)
            new = objects.entry(parent, path)
            # Skip a file that the other branch has not changed. Also skip a version that this branch wrote itself: the
            # other branch has such a version after a squash merge.
            if new == base or any(objects.entry(commit, path) == new for commit in own_commits):
                continue
            versions = (base, old, new, staged.get(path))
            if base == old == staged.get(path) or _lacks_hunk(*(_lines(objects, entry) for entry in versions)):
                reverted.append(path)
    return reverted


def _lacks_hunk(base: list[bytes], old: list[bytes], new: list[bytes], staged: list[bytes]) -> bool:
    """Return true if the staged version lacks a change that the other branch has made.

    A hunk from ``base`` to ``new`` is lacking if the lines that it brings in or takes out occur as often in ``staged``
    as in ``old``. Lines without a letter or digit are ignored, and so are changes that ``old`` already has.

    Args:
        base: the file's lines at the merge base.
        old: its lines in HEAD before the reset.
        new: its lines in HEAD after the reset.
        staged: its lines in the index.
    """
    in_base, in_old, in_new, in_staged = map(Counter, (base, old, new, staged))
    for hunk in line_matching.hunks(base, new):
        gained = [line for line in hunk.new if in_new[line] > max(in_base[line], in_old[line])]
        lost = [line for line in base[hunk.start : hunk.end] if in_new[line] < min(in_base[line], in_old[line])]
        brought = [*filter(line_matching.is_significant, gained + lost)]
        if brought and all(in_staged[line] == in_old[line] for line in brought):
            return True
    return False


def _lines(objects: GitObjects, entry: TreeEntry | None) -> list[bytes]:
    """Return a file's lines. A submodule or a very large file counts as a single line, which is its object id."""
    if entry is None:
        return []
    content = objects.read(entry.id, HISTORY_MAX_FILE_BYTES)
    if content is None:
        return [entry.id.encode()]
    return line_matching.split(content)
