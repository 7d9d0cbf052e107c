"""Choose what to read in a project's clones, and store what is found in the project's ledger. Start at `scan`.

Usually only the files with Git's attribute ``lockable`` are read, in the clones that have such files. This module has
the exceptions. Only the project's worker calls it.
"""

from collections.abc import Sequence

from synapse_hub.core.claim import Claim
from synapse_hub.lockable import ledger_updates
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.ledger import Ledger
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.scope import Scope


def scan(state: ProjectState, fetched: OwnersWord, hints: Hints) -> None:
    """Read the clones, and store their unmerged changes and the merges that they show."""
    with state.lock:
        scope = _choose_files(state.ledger, fetched.own_claims)
        # A clone without lockable files may have a change under a lost claim, or have fetched the merge of a held file.
        reads_every_clone = bool(scope.lost) or any(has_reported_files(claim) for claim in fetched.claims)
        state.clones.observe(state.registered(), hints, scope, needs_all=reads_every_clone)
        for clone in state.clones.by_key.values():
            ledger_updates.note_merged(state.ledger, clone.here, clone.take_merged())


def _choose_files(ledger: Ledger, own_claims: Sequence[Claim]) -> Scope:
    """Return the files to read besides the usual ones. Mark the newly inherited files in the ledger.

    A file is "inherited" if this machine holds it, but no pass has seen its change, as after an upgrade. Any change of
    it then counts, even an old or untracked one.
    """
    ledger_updates.inherit_unseen(ledger, [claim for claim in own_claims if claim.is_lockable])
    return Scope(lost=_lost_explicit_claims(ledger), inherited=frozenset(ledger.inherited))


def _lost_explicit_claims(ledger: Ledger) -> list[Claim]:
    """Return the claims that the user has made with ``synapse-git claim``, and that have expired or were forced away.

    She gets an alert about each change under such a claim, whether its file is lockable or not.
    """
    lost_by_user = [end.claim for end in ledger.ends if end.is_alarming]
    # The files of a lost lockable claim are read anyway.
    return [claim for claim in lost_by_user if not claim.is_lockable]


def has_reported_files(claim: Claim) -> bool:
    """Return true for a lockable claim whose holder has reported her changes, so that their merge can be found."""
    return bool(claim.is_lockable and claim.report and claim.report.files)
