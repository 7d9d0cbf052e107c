"""Pass a lockable file to whoever builds on its holder's last version, and back if he gives up.

A lock keeps a file's versions in one line. So if Ana has pushed logo.svg and Ben changes her version, no harm is done.
One decision then takes the file out of her claim, and adds it to his. His claim keeps her part in `Claim.earlier`, so
that checks still accept her version, and the file can return to her while her machine is off.

This module does no I/O. Spec: INV-LK-2, INV-LK-3
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence

from msgspec.structs import replace

from synapse_git.base.constants import MAX_DECLARED_PATHS
from synapse_git.base.repo_paths import WirePath, fold, from_wire
from synapse_git.claimed_work.report import WorkReport
from synapse_hub.core import claim_changes, grant_claim, notices
from synapse_hub.core.claim import Claim, machine_of, tree_key
from synapse_hub.core.claim_changes import narrowed_to
from synapse_hub.core.commands import DropEarlier, ReleaseClaim, TakeOver
from synapse_hub.core.events import ClaimGranted, Event, released
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State, apply, apply_all

MAX_EARLIER_HOLDERS = 16


def decide_takeover(state: State, command: TakeOver, now: float) -> Outcome:
    """Grant a lockable claim. First take out of other machines' claims the files on whose last versions it builds.

    Refuses as `decide_claim` does. The answer's ``taken_from`` names the earlier holders.
    """
    lines = {fold(from_wire(line.path)): line for line in command.lines}
    wanted = lines.keys() & set(map(fold, command.paths or ()))
    events, parts, remaining = list[Event](), list[Claim](), state
    for held in state.live_in(tree_key(command.namespace, ""), now):
        if machine_of(held.holder) == machine_of(command.agent):
            continue
        listed = {path: fold(from_wire(path)) for path in held.paths}
        taken = [path for path, key in listed.items() if key in wanted and held.yields(key, lines[key].builds_on)]
        if taken:
            part, leaving = narrowed_to(held, taken, held.epoch), _without(remaining, held, taken, command.agent, now)
            parts.append(part)
            events += [leaving, notices.taken_over(state, part, command.agent, now)]
            remaining = apply(remaining, leaving)

    outcome = grant_claim.decide_claim(remaining, command, now)
    if isinstance(outcome, Refusal):
        return outcome
    *expiries, granted = outcome.events
    if not isinstance(granted, ClaimGranted) or not granted.claim.is_lockable or not granted.claim.report:
        return Refusal("INVALID_REQUEST", "only a team's lockable claim can take a file over")
    # Until his hub reports, the lines tell her machine that he builds on her version.
    report = granted.claim.report.joined(WorkReport(lines=command.lines))
    earlier = [*granted.claim.earlier, *[*(*part.earlier, replace(part, earlier=())) for part in parts]]
    claim = replace(granted.claim, report=report, earlier=_latest(earlier))
    if not report.is_valid():
        return Refusal("INVALID_REQUEST", f"the lines for task {claim.task_id} are malformed or too large")
    answer = claim.document() | {"taken_from": sorted({part.holder for part in parts})}
    return Decided([*events, *expiries, replace(granted, claim=claim)], answer)


def decide_release(state: State, command: ReleaseClaim, now: float) -> Outcome:
    """Decide a release. If a holder gives up a file that he has taken over, return it to the holder before him."""
    held = state.live((command.namespace, command.task_id), now)
    outcome = claim_changes.decide_release(state, command, now)
    if isinstance(outcome, Refusal) or not held or not held.earlier or held.revoked or command.force:
        return outcome
    events, state = [*outcome.events], apply_all(state, outcome.events)
    rest = state.claims.get(held.key)
    given_up = set(held.paths) - set(rest.paths if rest else ())
    for part in _last_holders(narrowed_to(held, [*given_up], held.epoch).earlier):
        # Ana has taken her file back from Ben, whose part was dropped since. Her release must not return it to her.
        is_own = machine_of(part.holder) == machine_of(held.holder)
        if not is_own and (claim := _returned(state, part, now)):
            events.append(ClaimGranted(at=now, claim=claim, cause="returned"))
            state = apply(state, events[-1])
    return Decided(events, outcome.answer)


def decide_drop_earlier(state: State, command: DropEarlier, now: float) -> Outcome:
    """Keep files from returning to an earlier holder, whose versions are merged or gone. Refuses with NOT_HELD."""
    held = state.live((command.namespace, command.task_id), now)
    if held is None or held.revoked:
        return grant_claim.not_held_refusal(command.task_id)
    earlier = []
    for part in held.earlier:
        kept = _other_paths(part, command.paths) if part.epoch == command.earlier_epoch else part.paths
        if kept:
            earlier.append(narrowed_to(part, kept, part.epoch))
    claim = replace(held, earlier=tuple(earlier))
    return Decided([] if claim == held else [ClaimGranted(at=now, claim=claim, cause="amended")], {})


def _other_paths(claim: Claim, paths: Collection[WirePath]) -> list[WirePath]:
    folded = {fold(from_wire(path)) for path in paths}
    return [path for path in claim.paths if fold(from_wire(path)) not in folded]


def _without(state: State, held: Claim, taken: Sequence[WirePath], taker: str, now: float) -> Event:
    """Return the event that takes files out of a claim. No cached lease covers them, so there is no delay."""
    if kept := _other_paths(held, taken):
        rest = narrowed_to(held, kept, state.epoch + 1)
        return ClaimGranted(at=now, claim=rest, cause="narrowed", freed=tuple(taken), taken_by=taker)
    return replace(released(held, now), taken_by=taker)


def _latest(earlier: Sequence[Claim]) -> tuple[Claim, ...]:
    """Cut ``earlier`` down to the last `MAX_EARLIER_HOLDERS` of each file."""
    later_holders, kept = Counter[str](), []
    for part in reversed(earlier):
        paths = [path for path in part.paths if later_holders[fold(from_wire(path))] < MAX_EARLIER_HOLDERS]
        later_holders.update(fold(from_wire(path)) for path in paths)
        if paths:
            kept.append(narrowed_to(part, paths, part.epoch))
    return tuple(reversed(kept))


def _last_holders(earlier: Sequence[Claim]) -> Iterator[Claim]:
    """Yield the part of each file's last holder, with the holders before that one as its `Claim.earlier`."""
    seen: list[WirePath] = []
    for index in reversed(range(len(earlier))):
        part = replace(earlier[index], earlier=tuple(earlier[:index]))
        if paths := _other_paths(part, seen):
            seen += paths
            yield narrowed_to(part, paths, part.epoch)


def _returned(state: State, part: Claim, now: float) -> Claim | None:
    """Return an earlier holder's claim with ``part`` in it again, or None if the files cannot go back."""
    paths = tuple(map(from_wire, part.paths))
    conflicts, expired = grant_claim.find_conflicts(state, part.holder, part.namespace, "", paths, now, part.key)
    if not part.live(now) or conflicts or expired:
        return None
    rest = state.claims.get(part.key)
    if rest is None:
        return replace(part, epoch=state.epoch + 1)
    united = (*rest.paths, *_other_paths(part, rest.paths))
    if not rest.live(now) or rest.revoked or rest.holder != part.holder or len(united) > MAX_DECLARED_PATHS:
        return None
    report = rest.report.joined(part.report).shortened() if rest.report and part.report else rest.report
    return replace(rest, paths=united, epoch=state.epoch + 1, report=report, earlier=(*rest.earlier, *part.earlier))
