"""What a refused agent can do about whoever is in its way: ask, wait, or take the task over."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from synapse_git.agents import agent_tasks, background_waits, ended_holders
from synapse_git.agents.ended_holders import has_ended, takeover
from synapse_git.agents.known_actors import KnownActors, WorkState
from synapse_git.agents.rights import Relation
from synapse_git.agents.wait_graph import WaitGraph
from synapse_git.base import texts
from synapse_git.repo.checkout import Checkout
from synapse_hub.core import refusals
from synapse_hub.guard.claims import problems
from synapse_hub.guard.denial import Explanation
from synapse_hub.guard.rules.model.facts import ChangedLines, Claimed
from synapse_hub.guard.rules.model.owners import Owner

SCOPE_CONFLICT = "SCOPE_CONFLICT"

Conflicts = Sequence[Mapping[str, Any]]


class RefusedAgent(NamedTuple):
    """The agent that reads a refusal. ``env`` leads to the hub's state directory.

    ``actors``: the hub's. ``is_woken``: its program wakes it when a background command ends.
    """

    env: Mapping[str, str]
    agent: str
    actors: KnownActors
    is_woken: bool = False
    waits: WaitGraph = WaitGraph()


def ask(holder: str) -> str:
    """The line that says how to send ``holder`` a message."""
    return f"Ask {texts.safe(holder)}:  synapse-git send --to {texts.shell(holder)} TEXT"


def about_owner(reader: RefusedAgent, holder: Owner) -> list[str]:
    """Say how to reach a live holder whose work no approval opens."""
    return about_name(reader, holder.name)


def about_name(reader: RefusedAgent, holder: str) -> list[str]:
    """Say whether the holder would answer, and what to do then. An idle one reads no message and commits nothing."""
    if has_ended(reader.env, holder):
        return [f"The session {texts.safe(holder)} has ended. To see its claims:  synapse-git status", takeover(holder)]
    activity = reader.actors.activity(holder)
    if activity is WorkState.WAITING:
        return [f"{texts.safe(holder)} is waiting, and will go on by itself. {ask(holder)}"]
    if activity is WorkState.IDLE:
        return [f"{_will_not_answer(holder)} If its changes are in your way, tell the user.", takeover(holder)]
    if agent_tasks.of(reader.env, holder):
        return [f"{texts.safe(holder)} is working. {ask(holder)}"]
    return [ask(holder)]


def about_lines(reader: RefusedAgent, changed: ChangedLines, holder: Owner) -> list[str]:
    """The same for an edit of its lines. A holder that goes on by itself is worth a wait."""
    if way := _instead_of_waiting(reader, [holder.name]):
        return [way]
    ways = about_owner(reader, holder)
    if holder.relation not in (Relation.WORKING, Relation.WAITING):
        return ways
    if reader.is_woken:
        return [*ways, background_waits.without_claiming(changed.place.root, [changed.path])]
    return [*ways, _short_wait(texts.shell_path(changed.full), "")]


def about_claims(reader: RefusedAgent, claimed: Claimed, *, offers_wait: bool) -> list[str]:
    """Say what to do about the claims that refuse a call."""
    conflicts = claimed.problem.get("conflicts")
    if not conflicts:
        return []
    holder = str(conflicts[0]["owner"])
    if offers_wait and (way := _instead_of_waiting(reader, [conflict["owner"] for conflict in conflicts])):
        return [way]
    wait = background_wait(reader, claimed.here, conflicts) if offers_wait else ""
    if not wait and (ended := ended_holders.advice(reader.env, claimed.problem, for_agent=True)):
        return ended
    is_commands = texts.ends_with_command(conflicts[0])  # that runs on, even if its holder's last turn has ended
    if wait and not is_commands:
        return before_wait(reader, holder, wait)
    if offers_wait and not wait and (is_commands or not reader.actors.is_idle(holder)):
        files = background_waits.for_conflicts(claimed.here, conflicts).operands
        wait = _short_wait(files, claimed.problem.get(problems.RESERVE, ""))
    ways = [about_command(conflicts[0])] if is_commands else about_name(reader, holder)
    return [*ways, wait] if wait else ways


def before_wait(reader: RefusedAgent, holder: str, wait: str) -> list[str]:
    """The ways for an agent that is told to ``wait`` in the background, and so need not turn to the user."""
    if reader.actors.is_idle(holder):
        return [f"{_will_not_answer(holder)} The user sees it when you wait.", wait, takeover(holder)]
    return [*about_name(reader, holder), wait]


def background_wait(reader: RefusedAgent, here: Checkout, conflicts: Conflicts) -> str:
    """Tell the agent to wait in the background for these claims. Empty if it cannot, or if a holder has ended."""
    if not reader.is_woken or not conflicts:
        return ""
    if any(has_ended(reader.env, conflict["owner"]) for conflict in conflicts):
        return ""
    holders = [conflict["owner"] for conflict in conflicts]
    return _instead_of_waiting(reader, holders) or background_waits.for_claims(reader.agent, here, conflicts)


def about_command(conflict: Mapping[str, Any]) -> str:
    """The advice about the claim of a `run` or a `with`, whose command reads no message."""
    return f"Wait for that command. To see it:  synapse-git status {texts.shell_operand(conflict['task_id'])}"


def of_problem(reader: RefusedAgent, problem: Mapping[str, Any], action: str) -> Explanation:
    """Word what the claims have against an edit or a commit. The claims core knows nothing of turns, but we do."""
    reason = str(problem.get("detail", ""))
    conflicts: Conflicts = problem.get("conflicts") or ()
    owners = list(dict.fromkeys(conflict["owner"] for conflict in conflicts))
    if len(owners) == 1 and not _is_working(reader, owners[0]):
        reason = refusals.edit_conflict(action, problem["changed_total"], owners, conflicts[0], may_rest=True)
    ways = (texts.safe(problem["fix"], most=None),) if problem.get("fix") else ()
    details = tuple(texts.conflicts(problem))
    return Explanation(texts.safe(reason, most=None), ways, details, code=problem.get("reason", ""))


def _instead_of_waiting(reader: RefusedAgent, holders: Sequence[str]) -> str:
    """Say what to do if one of ``holders`` waits for the reader; else return ''."""
    if reader.waits.needs_commit_of(holders, reader.agent):
        return background_waits.WaitEnd.COMMIT_AWAITED.advice
    is_cycle = any(reader.waits.leads_to(holder, reader.agent) for holder in holders)
    return background_waits.CYCLE if is_cycle else ""


def _is_working(reader: RefusedAgent, holder: str) -> bool:
    return not has_ended(reader.env, holder) and reader.actors.activity(holder) is WorkState.WORKING


def _will_not_answer(holder: str) -> str:
    return f"{texts.safe(holder)} is idle and will not answer."


def _short_wait(files: str, reserve: str) -> str:
    """Tell an agent to wait within its turn. ``reserve``: a command that also claims the file, to name instead."""
    if reserve:
        return f"Do your other work first, or wait for the file and reserve it:  {reserve}"
    return background_waits.short_advice(files)
