"""What only the reflogs tell of a branch: where it began, which commits were made on it, and where they went."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import takewhile

from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import bases, reflogs, remotes
from synapse_git.repo.bases import Bases
from synapse_git.repo.reflogs import RefMove
from synapse_git.repo.remotes import RemoteBranch

_JUMPS = ("reset:", "checkout:", "branch:")


def having_any(common_dir: str, candidates: Collection[Branch]) -> set[str]:
    """The names of those on which a commit was made, and that were not reset away from it. Raises: CheckoutError."""
    if not candidates:
        return set()
    # A branch that was created after its commits has them only in the reflog of its worktree.
    heads = branches.head_refs(common_dir)
    head_of = {branch: heads.get(branch.root, branch.ref) for branch in candidates}
    logs = reflogs.read(common_dir, {*head_of.values(), *(branch.ref for branch in candidates)})
    names, known = set(), None
    for branch, head in head_of.items():
        if _leads_to_commit(logs[branch.ref]):
            names.add(branch.name)
        elif _leads_to_commit(logs[head]):
            known = known or bases.read(common_dir)
            if not _began_on_base(known, branch, logs[branch.ref]):
                names.add(branch.name)
    return names


def _began_on_base(known: Bases, branch: Branch, log: Sequence[RefMove]) -> bool:
    """Was it created at a commit that its base had, and not reset since? Then earlier commits are not its own."""
    if not reflogs.created_from(log) or any(move.message.startswith(_JUMPS) for move in log[:-1]):
        return False
    if known.origins.start(branch.ref):
        return True
    creation = log[-1]
    for ref in known.of(branch.ref, branch.commit).line.refs:
        for move in reflogs.of(known.mainlines.common_dir, ref.name):
            if move.commit == creation.commit and move.at < creation.at:
                return True
    return False


def made_on(common_dir: str, branch: Branch) -> set[str]:
    """The commits that were made on the branch, and not only reached by a reset or a pull. Raises: CheckoutError."""
    return {move.commit for move in reflogs.of(common_dir, branch.ref) if move.is_new_commit}


def pushed_to(common_dir: str, branch: Branch) -> list[RemoteBranch]:
    """The remote branches to which a commit that was made on ``branch`` has been pushed. Raises: CheckoutError."""
    made = made_on(common_dir, branch)
    found = []
    for ref, commit in reflogs.pushes(common_dir):
        if commit in made and (pushed := remotes.parse(common_dir, ref)):
            found.append(pushed)
    return [*dict.fromkeys(found)]


def before_first_commit(log: Sequence[RefMove]) -> list[RefMove]:
    """The entries of a branch's reflog from before any commit was made on it, oldest first."""
    return [*takewhile(lambda move: not move.message.startswith(reflogs.COMMITTING), reversed(log))]


def start_of_head(common_dir: str, branch: Branch) -> list[RefMove]:
    """For a branch that was created from HEAD: the move of its worktree's HEAD before the commits that led there.

    Empty if the reflog does not show it. Raises: CheckoutError.
    """
    head = branches.head_refs(common_dir).get(branch.root)
    log = reflogs.of(common_dir, head) if head else []
    switches = [at for at, move in enumerate(log) if move.message.startswith("checkout:")]
    created_at = max((at for at in switches if log[at].message.endswith(f" to {branch.name}")), default=len(log))
    return [move for move in log[created_at + 1 :] if not move.message.startswith(reflogs.COMMITTING)][:1]


def _leads_to_commit(log: Sequence[RefMove]) -> bool:
    """Walk back in time. After a reset or a switch, only the way by which that commit was reached earlier counts."""
    sought = ""
    for entry in log:
        if sought and entry.commit != sought:
            continue
        if entry.message.startswith(reflogs.COMMITTING):
            return True
        sought = entry.commit if entry.message.startswith(_JUMPS) else ""
    return False
