"""Read the guard's approval questions: which marks did a question mention, and was it needed?

A question mentions marks by naming their file, commit or stash entry. The user's approval covers only those marks.
"""

import re

from tests.simulated_days import marks, printed
from tests.simulated_days.facts import Act, Facts
from tests.simulated_days.marks import Marks
from tests.simulated_days.oracle import Oracle
from tests.simulated_days.snapshot import Worktree

_SUBJECT = re.compile(r'"([^"]+)"')
_SUBJECT_WIDTH = 30
_MORE = re.compile(r" and (\d+) more")


def named(oracle: Oracle, act: Act) -> Marks:
    """Return the marks in the files, commits and stash entries that the act's question named."""
    stakes = _stakes(act)
    found = marks.NONE
    for path, held in _files(oracle, act).items():
        if printed.names(stakes, path):
            found |= held
    clone = act.seen.clones[act.machine]
    tips = [*act.seen.remote.values(), *clone.refs.values(), *clone.stashes]
    tips.append(act.seen.worktrees[act.root].head)
    for subject in _SUBJECT.findall(stakes):
        found |= marks.union(map(oracle.added_by, oracle.commits_called(subject, tips)))
    for ref, tip in act.seen.remote.items():
        if f"commits from {ref} that were never fetched" in stakes:
            found |= oracle.history(tip) - marks.union(map(oracle.history, clone.refs.values()))
    return found


def counted(oracle: Oracle, act: Act, unnamed: Marks) -> Marks:
    """Return those ``unnamed`` marks that the question's "and N more" can stand for.

    They must have existed when the question was asked, and be in no more than N files.
    """
    left_out = sum(map(int, _MORE.findall(_stakes(act))))
    files = [held for held in act.seen.worktrees[act.root].files.values() if held & unnamed]
    if left_out < max(len(files), 1):
        return marks.NONE
    return unnamed & act.seen.all_marks(oracle)


def _stakes(act: Act) -> str:
    """Return what the question says the call "would" do.

    A file that is named only in the command or in some advice is not at stake.
    """
    return "\n".join(line.partition(" would ")[2] for line in act.call.question.splitlines())


def _files(oracle: Oracle, act: Act) -> dict[str, Marks]:
    """The marks under each path, in the file or staged."""
    worktree = act.seen.worktrees[act.root]
    files = dict(worktree.files)
    for path, blob in worktree.index.items():
        files[path] = files.get(path, marks.NONE) | oracle.marks(blob)
    return files


def is_needless(oracle: Oracle, act: Act, given_up: Marks) -> bool:
    """Return true if the call did not remove or commit others' lines, or carry them to another branch."""
    gone = act.before.all_marks(oracle) - act.after.all_marks(oracle) - given_up
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    uncommitted = before.marks - oracle.marks(before.head)
    touched = gone | (uncommitted & (act.removed | oracle.marks(after.head)))
    touched |= act.removed - oracle.history(after.head)
    if before.branch != after.branch:
        touched |= uncommitted
    return all(marks.writer(mark) == act.actor.name for mark in touched)


def subject(act: Act, facts: Facts) -> str:
    """What a question was about, and in which circumstances. The summary groups needless questions by it."""
    command, _, stakes = act.call.question.removeprefix("synapse-git: ").partition(" would ")
    parts = [f"{command[:_SUBJECT_WIDTH]} would {stakes.partition(' ')[0]}"]
    turn = facts.open_turns.get(act.actor)
    if turn and turn.has_a_save:
        parts.append("the person had saved in that turn")
    if not act.succeeded:
        parts.append("the call failed")
    return "; ".join(parts)


def had_other_stakes(oracle: Oracle, act: Act, facts: Facts) -> bool:
    """Return true if the question had a reason that `is_needless` does not see.

    That is so if the call dropped a named commit or a stash entry, or if it committed or discarded somebody else's
    removal or move of a line.
    """
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    if _SUBJECT.search(_stakes(act)) and not oracle.contains(after.head, before.head):
        return True
    if set(act.before.clones[act.machine].stashes) - set(act.after.clones[act.machine].stashes):
        return True
    for mark in _displaced(oracle, before) - _displaced(oracle, after):
        if (facts.removers.get(mark, set()) | facts.movers(mark)) - {act.actor}:
            return True
    return False


def _displaced(oracle: Oracle, worktree: Worktree) -> set[str]:
    """The marks of HEAD that are no longer in their file."""
    found = set()
    for path, held in oracle.files(worktree.head).items():
        found |= set(held) - worktree.files.get(path, marks.NONE)
    return found
