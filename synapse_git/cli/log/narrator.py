"""Turn the journal's events into log lines, leaving out or combining those that would be noise.

A refusal that repeats gets one line with a count. An "unnamed" claim is one that does not last (`ClaimKind`), such
as the claim that an edit takes automatically, or the lock of a running command. Its task id means nothing to the user,
so the log shows the claim's files instead. Start at `Narrator.tell`.
"""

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

# For this many seconds after a line, further files of the same claim and repeats of the same refusal are added to it.
_FOLD_S = 600.0


@dataclass
class LogLine:
    """One line of the log.

    Attributes:
        place: the repository's name, if the log covers several repositories.
        times: how often the event occurred, or 0 if a later line has replaced this line.
        approves_from: if the line reports an approval, the time at which the approved tool call began.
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
    """The current state of an unnamed claim.

    Attributes:
        line: the latest log line about the claim.
        listed_paths: the files that ``line`` lists.
    """

    claim: Event
    line: LogLine | None = None
    listed_paths: list[repo_paths.WirePath] = field(default_factory=list)


class Narrator:
    """A converter from events to log lines. It remembers earlier events, so it must get them in order.

    Args:
        amends: true if the returned lines have not been printed yet, so that later events may still change them.
        verbose: also report automatic claims, and which checks are installed in each worktree.
        waiting: the (agent, task, holder) of each request that is now waiting for another holder's claim.
    """

    def __init__(
        self, reader: Reader, *, amends: bool, verbose: bool = False, waiting: Collection[tuple[str, str, str]] = ()
    ) -> None:
        self._waiting = waiting
        self._verbose = verbose
        self._reader = reader
        self.amends = amends
        # The unnamed claims, and the claims of running commands. Both are keyed by (namespace, task id).
        self._claims: dict[tuple[str, str], _Claim] = {}
        self._runs: dict[tuple[str, str], Claim] = {}
        # The claims that were taken from another machine, which has not yet confirmed that. The keys are as above.
        self._revoked: set[tuple[str, str]] = set()
        # Each agent's last refusal, and the line that reports it.
        self._last_refusals: dict[str, tuple[Event, LogLine]] = {}
        # The refusal lines to which repeats can be added, keyed by their text.
        self._refusal_lines: dict[str, LogLine] = {}

    def tell(self, event: Event) -> LogLine | None:
        """Return the log line for ``event``, or None if the event needs no new line."""
        # In a team, an event may only carry an `entry` for the log, which has the form of another event.
        if event["kind"] == "forward_settled":
            event = {**event, **event.get("entry", {})}
        if self._confirms_revocation(event):
            return None
        claim = event.get("claim") or event
        # Paths that were forced out of a claim are an unnamed claim until it ends, and only that end gets a line.
        if event.get("part_of"):
            self._claims[claim["namespace"], claim["task_id"]] = _Claim(claim)
            return None
        is_tracked = (claim.get("namespace"), claim.get("task_id")) in self._claims
        is_unnamed = is_tracked or not ClaimKind.of(str(claim.get("task_id"))).is_lasting
        if is_unnamed and event["kind"] == "claim_granted":
            return self._granted(event["at"], claim)
        if is_unnamed and event["kind"] in ("claim_released", "claim_revoked", "lease_expired"):
            return self._ended(event)
        if is_unnamed and event["kind"] in ("lease_extended", "task_updated", "checkpoint_saved"):
            return None
        # Always report a worktree that exists and has no checks (`layers`). Report the others only if verbose.
        if event["kind"] == "worktree_registered" and (event["layers"] or event.get("gone")) and not self._verbose:
            return None
        text = self._follow_run(event) or lines.in_words(event, self._reader)
        if text and event["kind"] == "claim_denial":
            return self._denied(event, LogLine(event["at"], text))
        if text and event["kind"] == "guard_denial":
            return self._refused(event, LogLine(event["at"], text))
        # Only the user's approval of a tool call has `call_s`, which is how many seconds that call took.
        if text and event.get("call_s"):
            return LogLine(event["at"], text, approves_from=event["at"] - event["call_s"])
        return LogLine(event["at"], text) if text else None

    def _confirms_revocation(self, event: Event) -> bool:
        """Track the revoked claims. Return true if the event ends one, since the revocation already has its line.

        A claim on another machine ends in two steps: it is revoked, and then that machine releases it or it expires.
        """
        claim = event.get("claim") or event
        key = claim.get("namespace", ""), claim.get("task_id", "")
        was_revoked = key in self._revoked
        if event["kind"] == "claim_revoked":
            self._revoked.add(key)
            self._runs.pop(key, None)
        elif event["kind"] in ("claim_granted", "claim_released", "lease_expired"):
            self._revoked.discard(key)
        return was_revoked and event["kind"] in ("claim_released", "lease_expired")

    def _follow_run(self, event: Event) -> str:
        """Track the claims of `synapse-git run`. Return a text if the event ends such a run, and otherwise ''."""
        if event["kind"] == "claim_granted" and event["claim"].get("process"):
            claim = event["claim"]
            self._runs[claim["namespace"], claim["task_id"]] = claim
        elif event["kind"] in ("claim_released", "lease_expired"):
            run = self._runs.pop((event["namespace"], event["task_id"]), None)
            if run and event.get("by") == run["owner"]:
                return lines.run_ended(event, run)
        return ""

    def _denied(self, event: Event, line: LogLine) -> LogLine | None:
        """Return the line for a refused claim. Reword it as a wait if the command went on to wait for the claim.

        The journal records the start of each wait as a refusal too.
        """
        # If `is_wait` is true, the command is queueing for a name, and the line already describes a wait.
        if event.get("waits") and not refusals.is_wait(event["worktree"], event["task_id"]):
            waits = {(event["agent"], event["task_id"], holder["owner"]) for holder in event["holders"]}
            # An event that is reported as it happens (not `amends`) has only just begun to wait.
            is_over = self.amends and waits.isdisjoint(self._waiting)
            line.text = lines.wait(event, self._reader, is_over=is_over)
        return self._refused(event, line)

    def _granted(self, at: float, claim: Event) -> LogLine | None:
        """Record the grant of an unnamed claim. Return a new line for its new files, or None if none is needed."""
        key = claim["namespace"], claim["task_id"]
        earlier = self._claims.get(key)
        earlier = earlier if earlier and earlier.claim["owner"] == claim["owner"] else None
        old_paths = set(map(str, earlier.claim["paths"] if earlier else ()))
        new_paths = [path for path in claim["paths"] if str(path) not in old_paths]
        tracked = self._claims[key] = earlier or _Claim(claim)
        tracked.claim = claim
        if _is_internal(claim) or (earlier and not new_paths):
            return None
        if ClaimKind.of(claim["task_id"]) is ClaimKind.AUTOMATIC and not self._verbose:
            return None
        # If the claim has a recent line that is not printed yet, add the files to that line. Otherwise start a new one.
        new_line = None
        if not (self.amends and tracked.line and at < tracked.line.at + _FOLD_S):
            new_line = tracked.line = LogLine(at, "")
            tracked.listed_paths = []
        tracked.listed_paths += new_paths
        is_for_command = ClaimKind.of(claim["task_id"]) is ClaimKind.COMMAND
        purpose = f' for a command: "{texts.safe(claim["note"])}"' if is_for_command else ""
        files = lines.files(tracked.listed_paths, claim["worktree"])
        tracked.line.text = f"{self._reader.name(claim['owner'])} claimed {files}{purpose}"
        return new_line

    def _ended(self, event: Event) -> LogLine | None:
        """Return the line for an unnamed claim that was released, was revoked or has expired. None means no line."""
        tracked = self._claims.pop((event["namespace"], event["task_id"]), None)
        owner, by = event["owner"], event.get("by") or HUB_AGENT
        if _is_internal(tracked.claim if tracked else event):
            return None
        is_forced = event["kind"] == "claim_revoked" or bool(event.get("forced") and by != owner)
        if ClaimKind.of(event["task_id"]) is ClaimKind.AUTOMATIC and not is_forced and not self._reader.is_person(by):
            return None  # the commit or undo that ended the claim has its own line
        # The event of an earlier release has no paths. The claim's grant has them, if the log has read it.
        ended = tracked.claim if tracked and event.get("paths") is None else event
        files = "a claim" if ended.get("paths") is None else lines.files(ended["paths"], ended["worktree"])
        if event["kind"] == "lease_expired":
            files_suffix = "" if ended.get("paths") is None else f": {files}"
            return LogLine(event["at"], f"{self._reader.whose(owner)} claim expired{files_suffix}")
        if not is_forced:
            return LogLine(event["at"], f"{self._reader.name(by)} released {files}")
        actor = "the hub" if by == HUB_AGENT else self._reader.name(by)
        why = texts.safe(event["reason_text"])
        return LogLine(event["at"], f'{actor} took {files} away from {self._reader.name(owner)}: "{why}"')

    def _refused(self, event: Event, line: LogLine) -> LogLine | None:
        """Return ``line`` for a refusal, or None if an earlier line already reports the refusal."""
        agent = event["agent"]
        earlier, earlier_line = self._last_refusals.pop(agent, (event, None))
        holders = [holder["owner"] for holder in earlier.get("holders", ())]
        # One blocked tool call can produce two events: a refusal, and right afterwards another that explains it. Keep
        # only the explanation, unless the first line has been printed already.
        if earlier_line and refusals.is_same_call(event["at"] - earlier["at"], holders, event.get("reason_text", "")):
            if not self.amends:
                return None
            earlier_line.times -= 1
        # If a recent line has the same text, count this refusal there.
        same_line = self._refusal_lines.get(line.text)
        if self.amends and same_line and same_line.times and line.at < same_line.at + _FOLD_S:
            same_line.times += 1
            self._last_refusals[agent] = event, same_line
            return None
        self._last_refusals[agent] = event, line
        if self.amends:
            self._refusal_lines[line.text] = line
        return line


def with_approvals_first(told: Iterable[LogLine]) -> list[LogLine]:
    """Return the lines with each approval moved in front of the lines about what the approved tool call did.

    The hub learns of an approval only after the call has run. Without this, the log would show a commit first and the
    user's approval of that commit afterwards.
    """
    ordered: list[LogLine] = []
    for line in told:
        position = len(ordered)
        while line.approves_from and position and _may_follow(ordered[position - 1], line.approves_from):
            position -= 1
            line.at = ordered[position].at
        ordered.insert(position, line)
    return ordered


def _may_follow(line: LogLine, moment: float) -> bool:
    """Return true if the line's event may have happened at or after ``moment``."""
    # Commits and pushes are read from Git's reflog, which stores only whole seconds.
    return line.at >= moment or line.at == int(moment)


def _is_internal(claim: Event) -> bool:
    """Return true if `synapse-git land` or `synapse-git doctor` took this claim for its own purposes."""
    is_queue = claim.get("worktree") == NAMES_TREE and claim.get("paths") == [LANDING_QUEUE]
    return (
        is_queue or ClaimKind.of(claim["task_id"]) is ClaimKind.LANDING or claim["owner"].startswith(agent_names.PROOF)
    )
