"""Cache the answers to hooks, so that a retried request is not checked twice.

A hook that gets no answer through its pipe sends the same request again through the socket. A check has side effects,
such as taking claims and sending one-time notices, so the retry must get the result of the first check.
"""

import hashlib
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import NamedTuple

from synapse_hub.guard.transport import receipts
from synapse_hub.guard.transport.receipts import Receipt

# How long an answer is kept in case the hook retries.
_RETRY_WINDOW_S = 30.0


class Answering(NamedTuple):
    """An answer that is being computed or is ready. ``began`` is the monotonic time when the request first arrived."""

    began: float
    text: Future[str]
    receipt: Receipt


class FirstAnswers:
    """The answers to recent requests, keyed by a hash of the request.

    A request contains the PID of its hook, so two separate runs of a hook never send the same bytes.
    """

    def __init__(self) -> None:
        self._answers: dict[bytes, Answering] = {}

    def compute(self, raw: bytes, answer: Callable[[bytes], str]) -> str:
        """Return ``answer(raw)``, and keep the result for a retry of the same request."""
        future = Future[str]()
        self._answers[hashlib.sha256(raw).digest()] = Answering(time.monotonic(), future, receipts.current())
        try:
            future.set_result(answer(raw))
        except Exception as error:  # noqa: BLE001 - `future.result()` raises it, both below and in a waiting retry
            future.set_exception(error)
        return future.result()

    def take(self, raw: bytes) -> Answering | None:
        """Remove and return the first answer to this request, or None if there is none."""
        return self._answers.pop(hashlib.sha256(raw).digest(), None)

    def expire(self) -> None:
        oldest = time.monotonic() - _RETRY_WINDOW_S
        for key, answering in self._answers.copy().items():
            if answering.began < oldest:
                self._answers.pop(key, None)
