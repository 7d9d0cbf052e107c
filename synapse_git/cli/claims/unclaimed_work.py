"""Let an agent hand over uncommitted changes for which it has no claim.

`handoff` transfers changes by transferring a claim. An edit usually takes a claim automatically, but neither edits nor
package installs claim a manifest or a lock file. An agent that has changed only such files would have nothing to hand
over.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from synapse_git.base import repo_paths
from synapse_git.base.constants import AUTOMATIC_TTL_SECONDS
from synapse_git.base.errors import SynapseError
from synapse_git.changes.uncommitted.checkout_work import written_by
from synapse_git.cli.common import own_claims, work_access
from synapse_git.cli.common.context import Context
from synapse_git.client import claiming, hub_client


@contextmanager
def claimed(context: Context) -> Iterator[None]:
    """If the agent has changes but no claim, give it an automatic claim for the block to hand over.

    Handing over an automatic claim transfers all of the agent's uncommitted lines. If the block fails, the claim is
    released.

    Raises: SynapseError.
    """
    paths = _unclaimed_paths(context)
    if not paths:
        yield
        return
    here = context.checkout
    # The prefix of the task's ID marks the claim as automatic.
    task_id = claiming.RESERVATION + os.urandom(4).hex()
    task = {"agent": context.agent, "namespace": here.namespace(), "task_id": task_id}
    scope = {"worktree": here.tree(), "paths": [repo_paths.to_wire(here.spell(path)) for path in paths]}
    context.command("/v2/claim", {**task, **scope, "ttl_s": AUTOMATIC_TTL_SECONDS})
    try:
        yield
    except BaseException:
        with suppress(SynapseError):
            context.command("/v2/release", task)
        raise


def _unclaimed_paths(context: Context) -> list[str]:
    """Return the files that the calling agent has changed, or [] if it already has a claim to hand over."""
    # Inside a `run`, which sets SYNAPSE_TASK, `handoff` refers to the run's claim.
    if not context.checkout_if_any or context.env.get("SYNAPSE_TASK"):
        return []
    agent = work_access.acting_agent(context)
    if not agent or own_claims.claims_here(context) or own_claims.names_here(context):
        return []
    with work_access.open_work(context) as work:
        # Count lines that were handed over as changes of the agent that has them now.
        work.set_viewpoint(work_access.viewpoint(context))
        changed = [file.path for file in work.files() if any(map(written_by(agent), file.owners))]
    # Leave out the files that somebody else holds, such as the recipient of an earlier handoff.
    here = context.checkout
    verdict = hub_client.judge(context.hub, context.agent, here.namespace(), here.tree(), map(here.spell, changed))
    held = [*claiming.paths_of(claim) for claim in verdict.document["conflicts"]]
    return [path for path in changed if not any(repo_paths.covers(other, here.spell(path)) for other in held)]
