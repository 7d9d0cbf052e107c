"""Pass a lockable file to whoever builds on its holder's last version. Start at `decide_takeover`.

A lock keeps a file's versions in one line. So if Ana has pushed logo.svg and Ben changes her version, no harm is done.
One decision then takes the file out of her claim, and adds it to his. His claim keeps her part in `Claim.earlier`, so
that checks still accept her version, and so that `returned_files` can give the file back to her.

This module does no I/O. Spec: INV-LK-2
"""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base.repo_paths import WirePath, fold
from synapse_git.claimed_work.report import WorkReport
from synapse_hub.core import claim_parts, grant_claim, notices
from synapse_hub.core.claim import Claim, machine_of, tree_key
from synapse_hub.core.claim_changes import narrowed_to
from synapse_hub.core.claim_parts import folded
from synapse_hub.core.commands import TakeOver
from synapse_hub.core.events import ClaimGranted, Event, released
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State, apply


class _YieldedFiles(NamedTuple):
    """The ``paths`` of the claim ``held`` on all of whose versions the taker builds."""

    held: Claim
    paths: list[WirePath]

    @property
    def part(self) -> Claim:
        return claim_parts.part_with(self.held, self.paths)


def decide_takeover(state: State, command: TakeOver, now: float) -> Outcome:
    """Grant a lockable claim. First take out of other machines' claims the files on whose last versions it builds.

    Refuses as `decide_claim` does. The answer's ``taken_from`` names the earlier holders.
    """
    yielded = _yielded_files(state, command, now)
    after_removals = state
    removals: list[Event] = []
    for files in yielded:
        removal = _removal(after_removals, files, command.agent, now)
        removals += [removal, notices.taken_over(state, files.part, command.agent, now)]
        after_removals = apply(after_removals, removal)

    outcome = grant_claim.decide_claim(after_removals, command, now)
    if isinstance(outcome, Refusal):
        return outcome
    outcome = _with_earlier_holders(outcome, command, [files.part for files in yielded])
    if isinstance(outcome, Refusal):
        return outcome
    return Decided([*removals, *outcome.events], outcome.answer)


def _yielded_files(state: State, command: TakeOver, now: float) -> list[_YieldedFiles]:
    """Find the files of ``command`` that other machines hold, and have to yield to it."""
    requested = {fold(path) for path in command.paths or ()}
    builds_on = {folded(line.path): line.builds_on for line in command.lines if folded(line.path) in requested}

    def must_yield(held: Claim, path: str) -> bool:
        return path in builds_on and held.yields(path, builds_on[path])

    found = []
    for held in state.live_in(tree_key(command.namespace, ""), now):
        if machine_of(held.holder) == machine_of(command.agent):
            continue
        if paths := [path for path in held.paths if must_yield(held, folded(path))]:
            found.append(_YieldedFiles(held, paths))
    return found


def _removal(state: State, files: _YieldedFiles, taker: str, now: float) -> Event:
    """Return the event that takes files out of their claim. What is left of the claim gets the next epoch."""
    kept = claim_parts.other_paths(files.held, files.paths)
    if not kept:
        return replace(released(files.held, now), taken_by=taker)
    rest = narrowed_to(files.held, kept, epoch=state.epoch + 1)
    return ClaimGranted(at=now, claim=rest, cause="narrowed", freed=tuple(files.paths), taken_by=taker)


def _with_earlier_holders(grant: Decided, command: TakeOver, taken: Sequence[Claim]) -> Outcome:
    """Add to the taker's new claim the ``taken`` parts, and the versions with which he has taken them."""
    *expiries, granted = grant.events
    if not isinstance(granted, ClaimGranted) or not granted.claim.is_lockable or not granted.claim.report:
        return Refusal("INVALID_REQUEST", "only a team's lockable claim can take a file over")
    # His hub sends a full report later. Until then, these lines tell her machine that he builds on her version.
    report = granted.claim.report.joined(WorkReport(lines=command.lines))
    if not report.is_valid():
        return Refusal("INVALID_REQUEST", f"the lines for task {granted.claim.task_id} are malformed or too large")
    claim = replace(granted.claim, report=report, earlier=claim_parts.appended(granted.claim.earlier, taken))
    answer = claim.document() | {"taken_from": sorted({part.holder for part in taken})}
    return Decided([*expiries, replace(granted, claim=claim)], answer)
