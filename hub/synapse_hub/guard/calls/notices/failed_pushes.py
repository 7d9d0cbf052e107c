"""When a push fails, say whose unfinished files the project's pre-push hook has seen. Git cannot know that."""

from __future__ import annotations

from contextlib import suppress

from synapse_git.agents import rights
from synapse_git.agents.rights import Relation
from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.work.checkout_work import names_of
from synapse_git.history.lines.writers import YOU
from synapse_git.repo import commit_lists, project_hooks, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.rules.model.scene import Guard, Scene
from synapse_hub.guard.rules.wording import phrases


def explain(guard: Guard, run: HookRun, intent: Intent) -> None:
    """Leave a notice once for each commit that a call has tried to push in vain."""
    directories = {step.directory for step in intent.steps if step.name == "git push" and step.directory}
    for directory in () if intent.background else directories:
        with suppress(CheckoutError):  # it only serves advice
            here = run.checkouts.around(directory)
            if not here or not project_hooks.has_push_checks(here) or not _is_unpushed(here):
                continue
            text = _describe_drafts(guard.scene(run.author, here), here)
            if text and guard.sessions.notices.first(run.agent, f"failed push {refs.head(here.git_dir)}"):
                guard.sessions.notices.add(run.agent, text)


def _is_unpushed(here: Checkout) -> bool:
    """The call's exit status would not tell, since agents pipe Git's output."""
    return not commit_lists.is_empty(here.root, "HEAD", "--not", "--remotes")


def _describe_drafts(scene: Scene, here: Checkout) -> str:
    paths_by_writer: dict[str, list[str]] = {}
    for path in sorted(scene.files_of(here, Relation.PERSONS, *rights.LIVE)):
        owners = scene.unfinished(here)[path].ownership.owners
        for name in names_of(owner for owner in owners if not owner.may_be(scene.agent)):
            paths_by_writer.setdefault("the user" if name == YOU else texts.said(name), []).append(path)
    if not paths_by_writer:
        return ""
    drafts = "; ".join(f"{phrases.paths(paths)} by {name}" for name, paths in paths_by_writer.items())
    return (
        f"The pre-push hook also sees uncommitted changes: {drafts}. If it has failed on those, leave them alone, and "
        "push when they are finished. To check your commits without them:  synapse-git alone --clean -- COMMAND"
    )
