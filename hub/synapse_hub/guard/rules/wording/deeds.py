"""Describe what a call would do to the work of another agent whose session is still open.

`of` returns `Impact`s, which the code also calls "deeds". `in_words` turns them into a phrase such as "delete its
uncommitted work in a.py". That phrase goes into the question for the user, and into the notice for the affected agent,
the "holder". This module does no I/O.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.agents.consent import Degree, Topic
from synapse_git.agents.rights import Verb
from synapse_git.base import repo_paths, texts
from synapse_hub.guard.rules.model.facts import (
    ChangedLines,
    Claimed,
    Conflict,
    DroppedCommits,
    Finding,
    ForeignProcess,
    GitChange,
    HeadMove,
    Loss,
    NamedCommit,
    NamedWork,
    Operation,
    Rewind,
    SignalledProcesses,
    Stash,
    UsedWorktree,
)
from synapse_hub.guard.rules.verdicts.objections import Harm
from synapse_hub.guard.rules.wording import phrases, shown_ids
from synapse_hub.shell.model.effects import UNKNOWN_REVISION, Discards, Removes, Writes

_MAX_NAMED_FILES = 10
_VERBS_OF_EDITS = {
    "quoting": "remove lines of",
    "overwrite": "overwrite",
    "command": "change",
    "unknown": "overwrite",
    "deletion": "delete",
}


class Impact(NamedTuple):
    """One thing that a call would do to a holder's work. It is shown as "This would VERB its THING".

    Attributes:
        thing: what is affected. If '', it is the uncommitted work in ``paths``.
        ids: the ids of the commits, stash entries or processes that an approval covers.
        topic: the topic under which an approval of ``ids`` is stored.
        lasts: an approval also covers the holder's other lines, until the acting agent's turn ends.
        warning: an extra sentence for the question.
        commits: the work in ``paths`` may be committed.
    """

    verb: str
    degree: Degree
    root: str = ""
    paths: tuple[str, ...] = ()
    thing: str = ""
    ids: tuple[str, ...] = ()
    topic: Topic = Topic.OTHER
    lasts: bool = False
    warning: str = ""
    commits: bool = False


def of(finding: Finding, harms: Sequence[Harm]) -> list[Impact]:  # noqa: C901 - one case for each kind of work
    """Return the impacts of ``finding`` on one agent. ``harms`` must be the finding's harms to that agent only."""
    command, fact = finding.command, finding.fact
    items = tuple(dict.fromkeys(harm.item for harm in harms))
    # Do not extend an approval to the holder's other lines if the user may have saved some of the affected ones.
    lasts = not any(harm.holder.may_be_persons for harm in harms)
    match fact:
        case Loss():
            return [_of_loss(fact, items, lasts=lasts)]
        case ChangedLines(place, how=how):
            return [Impact(_VERBS_OF_EDITS[how], Degree.EDIT, place.root, items, lasts=True)]
        case Claimed(here, is_edit=is_edit):
            return [Impact("change", Degree.EDIT if is_edit else Degree.KEEP, here.root, items, lasts=True)]
        case GitChange(work=work):
            return [Impact("commit", Degree.KEEP, work.place.root, items, lasts=True, commits=True)]
        case NamedWork():
            return [_of_named_work(fact)]
        case HeadMove(effect, place) if effect.merges:
            return [Impact(f"run {command} --merge, which may leave conflicts in", Degree.EDIT, place.root)]
        case HeadMove(effect, place, in_place=in_place):
            changes_no_file = in_place and effect.how == "new branch"
            degree = Degree.NONE if changes_no_file else Degree.KEEP
            may_drop_commits = effect.how == "rebase" and effect.brings == UNKNOWN_REVISION
            return [Impact(f"run {command} under", degree, place.root, lasts=not may_drop_commits)]
        case Conflict(place):
            return [Impact(f"stop {command} at a conflict, beside", Degree.KEEP, place.root)]
        case Rewind():
            return [_of_rewind(fact, harms)]
        case DroppedCommits():
            return [_of_dropped_commits(fact, harms)]
        case Stash():
            return _of_stash(fact, harms)
        case Operation(kind, place=place):
            return [
                Impact(
                    "disturb", Degree.DISCARD, place.root, thing=f"unfinished {kind}", ids=shown_ids.of_operation(fact)
                )
            ]
        case UsedWorktree():
            return [_of_worktree(fact, harms)]
        case SignalledProcesses(foreign):
            return [_of_processes(foreign, items)]
        case _:
            raise AssertionError(f"no agent holds {fact}")


def in_words(deeds: Sequence[Impact], whose: str = "its") -> str:
    """Return a phrase such as ``delete its uncommitted work in a.py, and drop its commit "Add a tax"``."""
    dropped = {deed.ids for deed in deeds if deed.degree is Degree.DISCARD}
    parts = []
    for deed in deeds:
        if deed.degree is Degree.KEEP and deed.topic is Topic.BRANCH and deed.ids in dropped:
            continue  # A hard reset both rewrites and drops the same commits. Mention only the drop.
        thing = deed.thing or "uncommitted work"
        paths = sorted({*other.paths for other in deeds if (other.verb, other.thing) == (deed.verb, "")})
        if paths and not deed.thing:
            thing += f" in {phrases.paths(paths, _MAX_NAMED_FILES)}"
        parts.append(f"{deed.verb} {whose} {thing}")
    return ", and ".join(dict.fromkeys(parts))


def degree_of(loss: Loss) -> Degree:
    """Return the degree of harm that the user has to approve for this loss.

    `Degree.KEEP` loses nothing, `Degree.EDIT` changes or deletes named files, and `Degree.DISCARD` is the highest.
    """
    match loss.effect:
        case Discards(source="stash"):
            return Degree.KEEP
        case Writes():
            return Degree.EDIT
        case Removes(moved_to=target) if target or loss.by_name:
            return Degree.EDIT
        case _:
            return Degree.DISCARD


def degree_of_action(work: NamedWork) -> Degree:
    """Return the degree of harm that the user has to approve for a synapse-git command such as `undo`."""
    return {"commit": Degree.KEEP, "redo": Degree.EDIT, "split": Degree.EDIT}.get(work.action, Degree.DISCARD)


def squash_warning(rewind: Rewind) -> str:
    """Return a warning that approving a squash also lets uncommitted work be committed, or '' if there is none."""
    if not rewind.unfinished:
        return ""
    files = phrases.paths(rewind.unfinished, _MAX_NAMED_FILES)
    return f"The uncommitted work in {files} is committed too, if the call or a Git hook stages it."


def _of_loss(loss: Loss, paths: tuple[str, ...], *, lasts: bool) -> Impact:
    degree, verb = degree_of(loss), phrases.verb(loss)
    # Questions reserve the word "discard" for the highest degree of harm.
    if (degree, verb) == (Degree.EDIT, "discard"):
        verb = "delete"
    # In these two cases something would be lost for good. The question warns of that, and the approval does not last.
    if loss.uncopied:
        return Impact(verb, degree, loss.place.root, paths, warning=phrases.NO_COPY)
    if loss.comes_back == "cut off":
        return Impact(verb, degree, loss.place.root, paths, warning=phrases.CUT_OFF)
    return Impact(verb, degree, loss.place.root, paths, lasts=lasts)


def _of_named_work(work: NamedWork) -> Impact:
    deed = Impact(work.action, degree_of_action(work), work.place.root, work.paths, commits=work.action == "commit")
    match work.action:
        case "adopt":
            warning = f"{texts.safe(work.receiver)} may then commit or discard that work."
            return deed._replace(verb=f"give {texts.safe(work.receiver)}", warning=warning)
        case "split":
            return deed._replace(verb="move to a new worktree")
        case "redo":
            return deed._replace(verb="bring back")
        # With `is_exact`, an approval covers only this call.
        case _ if work.is_exact:
            return deed._replace(thing=f"changes in {phrases.paths(work.paths, _MAX_NAMED_FILES)}")
        case _:
            # A joint commit includes the holder's changes together with the agent's own.
            return deed._replace(lasts=not work.is_joint)


def _of_rewind(rewind: Rewind, harms: Sequence[Harm]) -> Impact:
    root = rewind.place.root
    # None of the commits is the holder's. It only has uncommitted work on top of them.
    if all(harm.verb is not Verb.REWRITE_COMMIT for harm in harms):
        return Impact(
            f"rewrite {phrases.commits(rewind.commits) or 'commits'}, which is the base of", Degree.KEEP, root
        )
    commits = _commits_of(rewind.commits, harms)
    ids = tuple(commit.id for commit in commits)
    deed = Impact("rewrite", Degree.KEEP, root, rewind.paths, _commits_phrase(commits), ids, Topic.BRANCH, commits=True)
    return deed._replace(warning=squash_warning(rewind))


def _of_dropped_commits(dropped: DroppedCommits, harms: Sequence[Harm]) -> Impact:
    commits = _commits_of(dropped.commits, harms)
    branch, remote = texts.safe(dropped.branch), phrases.remote(dropped.remote)
    thing = _commits_phrase(commits)
    if remote:
        thing += f" from {texts.safe(remote)}/{branch}"
    elif branch:
        thing += f" from {branch}"
    elif dropped.tag:
        thing += f" from the tag {texts.safe(dropped.tag)}"
    ids = shown_ids.of_dropped(dropped, commits)
    return Impact("drop", Degree.DISCARD, dropped.place.root, thing=thing, ids=ids, topic=Topic.BRANCH)


def _commits_of(commits: Sequence[NamedCommit], harms: Sequence[Harm]) -> Sequence[NamedCommit]:
    """Return the ``commits`` of the holder that ``harms`` are about, or all of them if none is listed as the holder's.

    A commit that somebody else has amended has several makers, but is listed under only one.
    """
    return [commit for commit in commits if commit.owner.name == harms[0].holder.name] or commits


def _commits_phrase(commits: Sequence[NamedCommit]) -> str:
    noun = "commit" if len(commits) == 1 else "commits"
    if commits and all(commit.is_repeat for commit in commits):
        return f"{len(commits)} {noun} named above"
    return f"{noun} {phrases.subjects(commits)}"


def _of_stash(stash: Stash, harms: Sequence[Harm]) -> list[Impact]:
    ids = tuple(entry.id for entry in stash.entries if entry.id)
    # A harm's `item` is an entry's id if the holder made the entry, and a path if the holder has lines in it.
    paths = tuple(sorted({harm.item for harm in harms if harm.item not in ids}))
    if paths:
        thing = f"stashed work in {phrases.paths(paths, _MAX_NAMED_FILES)}"
        warning = phrases.NO_COPY if any(entry.uncopied for entry in stash.entries) else ""
        dropped = Impact("drop the stash with", Degree.DISCARD, stash.place.root, thing=thing, warning=warning)
        deeds = [dropped._replace(ids=(*ids, *paths))] if ids else []
        if shown_ids.is_made_and_lost(stash):
            deeds.append(dropped._replace(paths=paths))
        return deeds
    thing = f"stash {phrases.title(stash.title)}" if stash.title else "stashes"
    if stash.effect.verb in ("pop", "apply"):
        return [Impact("pop", Degree.KEEP, stash.place.root, thing=thing, ids=ids)]
    return [Impact("drop", Degree.DISCARD, stash.place.root, thing=thing, ids=ids)]


def _of_processes(processes: Sequence[ForeignProcess], pids: tuple[str, ...]) -> Impact:
    named = []
    for process in processes:
        if str(process.pid) in pids:
            named.append(f"{texts.safe(process.name)} (PID {process.pid})")
    noun = "process" if len(named) == 1 else "processes"
    return Impact("stop", Degree.DISCARD, thing=f"{noun} {texts.few(named, _MAX_NAMED_FILES)}", ids=pids)


def _of_worktree(used: UsedWorktree, harms: Sequence[Harm]) -> Impact:
    warnings = []
    if harms[0].holder in used.sessions:
        warnings.append("Its session is open there.")
    if used.ignored:
        warnings.append(f"Git ignores {phrases.paths(used.ignored, _MAX_NAMED_FILES)} there, which would go too.")
        warnings.append("There may be no copy of those.")
    root, verb = used.place.root, "move" if used.is_moved else "remove"
    thing = f"worktree {repo_paths.show(root)}"
    return Impact(verb, Degree.DISCARD, root, thing=thing, ids=shown_ids.of_worktree(used), warning=" ".join(warnings))
