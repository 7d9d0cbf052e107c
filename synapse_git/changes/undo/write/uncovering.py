"""Protect the files that Git stops ignoring because of an undo. Functions may raise `CheckoutError`.

Say an agent added `.env` to .gitignore, and that change is undone. The file is now "uncovered": it shows up as new, and
may hold secrets. Call `at_risk` before the undo writes, and `give_to_person` afterwards.
"""

import os
from collections.abc import Collection

from synapse_git.base import repo_paths
from synapse_git.changes.plumbing import index
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.history.lines.writers import PERSON, Cause
from synapse_git.history.recording import relabel
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.recorder import CauseOf, Recorder


def at_risk(work: CheckoutChanges, paths: Collection[str]) -> set[str]:
    """Return the ignored files and directories, or an empty set if none of ``paths`` is a .gitignore."""
    if not any(os.path.basename(path) == ".gitignore" for path in paths):
        return set()
    words = ["ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"]
    listed = index.run(work.tree.root, words, {}).split(b"\0")[:-1]
    # Git also lists a directory that is not ignored itself, but contains only ignored files. Filter those out.
    return work.tree.ignored([repo_paths.from_bytes(path).rstrip("/") for path in listed])


def give_to_person(recorder: Recorder, work: CheckoutChanges, were_ignored: set[str], cause_of: CauseOf) -> list[str]:
    """Attribute the uncovered files to the user, so that no agent commits them by accident. Return their paths."""
    present = {path for path in were_ignored if os.path.lexists(work.tree.full(path))}
    uncovered = present - work.tree.ignored(present)
    if not uncovered:
        return []

    def is_uncovered(path: str) -> bool:
        return not uncovered.isdisjoint(repo_paths.upwards(path))

    def cause(reading: Reading) -> Cause:
        return Cause(PERSON) if is_uncovered(reading.path) else cause_of(reading)

    # Scan the whole checkout, because only a full scan notices that an ignore rule is gone.
    recorder.record(None, cause)
    relabel.files(work.store, work.worktree, filter(is_uncovered, work.store.paths(work.worktree)), lambda _: PERSON)
    return sorted(uncovered)
