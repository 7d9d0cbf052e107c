"""Distinguish a package manager's rewrite of a lock file from a reset or an overwrite.

A command such as ``npm install`` may replace lines of the lock file that another writer has not committed yet. That is
not a loss of work. This module does no I/O.
"""

from synapse_git.base import package_managers
from synapse_git.history.lines.writers import CallKind, Cause
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.storage.file_owners import Content, Owned


def is_rewrite(reading: Reading, owned: Owned, old: Content, new: Content, cause: Cause) -> bool:
    """Return true if a package manager has turned the lock file's content ``old`` into ``new``.

    ``owned`` has the owners of the lines of ``old``.
    """
    if not package_managers.is_lock_file(reading.path) or reading.clean or not new.size:
        return False
    # An undo, a recovery or a Git command may have brought this content back.
    if cause.restores or cause.from_git or cause.kind in (CallKind.ONLY_GIT, CallKind.RESTORES):
        return False
    # The agent has written the text itself: its call spells out the new lines (``quoted``), or it is known to be the
    # writer by more than the time of the change.
    if cause.quoted or (cause.writer.agents and not cause.writer.is_guess):
        return False
    if _ran_package_manager(cause):
        return True
    # The user or a script may have run the package manager without our seeing it. Assume so if the file has kept at
    # least half of its size and has a new line. An old copy of the file would bring no new line.
    known = {line.text for line in owned.lines or ()}
    return 2 * new.size >= old.size and not known.issuperset(new.texts or ())


def edits_manifest(path: str, cause: Cause) -> bool:
    """Return true if a package manager has changed a manifest, such as package.json.

    Unlike a formatter, a package manager changes the meaning of the lines.
    """
    return _ran_package_manager(cause) and package_managers.is_manifest(path)


def _ran_package_manager(cause: Cause) -> bool:
    # For a shell call, ``reason`` lists the commands that may write files, as in "npm" or "git commit, make". A list
    # of several commands never matches, since any of them may have written the file.
    return package_managers.of_program(cause.reason.partition(" ")[0]) is not None
