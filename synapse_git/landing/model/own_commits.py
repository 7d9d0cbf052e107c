"""Read from the reflogs where a branch began, which commits were made on it, and where those were pushed.

The commit graph cannot show this. For example, a merged branch and a branch that was only just created both have no
commit that main lacks.

A reflog here is a sequence of `RefMove` entries, newest first.
"""

from collections.abc import Collection, Sequence
from itertools import takewhile

from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import bases, reflogs, remotes
from synapse_git.repo.bases import Bases
from synapse_git.repo.reflogs import RefMove
from synapse_git.repo.remotes import RemoteBranch

# Reflog messages of the commands that move a ref to an existing commit.
_JUMPS = ("reset:", "checkout:", "branch:")


def having_any(common_dir: str, candidates: Collection[Branch]) -> set[str]:
    """Return the names of the ``candidates`` on which a commit was made. Raises: CheckoutError.

    A commit does not count if the branch was later reset away from it.
    """
    if not candidates:
        return set()
    # Somebody may commit first and create the branch afterwards. Those commits appear only in the reflog of the
    # worktree's HEAD, so read that reflog too.
    heads = branches.head_refs(common_dir)
    head_of = {branch: heads.get(branch.root, branch.ref) for branch in candidates}
    logs = reflogs.read(common_dir, {*head_of.values(), *(branch.ref for branch in candidates)})
    names, known_bases = set(), None
    for branch, head in head_of.items():
        if _leads_to_commit(logs[branch.ref]):
            names.add(branch.name)
        elif _leads_to_commit(logs[head]):
            known_bases = known_bases or bases.read(common_dir)
            if not _began_on_base(known_bases, branch, logs[branch.ref]):
                names.add(branch.name)
    return names


def _began_on_base(known: Bases, branch: Branch, log: Sequence[RefMove]) -> bool:
    """Return true if the branch was created at a commit that its base branch had, and was not reset since.

    The commits from before its creation are then not the branch's own.
    """
    if not reflogs.created_from(log) or any(move.message.startswith(_JUMPS) for move in log[:-1]):
        return False
    # The reflogs show that the branch was created from a long-lived branch.
    if known.origins.start(branch.ref):
        return True
    creation = log[-1]
    # Otherwise, check in the base's own reflogs whether it was at that commit before the branch was created.
    for ref in known.of(branch.ref, branch.commit).line.refs:
        for move in reflogs.of(known.mainlines.common_dir, ref.name):
            if move.commit == creation.commit and move.at < creation.at:
                return True
    return False


def made_on(common_dir: str, branch: Branch) -> set[str]:
    """Return the commits that were made on the branch, not those it got by a reset or a pull. Raises: CheckoutError."""
    return {move.commit for move in reflogs.of(common_dir, branch.ref) if move.is_new_commit}


def pushed_to(common_dir: str, branch: Branch) -> list[RemoteBranch]:
    """List the remote branches to which a commit that was made on ``branch`` has been pushed. Raises: CheckoutError."""
    made = made_on(common_dir, branch)
    found = []
    for ref, commit in reflogs.pushes(common_dir):
        if commit in made and (pushed := remotes.parse(common_dir, ref)):
            found.append(pushed)
    return [*dict.fromkeys(found)]


def before_first_commit(log: Sequence[RefMove]) -> list[RefMove]:
    """Return the entries of a branch's reflog from before any commit was made on it, oldest first."""
    return [*takewhile(lambda move: not move.message.startswith(reflogs.COMMITTING), reversed(log))]


def start_of_head(common_dir: str, branch: Branch) -> list[RefMove]:
    """Find where the work began, for a branch that was created from its worktree's HEAD.

    Go back in HEAD's reflog from the creation of the branch, and skip the commits that were made just before. Return
    the next older entry as a list of one, or an empty list if the reflog does not show it. Raises: CheckoutError.
    """
    head = branches.head_refs(common_dir).get(branch.root)
    log = reflogs.of(common_dir, head) if head else []
    switches = [index for index, move in enumerate(log) if move.message.startswith("checkout:")]
    creation_index = max(
        (index for index in switches if log[index].message.endswith(f" to {branch.name}")), default=len(log)
    )
    return [move for move in log[creation_index + 1 :] if not move.message.startswith(reflogs.COMMITTING)][:1]


def _leads_to_commit(log: Sequence[RefMove]) -> bool:
    """Return true if the reflog shows that a commit was made on the way to the ref's current position."""
    # Walk back in time. After a reset or a switch to some commit, the entries just before it are about abandoned work.
    # So skip back to the last time the ref was at that commit, and continue from there.
    jumped_to = ""
    for entry in log:
        if jumped_to and entry.commit != jumped_to:
            continue
        if entry.message.startswith(reflogs.COMMITTING):
            return True
        jumped_to = entry.commit if entry.message.startswith(_JUMPS) else ""
    return False
