"""Remember a checkout before a pull, so that `notices.pull_reports` can tell what the pull has done."""

from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.agents import rights
from synapse_git.base import files
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import Finding, HeadMove


class WatchedPull(NamedTuple):
    """The state of a checkout before a pull of ``source``.

    ``written_at`` has the mtime of each file in which other agents have uncommitted lines.
    """

    here: Checkout
    move: HeadMove
    source: str
    head: str
    written_at: dict[str, float]


def watch(ctx: CheckContext, findings: Iterable[Finding]) -> list[WatchedPull]:
    """Note the state before each pull or merge that is allowed while other agents work in the checkout.

    Raises: CheckoutError.
    """
    watched = []
    for finding in findings:
        move = finding.fact
        # `spares_agents` means that the command merges or fast-forwards, and changes no file of another agent.
        if not isinstance(move, HeadMove) or not move.spares_agents or not move.at_work.agents:
            continue
        # `move.update` describes the merge, and is set only if the merged branch is known.
        if move.update and (here := ctx.checkout(move.place.root)):
            # `rights.LIVE` selects the other agents whose sessions have not ended.
            written_at = {path: files.written_at(f"{here.root}/{path}") for path in ctx.files_of(here, *rights.LIVE)}
            watched.append(WatchedPull(here, move, move.update.source, refs.head(here.git_dir), written_at))
    return watched
