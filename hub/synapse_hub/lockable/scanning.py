"""Read a project's clones, and update the ledger, which is what this machine stores about it. Start at `scan`.

Usually a scan reads only the files with Git's attribute ``lockable``, in the clones that have such files. There are two
exceptions:

- Ana has run ``synapse-git claim src``, and a colleague has forced that claim away. She gets an alert about each of her
  changes in ``src``. So those files are read in all her clones, although they lack the attribute.
- Somebody holds logo.psd, and has reported her commit of it. Whoever sees that commit's change in main may end her
  claim. Any clone may be the first to get it, so all are read.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_hub.core.claim import Claim
from synapse_hub.lockable import inherited_files, migrations, past_merges
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.ledger import Ledger
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.scope import Scope


class _ScanTargets(NamedTuple):
    files: Scope
    all_clones: bool


def scan(state: ProjectState, word: OwnersWord, hints: Hints) -> None:
    """Read the clones. ``word`` has the project's present claims. Only the project's worker calls this."""
    with state.lock:
        # This comes first, because the targets include the files that it marks.
        inherited_files.add_unseen(state.ledger, word.own_claims)

        targets = _choose_targets(state.ledger, word.claims)

        # Each clone writes its unmerged changes to the ledger by itself, but not the merges that it has found.
        state.clones.observe(state.registered(), hints, targets.files, all_clones=targets.all_clones)
        for clone in state.clones.by_key.values():
            past_merges.add(state.ledger, clone.here, clone.take_merged())
        migrations.fill_in_versions(state.ledger, word.own_claims)


def _choose_targets(ledger: Ledger, claims_of_all_machines: Sequence[Claim]) -> _ScanTargets:
    lost_claims = [end.claim for end in ledger.ends if end.is_loss_of_explicit_claim]
    is_merge_awaited = any(awaits_merge(claim) for claim in claims_of_all_machines)
    return _ScanTargets(
        files=Scope(lost=lost_claims, inherited=frozenset(ledger.inherited)),
        all_clones=bool(lost_claims) or is_merge_awaited,
    )


def awaits_merge(claim: Claim) -> bool:
    """Return true if a change of a lockable file has taken the claim, and its holder has reported committed files."""
    return bool(claim.is_lockable and claim.report and claim.report.files)
