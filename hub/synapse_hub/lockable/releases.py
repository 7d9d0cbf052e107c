"""Keep the files that somebody on this machine releases from being claimed again. Start at `before_release`.

Ana releases a picture that she has changed. Her change still exists, so the next pass would claim the picture again.
The ledger therefore records the release, with the versions that the picture has at that moment.
"""

from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_hub import hook_patience
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import ReleaseClaim
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable.known_claims import is_colleagues
from synapse_hub.lockable.reconciled_projects import ReconciledProjects


def before_release(projects: ReconciledProjects, command: ReleaseClaim, claim: Claim) -> None:
    """Record a release of ``claim`` that is about to be decided. This may wait for a pass."""
    project = projects.get(claim.namespace)
    if not project or not project.state.clones.with_lockable or not _gives_up_changes(command, claim):
        return
    # A `synapse-git run` may have written a file just now.
    project.worker.note_missed_saves()
    hook_patience.wait(project.worker.wait_until_finished)
    cause = EndCause.FORCED if command.force else EndCause.RELEASED
    project.state.note_end(_released_part(command, claim), cause)
    project.state.save()


def _gives_up_changes(command: ReleaseClaim, claim: Claim) -> bool:
    """Return true if, after this release, this machine must not claim the files again for their present changes."""
    if is_colleagues(claim):
        return False
    if command.force:
        return True
    # When a claim from `synapse-git claim` is released, its changed lockable files get a lockable claim instead.
    return claim.is_lockable and command.agent == claim.holder


def _released_part(command: ReleaseClaim, claim: Claim) -> Claim:
    if not command.paths:
        return claim
    return replace(claim, paths=tuple(repo_paths.paths_to_wire(command.paths)))
