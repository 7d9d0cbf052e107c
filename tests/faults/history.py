"""Check a history of concurrent requests for answers that no correct hub could have given. Start with `check`.

Every answer has the journal position (``seq``) and the time (``now``) at which the hub decided it. So the order of the
requests is known, and no solver has to search for one. Two things are checked:

- An answer's ``seq`` is not lower than that of any answer that had arrived before the request was sent.
- The reference model `Shadow` gives the same answers when it gets the requests in the order of ``seq``.

If a request got no answer, its idempotency key is looked up in the journal to see whether it was applied.
"""

import json
import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple

from tests.model_based.shadow import Shadow

PRINCIPAL = "the user"
Answer = Mapping[str, Any]


class Call(NamedTuple):
    """A request with its answer, which is None if no answer came.

    The times are from one monotonic clock. The ``verb`` "look" stands for a read.
    """

    verb: str
    body: Mapping[str, Any]
    key: str
    called: float
    answered: float
    answer: Answer | None


class Step(NamedTuple):
    """A call with its position in the journal.

    ``follows`` is true for a read or a refusal, which sorts after the change that has the same ``seq``.
    """

    seq: int
    follows: bool
    now: float
    call: Call
    answer: Answer


Applied = Mapping[tuple[str, str, str], tuple[int, float, Answer]]
"""The requests that the journal records as applied: (agent, verb, key) maps to (seq, time, answer)."""


def check(calls: Sequence[Call], journal: Path, known: Applied | None = None) -> list[str]:
    """Return up to 20 violations in a history that began on an empty hub.

    Args:
        journal: the journal's file at the end of the history.
        known: the applied requests that were read from the journal before it was compacted.
    """
    return [*older(calls), *_replayed(calls, {**(known or {}), **applied(journal)})][:20]


def older(calls: Iterable[Call]) -> Iterator[str]:
    """Yield a message for each stale answer.

    An answer is stale if its ``seq`` is below that of an answer that had arrived before its request was sent.
    """
    moments: list[tuple[float, int, Call]] = []
    for call in calls:
        if call.answer is not None:
            moments += [(call.called, 1, call), (call.answered, 0, call)]
    newest = 0
    due: dict[int, int] = {}
    for _, begins, call in sorted(moments, key=lambda one: one[:2]):
        seq = call.answer["seq"] if call.answer else 0
        if begins:
            due[id(call)] = newest
        else:
            if seq < due[id(call)]:
                yield f"{call.verb} {dict(call.body)} was answered at {seq}, after an answer at {due[id(call)]}"
            newest = max(newest, seq)


def applied(journal: Path, after: int = 0) -> dict[tuple[str, str, str], tuple[int, float, Answer]]:
    """Return the requests that the journal records as applied after event number ``after``."""
    chosen = "SELECT seq, body FROM events WHERE kind = 'command_answered' AND seq > ?"
    with closing(sqlite3.connect(f"file:{journal}?mode=ro", uri=True)) as connection:
        rows = connection.execute(chosen, (after,)).fetchall()
    found = {}
    for seq, body in rows:
        event = json.loads(body)
        agent = event["sender"].partition("/")[2]
        found[agent, event["verb"], event["key"]] = (seq, event["at"], event["answer"])
    return found


def _replayed(calls: Sequence[Call], keys: Applied) -> Iterator[str]:
    """Yield a message for each request that was lost, was applied twice, or was answered differently from the model."""
    steps: list[Step] = []
    done: dict[tuple[str, str, str], Answer] = {}
    for call in calls:
        key = (call.body["agent"], call.verb, call.key)
        if call.answer is None or call.answer["http"] == 503:
            continue
        if call.answer.get("replayed"):
            if key not in keys or keys[key][2]["epoch"] != call.answer["epoch"]:
                yield f"{call.verb} under {call.key} was answered again, but otherwise"
            continue
        changes = call.answer["http"] == 200 and call.verb != "look"
        if changes:
            if key in done:
                yield f"{call.verb} under {call.key} was applied twice"
            done[key] = call.answer
            if key not in keys:
                yield f"{call.verb} under {call.key} was acknowledged, and is lost"
        steps.append(Step(call.answer["seq"], not changes, call.answer["now"], call, call.answer))
    for call in calls:
        key = (call.body["agent"], call.verb, call.key)
        if key in keys and key not in done:
            seq, at, answer = keys[key]
            done[key] = answer
            steps.append(Step(seq, False, at, call, {**answer, "http": 200}))
    yield from _compared(sorted(steps, key=lambda step: step[:2]))


def _compared(steps: Iterable[Step]) -> Iterator[str]:
    """Feed ``steps`` to the reference model, and yield a message where the hub's answer differs."""
    shadow = Shadow()
    for step in steps:
        if step.call.verb == "look":
            yield from _seen(shadow, step)
            continue
        expected = _expected(shadow, step.call, step.now)
        got = step.answer.get("reason", "")
        if got != expected:
            what = f"{step.call.verb} {dict(step.call.body)}"
            yield f"at {step.seq}: {what}: {got or 'granted'}, not {expected or 'granted'}"
            # The model's state now differs from the hub's, so later comparisons would be meaningless.
            return
        if not got and step.call.verb in ("claim", "handoff") and step.answer["epoch"] != shadow.epoch:
            yield f"at {step.seq}: epoch {step.answer['epoch']} where {shadow.epoch} was next"
            return


def _expected(shadow: Shadow, call: Call, now: float) -> str:
    """Apply ``call`` to the model, and return the reason for its refusal, or '' if it is granted."""
    body = call.body
    agent, key, epoch = body["agent"], ("", body["task_id"]), body.get("epoch")
    match call.verb:
        case "claim":
            return shadow.claim(
                now, agent, PRINCIPAL, key, body["worktree"], body.get("paths"), body.get("ttl_s"), False, epoch
            )
        case "release":
            return shadow.release(now, agent, key, epoch, False)
        case "task_update":
            return shadow.update(now, agent, key, epoch, body.get("expected_version"), body["status"])
        case "handoff":
            return shadow.handoff(now, agent, key, epoch, body["to"])
    raise AssertionError(call.verb)


def _seen(shadow: Shadow, step: Step) -> Iterator[str]:
    """Yield a message if a read showed another holder or epoch than the model has."""
    key = ("", step.call.body["task_id"])
    held = shadow.live(step.now).get(key)
    seen = [(one["owner"], one["epoch"]) for one in step.answer["claims"]]
    if seen != ([(held.owner, held.epoch)] if held else []):
        yield f"at {step.seq}: {key[1]} was shown as {seen}, but is {held}"
