"""Track which of an agent's tool calls has sent the request that the hub is handling.

The user approves individual tool calls. A check deep inside a request handler needs the call in order to look up its
approval. So a context variable holds a "finder", a function that finds the call. `using_finder` sets the finder, and
`of` calls it.
"""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, suppress
from contextvars import ContextVar
from functools import partial

from synapse_git.agents import process_calls, running_calls
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base.versioned_files import NewerFile

Finder = Callable[[Mapping[str, str], str], RunningCall | None]
"""Finds an agent's tool call. Its arguments are the environment that locates the state directory, and the agent."""

_finder = ContextVar[Finder]("asking call", default=running_calls.latest)


def of(env: Mapping[str, str], agent: str) -> RunningCall | None:
    """Return the tool call of ``agent`` that sent the request. By default, that is its latest foreground call."""
    return _finder.get()(env, agent)


def by_process(pid: int) -> Finder:
    """Return a finder for the tool call that runs the process ``pid``, such as a Git hook."""
    return partial(process_calls.find, pid=pid)


def by_id(call_id: str | None) -> Finder:
    """Return a finder for the tool call whose id a command has sent. If the id is None, it finds the latest call."""
    if call_id is None:
        return running_calls.latest

    def find(env: Mapping[str, str], agent: str) -> RunningCall | None:
        # If a newer release wrote the file of running calls, no call is found.
        with suppress(NewerFile):
            # The list also has the calls of the other agents in the same session.
            for call in reversed(running_calls.of(env, agent)):
                if (call.agent, call.id) == (agent, call_id):
                    return call
        return None

    return find


def using_finder(finder: Finder) -> AbstractContextManager[object]:
    """Make `of` use ``finder`` during the block."""
    return _finder.set(finder)


def with_current_call[**P, T](function: Callable[P, T]) -> Callable[P, T]:
    """Wrap ``function`` so that it uses the current finder, even if it runs in another thread."""
    finder = _finder.get()

    def run(*arguments: P.args, **options: P.kwargs) -> T:
        with using_finder(finder):
            return function(*arguments, **options)

    return run
