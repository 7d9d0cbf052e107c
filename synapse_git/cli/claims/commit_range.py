"""Check a range of commits against the explicit claims of all machines in a team (``check --commits``)."""

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, UsageError
from synapse_git.cli.common import path_display, patterns
from synapse_git.cli.common.context import Context
from synapse_git.repo import ancestry, file_versions, git

# This many files fit into the body of a request.
_BATCH = 1000


def check(context: Context, given: str) -> int:
    """Compare the end of the range with its merge base, print the verdict, and return the exit status."""
    here, ends = context.checkout, patterns.ends_of_range(given)
    if not ends:
        raise UsageError("--commits takes a range, such as: synapse-git check --commits origin/main..HEAD")
    if here.prefix or not here.project():
        raise CheckoutError("this repository is in no team, so it knows no claims to check. See: synapse-git doctor")
    start, end = (_commit(here.root, name) for name in ends)
    if not (base := ancestry.merge_base(here.root, start, end)):
        raise CheckoutError(f"{texts.safe(given)} has no merge base. In a shallow clone, run: git fetch --unshallow")
    files = [(repo_paths.to_wire(path), mode, oid) for path, mode, oid in file_versions.changed(here.root, base, end)]
    question = {"agent": context.agent, "namespace": here.namespace(), "paths": []}
    for first in range(0, len(files) or 1, _BATCH):
        verdict = context.command("/v2/guard", question | {"files": files[first : first + _BATCH]}).document
        if verdict["verdict"] == "refuse":
            context.answer(verdict, "\n".join(texts.refusal(path_display.for_reader(context, verdict))))
            return EXIT_REFUSED
    context.answer(verdict, f"free: {texts.safe(given)} changes no claimed file, except as its holder has")
    return 0


def _commit(root: str, name: str) -> str:
    if commit := git.commit_id(root, name):
        return commit
    raise UsageError(f"{texts.safe(name)} is not a commit in this clone. Check its spelling, or fetch it")
