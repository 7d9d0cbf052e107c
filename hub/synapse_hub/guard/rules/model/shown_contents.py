"""Add to a question about uncommitted work the content that its holder has in those files now."""

from __future__ import annotations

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
    """``item``, which a call of ``agent`` needs, with its ``contents``. The history must be up to date."""
    view = sources.sessions.viewpoint(agent)

    def is_holder(writer: Writer) -> bool:
        owner = owners.of_writer(writer, view)
        if owner.is_live:
            return session_of(owner.name) == item.holder
        if item.holder != PERSON or owner.relation is Relation.GIT:
            return False
        # A commit may take what its own script has perhaps written. Nothing is lost by that.
        may_be_lost = owner.relation is Relation.DOUBTFUL and item.degree > Degree.KEEP
        return may_be_lost or not writer.may_be(agent)

    with suppress(CheckoutError):  # without a history, the names of the files are all that is known
        if here := CheckoutLookup(sources.checkouts).around(item.root):
            recorder = sources.work.checkout(here).recorder
            files = shown_work.of_files(recorder, is_holder, item.paths, with_rest=item.lasts)
            return item._replace(contents=tuple(files))
    return item._replace(lasts=False)
