"""Turn the guard's decision into the refusal that the agent reads. Start at `explain`.

A refusal gives each reason once, and then suggests next steps, which the code calls "ways". The ``reader`` is the
refused agent. A "holder" is an agent whose work or claim blocks the call.
"""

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

# A wait lasts until the agents that write these files end their turns. So its command need not name every file.
_MAX_AWAITED_FILES = 10
KEEP_THE_BRANCH = "To merge the pull request and change nothing here, leave out --delete-branch."


def explain(decision: Decision, reader: RefusedAgent) -> Explanation:
    """Return the refusal for a decision that does not allow the call.

    The caller adds the suggestion about getting the user's approval.
    """
    parts = [_of_ruling(ruling, reader) for ruling in repeated_commits.marked(decision).rulings]
    lines = _without_duplicates(line for part in parts for line in (part.reason, *part.details))
    code = next((part.code for part in parts if part.code), "")
    ways = _without_duplicates(*part.ways for part in parts)
    notes = _without_duplicates(*part.notes for part in parts)
    holder_ways = tuple(_holder_ways(decision, reader))
    return Explanation(lines[0], ways=ways, details=lines[1:], code=code, holder_ways=holder_ways, notes=notes)


def who_is_idle(decision: Decision) -> str:
    """Return a sentence such as ``claude-1 is idle.``, or '' if no idle agent blocks the call."""
    holders = [harm.holder for ruling in decision.rulings for harm in ruling.objection.harms]
    idle = [holder for holder in holders if holder.relation is Relation.IDLE]
    return f"{phrases.with_verb(idle, 'is', 'are')} idle." if idle else ""


def _of_ruling(ruling: Ruling, reader: RefusedAgent) -> Explanation:
    objection = ruling.objection
    part = reasons.of(objection, reader)
    is_about_lines = isinstance(objection.fact, Loss | ChangedLines | GitChange)
    # The verdict is `CONFIRM` (refused once, and the user is asked if the agent repeats the call) or `FINAL` (no
    # approval helps).
    if is_about_lines and ruling.verdict >= Permission.CONFIRM and not part.code:
        # Use the same error code as for a refusal that is caused by the claim on those lines.
        part = part._replace(code=SCOPE_CONFLICT)
    if isinstance(objection.fact, NamedWork) and ruling.verdict is Permission.FINAL:
        part = part._replace(code="NOT_OWNER")
    # A correction suggests adding a Git option, but `gh` accepts none of those options.
    if objection.finding.command == DELETING_MERGE:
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
    # `is_woken`: the agent's program resumes it when a background command ends, so it can wait in the background.
    if reader.is_woken:
        return background_waits.advice(wait.command)
    return background_waits.short_advice(wait.operands)


def _holder_ways(decision: Decision, reader: RefusedAgent) -> Sequence[str]:
    """Suggest how to deal with one holder: the first whose work or claim has caused the verdict."""
    if any(map(_has_other_update, decision.rulings)):
        # The agent has a command that works without the holder. Messaging the holder would waste a tool call of each.
        return ()
    # The rulings are the objections that stand against the call, strictest first.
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
    """Return true if the ruling refuses a pull, and the refusal suggests another command for it."""
    move = ruling.objection.fact
    return isinstance(move, HeadMove) and bool(move.update and advice.instead_of_moving_head(move))


def _about_final(ruling: Ruling, reader: RefusedAgent, *, is_alone: bool) -> Sequence[str]:
    """Suggest how to deal with the holder behind a refusal that no approval can override.

    ``is_alone`` is true if this is the only ruling against the call.
    """
    fact, holder = ruling.objection.fact, _best_protected_agent(ruling)
    if isinstance(fact, Claimed):
        # If a stash, reset or removal is refused for more than the claimed files, waiting for those files would not
        # help.
        return holder_advice.about_claims(reader, fact, offers_wait=fact.is_edit or is_alone)
    # `problem` is the hub's refusal because of claims. It is empty if no claim is in the way.
    if isinstance(fact, GitChange) and fact.problem:
        return git_changes.about_holders(fact, ruling.objection.harms, reader)
    # If Git would refuse the command anyway, or agents may never run it, the holder cannot help.
    if not holder or ruling.why in (Final.NEEDS_CORRECTION, Final.ALWAYS_DENIED):
        return ()
    if isinstance(fact, ChangedLines):
        return holder_advice.about_lines(reader, fact, holder)
    if isinstance(fact, NamedWork) and fact.is_joint and holder.relation is Relation.WORKING:
        return [handoff_advice.for_joint_commit(reader.agent, holder.name), *holder_advice.about_owner(reader, holder)]
    return holder_advice.about_owner(reader, holder)


def _about_idle(ruling: Ruling, reader: RefusedAgent) -> Sequence[str]:
    """Suggest waiting for an idle holder, or taking over its task.

    This only applies to an edit, since no other call can be part of the holder's task or be worth waiting for.
    """
    fact, holder = ruling.objection.fact, _best_protected_agent(ruling)
    is_edit = isinstance(fact, ChangedLines) or (isinstance(fact, Claimed) and fact.is_edit)
    if not holder or not is_edit:
        return ()
    wait = ""
    if isinstance(fact, Claimed):
        wait = holder_advice.background_wait(reader, fact.here, fact.problem["conflicts"])
    return [*filter(None, [wait]), takeover(holder.name)]


def _best_protected_agent(ruling: Ruling) -> Owner | None:
    """Return the best protected of the harmed agents whose sessions are open, or None."""
    return max((harm.holder for harm in ruling.objection.harms if harm.holder.is_live), default=None)


def _without_duplicates(lines: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(lines))
