"""Tell holders that the same files are now claimed in two worktrees.

Both claims are granted, since each worktree has its own files. But the two changes will meet at the merge, and the
holders can divide the work best before either has begun. This module does no I/O.
"""

from collections.abc import Iterator

from synapse_git.agents.agent_names import session_of
from synapse_git.base import repo_paths, texts
from synapse_hub.core.claim import Claim, peer_of
from synapse_hub.core.state import State


def overlap_notices(state: State, granted: Claim) -> Iterator[tuple[str, str, str]]:
    """Yield the recipient, subject and text of each notice about ``granted``, which is not in ``state`` yet.

    The earlier holder is told, and so are the parents of holders that are subagents. The new holder reads of the
    overlap in the output of its command.
    """
    if not granted.reserves_files_in_worktree:
        return
    before = state.claims.get(granted.key)
    added = set(granted.scope()).difference(before.scope() if before else ())
    # A principal is one user on one machine. A team's owner knows a member's agents as `MACHINE/NAME`.
    machine = f"{peer_of(granted.principal)}/".lstrip("/")
    for key in sorted(state.by_principal.get(granted.principal, ())):
        other = state.live(key, granted.granted_at)
        if not other or not other.reserves_files_in_worktree:
            continue
        first, second = other.owner.removeprefix(machine), granted.owner.removeprefix(machine)
        is_in_other_worktree = other.namespace == granted.namespace and other.worktree != granted.worktree
        paths = repo_paths.common(added, other.scope())
        if not (paths and is_in_other_worktree) or first == second:
            continue
        files = texts.few([*map(repo_paths.show, paths)])
        text = (
            f"two worktrees now have a claim on {files}, so the changes may conflict at the merge. "
            f"One is by {first}{texts.quoted_note(other.note)}. "
            f"The other is by {second}{texts.quoted_note(granted.note)}"
        )
        for reader in sorted({first, session_of(first), session_of(second)} - {second}):
            yield machine + reader, f"overlap {first} {second} {files}", text
