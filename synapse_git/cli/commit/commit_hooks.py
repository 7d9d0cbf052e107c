"""Run the project's pre-commit hook for `commit`, and explain a failure.

The checkout may also contain other writers' uncommitted changes, which the hook could fail on or stage. So the hook can
run in a private copy of the checkout that lacks those changes.
"""

from collections.abc import Mapping, Sequence

from synapse_git.base.errors import Refused
from synapse_git.changes.commit.committing import CommitResult, CommitSetup, HookResult, StagedCommit
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork, names_of
from synapse_git.cli.common import output, progress_line, work_access
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import Chosen
from synapse_git.repo import project_hooks
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.isolation.hooks import pre_commit

_MOST_LEFT_OUT = 8
_FAILED = "git commit failed. Nothing was committed, and the index is unchanged"


def run_in_copy(context: Context, commit: StagedCommit) -> HookResult | None:
    """Run the pre-commit hook in a private copy. Return None if the project has no such hook.

    This is the callback for `CommitSetup.pre_commit`. Raises: CheckoutError.
    """
    here = _checkout(commit.work)
    if not _has_hook(here, commit.env):
        return None
    return pre_commit.run(here, commit, progress_line.shown(context.env), _note)


def needs_repeat(work: CheckoutChanges, invocation: CommitSetup, outcome: CommitResult) -> bool:
    """Return true if the commit should be tried again with the hook in a private copy.

    That is so if the hook has staged other writers' changes in the checkout, and the copy has not been tried yet.
    Raises: CheckoutError.
    """
    is_stopped = outcome.status > 0 and bool(outcome.staged_whole)
    has_tried = invocation.always_in_copy or outcome.hook is not None
    if not is_stopped or has_tried or "--no-verify" in invocation.options:
        return False
    return _has_hook(_checkout(work), invocation.env)


def mention_repeat(outcome: CommitResult) -> None:
    staged = output.listed(outcome.staged_whole)
    _note(
        f"that attempt was stopped, since the hook has staged others' changes in {staged}. "
        "Ignore its advice. Trying again, with the hook in a private copy"
    )


def mention_misplaced(outcome: CommitResult) -> None:
    if outcome.misplaced:
        output.message(
            f"warning: a hook may have put others' lines back in the wrong place in {output.listed(outcome.misplaced)}."
            " Check: git diff"
        )


def refusal(context: Context, outcome: CommitResult, chosen: Chosen) -> Refused:
    """Explain why the hook or Git has made no commit."""
    detail, fix = _FAILED, ""
    # `outcome.hook` is set only if the pre-commit hook ran in the private copy. `drafts` are the files with other
    # writers' changes, which may have made the hook fail in the checkout.
    if outcome.hook and outcome.hook.status:
        detail, fix = _failure_in_copy(outcome.hook)
    elif outcome.staged_whole:
        detail = (
            f"a hook has staged all of {output.listed(outcome.staged_whole)}, other writers' lines included. "
            "Nothing was committed"
        )
        fix = "Repeat the command when they have committed, or change the hook so that it does not run git add"
    elif outcome.drafts:
        fix = (
            f"Others have unfinished changes: {_by_writer(context, outcome.drafts, chosen)}. If a hook has failed on "
            "those, leave them alone, and repeat the command when they are finished. "
            "To check only yours: synapse-git alone -- COMMAND"
        )
    return Refused(output.problem("", detail) | {"fix": fix})


def _failure_in_copy(hook: HookResult) -> tuple[str, str]:
    """Return two texts about a hook that failed in the private copy: what has happened, and what to do."""
    if hook.cleared:
        detail = (
            f"the pre-commit hook has emptied or deleted {output.listed(hook.cleared)} in a private copy. "
            "Nothing was committed, and your files are unchanged"
        )
        return (
            detail,
            f"If that change is right, make it yourself and repeat the command. {_explain_what_copy_lacks(hook)}",
        )
    if hook.fixed:
        detail = f"the pre-commit hook has changed {output.listed(hook.fixed)}, and failed. Nothing was committed"
        return detail, "Its fixes are in your files. Mend whatever else it reports, and repeat the command"
    return (
        _FAILED,
        f"The pre-commit hook has failed in a private copy. Mend what it reports. {_explain_what_copy_lacks(hook)}",
    )


def _explain_what_copy_lacks(hook: HookResult) -> str:
    """Say why a hook that works in the checkout may fail in the copy, and how to give it what it needs."""
    gaps = (
        "The copy lacks the others' uncommitted changes, untracked code, some ignored folders, "
        "and anything beside the project."
    )
    if hook.left_out:
        gaps += f" It did not get {output.listed(hook.left_out, most=_MOST_LEFT_OUT)}."
    return (
        f"{gaps} If the hook needs an untracked or ignored path, list it in .worktreeinclude. "
        "For a path outside the project, the hook must use an absolute path"
    )


def _by_writer(context: Context, drafts: Sequence[FileWork], chosen: Chosen) -> str:
    """List the files in ``drafts`` for each writer who is not ``chosen``, as in ``a.py by ana; b.py by ben``."""
    paths: dict[str, list[str]] = {}
    for file in drafts:
        for name in names_of(file.others(chosen)):
            paths.setdefault(name, []).append(file.path)
    return "; ".join(f"{output.listed(paths[name])} by {work_access.label(context, name)}" for name in paths)


def _checkout(work: CheckoutChanges) -> Checkout:
    return Checkout(work.tree.root, work.tree.git_dir, work.tree.common_dir, {})


def _has_hook(here: Checkout, env: Mapping[str, str]) -> bool:
    """Return true if Git will run a pre-commit hook that we can find."""
    # If the environment overrides `core.hooksPath`, Git looks elsewhere than at the project's script. Then only hooks
    # that are defined in Git's settings count.
    settings = (value for name, value in env.items() if name.startswith("GIT_CONFIG_"))
    if any(project_hooks.KEY in setting.lower() for setting in settings):
        return bool(project_hooks.commands_for(here, "pre-commit"))
    return project_hooks.exists(here, "pre-commit")


def _note(text: str) -> None:
    output.message(f"note: {text}")
    output.flush()
