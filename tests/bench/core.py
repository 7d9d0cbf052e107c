"""Measure a claim inside the hub's process, with few and with many other live claims (the *crowd*)."""

import itertools
import queue
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from synapse_hub.clock import open_clock
from synapse_hub.core.commands import Command, ReleaseClaim, TakeClaim
from synapse_hub.core.refusals import Refusal
from synapse_hub.journal.journal import Journal
from synapse_hub.writer import Answered, Hub
from tests.bench.measure import Row, medians
from tests.support.box import Box

CROWDS = (10, 10_000, 100_000)
ROUNDS = 200
GOAL = 1.3
AGEING = 3_000
TTL_S = 86_400.0
# Each principal has a quota of claims, so a crowd's claims are spread over many principals.
CLAIMS_PER_PRINCIPAL = 100


def rows(box: Box) -> list[Row]:
    """Return a row for each crowd size except the smallest, which is the baseline."""
    with ExitStack() as stack:
        actions, before = {}, {}
        for crowd in CROWDS:
            hub = stack.enter_context(_hub(box.cwd / f"crowd-{crowd}"))
            _submit(hub, map(_claim, range(crowd)))
            _age(hub)
            actions[f"{crowd}"], before[f"{crowd}"] = _pair(hub)
        found = medians(actions, ROUNDS, before)
    floor = found[f"{CROWDS[0]}"] * 1e3
    what = "claim in the hub, {:,} live claims; baseline: {:,}"
    return [Row(what.format(crowd, CROWDS[0]), found[f"{crowd}"] * 1e3, floor, GOAL) for crowd in CROWDS[1:]]


@contextmanager
def _hub(directory: Path) -> Iterator[Hub]:
    directory.mkdir()
    journal = Journal(str(directory))
    state = journal.replay()
    hub = Hub(journal, open_clock(str(directory), state.last_at), state=state)
    hub.start()
    try:
        yield hub
    finally:
        hub.stop()


def _submit(hub: Hub, commands: Iterable[Command]) -> None:
    answers: queue.SimpleQueue[Answered] = queue.SimpleQueue()
    submitted = list(commands)
    for command in submitted:
        hub.submit(command, answers.put)
    for _ in submitted:
        _expect_granted(answers.get())


def _age(hub: Hub) -> None:
    """Warm up the journal. A new journal's file grows at every sync, which is slower than overwriting."""
    for number in range(AGEING):
        _submit(hub, [_new(number), ReleaseClaim(agent="ana", namespace="", task_id=f"new-{number}")])


def _claim(number: int) -> TakeClaim:
    name = f"crowd-{number // CLAIMS_PER_PRINCIPAL}"
    path = f"src/{number // 1000}/{number}"
    return TakeClaim(
        agent=name, principal=name, namespace="", task_id=f"t{number}", worktree="w", paths=(path,), ttl_s=TTL_S
    )


def _new(number: int) -> TakeClaim:
    task, path = f"new-{number}", f"src/0/new-{number}"
    return TakeClaim(agent="ana", principal="ana", namespace="", task_id=task, worktree="w", paths=(path,), ttl_s=TTL_S)


def _pair(hub: Hub) -> tuple[Callable[[], None], Callable[[], None]]:
    """Return two actions: one claims a free path among the crowd's paths, and the other releases it."""
    numbers = itertools.count()
    held: list[str] = []

    def claim() -> None:
        command = _new(next(numbers))
        held.append(command.task_id)
        _transact(hub, command)

    def release() -> None:
        if held:
            _transact(hub, ReleaseClaim(agent="ana", namespace="", task_id=held.pop()))

    return claim, release


def _transact(hub: Hub, command: Command) -> None:
    _expect_granted(hub.transact(command))


def _expect_granted(answered: Answered) -> None:
    if isinstance(answered.outcome, Refusal):
        raise RuntimeError(answered.outcome.detail)
