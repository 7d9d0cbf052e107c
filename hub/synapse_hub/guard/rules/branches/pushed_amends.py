"""Detect that an agent is about to amend a commit that has already been pushed.

A later pull would merge the original commit back in. Agents make this mistake in two ways. In a shared checkout, any
push publishes everybody's commits, so Ana may not know that Ben's push has published hers. And after a conflict or a
failed commit hook, an agent may believe that HEAD is its own commit, although that commit was never made.
"""

from collections.abc import Iterator

from synapse_git.repo import ancestry, git, mainlines, operations, remotes
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.commands.own_commands import COMMIT
from synapse_hub.guard.rules.head import named_commits
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import MainAmend, PushedAmend
from synapse_hub.guard.rules.model.owners import OWN
from synapse_hub.shell.model.effects import Effect, ForcePushes, Lands, Merges, MovesHead, Step


def note_push(ctx: CheckContext, here: Checkout, commit: str, branch: str) -> None:
    """Record that the agent pushes ``commit`` to a remote's ``branch``."""
    ctx.authorship.record(here, "push", [_push_key(commit, branch)], ctx.agent)


def find(ctx: CheckContext, here: Checkout) -> Iterator[PushedAmend | MainAmend]:
    """Check the current command if it amends a commit. Raises: CheckoutError."""
    if ctx.current.name in ("git commit", COMMIT):
        yield from _of_somebody_else(ctx, here)
        yield from _of_own(ctx, here)


def _of_somebody_else(ctx: CheckContext, here: Checkout) -> Iterator[MainAmend]:
    """Find an amend of somebody else's commit that the remote's main has, unless HEAD is on main."""
    # Unlike `expected_refs`, `refs` does not assume that the first commit in `git commit || git commit --amend` is
    # made.
    line = ctx.refs(here)
    commit = line.head.commit
    # Skip a HEAD that the command line has yet to commit (it then has a `parent`), or that cannot be predicted.
    if not commit or line.head.parent or not line.head.is_exact or not line.is_certain:
        return
    maker = ctx.maker(here, "commit", commit)
    main = None if maker == OWN else mainlines.read(here.common_dir).main
    if main is None or main.remote is None:
        return
    is_on_main = line.current == (main.local.short if main.local else main.name)
    if is_on_main or not ancestry.contains(here.root, main.remote.commit, commit):
        return
    stopped = operations.unfinished(here.git_dir)
    operation = stopped.command if stopped and stopped.is_applying else ""
    if operation and any(_continues_or_ends(step, operation) for step in ctx.earlier):
        return  # by the time of the amend, HEAD will be at a commit that cannot be predicted
    (named,) = named_commits.of_others(here, {commit: maker})
    yield MainAmend(named, main.remote.short, operation, ctx.place(here))


def _continues_or_ends(step: Step, operation: str) -> bool:
    """Return true if ``step`` continues or ends the stopped ``operation``, such as a rebase."""
    return step.name.startswith(f"git {operation}") or any(isinstance(effect, Lands) for effect in step.effects)


def _of_own(ctx: CheckContext, here: Checkout) -> Iterator[PushedAmend]:
    """Find an amend of the agent's own pushed commit, if a pull follows or the agent may not know of the push."""
    line = ctx.expected_refs(here)
    commit = line.head.commit
    # Skip a detached HEAD, and one that the command line has yet to commit or that cannot be predicted.
    if not line.current or not commit or line.head.parent or not line.head.is_exact:
        return
    upstream = remotes.upstream(here.common_dir, line.current)
    if upstream is None or upstream.name != line.current or not git.commit_id(here.root, upstream.ref):
        return
    if not ancestry.contains(here.root, upstream.ref, commit):
        return
    makers = [ctx.maker(here, "commit", original) for original in ctx.authorship.originals(here, [commit])]
    later = [*step.effects for step in ctx.later_steps()]
    # Other rules cover the commits of others, and forced pushes.
    if OWN not in makers or any(isinstance(effect, ForcePushes) for effect in later):
        return
    if any(_pulls(effect, upstream.short) for effect in later) or _is_unaware(ctx, here, commit, upstream):
        yield PushedAmend(commit, upstream.short)


def _is_unaware(ctx: CheckContext, here: Checkout, commit: str, upstream: remotes.RemoteBranch) -> bool:
    """Return true if the agent may believe that the commit is unpushed.

    An agent that knows of the push is likely to follow the amend with a forced push.
    """
    key = _push_key(commit, upstream.name)
    if ctx.maker(here, "push", key) == OWN:
        return False
    if ctx.authorship.author(here, "push", key).by_session:
        return True
    # No agent session made the push. A user who has pushed a feature branch often asks for an amend, so only a main
    # branch counts.
    return mainlines.read(here.common_dir).of_ref(upstream.ref) is not None


def _pulls(effect: Effect, upstream: str) -> bool:
    match effect:
        case MovesHead("pull"):
            return True
        case Lands(names=names) | Merges("merge", names):
            return not {upstream, "@{u}", "@{upstream}"}.isdisjoint(names)
        case _:
            return False


def _push_key(commit: str, branch: str) -> str:
    return f"{commit} {branch!a}"  # a branch's name need not be UTF-8
