"""What the checks of a change by Git are given, and what they find."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from synapse_hub.checkouts.reset_reverts import Reverted
from synapse_hub.guard.claims.commit_check import ClaimsVerdict
from synapse_hub.guard.claims.proposed_change import ProposedChange
from synapse_hub.guard.rules.model.facts import Commit, Finding, GitChange
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.shell.model.effects import CommitOptions


class Staged(NamedTuple):
    """More about a change that is a commit. ``index_file``, ``root``, ``exempt_paths``: as in `ChangeContext`.

    ``work``: whose work is in it, if an agent with tool hooks commits.
    ``options``: those of a foreseen commit; None if Git runs already.
    ``reverted``: what an agent's commit takes out, after a reset has brought it in.
    ``kept_out``: the files of ``work`` that the author may not simply take.
    """

    index_file: str = ""
    root: str = ""
    work: Commit = Commit(())
    exempt_paths: Collection[str] = ()
    options: CommitOptions | None = None
    reverted: Reverted | None = None
    kept_out: Sequence[str] = ()


NO_COMMIT = Staged()

Objector = Callable[[HookCall, ProposedChange, Staged], Finding | None]
"""A check of a change that the claims allow. It returns its objection, if it has one."""


class Inspection(NamedTuple):
    """What stands against ``change``, and the ``remarks`` for its author if it goes in.

    ``kept_out``: the files with others' work that it may not simply take. ``claims``: what the claims say about it.
    """

    change: ProposedChange
    findings: Sequence[Finding] = ()
    remarks: Sequence[str] = ()
    kept_out: Sequence[str] = ()
    claims: ClaimsVerdict = ClaimsVerdict({})

    @property
    def findings_for_rules(self) -> Sequence[Finding]:
        """The findings that the rules judge. One about a claim only gives `refuse_if_blocked` its words."""
        return () if self.claims.problem else self.findings

    @property
    def is_logged(self) -> bool:
        """Has the check of the claims logged a refusal?"""
        return any(isinstance(finding.fact, GitChange) and finding.fact.problem for finding in self.findings)
