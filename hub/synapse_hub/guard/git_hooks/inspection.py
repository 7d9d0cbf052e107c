"""Define the input and the result of checking a commit, merge, push or branch move (see `change_checks`)."""

from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from synapse_hub.checkouts.reset_reverts import Reverted
from synapse_hub.guard.claims.checking.commit_check import ClaimsVerdict
from synapse_hub.guard.claims.checking.proposed_change import ProposedChange
from synapse_hub.guard.rules.model.facts import Commit, Finding, GitChange
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.shell.model.effects import CommitOptions


class Staged(NamedTuple):
    """The extra information that the checks need if the change is a commit.

    Attributes:
        index_file: the index from which the commit is made.
        root: the directory in which suggested Git commands must run, or '' for the current directory.
        work: whose changes the commit includes. Set only if the author is an agent whose hooks report its tool calls.
        exempt_paths: files on which claims are ignored, because the rules check who wrote their lines instead.
        options: the commit's options if it is checked before Git starts, or None if Git is already running.
        reverted: changes that a reset has just brought in, and that this agent's commit would revert.
        kept_out: the files of ``work`` with others' changes that the author is not free to commit.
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
    """The result of checking ``change``.

    Attributes:
        findings: the objections to the change.
        remarks: messages for the author if the change is allowed.
        kept_out: the files with others' changes that the author is not free to commit.
        claims: the result of comparing the change with the claims on files.
    """

    change: ProposedChange
    findings: Sequence[Finding] = ()
    remarks: Sequence[str] = ()
    kept_out: Sequence[str] = ()
    claims: ClaimsVerdict = ClaimsVerdict({})

    @property
    def findings_for_rules(self) -> Sequence[Finding]:
        """The findings that the rules must judge.

        There are none if a claim blocks the change. The finding then only supplies the message for `refuse_if_blocked`.
        """
        return () if self.claims.problem else self.findings

    @property
    def is_logged(self) -> bool:
        """True if the check against the claims has already logged a refusal."""
        return any(isinstance(finding.fact, GitChange) and finding.fact.problem for finding in self.findings)
