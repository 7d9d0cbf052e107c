"""Tell an agent which commits of other agents its push carries. The push is never refused.

Say Ana leaves the shared checkout on her branch, and Ben runs ``git switch -c footer``. His branch begins on hers, so
his pull request has her commits, even if she has already pushed them to her own branch.
"""

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.repo import commit_lists, mainlines
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.authorship import MadeBy
from synapse_hub.guard.rules.model.check_context import CheckContext

_MAX_COMMITS = 200


def tell(ctx: CheckContext, here: Checkout, branch: str, old: str, new: str) -> None:
    """Queue a notice if the push from ``old`` to ``new`` adds other agents' commits to the remote's ``branch``.

    Commits that a long-lived branch of the remote has are left out. Raises: CheckoutError.
    """
    long_lived = mainlines.read(here.common_dir).by_name.values()
    long_lived_tips = [mainline.remote.commit for mainline in long_lived if mainline.remote]
    added = commit_lists.describe(here.root, new, "--not", old, *long_lived_tips, limit=_MAX_COMMITS, missing="skip")
    carried = []
    for commit in added:
        # A rebase copies a commit, and the copy counts as made by whoever has rebased. So ask who made the original.
        original = ctx.authorship.originals(here, [commit.id])[0]
        made = ctx.authorship.author(here, "commit", original)
        if _is_by_another_agent(made, ctx.agent):
            carried.append(f'"{texts.safe(commit.subject)}" by {texts.safe(made.name)}')
    if carried:
        notice = f"Your push to {repo_paths.show(branch)} includes commits of other agents: {texts.few(carried)}."
        ctx.sessions.notices.add(ctx.agent, f"{notice} If they do not belong on that branch, tell the user.")


def _is_by_another_agent(made: MadeBy, pusher: str) -> bool:
    # `agent` is also empty for an ended session whose name has been freed.
    is_by_user = not made.agent and not made.by_session
    if is_by_user:
        return False
    # A `successor` is a session that has taken over the maker's task.
    responsible = made.successor or made.name
    # An agent and its subagent are "related". Two subagents of one agent are not.
    return not agent_names.related(responsible, pusher)
