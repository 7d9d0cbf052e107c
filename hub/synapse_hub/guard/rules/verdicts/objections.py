"""Turn each finding about a call into an objection, which lists whose work the call would touch and how.

Say Ben runs `git reset --hard` while Ana has changes in a.py. The finding is a `Loss`, and its objection has one
`Harm`: Ana, `Verb.DISCARD`, a.py. This module does not know whether a harm is allowed. `decision` looks that up in the
permission table.

A "holder" is whoever owns the work. In names, "person" means the user. This module does no I/O.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, NamedTuple, assert_never

from synapse_git.agents.rights import Relation, Verb
from synapse_git.base import repo_paths
from synapse_hub.guard.claims.checking import problems
from synapse_hub.guard.rules.model.facts import (
    AtWork,
    ChangedLines,
    CheckedOutBranch,
    Claimed,
    Commit,
    Conflict,
    Damage,
    DroppedCommits,
    Fact,
    File,
    Finding,
    ForcedPermanentBranch,
    ForeignProcess,
    ForeignWorktree,
    GitChange,
    HeadMove,
    Landing,
    Loss,
    MainAmend,
    NamedWork,
    Operation,
    PartialStaging,
    Privileged,
    PrunedWorktree,
    PushedAmend,
    PushToMain,
    Question,
    RemovedFolders,
    RemovedRepositories,
    RevertingCommit,
    Rewind,
    Setting,
    SignalledProcesses,
    StagedFile,
    StaleIndex,
    Stash,
    StashEntry,
    StrayEntries,
    Unchecked,
    UnnamedTargets,
    UsedWorktree,
)
from synapse_hub.guard.rules.model.owners import PERSON, Owner
from synapse_hub.shell.model.effects import Discards, Removes, Writes

# Settings that decide whether Git finds the repository and its files.
STRUCTURAL_SETTINGS = ("core.bare", "core.worktree", "core.repositoryformatversion")
_IDENTITY = ("user", "author", "committer")


class Final(Enum):
    """The reasons for a refusal that no approval can override. docs/reference/consent.md lists them in this order."""

    HOLDER_WORKS = auto()
    CLAIMED = auto()
    ALWAYS_DENIED = auto()
    UNCHECKED = auto()
    NEEDS_CORRECTION = auto()
    NOBODY_TO_ASK = auto()


class Harm(NamedTuple):
    """What a call would do to one holder's work.

    ``item`` is the path, the stash entry or the PID, if the harm concerns a single one.
    """

    holder: Owner
    verb: Verb
    item: str = ""


@dataclass(frozen=True)
class Objection:
    """A finding, together with the harms that it implies.

    Attributes:
        final: set if the call is refused regardless of who the holders are.
        names_holder: the call names the holder explicitly, so the harm is not an accident.
        anybody_asks: with ``names_holder``, even an agent that no user is attending may ask for approval.
    """

    finding: Finding
    harms: tuple[Harm, ...] = ()
    final: Final | None = None
    names_holder: bool = False
    anybody_asks: bool = False

    @property
    def fact(self) -> Fact:
        return self.finding.fact


def collect(findings: Iterable[Finding]) -> list[Objection]:
    """Return the objections for all findings about one call."""
    return [for_finding(finding) for finding in _with_signals_joined(findings)]


def for_finding(finding: Finding) -> Objection:
    """Return the objection for one finding. It may have no harms and no ``final`` reason."""
    fact = finding.fact
    harms = tuple(dict.fromkeys(_harms(fact)))
    if isinstance(fact, NamedWork):
        return Objection(finding, harms, names_holder=True, anybody_asks=fact.is_joint)
    return Objection(finding, harms, _final_reason(fact))


def _harms(fact: Fact) -> Iterable[Harm]:  # noqa: C901 - one case for each kind of fact
    match fact:
        case Loss():
            return _harms_of_loss(fact)
        case ChangedLines():
            return _harms_of_lines(fact)
        case Claimed(held=files):
            return _harms_in_files(files, Verb.EDIT if fact.is_edit else Verb.SET_ASIDE)
        case GitChange(work=work):
            return of_commit(work)
        case NamedWork():
            return _harms_of_named_work(fact)
        case Stash():
            return _harms_of_stash(fact)
        case HeadMove():
            return _harms_of_head_move(fact)
        case Conflict(paths=paths, at_work=at_work):
            return _harms_of_changing_base(at_work) if paths else ()
        case Rewind():
            return _harms_of_rewind(fact)
        case DroppedCommits(authors=authors):
            return [Harm(author, Verb.DISCARD) for author in sorted(authors)]
        case Operation(owner=owner, untouched=untouched):
            return [Harm(owner, Verb.SET_ASIDE if untouched else Verb.TAKE)]
        case UsedWorktree(at_work=at_work, sessions=sessions):
            return [Harm(holder, Verb.DISCARD) for holder in (*at_work.agents, *sessions)]
        case SignalledProcesses(foreign):
            return [Harm(process.holder, Verb.STOP_PROCESS, str(process.pid)) for process in foreign if process.holder]
        case RemovedRepositories() | RemovedFolders() | ForcedPermanentBranch() | PrunedWorktree():
            return [Harm(PERSON, Verb.DISCARD)]
        case Landing() | PushToMain() | PartialStaging() | Question():
            return [Harm(PERSON, Verb.TAKE)]
        case Setting() | Privileged() | Damage() | ForeignWorktree() | CheckedOutBranch() | MainAmend():
            return ()
        case StaleIndex() | StrayEntries() | RevertingCommit() | PushedAmend() | UnnamedTargets() | Unchecked():
            return ()
        case _:
            assert_never(fact)


def _final_reason(fact: Fact) -> Final | None:
    """Return why ``fact`` is refused regardless of the holders, or None if it is not."""
    match fact:
        case Privileged() | Damage() | ForeignWorktree() | CheckedOutBranch():
            return Final.ALWAYS_DENIED
        case Setting() if _is_forbidden(fact):
            return Final.ALWAYS_DENIED
        case SignalledProcesses(foreign) if any(process.is_program for process in foreign):
            return Final.ALWAYS_DENIED
        case StaleIndex() | StrayEntries() | RevertingCommit() | PushedAmend() | UnnamedTargets():
            return Final.NEEDS_CORRECTION
        case Unchecked():
            return Final.UNCHECKED
        # `problem` is the hub's refusal. `held` is not empty if all the claims were taken automatically by edits, and
        # then the permission table decides.
        case Claimed(problem=problem, held=()) | GitChange(problem=problem) if problem:
            return _final_reason_for_problem(problem)
        case _:
            return Final.CLAIMED if _meets_explicit_claim(fact) else None


def _final_reason_for_problem(problem: Mapping[str, Any]) -> Final:
    if problem.get("conflicts"):
        return Final.CLAIMED if problems.explicit_conflicts(problem) else Final.HOLDER_WORKS
    return Final.UNCHECKED if problems.lacks_verdict(problem) else Final.NEEDS_CORRECTION


def _meets_explicit_claim(fact: Fact) -> bool:
    """Return true if the call would change a whole checkout in which another agent holds an explicit claim."""
    match fact:
        case HeadMove(at_work=at_work, spares_agents=False) | UsedWorktree(at_work=at_work):
            return at_work.has_typed_claim
        case Conflict(paths=paths, at_work=at_work):
            return bool(paths) and at_work.has_typed_claim
        case Rewind(at_work=at_work):
            return _has_others_commit(fact) and at_work.has_typed_claim
        case _:
            return False


def _is_forbidden(setting: Setting) -> bool:
    """Return true if an agent must not make this change to Git's settings.

    The scope ``command`` affects only one command, and ``shared`` affects all worktrees. ``setting.others`` means that
    somebody else works in the checkout, and ``setting.linked`` that the command runs in a linked worktree.
    """
    key, value, scope = setting.effect.key, setting.effect.value, setting.effect.scope
    section = key.partition(".")[0]
    if key in ("core.hookspath", "core"):
        return scope != "command" or setting.others
    if section == "synapse":
        return scope != "command"
    if scope != "shared":
        return False
    if key in STRUCTURAL_SETTINGS:
        return (key, value) != ("core.bare", "false")
    return section in _IDENTITY and setting.linked


# ---- uncommitted work ----


def _harms_in_files(files: Iterable[File], verb: Verb) -> Iterator[Harm]:
    for file in files:
        for owner in sorted(file.owners):
            yield Harm(owner, verb, file.path)


def _harms_of_loss(loss: Loss) -> Iterator[Harm]:
    if isinstance(loss.effect, Writes) and loss.effect.in_place and not loss.uncopied:
        return  # An in-place edit is judged by its `ChangedLines` and `Claimed` facts instead.
    for file in loss.files:
        yield from _harms_in_files([file], _verb_of_loss(loss, file))


def _verb_of_loss(loss: Loss, file: File) -> Verb:
    """Return what the loss does to ``file``.

    ``CARRY`` can lose nothing. ``SET_ASIDE`` removes work that exists elsewhere or comes back. ``TAKE`` stashes work
    or removes it from named files, and ``DISCARD`` removes it wholesale.
    """
    effect = loss.effect
    if loss.is_carried:
        return Verb.CARRY
    if isinstance(effect, Removes) and effect.moved_to and repo_paths.covers(loss.place.root, effect.moved_to):
        return Verb.SET_ASIDE
    if loss.comes_back == "clean" or (file.survives and loss.comes_back not in ("unstaged", "cut off")):
        return Verb.SET_ASIDE
    # A stash can be undone, so it is treated as leniently as a command that names each file.
    is_stash = isinstance(effect, Discards) and effect.source == "stash"
    return Verb.TAKE if loss.by_name or is_stash else Verb.DISCARD


def _harms_of_lines(changed: ChangedLines) -> Iterator[Harm]:
    for line in changed.lines:
        for holder in sorted(line.holders):
            yield Harm(holder, Verb.BUILD_ON if line.is_built_on else Verb.EDIT, changed.path)


def of_commit(commit: Commit) -> Iterator[Harm]:
    """Yield a harm for each owner of each file in the commit. Its verb says whether the inclusion looks deliberate."""
    for file in commit.files:
        for owner in sorted(file.owners):
            # If one agent has rewritten the other's lines, their changes can only be committed together. A `STARTER` is
            # an agent that has started the acting agent and waits for it.
            if commit.names_writers and owner in file.joined and owner.relation is not Relation.STARTER:
                yield Harm(owner, Verb.BUILD_ON, file.path)
            elif _counts_as_named(owner, file, commit):
                yield Harm(owner, Verb.COMMIT_BY_NAME, file.path)
            else:
                yield Harm(owner, Verb.SWEEP_INTO_COMMIT, file.path)


def _counts_as_named(owner: Owner, file: StagedFile, commit: Commit) -> bool:
    """Return true if the commit is clearly meant to include the lines of ``owner`` in ``file``."""
    # The user has staged all of the changes.
    if commit.persons_index:
        return True
    # If the agent has its own lines in the file, it may have named the file only to commit those.
    if owner == PERSON:
        return file.touched_up or (file.named and not file.shared)
    # The owner is a session that had ended before the agent's began.
    if owner.relation is Relation.LEFT_OVER and (file.shared or not commit.has_own_work):
        return True
    return file.named


def _harms_of_named_work(work: NamedWork) -> Iterator[Harm]:
    yield Harm(work.holder, Verb.TAKE)
    # Only the user may decide who wrote a line, so `adopt` needs the user's approval whoever holds the line now.
    if work.action == "adopt":
        yield Harm(PERSON, Verb.TAKE)


def _harms_of_stash(stash: Stash) -> Iterator[Harm]:
    if stash.effect.verb == "apply" and stash.certain:
        return
    for entry in stash.entries:
        yield Harm(entry.maker, _verb_for_maker(entry), entry.id)
        if not entry.is_lost:
            continue
        for file in entry.files:
            owners = frozenset(owner for owner in file.owners if owner.relation is not Relation.BACKGROUND)
            if not file.survives:
                yield from _harms_in_files([file._replace(owners=owners)], Verb.DISCARD)


def _verb_for_maker(entry: StashEntry) -> Verb:
    """Return what taking a stash entry does to the one who made the entry.

    If it is not known whose lines are in the entry, they count as the maker's.
    """
    if entry.is_lost:
        return Verb.TAKE if entry.files else Verb.DISCARD
    writers = {owner.name for file in entry.files for owner in file.owners}
    only_returns_others_work = entry.maker.is_live and bool(writers) and entry.maker.name not in writers
    return Verb.CARRY if only_returns_others_work else Verb.TAKE


# ---- HEAD and branches ----


def _harms_of_changing_base(at_work: AtWork) -> Iterator[Harm]:
    """Yield the harms of changing the commit that others' uncommitted work is based on."""
    for agent in at_work.agents:
        yield Harm(agent, Verb.TAKE)
    for path in at_work.edited:
        yield Harm(PERSON, Verb.TAKE, path)


def _harms_of_head_move(move: HeadMove) -> Iterator[Harm]:
    how, edited = move.effect.how, move.at_work.edited
    if not move.spares_agents:
        for agent in move.at_work.agents:
            yield Harm(agent, Verb.CARRY if move.is_carried or how == "rename" else Verb.TAKE)
    if how == "pull":
        edited = tuple(path for path in edited if path in move.incoming)
    # A new branch at HEAD (`in_place`) or a rename does not change the base of the user's edits.
    if not move.in_place and how != "rename":
        yield from _harms_of_changing_base(AtWork(edited=edited))


def _harms_of_rewind(rewind: Rewind) -> Iterator[Harm]:
    """Yield the harms of removing commits from the current branch."""
    for author in sorted(rewind.authors):
        yield Harm(author, Verb.REWRITE_COMMIT)
    # Removing somebody else's commit also changes the base of the uncommitted work in that checkout.
    if _has_others_commit(rewind):
        edited = rewind.at_work.edited if PERSON in rewind.authors else ()
        yield from _harms_of_changing_base(rewind.at_work._replace(edited=edited))


def _has_others_commit(rewind: Rewind) -> bool:
    return any(author.relation is not Relation.OWN for author in rewind.authors)


def _with_signals_joined(findings: Iterable[Finding]) -> list[Finding]:
    """Join the findings about signals into one, since a loop or ``xargs`` runs ``kill`` once for each PID."""
    joined = []
    foreign, own, command = dict[int, ForeignProcess](), set[int](), ""
    for finding in findings:
        if isinstance(finding.fact, SignalledProcesses):
            foreign.update((process.pid, process) for process in finding.fact.foreign)
            own.update(finding.fact.own)
            if finding.fact.foreign:
                command = finding.command
        else:
            joined.append(finding)
    if foreign:
        processes = tuple(foreign[pid] for pid in sorted(foreign))
        joined.append(Finding(command, SignalledProcesses(processes, tuple(sorted(own)))))
    return joined
