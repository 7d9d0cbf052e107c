"""Tell whether `alone` has tested what `commit` has just committed."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.changes.commit.committing import Outcome, Part
from synapse_git.changes.turns.chosen_turns import TurnWork
from synapse_git.changes.work.checkout_work import Work
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.isolation.alone import places

_COMMAND = "synapse-git alone --clean -- COMMAND"
_NEVER_RUN = (
    f"That version may be untested. Tests in the checkout also see the uncommitted changes. To test it:  {_COMMAND}"
)


def note(context: Context, work: Work, names: Sequence[str], parts: Sequence[Part], outcome: Outcome) -> str:
    """Word the note. A commit of whole files gets one only if other commits have overtaken a run that passed."""
    tree = work.tree
    is_partial = any(part.partial for part in parts)
    if isinstance(work, TurnWork) or not places.existing(context.env, tree.common_dir, tree.root, names):
        return _NEVER_RUN if is_partial else ""
    from synapse_git.isolation.alone import private_copy  # slow to load

    run = private_copy.last_run(tree, names, parts, context.env)
    if run and not run.status and not run.is_of_earlier_work:
        paths = private_copy.committed_since(run, tree, outcome.old_head, outcome.commit)
        if paths:
            return (
                f"This commit may be untested: other commits have changed {output.listed(paths)} since `alone` began. "
                f"To test it:  {_COMMAND}"
            )
    if not is_partial:
        return ""
    if run is None:
        return _NEVER_RUN
    if run.status and run.is_current:
        return f"warning: the last `alone` failed on these very files, with status {run.status}."
    if run.status:
        return (
            f"warning: the last `alone` failed with status {run.status}, and the files have changed since. "
            f"To test the commit:  {_COMMAND}"
        )
    if run.is_current:
        return "The committed files are the ones that `alone` ran on."
    return (
        "That version may be untested: a commit or an edit has changed these files since `alone` passed. "
        f"To test it:  {_COMMAND}"
    )
