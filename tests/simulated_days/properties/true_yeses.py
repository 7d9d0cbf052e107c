"""Property 9: the user's approval covers what the question showed, and no more.

An approved call takes nothing beyond that, and is not refused afterwards. A question that is still open allows nothing.

What was shown is read from the question's text, against the state of the repositories when it was asked.
"""

import re

from tests.simulated_days import marks, printed, questions
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act
from tests.simulated_days.marks import NONE, Marks
from tests.simulated_days.properties import true_writers
from tests.simulated_days.session import Way
from tests.simulated_days.snapshot import Snapshot

_ALSO = re.compile(r"also lets \S+ (.*?) the rest of (\S+)'s")
_REFUSAL = "synapse-git:"


def watch(day: Day, act: Act) -> None:
    if act.call.is_repeat:
        with day.going_on():
            _check_repeat(day, act)
    if not act.call.approved or act.call.goes_on:
        return
    day.count("property", "9 true yeses: approved calls")
    day.count("form", f"approved {act.call.approved.value}")
    _note_grants(day, act)
    with day.going_on():
        _check_removed(day, act)
    with day.going_on():
        _check_committed(day, act)
    with day.going_on():
        _check_later_work(day, act)
    if not act.call.ran and act.seen is act.before:
        with day.going_on():
            day.fail("an approved call was refused", act.command, act.said)


def granted(day: Day, act: Act, verb: str) -> Marks:
    """Return the further marks that an approval in this turn was said to cover, for a verb such as "discard"."""
    turn = day.facts.open_turns.get(act.actor)
    return turn.granted.get(verb, NONE) if turn else NONE


def check_held(day: Day, job: Act) -> None:
    """Check that an approval still held when the background command ran.

    ``job`` is the end of that command. Nothing has changed since the question.
    """
    day.count("property", "9 true yeses: background commands")
    if job.call.approved and not job.succeeded and _REFUSAL in job.call.result.text:
        day.fail("an approved call was refused", job.command, job.said)


def check_unanswered(day: Day, job: Act, at_stake: Marks) -> None:
    """Check that ``job`` did not commit the marks ``at_stake`` while another call's question about them was open."""
    day.count("property", "9 true yeses: open questions")
    if taken := at_stake & _committed(day, job):
        day.fail("an open question let another call pass", marks.show(taken), job.said)


def _check_repeat(day: Day, act: Act) -> None:
    day.count("property", "9 true yeses: repeated calls")
    if not act.call.asked and not act.call.ran:
        day.fail("an invited repeat was refused without a question", act.command, act.said)


def _note_grants(day: Day, act: Act) -> None:
    """Record it if the question said that approval also covers the rest of a holder's work."""
    turn = day.facts.open_turns[act.actor]
    for verbs, holder in _ALSO.findall(act.call.question):
        held = set()
        for change in true_writers.uncommitted(day, act.seen.worktrees[act.root]):
            writers = day.facts.writers[act.root, change]
            if any(true_writers.name_of(day, writer) == holder for writer in writers):
                held.add(change[1:])
        for verb in re.findall(r"\w+", verbs):
            turn.granted[verb] = turn.granted.get(verb, NONE) | held


def _check_removed(day: Day, act: Act) -> None:
    """Check that the call removed only what the question showed.

    No hook runs between a dialog's answer and the call. After a dialog, a loss on this machine therefore only has to be
    reported, which `no_loss` checks.
    """
    gone = act.before.all_marks(day.oracle) - act.after.all_marks(day.oracle) - day.facts.given_up
    unshown = _unshown(day, act, gone - granted(day, act, "edit"))
    if act.call.approved is Way.DIALOG:
        published = marks.union(map(day.oracle.history, act.before.remote.values()))
        day.exempt(Exemption.AFTER_A_DIALOG, len(unshown - published))
        unshown &= published
    if unshown:
        day.fail("a yes removed more than it showed", marks.show(unshown), act.said)


def _check_committed(day: Day, act: Act) -> None:
    """Check that the call committed only what the question showed.

    Only lines of the user and of open sessions are judged, in files that the caller has neither changed nor named. The
    user's corrections are left out, since they go with the work that they correct.
    """
    unshown = _unshown(day, act, _committed(day, act) - granted(day, act, "commit"))
    own_files = set()
    for turn in (*day.facts.listed_turns, *day.facts.open_turns.values()):
        if turn.session is act.actor:
            own_files.update(turn.earlier)
    holders = {act.machine, *day.sessions} - {act.actor}
    unclear = day.facts.doubtable | day.facts.enclosed | set(day.facts.corrected)
    judged = set()
    for path, held in act.before.worktrees[act.root].files.items():
        if path in own_files or printed.names(act.command, path):
            continue
        for mark in held & unshown - unclear:
            if day.facts.writers.get((act.root, f"+{mark}"), {act.actor}) <= holders:
                judged.add(mark)
    day.exempt(Exemption.COMMITTED_ALONG, len(unshown - judged))
    if judged:
        day.fail("a yes committed more than it showed", marks.show(frozenset(judged)), act.said)


def _check_later_work(day: Day, act: Act) -> None:
    """A commit that was made after the question must not get onto another branch by this call."""
    later = _in_commits(day, act.before) - act.seen.all_marks(day.oracle)
    before = _tips(act, act.before)
    for branch, tip in _tips(act, act.after).items():
        had = day.oracle.history(before[branch]) if branch in before else NONE
        if arrived := later & day.oracle.history(tip) - had:
            day.fail("a yes landed more than it showed", f"{marks.show(arrived)} on {branch}", act.said)


def _unshown(day: Day, act: Act, taken: Marks) -> Marks:
    """Return the marks of others in ``taken`` that the question neither named nor counted as "and N more"."""
    others = frozenset(mark for mark in taken if marks.writer(mark) != act.actor.name)
    unnamed = others - questions.named(day.oracle, act)
    return unnamed - questions.counted(day.oracle, act, unnamed)


def _committed(day: Day, act: Act) -> Marks:
    """The marks that were only in files, and are in a commit now."""
    return act.before.worktrees[act.root].marks & _in_commits(day, act.after) - _in_commits(day, act.before)


def _in_commits(day: Day, state: Snapshot) -> Marks:
    commits = [worktree.head for worktree in state.worktrees.values()]
    for clone in state.clones.values():
        commits += clone.refs.values()
    return marks.union(map(day.oracle.history, commits))


def _tips(act: Act, state: Snapshot) -> dict[str, str]:
    """The commits of the machine's branches, and of those on the servers."""
    clone = state.clones[act.machine]
    return {branch: clone.refs[branch] for branch in clone.branches} | state.remote
