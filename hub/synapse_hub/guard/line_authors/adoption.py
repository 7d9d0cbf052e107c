"""Implement ``synapse-git adopt``, which reassigns uncommitted lines to another writer.

The edit history records a `Writer` (an agent or the user) for each uncommitted line. Adopting changes only that record,
and no file. The user may reassign any lines. An agent needs the user's approval, except in the cases that `_successor`
allows.
"""

from collections.abc import Callable

from synapse_git.agents.agent_names import session_of
from synapse_git.base import texts
from synapse_git.changes.uncommitted.adoption import AdoptRequest, AdoptResult
from synapse_git.changes.uncommitted.checkout_work import matches, written_by
from synapse_git.changes.uncommitted.relations import Viewpoint
from synapse_git.history.lines.writers import PERSON, YOU, Writer
from synapse_git.history.recording import relabel
from synapse_git.history.storage import activity
from synapse_git.history.storage.store import FileSet
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.watched_checkout import WatchedCheckout

# The value of `Writer.inherited` for adopted lines. That field otherwise holds the id of the session that wrote the
# lines, which gets them back if it is resumed. This value matches no session, so an adoption is permanent.
_ADOPTED = "adopted"


def adopt(
    sessions: Sessions,
    watched: WatchedCheckout,
    request: AdoptRequest,
    check: Callable[[dict[str, list[Writer]]], None],
) -> AdoptResult:
    """Reassign the requested lines, and return the files in which lines were adopted or had to be left.

    Args:
        check: called with the writers by file, if an agent may take none of the lines without approval. It raises an
            exception to refuse. If it returns, the user has approved, and the lines are reassigned as if the user had
            run the command.

    Raises:
        CheckoutError, and whatever ``check`` raises.
    """
    is_named_writer, recorder = written_by(request.writer), watched.recorder
    viewpoint = Viewpoint(sessions.actors, named=[request.writer])

    def chosen(owner: Writer) -> bool:
        """Return true if the named writer wrote these lines or was handed them. `diff` shows both as that writer's."""
        return is_named_writer(owner) or is_named_writer(viewpoint.writer(owner))

    with watched.lock:
        watched.sync(thorough=True)
        # Ignored files are rarely meant, so include them only if the request names paths.
        states = recorder.store.files(recorder.id, FileSet.ALL if request.pathspecs else FileSet.NOT_IGNORED)
        owners = {
            path: [owner for owner in state.ownership.owners if chosen(owner)]
            for path, state in sorted(states.items())
            if matches(path, request.pathspecs)
        }
        successors = {
            owner: _successor(sessions, owner, request) for file_owners in owners.values() for owner in file_owners
        }
        adopted = [path for path, file_owners in owners.items() if any(successors[owner] for owner in file_owners)]
        left = [path for path, file_owners in owners.items() if not all(successors[owner] for owner in file_owners)]
        if left and not adopted:
            check({path: owners[path] for path in left})
            successors = dict.fromkeys(successors, _requested_writer(request))
            adopted, left = left, []
        relabel.files(recorder.store, recorder.id, adopted, lambda owner: successors.get(owner) or owner)
        watched.version += 1
    watched.wake()
    if adopted:
        action = activity.ActivityKind.ADOPTION
        activity.record(recorder.store, action, request.actor, adopted, writer=request.writer, to=request.receiver)
    return AdoptResult(adopted, left)


def _successor(sessions: Sessions, owner: Writer, request: AdoptRequest) -> Writer | None:
    """Return the writer that replaces ``owner``, or None if the requesting agent may not take those lines.

    Lines that an agent adopts are marked as inherited, so that discarding them is judged as it was before the adoption.
    """
    # An empty actor stands for the user.
    if not request.actor:
        return _requested_writer(request)
    if request.receiver != request.actor:
        return None
    successor = sessions.viewpoint(request.actor).successor(owner)
    # If the lines were handed to a third agent, treat that agent as their writer.
    if successor not in ("", request.actor, session_of(request.actor)):
        owner = Writer((successor,))
    # An agent may not take lines that Git wrote in a merge, or lines of the user (a writer without agents).
    if owner.how == "git" or not owner.agents:
        return None
    # The user may have written these lines, and only the user can rule that out.
    if owner.is_doubtful:
        return None
    # The lines are from sessions that had all ended before this agent's session began.
    if sessions.is_left_over(owner.agents, request.actor):
        return Writer((request.actor,), inherited=_ADOPTED)
    # The history is unsure who wrote the lines, so the agent may be correcting a wrong guess.
    if owner.is_uncertain or (owner.is_guess and all(map(sessions.lets_others_build_on, owner.agents))):
        return Writer((request.actor,), inherited=_ADOPTED, adopted_from=owner.agents)
    return None


def _requested_writer(request: AdoptRequest) -> Writer:
    return PERSON if request.receiver == YOU else Writer((request.receiver,))


def users_command(root: str, request: AdoptRequest) -> str:
    """Return the command with which the user can carry out an agent's request, from any directory."""
    receiver = request.to or session_of(request.actor)
    command = f"synapse-git adopt {texts.shell_operand(request.writer)} --to {texts.shell(receiver)}"
    command += f" -C {texts.shell(root)}"
    if request.pathspecs:
        command += " -- " + " ".join(texts.shell(f":/{path}") for path in request.pathspecs)
    return command
