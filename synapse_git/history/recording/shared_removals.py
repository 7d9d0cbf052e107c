"""Add a writer to the removers of a file's lines, or take him out again. Both functions change a `Draft` in place.

A draft is a write that is about to be stored. It has the file's earlier removals in two places. Those of a file that
was deleted until now come back as hunks in ``returned``. Those of an existing file are marks on its ``owned.lines``.
"""

from msgspec.structs import replace

from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.recording.drafts import Draft


def join(draft: Draft, writer: Writer) -> None:
    """Make ``writer`` share all earlier removals of a file that was deleted until now."""
    for index, hunk in enumerate(draft.returned):
        is_remover_already = overlap(hunk.owners, frozenset({writer}))
        if _is_removal(hunk) and not is_remover_already:
            draft.returned[index] = replace(hunk, owners=hunk.owners | {writer})


def leave(draft: Draft, writer: Writer) -> None:
    """Take ``writer`` out of all removals that he shares with others, in both places."""
    for index, hunk in enumerate(draft.returned):
        if _is_removal(hunk):
            draft.returned[index] = replace(hunk, owners=_without(hunk.owners, writer))
    lines = [line._replace(removed_by=_without(line.removed_by, writer)) for line in draft.owned.lines or ()]
    draft.owned = draft.owned._replace(lines=lines)


def _is_removal(hunk: Undone) -> bool:
    return bool(hunk.removed) and not hunk.added


def _without(removers: Writers, writer: Writer) -> Writers:
    others = frozenset(remover for remover in removers if not remover.overlaps(writer))
    # A removal by this writer alone stays his.
    return others or removers
