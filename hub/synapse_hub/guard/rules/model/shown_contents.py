"""Record which uncommitted changes exist when the user is asked to approve a call.

If the user lets Ben discard Ana's changes in a.py, the approval must not cover lines that Ana adds later. So the
`ApprovalItem` stores the changes that the holder, Ana, has at the time of the question.
"""

from contextlib import suppress
from typing import Protocol

from synapse_git.agents.agent_names import session_of
from synapse_git.agents.consent import PERSON, ApprovalItem, Degree
from synapse_git.agents.rights import Relation
from synapse_git.base.errors import CheckoutError
from synapse_git.history.lines.writers import Writer
from synapse_hub.guard.line_authors import shown_work
from synapse_hub.guard.line_authors.checkouts import CheckoutLookup, Checkouts
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.rules.model import owners
from synapse_hub.guard.sessions.registry import Sessions


class WorkSources(Protocol):
    """The services that tell whose uncommitted work is in a checkout."""

    @property
    def checkouts(self) -> Checkouts: ...

    @property
    def sessions(self) -> Sessions: ...

    @property
    def work(self) -> WorkOwners: ...


def added_to(sources: WorkSources, agent: str, item: ApprovalItem) -> ApprovalItem:
    """Return ``item`` with its ``contents`` filled in. The edit history must already be up to date.

    ``agent`` is the agent whose call needs the approval.
    """
    view = sources.sessions.viewpoint(agent)

    def is_holder(writer: Writer) -> bool:
        owner = owners.of_writer(writer, view)
        if owner.is_live:
            return session_of(owner.name) == item.holder
        if item.holder != PERSON or owner.relation is Relation.GIT:
            return False
        # A change may be either the user's or the output of the agent's own script. Count it as the user's only if the
        # call could destroy it. A commit may include such a change, since that loses nothing.
        may_be_lost = owner.relation is Relation.DOUBTFUL and item.degree > Degree.KEEP
        return may_be_lost or not writer.may_be(agent)

    # If the edit history cannot be read, the approval is based on the names of the files alone.
    with suppress(CheckoutError):
        if here := CheckoutLookup(sources.checkouts).around(item.root):
            recorder = sources.work.checkout(here).recorder
            # An approval that `lasts` extends to all of the holder's work in the checkout, so record the other files
            # too.
            files = shown_work.of_files(recorder, is_holder, item.paths, with_rest=item.lasts)
            return item._replace(contents=tuple(files))
    return item._replace(lasts=False)
