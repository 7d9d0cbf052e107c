"""Save the changes in a dropped stash entry if the edit history has never seen them.

An entry may be older than the installation of synapse-git, for example. After ``git stash drop``, its changes would be
gone without any copy. `keep` copies them from the dropped commit, and records a loss that `recover` can reverse.
"""

import stat
import time
from collections import Counter
from collections.abc import Sequence

from synapse_git.base import repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.lines.writers import PERSON, Cause, Writer
from synapse_git.history.recording.checkout.stashes import StashCommit, changed_paths, read_commit
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.recording.losses.survival import Survival, divide, fingerprints
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage import file_owners, makers
from synapse_git.history.storage.file_owners import Content, content_of
from synapse_git.history.storage.records import STASH_DROP, STASH_LIST, Copy, Entry
from synapse_git.history.storage.store import Store
from synapse_git.repo import refs
from synapse_git.repo.git_objects import GITLINK, TreeEntry

_MAX_FILES = 1000


def newly_dropped(store: Store, entries: Sequence[str]) -> list[str]:
    """Return the stash entries that existed at the last call of `remember`, and are not among ``entries``."""
    known = (store.fact(*STASH_LIST) or b"").decode("ascii").split()
    return [entry for entry in known if entry not in entries]


def remember(store: Store, entries: Sequence[str]) -> None:
    """Store the ids of the current stash entries, for `newly_dropped` to compare with."""
    listed = " ".join(entries).encode("ascii") or None
    if listed != store.fact(*STASH_LIST):
        store.put_fact(*STASH_LIST, listed)


def keep(recorders: Sequence[Recorder], entry: str, cause: Cause) -> None:
    """Record a loss for each file of the dropped stash ``entry`` whose changes survive nowhere else.

    ``recorders`` has the recorder of every worktree, the main worktree's first. They must have recorded their worktrees
    since the drop. Otherwise the changes that a pop has applied would count as lost.

    Raises: CheckoutError.
    """
    commit = read_commit(recorders[0].tree.objects, entry)
    if commit is None:  # Git has pruned it
        return
    # The loss is recorded in the worktree in which the entry was made, or else in the main worktree.
    home = next((recorder for recorder in recorders if _was_made_in(recorder, commit)), recorders[0])
    maker = makers.of(home.store, "stash", entry)
    owner = Writer((maker.agent,)) if maker and maker.agent else PERSON
    survival = Survival(home.tree, home.head, home.head)
    excluded = home.tree.selection().excluded
    for path in changed_paths(home.tree, commit)[:_MAX_FILES]:
        stashed = commit.entry(home.tree.objects, path)
        if stashed is None or stashed.mode == GITLINK or excluded.covers(path):
            continue
        raw = home.tree.objects.read(stashed.id, HISTORY_MAX_FILE_BYTES)
        content = content_of(raw, stashed.mode)
        # Skip a file that is too large to read, or whose stashed content the history has already seen.
        if raw is None or any(home.store.had_content(recorder.id, path, content.blob) for recorder in recorders):
            continue
        base = _content(home, home.tree.objects.entry(commit.parent, path))
        lost = _changes(base, content, owner)
        for recorder in recorders:
            lost = _not_in_file(recorder, path, lost, base)
        lost = survival.in_stash(path, lost, content.whole)[1].missing
        lost = survival.not_committed(path, lost, base.parts(), commit.at, content.whole)
        if any(hunk.size for hunk in lost):
            mode = stashed.mode if stat.S_ISREG(stashed.mode) else stashed.mode | 0o777
            copy = Copy(mode, len(raw), home.store.blobs.put(raw), commit.at)
            stash_base = home.tree.objects.entry(commit.parent, path)
            record_loss(home, path, copy, stash_base.key if stash_base else "", lost, cause._replace(reason=STASH_DROP))


def _was_made_in(recorder: Recorder, commit: StashCommit) -> bool:
    """Return true if the stash entry's message ("WIP on main: …") names the branch of the recorder's worktree."""
    branch = refs.branch(recorder.tree.git_dir)
    message = (recorder.tree.objects.read(commit.id, HISTORY_MAX_FILE_BYTES) or b"").partition(b"\n\n")[2]
    return bool(branch) and message.partition(b":")[0].endswith(b" " + repo_paths.to_bytes(branch))


def _content(recorder: Recorder, entry: TreeEntry | None) -> Content:
    if entry is None:
        return Content()
    return content_of(recorder.tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES), entry.mode)


def _changes(base: Content, content: Content, owner: Writer) -> list[Undone]:
    """Return the hunks that ``content`` adds to ``base``, with ``owner`` as their writer."""
    owned = file_owners.assign_fresh(file_owners.first_write(base, content, owner).owned, frozenset({owner}))
    return file_owners.all_added(owned, content)


def _not_in_file(recorder: Recorder, path: str, changes: list[Undone], base: Content) -> list[Undone]:
    """Return the parts of ``changes`` that the file in the recorder's worktree lacks."""
    state = recorder.store.file(recorder.id, path)
    if state:
        present = recorded_content(state, recorder.store.blobs)
    else:
        present = _content(recorder, recorder.tree.objects.entry(recorder.head, path))
    return divide(changes, fingerprints(present.parts() - base.parts()), Counter()).missing


def record_loss(recorder: Recorder, path: str, copy: Copy, base: str, lost: list[Undone], cause: Cause) -> None:
    """Record the loss of changes that existed only in Git, and not in the file.

    The file itself has not changed. So the entry is marked as ``late``, and its ``after`` is the file's current state.

    Args:
        copy: the version that has the lost changes.
        base: the committed version that the changes were made to, as in `FileState.base`.

    Raises: CheckoutError.
    """
    state = recorder.store.file(recorder.id, path)
    at_head = recorder.tree.objects.entry(recorder.head, path)
    head_key = at_head.key if at_head else ""
    committed = _content(recorder, at_head)
    now = time.time()
    entry = Entry(
        at=now,
        writer=cause.writer,
        call=cause.call,
        reason=cause.reason,
        before=copy,
        after=state.copy if state else Copy(committed.mode, committed.size, committed.blob, now),
        clean=state is None,
        owners=lost[0].owners,
        removal=True,
        lost=tuple(lost),
        rebased=base != head_key,
        base=base,
        at_head=head_key,
        late=True,
    )
    recorder.store.put_entry(recorder.id, path, entry)
