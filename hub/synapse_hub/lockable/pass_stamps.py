"""Sum up the state of a project in one value, so that a pass can stop early if nothing has changed. Start at `of`.

Most passes are caused by a timer, or by a save of a file that is not lockable. They read the clones and the claims,
find the same stamp as last time, and skip the planning. So if `Planner` gets a new input, add it to the stamp.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_hub.core.claim import Claim
from synapse_hub.lockable import users_edits
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.files_at_risk import FileAtRisk
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.merge_questions import MergeQuestion
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.planner import Planner


class PassStamp(NamedTuple):
    """The first three fields have one item for each clone.

    Attributes:
        refs: compared by identity. They are read anew whenever a ref has moved.
        counts_of_made_files: no plan depends on this, but the ledger must be stored when it has a new file.
    """

    changes: list[list[UnmergedChange]]
    refs: list[CloneRefs | None]
    counts_of_made_files: list[int]
    announced: Sequence[UnmergedChange]
    users_files: list[FileAtRisk]
    claims: list[Claim]
    ends: list[ClaimEnd]
    merge_question: MergeQuestion
    is_owner_in_contact: bool


def of(planner: Planner, word: OwnersWord, hints: Hints) -> PassStamp:
    state = planner.state
    return PassStamp(
        changes=[clone.changes for clone in state.ledger.clones.values()],
        refs=[clone.refs for clone in state.clones.by_key.values()],
        counts_of_made_files=[len(clone.made) for clone in state.ledger.clones.values()],
        announced=hints.announced,
        users_files=users_edits.at_risk(state, planner.around, word.claims),
        claims=word.claims,
        ends=list(state.ledger.ends),
        merge_question=planner.merge_answers.question(word),
        is_owner_in_contact=word.is_current,
    )
