"""Check whether a commit has exactly the files that were last tested.

Tests in the checkout also see other writers' uncommitted changes. `synapse-git alone -- TESTS` runs them in a private
copy that has HEAD plus only the caller's changes, and records that "run". With ``--if-tested``, `check` refuses a
commit unless the last run passed on the same files. After a commit, `note` warns if it may be untested.

A run is "overtaken" if another commit has moved HEAD since the run began.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import package_managers, repo_paths, texts
from synapse_git.base.errors import CheckoutError, Refused
from synapse_git.changes.commit import committing, doubtful_changes
from synapse_git.changes.commit.committing import CommitResult, Part
from synapse_git.changes.commit.planning import CommitSpec
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.cli.commit.commit_call import CommitCall
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.command_lines import CommandLine, repeated
from synapse_git.cli.common.context import Context
from synapse_git.client.hub_actors import HubActors
from synapse_git.isolation.alone import planned_tree, run_records
from synapse_git.isolation.alone.run_records import RunRecord
from synapse_git.repo import refs
lazy from synapse_git.changes.commit import own_commits

OPTION = "--if-tested"

_SLOW_TESTS_S = 60.0
_TO_TEST = "To test it:  synapse-git alone --clean -- COMMAND"
_NEVER_RUN = f"This commit may be untested. Your usual tests also see the changes that it leaves out. {_TO_TEST}"


class _Comparison(NamedTuple):
    """The differences between a commit and the last test run.

    Attributes:
        differing: the files in which the commit differs from what the run started with.
        rewritten: the files that the run changed in its copy, and the lock files that it wrote for a manifest in the
            commit.
    """

    run: RunRecord
    differing: Sequence[str]
    rewritten: Sequence[str]

    @property
    def has_passed(self) -> bool:
        return self.run.status == 0 and not self.differing and not self.rewritten


def has_passed(
    context: Context, work: CheckoutChanges, writers: Sequence[str], head: str, parts: Sequence[Part]
) -> bool:
    """Return true if the last run for ``writers`` is known to have passed on exactly ``head`` plus ``parts``.

    ``writers`` need not include the caller, and ``parts`` may have other writers' changes too.
    """
    try:
        compared = _compare(context, work, writers, head, parts)
    except CheckoutError, OSError:
        return False
    return compared is not None and compared.has_passed


def check(
    context: Context, work: CheckoutChanges, writers: Sequence[str], head: str, parts: Sequence[Part], call: CommitCall
) -> None:
    """Enforce ``--if-tested``, if ``call`` has it. Raises: Refused, unless `has_passed`."""
    if OPTION not in call.flags:
        return
    test = _test_command(context, work, call)
    try:
        compared = _compare(context, work, writers, head, parts)
    except (CheckoutError, OSError) as error:
        why = f"this commit cannot be compared with the last `alone`: {texts.safe(error, most=None)}"
        raise _refused(why, f"Test again, then commit: {test}") from error
    if compared is None:
        raise _refused("`alone` has not tested these changes", f"Test them, then commit: {test}")
    if compared.has_passed:
        run_records.forget_overtaken(context.env, work.tree, writers)
        return
    run = compared.run
    if run.status is None:
        raise _refused("the last `alone` has not finished", f"Commit once this has passed: {test}")
    if run.status:
        raise _refused(f"the last `alone` failed with status {run.status}", f"Commit once this has passed: {test}")
    if not compared.differing:
        raise _refused(
            f"the tests have changed {output.listed(compared.rewritten)} in the private copy, "
            "so they passed on other files than the commit would have",
            "Bring those changes over as `alone` has described, or run the step that makes them in the "
            f"checkout. Then repeat the whole line. If the tests only write a report there, leave out {OPTION}",
        )
    paths = output.listed(compared.differing)
    why = f"this commit differs from what `alone` has tested, in {paths}"
    is_overtaken_again = False
    if run.tree.head != head:
        why = f"HEAD has moved since `alone` began, and the result differs from the tested one in {paths}"
        is_overtaken_again = run_records.note_overtaken(context.env, work.tree, writers, run)
    raise _refused(why, _advice_for_difference(work, run, call, test, is_overtaken_again=is_overtaken_again))


def report_if_done(context: Context, work: CheckoutChanges, request: CommitSpec, call: CommitCall) -> bool:
    """Report success for a repeated ``--if-tested`` whose changes are already committed, and return true.

    An agent may repeat a whole shell line that tests, commits and pushes. The commit must then succeed, so that the
    push runs. Return false if the command must go on as usual. Raises: Refused, if HEAD is untested; CheckoutError.
    """
    names = request.writers
    if OPTION not in call.flags or call.amended or committing.parts(work.files(), written_by(*names)):
        return False
    committing.check_possible(work.tree)
    work_access.check_paths(work, list(request.pathspecs))
    plan = doubtful_changes.plan(work, request)
    head = refs.head(work.tree.git_dir)
    if plan.parts or plan.ties or not head:
        return False
    if not own_commits.has_recent(work, head, work_access.acting_agent(context), HubActors(context.hub)):
        return False
    check(context, work, names, head, (), call)
    if context.json:
        output.structure({"commit": head, "writers": names, "files": []})
    else:
        output.result("Nothing new to commit. `alone` has passed on HEAD, which has your earlier commit.")
    work_access.mention_uncertain(context, work, names, list(request.pathspecs), call.of(names))
    return True


def note(
    context: Context, work: CheckoutChanges, names: Sequence[str], parts: Sequence[Part], outcome: CommitResult
) -> str:
    """Return a warning that the commit just made may be untested, or ''.

    A commit of only whole files gets a warning only if other commits have overtaken a run that passed.
    """
    is_partial = any(part.partial for part in parts)
    try:
        compared = _compare(context, work, names, outcome.old_head, parts)
        overtaken = _committed_since(work, compared, outcome.old_head, parts) if compared else []
    except CheckoutError, OSError:  # a commit that was made must not look like a failure
        compared, overtaken = None, []
    if overtaken:
        paths = output.listed(overtaken)
        return f"This commit may be untested: other commits have changed {paths} since `alone` began. {_TO_TEST}"
    if not is_partial:
        return ""
    if compared is None or compared.run.status is None:
        return _NEVER_RUN
    status = compared.run.status
    if status and compared.differing:
        return f"warning: the last `alone` failed with status {status}, and the commit differs from that. {_TO_TEST}"
    if status:
        return f"warning: the last `alone` failed on these very files, with status {status}."
    if compared.has_passed:
        return ""
    paths = output.listed(compared.differing or compared.rewritten)
    return f"This commit may be untested: `alone` passed on another version of {paths}. {_TO_TEST}"


def _compare(
    context: Context, work: CheckoutChanges, writers: Sequence[str], head: str, parts: Sequence[Part]
) -> _Comparison | None:
    """Compare ``head`` plus ``parts`` with the last run, if there is one. Raises: CheckoutError, OSError."""
    run = run_records.latest(context.env, work.tree, writers, work_access.acting_agent(context))
    if run is None:
        return None
    differing = planned_tree.differences(work.tree, run.tree, planned_tree.of(work.tree, head, parts))
    # The copy also had uncommitted changes in these submodules, which this commit does not include.
    differing += map(repo_paths.from_bytes, run.submodules)
    rewritten = set(map(repo_paths.from_bytes, run.changed))
    for lock in filter(package_managers.is_lock_file, map(repo_paths.from_bytes, run.written)):
        if any(package_managers.is_manifest_of(part.file.path, lock) for part in parts):
            rewritten.add(lock)
    return _Comparison(run, sorted(set(differing)), sorted(rewritten))


def _committed_since(work: CheckoutChanges, compared: _Comparison, head: str, parts: Sequence[Part]) -> list[str]:
    """Return the untested files that other commits have changed since a passing run of these changes began."""
    run = compared.run
    # The run says nothing about this commit if it ended before any of the committed files began to differ from HEAD.
    is_of_earlier_work = all(
        part.file.path in compared.differing and run.ended_at < part.file.state.since for part in parts
    )
    if run.status != 0 or is_of_earlier_work:
        return []
    committed = set(planned_tree.between_commits(work.tree, run.tree.head, head))
    return [path for path in compared.differing if path in committed]


def _test_command(context: Context, work: CheckoutChanges, call: CommitCall) -> CommandLine:
    directory = work.tree.root if work_access.is_elsewhere(context, work) else call.directory
    return CommandLine(["alone", *repeated("--of", call.writers)], ["TESTS"], directory)


def _advice_for_difference(
    work: CheckoutChanges, run: RunRecord, call: CommitCall, test: CommandLine, *, is_overtaken_again: bool
) -> str:
    if run.submodules:
        submodule = work.tree.full(repo_paths.from_bytes(run.submodules[0]))
        commit = call._replace(flags=(), paths=(), directory=submodule).as_new_commit().line
        return f"Commit the changes in the submodule first, then repeat the whole line: {commit}"
    way_out = f"if those files cannot affect them, leave out {OPTION}"
    # The `alone` in the caller's shell line may name other writers, so spell out the right command.
    if len(call.writers) > 1 and not call.paths:
        if is_overtaken_again:
            return f"Commits keep overtaking the tests: {way_out}. Otherwise test again, then commit: {test}"
        return f"Test again, then commit: {test}"
    if call.paths or call.turns or "--no-corrections" in call.flags:
        return f"`alone` tests all of a writer's changes. Test and commit them all, or commit a part without {OPTION}"
    advice = "Repeat the whole line, so that `alone` tests the new result"
    duration_s = run.ended_at - run.started_at
    if is_overtaken_again:
        return f"{advice}. Commits keep overtaking the tests: {way_out}"
    if duration_s >= _SLOW_TESTS_S:
        return f"{advice}. The tests took {texts.span(duration_s)}: {way_out}"
    return advice


def _refused(why: str, fix: str) -> Refused:
    return Refused(output.problem("", f"{why}. Nothing was committed") | {"fix": fix})
