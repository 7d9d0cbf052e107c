"""Handle the web page's Redo button, which brings back the changes that an undo removed."""

import os
from collections.abc import Sequence

from synapse_git.base import path_lists, repo_paths, texts
from synapse_git.changes.undo_stack import reasons, standing_undos
from synapse_git.changes.undo_stack.redo_request import RedoRequest
from synapse_git.protocol.actions import ActionReply
from synapse_git.views import review
from synapse_hub.history_services.undoing import Undoing


def run(undoing: Undoing, repository: str, undo_id: str) -> ActionReply:
    """Reverse an undo in ``repository``. This blocks, so do not call it on the event loop.

    Raises: Rejected, SynapseError.
    """
    with review.history_of(os.environ, repository) as store:
        undos = {undo.id: undo for undo in standing_undos.find(store)} if store else {}
    if undo_id not in undos:
        return ActionReply("stale", "Nothing to redo", ["That undo is reversed already, or is not in this repository."])
    redone = undoing.redo(undos[undo_id].root, RedoRequest(undo_id))
    if not redone.blocked:
        commands = _staging_again(undos[undo_id].root, redone.unstaged)
        return ActionReply("done", "The changes are back", [path_lists.few(redone.paths)], commands=commands)
    details = [f"{repo_paths.show(file.path)}: {texts.safe(file.why, most=None)}." for file in redone.blocked]
    commands = []
    # `first` is the id of a later undo that changed a blocked file, and has to be reversed first.
    if later := undos.get(redone.first):
        label = "First redo the later undo:"
        if later.turns:
            label = f"First redo the later undo in {reasons.numbered(later.turns)}, with its button or with:"
        commands.append((label, f"synapse-git -C {texts.shell(later.root)} redo {later.id}"))
    return ActionReply("refused", "Cannot redo this", [*details, "Nothing was changed."], commands=commands)


def _staging_again(root: str, unstaged: Sequence[str]) -> list[tuple[str, str]]:
    """Return a labelled ``git add`` command for the files in ``unstaged``, if there are any."""
    if not unstaged:
        return []
    words = ["git", "-C", root, "--literal-pathspecs", "add", "--", *unstaged]
    return [("To stage them again:", " ".join(map(texts.shell, words)))]
