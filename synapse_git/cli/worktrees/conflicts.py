"""``conflicts``: which worktrees and branches would conflict if they were merged now."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import click
import msgspec

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_CHECKOUT, EXIT_REFUSED, SynapseError, UsageError
from synapse_git.cli.common import output
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.worktrees import remote_conflicts
from synapse_git.cli.worktrees.remote_conflicts import Remote
from synapse_git.client import hub_client
from synapse_git.merging import conflicts as merging
from synapse_git.merging import wording
from synapse_git.merging.conflict import Party
from synapse_git.merging.conflicts import Conflict, File, Side
from synapse_git.repo import checkout, git
from synapse_git.views.reader import Reader

_KINDS = {
    merging.CHANGED: "both change it",
    merging.ADDED: "both add it",
    merging.DELETED: "one deletes it, the other changes it",
    merging.MOVED: "one moves it, or what is next to it",
}
_AT_ONCE = 8
_SHOWN_FILES = 20
_HUB_DEADLINE_S = 1.0
_People = Mapping[str, list[str]]


@command()
@click.option("--refs", metavar="PATTERN", type=text, help="Compare these references instead of recent branches.")
@click.option("--only", metavar="REF", type=text, help="Only what concerns this branch, reference or worktree.")
@click.option("--all-hosts", is_flag=True, help="Also count fetched branches and other machines for the exit status.")
def conflicts(context: Context, refs: str | None, only: str | None, all_hosts: bool) -> int:
    """Show which worktrees and branches would conflict in a merge.

    It compares all worktrees of this repository with their uncommitted changes, the local branches of the last two
    weeks, and the main branch. It changes nothing. The exit status is 1 if they conflict, and 4 if some could not be
    compared. It also lists their conflicts with fetched branches and with your team's other machines.

    \b
      synapse-git conflicts                             # in this repository
      synapse-git conflicts --only login                # of the branch login
      synapse-git conflicts --refs refs/remotes/origin  # also between pushed branches
    """
    here = context.checkout
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        looking = pool.map(merging.worktree, checkout.all_of(here.root, context.env))
        main = merging.main_branch(here)
        branches = merging.branches(here, refs or "")
        sides = [*looking]
    known = {main.branch, *(side.branch for side in sides)}
    sides += [side for side in branches if side.branch not in known]

    only_root = os.path.realpath(os.path.join(context.directory, only)) if only and only not in known else None

    def is_wanted(side: Side) -> bool:
        return not only or side.root == only_root or f"{side.branch}/".startswith(f"{only}/")

    remote = _remote(context, sides, is_required=all_hosts) if all_hosts or not refs else Remote()
    if remote.warning:
        output.message(f"note: {remote.warning}")
    elsewhere = [one for one in remote.conflicts if any(is_wanted(_as_side(party)) for party in (one.ours, one.theirs))]
    if only and not elsewhere and not any(map(is_wanted, (main, *sides))):
        _check_exists(here.root, only)
    # `land` takes only local branches, so a forge will merge all others.
    are_remote = bool(refs) and not str(refs).startswith("refs/heads")
    found = merging.find(here, main, sides, is_wanted, by_forge=are_remote or None)
    people = _who_is_where(context)
    document = {
        "main": main.branch,
        "looked_at": len(sides),
        "conflicts": [_document(one, people) for one in found.conflicts],
        "unknown": [{"branch": side.branch, "worktree": _place(side), "why": side.problem} for side in found.unknown],
        "elsewhere": msgspec.to_builtins(elsewhere),
    }
    paragraphs = _paragraphs(context, found, people, len(sides), has_more=bool(elsewhere))
    paragraphs += [remote_conflicts.paragraph(one, remote.machines) for one in elsewhere]
    context.answer(document, "\n\n".join(paragraphs))
    if found.conflicts or (all_hosts and any(one.certain for one in elsewhere)):
        return EXIT_REFUSED
    return EXIT_CHECKOUT if found.unknown or (all_hosts and remote.warning) else 0


def _remote(context: Context, sides: Sequence[Side], *, is_required: bool) -> Remote:
    """Unless ``is_required``, a failure does not change the exit status."""
    try:
        return remote_conflicts.find(context, sides)
    except SynapseError as error:
        if is_required:
            raise
        return Remote(warning=f"fetched branches and other machines were not compared: {error}")


def _as_side(party: Party) -> Side:
    return Side(party.branch, repo_paths.from_wire(party.worktree))


def _check_exists(root: str, name: str) -> None:
    """A mistyped name must not pass for a branch without conflicts. Raises: UsageError."""
    places = (f"{prefix}{name}" for prefix in ("", "refs/", "refs/heads/", "refs/remotes/"))
    if not git.output(root, "for-each-ref", "--count=1", "--", *places):
        raise UsageError(f"no branch here is called {texts.said(name)}. To list them: git branch --all")


def _who_is_where(context: Context) -> _People:
    """Who works in which worktree, by its root, as far as a hub that runs can tell."""
    try:
        answer = hub_client.ask_running(context.hub, "/v2/worktrees", _HUB_DEADLINE_S)
    except SynapseError:
        return {}
    known = answer.document["worktrees"] if answer else ()
    return {repo_paths.from_wire(one["root"]): agent_names.at_work(one["agents"], context.env) for one in known}


def _name(side: Side) -> str:
    return repo_paths.show(side.branch or os.path.basename(side.root))


def _with_people(side: Side, people: _People, reader: Reader) -> str:
    there = " and ".join(map(reader.name, people.get(side.root, ())))
    return f"{_name(side)} (with {there})" if there else _name(side)


def _document(conflict: Conflict, people: _People) -> dict[str, Any]:
    return {
        "sides": [
            {
                "branch": side.branch,
                "worktree": _place(side),
                "agents": people.get(side.root, []),
                "uncommitted": side.uncommitted,
            }
            for side in conflict.sides
        ],
        "files": [*map(_file_document, conflict.files)],
    }


def _file_document(file: File) -> dict[str, Any]:
    other = {"other": repo_paths.to_wire(file.other)} if file.other else {}
    return {"path": repo_paths.to_wire(file.path), "kind": file.kind, "lines": file.lines, **other}


def _place(side: Side) -> object:
    return repo_paths.to_wire(side.root) if side.root else None


def _paragraphs(
    context: Context, found: merging.Found, people: _People, looked_at: int, *, has_more: bool
) -> list[str]:
    """``has_more``: conflicts with remote sides follow, so nothing is said to merge cleanly."""
    paragraphs, reader = [], Reader.of(context)
    for conflict in found.conflicts:
        first, second = (_with_people(side, people, reader) for side in conflict.sides)
        names = [*map(_name, conflict.sides)]
        count = len(conflict.files)
        lines = [f"{first} and {second} conflict in {count} file{'s' * (count > 1)}"]
        width = max(len(repo_paths.show(one.path)) for one in conflict.files[:_SHOWN_FILES])
        lines += [
            f"  {repo_paths.show(one.path):<{width}}  {_what(one, names)}" for one in conflict.files[:_SHOWN_FILES]
        ]
        if count > _SHOWN_FILES:
            lines.append(f"  and {count - _SHOWN_FILES} more: synapse-git conflicts --json")
        paragraphs.append("\n".join([*lines, f"  {_advice(context, found.main, conflict, people)}"]))
    if found.unknown:
        rows = [f"  {_with_people(side, people, reader)}: {side.problem}" for side in found.unknown]
        paragraphs.append("\n".join(["Could not compare", *rows]))
    concerned = {side[:2] for conflict in found.conflicts for side in conflict.sides if side is not found.main}
    clean = looked_at - len(found.unknown) - len(concerned)
    if not has_more and (clean or not paragraphs):
        other = " other" if paragraphs else ""
        one = "1 other worktree or branch merges" if other else "The only worktree merges"
        several = f"{'' if other else 'All '}{clean}{other} worktrees and branches merge"
        paragraphs.append(f"{one if clean == 1 else several} cleanly")
    return paragraphs


def _what(file: File, names: Sequence[str]) -> str:
    """``lines 41–47 of ana, 44–46 of ben``."""
    if file.kind == merging.NUMBERED:
        return f"has the same number as {repo_paths.show(os.path.basename(file.other))} of {names[1]}"
    if not all(file.lines):
        return _KINDS[file.kind]
    parts = [f"{wording.ranges(lines)} of {name}" for lines, name in zip(file.lines, names, strict=True)]
    return f"lines {', '.join(parts)}"


def _advice(context: Context, main: Side, conflict: Conflict, people: _People) -> str:
    first, second = conflict.sides
    if all(one.kind == merging.NUMBERED for one in conflict.files):
        return f"give the file of {_name(first if second is main else second)} another number; Git will not notice"
    if second is main:
        if not first.root:
            return f"merge {repo_paths.show(main.branch)} into it"
        before = "commit, then " if first.uncommitted else ""
        place = texts.shell(os.path.relpath(first.root, context.directory))
        return f"{before}merge it now: git -C {place} merge {texts.shell_operand(main.branch)}"
    others = [agent for side in (second, first) for agent in people.get(side.root, ()) if agent != context.agent]
    then = f"; agree now: synapse-git send --to {texts.shell(others[0])} TEXT" if others else ""
    return f"whoever merges second resolves it{then}"
