"""Mark the time spans in which `commit` and `land` may write files.

The edit history then knows that a file which changes at another time was not written by the command. See
`command_spans`.
"""

from contextlib import AbstractContextManager, nullcontext, suppress

from synapse_git.agents import agent_names
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common.context import Context
from synapse_git.history.attribution import command_spans
from synapse_git.history.storage import location
from synapse_git.repo import checkout, project_hooks
from synapse_git.repo.checkout import Checkout


def of_commit(context: Context, root: str) -> AbstractContextManager[None]:
    """Return a context manager that marks the span of a commit in the worktree at ``root``. Raises: CheckoutError.

    If the project has no Git hooks, a commit writes no files, and nothing is marked.
    """
    here = context.checkout if root == context.checkout.root else checkout.find(root, context.env)
    if project_hooks.configured(here.git_dir) or project_hooks.active(here):
        return _announced(context, here, "commit")
    return nullcontext()


def of_landing(context: Context) -> AbstractContextManager[None]:
    """Return a context manager that marks the span in which a branch is landed or pulled."""
    return _announced(context, context.checkout, "land")


def _announced(context: Context, here: Checkout, command: str) -> AbstractContextManager[None]:
    is_recorded = here.installed() or location.exists(location.folder(context.env, here.common_dir))
    if not is_recorded:
        return nullcontext()
    agent = ""
    if agent_names.by_agent(context.env):
        with suppress(SynapseError):  # then the span counts for every agent that runs this command
            agent = agent_names.who(None, context.hub, here.outer.git_dir)
    return command_spans.announced(here.common_dir, command, agent)
