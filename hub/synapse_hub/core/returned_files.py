"""Give a lockable file back to its earlier holder when the one who took it over gives up. Start at `decide_release`.

Ben has taken logo.svg over from Ana, and then discards his change. Her version is still unmerged, so the file must not
become free. Her machine may be off, so the release itself returns the file, from her part in his `Claim.earlier`.

This module does no I/O. Spec: INV-LK-3
"""

from msgspec.structs import replace

from synapse_git.base.constants import MAX_DECLARED_PATHS
from synapse_git.base.repo_paths import from_wire
from synapse_hub.core import claim_changes, claim_parts, grant_claim
from synapse_hub.core.claim import Claim, machine_of
from synapse_hub.core.commands import DropEarlier, ReleaseClaim
from synapse_hub.core.events import ClaimGranted, Event
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State, apply, apply_all


def decide_release(state: State, command: ReleaseClaim, now: float) -> Outcome:
    """Decide a release. If a holder gives up a file that he has taken over, return it to the holder before him."""
    held = state.live((command.namespace, command.task_id), now)
    outcome = claim_changes.decide_release(state, command, now)
    if isinstance(outcome, Refusal) or held is None:
        return outcome
    is_voluntary = not held.revoked and not command.force
    if not is_voluntary or not held.earlier:
        return outcome
    after_release = apply_all(state, outcome.events)
    returns = _returns(after_release, _released_part(held, after_release), now)
    return Decided([*outcome.events, *returns], outcome.answer)


def decide_drop_earlier(state: State, command: DropEarlier, now: float) -> Outcome:
    """Keep files from returning to an earlier holder, whose versions are merged or gone. Refuses with NOT_HELD."""
    held = state.live((command.namespace, command.task_id), now)
    if held is None or held.revoked:
        return grant_claim.not_held_refusal(command.task_id)
    claim = replace(held, earlier=claim_parts.without(held.earlier, command.earlier_epoch, command.paths))
    if claim == held:
        return Decided([], {})
    return Decided([ClaimGranted(at=now, claim=claim, cause="amended")], {})


def _released_part(held: Claim, after_release: State) -> Claim:
    rest = after_release.claims.get(held.key)
    still_held = set(rest.paths if rest else ())
    return claim_parts.part_with(held, [path for path in held.paths if path not in still_held])


def _returns(state: State, released: Claim, now: float) -> list[Event]:
    """Grant each ``released`` file to its last holder, where that is possible."""
    events: list[Event] = []
    for part in claim_parts.last_holders(released.earlier):
        # Ana may have taken her file back from Ben. When she releases it, it must not return to her own older part.
        is_releasers_own = machine_of(part.holder) == machine_of(released.holder)
        if is_releasers_own or not part.live(now) or not _is_unclaimed(state, part, now):
            continue
        rest = state.claims.get(part.key)
        if rest and not _can_rejoin(rest, part, now):
            continue
        claim = _rejoined(rest, part) if rest else part
        granted = ClaimGranted(at=now, claim=replace(claim, epoch=state.epoch + 1), cause="returned")
        events.append(granted)
        state = apply(state, granted)
    return events


def _is_unclaimed(state: State, part: Claim, now: float) -> bool:
    """Return true if nobody else has a claim on the files of ``part``."""
    paths = tuple(from_wire(path) for path in part.paths)
    conflicts, expired = grant_claim.find_conflicts(state, part.holder, part.namespace, "", paths, now, part.key)
    # An expired claim stays in the state until an event removes it, and a return records no such event.
    return not conflicts and not expired


def _can_rejoin(rest: Claim, part: Claim, now: float) -> bool:
    """Return true if ``part`` fits back into ``rest``, which is what the takeover has left of its claim."""
    is_still_hers = rest.live(now) and not rest.revoked and rest.holder == part.holder
    has_room = len(rest.paths) + len(claim_parts.other_paths(part, rest.paths)) <= MAX_DECLARED_PATHS
    return is_still_hers and has_room


def _rejoined(rest: Claim, part: Claim) -> Claim:
    paths = (*rest.paths, *claim_parts.other_paths(part, rest.paths))
    report = rest.report.joined(part.report).shortened() if rest.report and part.report else rest.report
    return replace(rest, paths=paths, report=report, earlier=(*rest.earlier, *part.earlier))
