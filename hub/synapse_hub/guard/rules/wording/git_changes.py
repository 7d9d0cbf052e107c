"""Write the refusal of a commit, merge or push: who is working on which files, and what to run instead.

Say Ben runs `git commit -a` while Ana has uncommitted lines in a.py. The refusal names Ana, and suggests a command that
commits only Ben's work. Start at `explain`.

Names used throughout:

- ``holders``: for each file, the other agents or the user whose uncommitted lines would be included.
- ``owners``: the holders of one file, as `Owner`s. `max` gives the one whose work is best protected.
- ``held``: the files of the change that somebody else has claimed.
- ``problem``: the hub's refusal because of claims, as a JSON object. Its ``conflicts`` describe those claims.
- ``way``: a suggested next step. An operation's ``way_out`` is the command that aborts it, if there is one.
"""

import os
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from synapse_git.agents import ended_holders, rights
from synapse_git.agents.rights import Relation
from synapse_git.base import package_managers, repo_paths, texts
from synapse_git.client import gone_holders
from synapse_git.repo import project_hooks
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.checkouts.reset_reverts import Reverted
from synapse_hub.guard.claims.checking import problems
from synapse_hub.guard.denial import Explanation
from synapse_hub.guard.rules.model.facts import ChangeContext, Commit, GitChange, Place
from synapse_hub.guard.rules.model.owners import PERSON
from synapse_hub.guard.rules.verdicts.objections import Harm
from synapse_hub.guard.rules.wording import advice, holder_advice, phrases
from synapse_hub.guard.rules.wording.advice import OVERRIDE, commit_lines, git_only_options, with_options
from synapse_hub.guard.rules.wording.holder_advice import RefusedAgent
from synapse_hub.guard.rules.wording.phrases import Holders
from synapse_hub.shell.model.effects import CommitOptions

_WILDCARDS = frozenset("*?[\\")
# The most paths to list in a command: one that a human has to read, and one that only an agent reads.
_MAX_PATHS, _MAX_PATHS_FOR_AGENTS = 10, 100


def explain(change: GitChange, harms: Sequence[Harm], reader: RefusedAgent) -> Explanation:
    """Return the refusal of a change that conflicts with claims, includes others' uncommitted work, or both."""
    context, holders = change.context, phrases.by_file(harms)
    held = _claimed_files(change.problem.get("conflicts") or [], context)
    explanation = _reason(change, holders, held, reader)
    details = [*explanation.details, *_earlier_tasks(change.work, holders)]
    if restaged := [repo_paths.show(path) for path in dict.fromkeys([*held, *holders]) if path in context.by_hook]:
        details.append(f"The project's pre-commit hook has staged {texts.few(restaged)}, and would do so again.")
    if not context.operation.way_out:
        details += about_companions(package_managers.companions([*held, *holders], context.listed))
    notes = []
    if change.problem and context.by_agent:
        notes.append("Only the user can override this.")
    elif change.problem:
        notes.append(f'To override (this is logged):  {OVERRIDE}="why" {context.operation.again}')
    ways = (*explanation.ways, *_ways(change, holders, held))
    return explanation._replace(ways=ways, details=tuple(details), notes=tuple(notes))


def about_companions(companions: Sequence[str]) -> list[str]:
    """Explain why the advice also leaves out these manifests or lock files. Return no line if there are none."""
    shown = texts.few([*map(repo_paths.show, companions)])
    return [f"Leave out {shown} too: a manifest and its lock file belong in one commit."] if companions else []


def _with_companions(left_out: Collection[str], change: ChangeContext) -> list[str]:
    """Return ``left_out``, and the change's manifests and lock files that would not match without those files."""
    return [*left_out, *package_managers.companions(left_out, change.listed)]


def about_holders(change: GitChange, harms: Sequence[Harm], reader: RefusedAgent) -> list[str]:
    """Suggest how to contact or wait for a claim's holder, or how to release the claim if its holder has ended."""
    context = change.context
    problem = Spelling(context.here).problem(change.problem)
    conflicts = problem.get("conflicts")
    if ended := ended_holders.advice(reader.env, problem, for_agent=context.by_agent):
        return ended
    # A message and a forced release both need the team's owner.
    if not conflicts or (problem.get("owner_away") and not context.by_agent):
        return []
    holder, is_held_by_command = str(conflicts[0]["owner"]), texts.ends_with_command(conflicts[0])
    if not context.by_agent:
        address = reader.short_address(holder)
        way = holder_advice.about_command(conflicts[0]) if is_held_by_command else holder_advice.ask(address)
        return [way, *gone_holders.advice(conflicts, context.here)]
    # If the commit includes others' files by accident, the agent should leave those out instead of waiting for them. It
    # then only waits for explicit claims.
    awaited = problems.explicit_conflicts(problem) if harms else conflicts
    wait = holder_advice.background_wait(reader, context.here, awaited) if context.here else ""
    if problem.get("owner_away"):
        return [wait] if wait else []
    if is_held_by_command:
        return [holder_advice.about_command(conflicts[0]), *filter(None, [wait])]
    return holder_advice.before_wait(reader, holder, wait) if wait else holder_advice.about_name(reader, holder)


def question(change: GitChange, harms: Sequence[Harm], *, names_way_out: bool) -> str:
    """Return the question that asks the user to approve a commit.

    With ``names_way_out``, also say how the agent can commit its own part if the user declines.
    """
    context, work, holders = change.context, change.work, phrases.by_file(harms)
    at_stake = f"git {context.operation.name} {_would_include(holders)}"
    if context.operation.way_out or not names_way_out:
        return at_stake
    # `by_hook` has the files that the project's pre-commit hook has staged.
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
    if _claims_add_nothing(problem, held, holders):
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


def _claims_add_nothing(problem: Mapping[str, Any], held: Collection[str], holders: Holders) -> bool:
    """Return true if the conflicting claims only repeat that other agents have uncommitted lines in these files."""
    if not held or problems.explicit_conflicts(problem) or not set(held).issubset(holders):
        return False
    names = {owner.name for owners in holders.values() for owner in owners}
    return all(conflict["owner"] in names for conflict in problem["conflicts"])


def _earlier_tasks(work: Commit, holders: Holders) -> list[str]:
    sessions = work.earlier[-advice.MAX_EARLIER_SESSIONS :] if holders else ()
    return [f'The task of {texts.safe(session.name)} was: "{session.task}"' for session in sessions if session.task]


def _ways(change: GitChange, holders: Holders, held: Collection[str]) -> list[str]:
    """Suggest what the author can do without anybody's help, best first."""
    context, work = change.context, change.work
    unclaimed = [path for path in holders if path not in held]
    # A `shared` file also has changes of the committing agent.
    mixed_files = [file for file in work.files if file.path in holders and file.shared]
    # Suggest naming the files explicitly only if the changes in them may be the user's, and the author has no lines of
    # its own in any of them. Naming the files then lets those changes into the commit.
    may_name = not mixed_files and all(max(owners).relation in rights.MAY_BE_PERSONS for owners in holders.values())
    if context.operation.way_out and unclaimed:
        return [
            *advice.correct_guesses(work.place, holders),
            *_ways_for_others_work(unclaimed, held, context, may_name=may_name),
        ]
    if context.operation.way_out:
        return [f"Abort the {context.operation.name}:  {context.operation.way_out}"]

    ways = _to_commit_own(change, holders, held)
    # The commit takes Git's real index, and it was not the user who staged everything in it.
    is_staged = os.path.basename(context.index_file) == "index" and not work.persons_index
    to_unstage = [file.path for file in mixed_files if PERSON not in file.owners and file.path not in context.unstaged]
    if to_unstage and is_staged:
        unstage = f"{_git(context, to_unstage)} reset --quiet -- {as_arguments(to_unstage, _MAX_PATHS_FOR_AGENTS)}"
        ways.append(f"Their lines are staged too, and would stop later commits. Unstage them:  {unstage}")
    if left_over := _left_over(holders):
        is_built_on = any(session.is_built_on for session in work.earlier)
        ways.insert(0 if is_built_on else len(ways), advice.adopt_left_overs(work.place, left_over))
    ways += advice.correct_guesses(work.place, holders)
    if unclaimed:
        ways += _ways_for_others_work(unclaimed, held, context, may_name=may_name)
    return ways


def _to_commit_own(change: GitChange, holders: Holders, held: Collection[str]) -> list[str]:
    """Suggest a command that commits the author's own work, and leaves out the work of others as far as possible."""
    context, work = change.context, change.work
    # Partners have rewritten the author's lines, or the author theirs. Such changes can only be committed together.
    partners = {*file.joined for file in work.files if file.path in holders}
    if partners and all(partner.relation is Relation.IDLE for partner in partners):
        return [advice.commit_with_partners(work, sorted({partner.name for partner in partners}))]
    if "--of" in work.options.selection and any(partner.relation is Relation.WORKING for partner in partners):
        return [advice.commit_in_order(work)]
    is_only_lines = not change.problem or _claims_add_nothing(change.problem, held, holders)
    has_unclaimed_others = not set(held).issuperset(holders)
    # If the project's pre-commit hook has staged others' files, it would do so again. `synapse-git commit` avoids that
    # by running the hook in a private copy, which has nobody else's changes.
    is_staged_by_hook = not set(context.by_hook).isdisjoint([*held, *holders])
    if is_staged_by_hook or (_advises_own_lines(work, holders) and (is_only_lines or has_unclaimed_others)):
        return [advice.commit_own_lines(work)]
    if has_unclaimed_others:
        return _only_own([*dict.fromkeys([*held, *holders])], context)
    if change.problem.get("conflicts") and context.index_file:
        return [_way_without_claimed(held, change.problem, context)]
    return []


def _advises_own_lines(work: Commit, holders: Holders) -> bool:
    """Return true if the refusal should suggest `synapse-git commit` rather than a `git commit` of whole files."""
    if any(file.shared for file in work.files if file.path in holders):
        return True
    return bool(_left_over(holders)) and not git_only_options(work.options)


def _left_over(holders: Holders) -> dict[str, list[str]]:
    """Return, for each ended session, the files in which only uncommitted work of ended sessions blocks the commit."""
    files: dict[str, list[str]] = {}
    for path, owners in holders.items():
        if max(owners).relation is Relation.LEFT_OVER:
            for owner in owners:
                files.setdefault(owner.name, []).append(path)
    return files


def _for_reader(problem: Mapping[str, Any], change: ChangeContext) -> dict[str, Any]:
    """Return ``problem`` with readable paths, and with a suggested command that works from the reader's directory."""
    here = change.here
    spelled = Spelling(here).problem(problem)
    if here and (change.root or here.prefix):
        return texts.claim_from(here.outer.root, spelled)
    return spelled


def _ways_for_others_work(
    others: Sequence[str], held: Collection[str], change: ChangeContext, *, may_name: bool
) -> list[str]:
    """Suggest what an agent can do about the files ``others``, which bring others' uncommitted work into its commit.

    ``may_name`` is true if naming those files explicitly would allow the commit.
    """
    add_by_name = f"{_git(change, others)} add -- {as_arguments(others, _MAX_PATHS_FOR_AGENTS)}"
    operation = change.operation.name
    if change.operation.way_out and any(path in change.conflicted for path in others):
        leave_it = f"A {operation} is under way: leave it to whoever began it."
        finish = f"If you were asked to finish it, resolve its conflicts, and name the files to include:  {add_by_name}"
        return [leave_it, finish] if may_name else [leave_it]
    # `brought` has the files that the operation itself has changed.
    if change.operation.way_out and (unrelated := [path for path in others if path not in change.brought]):
        unstage = f"{_git(change, unrelated)} reset --quiet -- {as_arguments(unrelated, _MAX_PATHS_FOR_AGENTS)}"
        return [f"Unstage that work, and go on without adding it again:  {unstage}"]
    if change.operation.way_out:
        warning = f"Unstaging those files would also drop the {operation}'s changes to them."
        return [warning, f"To include their edit, name the files:  {add_by_name}"] if may_name else [warning]
    # `listed` has all of the change's paths, as Git spells them.
    left_out = _with_companions(held, change)
    unclaimed = [path for path in change.listed if path not in left_out]
    may_name = may_name and not set(left_out).issuperset(others)
    commit_all = _commit(unclaimed, change) if len(unclaimed) <= _MAX_PATHS_FOR_AGENTS else add_by_name
    if change.index_file.endswith("/index") and not held and any(path in change.unstaged for path in others):
        refresh = add_by_name.replace(" add -- ", " add --refresh -- ", 1)
        commit_all = f"{refresh}; {git_commit(_git(change), change.options)}"  # Commits only what is already staged.
    return [f"If you were asked to commit it too, name its files:  {commit_all}"] if may_name else []


def refused_revert(reverted: Reverted, root: str) -> Explanation:
    """Refuse a commit that would revert what a reset brought in, and suggest how to squash without reverting it."""
    by_user = "If the user wants them taken out, they can run the same commit in their terminal."
    return Explanation(
        f"commit refused: it would take out {_describe_reverted(reverted)}", (_squash(reverted, root), by_user)
    )


def revert_warning(reverted: Reverted, root: str) -> str:
    """Return the warning that replaces `refused_revert` when such a commit is allowed."""
    return f"warning: this commit takes out {_describe_reverted(reverted)}\n{_squash(reverted, root)}"


def _describe_reverted(reverted: Reverted) -> str:
    target = texts.safe(reverted.target)
    return f"changes that the reset to {target} brought in: {phrases.paths(reverted.paths, _MAX_PATHS)}"


def _squash(reverted: Reverted, root: str) -> str:
    reset = f"git -C {texts.shell(root)} reset --soft {reverted.merge_base}"
    return f"To squash only this branch's work, reset to the merge base and then commit again:  {reset}"


def _only_own(left_out: Sequence[str], change: ChangeContext) -> list[str]:
    """Suggest a commit of the agent's own files, without ``left_out``. Return nothing if it has no such files."""
    way = _commit_without(left_out, change)
    own = set(change.listed).difference(_with_companions(left_out, change))
    if change.index_file.endswith("/index") and not own.isdisjoint(change.unstaged):
        return [f"Commit only your own files, with their unstaged changes:  {way}"]
    return [f"Commit only your own:  {way}"] if way else []


def _commit_without(left_out: Sequence[str], change: ChangeContext) -> str:
    """Return a command that commits the change's files except ``left_out``, or '' if no files remain."""
    left_out = _with_companions(left_out, change)
    own = [path for path in change.listed if path not in left_out]
    # A long list of files is shorter in the form "everything except …". That form must also exclude the changed files
    # that were never part of this commit.
    bystanders = {*change.new, *change.unstaged}.difference(change.listed, [""])
    excluded = [*left_out, *sorted(bystanders)]
    takes_index = os.path.basename(change.index_file) in ("index", "index.lock")
    if takes_index and len(own) > _MAX_PATHS >= len(excluded):
        git = _git(change)
        rest = "-- :/ " + as_arguments([f":(top,exclude,literal){path}" for path in excluded])
        add = f"{git} add {rest} && " if any(path in change.new for path in own) else ""
        return add + _commit_by_path(git, rest, change)
    return _commit(own, change) if own else ""


def _commit(paths: Sequence[str], change: ChangeContext) -> str:
    """Return a command that commits ``paths`` and no other files."""
    most = _MAX_PATHS_FOR_AGENTS if change.by_agent else _MAX_PATHS
    git, new = _git(change, paths[:most]), [path for path in paths if path in change.new]
    add = f"{git} add -- {as_arguments(new, most)} && " if new else ""
    return add + _commit_by_path(git, f"-- {as_arguments(paths, most) or 'PATH…'}", change)


def _commit_by_path(git: str, pathspecs: str, change: ChangeContext) -> str:
    """Return a `git commit` command with these pathspecs."""
    command = f"{git_commit(git, change.options)} {pathspecs}"
    skips_hook = "--no-verify" in change.options.flags or "-n" in change.options.flags
    # With pathspecs, Git gives the pre-commit hook a temporary index. If the hook formats and stages a file, the real
    # index keeps the unformatted version, which the next commit would pick up. The reset updates the real index.
    if change.here and not skips_hook and project_hooks.exists(change.here, "pre-commit"):
        return f"{command} && {git} reset --quiet {pathspecs}"
    return command


def _commit_lines(paths: Sequence[str], change: ChangeContext) -> str:
    """Return a command that commits only the author's lines in ``paths``."""
    command = commit_lines(Place(change.root, is_current=not change.root), change.options, paths)
    return command if paths else f"{command} -- PATH…"


def git_commit(git: str, options: CommitOptions) -> str:
    """Rebuild the refused ``git commit`` without its selection of files.

    ``git`` is the start of the command, such as ``git -C DIR``.
    """
    return with_options(git, [*options.settings, "commit", *options.message, *options.flags])


def as_arguments(paths: Sequence[str], most: int = _MAX_PATHS) -> str:
    """Quote ``paths`` for a shell command. Return a placeholder if there are more than ``most``."""
    return " ".join(map(texts.shell, paths)) if len(paths) <= most else "PATH…"


def brief(problem: Mapping[str, Any], here: Checkout) -> str:
    """Summarise a refusal in a short phrase, such as ``ana is working on a.py``."""
    problem = Spelling(here).problem(problem)
    conflicts = problem.get("conflicts")
    if not conflicts:
        return str(problem["detail"])
    total = problem.get("changed_total", 1)
    path = repo_paths.show(repo_paths.from_wire(conflicts[0]["changed"][0]))
    more = f", and {total - 1} more" if total > 1 else ""
    return f"{texts.safe(conflicts[0]['owner'])} is working on {path}{more}"


def _way_without_claimed(held: Collection[str], problem: Mapping[str, Any], change: ChangeContext) -> str:
    """Suggest a single command that lets the author commit without the claimed files."""
    index_name, total = os.path.basename(change.index_file), problem.get("changed_total", 0)
    left_out = _with_companions(held, change)
    # The name of the index file shows the kind of commit. `synapse-git commit` uses a private index with this prefix.
    by_writer = index_name.startswith("synapse-index-")
    # Git uses `next-index-*` for a commit that names its files, and `index.lock` for one that takes all, as with `-a`.
    if by_writer or index_name.startswith("next-index-") or index_name == "index.lock":
        if len(held) == len(change.listed):
            return "Every file in this commit is claimed by someone else."
        if len(left_out) == len(change.listed):
            return "Nothing else is in this commit."
        # `held` may be only some of the `total` claimed files. The unclaimed ones are then unknown, and a placeholder
        # is shown.
        unclaimed = [name for name in change.listed if name not in left_out] if len(held) >= total else []
        return f"Commit the rest:  {_commit_lines(unclaimed, change) if by_writer else _commit(unclaimed, change)}"
    alone = "Nothing else is staged.\n" if len(left_out) == len(change.listed) else ""
    more = f"\n{total - len(held)} more are claimed: commit again to see them." if len(held) < total else ""
    return f"{alone}Leave it out:  {_unstage(left_out, problem['conflicts'], change)}{more}"


def _unstage(held: Collection[str], conflicts: Sequence[Mapping[str, Any]], change: ChangeContext) -> str:
    """Return a command that unstages the ``held`` files, either by their names or by the claimed directories."""
    verb, recursive_option = ("rm --cached", " -r") if change.unborn else ("restore --staged", "")
    claimed = dict.fromkeys(*_paths_of_conflict(item) for item in conflicts)
    folders = [path or "." for path in claimed if any(repo_paths.covers(path, name) for name in held)]
    # A manifest or lock file that goes with a claimed one may lie outside the claimed directories.
    folders += [name for name in held if not any(repo_paths.covers(path, name) for path in claimed)]
    for names, option in ((held, ""), (folders, recursive_option)):
        # In a submodule, or on a case-insensitive file system, claims spell directories differently than Git does.
        git_knows_them = names is held or change.listed == change.spelled
        if 0 < len(names) <= _MAX_PATHS and git_knows_them:
            return f"{_git(change, names)} {verb}{option} -- {' '.join(map(texts.shell, names))}"
    return f"{_git(change)} {verb} -- PATH…"


def _claimed_files(conflicts: Sequence[Mapping[str, Any]], change: ChangeContext) -> dict[str, None]:
    """Return the change's paths that the claims in ``conflicts`` cover, in order and as Git spells them."""
    in_worktree = Paths([*_paths_of_conflict(conflict) for conflict in conflicts if conflict["worktree"]])
    shared = [*_paths_of_conflict(conflict) for conflict in conflicts if not conflict["worktree"]]
    # A shared claim keeps the spelling that its holder typed, but is compared without regard to case and accents.
    in_all_worktrees = Paths([repo_paths.fold(path, case=True, compose=True) for path in shared])
    return {
        name: None
        for name, path in zip(change.listed, change.spelled, strict=True)
        if path not in change.exempt_paths
        if in_worktree.touch(path) or in_all_worktrees.touch(repo_paths.fold(path, case=True, compose=True))
    }


def _paths_of_conflict(item: Mapping[str, Any]) -> list[str]:
    return [repo_paths.from_wire(path) for path in item["paths"] or [repo_paths.ROOT]]


def _git(change: ChangeContext, names: Collection[str] = ()) -> str:
    """Return the start of a Git command that works from the reader's directory.

    Add ``--literal-pathspecs`` if Git would otherwise take one of ``names`` for a pattern.
    """
    there = f" -C {texts.shell(change.root)}" if change.root else ""
    literal = any(name.startswith(":") or not _WILDCARDS.isdisjoint(name) for name in names)
    return f"git{there}{' --literal-pathspecs' if literal else ''}"
