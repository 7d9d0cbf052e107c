"""The course of a landing: check, combine, test, move main, and tell those concerned."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.base.interruptions import uninterrupted
from synapse_git.landing import (
    branches,
    combine,
    coordination,
    move_main,
    state,
    steps,
    submodules,
    testing,
    uncommitted_files,
)
from synapse_git.landing.branches import Branch
from synapse_git.landing.checks import check_finished, check_main
from synapse_git.landing.combine import Method
from synapse_git.landing.invocation import Invocation
from synapse_git.landing.outcome import NotLanded, Outcome
from synapse_git.merging import numbered_files
from synapse_git.repo import checkout, guard_settings, refs

_MAX_ROUNDS = 10
# Tests go on for this long at most after `land` was killed.
_ORPHANED_TESTS_S = 3.0


class Lander:
    """Lands branches one after the other. The caller has the turn in the queue, and ``lock``."""

    def __init__(self, invocation: Invocation, lock: int, method: Method) -> None:
        self._invocation = invocation
        self._here = invocation.checkout
        self._lock = lock
        self._method = method
        self._red = ""
        named = {"SYNAPSE_AGENT": invocation.agent_option} if invocation.agent_option else {}
        self.steps = steps.Steps({**invocation.caller.env, **named}, lock)
        self.command = invocation.test_command
        self.state = state.read(self._here)

    def recover(self) -> None:
        """Clean up after a landing that was killed."""
        self._after_tests(_ORPHANED_TESTS_S)
        combine.remove_temporary_worktrees(self._here, self.steps)
        coordination.release_abandoned(self._invocation)

    def land(self, name: str, main_name: str) -> Outcome:
        """Raises: HubUnreachable, Refused, KeyboardInterrupt; the branch is put back first."""
        outcome = Outcome(name, "")
        try:
            known = branches.read(self._here)
            branch, main = branches.pick(known, name), branches.pick(known, main_name)
            outcome.root = branch.root
            people = coordination.people_in(self._invocation, branch.root)
            try:
                check_finished(self._invocation, branch, self.state)
                if branches.count(self._here, f"{main.commit}..{branch.commit}"):
                    with self._workplace(branch, people) as (checked_out, own_steps):
                        self._land(checked_out, main, own_steps, people, outcome)
                else:
                    outcome.status = "already"
            except NotLanded as failure:
                outcome.failure = failure
            self._remember(branch, outcome, people)
        except CheckoutError as error:  # other branches may still land
            outcome.failure = outcome.failure or NotLanded("git", texts.said(error, most=None))
        return outcome

    @contextmanager
    def _workplace(self, branch: Branch, people: Sequence[str]) -> Iterator[tuple[Branch, steps.Steps]]:
        """The branch in a worktree that is ours for the moment, and how to run Git there."""
        # Nobody else knows a temporary worktree, so it is claimed only where commits need a claim.
        claimed = bool(branch.root) or guard_settings.of(self._here).unclaimed != "allow"
        with ExitStack() as stack:
            if not branch.root:
                stack.callback(combine.remove_temporary_worktrees, self._here, self.steps)
                branch = combine.add_temporary_worktree(self._here, self.steps, branch)
            holder = (
                stack.enter_context(coordination.worktree_held(self._invocation, branch, people)) if claimed else ""
            )
            yield branch, self.steps.acting_for(holder) if holder else self.steps

    def _land(
        self, branch: Branch, main: Branch, own_steps: steps.Steps, people: Sequence[str], outcome: Outcome
    ) -> None:
        """``branch.commit`` is pinned: every round starts from it, and commits that arrive later do not land."""
        for _ in range(_MAX_ROUNDS):
            combined = branch.commit
            outcome.notes.clear()
            try:
                with uninterrupted():
                    combined = self._combine(branch, main, own_steps, outcome)
                    outcome.notes += self._follow_submodules(branch.root, branch.commit, own_steps)
                if combined == main.commit:
                    outcome.status = "already"
                    return
                changes = branches.changes(self._here, main.commit, combined)
                check_main(self._invocation, main, [*changes], people)
                if self.command:
                    self._test_together(branch, main, outcome)
                with uninterrupted():
                    if self._move(main.name, main.commit, combined, [*changes], people):
                        outcome.status, outcome.commit = "landed", combined
                        self._after_landing(branch, main, changes, people, outcome)
                        return
            except NotLanded as failure:
                if failure.reason == "tests" and self._is_red_alone(branch, main, combined):
                    outcome.notes.append(f"{main.shown} itself is red: the tests fail without this branch too")
                    failure.fix = f"Mend {main.shown} or {guard_settings.LAND_TEST} first, then land again"
                raise
            finally:
                with uninterrupted():
                    if outcome.status == "failed":
                        self._put_back(branch, main, combined, own_steps, outcome)
            self._invocation.reporter.message(f"{main.shown} has moved meanwhile")
            main = branches.current(self._here, main.name)
            if self.command:
                check_finished(self._invocation, branch, self.state)
        raise NotLanded("busy", f"{main.shown} moved during each of {_MAX_ROUNDS} test runs", "Land again later")

    def _put_back(self, branch: Branch, main: Branch, combined: str, own_steps: steps.Steps, outcome: Outcome) -> None:
        if combine.put_back(own_steps, branch, combined):
            self._follow_submodules(branch.root, combined, own_steps)
        else:
            outcome.notes.append(f"it has changed, so it stays on top of {main.shown}. It was at {branch.commit[:10]}")

    def _follow_submodules(self, root: str, earlier: str, own_steps: steps.Steps | None = None) -> list[str]:
        """Returns a note for each submodule that stays behind."""
        return [
            f"the submodule {repo_paths.show(path)} is not at its new commit: "
            f"git -C {texts.shell(root)} submodule update -- {texts.shell(path)}"
            for path in submodules.follow(self._here, own_steps or self.steps, root, earlier)
        ]

    def _combine(self, branch: Branch, main: Branch, own_steps: steps.Steps, outcome: Outcome) -> str:
        git_dir = checkout.at(branch.root)
        if (refs.branch(git_dir), refs.head(git_dir)) != (branch.name, branch.commit):
            raise NotLanded("busy", f"both it and {main.shown} have changed meanwhile", "Land again")
        method = self._method
        apart = branches.divergence(self._here, branch, main)
        if method == "rebase" and not apart.behind:
            return branch.commit
        if apart.unrelated:
            raise NotLanded(
                "git", f"it has no history in common with {main.shown}", "A shallow clone needs: git fetch --unshallow"
            )
        if method == "rebase" and apart.has_merges:
            method = "merge"
            outcome.notes.append("it contains merges, whose resolutions a rebase would drop, so it is merged instead")
        combined = combine.combine(self._here, own_steps, branch, main, method)
        if method == "squash" and not branches.changes(self._here, main.commit, combined):
            # Main has it all. Like a rebase, leave the branch at main instead of making an empty commit.
            dropped = combine.put_back(own_steps, branch._replace(commit=main.commit), combined)
            return main.commit if dropped else combined
        return combined

    def _move(self, main_name: str, base: str, combined: str, paths: Sequence[str], people: Sequence[str]) -> bool:
        """False if main is no longer at ``base``. Raises: NotLanded."""
        main = branches.current(self._here, main_name)
        if main.commit != base:
            return False
        if self.command:
            check_main(self._invocation, main, paths, people)
        done = move_main.fast_forward(self._here, self.steps, main, combined)
        if done.ok or branches.current(self._here, main_name) != main:
            return done.ok
        raise NotLanded("git", f"Git could not move {main.shown}", output=done.errors)

    # ---- tests ----

    def _test_together(self, branch: Branch, main: Branch, outcome: Outcome) -> None:
        """Raises: NotLanded."""
        result = self._test(state.Running(branch.root, branch.ref), f"{branch.shown} with {main.shown}")
        outcome.tested = True
        if result.status:
            outcome.notes += _changed_by_tests(outcome.root, self.state.leftovers.get(outcome.root, {}))
            if not outcome.root:
                outcome.notes.append("it has no worktree, so it was tested in a new one, without ignored dependencies")
            detail = f"the tests fail together with {main.shown} (exit status {result.status})"
            fix = (
                f"Mend the branch on top of {main.shown}, then land again: git rebase {texts.shell_operand(main.name)}"
            )
            raise NotLanded("tests", detail, fix, output=result.output)

    def _is_red_alone(self, branch: Branch, main: Branch, combined: str) -> bool:
        """Is main known to fail without the branch too? One more run, unless that commit's result is known."""
        if self._red == main.commit:
            return True
        if self.state.green == [main.commit, self.command] or refs.head(checkout.at(branch.root)) != combined:
            return False
        try:
            result = self._test(state.Running(branch.root, branch.ref, main.commit), f"{main.shown} alone")
        except NotLanded:
            return False
        if result.status:
            self._red = main.commit
        else:
            self.state.green = [main.commit, self.command]
        return bool(result.status)

    def _test(self, running: state.Running, subject: str) -> testing.Result:
        """Raises: NotLanded, if a file is in the way of ``running.detached_at``."""
        self._invocation.reporter.message(f"testing {subject}: {texts.said(self.command)}")
        self.state.running = running
        state.write(self._here, self.state)
        try:
            if running.detached_at and not combine.detach(self.steps, running.root, running.detached_at):
                raise NotLanded("in_the_way", "a file is in the way")
            if running.detached_at:
                self._follow_submodules(running.root, running.ref)
            with self._invocation.reporter.progress() as progress:
                log = state.log_file(self._here, main_alone=bool(running.detached_at))
                return testing.run(self.command, running.root, self.steps.env, log, self._lock, progress)
        finally:
            with uninterrupted():
                self._after_tests()

    def _after_tests(self, overrun_s: float = 0.0) -> None:
        """Check the branch out again, and note the files that the tests left, so that they do not count as work.

        They are not deleted: one may be a file that somebody saved meanwhile.
        """
        running = self.state.running
        if running is None:
            return
        if os.path.lexists(f"{running.root}/.git"):
            git_dir = checkout.at(running.root)
            if running.detached_at and not refs.branch(git_dir):
                unmoved = refs.head(git_dir) == running.detached_at
                if unmoved and combine.attach(self.steps, running.root, running.ref):
                    self._follow_submodules(running.root, running.detached_at)
                else:
                    self._invocation.reporter.message(
                        f"note: {repo_paths.show(running.root)} has new work, so its HEAD stays detached"
                    )
            ended = state.last_tested_at(self._here) + overrun_s
            self.state.leftovers[running.root] = uncommitted_files.untracked_until(running.root, ended)
        self.state.running = None
        state.write(self._here, self.state)

    # ---- afterwards ----

    def _after_landing(
        self, branch: Branch, main: Branch, changes: dict[str, str], people: Sequence[str], outcome: Outcome
    ) -> None:
        """``main`` and ``branch`` are as they were before."""
        if outcome.tested:
            self.state.green = [outcome.commit, self.command]
        with suppress(SynapseError):  # it has landed, whatever fails now
            names = texts.few([*map(repo_paths.show, changes)], 10) or "no file"
            text = f"{branch.shown} has landed on {main.shown}, which changed {names} in {repo_paths.show(main.root)}."
            coordination.tell(self._invocation, coordination.people_in(self._invocation, main.root), text)
            if outcome.commit != branch.commit:
                text = f"{branch.shown} has landed, and its worktree now has the changes of {main.shown} too."
                coordination.tell(self._invocation, people, text)
        with suppress(CheckoutError):
            if main.root:
                outcome.notes += self._follow_submodules(main.root, main.commit)
            outcome.notes += self._remarks(branch, main, changes, outcome)

    def _remarks(self, branch: Branch, main: Branch, changes: dict[str, str], outcome: Outcome) -> Iterator[str]:
        here = self._here
        if outcome.tested:
            moved = refs.head(checkout.at(branch.root)) != outcome.commit
            if later := moved and branches.count(here, f"{outcome.commit}..{branch.ref}"):
                yield f"{later} commit{'s' * (later > 1)} arrived during the tests, and did not land"
            yield from _changed_by_tests(outcome.root, {})
        pushed = branch.upstream.startswith("refs/remotes/") and branch.upstream != main.upstream
        if pushed and branches.count(here, branch.upstream, f"^{outcome.commit}"):
            yield f"{repo_paths.show(branch.upstream.removeprefix('refs/remotes/'))} still has its earlier commits"
        if numbered_files.taken(changes):
            of_main = branches.changes(here, "--merge-base", branch.commit, main.commit)
            for pair in numbered_files.taken_twice(changes, of_main):
                yield f"{' and '.join(map(repo_paths.show, pair))} have the same number"

    def _remember(self, branch: Branch, outcome: Outcome, people: Sequence[str]) -> None:
        """Send a failure to the worktree's agents, and keep it for `status`."""
        self.state.failures.pop(branch.name, None)
        failure = outcome.failure
        if failure and failure.reason in ("conflict", "tests"):
            lines = [f"{branch.shown} did not land: {failure.detail}", *outcome.notes, *failure.lines()]
            told = coordination.tell(self._invocation, people, "\n".join(lines))
            self.state.failures[branch.name] = state.Failure(branch.commit, time.time(), failure.detail, told)
        self.state.leftovers = {
            root: left for root, left in self.state.leftovers.items() if left and os.path.isdir(root)
        }
        state.write(self._here, self.state)


def _changed_by_tests(root: str, leftovers: Mapping[str, int]) -> Iterator[str]:
    """A note on the files besides ``leftovers``. They are not reset, since one may be somebody's save."""
    if root and (left := uncommitted_files.work(root, leftovers)):
        yield f"changed during the tests, and not landed: {texts.few([*map(repo_paths.show, left)])}"
