"""The state of a simulated day, and the methods through which steps run commands.

Each command or tool call is recorded as an `Act`, with snapshots of all repositories before and after it. The
properties then check that act. Start at `Day.run`.
"""

import itertools
import json
import random
import re
import textwrap
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from tests.simulated_days import limits, marks, questions, snapshot
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Actor, Facts, Kind, Part, Turn
from tests.simulated_days.limits import Finding
from tests.simulated_days.machine import Machine, Result
from tests.simulated_days.project import Project
from tests.simulated_days.session import Answer, Call, Session, Tool, Way
from tests.simulated_days.snapshot import Snapshot, Worktree
from tests.simulated_days.worlds import Mix

_SAYS_YES = 0.6
_REPEATS = 0.6
_INVITATION = re.compile(r"If the user asked for this, .*repeat the call")
_SHOWN_LINES = 8
_WIDTH = 140
_PATIENCE_S = 15
_FIRST_PAUSE_S = 0.1


class Violation(Exception):
    """Raised when a property does not hold. It ends the day, except inside `Day.going_on`."""

    def __init__(self, finding: Finding) -> None:
        self.finding = finding


class Day:
    """A simulated day in progress.

    Attributes:
        now: The snapshot after the latest act.
        focus: The worktree in which work was last done.
        script: A readable log of the day, for the report.
        counts: The statistics for the summary, by table and name.

    Each of ``watchers`` is called with every act.
    """

    def __init__(self, seed: int, project: Project, watchers: Sequence[Callable[[Day, Act], None]]) -> None:
        self.project = project
        self.world = project.world
        self.oracle = project.oracle
        self.dice = random.Random(seed)
        self.facts = Facts()
        self.sessions: list[Session] = []
        self.focus = project.machines[0].clone
        self.script: list[str] = []
        self.findings: list[Finding] = []
        self.counts = Counter[tuple[str, str]]()
        self.now = snapshot.take(project.machines, project.servers)
        self._watchers = watchers
        self._numbers = itertools.count(1)

    # ---- drawing ----

    def number(self) -> int:
        return next(self._numbers)

    def chance(self, probability: float) -> bool:
        return self.dice.random() < probability

    def published(self, base: str) -> str:
        """The remote's name for a long-lived branch, such as ``upstream/main``."""
        return f"{self.world.flow.remote}/{base}"

    def worktree(self, root: Path) -> Worktree:
        return self.now.worktrees[root]

    # ---- acting ----

    def run(self, actor: Actor, root: Path, command: str, kind: Kind = Kind.GIT) -> Act:
        """Have a person type a command, or an agent call its shell."""
        if isinstance(actor, Machine):
            return self.perform(actor, root, command, kind, lambda _: Call(actor.run(command, root)))
        return self.perform(actor, root, command, kind, lambda answer: actor.call(actor.shell_tool(command), answer))

    def ask_for(
        self,
        session: Session,
        command: str,
        kind: Kind = Kind.GIT,
        *,
        tool: Tool | None = None,
        meanwhile: Callable[[], object] | None = None,
        says_yes: bool = True,
    ) -> Act:
        """Have an agent run a command that the user has asked for.

        Since the user wants it, the agent repeats the call if a refusal invites that (except on basic days).
        ``meanwhile`` plays other acts while an approval question is open. ``tool`` defaults to the shell.
        """

        def let_others_act() -> None:
            self.note("    # the question waits")
            meanwhile()
            self.note(f"back to the call of {session.name}")

        tool = tool or session.shell_tool(command)
        way = self.dice.choice((Way.PROMPT, Way.TERMINAL))
        answer = Answer(says_yes, way, let_others_act if meanwhile else None)
        act = self._record(session, session.root, command, kind, lambda _: session.call(tool, answer), is_wanted=True)
        self._watch(act)
        return act

    def finish_job(self, job: Act, kind: Kind) -> Act:
        """Wait for the background command that ``job`` has started. Record and check what it has done."""
        call = job.call._replace(result=job.actor.wait_for_job(), is_repeat=False, goes_on=False)
        before, self.now = self.now, snapshot.take(self.project.machines, self.project.servers)
        act = replace(job, kind=kind, call=call, before=before, after=self.now)
        self._note_outcome(replace(act, call=Call(call.result)))
        self._watch(act)
        return act

    def synapse(self, machine: Machine, root: Path, arguments: str) -> Act:
        """Have the machine's user run ``synapse-git`` with ``arguments``."""
        return self.run(machine, root, f"synapse-git {arguments}", Kind.PRODUCT)

    def perform(self, actor: Actor, root: Path, command: str, kind: Kind, do: Callable[[Answer], Call]) -> Act:
        """Run ``do`` as one act, record it and check it. ``do`` gets the user's answer, in case a hook asks."""
        act = self._record(actor, root, command, kind, do)
        self._watch(act)
        return act

    def run_parts(self, session: Session, parts: Sequence[Part]) -> list[Act]:
        """Play one call of an agent, and return an act for each part that ran.

        The hooks see one line, joined with ``&&``. The oracle also sees the states between its parts.
        """
        line = " && ".join(part.command for part in parts if not part.by_person)
        states = [self.now]

        def run() -> Result:
            whole = Result(0)
            for part in parts:
                if part.by_person:
                    self.note(f"    # meanwhile, {session.machine.name}$ {part.command}")
                    session.machine.output(part.command, session.root)
                else:
                    result = session.shell(part.command)
                    whole = Result(result.code, whole.out + result.out, whole.err + result.err)
                if whole.code or part is parts[-1]:
                    break
                states.append(snapshot.take(self.project.machines, self.project.servers))
            return whole

        tool = Tool("Bash", {"command": line}, run)
        joined = self._record(session, session.root, line, Kind.GIT, lambda answer: session.call(tool, answer))
        acts = []
        for part, (before, after) in zip(parts, itertools.pairwise([*states, self.now]), strict=False):
            actor, call = session, joined.call
            if part.by_person:
                actor, call = session.machine, Call(Result(0))
            acts.append(Act(actor, session.root, part.command, part.kind, call, before, after, joined.began, before))
            self._watch(acts[-1])
        return acts

    def query(self, machine: Machine, arguments: str, root: Path | None = None) -> Result:
        """Run a read-only command with ``--json``. It changes nothing, so it is left out of the script."""
        result = machine.run(f"synapse-git {arguments} --json", root)
        if "Traceback" in result.text or not result.out:
            self.fail("a command crashed", f"synapse-git {arguments} --json", result.text)
        return result

    def listed(self, turn: Turn) -> dict | None:
        """Return the turn's row in ``turns --json``, or None."""
        for row in self.query(turn.session.machine, "turns --all").json()["turns"]:
            if row["prompt"] == turn.prompt:
                return row
        return None

    def patiently(self) -> Iterator[None]:
        """Drive a polling loop that waits for the hub's background work.

        Yields with growing pauses until a timeout. The caller leaves the loop once it sees what it expects.
        """
        deadline = time.monotonic() + _PATIENCE_S
        pause_s = _FIRST_PAUSE_S
        while time.monotonic() < deadline:
            yield
            time.sleep(pause_s)
            pause_s *= 1.5
        yield

    # ---- recording ----

    def note(self, line: str) -> None:
        self.script.append(line)

    def count(self, table: str, name: str, times: int = 1) -> None:
        self.counts[table, name] += times

    def exempt(self, exemption: Exemption, times: int = 1) -> None:
        """Count a case that a property has deliberately not judged."""
        self.count("exemption", exemption.value, times)

    def fail(self, kind: str, detail: str, said: str = "", paths: Sequence[str] | set[str] = ()) -> None:
        """Raise `Violation`, unless a documented limit excuses the finding (see `limits`)."""
        circumstances = self.facts.circumstances
        for circumstance in sorted({circumstances[mark] for mark in marks.find(detail) & circumstances.keys()}):
            detail += f" ({circumstance})"
        finding = Finding(kind, detail, said, paths)
        limit = limits.excuse(self.world, finding)
        if limit is None:
            raise Violation(finding)
        self.count("limit", limit)

    @contextmanager
    def going_on(self) -> Iterator[None]:
        """Record a violation in this block, and continue the day after the block.

        Use it for checks whose failure leaves the recorded facts true.
        """
        try:
            yield
        except Violation as violation:
            finding = violation.finding
            if all(earlier[:2] != finding[:2] for earlier in self.findings):
                self.findings.append(finding)
                self.note(f"    # VIOLATION: {finding.kind}: {finding.detail}")

    def _record(
        self,
        actor: Actor,
        root: Path,
        command: str,
        kind: Kind,
        do: Callable[[Answer], Call],
        *,
        is_wanted: bool = False,
    ) -> Act:
        self.note(f"{actor.name} in {root.relative_to(self.project.top)}$ {command}")
        began = time.time()
        seen = self.now
        answer = Answer(self.chance(_SAYS_YES))
        call = do(answer)
        if self._is_repeated(call, is_wanted=is_wanted):
            self.note("    # refused once, and repeated")
            # The agent follows none of the refusal's other advice.
            actor.heard.pop()
            call = do(answer)._replace(is_repeat=True)
        before, self.now = self.now, snapshot.take(self.project.machines, self.project.servers)
        act = Act(actor, root, command, kind, call, before, self.now, began, seen)
        self._note_outcome(act)
        if isinstance(actor, Session):
            self._count_call(act)
        return act

    def _is_repeated(self, call: Call, *, is_wanted: bool) -> bool:
        """Decide whether the agent repeats a refused call.

        It does so only if the refusal invites it, and never on a basic day. It then always repeats a call that the user
        asked for, and other calls at random.
        """
        is_invited = not call.ran and not call.asked and _INVITATION.search(call.told)
        if not is_invited or self.world.mix is Mix.BASIC:
            return False
        return is_wanted or self.chance(_REPEATS)

    def _watch(self, act: Act) -> None:
        self._name_new_branches(act)
        self._note_paths(act.before)
        self._note_paths(act.after)
        for watcher in self._watchers:
            watcher(self, act)

    def _count_call(self, act: Act) -> None:
        """Count refusals and approval questions. Only for a call that ran can we tell if its question was needed."""
        self.count("rate", "calls")
        self.count("rate", "calls, refused", not act.call.ran and not act.call.asked)
        self.count("rate", "calls, with a question", act.call.asked)
        if not act.call.asked or not act.call.ran or act.call.goes_on:
            return
        if self.facts.claimed & act.paths:
            self.count("rate", "questions that the person's claim called for")
            return
        self.count("rate", "questions answered yes")
        if questions.is_needless(self.oracle, act, self.facts.given_up):
            self.count("rate", "questions answered yes, needless")
            if not questions.had_other_stakes(self.oracle, act, self.facts):
                self.count("rate", "questions answered yes, needless and with nothing else at stake")
                self.count("needless question", questions.subject(act, self.facts))
                self.note("    # the question was needless")

    def _note_outcome(self, act: Act) -> None:
        if act.call.approved not in (None, Way.DIALOG):
            outcome = "runs" if act.call.ran else "is refused"
            self.note(f"    # the person approves {act.call.approved.value}, and the repeat {outcome}")
        elif act.call.asked:
            self.note("    # the person is asked, and says " + ("yes" if act.call.ran else "no"))
        elif not act.call.ran:
            self.note("    # refused")
        elif not act.succeeded:
            self.note(f"    # exit status {act.call.result.code}")
        said = act.said.strip()
        if act.call.result.out.startswith("{"):
            document = json.loads(act.call.result.out, object_hook=_without_empty)
            said = textwrap.fill(json.dumps(document), _WIDTH, break_long_words=False, break_on_hyphens=False)
        for line in said.splitlines()[:_SHOWN_LINES]:
            self.note(textwrap.indent(line, "    # "))

    def _name_new_branches(self, act: Act) -> None:
        """Record where new branches started. A detached worktree that is put on a new branch keeps its base."""
        for worktree in act.after.worktrees.values():
            self.facts.started_at.setdefault(worktree.name, worktree.head)
            base = self.facts.bases.get(worktree.root.name)
            if base and worktree.branch and worktree.branch not in self.world.flow.bases:
                self.facts.bases.setdefault(worktree.branch, base)

    def _note_paths(self, state: Snapshot) -> None:
        for worktree in state.worktrees.values():
            for path, found in worktree.files.items():
                self.facts.written_in = dict.fromkeys(found, path) | self.facts.written_in


def _without_empty(fields: dict) -> dict:
    return {name: value for name, value in fields.items() if value}
