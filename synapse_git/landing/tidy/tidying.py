"""Choose which merged worktrees and branches the ``tidy`` command removes.

`find` lists the branches that are merged into their base, which is a long-lived branch such as main. `judge` then
checks whether each worktree can be removed without loss.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.landing.model import branches, own_commits
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.stages import partial_reverts
from synapse_git.landing.tidy import merged, removal
from synapse_git.landing.tidy.removal import TidyDecision
from synapse_git.repo import bases, mainlines, reflogs
from synapse_git.repo.bases import Bases
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.mainlines import Mainline, Mainlines
from synapse_git.repo.remotes import RemoteBranch


class Merged(NamedTuple):
    """The merged branches of a repository.

    Attributes:
        into: the name of the version of main that the branches were compared with, such as ``origin/main``.
        branches: the branches whose changes are in their base.
        begun: the names of those branches on which a commit was made.
        main_root: the checkout of main, or ''.
        held_back: the branches that are merged somewhere but must be kept, each with the reason.
    """

    into: str
    branches: list[Branch]
    begun: set[str]
    main_root: str
    held_back: list[TidyDecision]


def remote_bases(here: Checkout, *, with_branches: bool) -> dict[RemoteBranch, list[Branch]]:
    """Return the remote branches to fetch before calling `find`. Raises: CheckoutError.

    These are main and the other bases. Each is mapped to the local branches that lead to it.
    """
    known = bases.read(here.common_dir)
    long_lived = known.mainlines
    to_fetch: dict[RemoteBranch, list[Branch]] = {long_lived.remote_main: []} if long_lived.remote_main else {}
    if long_lived.main is None:
        return to_fetch
    groups = {long_lived.main: list[Branch]()} | merged.by_base(
        known, _candidates(known, branches.read(here), with_branches=with_branches)
    )
    for mainline, members in groups.items():
        if mainline.remote and (remote := long_lived.remote_branch(mainline.remote.name)):
            to_fetch[remote] = members
    return to_fetch


def find(here: Checkout, *, with_branches: bool = False) -> Merged:
    """Find the branches that are merged into their base on the remote, as of the last fetch.

    If a base has no remote branch, the local base counts. Branches without a worktree are included only if
    ``with_branches`` is true. Raises: CheckoutError.
    """
    local, known = branches.read(here), bases.read(here.common_dir)
    # Asking without a branch gives the main branch.
    main = known.of("", "").line
    removable, held_back = {}, {}
    merged_in = defaultdict[Branch, list[Mainline]](list)
    for mainline, members in merged.by_base(known, _candidates(known, local, with_branches=with_branches)).items():
        # A base's `published` ref is its remote-tracking ref, or its local ref if it exists only locally.
        published = _merged_into(here, known, members, mainline.published.commit)
        for branch in published:
            merged_in[branch].append(mainline)
        # A branch that only the local base has, and the remote base still lacks, is kept.
        if mainline.local and mainline.local.commit != mainline.published.commit:
            rest = [branch for branch in members if branch not in published]
            for branch in _merged_into(here, known, rest, mainline.local.commit):
                held_back[branch] = _only_landed(branch, mainline, mainline.local.short)
    for branch, merged_bases in merged_in.items():
        # If the branch's base is not clear, every possible base must have its changes.
        if others := [
            mainline for mainline in known.of(branch.ref, branch.commit).lines if mainline not in merged_bases
        ]:
            held_back[branch] = _in_doubt(branch, merged_bases[0], others[0])
        elif why := why_it_stays(
            here, known.mainlines, branch, [branches.of_ref(mainline.published, local) for mainline in merged_bases]
        ):
            held_back[branch] = TidyDecision(branch, why)
        else:
            removable[branch.name] = branch
    main_root = branches.of_ref(main.local, local).root if main.local else ""
    begun = own_commits.having_any(here.common_dir, removable.values())
    return Merged(main.published.short, [*removable.values()], begun, main_root, [*held_back.values()])


def why_it_stays(here: Checkout, lines: Mainlines, branch: Branch, merged_into: Sequence[Branch]) -> str:
    """Return why a merged branch must be kept whatever its worktree contains, or ''. Raises: CheckoutError."""
    if mainlines.is_permanent(branch.name):
        return "a branch of that name is never tidied"
    # This says why `land.bases` cannot be read from `.synapse.toml`, or is ''.
    if lines.unreadable_list:
        return f"it is not known which branches are long-lived. {lines.unreadable_list}"
    for base in merged_into:
        if part := merged.partly_taken_back(here.common_dir, branch, base.commit):
            return partial_reverts.why_kept(here, branch, part, base.name)
    return ""


def _candidates(known: Bases, local: Mapping[str, Branch], *, with_branches: bool) -> list[Branch]:
    """List the local branches that `tidy` considers."""
    # Leave out symbolic refs. Deleting one would delete the branch that it points to.
    aliases = {ref.name for ref in known.mainlines.refs.values() if ref.leads_to}
    return [branch for branch in local.values() if (branch.root or with_branches) and branch.ref not in aliases]


def _only_landed(branch: Branch, base: Mainline, local_name: str) -> TidyDecision:
    """Return the decision to keep a branch that has landed on the local base, but is not in the remote base yet."""
    local = repo_paths.show(local_name)
    why = f"it has landed on {local}, but {repo_paths.show(base.published.short)} lacks it"
    into = "" if base.is_main else f" --into {texts.shell(local_name)}"
    command = f"synapse-git land --no-pr{into} --remove {texts.shell_operand(branch.name)}"
    return TidyDecision(branch, f"{why}. Push {local} first, or remove it now: {command}")


def _in_doubt(branch: Branch, having: Mainline, lacking: Mainline) -> TidyDecision:
    """Return the decision to keep a branch that is merged into ``having``, but may be meant for ``lacking``."""
    name = having.published.short
    why = f"{repo_paths.show(name)} has it, but it may be meant for {repo_paths.show(lacking.published.short)}"
    way = "--pr" if having.remote else "--no-pr"
    command = f"synapse-git land {way} --into {texts.shell(name)} --remove {texts.shell_operand(branch.name)}"
    return TidyDecision(branch, f"{why}. If it is not: {command}")


def _merged_into(here: Checkout, known: Bases, candidates: Sequence[Branch], base: str) -> list[Branch]:
    """Select the ``candidates`` that are merged into the commit ``base``."""
    graph = merged.Graph(here.common_dir, [branch.commit for branch in candidates], base)
    names = merged.find(here.common_dir, candidates, graph)
    # If the base contains a branch, `merged.find` accepts it only if the reflog shows that a commit was made on it. A
    # branch without a worktree needs no such proof, unless it is only a bookmark (see `_is_bookmark`).
    contained = [branch for branch in candidates if not branch.root and branch.commit not in graph.commits]
    known.origins.preload([branch.ref for branch in contained])
    names |= {branch.name for branch in contained if not _is_bookmark(known, branch)}
    return [branch for branch in candidates if branch.name in names]


def _is_bookmark(known: Bases, branch: Branch) -> bool:
    """Return true if the branch was created and has never moved, as to mark a commit or to begin work later.

    An old branch whose reflog has expired is not a bookmark. Neither is one that was created from a remote branch of
    the same name.
    """
    log = [move for move in known.origins.log(branch.ref) if not move.message.startswith("Branch: renamed ")]
    start = reflogs.created_from(log)
    return len(log) == 1 and bool(start) and not start.endswith(f"/{branch.name}")


def judge(here: Checkout, found: Merged, people_in: Callable[[str], Sequence[str]]) -> Iterator[TidyDecision]:
    """Yield the decision for each merged branch, or for each of its worktrees.

    The decisions are made lazily, so that each worktree is checked just before the caller removes it. A nested worktree
    comes before the worktree that contains it.
    """
    worktrees = []
    for member in found.branches:
        worktrees += (
            [member._replace(root=root) for root in branches.worktrees_of(here, member)] if member.root else [member]
        )
    for branch in sorted(worktrees, key=lambda branch: (-branch.root.count("/"), branch.root)):
        if branch.root and branch.name not in found.begun:
            yield TidyDecision(branch, "it has had no commit of its own")
            continue
        try:
            verdict = removal.judge(here, branch, found.main_root, people_in(branch.root))
        except (CheckoutError, OSError) as error:
            verdict = TidyDecision(branch, texts.safe(error))
        yield verdict
    yield from found.held_back


def foreseen(verdicts: Sequence[TidyDecision]) -> Iterator[TidyDecision]:
    """Yield, for a dry run, the results that `removal.carry_out` would return for ``verdicts`` in this order."""
    for index, verdict in enumerate(verdicts):
        still_present = [*(earlier for earlier in verdicts[:index] if earlier.kept), *verdicts[index + 1 :]]
        also_in = [other.branch.root for other in still_present if other.branch.name == verdict.branch.name]
        yield verdict._replace(also_in=also_in)
