"""Check the staged changes of a commit against other agents' claims on files, and against the rules.

Most of the check is skipped if the user commits while nobody else holds a claim.
"""

from collections.abc import Callable
from dataclasses import dataclass

from synapse_git.repo import guard_settings, operations
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.checking.checks import ClaimChecks
from synapse_hub.guard.claims.checking.guard_log import GuardLog
from synapse_hub.guard.claims.checking.proposed_change import Action
from synapse_hub.guard.claims.lifetime.after_commit import AfterCommit
from synapse_hub.guard.git_hooks import reset_check
from synapse_hub.guard.git_hooks.change_checks import ChangeChecks
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall


@dataclass(eq=False)
class StagedCheck:
    """The main check that Git's commit hooks run.

    When an agent with tool hooks commits, ``_on_agents_commit`` is called with the agent's name and the PID of its Git
    process.
    """

    _sessions: Sessions
    _claims: ClaimChecks
    _checks: ChangeChecks
    _after_commit: AfterCommit
    _log: GuardLog
    _on_agents_commit: Callable[[str, int], None]

    def check(self, call: HookCall, author: Author, here: Checkout) -> list[str]:
        """Check the commit, and return the remarks for its author. Raises: Denied, SynapseError."""
        # If Git was started in a subdirectory, suggested commands must name the checkout's root.
        root = call.directory if call.env.get("GIT_PREFIX") else ""
        reverted, warnings = reset_check.find(self._checks.resets, call, author, here)
        policy = guard_settings.of(here)
        warnings += policy.warnings
        if unjoined := guard_settings.unjoined_team(here, policy):
            warnings.append(f"warning: {unjoined}")
        nothing_can_object = (
            policy.unclaimed == "allow" and author.person and not self._claims.anybody_else(author, here)
        )
        # The full check also extends the author's leases on the committed files, so it has to run if one is due.
        if nothing_can_object and not self._claims.has_lease_to_extend(author):
            # Have the hub watch for the commit, so that it can record the author and end the finished claims.
            self._after_commit.expect(here, author)
            return warnings
        if self._sessions.has_tool_hooks(author):
            self._on_agents_commit(author.name, call.pid)
        action = Action.MERGE if operations.merged_heads(here.git_dir) else Action.COMMIT
        with self._log.refusals(author.name, here, action):
            inspection = self._checks.inspect_commit(call, author, here, root, reverted=reverted)
            remarks = self._checks.enforce(call, inspection)
        self._after_commit.expect(here, author, inspection.change.changed.shared)
        return remarks + warnings
