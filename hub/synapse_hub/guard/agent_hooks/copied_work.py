"""Preserve who wrote the uncommitted changes that are copied into a subagent's worktree.

The coding agent Grok Build creates a worktree for a subagent, and copies the uncommitted files into it. `keep_writers`
gives each copied file the same writers as its original.
"""

from msgspec.structs import replace

from synapse_git.agents.agent_names import session_of
from synapse_git.history.storage.records import FileState
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.watched_checkout import WatchedCheckout


def keep_writers(sessions: Sessions, work: WorkOwners, run: HookRun) -> None:
    """Copy the recorded writers into the subagent's worktree. Raises: CheckoutError.

    Call this at every hook in such a worktree. It acts only at the first hook, before any tool has run.
    """
    session, copy = session_of(run.agent), run.home
    known = sessions.get(session)
    # `made` lists the worktrees that the session has created. This one is added below, after its first hook.
    if not copy or not known or copy.root in known.made:
        return
    # `places` are the checkouts in which the session was started.
    for root in known.places:
        source = run.checkouts.around(root)
        if source and source.common_dir == copy.common_dir and source.root != copy.root:
            _copy_owners(work.checkout(source), work.checkout(copy))
    sessions.add_worktrees(session, [copy.root])


def _copy_owners(source: WatchedCheckout, copy: WatchedCheckout) -> None:
    source.sync(thorough=True)
    store = copy.recorder.store
    with copy.lock:
        copy.sync(thorough=True)
        with store.transaction():
            for path, state in store.files(copy.recorder.id).items():
                original = store.file(source.recorder.id, path)
                if original and _is_same_change(original, state):
                    store.put_file(copy.recorder.id, path, replace(state, ownership=original.ownership))
        copy.version += 1
    copy.wake()


def _is_same_change(original: FileState, copied: FileState) -> bool:
    # `base` is HEAD's version of the file. An `outdated` copy has the id of an earlier content, so it cannot be
    # compared.
    if original.base != copied.base or original.copy.outdated:
        return False
    are_deleted = not original.copy.mode and not copied.copy.mode
    return are_deleted or (bool(copied.copy.blob) and original.copy.blob == copied.copy.blob)
