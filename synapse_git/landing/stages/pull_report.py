"""Fill in the report of a pull or a rebase: which commits come in, which are left out, and what has failed."""

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Pull
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import LandResult, NotLanded, Reason, Status
from synapse_git.landing.stages import combine, people, pull_plan, stopped_rebase
from synapse_git.landing.stages.combine import Method
from synapse_git.landing.stages.pull_plan import PullPlan
from synapse_git.merging.inherited_commits import UnmergedCommit
from synapse_git.repo import ancestry, commit_lists
from synapse_git.repo.checkout import Checkout

# If the last fetch is older than this, a report of "nothing new" advises fetching first.
_FRESH_FETCH_S = 60.0


@contextmanager
def failures_in(outcome: LandResult) -> Iterator[None]:
    """Catch a landing error or file error that the block raises, and store it in ``outcome``."""
    try:
        yield
    except NotLanded as failure:
        outcome.failure = failure
    except CheckoutError as error:
        outcome.failure = NotLanded(Reason.GIT, texts.safe(error, most=None))
    except OSError as error:
        detail = f"a file operation has failed: {error.strerror}"
        outcome.failure = NotLanded(Reason.GIT, detail, "Is the disk full? Mend that, then land again")
    if outcome.failure:
        # The notes describe a plan that has now failed, so clear them. They are still true if a rebase has only stopped
        # halfway, or if this command has already finished an earlier rebase.
        if not isinstance(outcome.failure, stopped_rebase.Stopped) and outcome.status is not Status.LANDED:
            outcome.notes, outcome.commits = [], ()
        outcome.status = Status.FAILED


def describe(
    invocation: LandContext, pull: Pull, plan: PullPlan | None, outcome: LandResult, *, is_in_place: bool = False
) -> None:
    """Write into ``outcome`` what ``plan`` does. A plan of None means that nothing would change.

    This replaces the notes of an earlier attempt. It keeps them if they describe a stopped rebase that this command has
    finished. ``is_in_place`` says that Git rebases in the caller's own checkout, and not in a temporary worktree.
    """
    here = invocation.checkout
    has_finished_rebase = outcome.status is Status.LANDED
    if not has_finished_rebase:
        outcome.notes, outcome.commits = [], ()
    if plan is None:
        if not has_finished_rebase:
            _report_nothing_new(here, pull, outcome)
        return
    if pull.is_rebase:
        # Keep the commits of a stopped rebase that this command has already finished.
        outcome.commits = [*incoming(here, plan.local.commit, plan.fetched.commit), *outcome.commits]
        warning = combine.merge_warning(here, plan.local, plan.fetched, plan.base)
        if warning and not (is_in_place and pull_plan.is_on(here, "rebase.rebaseMerges")):
            outcome.notes.append(f"like git rebase, this leaves out merges{warning}")
    else:
        outcome.notes.append(_describe_pull(here, plan))
    if plan.skips_merged:
        outcome.notes.append(f"its commits up to {plan.base[:10]} are merged already, so they are left out")
    if names := dropped(here, plan):
        outcome.notes.append(f"like git pull, this drops what a forced push has removed: {names}")


def incoming(here: Checkout, local: str, base: str) -> list[UnmergedCommit]:
    """List the commits that ``base`` has and ``local`` lacks, newest first."""
    commits = commit_lists.describe(here.root, f"{local}..{base}")
    return [UnmergedCommit(commit.id, commit.parents, commit.authored, commit.subject) for commit in commits]


def on_pushing(invocation: LandContext, plan: PullPlan | None) -> list[str]:
    """Return a note with the forced push to run, if the rebase has rewritten pushed commits."""
    if not plan or not plan.push:
        return []
    push = plan.push.arguments("HEAD" if plan.local.is_detached else plan.local.name)
    return [f"this has rewritten pushed commits. To update the remote branch: {invocation.command_start('git')} {push}"]


def on_withdrawn(here: Checkout, pull: Pull, outcome: LandResult) -> list[str]:
    """Return a warning if the branch still has commits that a forced push has removed from its upstream.

    A merge or a failed pull leaves such commits on the branch.
    """
    if isinstance(outcome.failure, stopped_rebase.Stopped):
        return []
    with suppress(CheckoutError):
        # After a merge, Git finds no fork point. So ask about the branch as it was before the pull.
        withdrawn = pull_plan.withdrawn_commits(here, pull.local, pull.ref)
        if not withdrawn:
            return []
        current_tip = branches.tip(here.common_dir, pull.local.name)
        if ancestry.contains(here.common_dir, current_tip, withdrawn[0]):
            removal = f"a forced push has removed {_short_ids(withdrawn)} from {repo_paths.show(pull.name)}"
            return [f"warning: {removal}. A push of {pull.local.shown} would publish that again"]
    return []


def dropped(here: Checkout, plan: PullPlan) -> str:
    """Return the short ids of the commits that the rebase drops because a forced push removed them, or ''."""
    return _short_ids(pull_plan.withdrawn_commits(here, plan.local, plan.fetched.ref)) if plan.drops_commits else ""


def announce_dropped(invocation: LandContext, plan: PullPlan, names: str) -> None:
    """Tell the agents in the checkout which commits the pull has dropped. ``names`` is the result of `dropped`.

    A colleague's forced push may have removed those commits by mistake.
    """
    if not names:
        return
    text = (
        f"A pull has dropped {names} from {plan.local.shown}\n"
        f"A forced push had removed that from {plan.fetched.shown}. If work of yours is missing, tell the user."
    )
    # The pull has already succeeded, so a failure to send the message must not fail it.
    with suppress(SynapseError):
        people.notify(invocation, people.people_in(invocation, plan.local.root), text)


def _report_nothing_new(here: Checkout, pull: Pull, outcome: LandResult) -> None:
    outcome.status = Status.ALREADY
    if pull.is_fetched and files.written_at(f"{here.git_dir}/FETCH_HEAD") < time.time() - _FRESH_FETCH_S:
        outcome.notes.append("that goes by the last fetch. For newer commits, run this first: git fetch")


def _describe_pull(here: Checkout, plan: PullPlan) -> str:
    commits = texts.count(branches.count(here, f"{plan.local.commit}..{plan.fetched.commit}"), "new commit")
    if plan.method is Method.REBASE:
        return f"{commits}, with those of {plan.local.shown} rebased on top. Nothing is tested or pushed"
    if plan.method:
        return f"{commits}, by a merge. Nothing is tested or pushed"
    return f"{commits}, by a fast-forward"


def _short_ids(commits: Sequence[str]) -> str:
    return texts.few([commit[:10] for commit in commits])
