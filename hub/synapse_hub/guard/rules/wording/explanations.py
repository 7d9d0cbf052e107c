"""Put a decision into words for the agent: each reason once, then the best ways on."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from synapse_git.agents import background_waits, handoff_advice
from synapse_git.agents.ended_holders import takeover
from synapse_git.agents.printed_waits import PrintedWait
from synapse_git.agents.rights import Permission, Relation
from synapse_hub.guard.denial import Explanation
from synapse_hub.guard.rules.model.facts import ChangedLines, Claimed, GitChange, HeadMove, Loss, NamedWork
from synapse_hub.guard.rules.model.owners import Owner
from synapse_hub.guard.rules.verdicts.decision import Decision, Ruling
from synapse_hub.guard.rules.verdicts.objections import Final
from synapse_hub.guard.rules.wording import advice, git_changes, holder_advice, phrases, reasons, repeated_commits
from synapse_hub.guard.rules.wording.holder_advice import SCOPE_CONFLICT, RefusedAgent
from synapse_hub.shell.git.forge_commands import DELETING_MERGE

# A wait ends with the turns of these files' writers, so it need not name every file.
_MAX_AWAITED_FILES = 10
KEEP_THE_BRANCH = "To merge the pull request and change nothing here, leave out --delete-branch."


def explain(decision: Decision, reader: RefusedAgent) -> Explanation:
    """Word a decision that is not to allow. The way to an approval is for the caller to add."""
    parts = [_of_ruling(ruling, reader) for ruling in repeated_commits.marked(decision).rulings]
    lines = _each_once(line for part in parts for line in (part.reason, *part.details))
    code = next((part.code for part in parts if part.code), "")
    ways = _each_once(way for part in parts for way in part.ways)
    notes = _each_once(note for part in parts for note in part.notes)
    holder_ways = tuple(_holder_ways(decision, reader))
    return Explanation(lines[0], ways=ways, details=lines[1:], code=code, holder_ways=holder_ways, notes=notes)


def who_is_idle(decision: Decision) -> str:
    """Such as ``claude-1 is idle.``; '' if no idle agent is in the way."""
    holders = [harm.holder for ruling in decision.rulings for harm in ruling.objection.harms]
    idle = [holder for holder in holders if holder.relation is Relation.IDLE]
    return f"{phrases.with_verb(idle, 'is', 'are')} idle." if idle else ""


def _of_ruling(ruling: Ruling, reader: RefusedAgent) -> Explanation:
    objection = ruling.objection
    part = reasons.of(objection, reader)
    is_about_lines = isinstance(objection.fact, Loss | ChangedLines | GitChange)
    if is_about_lines and ruling.verdict >= Permission.CONFIRM and not part.code:
        part = part._replace(code=SCOPE_CONFLICT)  # the code of a refusal that is about the claim on those lines
    if isinstance(objection.fact, NamedWork) and ruling.verdict is Permission.FINAL:
        part = part._replace(code="NOT_OWNER")
    if objection.finding.command == DELETING_MERGE:  # gh has none of the options that a correction adds
        return part._replace(ways=(KEEP_THE_BRANCH, *part.ways))
    correction = objection.finding.correction
    if correction and ruling.why is Final.NEEDS_CORRECTION:
        return part._replace(ways=(advice.corrected(correction),))
    if isinstance(objection.fact, HeadMove) and objection.fact.at_work.being_edited and not part.ways:
        return part._replace(ways=(_wait_for_writers(objection.fact, reader),))
    return part


def _wait_for_writers(move: HeadMove, reader: RefusedAgent) -> str:
    """Say how to wait until the working agents have committed, or ended their turns."""
    wait = PrintedWait(move.place.root, move.at_work.being_edited[:_MAX_AWAITED_FILES])
    if reader.is_woken:
        return background_waits.advice(wait.command)
    return background_waits.short_advice(wait.operands)


def _holder_ways(decision: Decision, reader: RefusedAgent) -> Sequence[str]:
    """Advise on one holder: the first whose work or claim has caused the verdict."""
    if any(map(_has_other_update, decision.rulings)):
        return ()  # a message would only cost both agents a call
    for ruling in decision.rulings:
        if ruling.verdict is Permission.FINAL:
            ways = _about_final(ruling, reader, is_alone=len(decision.rulings) == 1)
        elif decision.verdict is Permission.CONFIRM:
            ways = _about_idle(ruling, reader)
        else:
            break
        if ways:
            return ways
    return ()


def _has_other_update(ruling: Ruling) -> bool:
    """Is it a refused pull for which the agent gets another command?"""
    move = ruling.objection.fact
    return isinstance(move, HeadMove) and bool(move.update and advice.instead_of_moving_head(move))


def _about_final(ruling: Ruling, reader: RefusedAgent, *, is_alone: bool) -> Sequence[str]:
    fact, holder = ruling.objection.fact, _foremost_agent(ruling)
    if isinstance(fact, Claimed):
        # Whoever stashes, resets or removes more than claimed files would gain nothing by a wait for those.
        return holder_advice.about_claims(reader, fact, offers_wait=fact.is_edit or is_alone)
    if isinstance(fact, GitChange) and fact.problem:
        return git_changes.about_holders(fact, ruling.objection.harms, reader)
    if not holder or ruling.why in (Final.NEEDS_CORRECTION, Final.ALWAYS_DENIED):
        return ()
    if isinstance(fact, ChangedLines):
        return holder_advice.about_lines(reader, fact, holder)
    if isinstance(fact, NamedWork) and fact.is_joint and holder.relation is Relation.WORKING:
        return [handoff_advice.for_joint_commit(reader.agent, holder.name), *holder_advice.about_owner(reader, holder)]
    return holder_advice.about_owner(reader, holder)


def _about_idle(ruling: Ruling, reader: RefusedAgent) -> Sequence[str]:
    """Only an edit may be a part of the holder's task, or be worth a wait."""
    fact, holder = ruling.objection.fact, _foremost_agent(ruling)
    is_edit = isinstance(fact, ChangedLines) or (isinstance(fact, Claimed) and fact.is_edit)
    if not holder or not is_edit:
        return ()
    wait = ""
    if isinstance(fact, Claimed):
        wait = holder_advice.background_wait(reader, fact.here, fact.problem["conflicts"])
    return [*filter(None, [wait]), takeover(holder.name)]


def _foremost_agent(ruling: Ruling) -> Owner | None:
    return max((harm.holder for harm in ruling.objection.harms if harm.holder.is_live), default=None)


def _each_once(lines: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(lines))
