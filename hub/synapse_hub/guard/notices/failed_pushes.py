"""Give an agent advice after its ``git push`` has failed.

The project's pre-push hook may have failed on somebody else's uncommitted changes, so the notice says whose they are.
Or the worktree may be behind the remote, and the notice says how to update it.
"""

from contextlib import suppress

from synapse_git.agents import rights
from synapse_git.agents.rights import Relation
from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.uncommitted.checkout_work import names_of
from synapse_git.history.lines.writers import YOU
from synapse_git.repo import commit_lists, operations, project_hooks, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.git_hooks.push_check import PUSH_HAS_RUN
from synapse_hub.guard.notices import worktree_notices
from synapse_hub.guard.rules.model.check_context import CheckContext, NewContext
from synapse_hub.guard.rules.wording import phrases
from synapse_hub.guard.sessions.registry import Sessions


def explain(sessions: Sessions, new_context: NewContext, run: HookRun, intent: Intent) -> None:
    """Queue a notice if the tool call tried to push and HEAD is still unpushed. Each commit gets at most one notice."""
    directories = {step.directory for step in intent.steps if step.name == "git push" and step.directory}
    has_landed = any(step.name == "synapse-git land" for step in intent.steps)
    # Our pre-push hook stores this key for the agent when it runs.
    push_has_run = sessions.notices.has_told(run.agent, PUSH_HAS_RUN)
    sessions.notices.forget_key(run.agent, PUSH_HAS_RUN)
    for directory in () if intent.background else directories:
        # This is only advice, so an error must not fail the hook.
        with suppress(CheckoutError):
            here = run.checkouts.around(directory)
            if not here:
                continue
            has_checks = project_hooks.has_push_checks(here)
            # A linked worktree may be behind the remote. A call that has already run `land` needs no advice to run it.
            may_be_behind = (
                here.git_dir != here.common_dir and not has_landed and not operations.is_applying(here.git_dir)
            )
            # In `pytest && git push`, the push never runs if the tests fail. Only our pre-push hook can tell whether it
            # ran, so rely on that hook where it is installed.
            may_be_behind = may_be_behind and (push_has_run or not here.guarded("pre-push"))
            if not (has_checks or may_be_behind) or not _is_unpushed(here):
                continue
            drafts = _describe_drafts(new_context(run.author, here), here) if has_checks else ""
            update = worktree_notices.after_rejection(sessions, run, here) if may_be_behind else ""
            text = drafts or update
            if text and sessions.notices.remember_if_new(run.agent, f"failed push {refs.head(here.git_dir)}"):
                sessions.notices.add(run.agent, text)


def _is_unpushed(here: Checkout) -> bool:
    """Return true if HEAD has commits that are on no remote.

    The call's exit status would not show a failed push, because agents pipe Git's output into other commands.
    """
    return not commit_lists.is_empty(here.root, "HEAD", "--not", "--remotes")


def _describe_drafts(ctx: CheckContext, here: Checkout) -> str:
    """Return a notice that lists the uncommitted changes of the user and of other running agents in ``here``, or ''."""
    paths_by_writer: dict[str, list[str]] = {}
    for path in sorted(ctx.files_of(here, Relation.USER_OR_ENDED, *rights.LIVE)):
        owners = ctx.unfinished(here)[path].ownership.owners
        for name in names_of(owner for owner in owners if not owner.may_be(ctx.agent)):
            paths_by_writer.setdefault("the user" if name == YOU else texts.safe(name), []).append(path)
    if not paths_by_writer:
        return ""
    drafts = "; ".join(f"{phrases.paths(paths)} by {name}" for name, paths in paths_by_writer.items())
    return (
        f"The pre-push hook also sees uncommitted changes: {drafts}. If it has failed on those, leave them alone, and "
        "push when they are finished. To check your commits without them:  synapse-git alone --clean -- COMMAND"
    )
