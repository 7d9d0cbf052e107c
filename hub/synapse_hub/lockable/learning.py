"""Add the versions that some saves have made to a clone's table. Start at `learn`.

A "save" is a file as it was saved, stashed or committed in this clone. A "version" is the id of one of its hunks, or of
a whole binary file. `save_facts` reads the saves from Git. Functions may raise `CheckoutError`.
"""

from collections.abc import Sequence

from synapse_hub.lockable import save_facts
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.making import MadeVersions
from synapse_hub.lockable.save_facts import Addition, SaveFacts
from synapse_hub.lockable.saves import Save


def learn(view: CloneView, saves: Sequence[Save]) -> None:
    """Add the versions that ``saves`` have made. Pass them oldest first."""
    additions = save_facts.additions(view.compare, saves)
    _mark_committed(view.made, additions)
    for facts in save_facts.read(view.compare, view.refs.created_here, _not_in_table(view.made, additions)):
        _record(view, facts)


def _mark_committed(table: MadeVersions, additions: Sequence[Addition]) -> None:
    """A version is usually in the table from when its file was saved. Note that a commit has it now."""
    for save, versions in additions:
        if save.is_committed:
            table.mark_committed(save.file.path, versions)


def _not_in_table(table: MadeVersions, additions: Sequence[Addition]) -> list[Addition]:
    """Leave out what earlier passes have learned, which is most of it."""
    reduced = [Addition(save, versions.difference(table.of(save.file.path))) for save, versions in additions]
    return [addition for addition in reduced if addition.versions]


def _record(view: CloneView, facts: SaveFacts) -> None:
    table, path = view.made, facts.save.file.path
    entry = table.describe(facts.save, facts.states)
    # Two saves of one call may have the same version. It belongs to the first.
    new_versions = facts.own.difference(table.of(path))
    table.add(path, new_versions - facts.merged, entry)

    # A commit may be merged before any pass has seen it. The versions that it has overwritten are obsolete even so.
    is_merged_commit = facts.save.is_committed and bool(new_versions & facts.merged)
    if is_merged_commit and entry.replaces:
        view.note_merged(path, entry)
