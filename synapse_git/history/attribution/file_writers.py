"""Who wrote a file, given the agents' calls and background jobs at the time. Pure; instants are wall-clock seconds."""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import groupby
from operator import attrgetter
from typing import Literal, NamedTuple

import msgspec
from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.history.attribution import evidence, generated_names, manifests, tool_outputs
from synapse_git.history.attribution.command_spans import CommandSpan
from synapse_git.history.attribution.evidence import Earlier, Evidence, Finding, Piece, Suspect
from synapse_git.history.attribution.file_edits import Action
from synapse_git.history.attribution.tool_outputs import Expectation, Manifest
from synapse_git.history.attribution.writing_steps import JobRole, Kind, Purpose, Reach, Scope, WritingStep
from synapse_git.history.lines.writers import NOBODY, PERSON, CallKind, Cause, Writer, Writers

# The reason of a call of an edit tool.
EDIT = "an edit"
# File systems stamp files with a clock that is a little behind.
CLOCK_STEP_S = 0.02
# A background job may be the writer for this long after its start, and after each edit of its agent.
JOB_WINDOW_S = 10.0
# And for this long before its end is noticed, which takes up to two seconds.
_JOB_END_S = 3.0
# A write may land this long after a command's end: `> >(tee log)` lags, and a mount's clock may be ahead.
_LATE_WRITE_S = 0.25
# After an edit, the user's formatter hooks run beside ours, and rewrite the file that it names.
_LATE_EDIT_S = 5.0
_GITS_PURPOSES = (Purpose.CHECKS_OUT, Purpose.COMMITS)


class Worktree(NamedTuple):
    """The worktree in which a file has changed.

    ``root``: its top directory. ``made_at``: when Git made it, 0 for the main one.
    """

    root: str = ""
    made_at: float = 0.0

    def is_in(self, scope: Scope | None, began: float = math.inf) -> bool:
        """Can a call with this scope write here?

        ``began``: when the call began. One whose operands are not known may have made the worktree since.
        Records of earlier releases have no scope, and count everywhere.
        """
        if scope is None or os.fsencode(self.root) in scope.roots:
            return True
        return scope.may_stray and self.made_at >= began - CLOCK_STEP_S


class Call(msgspec.Struct, frozen=True, omit_defaults=True):
    """A tool call that can write, announced at ``began``. ``named``: the absolute paths that it says it changes.

    ``writes``: what else it may change. ``exact``: it replaces text that it quotes.
    ``running_since``: None until it is known to have run, since it may still wait for permission.
    ``follow_up``: the tool has ended, and the user's own hooks may be formatting its files.
    ``synced``: when the sync point before it began. ``steps``: those that can write; None if they are not known.
    ``scope``: that of all its steps together. ``stashes``: the ids of the stash entries that it says it applies.
    ``ended``: when its end was reported, else 0. It stays open until its changes are recorded.
    ``unsynced``: the sync point before it has failed, so its files may also have earlier changes of the person.
    ``edits_unasked``: nobody can decline its edits. If they fail halfway, no hook may report that.
    ``lacks_context``: it is a patch that did not fit one of its files when it was announced.
    """

    id: str
    agent: str
    began: float
    reason: str
    named: tuple[bytes, ...] = ()
    writes: Literal["nothing", "untracked", "anything"] = "nothing"
    exact: bool = False
    running_since: float | None = None
    follow_up: bool = False
    synced: float = 0.0
    steps: tuple[WritingStep, ...] | None = None
    scope: Scope | None = None
    kind: CallKind = CallKind.UNKNOWN
    stashes: tuple[str, ...] = ()
    ended: float = 0.0
    unsynced: bool = False
    edits_unasked: bool = False
    lacks_context: bool = False

    @property
    def will_fail(self) -> bool:
        """Is it a patch that does not fit, and of which no hook has said otherwise? Codex reports no failure."""
        return self.lacks_context and self.running_since is None

    @property
    def may_stray(self) -> bool:
        """May it destroy work in worktrees outside of its scope?"""
        return self.scope is not None and self.scope.may_stray


class Job(NamedTuple):
    """What ``call`` has left running. ``ended``: when its end was noticed, else 0.

    ``windows``: its start, and then the times of its agent's latest edits, to which it may react.
    """

    call: Call
    windows: tuple[float, ...]
    ended: float = 0.0

    def wrote(self, changed: Changed) -> bool:
        """Can the job have made this change?"""
        at = changed.at
        if at < self.call.began - CLOCK_STEP_S or (self.ended and at > self.ended):
            return False
        if _names(self.call, changed.path):
            return True
        is_expected = any(_expectation(step, self.call, changed) for step in self.call.steps or ())
        if self.call.writes == "nothing" or (self.call.writes == "untracked" and changed.tracked and not is_expected):
            return False
        # A step without further reach has named its files, such as a redirection.
        reaching = [step for step in self.call.steps or () if step.reach is not Reach.NAMED or step.mentions]
        if reaching and all(_is_ruled_out(step, self.call, changed) for step in reaching):
            return False
        if not changed.worktree.is_in(self.call.scope) and not (changed.destructive and self.call.may_stray):
            return False
        as_it_ends = bool(self.ended) and at > self.ended - _JOB_END_S
        return as_it_ends or _is_in_window(at, self.windows)

    def follows_edit(self, at: float) -> bool:
        """Is that time shortly after an edit of its agent?"""
        return _is_in_window(at, self.windows[1:])


def _is_in_window(at: float, starts: Iterable[float]) -> bool:
    return any(start - CLOCK_STEP_S <= at <= start + JOB_WINDOW_S for start in starts)


class Changed(NamedTuple):
    """A file that changed at ``at`` by its own stamp, and is seen at ``now``. ``synced``: the last sync point.

    ``clean``: it is as HEAD has it now. ``worktree``: for a submodule, that of its superproject.
    ``destructive``: the change takes work away, and is no ordinary edit. ``owners``: whose the file was before.
    ``may_be_from_git``: tells whether Git can have written the present content.
    ``is_dated``: see `Reading`. ``is_deleted``: ``at`` is that of its directory, which may have changed again since.
    ``spans``: lists when our own commands wrote in the repository. None if their times say nothing about this change.
    ``manifests``: for a lock file, those from which it is made.
    """

    path: str
    tracked: bool
    at: float
    now: float
    synced: float
    ignored: bool = False
    clean: bool = False
    worktree: Worktree = Worktree()
    destructive: bool = False
    owners: Writers = NOBODY
    may_be_from_git: Callable[[], bool] = bool
    is_dated: bool = True
    is_deleted: bool = False
    spans: Callable[[], Sequence[CommandSpan]] | None = None
    manifests: Sequence[Manifest] = ()

    @property
    def is_source(self) -> bool:
        """Is it tracked or was it typed before, and no file that builds and installs write?"""
        was_typed = not all(owner.is_probable for owner in self.owners)
        if self.ignored or not (self.tracked or was_typed):
            return False
        return not manifests.is_written_by_installers(self.relative_path)

    @property
    def relative_path(self) -> str:
        """The path within its worktree."""
        return os.path.relpath(self.path, self.worktree.root or "/")


class _Party(NamedTuple):
    """Equal for the findings that give the same writer."""

    agents: tuple[str, ...]
    is_doubtful: bool
    needs_hook: bool


class Inquiry:
    """Who made one change of one file. ``earlier``: what a step, given by its call and its number, did there before."""

    def __init__(
        self, changed: Changed, calls: Iterable[Call], jobs: Sequence[Job], earlier: Callable[[Call, int], Earlier]
    ) -> None:
        self._changed = changed
        self._jobs = jobs
        possible = [call for call in calls if _time_within(changed, call)]
        edits = [call for call in possible if call.reason == EDIT and _names(call, changed.path)]
        # Edits take turns, so an earlier one was declined.
        last_edit = max(edits, key=lambda call: (not call.follow_up, call.began), default=None)
        self._calls = {(call.agent, call.id): call for call in possible if call.reason != EDIT or call is last_edit}
        suspects = [
            Suspect(call.agent, call.id, number, step, standing, earlier(call, number), call.running_since is None)
            for call in self._calls.values()
            for number, step in enumerate(_steps(call, changed.path))
            if (standing := _standing(step, call, changed))
        ]
        # These calls had ended before the file's last change. Only their text can show that they wrote it earlier.
        self._ended = {key for key, call in self._calls.items() if _had_ended(call, changed)}
        # A patch that fails may have written its earlier files. It counts only where its whole change is found.
        self._failing = [suspect for suspect in suspects if self._calls[suspect.agent, suspect.call].will_fail]
        self._suspects = [suspect for suspect in suspects if suspect not in self._failing]
        self._suspects = [suspect for suspect in self._suspects if not self._is_bystander(suspect)]

    @property
    def needs_text(self) -> bool:
        """Can the changed lines tell more than `whole`?"""
        if self._failing:
            return True
        only_an_edit = len(self._suspects) == 1 and self._suspects[0].step.kind is Kind.EDIT
        if only_an_edit and not self._ended:
            return self._may_have_failed_halfway(self._suspects[0])
        return any(suspect.has_text for suspect in self._suspects)

    def may_be_a_reset_or_pop(self, finding: Finding) -> bool:
        """May a step of Git have made the change, although another step of the call writes the file too?"""
        purposes = {suspect.step.purpose for suspect in self._suspects}
        if Purpose.CHECKS_OUT not in purposes or len(purposes) == 1:
            return False
        if self._changed.clean:
            return True
        pops = any(call.stashes for call in self._calls.values())
        # A script is also taken for the writer of a deletion that its text does not show.
        is_unproven = finding.is_whole_edit and finding.evidence < Evidence.WORDS
        return (pops or is_unproven) and self._may_be_from_git

    def whole(self) -> Finding:
        """Judge the change as one piece, without its text."""
        running = [suspect for suspect in self._suspects if not self._had_ended(suspect)]
        if not self._changed.is_deleted:
            return evidence.without_text(running)
        finding = evidence.without_text([*(running or self._suspects), *filter(_deletes, self._failing)])
        return finding._replace(is_found_edit=any(map(_deletes, finding.suspects)))

    def shares(self, old: Sequence[bytes], new: Sequence[bytes]) -> list[tuple[Finding, Sequence[bytes]]]:
        """For each writer its strongest finding, and the file after its lines and those of the writers before it."""
        suspects = [*self._suspects, *evidence.found_whole(old, new, self._failing)]
        if self._changed.clean:  # a script quotes the lines that it wrote, but somebody else has discarded them
            suspects = [suspect for suspect in suspects if not suspect.is_done]
        pieces = [self._unless_too_late(piece) for piece in evidence.pieces(old, new, suspects)]
        strongest: dict[_Party, Finding] = {}
        findings = sorted((piece.finding for piece in pieces), key=attrgetter("evidence"))
        for finding, _ in groupby(findings):  # most pieces of a file have the same one
            strongest[self._party(finding)] = finding
        if len(strongest) < 2:
            return [(next(iter(strongest.values()), self.whole()), new)]
        order = sorted(strongest)
        steps = (
            evidence.applied(old, (piece.hunk for piece in pieces if self._party(piece.finding) <= party))
            for party in order[:-1]
        )
        return [*zip(map(strongest.__getitem__, order), [*steps, new], strict=True)]

    def cause(self, finding: Finding) -> Cause:
        """Turn a finding into the writer and call that the history stores."""
        if finding.suspects:
            return self._by_calls(finding)
        if running := [job for job in self._jobs if job.wrote(self._changed)]:
            agents = tuple(sorted({job.call.agent for job in running}))
            doubts = [self._doubt_about_job(job) for job in running]
            doubt = doubts[0] if all(doubts) else ""
            return Cause(Writer(agents, "background", doubt=doubt), reason=running[0].call.reason)
        return Cause()

    def _is_bystander(self, suspect: Suspect) -> bool:
        """Does the step merely run meanwhile, beside another agent's step that explains the change better?"""
        if suspect.standing > Evidence.ANYTHING or self._changed.clean:
            return False
        rivals = [other for other in self._suspects if other.agent != suspect.agent and self._is_at_work(other)]
        return any(self._explains_better(rival, suspect) for rival in rivals)

    def _is_at_work(self, suspect: Suspect) -> bool:
        """Is it a command that has neither ended nor finished with the file?"""
        is_command = suspect.step.kind is not Kind.EDIT
        return is_command and not self._had_ended(suspect) and bool(evidence.without_text([suspect]).suspects)

    def _explains_better(self, rival: Suspect, suspect: Suspect) -> bool:
        expected = self._expectation(rival)
        if expected > max(self._expectation(suspect), Expectation.POSSIBLE):
            # A script or a generator may run the same tool, but is less likely to than an install.
            if expected is Expectation.INSTALLED and suspect.step.purpose is Purpose.WRITES:
                return not suspect.has_text
            return not self._is_meant_to_write(suspect)
        # Git types nothing: it writes stored versions, and a commit's hooks fix the committer's files.
        if suspect.step.purpose not in _GITS_PURPOSES or rival.step.purpose in _GITS_PURPOSES:
            return False
        return rival.standing >= Evidence.ANYTHING and not self._is_meant_to_write(suspect)

    def _expectation(self, suspect: Suspect) -> Expectation:
        return _expectation(suspect.step, self._calls[suspect.agent, suspect.call], self._changed)

    def _had_ended(self, suspect: Suspect) -> bool:
        return (suspect.agent, suspect.call) in self._ended

    def _unless_too_late(self, piece: Piece) -> Piece:
        """Take a piece away from a call that had ended, unless the call's text has it."""
        finding = piece.finding
        if finding.evidence < Evidence.WORDS and any(map(self._had_ended, finding.suspects)):
            return Piece(piece.hunk, self.whole())
        return piece

    def _is_timing_unclear(self, suspect: Suspect) -> bool:
        """May the change be from before or after the suspect's call?"""
        if self._had_ended(suspect):  # a deletion, which has no time of its own
            return suspect.standing < Evidence.TARGET
        return self._calls[suspect.agent, suspect.call].unsynced

    def _may_have_failed_halfway(self, suspect: Suspect) -> bool:
        """Is it an edit that nobody can decline, and of which no hook has reported the end?"""
        is_known_edit = suspect.step.edit is not None
        return is_known_edit and suspect.may_not_have_run and self._calls[suspect.agent, suspect.call].edits_unasked

    def _needs_no_hook(self, finding: Finding) -> bool:
        """Are the lines an edit's own, even if no hook reports its end?"""
        return finding.is_found_edit and all(map(self._may_have_failed_halfway, finding.suspects))

    def _party(self, finding: Finding) -> _Party:
        return _Party(finding.agents, bool(self._doubt_about(finding)), not self._needs_no_hook(finding))

    def _doubt_about_job(self, job: Job) -> str:
        """The job's name, unless it is meant to write the file. The person goes on working beside a server."""
        changed = self._changed
        if changed.ignored or generated_names.is_generated(changed.relative_path):
            return ""
        suspects = list(self._suspects_in_job(job))
        if servers := [suspect for suspect in suspects if suspect.step.role is JobRole.SERVER]:
            suspects = servers  # in `npm install && npm run dev`, only the server goes on
        elif suspects and not job.follows_edit(changed.at):
            return self._doubt(suspects)  # at its start and end, it counts as a command
        # In `python migrate.py && python app.py`, the last program is the one that goes on.
        is_generator = bool(suspects) and suspects[-1].step.role is JobRole.GENERATOR
        if is_generator or any(map(self._is_output_of, suspects)):
            return ""
        # A job that an earlier release has stored may have no name.
        return (suspects[-1].step.name if suspects else "") or "a background job"

    def _is_output_of(self, suspect: Suspect) -> bool:
        step = suspect.step
        if step.purpose in _GITS_PURPOSES:
            return self._is_meant_to_write(suspect)
        if self._is_snapshot_of(step):
            return True
        return suspect.standing is Evidence.TARGET or step.reach is Reach.INSTALLED or bool(step.outputs)

    def _suspects_in_job(self, job: Job) -> Iterator[Suspect]:
        call = job.call
        for number, step in enumerate(_steps(call, self._changed.path)):
            if standing := _standing(step, call, self._changed):
                yield Suspect(call.agent, call.id, number, step, standing)

    def _doubt_about(self, finding: Finding) -> str:
        if finding.evidence >= Evidence.WORDS or not finding.suspects:
            return ""
        if all(map(self._is_timing_unclear, finding.suspects)) and not self._changed.ignored:
            return finding.suspects[0].step.name or "a tool"
        # The agent's steps with weaker evidence count too, such as a formatter after a pop.
        weaker = (suspect for suspect in self._suspects if Evidence.ANYTHING <= suspect.standing < finding.evidence)
        beside = (suspect for suspect in weaker if suspect.agent in finding.agents and not suspect.earlier)
        return self._doubt([*finding.suspects, *beside])

    def _doubt(self, suspects: Sequence[Suspect]) -> str:
        """The name of a step that ran, if none of ``suspects`` is meant to write the file. See `Writer.doubt`."""
        if not suspects or any(map(self._is_meant_to_write, suspects)) or not self._is_source:
            return ""
        programs = (suspect for suspect in suspects if suspect.step.purpose is Purpose.RUNS)
        return next(programs, suspects[0]).step.name

    def _is_meant_to_write(self, suspect: Suspect) -> bool:
        match suspect.step.purpose:
            case Purpose.WRITES:
                return not self._has_finished(suspect)
            case Purpose.RUNS:
                return self._is_snapshot_of(suspect.step)
            case Purpose.CHECKS_OUT:
                return self._may_be_from_git
            case Purpose.COMMITS:
                return self._may_be_by_hooks(suspect)

    def _is_snapshot_of(self, step: WritingStep) -> bool:
        return step.runs_tests and tool_outputs.is_snapshot(self._changed.relative_path)

    def _has_finished(self, suspect: Suspect) -> bool:
        """Has it made its only change of the file? In ``mv a b && pytest``, a later one may be the person's save."""
        # Of two such steps, it is not known which has made the earlier change.
        instant = [other for other in self._suspects if other.step.writes_once]
        return instant == [suspect] and suspect.earlier is Earlier.WROTE

    def _may_be_by_hooks(self, commit: Suspect) -> bool:
        if self._changed.clean:  # hooks also put the unstaged changes aside
            return True
        if any(other.call == commit.call and other.step.purpose is Purpose.RUNS for other in self._suspects):
            return False
        return any(map(Writer((commit.agent,)).overlaps, self._changed.owners))

    @cached_property
    def _is_source(self) -> bool:
        return self._changed.is_source

    @cached_property
    def _may_be_from_git(self) -> bool:
        return self._changed.may_be_from_git()

    def _by_calls(self, finding: Finding) -> Cause:
        calls = [self._calls[suspect.agent, suspect.call] for suspect in finding.suspects]
        last = max(calls, key=lambda call: call.began)
        kinds = {suspect.step.kind for suspect in finding.suspects}
        path = self._changed.path
        # The files of a `git mv` are known only to its step.
        is_target = any(suspect.step.has_target(path) for suspect in finding.suspects)
        is_named = (is_target or any(_names(call, path) for call in calls)) and finding.evidence >= Evidence.TARGET
        # A script that replaces an ignored file such as `.env` has to stay a guess, or it would lose nothing.
        is_in_text = finding.evidence >= Evidence.WORDS and Kind.SCRIPT in kinds and not self._changed.ignored
        doubt = self._doubt_about(finding)
        is_sure = len(finding.agents) == 1 and (is_named or is_in_text) and not doubt
        confirmed = {call.agent for call in calls if call.running_since is not None}
        is_quoted_by_script = is_in_text and finding.evidence is Evidence.QUOTE
        is_proven = is_sure and (is_quoted_by_script or self._needs_no_hook(finding))
        has_run = confirmed.issuperset(finding.agents) or is_proven
        seen = 0.0 if has_run else _time_within(self._changed, last)
        writer = Writer(finding.agents, "sure" if is_sure else "probably", seen, doubt=doubt)
        exact = is_named and all(call.exact for call in calls)
        quoted = finding.evidence is Evidence.QUOTE and not any(suspect.step.is_patch for suspect in finding.suspects)
        generates = finding.evidence is Evidence.TEST_OUTPUT
        unnamed = finding.evidence < Evidence.MENTION
        only_commits = all(suspect.step.purpose is Purpose.COMMITS for suspect in finding.suspects)
        runs_git = any(suspect.step.purpose is Purpose.CHECKS_OUT for suspect in finding.suspects)
        return Cause(
            writer,
            last.id,
            last.reason,
            exact,
            generates,
            quoted=quoted,
            unnamed=unnamed,
            kind=_kind(calls, finding),
            stashes=last.stashes,
            from_git=runs_git and self._may_be_from_git,
            by_hooks=only_commits and not doubt,
            began=last.began,
            until=last.ended or self._changed.now,
        )


def _deletes(suspect: Suspect) -> bool:
    edit = suspect.step.edit
    return edit is not None and edit.action is Action.DELETES


def _kind(calls: Sequence[Call], finding: Finding) -> CallKind:
    kind = calls[0].kind
    # A file that the call does not name may be one that the person has just popped.
    may_be_persons_pop = kind is CallKind.TYPES and finding.evidence < Evidence.MENTION
    if may_be_persons_pop or any(call.kind is not kind for call in calls):
        return CallKind.UNKNOWN
    return kind


def confirms(call: Call, writer: Writer) -> bool:
    """Is ``call`` known to have run when the provisional ``writer`` was seen, and its agent one of the candidates?"""
    if call.agent not in writer.agents or call.running_since is None:
        return False
    return writer.seen >= call.running_since - CLOCK_STEP_S


def settled(writer: Writer, call: Call, still_open: Collection[Call], confirmed: Collection[str]) -> Writer:
    """``writer`` once it is known since when ``call`` ran. If it never did, ``running_since`` is None.

    ``confirmed``: the candidates that this call or an earlier one `confirms`.
    """
    if call.agent not in writer.agents or writer.seen < call.began - CLOCK_STEP_S:
        return writer
    undecided = {
        one.agent for one in still_open if one.running_since is None and one.began - CLOCK_STEP_S <= writer.seen
    }
    undecided.difference_update(confirmed)
    agents = tuple(agent for agent in writer.agents if agent != call.agent or agent in confirmed or agent in undecided)
    if not agents:
        return Writer(how="git") if writer.how == "git" else PERSON
    return replace(writer, agents=agents, seen=writer.seen if undecided.intersection(agents) else 0.0)


def _standing(step: WritingStep, call: Call, changed: Changed) -> Evidence:
    worktree = changed.worktree
    if _is_ruled_out(step, call, changed):
        return Evidence.NONE
    if step.reach is Reach.INSTALLED and not changed.ignored:
        relative = os.path.relpath(changed.path, worktree.root or "/")
        if not manifests.is_written_by_installers(relative):
            return Evidence.NONE
    standing = evidence.standing_of(
        step,
        changed.path,
        worktree.root,
        tracked=changed.tracked,
        is_near=worktree.is_in(step.scope, call.began),
        destructive=changed.destructive,
    )
    if not standing and _expectation(step, call, changed):
        return Evidence.TEST_OUTPUT
    return standing


def _expectation(step: WritingStep, call: Call, changed: Changed) -> Expectation:
    """How much the step is expected to write this lock file, manifest or snapshot."""
    if not (step.outputs or step.runs_tests or changed.manifests):
        return Expectation.NONE
    if changed.ignored or not changed.worktree.is_in(step.scope, call.began):
        return Expectation.NONE
    own = [manifest for manifest in changed.manifests if _has_changed(call, manifest)]
    # Whoever adds a package changes the manifest and the lock file together.
    has_rival_install = any(one.changed_at > call.began and not _spells(call, one.path) for one in changed.manifests)
    if has_rival_install and step.reach is not Reach.INSTALLED:
        return Expectation.NONE
    expected = tool_outputs.expectation(step, changed.relative_path, has_own_manifest=bool(own))
    if expected and (changed.clean or changed.is_deleted):
        return Expectation.NONE
    return expected


def _has_changed(call: Call, manifest: Manifest) -> bool:
    return _spells(call, manifest.path) or any(owner.may_be(call.agent) for owner in manifest.owners)


def _spells(call: Call, path: str) -> bool:
    return _names(call, path) or any(step.has_mention(path, by_its_end=True) for step in call.steps or ())


def _is_ruled_out(step: WritingStep, call: Call, changed: Changed) -> bool:
    """Is it a step of publishing work that did not write at that time, or writes no such file?"""
    if step.reach is Reach.GENERATED:
        return changed.tracked or not (changed.ignored or generated_names.is_generated(changed.relative_path))
    if not step.own_command or changed.spans is None:
        return False
    if not call.began - CLOCK_STEP_S <= changed.at <= changed.now:  # the stamp is not the time of the change
        return False
    for span in changed.spans():
        is_of_step = span.command == step.own_command and span.began >= call.began and span.may_be_of(call.agent)
        if is_of_step and span.began - CLOCK_STEP_S <= changed.at <= span.ended + _LATE_WRITE_S:
            return False
    return True


def _names(call: Call, path: str) -> bool:
    return any(repo_paths.covers(os.fsdecode(one), path) for one in call.named)


def _time_within(changed: Changed, call: Call) -> float:
    """When the change happened, if that can be during ``call``; else 0."""
    # An old stamp on a file that was unchanged when the call began: it was moved, or HEAD was.
    at = changed.now if changed.at < call.began - CLOCK_STEP_S and changed.synced >= call.synced > 0 else changed.at
    return at if at >= max(call.began, call.running_since or 0.0) - CLOCK_STEP_S else 0.0


def _had_ended(call: Call, changed: Changed) -> bool:
    """Was the file changed after the end of ``call``? A stamp from the future proves nothing."""
    if not call.ended or not changed.is_dated:
        return False
    slack_s = _LATE_EDIT_S if call.reason == EDIT else _LATE_WRITE_S
    return call.ended + slack_s < changed.at <= changed.now


def _steps(call: Call, path: str) -> tuple[WritingStep, ...]:
    """Its steps, and one without text for what else it says it writes."""
    steps = call.steps
    if steps is None:
        reach = {"nothing": Reach.NAMED, "untracked": Reach.UNTRACKED, "anything": Reach.UNKNOWN}[call.writes]
        steps = (WritingStep(Kind.PROGRAM, reach, scope=call.scope),)
    if _names(call, path) and not any(step.has_target(path) for step in steps):
        kind = Kind.EDIT if call.reason == EDIT else Kind.PROGRAM
        step = WritingStep(kind, targets=call.named, scope=call.scope)
        if call.stashes and call.steps is not None:  # it is a file of the stash entry
            step = replace(step, purpose=Purpose.CHECKS_OUT, name="git stash")
        return (*steps, step)
    return steps
