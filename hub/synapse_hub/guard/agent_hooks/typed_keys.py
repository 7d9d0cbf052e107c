"""Decide whether a prompt such as ``undo`` is a command for us, or should go to the model.

The user can type just `undo`, `redo` or `turns` in an agent's chat. Such a prompt is called a "key". This module only
decides, and changes no file: the hook's own process runs the command (see `prompt_keys`). Once per session we also show
the user a hint about `undo`, the "lesson". A "turn" is an agent's work on one prompt.
"""

import time
from collections.abc import Sequence
from contextlib import closing, suppress

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.agents.prompt_keys import KeyOrder, PromptBlock
from synapse_git.base import polling
from synapse_git.base.bounded import trim
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.turns import review
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo_stack import next_turn, standing_undos
from synapse_git.changes.undo_stack.turn_states import TurnState, TurnStates
from synapse_git.history.storage import turns, unrecorded_calls
from synapse_git.history.storage.store import Store
from synapse_git.repo import settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.agent_hooks import attendance
from synapse_hub.guard.agent_hooks.session_events import SessionEvents
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects.agent_event import Dialect, Moment
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport import receipts

_LESSON = "synapse-git: To take back this turn's edits, type just: undo"
# The marker that is stored for a session once the hint has been shown.
_LESSON_SHOWN = "undo key"
_NOT_FOR_MODEL = "synapse-git: The prompts above that a hook stopped were commands for it. Do not act on them."
_RECORDING_WAIT_S = 3.0
_POLL_S = 0.05
# A prompt that was queued during a turn usually arrives within 0.4 s of the turn's end. A user who types after seeing
# that end needs longer.
_QUEUE_DELAY_S = 1.0
_MAX_SESSIONS = 1000


class TypedKeys:
    """Decides about each key that a prompt hook reports, and shows the hint about `undo`."""

    def __init__(self, sessions: Sessions, work: WorkOwners, events: SessionEvents) -> None:
        self._events = events
        self._work = work
        self._sessions = sessions
        self._env = sessions.env
        self._idle_since: dict[str, float] = {}

    def answer(self, run: HookRun, dialect: Dialect) -> str:
        """Return the hook's answer if the prompt is a key that we handle, or '' if the model should get the prompt.

        Raises: CheckoutError.
        """
        # `arguments` is empty unless the prompt is a key. `block` is how this program keeps a prompt from the model, if
        # it can.
        arguments, block = run.event.typed_command, dialect.prompt_block
        if not (arguments and block and run.home) or not settings.KEYS.is_on(run.home.settings):
            return ""
        if self._is_working(run.agent):
            return ""
        if self._seems_queued(run, dialect):
            # Restart the clock, because another queued prompt may follow.
            self._idle_since[run.agent] = time.monotonic()
            return self._put_off(run, dialect, block, "it seems to have been typed before the turn ended")
        if not _await_recording(self._store(run.home)):
            return self._put_off(run, dialect, block, "the latest changes are still being recorded")
        if self._is_for_model(arguments, run.agent, run.home):
            return ""
        self._tell_model(run, dialect)
        return KeyOrder(arguments, run.agent, run.event.directory, block).encode()

    def note_call(self, run: HookRun) -> None:
        """Record that the turn runs a command. Besides changing files, it may have effects that no undo reverses."""
        if run.home and (run.event.command or run.event.tool):
            # The call has already passed its checks, so an error here must not affect it.
            with suppress(CheckoutError):
                turns.note_command(self._store(run.home), run.agent)

    def follow_turn_end(self, run: HookRun, dialect: Dialect) -> str:
        """Note the time at which a turn ends. Return the hint about `undo` if it is due, else ''."""
        if run.event.moment is not Moment.TURN_END or run.event.subagent or not dialect.prompt_block:
            return ""
        lesson = self._lesson(run)
        self._idle_since[run.agent] = time.monotonic()
        trim(self._idle_since, _MAX_SESSIONS)
        return lesson

    def _lesson(self, run: HookRun) -> str:
        notices = self._sessions.notices
        if not run.home or not settings.KEYS.is_on(run.home.settings) or notices.has_told(run.agent, _LESSON_SHOWN):
            return ""
        # If the turn has ended with an error, the agent program does not show the hook's answer.
        if run.event.error:
            return ""
        with suppress(CheckoutError):
            if attendance.is_attended(self._sessions, run) and _has_uncommitted_edits(self._store(run.home), run.agent):
                receipts.current().on_delivery(lambda: notices.remember(run.agent, [_LESSON_SHOWN]))
                return _LESSON
        return ""

    def _put_off(self, run: HookRun, dialect: Dialect, block: PromptBlock, why: str) -> str:
        """Block the prompt without running its command, and tell the user why."""
        self._tell_model(run, dialect)
        return block.not_run(run.event.prompt, why)

    def _tell_model(self, run: HookRun, dialect: Dialect) -> None:
        # Some programs leave a blocked prompt in the conversation, where the model reads it with the next prompt.
        if dialect.keeps_blocked_prompts:
            self._sessions.notices.add(run.agent, _NOT_FOR_MODEL)

    def _is_working(self, agent: str) -> bool:
        task = agent_tasks.of(self._env, agent)
        if task and task.working:
            # Users often press Esc and then type `undo`. Only the agent's transcript shows that interrupt, and the
            # upkeep reads it.
            self._events.run_upkeep()
            task = agent_tasks.of(self._env, agent)
        return task is not None and task.working

    def _seems_queued(self, run: HookRun, dialect: Dialect) -> bool:
        """Return true if the prompt seems to have been typed during the turn, and queued until its end.

        Only the timing shows that. Sessions without a user are exempt, because a script may well send a key at once.
        """
        # `hides_queue` means that the program reports a queued prompt only after the turn, as if it had just been
        # typed.
        if not dialect.hides_queue or run.agent not in self._idle_since:
            return False
        idle_s = time.monotonic() - self._idle_since[run.agent]
        return idle_s < _QUEUE_DELAY_S and attendance.is_attended(self._sessions, run)

    def _is_for_model(self, arguments: Sequence[str], agent: str, home: Checkout) -> bool:
        """Return true if a plain `undo` or `redo` may mean something that only the model can do.

        After a turn that edited no file, `undo` may refer to a ticket that the agent has closed. Without an undo to
        reverse, `redo` may mean "try again".
        """
        match arguments:
            case ["undo"]:
                return self._skips_a_turn(agent, home)
            case ["redo"]:
                return not _has_undo_since_last_prompt(self._store(home), agent)
        return False

    def _skips_a_turn(self, agent: str, home: Checkout) -> bool:
        """Return true if a turn without edits comes after the turn that a plain `undo` would take back."""
        watched = self._work.checkout(home)
        with watched.locked():
            work = CheckoutChanges.of(watched.recorder)
            recorded = turns.of(work.store, agent)
            with closing(TurnStates(work)) as states:
                undoable = next_turn.newest_undoable(work.store, states, recorded, "", self._env)
                for turn in reversed(recorded):
                    if undoable and turn.number == undoable.turn.number:
                        break
                    if states.of(turn) is TurnState.NO_CHANGES:
                        return True
        return False

    def _store(self, home: Checkout) -> Store:
        return self._work.histories.of(home).store


def _await_recording(store: Store) -> bool:
    """Wait briefly until all ended calls are in the edit history. Return false on a timeout.

    Until its calls are recorded, a turn with large changes looks like a turn without edits.
    """
    return polling.wait_until(lambda: not unrecorded_calls.pending_since(store), _RECORDING_WAIT_S, _POLL_S)


def _has_undo_since_last_prompt(store: Store, agent: str) -> bool:
    last = turns.newest(store, agent)
    if last is None:
        return False
    for undo in standing_undos.find(store):
        if agent_names.related(agent, undo.writer):
            return undo.at >= last.start
    return False


def _has_uncommitted_edits(store: Store, agent: str) -> bool:
    """Return true if the agent's last turn has left edits uncommitted. A plain `undo` takes back only those."""
    last = turns.newest(store, agent)
    if last is None:
        return False
    for stored in review.entries_of(store, agent, last.start, last.end):
        state = None if stored.entry.ignored else store.file(stored.worktree, stored.path)
        if state is None:
            continue
        editors = set(stored.entry.writer.agents)
        if any(editors.intersection(owner.agents) for owner in state.ownership.owners):
            return True
    return False
