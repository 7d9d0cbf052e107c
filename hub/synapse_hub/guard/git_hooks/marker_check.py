"""Keep an agent from committing a badly resolved conflict.

A resolution is bad if the file still has conflict markers, or if the agent took one side's version and so dropped the
other side's changes (a `TakenSide`).

Git runs the ``prepare-commit-msg`` hook even for ``--no-verify`` and ``rebase --continue``, so those commits are
checked too.
"""

from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.merging import taken_sides
from synapse_git.merging.taken_sides import TakenSide
from synapse_git.repo import left_markers
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.left_markers import LeftMarker
from synapse_hub.guard.claims.checking import overrides, proposed_change
from synapse_hub.guard.claims.checking.guard_log import GuardLog
from synapse_hub.guard.claims.checking.proposed_change import Action
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.line_authors import git_operation
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall

_MAX_NAMED_FILES = 10


class MarkerCheck:
    def __init__(self, guard_log: GuardLog) -> None:
        self._log = guard_log
        # One Git process runs several hooks. Remember its PID, so that its override is logged only once.
        self._overridden_pid = 0

    def check(self, hook: HookCall, author: Author, here: Checkout) -> list[str]:
        """Refuse an agent's commit if it has a badly resolved conflict. The returned remarks are always empty.

        Raises: Denied, SynapseError.
        """
        if author.person:
            return []
        if not left_markers.conflicts(here.root):
            return []
        env = proposed_change.index_env(hook, here)
        markers, taken = left_markers.find(here, env), taken_sides.find(here, env)
        paths = [marker.path for marker in markers] + [side.path for side in taken]
        if not (reason := overrides.reason(hook.env)):
            with self._log.refusals(author.name, here, Action.COMMIT):
                if markers:
                    raise Denied(_explain_markers(markers, _retry_command(hook, author, here)))
                # Taking one side may be intended, so it is refused only the first time.
                if taken_sides.first_refusal(here, taken):
                    raise Denied(_explain_taken_sides(here, taken, _retry_command(hook, author, here)))
        elif paths and self._overridden_pid != hook.pid:
            self._log.commit_override(author, here, paths, reason)
            self._overridden_pid = hook.pid
        return []


def _retry_command(hook: HookCall, author: Author, here: Checkout) -> str:
    """Return the command that retries the commit."""
    # `picks_writers` means that Git runs for `synapse-git commit`.
    if author.picks_writers:
        return "synapse-git commit …"
    return git_operation.under_way(here.git_dir, hook.name, hook.pid).again


def _explain_taken_sides(here: Checkout, taken: Sequence[TakenSide], retry_command: str) -> Explanation:
    remedies = (
        taken_sides.way_back(here, taken),
        f"After that, or if you do mean to drop those changes:  {retry_command}",
    )
    return Explanation(taken_sides.problem(taken), remedies)


def _explain_markers(markers: Sequence[LeftMarker], retry_command: str) -> Explanation:
    places = [f"{repo_paths.show(marker.path)}:{marker.line}" for marker in markers]
    remedies = (
        f"Resolve each conflict and stage the file. Then:  {retry_command}",
        f'If these lines belong in the file:  {overrides.VARIABLE}="why" {retry_command}',
    )
    return Explanation(f"this commit still has conflict markers: {texts.few(places, _MAX_NAMED_FILES)}", remedies)
