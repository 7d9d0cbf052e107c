"""Decide on which paths a claim is finished, after a commit or a similar event.

Start reading at `finished_paths`. An "automatic" claim was taken by an edit. An "explicit" claim was asked for. Paths
are spelled as in claims (see `Checkout.spell`). This module does no I/O.
"""

import math
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import cached_property
from typing import assert_never

from synapse_git.agents import agent_names
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import AUTOMATIC
from synapse_git.repo.guard_settings import Policy
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.core.activity import CheckoutActivity
from synapse_hub.core.claim import Claim, TaskKey, comparable

# Matches the name that `synapse-git claim` generates for a task that was given no name.
_GENERATED_TASK = re.compile(r"task-[0-9a-f]{8}")


class Occasion(Enum):
    """An event that may finish claims. The first two values are also values of the policy's release settings."""

    COMMIT = "commit"
    MERGE = "merge"
    # The agent's turn is over, or it has discarded work.
    CLEAN_UP = "clean up"
    UNDO = "undo"
    EDIT_NOT_MADE = "edit not made"


@dataclass(frozen=True)
class Ending:
    """An event that may finish claims, with the state of the checkout after it.

    Attributes:
        agent: who committed, or whose changes are gone; '' if unknown.
        since: the Unix time at which the checkout was inspected.
        files: the files that were committed, merged, undone, or not edited after all.
        unfinished: the files that differ from HEAD.
        writers: for some of the ``unfinished`` files, who has uncommitted lines in them.
        ignored: claimed files that Git ignores.
        by_user: the event was caused by the user for whom the agents work.
        began_at: when Git ran the hook for the commit, if that is known.
        task: for a merge, the claim whose work it is. Its ``unfinished`` files include those that are not merged.
    """

    occasion: Occasion
    agent: str
    since: float
    files: Collection[str] = ()
    unfinished: Collection[str] = ()
    writers: Mapping[str, Sequence[str]] = field(default_factory=dict)
    ignored: Collection[str] = ()
    by_user: bool = False
    began_at: float = math.inf
    task: TaskKey | None = None

    def touches(self, claim: Claim) -> list[str]:
        """Return the paths of ``claim`` that are, or contain, one of ``files``."""
        return [path for path in claim.scope() if self._files[bool(claim.worktree)].touch(path)]

    def with_work_left(self, claim: Claim) -> set[str]:
        """Return the paths of ``claim`` that still have uncommitted changes.

        For an automatic claim only the holder's own lines count, in files whose writers are known.
        """
        is_automatic = claim.kind is ClaimKind.AUTOMATIC
        paths_with_lines = [
            path
            for path, writers in self.writers.items()
            if not is_automatic or any(agent_names.related(writer, claim.holder) for writer in writers)
        ]
        by_known_writers, by_unknown_writers = (
            Paths(comparable(claim.worktree, paths_with_lines)),
            self._without_writers[bool(claim.worktree)],
        )
        return {path for path in claim.scope() if by_known_writers.touch(path) or by_unknown_writers.touch(path)}

    @cached_property
    def _files(self) -> dict[bool, Paths]:
        return _for_both_trees([*self.files])

    @cached_property
    def _without_writers(self) -> dict[bool, Paths]:
        return _for_both_trees([path for path in self.unfinished if path not in self.writers])


def finished_paths(claim: Claim, ending: Ending, policy: Policy, activity: CheckoutActivity) -> tuple[str, ...]:
    """Return the paths on which ``claim`` ends now.

    A path is finished if this kind of event ends claims on it, it has no uncommitted changes left, and no edit of it is
    under way.
    """
    candidates = _candidates(claim, ending, policy)
    if not candidates:
        return ()
    editing = _under_edit(claim, ending, activity)
    left = ending.with_work_left(claim)
    return tuple(path for path in candidates if path not in left and not editing.touch(path))


def _under_edit(claim: Claim, ending: Ending, activity: CheckoutActivity) -> Paths:
    """Return the paths of the ongoing edits that rely on ``claim``."""
    # An agent takes no claim of its own on a file that its subagent holds, so its edits rely on the subagent's claim.
    parents = [agent for agent in activity.active if agent_names.acts_for(agent, claim.holder)]
    paths: list[str] = []
    for editor in (claim.holder, *parents):
        # An agent that commits has finished the edits that it announced earlier, even if no hook has reported their
        # end. But if the commit is noticed late, the agent may have announced another edit since.
        has_committed = ending.occasion is Occasion.COMMIT and editor == ending.agent
        paths += activity.edited_since(editor, ending.since, made_until=ending.began_at if has_committed else 0.0)
    return Paths(paths)


def _candidates(claim: Claim, ending: Ending, policy: Policy) -> Sequence[str]:
    """Return the paths of ``claim`` that this kind of event may end.

    An explicit claim ends only as its release policy says, because it may be meant for changes still to come.
    """
    # A claim that lasts until the merge ends as a whole, in `merge_watch`.
    if claim.until_merged or ending.task not in (None, claim.key):
        return ()
    is_automatic = claim.kind is ClaimKind.AUTOMATIC
    # A claim without a worktree applies to the whole project, and may be for changes in another checkout.
    is_agents_own_here = is_automatic and bool(claim.worktree) and claim.holder == ending.agent
    match ending.occasion:
        case Occasion.COMMIT | Occasion.MERGE:
            touched = ending.touches(claim)
            if touched and policy.release_on(claim.task_id) == ending.occasion.value:
                # Ignored files are released too, since no commit will ever contain them.
                return [*touched, *{*ending.ignored}.intersection(claim.scope())]
            # The user has committed files that an agent session had claimed.
            outranked = ending.by_user and agent_names.is_session(claim.holder) and not _is_named_mcp_task(claim)
            if outranked and policy.release_on(AUTOMATIC) == ending.occasion.value:
                return [path for path in touched if path in ending.files]  # a directory stays claimed
            return ()
        case Occasion.CLEAN_UP:
            outlasts_commit = policy.release_on(AUTOMATIC) != Occasion.COMMIT.value
            return claim.scope() if is_agents_own_here and not outlasts_commit else ()
        case Occasion.UNDO:
            return _exactly_in_files(claim, ending) if is_automatic else ()
        case Occasion.EDIT_NOT_MADE:
            return _exactly_in_files(claim, ending) if is_agents_own_here else ()
        case unknown:
            assert_never(unknown)


def _is_named_mcp_task(claim: Claim) -> bool:
    """Return true if an agent that uses the MCP server has claimed a task by name.

    Such an agent's commits look like the user's. Its first commit must not end a task that has further steps.
    """
    return agent_names.is_mcp_agent(claim.holder) and not _GENERATED_TASK.fullmatch(claim.task_id)


def _exactly_in_files(claim: Claim, ending: Ending) -> list[str]:
    files = set(comparable(claim.worktree, [*ending.files]))
    return [path for path in claim.scope() if path in files]


def _for_both_trees(paths: list[str]) -> dict[bool, Paths]:
    """Return ``paths`` in two forms, keyed by whether the claim to compare with is in a worktree.

    Claims for the whole project compare paths case-insensitively.
    """
    return {True: Paths(paths), False: Paths(comparable("", paths))}
