"""Check whether a range of commits changes files that anybody in a team has claimed (``check --commits``).

A CI job runs this on a pull request. Only claims that were taken with ``claim`` count, and `recognition` lets the
holder's own changes pass. Start at `check`.
"""

from typing import Any

from synapse_git.base import texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, UsageError
from synapse_git.claimed_work import recognition
from synapse_git.claimed_work.recognition import Update
from synapse_git.cli.common import path_display, patterns
from synapse_git.cli.common.context import Context
from synapse_git.repo import ancestry, git, mainlines, team_remotes
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.client import owner_connection


def check(context: Context, given: str, owner_url: str | None) -> int:
    """Check the net change of the range ``given``, print the verdict, and return the exit status.

    For ``A..B``, that is the change from the merge base of A and B to B. With ``owner_url``, the claims come from the
    team's owner (the server, or "hub", that grants them), and this machine need not be in the team.
    """
    here = context.checkout
    ends = patterns.ends_of_range(given)
    if not ends:
        raise UsageError("--commits takes a range, such as: synapse-git check --commits origin/main..HEAD")
    _require_teams_repository(here, owner_url)
    start, end = (_commit(here.root, name) for name in ends)
    update = _update(here, given, start, end)
    listing = _list_claims(context, owner_url)
    # Do not use `git.offline` here: a runner's partial clone may have to fetch the files that are compared.
    repository = git.Access(git.scrubbed(context.env), ("-C", here.common_dir))
    found = recognition.trespasses(repository, update, listing["claims"])
    verdict = recognition.verdict(found) | {"seq": listing["seq"], "now": listing["now"]}
    if found:
        context.answer(verdict, "\n".join(texts.refusal(path_display.for_reader(context, verdict))))
        return EXIT_REFUSED
    context.answer(verdict, f"free: {texts.safe(given)} changes no claimed file, except as its holder has")
    return 0


def _require_teams_repository(here: Checkout, owner_url: str | None) -> None:
    """Raise `CheckoutError` unless a team's claims apply to the commits of this checkout."""
    # `prefix` is set in a submodule. Claims name the superproject's paths, which the submodule's commits lack.
    if here.prefix:
        raise CheckoutError(
            "this is a submodule, and --commits checks only the commits of the team's own repository. "
            "Run it in the superproject"
        )
    if not owner_url and not here.project():
        raise CheckoutError("this repository is in no team, so it knows no claims to check. See: synapse-git doctor")


def _update(here: Checkout, given: str, start: str, end: str) -> Update:
    """Describe the range as the change that merging ``end`` would make to a branch that is at ``start``."""
    merge_base = ancestry.merge_base(here.root, start, end)
    if not merge_base:
        raise CheckoutError(f"{texts.safe(given)} has no merge base. In a shallow clone, run: git fetch --unshallow")
    if merge_base == end:
        raise UsageError(f"{texts.safe(given)} has no commits, so nothing was checked. Name the base first")
    # A change passes if it is already on a long-lived branch, such as main. A job may have checked out the pull request
    # itself, so neither the checked-out branch nor its `.synapse.toml` may decide which branches are long-lived.
    branches = mainlines.read(here.common_dir, ignores_checkout=True)
    remotes = team_remotes.names(here, branches)
    remote = remotes[0] if remotes else "origin"
    # The start of the range may be any commit, so the target branch has no name.
    as_push = Update.of(branches, f"{FETCHED}{remote}/", target="", old=start, new=end)
    return as_push._replace(old=merge_base)


def _list_claims(context: Context, owner_url: str | None) -> dict[str, Any]:
    """Return the team's claims as a hub's JSON: from the owner at ``owner_url``, or else from this machine's hub."""
    if owner_url:
        return owner_connection.read_claims(owner_url, context.env)
    return context.query("/v2/claims", namespace=context.checkout.namespace(), machines="all").document


def _commit(root: str, name: str) -> str:
    if commit := git.commit_id(root, name):
        return commit
    raise UsageError(f"{texts.safe(name)} is not a commit in this clone. Check its spelling, or fetch it")
