"""Tell a package manager's rewrite of a lock file, which loses no work, from a reset or an overwrite. Pure."""

from __future__ import annotations

from synapse_git.base import package_managers
from synapse_git.history.lines.writers import CallKind, Cause
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.storage.file_owners import Content, Owned


def is_rewrite(reading: Reading, owned: Owned, old: Content, new: Content, cause: Cause) -> bool:
    """Has a package manager made ``new`` out of ``old``, whose lines have the owners ``owned``?"""
    if not package_managers.is_lock_file(reading.path) or reading.clean or not new.size:
        return False
    if cause.restores or cause.from_git or cause.kind in (CallKind.ONLY_GIT, CallKind.RESTORES):
        return False
    if cause.quoted or (cause.writer.agents and not cause.writer.is_guess):
        return False  # the agent has typed the text
    if _ran_package_manager(cause):
        return True
    # The person or a script may have run the tool. An old copy of the file would bring no new line.
    known = {line.text for line in owned.lines or ()}
    return 2 * new.size >= old.size and not known.issuperset(new.texts or ())


def edits_manifest(path: str, cause: Cause) -> bool:
    """Has a package manager changed a manifest? Unlike a formatter, it changes what the lines say."""
    return _ran_package_manager(cause) and package_managers.is_manifest(path)


def _ran_package_manager(cause: Cause) -> bool:
    return package_managers.of_program(cause.reason.partition(" ")[0]) is not None
