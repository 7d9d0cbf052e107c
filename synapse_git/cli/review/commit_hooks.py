"""The project's pre-commit hook in `commit`: where it runs, and what to say if it fails."""

from __future__ import annotations

from synapse_git.base.errors import Refused
from synapse_git.changes.commit.committing import HookResult, Outcome, StagedCommit
from synapse_git.cli.common import output, progress_line
from synapse_git.cli.common.context import Context
from synapse_git.repo import project_hooks
from synapse_git.repo.checkout import Checkout


def run_in_copy(context: Context, commit: StagedCommit) -> HookResult | None:
    """This is `Invocation.pre_commit`. Raises: CheckoutError."""
    tree = commit.work.tree
    here = Checkout(tree.root, tree.git_dir, tree.common_dir, {})
    is_redirected = any(
        name.startswith("GIT_CONFIG_") and project_hooks.KEY in value.lower() for name, value in commit.env.items()
    )
    if is_redirected or not project_hooks.script_for(here, "pre-commit"):
        return None
    from synapse_git.isolation.hooks import pre_commit  # slow to load

    return pre_commit.run(here, commit, progress_line.shown(context.env), _note)


def refusal(outcome: Outcome) -> Refused:
    """Explain why the hook or Git has made no commit."""
    detail, fix = "git commit failed. Nothing was committed, and the index is unchanged", ""
    if outcome.staged_whole:
        detail = (
            f"a hook has staged all of {output.listed(outcome.staged_whole)}, other writers' lines included. "
            "Nothing was committed"
        )
        fix = "Run the hook's checks yourself and add --no-verify, or change the hook so that it does not run git add"
    elif outcome.fixed:
        detail = f"the pre-commit hook has changed {output.listed(outcome.fixed)}, and failed. Nothing was committed"
        fix = "Its fixes are in your files. Mend whatever else it reports, and repeat the command"
    elif outcome.drafts:
        fix = (
            f"If a hook has failed on {output.listed(outcome.drafts)}: that has others' unfinished changes, so leave "
            "it alone. To check only yours: synapse-git alone -- COMMAND"
        )
    return Refused(output.problem("", detail) | {"fix": fix})


def _note(text: str) -> None:
    output.message(f"note: {text}")
    output.flush()
