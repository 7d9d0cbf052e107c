"""``land``: its options. The work is done in `synapse_git.landing`, and `land_report` prints it."""

from __future__ import annotations

from contextlib import nullcontext

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, UsageError
from synapse_git.cli.common import output, writing_spans
from synapse_git.cli.common.command import command, path, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.worktrees import land_options, land_report
from synapse_git.cli.worktrees.options import complete_branches, complete_refs
from synapse_git.landing import selection, turn
from synapse_git.landing.destinations import forges, proposal
from synapse_git.landing.destinations.local_main import LocalMain
from synapse_git.landing.model import branches, first_checkout
from synapse_git.landing.model.branches import Branch, Pull
from synapse_git.landing.model.invocation import Invocation
from synapse_git.landing.model.outcome import Status
from synapse_git.landing.stages import permission, remarks
from synapse_git.landing.stages.approval import LandingApproval
from synapse_git.landing.stages.combine import Method
from synapse_git.landing.stages.destination import Destinations
from synapse_git.repo import git, guard_settings, mainlines, remotes, settings
from synapse_git.repo.checkout import Checkout


@command()
@click.argument("names", nargs=-1, metavar="[BRANCH…]", type=path, shell_complete=complete_branches)
@click.option("--all", "everything", is_flag=True, help="Land every finished worktree, fewest conflicts first.")
@click.option("--pr/--no-pr", default=None, help="Push the branch and open a pull request, instead of moving main.")
@click.option("--merge", is_flag=True, help="Make a merge commit instead of rebasing.")
@click.option("--squash", is_flag=True, help="Make one commit of the branch instead of rebasing.")
@click.option(
    "--into", metavar="BRANCH", type=path, shell_complete=complete_refs, help="Land on this branch instead of its base."
)
@click.option("--draft", is_flag=True, help="Open the pull request as a draft.")
@click.option("--title", metavar="TEXT", type=text, help="The title of a new pull request.")
@click.option("--body-file", metavar="FILE", type=path, help="Read its description from FILE; - is standard input.")
@click.option("--remove", is_flag=True, help="Remove the worktree and the branch afterwards, unless somebody is in it.")
@click.option("--dry-run", is_flag=True, help="Show the plan, and change nothing.")
def land(
    context: Context,
    names: tuple[str, ...],
    everything: bool,
    pr: bool | None,
    merge: bool,
    squash: bool,
    into: str | None,
    draft: bool,
    title: str | None,
    body_file: str | None,
    remove: bool,
    dry_run: bool,
) -> int:
    """Test a branch with main, then merge it or open a pull request.

    It waits for other landings to finish, rebases the branch in its worktree, and runs the command in
    synapse.land.test there. If the tests pass, it moves main and its checkout to the tested commit. With --pr, or if
    synapse.land.by is pr, it tests against the remote's main and pushes the branch instead. A branch that fails is
    restored, and its agent is told. You can name a branch by its worktree's path. The exit status is 1 if a branch
    did not land.

    Uncommitted lines in main's checkout stay in place, if they merge cleanly with what lands. To pull while keeping
    uncommitted lines, fetch and then name the current branch's upstream, such as origin/main. That runs no tests, and
    pushes nothing.

    \b
      synapse-git land                  # the branch of this worktree
      synapse-git land --pr             # test it, push it, open a pull request
      synapse-git land login search     # these, in this order
      synapse-git land origin/main      # pull beneath uncommitted work
      synapse-git land --all --dry-run  # what would land, in which order
      synapse-git land --all --remove   # land all that are finished, and clean up
    """
    _check_combinations(names, everything=everything, merge=merge, squash=squash)
    here = context.checkout
    for warning in guard_settings.of(here).warnings:  # it refuses invalid settings
        output.message(warning)
    by_pr = _defaults_to_pr(here) if pr is None else pr
    first_checkout.locate(context)
    known = branches.read(here)
    if pull := _named_pull(context, known, names):
        if any((names[1:], pr, merge, squash, into, draft, title, body_file, remove)):
            alone = f"synapse-git land {texts.shell(pull.name)}"
            raise UsageError(f"a fetched branch lands alone, as the settings of Git say. Run: {alone}")
        return _land_upstream(context, pull, dry_run=dry_run)
    if not by_pr and (draft or title is not None or body_file is not None):
        raise UsageError("--draft, --title and --body-file are for a pull request. Add --pr")
    if (everything or len(names) > 1) and (title is not None or body_file is not None):
        raise UsageError("--title and --body-file are for one pull request. Name one branch")
    invocation = land_report.invocation(context, by_pr=by_pr)
    invocation.test_timeout_s()  # refuses an invalid setting before anything changes
    options = land_options.for_pull_request(context, title, body_file, draft=draft) if by_pr else None
    destinations = _destinations(context, invocation, known, into, options)
    main = destinations.local_name
    chosen = [*dict.fromkeys(selection.named(known, name, context.directory).name for name in names)]
    if main in chosen:
        raise UsageError(f"{repo_paths.show(main)} is the branch to land on. Name another: synapse-git land BRANCH")
    if not chosen and not everything:
        chosen = [selection.own_branch(here, known, main)]
    base = destinations.main() if by_pr else known[main]
    method = Method.MERGE if merge else Method.SQUASH if squash else Method.REBASE
    if dry_run:
        from synapse_git.landing import planning  # loads pygit2

        outcomes = planning.plan(invocation, chosen, destinations, predict=True, method=method)
        for outcome in outcomes:
            invocation.reporter.outcome(outcome)
    else:
        approval = LandingApproval(invocation, permission.Request(everything, into is not None, by_pr))
        approval.check_request([known[name] for name in chosen], destinations)
        with writing_spans.of_landing(context):
            outcomes = turn.land_all(invocation, chosen, destinations, method, approval, remove=remove)
    notes = remarks.on_all(invocation, base, outcomes)
    if dry_run and by_pr and not forges.is_any_installed(context.env):
        notes.append("neither gh nor glab is installed, so it would push, but open no pull request")
    if context.json:
        documents = [*map(land_report.document, outcomes)]
        output.structure({"main": main or base.name, "branches": documents, "notes": notes})
    else:
        land_report.closing_lines(outcomes, notes, base.name, by_pr=by_pr, with_summary=everything and not dry_run)
    return EXIT_REFUSED if any(outcome.status is Status.FAILED for outcome in outcomes) else 0


def _check_combinations(names: tuple[str, ...], *, everything: bool, merge: bool, squash: bool) -> None:
    if merge and squash:
        raise UsageError("--merge and --squash cannot be used together")
    if everything and names:
        raise UsageError("--all cannot be used with branch names")


def _named_pull(context: Context, known: dict[str, Branch], names: tuple[str, ...]) -> Pull | None:
    """Find the pull that one of ``names`` means. Raises: UsageError, for another remote branch."""
    here = context.checkout
    for name in names:
        if pull := selection.pull(here, known, name):
            return pull
        if not selection.find(known, name, context.directory) and git.commit_id(here.root, f"refs/remotes/{name}"):
            raise UsageError(
                f"{repo_paths.show(name)} is no local branch, nor the upstream of the current one. "
                f"To merge it: git merge {texts.shell_operand(name)}"
            )
    return None


def _land_upstream(context: Context, pull: Pull, *, dry_run: bool) -> int:
    invocation = land_report.invocation(context)
    with nullcontext() if dry_run else writing_spans.of_landing(context):
        outcome = turn.land_upstream(invocation, pull, dry_run=dry_run)
    invocation.reporter.outcome(outcome)
    if context.json:
        output.structure({"main": pull.local.name, "branches": [land_report.document(outcome)], "notes": []})
    return EXIT_REFUSED if outcome.status is Status.FAILED else 0


def _defaults_to_pr(here: Checkout) -> bool:
    """A mistyped setting must not move main. Raises: UsageError."""
    mode = remotes.landing_mode(here.settings)
    if mode not in (remotes.BY_PULL_REQUEST, remotes.LOCALLY):
        key = settings.LAND_BY.key
        raise UsageError(f"{key} = {texts.said(mode)} is neither pr nor local. Set it: git config {key} pr")
    return mode == remotes.BY_PULL_REQUEST


def _destinations(
    context: Context,
    invocation: Invocation,
    known: dict[str, Branch],
    into: str | None,
    options: proposal.Options | None,
) -> Destinations:
    """``options``: None for a local landing."""
    if options is None:
        if into:
            return LocalMain(invocation, land_options.local_base(context, known, into), is_named=True)
        return LocalMain(invocation, mainlines.read(context.checkout.common_dir).required_local_main(), is_named=False)
    from synapse_git.landing.destinations.pull_request import PullRequests  # a local landing starts sooner without it

    return PullRequests(invocation, land_options.remote_base(context, known, into) if into else None, options)
