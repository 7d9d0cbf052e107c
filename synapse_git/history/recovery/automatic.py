"""Let the hub (the background server) reverse a loss that has just happened.

Any case that needs a decision by the user is refused here, and left to the `recover` command.
"""

from synapse_git.base import repo_paths, sqlite_files
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recovery import databases
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.recovery.reversal import Reversals
from synapse_git.history.recovery.write_back import replacer_for, write_back
from synapse_git.history.storage import versions
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version
from synapse_git.repo.git_objects import GitObjects


def put_back(store: Store, objects: GitObjects, loss: Loss) -> None:
    """Merge the lost changes back into their files. Nothing is written unless all of them can be merged.

    Raises: CheckoutError.
    """
    reversals = Reversals(store, objects)
    results = []
    for lost in _lost_versions(store, loss):
        name = repo_paths.show(lost.path)
        # There must be a copy, and the file must still be as the loss left it.
        if not (lost.is_kept and lost.is_as_left()):
            raise CheckoutError(f"{name} has changed since, or no copy of it was kept")
        # ``main_path`` is empty unless the name is that of a SQLite database's extra file, such as ``app.db-wal``.
        if sqlite_files.main_path(lost.path) or databases.has_sidecars(store, lost):
            raise CheckoutError(f"{name} is one of several files of a database")
        # This is the current file with the lost changes merged in, or None if they conflict.
        result = reversals.of(lost)
        if result is not None and result.path != lost.path:
            raise CheckoutError(f"{name} was renamed")
        if result is None:
            raise CheckoutError(f"the lost lines of {name} touch lines that were written when they were lost")
        results.append(result)
    with replacer_for(store) as replacer:
        for result in results:
            write_back(store, loss.root, result, replacer)


def _lost_versions(store: Store, loss: Loss) -> list[Version]:
    """Return one lost version for each file. If a file lost work in several steps, its version lists all of them."""
    by_path: dict[str, Version] = {}
    for stored in reversed(loss.entries):
        if first := by_path.get(stored.path):
            by_path[stored.path] = first._replace(steps=(*first.steps, stored))
        else:
            by_path[stored.path] = versions.before(store, loss.root, stored)
    return list(by_path.values())
