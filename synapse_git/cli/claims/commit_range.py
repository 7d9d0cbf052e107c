"""Check whether a range of commits changes files that anybody in a team has claimed (``check --commits``).

A CI job runs this on a pull request. Only claims that were taken with ``claim`` count, and `recognition` lets the
holder's own changes pass. Start at `check`.
"""

from synapse_git.base import texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, UsageError
from synapse_git.claimed_work import recognition
from synapse_git.cli.common import path_display, patterns
from synapse_git.cli.common.context import Context
from synapse_git.repo import ancestry, git, mainlines, team_remotes
from synapse_git.repo.branch_refs import FETCHED
lazy from synapse_git.client import owner_connection


def check(context: Context, given: str, owner_url: str | None) -> int:
    """Check the net change of the range ``given``, print the verdict, and return the exit status.

    For ``A..B``, that is the change from the merge base of A and B to B. With ``owner_url``, the claims come from the
    team's owner (the hub that grants them), and this machine need not be in the team.
    """
    here, ends = context.checkout, patterns.ends_of_range(given)
    if not ends:
        raise UsageError("--commits takes a range, such as: synapse-git check --commits origin/main..HEAD")
    # `prefix` is set in a submodule, whose commits are not those of the team's repository. `project` is the team.
    if here.prefix or not (owner_url or here.project()):
        raise CheckoutError("this repository is in no team, so it knows no claims to check. See: synapse-git doctor")
    start, end = (_commit(here.root, name) for name in ends)
    if not (base := ancestry.merge_base(here.root, start, end)):
        raise CheckoutError(f"{texts.safe(given)} has no merge base. In a shallow clone, run: git fetch --unshallow")
    if base == end:
        raise UsageError(f"{texts.safe(given)} has no commits, so nothing was checked. Name the base first")
    # A change that is already on a long-lived branch passes. A job may have checked out the pull request itself, so
    # neither the checked-out branch nor its `.synapse.toml` may decide which branches are long-lived.
    lines = mainlines.read(here.common_dir, ignores_checkout=True)
    remote = next(iter(team_remotes.names(here, lines)), "origin")
    # The start of the range may be any commit, so the updated branch has no name.
    update = recognition.Update.of(lines, f"{FETCHED}{remote}/", "", start, end)._replace(old=base)
    if owner_url:
        listing = owner_connection.read_claims(owner_url, context.env)
    else:
        listing = context.query("/v2/claims", namespace=here.namespace(), machines="all").document
    # Do not use `git.offline` here: a runner's partial clone may have to fetch the files that are compared.
    repository = git.Access(git.scrubbed(context.env), ("-C", here.common_dir))
    found = recognition.trespasses(repository, update, listing["claims"])
    verdict = recognition.verdict(found) | {"seq": listing["seq"], "now": listing["now"]}
    if found:
        context.answer(verdict, "\n".join(texts.refusal(path_display.for_reader(context, verdict))))
        return EXIT_REFUSED
    context.answer(verdict, f"free: {texts.safe(given)} changes no claimed file, except as its holder has")
    return 0


def _commit(root: str, name: str) -> str:
    if commit := git.commit_id(root, name):
        return commit
    raise UsageError(f"{texts.safe(name)} is not a commit in this clone. Check its spelling, or fetch it")
