"""Test a branch with main, or main alone, in the branch's worktree, and keep track of what the tests leave."""

from __future__ import annotations

import os

from synapse_git.base import repo_paths, texts
from synapse_git.base.interruptions import uninterrupted
from synapse_git.landing import combine, remarks, state, submodules, testing, uncommitted_files
from synapse_git.landing.branches import Branch
from synapse_git.landing.invocation import Invocation
from synapse_git.landing.outcome import NotLanded, Outcome, Reason
from synapse_git.landing.steps import Steps
from synapse_git.repo import checkout, refs

# Tests go on for this long at most after `land` was killed.
_ORPHANED_TESTS_S = 3.0


class Tester:
    """``remembered`` is shared with the caller. It is written before and after each run, in case `land` is killed."""

    def __init__(self, invocation: Invocation, steps: Steps, lock: int, remembered: state.State) -> None:
        self._here = invocation.checkout
        self._command = invocation.test_command
        self._reporter = invocation.reporter
        self._steps = steps
        self._lock = lock
        self._state = remembered
        self._red_commit = ""

    def recover(self) -> None:
        """Clean up after the tests of a landing that was killed."""
        self._clean_up(_ORPHANED_TESTS_S)

    def run_together(self, branch: Branch, main: Branch, outcome: Outcome) -> None:
        """Raises: NotLanded."""
        result = self._run(state.Running(branch.root, branch.ref), f"{branch.shown} with {main.shown}")
        outcome.tested = True
        if result.status:
            outcome.notes += remarks.changed_by_tests(outcome.root, self._state.leftovers.get(outcome.root, {}))
            if not outcome.root:
                outcome.notes.append("it has no worktree, so it was tested in a new one, without ignored dependencies")
            detail = f"the tests fail together with {main.shown} (exit status {result.status})"
            command = combine.in_its_worktree(self._here, branch, f"git rebase {texts.shell_operand(main.name)}")
            fix = f"Mend the branch on top of {main.shown}, then land again: {command}"
            raise NotLanded(Reason.TESTS, detail, fix, output=result.output)

    def is_red_alone(self, branch: Branch, main: Branch, combined: str) -> bool:
        """Is main known to fail without the branch too? One more run, unless that commit's result is known."""
        if self._red_commit == main.commit:
            return True
        if branch.is_detached:  # no ref would hold its commits meanwhile
            return False
        if self._state.green == [main.commit, self._command] or refs.head(checkout.at(branch.root)) != combined:
            return False
        try:
            result = self._run(state.Running(branch.root, branch.ref, main.commit), f"{main.shown} alone")
        except NotLanded:
            return False
        if result.status:
            self._red_commit = main.commit
        else:
            self.remember_green(main.commit)
        return bool(result.status)

    def remember_green(self, commit: str) -> None:
        """Main passes at ``commit``, so it need not be tested alone there."""
        self._state.green = [commit, self._command]

    def _run(self, running: state.Running, subject: str) -> testing.Result:
        """Raises: NotLanded, if a file is in the way of ``running.detached_at``."""
        self._reporter.message(f"testing {subject}: {texts.said(self._command)}")
        self._state.running = running
        state.write(self._here, self._state)
        try:
            if running.detached_at and not combine.detach(self._steps, running.root, running.detached_at):
                raise NotLanded(Reason.IN_THE_WAY, "a file is in the way")
            if running.detached_at:
                submodules.follow(self._here, self._steps, running.root, running.ref)
            with self._reporter.progress() as progress:
                log = state.log_file(self._here, main_alone=bool(running.detached_at))
                return testing.run(self._command, running.root, self._steps.env, log, self._lock, progress)
        finally:
            with uninterrupted():
                self._clean_up()

    def _clean_up(self, overrun_s: float = 0.0) -> None:
        """Check the branch out again, and note the files that the tests left, so that they do not count as work.

        They are not deleted: one may be a file that somebody saved meanwhile.
        """
        running = self._state.running
        if running is None:
            return
        if os.path.lexists(f"{running.root}/.git"):
            git_dir = checkout.at(running.root)
            if running.detached_at and not refs.branch(git_dir):
                unmoved = refs.head(git_dir) == running.detached_at
                if unmoved and combine.attach(self._steps, running.root, running.ref):
                    submodules.follow(self._here, self._steps, running.root, running.detached_at)
                else:
                    self._reporter.message(
                        f"note: {repo_paths.show(running.root)} has new work, so its HEAD stays detached"
                    )
            ended = state.last_tested_at(self._here) + overrun_s
            self._state.leftovers[running.root] = uncommitted_files.untracked_until(running.root, ended)
        self._state.running = None
        state.write(self._here, self._state)
