"""Keep the answers to hooks, so that a retry is not checked twice."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import NamedTuple

from synapse_hub.guard.transport import receipts
from synapse_hub.guard.transport.receipts import Receipt

# How long an answer is kept for the hook to ask again.
_RETRY_WINDOW_S = 30.0


class Answering(NamedTuple):
    """An answer that is being computed, or is ready. ``began``: the monotonic time at which its request first came."""

    began: float
    text: Future[str]
    receipt: Receipt


class FirstAnswers:
    """Answers to recent requests. A check has effects (claims, notices that are said once), so it must not run twice.

    A request holds the PID of its hook, so no two runs of a hook send the same bytes.
    """

    def __init__(self) -> None:
        self._answers: dict[bytes, Answering] = {}

    def compute(self, raw: bytes, answer: Callable[[bytes], str]) -> str:
        future = Future[str]()
        self._answers[hashlib.sha256(raw).digest()] = Answering(time.monotonic(), future, receipts.current())
        try:
            future.set_result(answer(raw))
        except Exception as error:  # noqa: BLE001 - raised below, and for whoever else waits
            future.set_exception(error)
        return future.result()

    def take(self, raw: bytes) -> Answering | None:
        return self._answers.pop(hashlib.sha256(raw).digest(), None)

    def expire(self) -> None:
        oldest = time.monotonic() - _RETRY_WINDOW_S
        for key, answering in self._answers.copy().items():
            if answering.began < oldest:
                self._answers.pop(key, None)
