"""Track which tool call the current request comes from. Checks deep within a request look up that call's approval."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from typing import ParamSpec, TypeVar

from synapse_git.agents import process_calls, running_calls
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base.versioned_files import NewerFile

P = ParamSpec("P")
T = TypeVar("T")

Finder = Callable[[Mapping[str, str], str], RunningCall | None]
"""Finds the call of an agent, given the environment that leads to the hub's state directory."""

_finder = ContextVar[Finder]("asking call", default=running_calls.latest)


def of(env: Mapping[str, str], agent: str) -> RunningCall | None:
    """Find the call of ``agent`` that sent the request. The default is its latest call in the foreground."""
    return _finder.get()(env, agent)


def by_process(pid: int) -> Finder:
    """Make a finder for the call that runs the process ``pid``, as for a Git hook."""
    return partial(process_calls.find, pid=pid)


def by_id(call_id: str | None) -> Finder:
    """Make a finder for the call with this id, which a command has sent. None stands for the latest call."""
    if call_id is None:
        return running_calls.latest

    def find(env: Mapping[str, str], agent: str) -> RunningCall | None:
        with suppress(NewerFile):
            for call in reversed(running_calls.of(env, agent)):
                if (call.agent, call.id) == (agent, call_id):
                    return call
        return None

    return find


@contextmanager
def using_finder(finder: Finder) -> Iterator[None]:
    """Make `of` use ``finder`` during the block."""
    token = _finder.set(finder)
    try:
        yield
    finally:
        _finder.reset(token)


def with_current_call(function: Callable[P, T]) -> Callable[P, T]:
    """Wrap ``function`` so that it has the same asking call in another thread."""
    finder = _finder.get()

    def run(*arguments: P.args, **options: P.kwargs) -> T:
        with using_finder(finder):
            return function(*arguments, **options)

    return run
