"""Recognise Git commands that delete nothing, but cut commits off from their branch or their history.

`likely_accidents` refuses each of them once.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.agents.rights import Relation
from synapse_git.base import texts
from synapse_git.repo import checkout, operations, partial_clones, refs
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.denial import Explanation
from synapse_hub.guard.line_authors.git_operation import rebase_key
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.shell.git.git_words import GitWords, invocation
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.effects import OWN_COMMIT, Commits, GivesUp, MovesHead, Step

_SHALLOW_OPTIONS = ("depth", "deepen", "shallow-since", "shallow-exclude")


class Accident(NamedTuple):
    """A likely accident. ``key`` identifies it, so that the agent is warned only once."""

    key: str
    explanation: Explanation


def find(ctx: CheckContext) -> Iterator[Accident]:
    """Yield the accidents among the steps of the call. Raises: CheckoutError."""
    for index, step in enumerate(ctx.steps):
        earlier = [before for before in ctx.steps[:index] if before.directory == step.directory]
        commits = _commits(step) and not _leaves_bisection(earlier)
        # After `git init`, the fetch goes into a new repository inside the checkout.
        limits_depth = _limits_depth(step) and not any(before.name == "git init" for before in earlier)
        if (commits or limits_depth) and step.directory and (here := ctx.checkout(step.directory)):
            yield from _commit_in_bisection(ctx, here, step) if commits else _first_shallow_fetch(here, step)


def _commits(step: Step) -> bool:
    return step.name == OWN_COMMIT or any(isinstance(effect, Commits) for effect in step.effects)


def _leaves_bisection(steps: Sequence[Step]) -> bool:
    """Return true if the steps end a bisection, or move HEAD. The rules for those commands then apply."""
    return any(isinstance(effect, GivesUp | MovesHead) for step in steps for effect in step.effects)


def _limits_depth(step: Step) -> bool:
    if step.name not in ("git fetch", "git pull"):
        return False
    return GitWords(invocation(ShellCommand([*step.words], step.directory)), ()).has(*_SHALLOW_OPTIONS)


def _commit_in_bisection(ctx: CheckContext, here: Checkout, step: Step) -> Iterator[Accident]:
    """Find a commit on the old commit that somebody else's bisection has checked out."""
    operation = operations.unfinished(here.git_dir)
    if not operation or operation.command != "bisect" or refs.branch(here.git_dir):
        return
    key = rebase_key(here.git_dir)
    owner = ctx.maker(here, "rebase", key)
    if owner.relation is Relation.OWN:
        return
    who = texts.safe(owner.name or owner.ended) or "the user"
    start = texts.safe(operations.return_ref(here.git_dir).removeprefix(LOCAL))
    program = "git" if ctx.place(here).is_current else f"git -C {texts.shell(here.root)}"
    reason = f"{step.name} would put your commit on no branch: {who} has left {start} for a bisection."
    way = f"If the bisection is over, go back before you commit:  {program} bisect reset"
    yield Accident(f"commit during {key}", Explanation(reason, (way,)))


def _first_shallow_fetch(here: Checkout, step: Step) -> Iterator[Accident]:
    """Find a fetch that would make a full clone shallow, and with it the other worktrees."""
    if partial_clones.is_shallow(here.common_dir) or len(checkout.all_git_dirs(here.common_dir)) == 1:
        return
    reason = (
        f"{step.name} would make this full clone shallow, in all its worktrees. "
        "Git could then no longer merge or compare some of their branches."
    )
    way = "Fetch without a limit on the history. Git downloads only the commits that the clone lacks."
    yield Accident(f"shallow fetch in {here.common_dir}", Explanation(reason, (way,)))
