"""List the user's uncommitted files, lockable or not, that may need an alert. Start at `at_risk`.

Such a file needs one if a colleague on another machine holds it, or if the user's own claim on it has ended.
"""

from collections.abc import Iterable

from synapse_hub.core.claim import Claim
from synapse_hub.lockable.files_at_risk import FileAtRisk
from synapse_hub.lockable.known_claims import is_colleagues
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.surroundings import Surroundings


def at_risk(state: ProjectState, around: Surroundings, claims: Iterable[Claim]) -> list[FileAtRisk]:
    """Return the user's files. Without a colleague's claim or an ended one, none is at risk, and none is read."""
    if not state.ledger.ends and not any(is_colleagues(claim) for claim in claims):
        return []
    edited = around.users_files(state.repositories())
    return [file for file in edited if not _is_merged(state, root=file.root, git_path=file.file)]


def _is_merged(state: ProjectState, root: str, git_path: str) -> bool:
    """Return true if a file differs from HEAD only by what is merged, as after ``git reset --soft``."""
    clones = state.clones.by_key.values()
    return any(clone.checkouts.has_only_merged_versions(root, git_path) for clone in clones)
