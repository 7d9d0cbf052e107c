"""Introduce synapse-git to an agent session, once.

The introduction gives the agent's name and the commands that it needs for the user's requests. A second part,
`beside_others`, explains how to share a checkout. The agent gets that part as soon as somebody else works there too,
and it repeats nothing from the first part.
"""

from collections import defaultdict
from functools import partial

from synapse_git.agents import agent_tasks
from synapse_git.base import path_lists, repo_paths, row_lists, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.changes.uncommitted.checkout_work import names_of
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import FileSet
from synapse_git.repo import settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.claims.checking.checks import ClaimChecks
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions import delegates
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport import receipts

_KEY = "introduction"
_MAX_SESSIONS = 3
_MAX_TASKS = 3
# Every session spends tokens on this text, so keep it short. It deliberately has no line that can be pasted as a
# command, because it does not ask the agent to do anything now.
_COMMANDS = (
    "synapse-git: You are {agent}. For when the user asks, `synapse-git` has `diff [NAME]`, `turns`, "
    "`undo [N] [--committed] [-- PATH[:LINE]]` (turn N, or the newest), `redo`, `recover [PATH]` (lost work), "
    "`commit -m TEXT [--turn N] [--no-corrections]` (your lines, as the user corrected them) and "
    "`claim PATH... --note WHY [--until-merged]` (only if asked to keep others out; claim before editing)."
)
# These commands are complete, so that a model needs no --help.
_BESIDE_OTHERS = """\
You may add to, rename or reformat their lines, but not remove them. No message or stash is needed. {steps}
A push publishes their commits too: check that their tasks allow it.
New branch: `synapse-git split BRANCH` moves your changes to a worktree.
You may change an idle agent's work if asked."""
# The semicolon is deliberate: a failed update must not prevent the commit.
_WITH_UPSTREAM = """\
Pull, test, commit and push in one call:
  git fetch -q && synapse-git land {upstream}; \
synapse-git alone -- TESTS && synapse-git commit --if-tested -m MESSAGE && git push
`commit` takes only your lines, new files too, and waits by itself for work that they build on."""
_WITHOUT_UPSTREAM = """\
Test and commit in one call:
  synapse-git alone -- TESTS && synapse-git commit --if-tested -m MESSAGE
`commit` takes only your lines, new files too, and waits by itself for work that they build on. \
To pull: `git fetch -q && synapse-git land origin/BRANCH`."""


def forget(notices: Notices, run: HookRun) -> None:
    """At a session's start, arrange to repeat the introduction if the agent's context was cleared or compacted."""
    if run.event.source in ("clear", "compact"):
        notices.forget_key(run.agent, _KEY)


def add_to_answer(sessions: Sessions, work: WorkOwners, claims: ClaimChecks, run: HookRun, here: Checkout) -> None:
    """Put the introduction into this hook's answer, unless it was delivered before. Raises: CheckoutError."""
    if lines := _pending_introduction(sessions, work, claims, run, here):
        sessions.notices.say(run.agent, "\n".join(lines), [_KEY])


def opening(sessions: Sessions, work: WorkOwners, claims: ClaimChecks, run: HookRun, here: Checkout) -> list[str]:
    """Like `add_to_answer`, but return the lines, so that the caller can begin its answer with them.

    Raises: CheckoutError.
    """
    if lines := _pending_introduction(sessions, work, claims, run, here):
        receipts.current().on_delivery(partial(sessions.notices.remember, run.agent, [_KEY]))
        sessions.notices.say(run.agent, "", [_KEY])
    return lines


def address(notices: Notices, agent: str) -> str:
    """Return the prefix for a notice about other agents.

    The prefix tells the agent its own name, unless the introduction has already done so.
    """
    if notices.has_told(agent, _KEY):
        return "synapse-git:"
    return f"synapse-git: You are {texts.safe(agent)}."


def beside_others(upstream: str) -> str:
    """Return the instructions for working in a shared checkout.

    ``upstream`` is the upstream of the checkout's branch, or '' if there is none.
    """
    steps = _WITH_UPSTREAM.format(upstream=texts.shell_operand(upstream)) if upstream else _WITHOUT_UPSTREAM
    return _BESIDE_OTHERS.format(steps=steps)


def _pending_introduction(
    sessions: Sessions, work: WorkOwners, claims: ClaimChecks, run: HookRun, here: Checkout
) -> list[str]:
    """Return the lines of the introduction, or none if the agent has had it or should not get it."""
    notices, agent = sessions.notices, run.agent
    if run.event.subagent or notices.has_told(agent, _KEY) or not settings.BRIEF.is_on(here.settings):
        return []
    lines = [_COMMANDS.format(agent=texts.safe(agent)), *_left_overs(sessions, work, agent, here)]
    lines += _stopped_by_error(sessions, agent, here)
    lines += _own_tasks(sessions, claims, agent)
    # If another agent has started this one and waits for it, say what it may do with that agent's lines.
    lines += delegates.rights(sessions, agent)
    return lines


def _own_tasks(sessions: Sessions, claims: ClaimChecks, agent: str) -> list[str]:
    """Return lines that remind the agent of its explicit claims on files.

    After ``/clear`` or compaction the agent has forgotten them, but they still keep other agents out.
    """
    held = list(claims.machine.owned(agent))
    # If the session runs inside a `synapse-git run`, `holder` is the holder of that run's claim, which the session may
    # use.
    if (session := sessions.get(agent)) and session.holder:
        holder = sessions.actors.name_of(session.holder) or session.holder
        held += [claim for claim in claims.machine.owned(holder) if sessions.is_lent(agent, claim)]
    explicit = [claim for claim in held if claim.kind is ClaimKind.EXPLICIT]
    lines = []
    for claim in explicit[:_MAX_TASKS]:
        task = texts.shell(claim.task_id)
        paths = path_lists.few(claim.scope())
        if claim.process:
            lines.append(f"A run holds task {task} ({paths}) for you, until its command ends.")
        else:
            lines.append(f"You hold task {task} ({paths}). When it is done: `release -t {task}`.")
        if claim.checkpoint is not None:
            lines.append(f"Its checkpoint: `checkpoint --show -t {task}`.")
    if len(explicit) > _MAX_TASKS:
        lines.append(f"`status` lists your {len(explicit) - _MAX_TASKS} other tasks.")
    return lines


def _stopped_by_error(sessions: Sessions, agent: str, here: Checkout) -> list[str]:
    """Return a line that names the latest session in this checkout that was stopped by an error, if any.

    That session may have left no changed files, so `_left_overs` might not mention it.
    """
    # `places` are the checkouts in which a session was started, and `written` is when its record was last stored.
    seen_here = [session for session in sessions.known() if here.outer.root in session.places]
    for session in sorted(seen_here, key=lambda session: session.written, reverse=True)[:_MAX_SESSIONS]:
        task = agent_tasks.of(sessions.env, session.name)
        if task and task.awaits_successor and session.name != agent:
            name = texts.shell(session.name)
            return [f"If asked to finish the task in which an error stopped {name}: `adopt {name} --take-over`."]
    return []


def _left_overs(sessions: Sessions, work: WorkOwners, agent: str, here: Checkout) -> list[str]:
    """Return lines that list the uncommitted changes which ended sessions have left in this checkout."""
    recorder = work.checkout(here).recorder
    files, viewpoint = defaultdict[str, list[str]](list), sessions.viewpoint(agent)
    for path, state in sorted(recorder.store.files(recorder.id, FileSet.NOT_IGNORED).items()):
        for name in names_of(viewpoint.writers(state.ownership.owners)):
            if sessions.is_left_over([name], agent):
                files[name].append(repo_paths.show(path))

    def ended_at(name: str) -> float:
        session = sessions.get(name)
        return session.written if session else 0.0

    newest_first = sorted(files, key=ended_at, reverse=True)
    rows = [f"An ended session, {name}, left uncommitted work in {texts.few(files[name])}." for name in newest_first]
    lines = row_lists.capped(rows, _MAX_SESSIONS, "So did {} more.")
    if files:
        name = newest_first[0]
        if turns.newest(recorder.store, name):
            lines.append(f"If asked, use its name: `diff {name}`, `undo {name} --turn N`, `commit --of {name}`.")
        else:  # its turns have expired
            lines.append(f"If asked, use its name: `diff {name}`, `commit --of {name}`.")
        lines.append(f"If asked to finish its task: `adopt {name} --take-over` prints its requests.")
    return lines
