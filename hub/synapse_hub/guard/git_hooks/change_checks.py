"""Check a commit, merge, push or branch move: first against other agents' claims on files, then against the rules.

The ``inspect…`` methods collect the objections to a change, and `ChangeChecks.enforce` refuses the change if necessary.
Git's hooks use both. A "foreseen" commit, which is checked before the agent's ``git commit`` has started, goes through
the same inspection.

An author can override the check by giving a reason in an environment variable (`overrides.VARIABLE`).
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from synapse_git.base import processes, repo_paths
from synapse_git.base.bounded import trim
from synapse_git.history.storage import landing_journal
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.checkouts.reset_reverts import ResetReverts, Reverted
from synapse_hub.guard.claims.checking import commit_check, overrides, proposed_change
from synapse_hub.guard.claims.checking.commit_check import CommitCheck
from synapse_hub.guard.claims.checking.guard_log import GuardLog
from synapse_hub.guard.claims.checking.proposed_change import ProposedChange
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.git_hooks import line_owner_check, refusal_context, secret_check, stray_check
from synapse_hub.guard.git_hooks.inspection import NO_COMMIT, Inspection, Objector, Staged
from synapse_hub.guard.git_hooks.line_owner_check import StagedLines
from synapse_hub.guard.guard import Guard
from synapse_hub.guard.line_authors import git_operation
from synapse_hub.guard.line_authors.refused_sweeps import RefusedSweeps
from synapse_hub.guard.rules import enforcement
from synapse_hub.guard.rules.model.facts import Finding, GitChange, Question
from synapse_hub.guard.rules.wording import git_changes
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.lockable.reconciler import Reconciler
from synapse_hub.shell.model.effects import CommitOptions

# Maximum Git processes for which the overridden paths are remembered, so that each override is logged once.
_MAX_OVERRIDDEN = 256


@dataclass(eq=False)
class ChangeChecks:
    """The checks for a change that Git is about to make. Methods raise `SynapseError` if they fail.

    If the claims allow a change, the ``objectors`` are called in order until one of them objects.
    """

    _guard: Guard
    _claims: CommitCheck
    _objectors: Sequence[Objector]
    _log: GuardLog
    _sweeps: RefusedSweeps
    _lockable: Reconciler

    def __post_init__(self) -> None:
        self.resets = ResetReverts()
        # The paths for which an override has been logged, by Git process.
        self._overridden: dict[tuple[int, object], set[str]] = {}

    def inspect_commit(
        self,
        hook: HookCall,
        author: Author,
        here: Checkout,
        root: str,
        options: CommitOptions | None = None,
        reverted: Reverted | None = None,
    ) -> Inspection:
        """Collect the objections to a commit. `Staged` explains ``root``, ``options`` and ``reverted``."""
        env = proposed_change.index_env(hook, here)
        change = proposed_change.of_commit(hook, author, here, env)
        harmless = self._lockable.harmless(here, git.Access(env), change.edited)
        change = change._replace(as_picked=change.as_picked | harmless)
        # "Strays" are linked worktrees and symlinks that an agent's commit adds by accident.
        if strays := stray_check.find(hook, change, env):
            return Inspection(change, [Finding("this commit", strays)])
        staged = Staged(env["GIT_INDEX_FILE"], root, options=options, reverted=reverted)
        if not self._guard.sessions.has_tool_hooks(author):
            return self.inspect(hook, change, staged)
        ctx = self._guard.context(change.author, change.here)
        lines = StagedLines(ctx, change, env)
        # Count the holders of automatic claims as owners of the staged work, and ignore those claims, so that the user
        # can approve the commit. A claim still counts if no approval would allow committing its holder's work.
        work, exempt_paths = lines.with_claim_holders()
        staged = staged._replace(work=work, exempt_paths=exempt_paths, kept_out=line_owner_check.kept_out(work))
        inspection = self.inspect(hook, change, staged)
        findings = [*inspection.findings]
        if not inspection.claims.problem:
            findings += secret_check.findings(ctx, hook, change, staged, env)
        lines.expect_commit()
        return inspection._replace(findings=findings, remarks=[*inspection.remarks, *lines.remarks()])

    def inspect_move(self, hook: HookCall, change: ProposedChange, new: str) -> Inspection:
        """Collect the objections to moving a checkout's branch to the commit ``new``."""
        here, exempt_paths = change.here, set()
        # `synapse-git land` preserves the uncommitted edits in these files. So claims that agents hold only because of
        # such edits need not block the move.
        for path in landing_journal.planned_paths(here.git_dir, new):
            if self._guard.claims.holders_by_edits(change.author.name, here, path):
                exempt_paths.add(here.spell(path))
        return self.inspect(hook, change, Staged(exempt_paths=exempt_paths))

    def inspect(self, hook: HookCall, change: ProposedChange, staged: Staged = NO_COMMIT) -> Inspection:
        """Collect the objections to any change, from the claims and from others' uncommitted work in it.

        If the author overrides the check, the override is logged and there are no objections.
        """
        if not change.changed.paths and not staged.reverted:
            return Inspection(change)
        if change.overriding:
            return Inspection(change, remarks=self._override(hook, change, staged))
        verdict = self._claims.check(change, staged.exempt_paths)
        if verdict.problem:
            findings = [Finding("", refusal_context.describe(hook, change, staged, verdict.problem))]
        else:
            findings = [*self._first_objection(hook, change, staged), *self._about_persons_claims(hook, change)]
        return Inspection(change, findings, verdict.remarks, staged.kept_out, verdict)

    def enforce(self, hook: HookCall, inspection: Inspection) -> list[str]:
        """Refuse the change if the inspection requires it. Otherwise return the remarks for its author.

        Raises: Denied.
        """
        change = inspection.change
        affects_others = any(isinstance(finding.fact, GitChange) for finding in inspection.findings)
        # If somebody else commits just as `git commit FILE` starts, this commit seems to undo theirs. The objection
        # would then be misleading.
        if affects_others and changed_paths.is_overtaken(hook.git_env(), change.here.root, change.changed.paths):
            moved = "somebody else committed at the same moment, so HEAD has moved. Run the same command again"
            raise Denied(Explanation(moved), is_logged=inspection.is_logged)
        agent = change.author.name
        explain = partial(enforcement.explain, self._guard.sessions, agent, inspection.findings)
        try:
            commit_check.refuse_if_blocked(inspection.claims, explain)
            enforcement.enforce(self._guard, agent, inspection.findings_for_rules)
        except Denied:
            self.note_refusal(inspection)
            raise
        self.note_unchecked(inspection)
        return list(inspection.remarks)

    def note_refusal(self, inspection: Inspection) -> None:
        """Record that the change was refused, so that the files that the agent staged for it can be unstaged later."""
        for finding in inspection.findings:
            # Skip this during a merge or rebase (which has a `way_out`), because the index then also contains that
            # operation's changes.
            is_plain_commit = isinstance(finding.fact, GitChange) and not finding.fact.context.operation.way_out
            if is_plain_commit and inspection.kept_out:
                self._sweeps.note_refusal(inspection.change.author.name, inspection.change.here, inspection.kept_out)

    def note_unchecked(self, inspection: Inspection) -> None:
        """Log an allowed change if the hub that grants the team's claims gave no verdict on it."""
        if inspection.claims.unchecked:
            self._log.unchecked(inspection.change, inspection.claims.unchecked)

    def _override(self, hook: HookCall, change: ProposedChange, staged: Staged) -> Sequence[str]:
        """Log the override if the change would have been objected to, and return the remarks for its author."""
        paths, process = change.changed.paths, (hook.pid, processes.look_up(hook.pid))
        if self._overridden.get(process, set()).issuperset(paths):
            return ()
        verdict = self._claims.check(change, staged.exempt_paths)
        # `kept_out` has the files with others' changes that the author is not free to commit. `reverted` has changes
        # that a reset has just brought in, and that this commit would revert.
        if verdict.problem or staged.kept_out or staged.reverted:
            self._log.override(change, overrides.reason(hook.env))
            self._overridden.setdefault(process, set()).update(paths)
            trim(self._overridden, _MAX_OVERRIDDEN)
        if verdict.problem:
            why = git_changes.brief(verdict.problem, change.here)
        elif staged.kept_out:
            why = f"{repo_paths.show(staged.kept_out[0])} is not yours"
        else:
            return verdict.remarks
        return [f"{why}. The change is allowed, and your reason is recorded ({overrides.VARIABLE})"]

    def _first_objection(self, hook: HookCall, change: ProposedChange, staged: Staged) -> list[Finding]:
        for objector in self._objectors:
            if finding := objector(hook, change, staged):
                return [finding]
        return []

    def _about_persons_claims(self, hook: HookCall, change: ProposedChange) -> list[Finding]:
        """Return the questions that the user must approve before an agent changes files that the user has claimed."""
        if change.author.person:
            return []
        here = change.here
        paths, written = in_tree(change.changed.paths, here), in_tree(change.edited, here)
        items = self._guard.claims.persons.questions(change.author.name, here, paths, written=written)
        if not items:
            return []
        operation = git_operation.under_way(here.git_dir, hook.name, hook.pid)
        remedies = (f"Abort the {operation.name} first:  {operation.way_out}",) if operation.way_out else ()
        return [Finding("", Question(item, remedies)) for item in items]
