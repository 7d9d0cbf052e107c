"""Tell holders that the same files are now claimed in two worktrees.

Both claims are granted, since each worktree has its own files. But the two changes will meet at the merge, and the
holders can divide the work best before either has begun. This module does no I/O.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.agents.agent_names import session_of
from synapse_git.base import repo_paths, texts
from synapse_hub.core.claim import Claim, peer_of
from synapse_hub.core.state import State


class OverlapNotice(NamedTuple):
    recipient: str
    subject: str
    text: str


def overlap_notices(state: State, granted: Claim) -> Iterator[OverlapNotice]:
    """Yield the notices about the claim ``granted``, which is not in ``state`` yet."""
    # This is true for a claim that was taken with `claim`, on named files or folders of one worktree.
    if not granted.reserves_files_in_worktree:
        return
    # If the claim is renewed, only the paths that it gains are news.
    before_renewal = state.claims.get(granted.key)
    added_paths = set(granted.scope())
    if before_renewal:
        added_paths.difference_update(before_renewal.scope())
    # A "principal" is one user on one machine.
    for key in sorted(state.by_principal.get(granted.principal, ())):
        other = state.live(key, granted.granted_at)
        if not other or not other.reserves_files_in_worktree:
            continue
        is_in_other_worktree = other.namespace == granted.namespace and other.worktree != granted.worktree
        common_paths = repo_paths.common(added_paths, other.scope())
        if is_in_other_worktree and common_paths:
            yield from _notices(other, granted, common_paths)


def _notices(earlier: Claim, granted: Claim, paths: Sequence[str]) -> Iterator[OverlapNotice]:
    """Yield a notice for the earlier holder, and for the parent session of each holder that is a subagent."""
    # A team's owner knows a member's agents as `MACHINE/NAME`. The readers are on that machine, so show only NAME.
    machine = peer_of(granted.principal)
    prefix = f"{machine}/" if machine else ""
    earlier_holder = earlier.holder.removeprefix(prefix)
    new_holder = granted.holder.removeprefix(prefix)
    if earlier_holder == new_holder:
        return
    files = texts.few([repo_paths.show(path) for path in paths])
    subject = f"overlap {earlier_holder} {new_holder} {files}"
    text = (
        f"two worktrees now have a claim on {files}, so the changes may conflict at the merge. "
        f"One is by {earlier_holder}{texts.quoted_note(earlier.note)}. "
        f"The other is by {new_holder}{texts.quoted_note(granted.note)}"
    )
    readers = {earlier_holder, session_of(earlier_holder), session_of(new_holder)}
    # The new holder reads of the overlap in the output of its command.
    readers.discard(new_holder)
    for reader in sorted(readers):
        yield OverlapNotice(prefix + reader, subject, text)
