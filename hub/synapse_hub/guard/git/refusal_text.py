"""What the author of a refused change reads: who works on what until when, and what to type next."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from synapse_git.agents import ended_holders
from synapse_git.base import repo_paths, texts
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.checkouts.reset_reverts import Reverted
from synapse_hub.guard.claims import holders
from synapse_hub.guard.rules.model.facts import Place
from synapse_hub.guard.rules.verdicts.advice import commit_lines, git_only_options, message, with_options
from synapse_hub.guard.shell.model.effects import CommitOptions
from synapse_hub.guard.work.git_operation import Operation

OVERRIDE = "SYNAPSE_OVERRIDE"
_PATTERNS = frozenset("*?[\\")
# How many names a command has that people can still read, and one that only agents do.
_MOST, _MOST_FOR_AGENTS = 10, 100


class Refused(NamedTuple):
    """A change that may not go in, as Git sees it.

    ``listed``, ``spelled``: its paths as Git and as claims call them, in the same order; ``index_file``: what holds
    them, '' if none does; ``unborn``: it would be the first commit; ``root``: where to run Git, '' for right here;
    ``by_agent``: no person wants to make it; ``others``: those of ``listed`` with unfinished work that is not its
    author's; ``new``: files that Git does not track yet; ``unstaged``: those that differ from the index;
    ``conflicted``: those at which the operation has stopped; ``brought``: all that it has changed.
    ``objection``: what the rules say of ``others``; ``nameable``: they may go in if the agent names them.
    ``giving_way``: those of ``spelled`` on which no claim counts, since the agent has lines in them too.
    ``mixed``: those of ``others`` that agents have staged, with lines of the author and of another agent.
    ``options``: those of the refused commit. ``own_lines``: the `synapse-git commit` that ``objection`` advises, or ''.
    ``by_hook``: those of ``listed`` that the project's pre-commit hook is known to have staged.
    """

    operation: Operation
    listed: Sequence[str]
    spelled: Sequence[str]
    index_file: str = ""
    unborn: bool = False
    root: str = ""
    by_agent: bool = False
    others: Sequence[str] = ()
    new: Collection[str] = ()
    unstaged: Collection[str] = ()
    conflicted: Collection[str] = ()
    brought: Collection[str] = ()
    here: Checkout | None = None
    objection: str = ""
    nameable: bool = False
    giving_way: Collection[str] = ()
    mixed: Sequence[str] = ()
    options: CommitOptions = CommitOptions()
    own_lines: str = ""
    by_hook: Collection[str] = ()


def text(problem: Mapping[str, Any], change: Refused) -> str:
    """The answer to a change against which ``problem`` stands, {} where only unfinished work of others does."""
    conflicts = problem.get("conflicts") or []
    held = _held(conflicts, change)
    others = [path for path in change.others if path not in held]
    refused = f"{change.operation.name} refused: "
    objection, asks = holders.without_asks(change.objection)
    if _rules_say_it_all(problem, held, change):
        lines = [holders.with_code(refused + objection.replace(f"git {change.operation.name}", "it", 1))]
    else:
        lines = texts.refusal(_for_reader(problem, change, refused)) if problem else []
        if others:
            lines.append(objection)
    swept = [path for path in change.mixed if path not in change.unstaged]
    if swept and not change.operation.way_out:
        unstage = f"{_git(change, swept)} reset --quiet -- {typed(swept, _MOST_FOR_AGENTS)}"
        lines.append(f"Their lines are staged too, and would stop later commits. Unstage them:  {unstage}")
    if restaged := [repo_paths.show(path) for path in (*held, *others) if path in change.by_hook]:
        lines.append(
            f"The project's pre-commit hook has staged {texts.few(restaged)}, and would do so again. "
            "Run the hook's checks yourself, and add --no-verify."
        )
    retry = _retry_without([*held, *others], change)
    if change.operation.way_out and not others:
        lines.append(f"Abort the {change.operation.name}:  {change.operation.way_out}")
    elif others and not change.operation.way_out:
        lines += _only_own([*held, *others], retry)
    elif conflicts and change.index_file and not (change.own_lines and change.own_lines in lines[0]):
        lines.append(_without_them(held, problem, retry))
    if others:
        lines += [*_way_on(others, held, change), *asks]
    lines += _about_holders(problem, "\n".join(lines), for_agent=change.by_agent)
    if not change.by_agent:
        lines += [texts.takeover(item) for item in conflicts if item.get("quiet_s")]
    if problem and change.by_agent:
        lines.append(holders.ONLY_THE_USER)
    elif problem:
        lines.append(f'To override (this is logged):  {OVERRIDE}="why" {change.operation.again}')
    return "\n".join(lines)


def _rules_say_it_all(problem: Mapping[str, Any], held: Collection[str], change: Refused) -> bool:
    """Do the claims in the way only repeat that other agents have lines in these files?"""
    if not held or holders.deliberate(problem) or not set(held).issubset(change.others):
        return False
    return all(texts.said(conflict["owner"]) in change.objection for conflict in problem["conflicts"])


def _retry_without(left_out: Collection[str], change: Refused) -> Refused:
    """The commit to advise. It skips a hook that would stage one of ``left_out`` again."""
    if set(change.by_hook).isdisjoint(left_out):
        return change
    return change._replace(options=change.options._replace(flags=(*change.options.flags, "--no-verify")))


def _about_holders(problem: Mapping[str, Any], said: str, *, for_agent: bool) -> list[str]:
    """How to reach the holder, unless ``said`` has that already, or how to release the claim of an ended one."""
    if ended := ended_holders.advice(os.environ, problem, for_agent=for_agent):
        return ended
    if not problem.get("conflicts"):
        return []
    first = problem["conflicts"][0]
    way = holders.about_command(first) if texts.ends_with_command(first) else message(str(first["owner"]))
    return [] if way in said else [way]


def _for_reader(problem: Mapping[str, Any], change: Refused, prefix: str) -> dict[str, Any]:
    here = change.here
    spelled = Spelling(here).problem(problem)
    if here and (change.root or here.prefix):
        spelled = texts.claim_from(here.outer.root, spelled)
    return spelled | {"detail": prefix + spelled["detail"]}


def _way_on(others: Sequence[str], held: Collection[str], change: Refused) -> list[str]:
    """What an agent does about unfinished work of ``others`` in its commit."""
    named = f"{_git(change, others)} add -- {typed(others, _MOST_FOR_AGENTS)}"
    operation = change.operation.name
    if change.operation.way_out and any(path in change.conflicted for path in others):
        begun = f"A {operation} is under way: leave it to whoever began it."
        finish = f"If you were asked to finish it, resolve its conflicts, and name the files to include:  {named}"
        return [begun, finish] if change.nameable else [begun]
    if change.operation.way_out and (apart := [path for path in others if path not in change.brought]):
        unstage = f"{_git(change, apart)} reset --quiet -- {typed(apart, _MOST_FOR_AGENTS)}"
        return [f"Unstage it, and go on without adding it again:  {unstage}"]
    if change.operation.way_out:
        mixed = f"The {operation} has changed it too, and unstaging it would take that out."
        return [mixed, f"To include their edit, name it:  {named}"] if change.nameable else [mixed]
    free = [path for path in change.listed if path not in held]
    every = _commit(free, change) if len(free) <= _MOST_FOR_AGENTS else named
    if change.index_file.endswith("/index") and not held and any(path in change.unstaged for path in others):
        refresh = named.replace(" add -- ", " add --refresh -- ", 1)
        every = f"{refresh}; {git_commit(_git(change), change.options)}"  # only what is staged
    return [f"If you were asked to commit it too, name it:  {every}"] if change.nameable else []


def of_revert(reverted: Reverted, root: str, *, is_refused: bool) -> str:
    """Say what a commit after a reset takes out, and how to squash without that."""
    files = texts.few([*map(repo_paths.show, reverted.paths)], _MOST)
    changes = f"changes that the reset to {texts.said(reverted.target)} brought in: {files}"
    reset = f"git -C {texts.shell(root)} reset --soft {reverted.merge_base}"
    way = f"To squash only this branch's work, reset to the merge base and then commit again:  {reset}"
    if not is_refused:
        return f"warning: this commit takes out {changes}\n{way}"
    by_user = "If the user wants them taken out, they can run the same commit in their terminal."
    return f"commit refused: it would take out {changes}\n{way}\n{by_user}"


def question(at_stake: str, change: Refused) -> str:
    """What the person is asked about a commit: what is at stake, and how the agent's part can go in without it."""
    if change.operation.way_out:
        return at_stake
    if change.own_lines and (lacking := ", ".join(git_only_options(change.options))):
        way_out = f"If you decline, the agent can commit its part as a new commit, without {lacking}"
        return f"{at_stake}\n{way_out}:  {change.own_lines}"
    way = change.own_lines or _commit_without(change.others, _retry_without(change.others, change))
    return f"{at_stake}\nIf you decline, the agent can still commit its part:  {way}" if way else at_stake


def _only_own(left_out: Sequence[str], change: Refused) -> list[str]:
    """How an agent commits what is its own, if there is any."""
    if change.own_lines:  # that command also takes its lines in shared files
        return []
    way = _commit_without(left_out, change)
    own = set(change.listed).difference(left_out)
    if change.index_file.endswith("/index") and not own.isdisjoint(change.unstaged):
        return [f"Commit only your own files, with their unstaged changes:  {way}"]
    return [f"Commit only your own:  {way}"] if way else []


def _commit_without(left_out: Sequence[str], change: Refused) -> str:
    """The command that commits all other files of the change; '' if there are none."""
    own = [path for path in change.listed if path not in left_out]
    # A long list is shorter as "all but", which must also leave out the changed files that were never in the commit.
    bystanders = {*change.new, *change.unstaged}.difference(change.listed, [""])
    excluded = [*left_out, *sorted(bystanders)]
    takes_index = os.path.basename(change.index_file) in ("index", "index.lock")
    if takes_index and len(own) > _MOST >= len(excluded):
        git = _git(change)
        rest = "-- :/ " + typed([f":(top,exclude,literal){path}" for path in excluded])
        add = f"{git} add {rest} && " if any(path in change.new for path in own) else ""
        return f"{add}{git_commit(git, change.options)} {rest}"
    return _commit(own, change) if own else ""


def _commit(paths: Sequence[str], change: Refused) -> str:
    """The command that commits these files and no others."""
    most = _MOST_FOR_AGENTS if change.by_agent else _MOST
    git, new = _git(change, paths[:most]), [path for path in paths if path in change.new]
    add = f"{git} add -- {typed(new, most)} && " if new else ""
    return f"{add}{git_commit(git, change.options)} -- {typed(paths, most) or 'PATH…'}"


def _commit_lines(paths: Sequence[str], change: Refused) -> str:
    """The command that commits the author's lines in these files."""
    command = commit_lines(Place(change.root, is_current=not change.root), change.options, paths)
    return command if paths else f"{command} -- PATH…"


def git_commit(git: str, options: CommitOptions) -> str:
    """The refused ``git commit`` without its choice of files. ``git``: the program, with its own options."""
    return with_options(git, [*options.settings, "commit", *options.message, *options.flags])


def typed(paths: Sequence[str], most: int = _MOST) -> str:
    """As one types them behind a command."""
    return " ".join(map(texts.shell, paths)) if len(paths) <= most else "PATH…"


def brief(problem: Mapping[str, Any], here: Checkout) -> str:
    """In half a line: who works on what, or what else stands against a change."""
    problem = Spelling(here).problem(problem)
    conflicts = problem.get("conflicts")
    if not conflicts:
        return str(problem["detail"])
    total = problem.get("changed_total", 1)
    path = repo_paths.show(repo_paths.from_wire(conflicts[0]["changed"][0]))
    more = f", and {total - 1} more" if total > 1 else ""
    return f"{texts.said(conflicts[0]['owner'])} is working on {path}{more}"


def _without_them(held: Collection[str], problem: Mapping[str, Any], change: Refused) -> str:
    """How to commit the rest, in one command that works."""
    kind, total = os.path.basename(change.index_file), problem.get("changed_total", 0)
    by_writer = kind.startswith("synapse-index-")  # the private index of `synapse-git commit`
    if by_writer or kind.startswith("next-index-") or kind == "index.lock":  # the commit names its files, or takes all
        if len(held) == len(change.listed):
            return "Every file in this commit is claimed by someone else."
        free = [name for name in change.listed if name not in held] if len(held) >= total else []
        return f"Commit the rest:  {_commit_lines(free, change) if by_writer else _commit(free, change)}"
    alone = "Nothing else is staged.\n" if len(held) == len(change.listed) else ""
    more = f"\n{total - len(held)} more are claimed: commit again to see them." if len(held) < total else ""
    return f"{alone}Leave it out:  {_unstage(held, problem['conflicts'], change)}{more}"


def _unstage(held: Collection[str], conflicts: Sequence[Mapping[str, Any]], change: Refused) -> str:
    """The command that takes what is ``held`` out of the index: by names, or by the directories that are claimed."""
    verb, with_directories = ("rm --cached", " -r") if change.unborn else ("restore --staged", "")
    claimed = dict.fromkeys(path for item in conflicts for path in _claimed(item))
    folders = [path or "." for path in claimed if any(repo_paths.covers(path, name) for name in held)]
    for names, more in ((held, ""), (folders, with_directories)):
        # In a submodule, or where case does not count, Git has other names for what is claimed.
        if 0 < len(names) <= _MOST and (names is held or change.listed == change.spelled):
            return f"{_git(change, names)} {verb}{more} -- {' '.join(map(texts.shell, names))}"
    return f"{_git(change)} {verb} -- PATH…"


def _held(conflicts: Sequence[Mapping[str, Any]], change: Refused) -> dict[str, None]:
    """Git's names of the paths in the way, in their order."""
    own = Paths([path for item in conflicts if item["worktree"] for path in _claimed(item)])
    shared = Paths([path for item in conflicts if not item["worktree"] for path in _claimed(item)])
    return {
        name: None
        for name, path in zip(change.listed, change.spelled, strict=True)
        if path not in change.giving_way
        if own.touch(path) or shared.touch(repo_paths.fold(path, case=True, compose=True))
    }


def _claimed(item: Mapping[str, Any]) -> list[str]:
    return [repo_paths.from_wire(path) for path in item["paths"] or [repo_paths.ROOT]]


def _git(change: Refused, names: Collection[str] = ()) -> str:
    """Git, told to take each of ``names`` for that one file, should it look like more; from wherever it is typed."""
    there = f" -C {texts.shell(change.root)}" if change.root else ""
    literal = any(name.startswith(":") or not _PATTERNS.isdisjoint(name) for name in names)
    return f"git{there}{' --literal-pathspecs' if literal else ''}"
