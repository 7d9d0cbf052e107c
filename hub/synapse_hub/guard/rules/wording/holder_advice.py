"""Tell a refused agent what to do about the agent that blocks it: message it, wait, or take over its task.

The ``reader`` is the refused agent. The "holder" is the agent whose claim or uncommitted lines block the call. Most
functions return "ways", which are the lines of a refusal that suggest a next step.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from synapse_git.agents import agent_tasks, background_waits, ended_holders
from synapse_git.agents.ended_holders import has_ended, takeover
from synapse_git.agents.known_actors import KnownActors, WorkState
from synapse_git.agents.rights import Relation
from synapse_git.agents.wait_graph import WaitGraph
from synapse_git.base import texts
from synapse_git.repo.checkout import Checkout
from synapse_hub.core import refusals
from synapse_hub.guard.claims.checking import problems
from synapse_hub.guard.denial import Explanation
from synapse_hub.guard.rules.model.facts import ChangedLines, Claimed
from synapse_hub.guard.rules.model.owners import Owner

SCOPE_CONFLICT = "SCOPE_CONFLICT"

Conflicts = Sequence[Mapping[str, Any]]


class RefusedAgent(NamedTuple):
    """The agent that reads a refusal, with the state that is needed to advise it.

    Attributes:
        env: the environment variables that locate the hub's state directory.
        actors: the sessions that the hub knows.
        is_woken: the agent's program wakes it when a background command ends.
        waits: which agents are waiting for which.
        short_address: returns the shortest name under which `send` reaches a holder.
    """

    env: Mapping[str, str]
    agent: str
    actors: KnownActors
    is_woken: bool = False
    waits: WaitGraph = WaitGraph()
    short_address: Callable[[str], str] = str


def ask(holder: str) -> str:
    """Suggest sending ``holder`` a message."""
    return f"Ask {texts.safe(holder)}:  synapse-git send --to {texts.shell(holder)} TEXT"


def about_owner(reader: RefusedAgent, holder: Owner) -> list[str]:
    """Suggest how to contact a holder whose session is open, and whose work no approval can unlock."""
    return about_name(reader, holder.name)


def about_name(reader: RefusedAgent, holder: str) -> list[str]:
    """Say whether ``holder`` would answer a message, and suggest what to do.

    An idle agent neither reads messages nor commits, so there is no point in asking it.
    """
    if has_ended(reader.env, holder):
        return [f"The session {texts.safe(holder)} has ended. To see its claims:  synapse-git status", takeover(holder)]
    activity = reader.actors.activity(holder)
    if activity is WorkState.WAITING:
        return [f"{texts.safe(holder)} is waiting, and will go on by itself. {ask(holder)}"]
    if activity is WorkState.IDLE:
        return [f"{_will_not_answer(holder)} If its changes are in your way, tell the user.", takeover(holder)]
    if agent_tasks.of(reader.env, holder):
        return [f"{texts.safe(holder)} is working. {ask(holder)}"]
    return [ask(reader.short_address(holder))]


def about_lines(reader: RefusedAgent, changed: ChangedLines, holder: Owner) -> list[str]:
    """Suggest what to do about an edit that is refused because it changes the lines of ``holder``.

    Add a suggestion to wait if the holder will continue without a prompt from the user.
    """
    if way := _instead_of_waiting(reader, [holder.name]):
        return [way]
    ways = about_owner(reader, holder)
    # A `WAITING` holder has finished its prompt, but will continue by itself.
    if holder.relation not in (Relation.WORKING, Relation.WAITING):
        return ways
    if reader.is_woken:
        return [*ways, background_waits.without_claiming(changed.place.root, [changed.path])]
    return [*ways, _short_wait(texts.shell_path(changed.full), "")]


def about_claims(reader: RefusedAgent, claimed: Claimed, *, offers_wait: bool) -> list[str]:
    """Suggest what to do about the claims that block a call."""
    conflicts = claimed.problem.get("conflicts")
    if not conflicts:
        return []
    holder = str(conflicts[0]["owner"])
    if offers_wait and (way := _instead_of_waiting(reader, [conflict["owner"] for conflict in conflicts])):
        return [way]
    wait = background_wait(reader, claimed.here, conflicts) if offers_wait else ""
    # A message to another machine needs the team's owner.
    if claimed.problem.get("owner_away"):
        return [wait] if wait else []
    if not wait and (ended := ended_holders.advice(reader.env, claimed.problem, for_agent=True)):
        return ended
    # A claim may be held for a running command. That command continues even if the holder's last turn has ended.
    is_held_by_command = texts.ends_with_command(conflicts[0])
    if wait and not is_held_by_command:
        return before_wait(reader, holder, wait)
    if offers_wait and not wait and (is_held_by_command or not reader.actors.is_idle(holder)):
        files = background_waits.for_conflicts(claimed.here, conflicts).operands
        # `RESERVE` is the key of a command that waits for the file and then claims it.
        wait = _short_wait(files, claimed.problem.get(problems.RESERVE, ""))
    ways = [about_command(conflicts[0])] if is_held_by_command else about_name(reader, holder)
    return [*ways, wait] if wait else ways


def before_wait(reader: RefusedAgent, holder: str, wait: str) -> list[str]:
    """Return the suggestions that accompany ``wait``, the advice to wait in the background.

    An agent that can wait in this way is not told to turn to the user.
    """
    if reader.actors.is_idle(holder):
        return [f"{_will_not_answer(holder)} If you wait, the user will see that.", wait, takeover(holder)]
    return [*about_name(reader, holder), wait]


def background_wait(reader: RefusedAgent, here: Checkout, conflicts: Conflicts) -> str:
    """Suggest waiting in the background for these claims.

    Return '' if the agent cannot wait in that way, or if nobody is left to end one of the claims.
    """
    if not reader.is_woken or not conflicts:
        return ""
    if any(ended_holders.is_abandoned(reader.env, conflict) for conflict in conflicts):
        return ""
    holders = [conflict["owner"] for conflict in conflicts]
    return _instead_of_waiting(reader, holders) or background_waits.for_claims(reader.agent, here, conflicts)


def about_command(conflict: Mapping[str, Any]) -> str:
    """Suggest waiting for the `synapse-git run` or `with` command that has the claim. A command reads no messages."""
    return f"Wait for that command. To see it:  synapse-git status {texts.shell_operand(conflict['task_id'])}"


def of_problem(reader: RefusedAgent, problem: Mapping[str, Any], action: str) -> Explanation:
    """Explain why claims block an edit or a commit. ``problem`` is the hub's refusal."""
    reason = str(problem.get("detail", ""))
    conflicts: Conflicts = problem.get("conflicts") or ()
    owners = list(dict.fromkeys(conflict["owner"] for conflict in conflicts))
    # The code that grants claims does not know whether an agent is working. Reword its reason if the holder is not.
    if len(owners) == 1 and not _is_working(reader, owners[0]):
        reason = refusals.edit_conflict(action, problem["changed_total"], owners, conflicts[0], may_rest=True)
    ways = (texts.safe(problem["fix"], most=None),) if problem.get("fix") else ()
    details = tuple(texts.conflicts(problem))
    return Explanation(texts.safe(reason, most=None), ways, details, code=problem.get("reason", ""))


def _instead_of_waiting(reader: RefusedAgent, holders: Sequence[str]) -> str:
    """Say what to do instead of waiting, if one of ``holders`` is itself waiting for the reader. Else return ''."""
    if reader.waits.needs_commit_of(holders, reader.agent):
        return background_waits.WaitEnd.COMMIT_AWAITED.advice
    is_cycle = any(reader.waits.leads_to(holder, reader.agent) for holder in holders)
    return background_waits.CYCLE if is_cycle else ""


def _is_working(reader: RefusedAgent, holder: str) -> bool:
    return not has_ended(reader.env, holder) and reader.actors.activity(holder) is WorkState.WORKING


def _will_not_answer(holder: str) -> str:
    return f"{texts.safe(holder)} is idle and will not answer."


def _short_wait(files: str, reserve: str) -> str:
    """Suggest waiting for ``files`` without ending the turn.

    If ``reserve`` is set, suggest that command instead. It waits for the file and also claims it.
    """
    if reserve:
        return f"Do your other work first, or wait for the file and reserve it:  {reserve}"
    return background_waits.short_advice(files)
