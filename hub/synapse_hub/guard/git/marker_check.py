"""Keep an agent from committing the markers of a conflict that it has not resolved.

Git runs ``prepare-commit-msg`` also for ``--no-verify`` and ``rebase --continue``, so those get here too.
"""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.repo import guard_settings, left_markers
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.left_markers import LeftMarker
from synapse_hub.checkouts.changed_paths import Changed
from synapse_hub.guard.claims import overrides, proposed_change
from synapse_hub.guard.claims.guard_log import GuardLog
from synapse_hub.guard.claims.proposed_change import Action, ProposedChange
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.guard.work import git_operation

_MAX_NAMED_FILES = 10


class MarkerCheck:
    def __init__(self, guard_log: GuardLog) -> None:
        self._log = guard_log
        # Several hooks of one Git process ask. Its override is logged once.
        self._overridden_pid = 0

    def check(self, hook: HookCall, author: Author, here: Checkout) -> list[str]:
        """Refuse an agent's commit that has such markers. There are no remarks. Raises: Denied, SynapseError."""
        if author.person:
            return []
        markers = left_markers.find(here, proposed_change.index_env(hook, here))
        if not markers:
            return []
        if not (reason := overrides.reason(hook.env)):
            with self._log.refusals(author.name, here, Action.COMMIT):
                raise Denied(_refusal(hook, author, here, markers))
        if self._overridden_pid != hook.pid:
            paths = [marker.path for marker in markers]
            change = ProposedChange(author, here, guard_settings.of(here), Action.COMMIT, Changed(paths, paths), True)
            self._log.override(change, reason)
            self._overridden_pid = hook.pid
        return []


def _refusal(hook: HookCall, author: Author, here: Checkout, markers: Sequence[LeftMarker]) -> Explanation:
    places = [f"{repo_paths.show(marker.path)}:{marker.line}" for marker in markers]
    again = git_operation.under_way(here.git_dir, hook.name, hook.pid).again
    if author.picks_writers:
        again = "synapse-git commit …"
    ways = (
        f"Resolve each conflict and stage the file. Then:  {again}",
        f'If these lines belong in the file:  {overrides.VARIABLE}="why" {again}',
    )
    return Explanation(f"this commit still has conflict markers: {texts.few(places, _MAX_NAMED_FILES)}", ways)
