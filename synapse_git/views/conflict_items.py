"""Which predicted conflicts the views show, and the one item that each gets in the list of what needs you."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from msgspec import structs

from synapse_git.base import repo_paths
from synapse_git.merging.outlines import wording
from synapse_git.merging.outlines.conflict import Conflict, Party
from synapse_git.views import marks
from synapse_git.views.items import Item, Kind

MAIN = "the main branch"

Predicted = Mapping[str, Sequence[Conflict]]
"""The conflicts of each repository, by its shared git dir."""

_SEE_DETAILS = "See: synapse-git conflicts"


def root_of(party: Party) -> str:
    """The root of its worktree, '' if it has none on this machine."""
    return repo_paths.from_wire(party.worktree)


def of_worktree(conflicts: Iterable[Conflict], root: str) -> list[Conflict]:
    """Those to show in the row of the worktree at ``root``."""
    return [conflict for conflict in conflicts if root_of(conflict.ours) == root and _is_shown(conflict)]


def added_to(backlog: Iterable[Item], predicted: Predicted) -> list[Item]:
    """The backlog, and an item for each pair of sides that conflict.

    A landing that failed at a conflict with main already is that item. It gets the conflict's advice, since trying
    again would not help.
    """
    items = list(backlog)
    stopped = {}
    for at, item in enumerate(items):
        if item.kind is Kind.FAILED_LANDING and "conflict" in item.detail:
            stopped[item.root] = at
    for repository, conflicts in predicted.items():
        by_pair = defaultdict[str, list[Conflict]](list)
        for conflict in filter(_is_shown, conflicts):
            root = root_of(conflict.ours)
            if conflict.theirs.kind == "main" and root in stopped:
                items[stopped[root]] = items[stopped[root]]._replace(advice=_SEE_DETAILS)
            else:
                sides = sorted([_label(conflict.ours), _label(conflict.theirs)])
                by_pair[marks.key("conflict", repository, sides)].append(conflict)
        items += [_item(repository, key, reports) for key, reports in by_pair.items()]
    return items


def _is_shown(conflict: Conflict) -> bool:
    """A local branch without a worktree is often a backup, so it counts only against other people's work."""
    if not conflict.certain:
        return False
    return conflict.theirs.is_remote or "branch" not in (conflict.ours.kind, conflict.theirs.kind)


def _label(party: Party) -> str:
    """The main branch and its worktree are one side. Two detached HEADs are not, whatever they are called."""
    return wording.name(party) if party.branch else party.id


def _item(repository: str, key: str, reports: Sequence[Conflict]) -> Item:
    """``reports``: the same conflict, as each local side sees it."""
    conflict = min(reports, key=lambda report: wording.name(report.ours))
    files = {wording.path_of(clash): clash for report in reports for clash in report.certain}
    conflict = structs.replace(conflict, files=tuple(files[path] for path in sorted(files)))
    since = min(report.since for report in reports)
    advice = wording.advice(conflict) if conflict.theirs.is_remote else _SEE_DETAILS
    return Item(Kind.CONFLICT, key, since, repository, root_of(conflict.ours), wording.headline(conflict), advice)
