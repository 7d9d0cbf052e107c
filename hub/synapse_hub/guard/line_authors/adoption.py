"""`adopt`: correct the writer of uncommitted lines. No file changes."""

from __future__ import annotations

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

# In `Writer.inherited`. It is no session's id, so a resumed session does not take the lines back.
_ADOPTED = "adopted"


def adopt(
    sessions: Sessions,
    watched: WatchedCheckout,
    request: AdoptRequest,
    check: Callable[[dict[str, list[Writer]]], None],
) -> AdoptResult:
    """Give the lines to their new writer. Raises: CheckoutError, and what ``check`` raises.

    ``check``: gets the writers by file, if an agent may take none of them by itself. If it returns, the person has
    approved, and the lines change hands as if the person had run the command.
    """
    is_writers, recorder = written_by(request.writer), watched.recorder
    handed = Viewpoint(sessions.actors, named=[request.writer])

    def chosen(owner: Writer) -> bool:
        """What was passed to the writer is meant too, as `diff` shows it."""
        return is_writers(owner) or is_writers(handed.writer(owner))

    with watched.lock:
        watched.sync(thorough=True)
        # Ignored files are seldom meant, so they have to be named.
        states = recorder.store.files(recorder.id, FileSet.ALL if request.pathspecs else FileSet.NOT_IGNORED)
        owners = {
            path: [owner for owner in state.ownership.owners if chosen(owner)]
            for path, state in sorted(states.items())
            if matches(path, request.pathspecs)
        }
        successors = {owner: _successor(sessions, owner, request) for some in owners.values() for owner in some}
        adopted = [path for path, some in owners.items() if any(successors[owner] for owner in some)]
        left = [path for path, some in owners.items() if not all(successors[owner] for owner in some)]
        if left and not adopted:
            check({path: owners[path] for path in left})
            successors = dict.fromkeys(successors, _as_the_person_says(request))
            adopted, left = left, []
        relabel.files(recorder.store, recorder.id, adopted, lambda owner: successors.get(owner) or owner)
        watched.version += 1
    watched.wake()
    if adopted:
        action = activity.ActivityKind.ADOPTION
        activity.record(recorder.store, action, request.actor, adopted, writer=request.writer, to=request.receiver)
    return AdoptResult(adopted, left)


def _successor(sessions: Sessions, owner: Writer, request: AdoptRequest) -> Writer | None:
    """The writer that takes the place of ``owner``; None if the actor may not take those lines.

    What an agent adopts stays marked, so that discarding it gets the verdict that it got before.
    """
    if not request.actor:
        return _as_the_person_says(request)
    if request.receiver != request.actor:
        return None
    successor = sessions.viewpoint(request.actor).successor(owner)
    if successor not in ("", request.actor, session_of(request.actor)):
        owner = Writer((successor,))
    if owner.how == "git" or not owner.agents:
        return None
    if owner.is_doubtful:  # only the person can tell that it is not theirs
        return None
    if sessions.is_left_over(owner.agents, request.actor):
        return Writer((request.actor,), inherited=_ADOPTED)
    if owner.is_uncertain or (owner.is_guess and all(map(sessions.lets_others_build_on, owner.agents))):
        return Writer((request.actor,), inherited=_ADOPTED, adopted_from=owner.agents)
    return None


def _as_the_person_says(request: AdoptRequest) -> Writer:
    return PERSON if request.receiver == YOU else Writer((request.receiver,))


def users_command(root: str, request: AdoptRequest) -> str:
    """The command by which the user does what an agent has asked for, in any directory."""
    receiver = request.to or session_of(request.actor)
    typed = f"synapse-git adopt {texts.shell_operand(request.writer)} --to {texts.shell(receiver)}"
    typed += f" -C {texts.shell(root)}"
    if request.pathspecs:
        typed += " -- " + " ".join(texts.shell(f":/{path}") for path in request.pathspecs)
    return typed
