"""Describe the change that an agent's edit of lockable files would make, before it is made. Start at `changes`.

The new content is not known yet. But the edit will build on the file as the checkout has it now, and that is enough to
claim the file, and to find rival and newer versions. Paths are Git's. Functions may raise `CheckoutError`.
"""

from collections.abc import Collection

from synapse_hub.lockable import candidates, own_changes
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_places import Where
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.observed_checkout import ObservedCheckout


def changes(view: CloneView, checkout: ObservedCheckout, paths: Collection[str], at: float) -> list[UnmergedChange]:
    """Return a change for each of ``paths``. ``at`` is the Unix time of the edit."""
    place = checkout.place(view.refs, Where.ANNOUNCED)
    files_in_head = [view.compare.file_in(checkout.head.commit, path) for path in paths]
    to_edit = [ChangeCandidate(checkout.head, file, place, is_lockable=True) for file in files_in_head]

    planned = []
    for facts in candidates.read(view.refs.here, view.compare, to_edit):
        uncommitted = [change for change in checkout.changes if change.git_path == facts.git_path]
        planned.append(own_changes.announced(facts, view.made.of(facts.git_path), uncommitted, at))
    return planned
