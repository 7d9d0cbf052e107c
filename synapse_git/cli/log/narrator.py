"""Tell the journal as a person would: each refusal once, and claims without a name by their files."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import HUB_AGENT, LANDING_QUEUE, NAMES_TREE
from synapse_git.cli.log import lines
from synapse_git.cli.log.lines import Event
from synapse_git.client.claim_document import Claim
from synapse_git.views import refusals
from synapse_git.views.reader import Reader

# For this long, further files of an automatic claim and repeats of a refusal go into the first one's line.
_FOLD_S = 600.0


@dataclass
class LogLine:
    """``place``: the repository, where several are shown. ``times``: 0 if a later line has replaced it.

    ``approves_from``: for an approval, when its call began.
    """

    at: float
    text: str
    place: str = ""
    times: int = 1
    approves_from: float = 0.0

    def __str__(self) -> str:
        repeats = f" ({self.times} times)" if self.times > 1 else ""
        return f"{lines.date(self.at)}  {self.text}{repeats}" + (f"  [{self.place}]" if self.place else "")


@dataclass
class _Claim:
    """``line``: the latest that tells of it, with the files ``told``."""

    claim: Event
    line: LogLine | None = None
    told: list[repo_paths.WirePath] = field(default_factory=list)


class Narrator:
    """Takes events in their order. ``amends``: the lines are not printed yet, so later events may change them.

    ``verbose``: also tell of the claims that edits take, and of what checks each worktree.
    ``waiting``: the agent, task and holder of each claim that waits now.
    """

    def __init__(
        self, reader: Reader, *, amends: bool, verbose: bool = False, waiting: Collection[tuple[str, str, str]] = ()
    ) -> None:
        self._waiting = waiting
        self._verbose = verbose
        self._reader = reader
        self.amends = amends
        # By namespace and task: the claims without a name.
        self._claims: dict[tuple[str, str], _Claim] = {}
        self._runs: dict[tuple[str, str], Claim] = {}
        # By agent: its last refusal, and the line that tells it.
        self._last_refusals: dict[str, tuple[Event, LogLine]] = {}
        self._refusal_lines: dict[str, LogLine] = {}

    def tell(self, event: Event) -> LogLine | None:
        """None if the event needs no line of its own."""
        claim = event.get("claim") or event
        is_unnamed = ClaimKind.of(str(claim.get("task_id"))) is not ClaimKind.EXPLICIT
        if is_unnamed and event["kind"] == "claim_granted":
            return self._granted(event["at"], claim)
        if is_unnamed and event["kind"] in ("claim_released", "claim_revoked", "lease_expired"):
            return self._ended(event)
        if is_unnamed and event["kind"] in ("lease_extended", "task_updated", "checkpoint_saved"):
            return None
        if event["kind"] == "worktree_registered" and (event["layers"] or event.get("gone")) and not self._verbose:
            return None
        text = self._follow_run(event) or lines.in_words(event, self._reader)
        if text and event["kind"] == "claim_denial":
            return self._denied(event, LogLine(event["at"], text))
        if text and event["kind"] == "guard_denial":
            return self._refused(event, LogLine(event["at"], text))
        if text and event.get("call_s"):
            return LogLine(event["at"], text, approves_from=event["at"] - event["call_s"])
        return LogLine(event["at"], text) if text else None

    def _follow_run(self, event: Event) -> str:
        """Remember each run's claim. Return the text for its end, and '' for any other event."""
        if event["kind"] == "claim_granted" and event["claim"].get("process"):
            claim = event["claim"]
            self._runs[claim["namespace"], claim["task_id"]] = claim
        elif event["kind"] in ("claim_released", "lease_expired"):
            run = self._runs.pop((event["namespace"], event["task_id"]), None)
            if run and event.get("by") == run["owner"]:
                return lines.run_ended(event, run)
        return ""

    def _denied(self, event: Event, line: LogLine) -> LogLine | None:
        """Tell of a refused claim. The journal has such an event at the start of each wait, too."""
        if event.get("waits") and not refusals.is_wait(event["worktree"], event["task_id"]):
            waits = {(event["agent"], event["task_id"], holder["owner"]) for holder in event["holders"]}
            is_over = self.amends and waits.isdisjoint(self._waiting)
            line.text = lines.wait(event, self._reader, is_over=is_over)
        return self._refused(event, line)

    def _granted(self, at: float, claim: Event) -> LogLine | None:
        key = claim["namespace"], claim["task_id"]
        earlier = self._claims.get(key)
        earlier = earlier if earlier and earlier.claim["owner"] == claim["owner"] else None
        had = set(map(str, earlier.claim["paths"] if earlier else ()))
        new_paths = [path for path in claim["paths"] if str(path) not in had]
        known = self._claims[key] = earlier or _Claim(claim)
        known.claim = claim
        if _is_internal(claim) or (earlier and not new_paths):
            return None
        if ClaimKind.of(claim["task_id"]) is ClaimKind.AUTOMATIC and not self._verbose:
            return None
        line = None
        if not (self.amends and known.line and at < known.line.at + _FOLD_S):
            line = known.line = LogLine(at, "")
            known.told = []
        known.told += new_paths
        purpose = (
            f' for a command: "{texts.safe(claim["note"])}"'
            if ClaimKind.of(claim["task_id"]) is ClaimKind.COMMAND
            else ""
        )
        files = lines.files(known.told, claim["worktree"])
        known.line.text = f"{self._reader.name(claim['owner'])} claimed {files}{purpose}"
        return line

    def _ended(self, event: Event) -> LogLine | None:
        known = self._claims.pop((event["namespace"], event["task_id"]), None)
        owner, by = event["owner"], event.get("by") or HUB_AGENT
        if _is_internal(known.claim if known else event):
            return None
        is_forced = event["kind"] == "claim_revoked" or bool(event.get("forced") and by != owner)
        if ClaimKind.of(event["task_id"]) is ClaimKind.AUTOMATIC and not is_forced and not self._reader.is_person(by):
            return None  # the commit or the undo that ended it has a line
        files = lines.files(known.claim["paths"], known.claim["worktree"]) if known else "a claim"
        if event["kind"] == "lease_expired":
            return LogLine(event["at"], f"{self._reader.whose(owner)} claim expired" + f": {files}" * bool(known))
        if not is_forced:
            return LogLine(event["at"], f"{self._reader.name(by)} released {files}")
        actor = "the hub" if by == HUB_AGENT else self._reader.name(by)
        why = texts.safe(event["reason_text"])
        return LogLine(event["at"], f'{actor} took {files} away from {self._reader.name(owner)}: "{why}"')

    def _refused(self, event: Event, line: LogLine) -> LogLine | None:
        agent = event["agent"]
        earlier, earlier_line = self._last_refusals.pop(agent, (event, None))
        holders = [holder["owner"] for holder in earlier.get("holders", ())]
        if earlier_line and refusals.is_same_call(event["at"] - earlier["at"], holders, event.get("reason_text", "")):
            if not self.amends:
                return None
            earlier_line.times -= 1
        first = self._refusal_lines.get(line.text)
        if self.amends and first and first.times and line.at < first.at + _FOLD_S:
            first.times += 1
            self._last_refusals[agent] = event, first
            return None
        self._last_refusals[agent] = event, line
        if self.amends:
            self._refusal_lines[line.text] = line
        return line


def with_approvals_first(told: Iterable[LogLine]) -> list[LogLine]:
    """Move each approval in front of what its call did. The hub learns of one only when the call has run."""
    ordered: list[LogLine] = []
    for line in told:
        position = len(ordered)
        while line.approves_from and position and _may_follow(ordered[position - 1], line.approves_from):
            position -= 1
            line.at = ordered[position].at
        ordered.insert(position, line)
    return ordered


def _may_follow(line: LogLine, moment: float) -> bool:
    """Git's reflog, from which commits and pushes are read, counts whole seconds."""
    return line.at >= moment or line.at == int(moment)


def _is_internal(claim: Event) -> bool:
    """Is it one that `land` or `doctor` takes for itself?"""
    is_queue = claim.get("worktree") == NAMES_TREE and claim.get("paths") == [LANDING_QUEUE]
    return (
        is_queue or ClaimKind.of(claim["task_id"]) is ClaimKind.LANDING or claim["owner"].startswith(agent_names.PROOF)
    )
