"""Pass a lockable file to whoever builds on its holder's last version, and back if he gives up.

A lock keeps a file's versions in one line. So if Ana has pushed logo.svg and Ben changes her version, no harm is done.
One decision then takes the file out of her claim, and adds it to his. His claim keeps her part in `Claim.earlier`, so
that checks still accept her version, and the file can return to her while her machine is off.

`Claim.earlier` is a flat list of such parts, oldest first. If Cyd takes logo.svg from Ben, her claim has Ana's part and
then Ben's, and neither part has an ``earlier`` of its own. `narrowed_to` cuts this list down along with the paths.

This module does no I/O. Spec: INV-LK-2, INV-LK-3
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base.constants import MAX_DECLARED_PATHS
from synapse_git.base.repo_paths import WirePath, fold, from_wire
from synapse_git.claimed_work.report import FileLine, WorkReport
from synapse_hub.core import claim_changes, grant_claim, notices
from synapse_hub.core.claim import Claim, machine_of, tree_key
from synapse_hub.core.claim_changes import narrowed_to
from synapse_hub.core.commands import DropEarlier, ReleaseClaim, TakeOver
from synapse_hub.core.events import ClaimGranted, Event, released
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State, apply, apply_all

MAX_EARLIER_HOLDERS = 16


class _TakenFiles(NamedTuple):
    """The ``parts`` that were taken out of other claims, the ``events`` that did so, and the ``state`` afterwards."""

    parts: list[Claim]
    events: list[Event]
    state: State


def decide_takeover(state: State, command: TakeOver, now: float) -> Outcome:
    """Grant a lockable claim. First take out of other machines' claims the files on whose last versions it builds.

    Refuses as `decide_claim` does. The answer's ``taken_from`` names the earlier holders.
    """
    taken = _take_from_holders(state, command, now)
    outcome = grant_claim.decide_claim(taken.state, command, now)
    if isinstance(outcome, Refusal):
        return outcome
    *expiries, granted = outcome.events
    if not isinstance(granted, ClaimGranted) or not granted.claim.is_lockable or not granted.claim.report:
        return Refusal("INVALID_REQUEST", "only a team's lockable claim can take a file over")
    # Until his hub reports, the lines tell her machine that he builds on her version.
    report = granted.claim.report.joined(WorkReport(lines=command.lines))
    earlier = [*granted.claim.earlier, *_flattened(taken.parts)]
    claim = replace(granted.claim, report=report, earlier=_latest(earlier))
    if not report.is_valid():
        return Refusal("INVALID_REQUEST", f"the lines for task {claim.task_id} are malformed or too large")
    answer = claim.document() | {"taken_from": sorted({part.holder for part in taken.parts})}
    return Decided([*taken.events, *expiries, replace(granted, claim=claim)], answer)


def decide_release(state: State, command: ReleaseClaim, now: float) -> Outcome:
    """Decide a release. If a holder gives up a file that he has taken over, return it to the holder before him."""
    held = state.live((command.namespace, command.task_id), now)
    outcome = claim_changes.decide_release(state, command, now)
    if isinstance(outcome, Refusal) or held is None:
        return outcome
    is_voluntary = not held.revoked and not command.force
    if not is_voluntary or not held.earlier:
        return outcome
    returns = _return_to_earlier_holders(apply_all(state, outcome.events), held, now)
    return Decided([*outcome.events, *returns], outcome.answer)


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


def _folded(path: WirePath) -> str:
    return fold(from_wire(path))


def _other_paths(claim: Claim, paths: Collection[WirePath]) -> list[WirePath]:
    """Return the paths of ``claim`` that are not among ``paths``, whatever their letter case."""
    folded = {_folded(path) for path in paths}
    return [path for path in claim.paths if _folded(path) not in folded]


# ---- taking files over ----


def _take_from_holders(before: State, command: TakeOver, now: float) -> _TakenFiles:
    """Take the files that ``command`` may take over out of other machines' claims, and tell their holders."""
    requested = {fold(path) for path in command.paths or ()}
    takers_lines = {_folded(line.path): line for line in command.lines if _folded(line.path) in requested}
    parts: list[Claim] = []
    events: list[Event] = []
    state = before
    for held in before.live_in(tree_key(command.namespace, ""), now):
        if machine_of(held.holder) == machine_of(command.agent):
            continue
        if paths := _yielded_paths(held, takers_lines):
            part = narrowed_to(held, paths, held.epoch)
            removal = _removal(state, held, paths, command.agent, now)
            parts.append(part)
            events += [removal, notices.taken_over(before, part, command.agent, now)]
            state = apply(state, removal)
    return _TakenFiles(parts, events, state)


def _yielded_paths(held: Claim, takers_lines: Mapping[str, FileLine]) -> list[WirePath]:
    """Return the files of ``held`` on all of whose versions the taker builds. His lines are keyed by folded path."""
    folded_paths = {path: _folded(path) for path in held.paths}
    return [
        path
        for path, folded in folded_paths.items()
        if folded in takers_lines and held.yields(folded, takers_lines[folded].builds_on)
    ]


def _removal(state: State, held: Claim, taken: Sequence[WirePath], taker: str, now: float) -> Event:
    """Return the event that takes files out of a claim. No cached lease covers them, so there is no delay."""
    if kept := _other_paths(held, taken):
        rest = narrowed_to(held, kept, state.epoch + 1)
        return ClaimGranted(at=now, claim=rest, cause="narrowed", freed=tuple(taken), taken_by=taker)
    return replace(released(held, now), taken_by=taker)


def _flattened(parts: Sequence[Claim]) -> Iterator[Claim]:
    """Yield ``parts`` in the form of `Claim.earlier`: each comes after its own earlier holders."""
    for part in parts:
        yield from part.earlier
        yield replace(part, earlier=())


def _latest(earlier: Sequence[Claim]) -> tuple[Claim, ...]:
    """Cut ``earlier`` down to the last `MAX_EARLIER_HOLDERS` of each file."""
    later_holders = Counter[str]()
    kept = []
    for part in reversed(earlier):
        paths = [path for path in part.paths if later_holders[_folded(path)] < MAX_EARLIER_HOLDERS]
        later_holders.update(_folded(path) for path in paths)
        if paths:
            kept.append(narrowed_to(part, paths, part.epoch))
    return tuple(reversed(kept))


# ---- returning files ----


def _return_to_earlier_holders(state: State, held: Claim, now: float) -> list[Event]:
    """Grant each released file to its previous holder. ``held`` is from before the release, ``state`` from after it."""
    rest = state.claims.get(held.key)
    still_held = rest.paths if rest else ()
    given_up = narrowed_to(held, list(set(held.paths).difference(still_held)), held.epoch)
    events: list[Event] = []
    for part in _previous_holders(given_up.earlier):
        # Ana has taken her file back from Ben, whose part was dropped since. Her release must not return it to her.
        if machine_of(part.holder) == machine_of(held.holder):
            continue
        if claim := _with_part_returned(state, part, now):
            granted = ClaimGranted(at=now, claim=claim, cause="returned")
            events.append(granted)
            state = apply(state, granted)
    return events


def _previous_holders(earlier: Sequence[Claim]) -> Iterator[Claim]:
    """Yield the newest part that has each file.

    Such a part becomes a claim again, which may be given up in turn. So it gets the older parts as its ``earlier``.
    """
    assigned: list[WirePath] = []
    older = list(earlier)
    while older:
        newest = older.pop()
        if paths := _other_paths(newest, assigned):
            assigned += paths
            yield narrowed_to(replace(newest, earlier=tuple(older)), paths, newest.epoch)


def _with_part_returned(state: State, part: Claim, now: float) -> Claim | None:
    """Return an earlier holder's claim with ``part`` in it again, or None if the files cannot go back."""
    if not _is_unclaimed(state, part, now) or not part.live(now):
        return None
    # Her task still has a claim if only some of its files were taken over.
    rest = state.claims.get(part.key)
    if rest is None:
        return replace(part, epoch=state.epoch + 1)
    is_still_hers = rest.live(now) and not rest.revoked and rest.holder == part.holder
    paths = (*rest.paths, *_other_paths(part, rest.paths))
    if not is_still_hers or len(paths) > MAX_DECLARED_PATHS:
        return None
    report = rest.report
    if report and part.report:
        report = report.joined(part.report).shortened()
    return replace(rest, paths=paths, epoch=state.epoch + 1, report=report, earlier=(*rest.earlier, *part.earlier))


def _is_unclaimed(state: State, part: Claim, now: float) -> bool:
    """Return true if nobody else has a claim on the files of ``part``."""
    paths = tuple(from_wire(path) for path in part.paths)
    conflicts, expired = grant_claim.find_conflicts(state, part.holder, part.namespace, "", paths, now, part.key)
    # An expired claim stays in the state until an event removes it, and a return records no such event.
    return not conflicts and not expired
