"""Measure how far a checkout is behind its base branch, and decide whether to advise a rebase.

The "base" is the branch that the checkout's branch will be merged into. It is usually a "mainline": a long-lived branch
such as main, which has a local and a remote-tracking ref. The code calls a mainline ``line`` for short. Its
``published`` ref is the remote-tracking one, or the local one if there is no other.

Nothing here fetches. Start reading at `measure`.
"""

from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.repo import ancestry, bases, commit_lists, ref_lists, reflogs, refs
from synapse_git.repo.bases import Bases
from synapse_git.repo.branch_refs import FETCHED, LOCAL, Ref
from synapse_git.repo.mainlines import Mainline, Mainlines


class BaseDistance(NamedTuple):
    """How far a checkout is behind its base, and whether a rebase is safe.

    Attributes:
        remote: the remote from which ``base`` is fetched, or '' if ``base`` is a local branch.
        behind: the number of commits on ``base`` that the checkout lacks.
        may_rebase: the base is certain, none of the branch's commits is pushed or on another branch, and the branch was
            not started from an old version on purpose.
        may_update: like ``may_rebase``, except that the commits are pushed, and only to the branch's own remote branch.
        is_base_unpushed: ``base`` is a local branch such as main, and has commits that its remote branch lacks.
    """

    base: Ref
    remote: str
    behind: int
    may_rebase: bool
    may_update: bool
    is_base_unpushed: bool

    def describe(self) -> str:
        """Return a text such as ``3 commits behind origin/main``."""
        text = f"{texts.count(self.behind, 'commit')} behind {texts.safe(self.base.short)}"
        return f"{text}, which has unpushed commits" if self.is_base_unpushed else text

    def rebase_arguments(self) -> str:
        """Return the arguments for `synapse-git` that rebase the branch on its base."""
        return f"land --rebase {texts.shell(self.base.short)}"


def measure(git_dir: str, *, parent: str = "", fetched: bool = False) -> BaseDistance | None:
    """Compare HEAD with its base. Return None if there is no base.

    If the base's local branch is ahead of its remote-tracking branch, the local branch is used.

    Args:
        parent: a local branch to compare with instead of the base.
        fetched: prefer the remote-tracking branch even if the local branch is ahead.

    Raises: CheckoutError.
    """
    common_dir, branch, tip = refs.common_dir(git_dir), refs.branch(git_dir), refs.head(git_dir)
    all_bases = bases.read(common_dir)
    lines = all_bases.mainlines
    if not tip or not lines.main:
        return None
    ref = LOCAL + branch if branch else reflogs.head_ref(common_dir, git_dir)
    detected_base = all_bases.of(ref, tip)
    line = _with_tracked_remote(lines, detected_base.line, ref)
    parent_ref = lines.refs.get(LOCAL + parent)
    # `target` picks one of the mainline's two refs. With `by_pr`, it prefers the remote-tracking ref.
    base = parent_ref or lines.target(line, by_pr=fetched)
    # Use the remote-tracking ref if HEAD is on the local base branch itself. Also use it if both refs are at the same
    # commit, since the next fetch moves only the remote-tracking ref.
    if not parent_ref and (base.name == ref or base.commit == line.published.commit):
        base = line.published
    if base.name == ref:
        return None
    behind = commit_lists.count(common_dir, f"{tip}..{base.commit}")
    # A given parent is certain, unless HEAD is itself on a mainline. A detected base is certain if there is only one
    # candidate.
    is_certain = not lines.of_ref(ref) if parent_ref else detected_base.is_clear
    is_pinned = behind > 0 and _is_pinned(all_bases, line, ref, tip)
    is_movable = is_certain and not is_pinned and not _is_stacked(lines, line, base, branch, tip)
    is_pushed = _is_pushed(all_bases, base, branch, tip)
    may_rebase = is_movable and not is_pushed
    may_update = is_movable and is_pushed and _is_own_push(lines, base, branch, tip)
    is_base_unpushed = base == line.local and not ancestry.contains(common_dir, line.published.commit, base.commit)
    remote = lines.remote_branch(base.name)
    return BaseDistance(base, remote.remote if remote else "", behind, may_rebase, may_update, is_base_unpushed)


def without_unpushed(git_dir: str, distance: BaseDistance) -> BaseDistance:
    """Measure against the remote-tracking base instead, if the local base has unpushed commits to bring in.

    Those commits are often the user's unfinished work. After a rebase on them, the branch's next push would publish
    them.

    Raises: CheckoutError.
    """
    if distance.behind and distance.is_base_unpushed:
        return measure(git_dir, fetched=True) or distance
    return distance


def _with_tracked_remote(lines: Mainlines, line: Mainline, ref: str) -> Mainline:
    """Return ``line``, with the remote branch that ``ref`` tracks if that is a newer copy of the same mainline.

    In a fork, a branch may track ``upstream/main`` while main tracks an older ``origin/main``.
    """
    tracked = lines.refs.get(lines.refs[ref].upstream) if ref in lines.refs else None
    if not tracked or not line.remote or tracked in line.refs or lines.of_ref(tracked.name) != line:
        return line
    is_up_to_date = ancestry.contains(lines.common_dir, tracked.commit, line.remote.commit)
    return line._replace(remote=tracked) if is_up_to_date else line


def _is_pinned(known: Bases, line: Mainline, ref: str, tip: str) -> bool:
    """Return true if the work began at a tag, or on a detached HEAD at an older commit.

    The old version was then probably chosen on purpose, for example to reproduce a bug.
    """
    start = known.origins.below_own_commits(ref, tip)
    if not ref.startswith(LOCAL) and all(start != own.commit for own in line.refs):
        return True
    # The ref is a mainline itself, or its reflog shows that it was created from one.
    is_from_mainline = known.mainlines.of_ref(ref) or known.origins.start(ref)
    return not is_from_mainline and start in ref_lists.tags(known.mainlines.common_dir).values()


def _is_pushed(known: Bases, base: Ref, branch: str, tip: str) -> bool:
    """Return true if a remote has this branch, or one of the commits that a rebase on ``base`` would rewrite."""
    lines = known.mainlines
    namesakes = {f"{FETCHED}{remote}/{branch}" for remote in lines.remotes} - {base.name}
    if namesakes & lines.refs.keys():
        return True
    own = f"{base.commit}..{tip}"
    return commit_lists.count(lines.common_dir, own) > commit_lists.count(lines.common_dir, own, "--not", "--remotes")


def _is_own_push(lines: Mainlines, base: Ref, branch: str, tip: str) -> bool:
    """Return true if the branch was pushed only to a remote branch of the same name, and last by this clone."""
    if lines.is_long_lived(branch):
        return False
    pushes = reflogs.pushes(lines.common_dir)
    own = f"{base.commit}..{tip}"
    for remote in lines.remotes:
        pushed = lines.refs.get(f"{FETCHED}{remote}/{branch}")
        if pushed and (pushed.name, pushed.commit) in pushes:
            on_no_other_remote_branch = commit_lists.count(
                lines.common_dir, own, "--not", f"--exclude={remote}/{branch}", "--remotes"
            )
            return on_no_other_remote_branch == commit_lists.count(lines.common_dir, own)
    return False


def _is_stacked(lines: Mainlines, line: Mainline, base: Ref, branch: str, tip: str) -> bool:
    """Return true if a rebase on ``base`` would copy commits of another local branch.

    That happens if this branch was started from another feature branch.
    """
    own = [tip, "--not", base.commit, *(ref.commit for ref in line.refs)]
    other_branches = [f"--exclude={branch}", "--branches"]
    return commit_lists.count(lines.common_dir, *own) > commit_lists.count(lines.common_dir, *own, *other_branches)
