"""Decide whether an agent or user with nothing left to commit has committed recently, and so may go on to push."""

from collections.abc import Iterator

from synapse_git.agents.agent_names import session_of
from synapse_git.agents.known_actors import KnownActors
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, is_called
from synapse_git.history.storage import makers, turns
from synapse_git.history.storage.makers import Maker
from synapse_git.repo import commit_lists, git

_MAX_COMMITS = 200
# The maker of a commit that has no record: the user, whose agent name and session are empty.
_PERSON = Maker("", "")


def has_recent(work: CheckoutChanges, head: str, agent: str, actors: KnownActors) -> bool:
    """Return true if ``head`` contains a commit by ``agent`` that is unpushed, or was made for its current prompt.

    An empty ``agent`` means the user. Raises: CheckoutError.
    """
    name = session_of(agent)
    session = actors.get(name)
    # A "turn" is the agent's work on one prompt.
    turn = turns.newest(work.store, name) if agent else None

    def is_own(maker: Maker) -> bool:
        # `partners` has the other sessions whose changes a joint commit includes.
        if actors.key_of(session_of(agent)) in maker.partners:
            return True
        # Agent names are reused, so an earlier session of the same name may have made the commit.
        is_of_earlier_session = session and maker.session not in ("", session.key)
        return is_called(maker.agent, agent) and not is_of_earlier_session

    if turn and any(is_own(maker) and maker.at >= turn.start for maker in _makers(work, head)):
        return True
    has_remote = bool(git.output(work.tree.root, "remote"))
    return has_remote and any(map(is_own, _makers(work, head, "--not", "--remotes")))


def _makers(work: CheckoutChanges, *revisions: str) -> Iterator[Maker]:
    """Yield the original maker of each non-merge commit in ``revisions``.

    A pull merges or rebases other people's commits. Those must not count as commits of whoever pulled.
    """
    for commit in commit_lists.ids(work.tree.root, *revisions, merges="none", limit=_MAX_COMMITS):
        maker = makers.of(work.store, "commit", commit) or _PERSON
        for original in maker.originals or [commit]:
            yield makers.of(work.store, "commit", original) or _PERSON
