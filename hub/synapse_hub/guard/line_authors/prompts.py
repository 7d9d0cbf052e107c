"""Remember the state of a checkout when the user sends a prompt, in order to find out later what has changed since.

A "turn" is the agent's work on one prompt. Functions may raise `CheckoutError`.
"""

import os

import msgspec

from synapse_git.history.lines.writers import YOU, Writer
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.repo import git, refs, uncommitted
from synapse_git.repo.checkout import Checkout

_KIND = "prompt-1"


class Prompt(msgspec.Struct, frozen=True):
    """The state of a checkout at the time of a prompt.

    Attributes:
        at: the start of the prompt's turn, in Unix seconds.
        last_entry: the id of the newest entry in the edit history at that time.
        worktree: the checkout's id in the edit history.
        branch: the branch that was checked out, or empty for a detached HEAD.
    """

    at: float
    last_entry: int
    worktree: int
    branch: bytes


def record(recorder: Recorder, here: Checkout, session: str) -> None:
    """Record the checkout's state for the prompt that began the session's newest turn.

    Call this only after the edit history has recorded all pending changes.
    """
    store = recorder.store
    if turn := turns.newest(store, session):
        branch = os.fsencode(refs.branch(here.git_dir))
        prompt = Prompt(turn.start, store.newest_entry_id(), recorder.id, branch)
        store.put_fact(_KIND, turn.agent, msgspec.msgpack.encode(prompt))


def of_turn(store: Store, agent: str) -> Prompt | None:
    """Return the prompt of the agent's newest turn, or None if no hook reported it in this repository."""
    turn = turns.newest(store, agent)
    if turn is None:
        return None
    try:
        prompt = msgspec.msgpack.decode(store.fact(_KIND, turn.agent) or b"", type=Prompt)
    except msgspec.DecodeError:
        return None
    return prompt if prompt.at == turn.start else None


def edited_since(recorder: Recorder, here: Checkout, prompt: Prompt) -> set[str]:
    """Return the tracked files that the user has changed, or may have changed, after ``prompt``."""
    store = recorder.store
    # For each edited file, whether HEAD has it.
    in_head: dict[str, bool] = {}
    copied_late = set()
    count = store.newest_entry_id() - prompt.last_entry
    for stored in store.recent_entries(recorder.id, after=0.0, among_last=count):
        entry = stored.entry
        # A "late" entry is no change. It only adds the delayed copy of an earlier change.
        if entry.late:
            copied_late.add(stored.path)
        elif not entry.ignored and _may_be_the_person(entry.writer):
            in_head[stored.path] = bool(entry.at_head)
    # A file that is very large, or saved very often, does not get an entry for each save. For such a file, use the time
    # of its last change instead.
    for path, state in store.files(recorder.id, FileSet.NOT_IGNORED).items():
        is_newer = state.stamp.changed_ns / 1e9 > prompt.at
        is_sampled = bool(state.pending) or path in copied_late
        if is_sampled and is_newer and any(map(_may_be_the_person, state.ownership.owners)):
            in_head[path] = bool(state.base)
    # A file that HEAD does not have counts as tracked only if it is in the index.
    untracked = {path for path in in_head if not in_head[path]}
    if untracked:
        untracked -= set(git.output(here.root, "ls-files", "-z", "--", *uncommitted.specs(untracked)).split("\0"))
    return in_head.keys() - untracked


def _may_be_the_person(writer: Writer) -> bool:
    return YOU in writer.candidates or writer.how == "background"
