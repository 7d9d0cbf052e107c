"""Find the ignored files that Git would silently delete to make room for the files of another commit.

Say the user has an ignored ``.env``, and an agent switches to a branch that tracks ``.env``. Git overwrites the file.
"""

import os
from collections.abc import Iterator

from synapse_git.base import repo_paths
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.files import file_lookups, git_dir_lookups, incoming_files
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import Loss
from synapse_hub.shell.model.effects import Removes, Step


def losses(ctx: CheckContext, step: Step, stash_entries: incoming_files.StashLookup) -> Iterator[Loss]:
    """Yield a `Loss` for the ignored files that ``step`` would replace, as if it removed them.

    A remote's commits are known only as of the last fetch.
    """
    effects = [effect for effect in step.effects if isinstance(effect, incoming_files.BringsFiles)]
    here = ctx.checkout(step.directory) if effects and step.directory else None
    if not here:
        return
    ignored = ctx.ignored(here)
    if not ignored:
        return  # without starting Git
    added = incoming_files.find(ctx, here, effects, stash_entries)
    new_folders = {*repo_paths.upwards(path) for path in added}
    already_removed = _removed_earlier(ctx, here)
    states = {}
    for path, state in ignored.items():
        path_and_parents = set(repo_paths.upwards(path))
        is_in_the_way = path in new_folders or not added.isdisjoint(path_and_parents)
        # A mode of 0 means that the file is already deleted.
        if is_in_the_way and state.copy.mode and already_removed.isdisjoint(path_and_parents):
            states[path] = state
    if states:
        removal = Removes(tuple(f"{here.root}/{path}" for path in states), by_name=False)
        files = file_lookups.with_owners(ctx, here, states)
        # A state is `pending` if the edit history has no copy of the content.
        is_uncopied = any(states[file.path].pending for file in files if file.owners)
        yield Loss(removal, ctx.place(here), files, uncopied=is_uncopied, is_replaced=True)


def _removed_earlier(ctx: CheckContext, here: Checkout) -> set[str]:
    """Return the paths that earlier commands of the command line remove or move away. Those are checked separately."""
    root = os.path.realpath(here.root)
    paths = set[str]()
    for step in ctx.earlier:
        for effect in step.effects:
            if isinstance(effect, Removes) and ctx.has_succeeded(step):
                paths.update(os.path.relpath(path, root) for path in git_dir_lookups.unlinked(effect.paths))
    return paths
