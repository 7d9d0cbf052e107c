"""What the author of a refused change reads: who works on what until when, and what to type next."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from synapse_git.agents import ended_holders, rights
from synapse_git.agents.rights import Relation
from synapse_git.base import repo_paths, texts
from synapse_git.repo import project_hooks
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.checkouts.reset_reverts import Reverted
from synapse_hub.guard.claims import problems
from synapse_hub.guard.denial import Explanation
from synapse_hub.guard.rules.model.facts import ChangeContext, Commit, GitChange, Place
from synapse_hub.guard.rules.model.owners import PERSON
from synapse_hub.guard.rules.verdicts.objections import Harm
from synapse_hub.guard.rules.wording import advice, holder_advice, phrases
from synapse_hub.guard.rules.wording.advice import OVERRIDE, commit_lines, git_only_options, with_options
from synapse_hub.guard.rules.wording.holder_advice import RefusedAgent
from synapse_hub.guard.rules.wording.phrases import Holders
from synapse_hub.shell.model.effects import CommitOptions

_PATTERNS = frozenset("*?[\\")
# How many names a command has that people can still read, and one that only agents do.
_MOST, _MOST_FOR_AGENTS = 10, 100


def explain(change: GitChange, harms: Sequence[Harm], reader: RefusedAgent) -> Explanation:
    """Word the refusal of a change that meets claims, or the ``harms`` to others' unfinished work, or both."""
    context, holders = change.context, phrases.by_file(harms)
    held = _held(change.problem.get("conflicts") or [], context)
    explanation = _reason(change, holders, held, reader)
    details = [*explanation.details, *_earlier_tasks(change.work, holders)]
    if restaged := [repo_paths.show(path) for path in dict.fromkeys([*held, *holders]) if path in context.by_hook]:
        details.append(f"The project's pre-commit hook has staged {texts.few(restaged)}, and would do so again.")
    notes = []
    if change.problem and context.by_agent:
        notes.append("Only the user can override this.")
    elif change.problem:
        notes.append(f'To override (this is logged):  {OVERRIDE}="why" {context.operation.again}')
    ways = (*explanation.ways, *_ways(change, holders, held))
    return explanation._replace(ways=ways, details=tuple(details), notes=tuple(notes))


def about_holders(change: GitChange, harms: Sequence[Harm], reader: RefusedAgent) -> list[str]:
    """How to reach or await the holder of a claim, or how to release the claim of an ended one."""
    context = change.context
    problem = Spelling(context.here).problem(change.problem)
    conflicts = problem.get("conflicts")
    if ended := ended_holders.advice(reader.env, problem, for_agent=context.by_agent):
        return ended
    if not conflicts:
        return []
    holder, is_commands = str(conflicts[0]["owner"]), texts.ends_with_command(conflicts[0])
    if not context.by_agent:
        way = holder_advice.about_command(conflicts[0]) if is_commands else holder_advice.ask(holder)
        return [way, *(texts.takeover(conflict) for conflict in conflicts if conflict.get("quiet_s"))]
    # Files that were only swept up are left out, not waited for.
    awaited = problems.explicit_conflicts(problem) if harms else conflicts
    wait = holder_advice.background_wait(reader, context.here, awaited) if context.here else ""
    if is_commands:
        return [holder_advice.about_command(conflicts[0]), *filter(None, [wait])]
    return holder_advice.before_wait(reader, holder, wait) if wait else holder_advice.about_name(reader, holder)


def question(change: GitChange, harms: Sequence[Harm], *, names_way_out: bool) -> str:
    """What the person is asked about a commit. ``names_way_out``: also say how the agent's part can go in alone."""
    context, work, holders = change.context, change.work, phrases.by_file(harms)
    at_stake = f"git {context.operation.name} {_would_include(holders)}"
    if context.operation.way_out or not names_way_out:
        return at_stake
    if _advises_own_lines(work, holders) or not set(context.by_hook).isdisjoint(holders):
        way = commit_lines(work.place, work.options, work.limits)
        if lacking := ", ".join(git_only_options(work.options)):
            return f"{at_stake}\nIf you decline, the agent can commit its part, without {lacking}:  {way}"
    else:
        way = _commit_without([*holders], context)
    return f"{at_stake}\nIf you decline, the agent can still commit its part:  {way}" if way else at_stake


def _reason(change: GitChange, holders: Holders, held: Collection[str], reader: RefusedAgent) -> Explanation:
    name, problem = change.context.operation.name, change.problem
    if not problem:
        return Explanation(f"git {name} {_would_include(holders)}")
    if _lines_say_it_all(problem, held, holders):
        return Explanation(f"{name} refused: it {_would_include(holders)}")
    claims = holder_advice.of_problem(reader, _for_reader(problem, change.context), name)
    details = claims.details
    if not set(held).issuperset(holders):
        details += (f"git {name} {_would_include(holders)}",)
    return claims._replace(reason=f"{name} refused: {claims.reason}", details=details)


def _would_include(holders: Holders) -> str:
    if phrases.are_persons(holders):
        return f"would include {phrases.persons_edits([*holders])}."
    return f"would include unfinished work of others: {phrases.with_owners(holders)}"


def _lines_say_it_all(problem: Mapping[str, Any], held: Collection[str], holders: Holders) -> bool:
    """Do the claims in the way only repeat that other agents have lines in these files?"""
    if not held or problems.explicit_conflicts(problem) or not set(held).issubset(holders):
        return False
    names = {owner.name for owners in holders.values() for owner in owners}
    return all(conflict["owner"] in names for conflict in problem["conflicts"])


def _earlier_tasks(work: Commit, holders: Holders) -> list[str]:
    sessions = work.earlier[-advice.MAX_EARLIER_SESSIONS :] if holders else ()
    return [f'The task of {texts.safe(session.name)} was: "{session.task}"' for session in sessions if session.task]


def _ways(change: GitChange, holders: Holders, held: Collection[str]) -> list[str]:
    """What the author can do without anybody else, best first."""
    context, work = change.context, change.work
    others = [path for path in holders if path not in held]
    mixed = [file for file in work.files if file.path in holders and file.shared]
    may_name = not mixed and all(max(owners).relation in rights.MAY_BE_PERSONS for owners in holders.values())
    if context.operation.way_out and others:
        return [*advice.correct_guesses(work.place, holders), *_way_on(others, held, context, may_name=may_name)]
    if context.operation.way_out:
        return [f"Abort the {context.operation.name}:  {context.operation.way_out}"]

    ways = _to_commit_own(change, holders, held)
    is_staged = os.path.basename(context.index_file) == "index" and not work.persons_index
    swept = [file.path for file in mixed if PERSON not in file.owners and file.path not in context.unstaged]
    if swept and is_staged:
        unstage = f"{_git(context, swept)} reset --quiet -- {as_arguments(swept, _MOST_FOR_AGENTS)}"
        ways.append(f"Their lines are staged too, and would stop later commits. Unstage them:  {unstage}")
    if left_over := _left_over(holders):
        is_built_on = any(session.is_built_on for session in work.earlier)
        ways.insert(0 if is_built_on else len(ways), advice.adopt_left_overs(work.place, left_over))
    ways += advice.correct_guesses(work.place, holders)
    if others:
        ways += _way_on(others, held, context, may_name=may_name)
    return ways


def _to_commit_own(change: GitChange, holders: Holders, held: Collection[str]) -> list[str]:
    context, work = change.context, change.work
    partners = {owner for file in work.files if file.path in holders for owner in file.joined}
    if partners and all(partner.relation is Relation.IDLE for partner in partners):
        return [advice.commit_with_partners(work, sorted({partner.name for partner in partners}))]
    if "--of" in work.options.selection and any(partner.relation is Relation.WORKING for partner in partners):
        return [advice.commit_in_order(work)]
    is_only_lines = not change.problem or _lines_say_it_all(change.problem, held, holders)
    has_free_others = not set(held).issuperset(holders)
    # `synapse-git commit` repeats such a hook in a private copy, which has nobody else's changes.
    is_staged_by_hook = not set(context.by_hook).isdisjoint([*held, *holders])
    if is_staged_by_hook or (_advises_own_lines(work, holders) and (is_only_lines or has_free_others)):
        return [advice.commit_own_lines(work)]
    if has_free_others:
        return _only_own([*dict.fromkeys([*held, *holders])], context)
    if change.problem.get("conflicts") and context.index_file:
        return [_without_them(held, change.problem, context)]
    return []


def _advises_own_lines(work: Commit, holders: Holders) -> bool:
    """Is `synapse-git commit` the way on, in place of a `git commit` of whole files?"""
    if any(file.shared for file in work.files if file.path in holders):
        return True
    return bool(_left_over(holders)) and not git_only_options(work.options)


def _left_over(holders: Holders) -> dict[str, list[str]]:
    """By ended session, the files in which only left-over work is in the way."""
    files: dict[str, list[str]] = {}
    for path, owners in holders.items():
        if max(owners).relation is Relation.LEFT_OVER:
            for owner in owners:
                files.setdefault(owner.name, []).append(path)
    return files


def _for_reader(problem: Mapping[str, Any], change: ChangeContext) -> dict[str, Any]:
    here = change.here
    spelled = Spelling(here).problem(problem)
    if here and (change.root or here.prefix):
        return texts.claim_from(here.outer.root, spelled)
    return spelled


def _way_on(others: Sequence[str], held: Collection[str], change: ChangeContext, *, may_name: bool) -> list[str]:
    """What an agent does about unfinished work of ``others`` in its commit. ``may_name``: naming lets it in."""
    named = f"{_git(change, others)} add -- {as_arguments(others, _MOST_FOR_AGENTS)}"
    operation = change.operation.name
    if change.operation.way_out and any(path in change.conflicted for path in others):
        begun = f"A {operation} is under way: leave it to whoever began it."
        finish = f"If you were asked to finish it, resolve its conflicts, and name the files to include:  {named}"
        return [begun, finish] if may_name else [begun]
    if change.operation.way_out and (apart := [path for path in others if path not in change.brought]):
        unstage = f"{_git(change, apart)} reset --quiet -- {as_arguments(apart, _MOST_FOR_AGENTS)}"
        return [f"Unstage it, and go on without adding it again:  {unstage}"]
    if change.operation.way_out:
        mixed = f"The {operation} has changed it too, and unstaging it would take that out."
        return [mixed, f"To include their edit, name it:  {named}"] if may_name else [mixed]
    free = [path for path in change.listed if path not in held]
    every = _commit(free, change) if len(free) <= _MOST_FOR_AGENTS else named
    if change.index_file.endswith("/index") and not held and any(path in change.unstaged for path in others):
        refresh = named.replace(" add -- ", " add --refresh -- ", 1)
        every = f"{refresh}; {git_commit(_git(change), change.options)}"  # only what is staged
    return [f"If you were asked to commit it too, name it:  {every}"] if may_name else []


def refused_revert(reverted: Reverted, root: str) -> Explanation:
    """Say what a commit after a reset would take out, and how to squash without that."""
    by_user = "If the user wants them taken out, they can run the same commit in their terminal."
    return Explanation(f"commit refused: it would take out {_reverted(reverted)}", (_squash(reverted, root), by_user))


def revert_warning(reverted: Reverted, root: str) -> str:
    """The same for a commit that goes in."""
    return f"warning: this commit takes out {_reverted(reverted)}\n{_squash(reverted, root)}"


def _reverted(reverted: Reverted) -> str:
    return f"changes that the reset to {texts.safe(reverted.target)} brought in: {phrases.paths(reverted.paths, _MOST)}"


def _squash(reverted: Reverted, root: str) -> str:
    reset = f"git -C {texts.shell(root)} reset --soft {reverted.merge_base}"
    return f"To squash only this branch's work, reset to the merge base and then commit again:  {reset}"


def _only_own(left_out: Sequence[str], change: ChangeContext) -> list[str]:
    """How an agent commits what is its own, if there is any."""
    way = _commit_without(left_out, change)
    own = set(change.listed).difference(left_out)
    if change.index_file.endswith("/index") and not own.isdisjoint(change.unstaged):
        return [f"Commit only your own files, with their unstaged changes:  {way}"]
    return [f"Commit only your own:  {way}"] if way else []


def _commit_without(left_out: Sequence[str], change: ChangeContext) -> str:
    """The command that commits all other files of the change; '' if there are none."""
    own = [path for path in change.listed if path not in left_out]
    # A long list is shorter as "all but", which must also leave out the changed files that were never in the commit.
    bystanders = {*change.new, *change.unstaged}.difference(change.listed, [""])
    excluded = [*left_out, *sorted(bystanders)]
    takes_index = os.path.basename(change.index_file) in ("index", "index.lock")
    if takes_index and len(own) > _MOST >= len(excluded):
        git = _git(change)
        rest = "-- :/ " + as_arguments([f":(top,exclude,literal){path}" for path in excluded])
        add = f"{git} add {rest} && " if any(path in change.new for path in own) else ""
        return add + _commit_by_path(git, rest, change)
    return _commit(own, change) if own else ""


def _commit(paths: Sequence[str], change: ChangeContext) -> str:
    """The command that commits these files and no others."""
    most = _MOST_FOR_AGENTS if change.by_agent else _MOST
    git, new = _git(change, paths[:most]), [path for path in paths if path in change.new]
    add = f"{git} add -- {as_arguments(new, most)} && " if new else ""
    return add + _commit_by_path(git, f"-- {as_arguments(paths, most) or 'PATH…'}", change)


def _commit_by_path(git: str, pathspecs: str, change: ChangeContext) -> str:
    """Word a `git commit` with paths.

    Its pre-commit hook gets a temporary index. If that formats and stages a file, the real index keeps the
    unformatted version, which the next commit would take. A reset brings it up to date.
    """
    command = f"{git_commit(git, change.options)} {pathspecs}"
    skips_hook = "--no-verify" in change.options.flags or "-n" in change.options.flags
    if change.here and not skips_hook and project_hooks.exists(change.here, "pre-commit"):
        return f"{command} && {git} reset --quiet {pathspecs}"
    return command


def _commit_lines(paths: Sequence[str], change: ChangeContext) -> str:
    """The command that commits the author's lines in these files."""
    command = commit_lines(Place(change.root, is_current=not change.root), change.options, paths)
    return command if paths else f"{command} -- PATH…"


def git_commit(git: str, options: CommitOptions) -> str:
    """The refused ``git commit`` without its choice of files. ``git``: the program, with its own options."""
    return with_options(git, [*options.settings, "commit", *options.message, *options.flags])


def as_arguments(paths: Sequence[str], most: int = _MOST) -> str:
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
    return f"{texts.safe(conflicts[0]['owner'])} is working on {path}{more}"


def _without_them(held: Collection[str], problem: Mapping[str, Any], change: ChangeContext) -> str:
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


def _unstage(held: Collection[str], conflicts: Sequence[Mapping[str, Any]], change: ChangeContext) -> str:
    """The command that takes what is ``held`` out of the index: by names, or by the directories that are claimed."""
    verb, with_directories = ("rm --cached", " -r") if change.unborn else ("restore --staged", "")
    claimed = dict.fromkeys(path for item in conflicts for path in _claimed(item))
    folders = [path or "." for path in claimed if any(repo_paths.covers(path, name) for name in held)]
    for names, more in ((held, ""), (folders, with_directories)):
        # In a submodule, or where case does not count, Git has other names for what is claimed.
        git_knows_them = names is held or change.listed == change.spelled
        if 0 < len(names) <= _MOST and git_knows_them:
            return f"{_git(change, names)} {verb}{more} -- {' '.join(map(texts.shell, names))}"
    return f"{_git(change)} {verb} -- PATH…"


def _held(conflicts: Sequence[Mapping[str, Any]], change: ChangeContext) -> dict[str, None]:
    """Git's names of the paths in the way, in their order."""
    own = Paths([path for item in conflicts if item["worktree"] for path in _claimed(item)])
    shared = Paths([path for item in conflicts if not item["worktree"] for path in _claimed(item)])
    return {
        name: None
        for name, path in zip(change.listed, change.spelled, strict=True)
        if path not in change.exempt_paths
        if own.touch(path) or shared.touch(repo_paths.fold(path, case=True, compose=True))
    }


def _claimed(item: Mapping[str, Any]) -> list[str]:
    return [repo_paths.from_wire(path) for path in item["paths"] or [repo_paths.ROOT]]


def _git(change: ChangeContext, names: Collection[str] = ()) -> str:
    """Git, told to take each of ``names`` for that one file, should it look like more; from wherever it is typed."""
    there = f" -C {texts.shell(change.root)}" if change.root else ""
    literal = any(name.startswith(":") or not _PATTERNS.isdisjoint(name) for name in names)
    return f"git{there}{' --literal-pathspecs' if literal else ''}"
