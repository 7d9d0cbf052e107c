"""Keep the lease of a `run` or a `with` alive, notice when it is lost, and release it."""

from __future__ import annotations

import math
import threading
import time
from contextlib import suppress

from synapse_git.base import hub_process, texts
from synapse_git.base.errors import Refused, SynapseError
from synapse_git.client import hub_client
from synapse_git.client.caller import Caller
from synapse_git.client.claim_document import Claim, ClaimReply
from synapse_git.repo.checkout import read_projects

_POLL_S = 2.0
_EXTENSIONS_PER_LEASE = 6
# The command must have stopped before the team's owner gives its paths to another.
_MARGIN_S = 6.0
_RELEASE_TIMEOUT_S = 10.0
_RETRY_S = 0.5
# A lock is extended by a plain renewal, which gets the last two if its task is free or another's.
_LOST = ("NOT_HELD", "INVALID_SCOPE", "LEASE_LIVE")


class RunLease:
    """The claim of one command. ``granted``: the hub's answer. ``is_remote``: another machine has granted it.

    ``asked_at``: when the wait for it began. Times are by the wall clock, which goes on while the machine sleeps.
    """

    def __init__(self, caller: Caller, granted: ClaimReply, asked_at: float, *, is_remote: bool) -> None:
        self._caller = caller
        self._is_remote = is_remote
        self._task = {"agent": caller.agent, "namespace": granted["namespace"], "task_id": granted["task_id"]}
        if "process" in granted:  # a lock has its process in the task's name
            self._task["process"] = granted["process"]
        self._expires_at = self._extend_at = math.inf
        self._is_taken = False
        self._released = threading.Event()
        self._note_expiry(granted, granted["now"], asked_at)

    def keep_alive(self) -> None:
        """Watch and extend the lease in a thread, until `release`. Call it before the command starts.

        Raises:
            Refused: the grant may have expired before it was read, as when the waiter was suspended.
        """
        if time.time() > self._extend_at:
            with suppress(SynapseError):
                self._extend()
            if loss := self.loss():
                detail = f"the claim was lost before the command started: {loss}"
                raise Refused({"reason": "NOT_HELD", "detail": detail, "fix": "Nothing was run. Try again"})
        threading.Thread(target=self._poll, daemon=True).start()

    def loss(self) -> str:
        """Say why the task is lost, or '' while it is held. This never blocks."""
        if time.time() > self._expires_at - _MARGIN_S:
            return "its lease could not be extended in time"
        return "it was taken away" if self._is_taken else ""

    def release(self, failure: str) -> bool:
        """End the claim, and tell whether the hub has answered. If not, the hub ends it later, as a failed one.

        ``failure``: why the task is unfinished, which keeps its checkpoint; '' for success. Spec: INV-CR-3
        """
        self._released.set()
        body = self._task | {"force": True, "reason_text": failure} if failure else dict(self._task)
        give_up_at, is_retry = time.monotonic() + _RELEASE_TIMEOUT_S, False
        while True:
            try:
                self._caller.command("/v2/release", body)
            except SynapseError as error:
                if isinstance(error, Refused) and self._has_moved(str(body["namespace"])):
                    body["namespace"] = self._task["namespace"]
                    continue
                if error.reason == "NOT_HELD" or self._has_left_team(error):
                    if not is_retry:  # otherwise the request without an answer may have released it
                        self._is_taken = True
                    return True
            else:
                self._expires_at = math.inf
                return True
            is_finished_run = "process" in self._task and not failure  # it would count as failed
            if not is_finished_run or time.monotonic() > give_up_at:
                return False
            is_retry = True
            time.sleep(_RETRY_S)

    def _poll(self) -> None:
        while not self._is_taken and not self._released.wait(_POLL_S):
            with suppress(SynapseError):  # an outage is no loss while the lease lasts
                if not self._is_listed() or time.time() > self._extend_at:
                    self._extend()

    def _is_listed(self) -> bool:
        """Ask this machine's hub, which writes nothing and asks no owner. Only `_extend` proves a loss."""
        asked_at = time.time()
        agent, task = map(texts.percent_encoded, (self._task["agent"], self._task["task_id"]))
        answer = hub_client.ask_running(self._caller.hub, f"/v2/claims?agent={agent}&task_id={task}")
        if answer is None:
            return not self._is_remote  # a stopped hub takes nothing away, so it may stay stopped
        listing = answer.document
        for claim in listing["claims"]:
            if claim.get("process") == self._task.get("process") and claim["status"] != "revoked":
                self._task["namespace"] = claim["namespace"]  # the repository may have joined a team
                self._note_expiry(claim, listing["now"], asked_at)
                return True
        return False

    def _has_moved(self, namespace: str) -> bool:
        """Is the claim still held, but no longer in ``namespace``?"""
        with suppress(SynapseError):
            return self._is_listed() and self._task["namespace"] != namespace
        return False

    def _has_left_team(self, error: SynapseError) -> bool:
        """Has this machine left the claim's team, or was it removed? Broken settings give the same refusals."""
        if error.reason == "NOT_AUTHORISED":
            with suppress(SynapseError):
                return not self._is_listed()
        if error.reason != "UNGOVERNED":
            return False
        teams = read_projects(hub_process.state_dir(self._caller.hub))
        return all(team.namespace != self._task["namespace"] for team in teams)

    def _extend(self) -> None:
        asked_at = time.time()
        try:
            claim = self._caller.command("/v2/claim", self._task).claim
        except Refused as refused:
            is_lost = refused.reason in _LOST or self._has_left_team(refused)
            if is_lost and not self._has_moved(self._task["namespace"]) and not self._released.is_set():
                self._is_taken = True
            return
        self._extend_at = math.inf
        self._note_expiry(claim, claim["now"], asked_at)

    def _note_expiry(self, claim: Claim, hub_now: float, asked_at: float) -> None:
        left_s = claim["lease_expires_at"] - hub_now
        self._expires_at = asked_at + left_s
        self._extend_at = min(self._extend_at, asked_at + left_s / _EXTENSIONS_PER_LEASE)
