"""``tidy``: remove the worktrees whose work is merged, with their branches."""

from __future__ import annotations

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
    """``branches``: those that their bases have. ``into``: main as they were compared with it, such as ``origin/main``.

    ``begun``: the names of those with a commit of their own. ``main_root``: the checkout of main, or ''.
    ``held_back``: the ones that are merged somewhere, but must stay.
    """

    into: str
    branches: list[Branch]
    begun: set[str]
    main_root: str
    held_back: list[TidyDecision]


def remote_bases(here: Checkout, *, with_branches: bool) -> dict[RemoteBranch, list[Branch]]:
    """What to fetch before `find`: main and the other bases, each with its branches. Raises: CheckoutError."""
    known = bases.read(here.common_dir)
    lines = known.mainlines
    found: dict[RemoteBranch, list[Branch]] = {lines.remote_main: []} if lines.remote_main else {}
    if lines.main is None:
        return found
    groups = {lines.main: list[Branch]()} | merged.by_base(
        known, _candidates(known, branches.read(here), with_branches=with_branches)
    )
    for line, members in groups.items():
        if line.remote and (remote := lines.remote_branch(line.remote.name)):
            found[remote] = members
    return found


def find(here: Checkout, *, with_branches: bool = False) -> Merged:
    """By each branch's base on the remote, as last fetched. Without one, by the local base. Raises: CheckoutError.

    ``with_branches``: also those that have no worktree.
    """
    local, known = branches.read(here), bases.read(here.common_dir)
    main = known.of("", "").line
    found, held_back = {}, {}
    merged_in = defaultdict[Branch, list[Mainline]](list)
    for line, members in merged.by_base(known, _candidates(known, local, with_branches=with_branches)).items():
        published = _merged_into(here, known, members, line.published.commit)
        for branch in published:
            merged_in[branch].append(line)
        if line.local and line.local.commit != line.published.commit:
            rest = [branch for branch in members if branch not in published]
            for branch in _merged_into(here, known, rest, line.local.commit):
                held_back[branch] = _only_landed(branch, line, line.local.short)
    for branch, lines in merged_in.items():
        if others := [line for line in known.of(branch.ref, branch.commit).lines if line not in lines]:
            held_back[branch] = _in_doubt(branch, lines[0], others[0])
        elif why := why_it_stays(
            here, known.mainlines, branch, [branches.of_ref(line.published, local) for line in lines]
        ):
            held_back[branch] = TidyDecision(branch, why)
        else:
            found[branch.name] = branch
    main_root = branches.of_ref(main.local, local).root if main.local else ""
    begun = own_commits.having_any(here.common_dir, found.values())
    return Merged(main.published.short, [*found.values()], begun, main_root, [*held_back.values()])


def why_it_stays(here: Checkout, lines: Mainlines, branch: Branch, merged_into: Sequence[Branch]) -> str:
    """Why a merged branch may not be removed, whatever is in its worktree; '' if it may. Raises: CheckoutError."""
    if mainlines.is_permanent(branch.name):
        return "a branch of that name is never tidied"
    if lines.unreadable_list:
        return f"it is not known which branches are long-lived. {lines.unreadable_list}"
    for base in merged_into:
        if part := merged.partly_taken_back(here.common_dir, branch, base.commit):
            return partial_reverts.why_kept(here, branch, part, base.name)
    return ""


def _candidates(known: Bases, local: Mapping[str, Branch], *, with_branches: bool) -> list[Branch]:
    """Deleting a symbolic ref would delete the branch that it points to."""
    aliases = {ref.name for ref in known.mainlines.refs.values() if ref.leads_to}
    return [branch for branch in local.values() if (branch.root or with_branches) and branch.ref not in aliases]


def _only_landed(branch: Branch, base: Mainline, local_name: str) -> TidyDecision:
    local = repo_paths.show(local_name)
    why = f"it has landed on {local}, but {repo_paths.show(base.published.short)} lacks it"
    into = "" if base.is_main else f" --into {texts.shell(local_name)}"
    command = f"synapse-git land --no-pr{into} --remove {texts.shell_operand(branch.name)}"
    return TidyDecision(branch, f"{why}. Push {local} first, or remove it now: {command}")


def _in_doubt(branch: Branch, having: Mainline, lacking: Mainline) -> TidyDecision:
    name = having.published.short
    why = f"{repo_paths.show(name)} has it, but it may be meant for {repo_paths.show(lacking.published.short)}"
    way = "--pr" if having.remote else "--no-pr"
    command = f"synapse-git land {way} --into {texts.shell(name)} --remove {texts.shell_operand(branch.name)}"
    return TidyDecision(branch, f"{why}. If it is not: {command}")


def _merged_into(here: Checkout, known: Bases, candidates: Sequence[Branch], base: str) -> list[Branch]:
    graph = merged.Graph(here.common_dir, [branch.commit for branch in candidates], base)
    names = merged.find(here.common_dir, candidates, graph)
    contained = [branch for branch in candidates if not branch.root and branch.commit not in graph.commits]
    known.origins.preload([branch.ref for branch in contained])
    names |= {branch.name for branch in contained if not _is_bookmark(known, branch)}
    return [branch for branch in candidates if branch.name in names]


def _is_bookmark(known: Bases, branch: Branch) -> bool:
    """Was it only created, to mark a commit or to begin work? An old branch has no reflog any more, and is none."""
    log = [move for move in known.origins.log(branch.ref) if not move.message.startswith("Branch: renamed ")]
    start = reflogs.created_from(log)
    return len(log) == 1 and bool(start) and not start.endswith(f"/{branch.name}")


def judge(here: Checkout, found: Merged, people_in: Callable[[str], Sequence[str]]) -> Iterator[TidyDecision]:
    """Lazily, so that each worktree is checked just before it is removed. A nested one comes first."""
    worktrees = []
    for one in found.branches:
        worktrees += [one._replace(root=root) for root in branches.worktrees_of(here, one)] if one.root else [one]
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
    """``verdicts`` as `removal.carry_out` would return them, one after the other."""
    for index, verdict in enumerate(verdicts):
        standing = [*(earlier for earlier in verdicts[:index] if earlier.kept), *verdicts[index + 1 :]]
        also_in = [other.branch.root for other in standing if other.branch.name == verdict.branch.name]
        yield verdict._replace(also_in=also_in)
