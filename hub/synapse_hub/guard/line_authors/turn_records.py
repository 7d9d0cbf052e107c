"""Record a session's turns in the edit history of each repository that they affect.

A "turn" is all that an agent does for one prompt. The repository in which the session works (``home``) records the turn
when the prompt arrives. Any other repository records it after the agent's first write there. All records carry the
prompt's time, which identifies the turn across repositories.

A "tick" is a turn that a timer started. It is recorded only after a write, even in ``home``.

If a history fails, it is skipped, because that must not prevent the check of a tool call.
"""

import math
import os
import threading
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.agents import agent_tasks
from synapse_git.agents.agent_tasks import AgentTask
from synapse_git.base.bounded import trim
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.uncommitted.checkout_work import is_called
from synapse_git.history.storage import location, makers, turn_ends, turns
from synapse_git.history.storage.store import Store
from synapse_git.repo import checkout, git, guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors import git_settings
from synapse_hub.watch.histories import Histories

_MAX_SESSIONS = 1000
# The most repositories that are remembered for one turn. Their names must fit into the agent's task file.
_MAX_HISTORIES = 200


class TurnPrompt(NamedTuple):
    """The prompt that begins a turn.

    Attributes:
        text: the prompt, or '' if the settings forbid storing it.
        is_undo: true if the prompt was just ``undo``.
        is_tick: true if a timer sent the prompt. The user has then not seen how the earlier turns ended.
    """

    text: str = ""
    is_undo: bool = False
    is_tick: bool = False


class TurnRecords:
    """The writer of turn records. In all methods, ``agent`` is a session's name and never a subagent's.

    ``session_id_of`` returns the id of an agent's session.
    """

    def __init__(self, env: Mapping[str, str], histories: Histories, session_id_of: Callable[[str], str]) -> None:
        self._env = env
        self._histories = histories
        self._session_id_of = session_id_of
        self._lock = threading.Lock()
        # Each agent's latest prompt. It is written to disk only in repositories whose settings allow that.
        self._prompts: dict[str, TurnPrompt] = {}
        # For each agent that is in a tick: the previous turn, which becomes the latest again if the tick changes
        # nothing.
        self._before_tick: dict[str, tuple[AgentTask, TurnPrompt]] = {}

    def begin(self, agent: str, session: str, start: float, prompt: TurnPrompt, home: Checkout | None) -> None:
        """Record a turn in ``home``, and keep its prompt for other repositories."""
        self._before_tick.pop(agent, None)
        self._prompts[agent] = prompt._replace(text=agent_tasks.summary(prompt.text))
        trim(self._prompts, _MAX_SESSIONS)
        if home:
            with suppress(CheckoutError):
                self._record(self._histories.of(home).store, agent, session, start, home)

    def begin_tick(self, agent: str, start: float, prompt: TurnPrompt) -> None:
        """Begin a turn that a repository records only once the agent has written there."""
        self.follow_writes(agent, with_commits=True)  # a background job may have written since the last turn
        task = self._task(agent)
        before = task, self._prompts.get(agent, TurnPrompt())
        # A new turn normally clears `taken_by`, the session that has taken over the task. A tick must not.
        agent_tasks.put(self._env, agent, task.with_new_turn(start)._replace(taken_by=task.taken_by))
        self.begin(agent, "", start, prompt, None)
        self._before_tick[agent] = before
        trim(self._before_tick, _MAX_SESSIONS)

    def follow_writes(self, agent: str, *, with_commits: bool = False) -> None:
        """Record the agent's latest turn in each repository that the agent has written in and that lacks the turn."""
        task = self._task(agent)
        start = task.turn_start
        if not start:
            return
        for history in self._histories.running():
            with suppress(CheckoutError):
                last = turns.newest(history.store, agent)
                if last and last.start >= start:
                    continue
                roots = turn_review.written_roots(history.store, agent, start, math.inf)
                if not roots and with_commits and _has_committed(history.store, agent, start):
                    roots = history.worktree_roots()
                if roots:
                    self._record(history.store, agent, self._session_id_of(agent), start, _checkout_at(roots[0]))
                    if not task.working:
                        turn_ends.finish(history.store, agent, task.since)

    def finish(
        self, agent: str, at: float, home: Checkout | None, *, answer: str, error: str, interrupted: bool
    ) -> None:
        """End the turn in every history that has recorded it.

        Outside of ``home``, the answer is stored only in histories that have stored the prompt.
        """
        self.follow_writes(agent, with_commits=True)
        before_tick = self._before_tick.pop(agent, None)
        if before_tick and error and home:
            self._record_failed_tick(agent, home)
        task = self._task(agent)
        # No repository has recorded the tick, so it changed nothing. Go back to the previous turn.
        if before_tick and not task.histories:
            earlier, self._prompts[agent] = before_tick
            task = task._replace(turn_start=earlier.turn_start, histories=earlier.histories, goal=earlier.goal)
            agent_tasks.put(self._env, agent, task)
            return
        home_name = ""
        if home:
            with suppress(CheckoutError):
                store = self._histories.of(home).store
                last = turns.newest(store, agent)
                # If `home` has no record of this turn, the agent has only entered it with `cd`.
                if last and last.start >= task.turn_start:
                    home_name = os.path.basename(store.folder)
                    turn_ends.finish(store, agent, at, answer=answer, error=error, interrupted=interrupted)

        def finish_elsewhere(store: Store) -> None:
            turn = turns.newest(store, agent)
            if turn and turn.start == task.turn_start:
                turn_ends.finish(
                    store, agent, at, answer=answer if turn.prompt else "", error=error, interrupted=interrupted
                )
            else:
                # The user sent the last prompt while an earlier turn was still running, and this history has only that
                # earlier turn.
                turn_ends.finish(store, agent, at)

        self.in_each(set(task.histories) - {home_name}, finish_elsewhere)

    def withdraw(self, agent: str) -> None:
        """Delete the latest turn. The turn before it becomes the latest again, and includes anything written since."""
        start = self._task(agent).turn_start
        earlier: list[turns.Turn] = []

        def delete(store: Store) -> None:
            last = turns.newest(store, agent)
            if last and last.start == start:
                ends = [end for end in turn_ends.read(store) if (end.agent, end.number) == (agent, last.number)]
                turn_ends.delete(store, ends)
                turns.delete(store, last)
                last = turns.newest(store, agent)
            if last and last.session == self._session_id_of(agent):
                earlier.append(last)

        self.in_each(self._task(agent).histories, delete)
        previous = max(earlier, key=lambda turn: turn.start, default=turns.Turn(agent, 0, 0.0))
        self._prompts[agent] = TurnPrompt(previous.prompt, previous.is_undo)
        agent_tasks.put(self._env, agent, self._task(agent)._replace(turn_start=previous.start))

    def resume(self, agent: str) -> None:
        """Clear the error of the latest turn in each history, because the work continues without a new prompt."""
        self.in_each(self._task(agent).histories, lambda store: turn_ends.resume(store, agent))

    def answer(self, agent: str, session: str) -> None:
        """Mark the finished turns as no longer needing the user's attention, because the next prompt has arrived."""
        self.follow_writes(agent, with_commits=True)  # a background job may have written since
        self.in_each(self._task(agent).histories, lambda store: turn_ends.answer(store, agent, session))

    def _task(self, agent: str) -> AgentTask:
        return agent_tasks.of(self._env, agent) or AgentTask()

    def _record(self, store: Store, agent: str, session: str, start: float, here: Checkout) -> None:
        prompt, is_undo, is_tick = self._prompts.get(agent, TurnPrompt())
        if not guard_settings.read(here).policy.show_task:
            prompt = ""
            turns.forget_prompts(store, agent)
            turn_ends.forget_answers(store, agent)
        root = os.fsencode(os.path.realpath(here.outer.root))
        task = self._add_history(agent, os.path.basename(store.folder))
        turns.record(store, agent, start, prompt=prompt, session=session, root=root, is_undo=is_undo)
        if not is_tick:
            turn_ends.answer(store, agent, session, root)
        turn_ends.begin(store, agent)
        # The turn spans several repositories. Tell each history about the others.
        if len(task.histories) > 1:
            self.in_each(task.histories, lambda other: turns.link(other, agent, task.histories))

    def _record_failed_tick(self, agent: str, home: Checkout) -> None:
        """Record a failed tick as a turn, so that `status` shows its error.

        If the ticks keep failing, only the first failure is recorded.
        """
        task = self._task(agent)
        if task.histories or task.failed:
            return
        with suppress(CheckoutError):
            self._record(self._histories.of(home).store, agent, self._session_id_of(agent), task.turn_start, home)

    def _add_history(self, agent: str, name: str) -> AgentTask:
        with self._lock:  # parallel calls may each write in another repository
            task = self._task(agent)
            if name not in task.histories:
                task = task._replace(histories=(*task.histories, name)[-_MAX_HISTORIES:])
                agent_tasks.put(self._env, agent, task)
        return task

    def in_each(self, names: Iterable[str], update: Callable[[Store], None]) -> None:
        """Call ``update`` for each of the named histories, including those that are no longer running."""
        for name in names:
            folder = f"{location.base_folder(os.environ)}/{name}"
            if location.exists(folder):
                with suppress(CheckoutError), self._histories.opened(folder) as store:
                    update(store)


def _has_committed(store: Store, agent: str, since: float) -> bool:
    return any(is_called(maker.agent, agent) for maker in makers.commits_since(store, since).values())


def _checkout_at(root: str) -> Checkout:
    here = checkout.around_hook(root, git.scrubbed(os.environ)).outer
    here.settings = git_settings.of(here)
    return here
