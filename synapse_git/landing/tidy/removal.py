"""Remove a merged branch and its worktree, unless something would be lost.

`judge` decides whether they can be removed, and `carry_out` removes them.
"""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import psutil

from synapse_git.base import process_table, processes, repo_paths, texts
from synapse_git.base.interruptions import uninterrupted
from synapse_git.base.path_lists import few
from synapse_git.isolation.environment import leads_back
from synapse_git.landing.model import branches, set_aside
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.set_aside import SetAsideFiles
from synapse_git.landing.model.steps import Steps
from synapse_git.landing.tidy import own_files, own_refs
from synapse_git.repo import checkout, git, operations, refs, unseen_worktrees
from synapse_git.repo.checkout import Checkout

# Without --force, Git refuses to remove a worktree that has untracked caches or submodules.
_REMOVE = """
[ "$(git rev-parse "$ref")" = "$tip" ] || { echo "it has changed meanwhile" >&2; exit 1; }
if [ -n "$unlock" ]; then git worktree unlock "$root" || exit; fi
if [ -n "$root" ]; then git worktree remove --force "$root" || exit; fi
[ -n "$name" ] || exit 0
git update-ref -d "$ref" "$tip" || exit
git config --remove-section "branch.$name" 2>/dev/null || true"""
# Claude Code locks its worktree with a reason such as "claude session NAME (pid 123 start 456)".
_PID = re.compile(r"\bpid[ :=]+([1-9]\d{0,8})\b", re.IGNORECASE)


class TidyDecision(NamedTuple):
    """The decision whether to remove one branch and its worktree.

    Attributes:
        kept: why the branch and its worktree are kept, or '' if they are removed.
        doubtful: the files that look like build output, and are moved out of the worktree before its removal.
        set_aside: where those files are, once they have been moved.
        also_in: the other worktrees that have the branch checked out. If there are any, only this worktree is removed,
            and the branch is kept.
    """

    branch: Branch
    kept: str = ""
    doubtful: Sequence[str] = ()
    set_aside: SetAsideFiles | None = None
    also_in: Sequence[str] = ()

    @property
    def why_branch_stays(self) -> str:
        """The reason why the branch is kept although its worktree is removed, or '' in any other case."""
        if self.kept or not self.also_in:
            return ""
        return f"the branch stays, since it is also checked out in {few(self.also_in)}"


def judge(here: Checkout, branch: Branch, main_root: str, people: Sequence[str]) -> TidyDecision:
    """Decide whether the worktree of a merged branch may be removed. Raises: CheckoutError, OSError.

    Args:
        main_root: the checkout of main, or '' to use the repository's first checkout.
        people: the agents that are working in the worktree.
    """
    if not branch.root:
        return TidyDecision(branch)
    if not os.path.isdir(branch.root):
        advice = unseen_worktrees.advice(here.common_dir, branch.root)
        return TidyDecision(branch, f"its worktree is not at {repo_paths.show(branch.root)}. {advice}")
    if why := _why_in_use(here, branch.root, people):
        return TidyDecision(branch, why)
    return _judge_content(branch, main_root or checkout.work_tree(here.common_dir, os.environ))


def carry_out(here: Checkout, steps: Steps, verdict: TidyDecision) -> TidyDecision:
    """Carry out ``verdict``, and return what really happened, since Git may still refuse. Raises: CheckoutError."""
    if verdict.kept:
        return verdict
    branch = verdict.branch
    also_in = [root for root in branches.worktrees_of(here, branch) if root != branch.root]
    with uninterrupted():
        try:
            entry = set_aside.move(here.common_dir, branch.root, verdict.doubtful) if verdict.doubtful else None
        except OSError as error:
            why = f"{few(verdict.doubtful)} cannot be moved to the git dir ({error.strerror})"
            return TidyDecision(branch, f"{why}. Move or delete that yourself, then run this again")
        kept = _remove(here, steps, branch, keeps_branch=bool(also_in))
        # If the removal has failed and the worktree is still there, move its files back.
        if kept and entry and os.path.lexists(f"{branch.root}/.git") and set_aside.move_back(entry):
            entry = None
    return TidyDecision(branch, kept, set_aside=entry, also_in=also_in)


def _remove(here: Checkout, steps: Steps, branch: Branch, *, keeps_branch: bool) -> str:
    """Remove the worktree and, unless ``keeps_branch``, the branch. Return why that failed, or '' on success."""
    variables = {"root": branch.root, "ref": branch.ref, "tip": branch.commit}
    unlock = "yes" if branch.root and _has_stale_lock(branch.root) else ""
    name = "" if branch.is_detached or keeps_branch else branch.name
    done = steps.run(here.common_dir, _REMOVE, **variables, name=name, unlock=unlock)
    if done.ok:
        return ""
    return "".join(done.errors[:1]).removeprefix("fatal: ") or "Git refused"


def _why_in_use(here: Checkout, root: str, people: Sequence[str]) -> str:
    """Return why the worktree at ``root`` is still in use, or '' if it is not."""
    if refs.common_dir(checkout.at(root)) == checkout.at(root):
        return "it is checked out in the repository's first worktree"
    if people:
        who = f"{' and '.join(map(texts.safe, people))} {'are' if people[1:] else 'is'}"
        return f"{who} in its worktree. Close the session, then run this again"
    if os.path.lexists(f"{checkout.at(root)}/locked") and not _has_stale_lock(root):
        return f"its worktree is locked. Unlock it: git worktree unlock {texts.shell(root)}"
    if any(other != root and repo_paths.covers(root, other) for other in checkout.all_of(here.common_dir, os.environ)):
        return "another worktree lies inside its worktree"
    # An editable install may have pointed a virtualenv of the main checkout at this worktree.
    for virtualenv in leads_back.repointed(here.common_dir):
        if virtualenv.worktree == os.path.realpath(root):
            return f"{virtualenv.problem}. {virtualenv.repair}"
    for process in process_table.entries():
        with suppress(psutil.Error, OSError):
            # The hub and editors run Git in the background with this option. Such a process does not count as a user of
            # the worktree.
            if repo_paths.covers(root, process.cwd()) and "--no-optional-locks" not in process.cmdline():
                return f"{texts.safe(process.name())} (PID {process.pid}) runs in its worktree"
    return ""


def _has_stale_lock(root: str) -> bool:
    """Return true if the worktree's lock names process ids, and all of those processes have ended.

    Any other lock counts as deliberate.
    """
    pids = _PID.findall(checkout.lock_reason(checkout.at(root)))
    return bool(pids) and not any(processes.is_running(int(pid), "") for pid in pids)


def _judge_content(branch: Branch, main_root: str) -> TidyDecision:
    """Decide whether the worktree and its submodules can be removed without losing files or commits."""
    submodules = list(_submodules(branch.root))
    doubtful = []
    for path in ("", *submodules):
        place = f"its submodule {repo_paths.show(path)}" if path else "its worktree"
        root = os.path.normpath(f"{branch.root}/{path}")
        if operation := operations.unfinished(checkout.at(root)):
            return TidyDecision(branch, f"a {operation.noun} is unfinished in {place}")
        unique_files = own_files.find(root, os.path.normpath(f"{main_root}/{path}"))
        if unique_files.work:
            return TidyDecision(branch, f"{place} has files that exist nowhere else: {few(unique_files.work)}")
        doubtful += [os.path.join(path, inner) for inner in unique_files.doubtful]
    if with_commits := own_refs.submodule_with_commits(branch.root, main_root, submodules):
        name, commit = with_commits
        why = f"its submodule {repo_paths.show(name)} has commits that may exist nowhere else, such as {commit[:10]}"
        # Deliberately print no command for the removal. An agent would run it, and these commits could not be
        # recovered.
        return TidyDecision(branch, f"{why}. Push them first. If the user wants them gone, remove the worktree by hand")
    if private := own_refs.private_refs(branch):
        keep = f"git -C {texts.shell(branch.root)} tag NAME {texts.shell(private[0])}"
        return TidyDecision(branch, f"only its worktree has what is in {few(private)}. Keep that first: {keep}")
    return TidyDecision(branch, doubtful=sorted(doubtful))


def _submodules(root: str) -> Iterator[str]:
    """Yield the paths of the checked-out submodules of the worktree at ``root``, at any depth."""
    for entry in git.output(root, "ls-files", "-z", "--stage").split("\0"):
        path = entry.partition("\t")[2]
        if entry.startswith("160000 ") and os.path.lexists(f"{root}/{path}/.git"):
            yield path
            yield from (f"{path}/{inner}" for inner in _submodules(f"{root}/{path}"))
