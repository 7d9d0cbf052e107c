"""Keep a claim alive while `synapse-git run` or `synapse-git with` executes a command.

`run` claims files, and `with` claims a name (a "lock"). The hub, our background server, grants the claim for a limited
time: its "lease". In a team, the granting hub (the "owner") may be on another machine. `RunLease` extends the lease,
notices when the claim is lost, and releases the claim at the end.

The hub identifies a claim by its "task" id and by the "namespace", which is the name of the project.
"""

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
# Treat a lease as lost this long before it expires. The command must stop before the owner grants its paths to others.
_MARGIN_S = 6.0
_RELEASE_TIMEOUT_S = 10.0
_RETRY_S = 0.5
# The refusals of an extension that mean that the claim is lost. A lock is extended by an ordinary claim request, which
# gets `INVALID_SCOPE` if nobody holds the task, and `LEASE_LIVE` if another agent does.
_LOST = ("NOT_HELD", "INVALID_SCOPE", "LEASE_LIVE")


class RunLease:
    """The claim of one running command.

    Times are on the wall clock, which keeps running while the machine sleeps.

    Args:
        granted: the hub's reply that granted the claim.
        asked_at: when the wait for the claim began.
        is_remote: another machine has granted the claim.
    """

    def __init__(self, caller: Caller, granted: ClaimReply, asked_at: float, *, is_remote: bool) -> None:
        self._caller = caller
        self._is_remote = is_remote
        self._task = {"agent": caller.agent, "namespace": granted["namespace"], "task_id": granted["task_id"]}
        # A lock has no such field, because its process is part of the task's name.
        if "process" in granted:
            self._task["process"] = granted["process"]
        self._expires_at = self._extend_at = math.inf
        self._is_taken = False
        self._released = threading.Event()
        self._note_expiry(granted, granted["now"], asked_at)

    def keep_alive(self) -> None:
        """Watch and extend the lease in a thread, until `release`. Call this before the command starts.

        Raises:
            Refused: if the claim is already lost. It can expire before this process reads the grant, for example if the
                process was suspended while it waited.
        """
        if time.time() > self._extend_at:
            with suppress(SynapseError):
                self._extend()
            if loss := self.loss():
                detail = f"the claim was lost before the command started: {loss}"
                raise Refused({"reason": "NOT_HELD", "detail": detail, "fix": "Nothing was run. Try again"})
        threading.Thread(target=self._poll, daemon=True).start()

    def loss(self) -> str:
        """Return why the claim is lost, or '' while it is held. This never blocks."""
        if time.time() > self._expires_at - _MARGIN_S:
            return "its lease could not be extended in time"
        return "it was taken away" if self._is_taken else ""

    def release(self, failure: str) -> bool:
        """Release the claim, and return true if the hub has answered.

        Without an answer, the hub ends the claim later, and records its task as failed.

        ``failure`` says why the task is unfinished, or is '' after success. An unfinished task keeps its checkpoint
        (its saved progress). Spec: INV-CR-3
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
                    # On a retry, our own earlier request may have released the claim, although no answer came.
                    if not is_retry:
                        self._is_taken = True
                    return True
            else:
                self._expires_at = math.inf
                return True
            # Retry only for a `run` that has succeeded, because the hub would otherwise record it as failed.
            is_finished_run = "process" in self._task and not failure
            if not is_finished_run or time.monotonic() > give_up_at:
                return False
            is_retry = True
            time.sleep(_RETRY_S)

    def _poll(self) -> None:
        while not self._is_taken and not self._released.wait(_POLL_S):
            # If the hub cannot be reached, the claim is still ours until its lease expires.
            with suppress(SynapseError):
                if not self._is_listed() or time.time() > self._extend_at:
                    self._extend()

    def _is_listed(self) -> bool:
        """Return true if this machine's hub lists the claim. If so, update the namespace and expiry from the list.

        This query writes nothing, and does not contact the team's owner. So only `_extend` can prove that the claim is
        lost.
        """
        asked_at = time.time()
        agent, task = map(texts.percent_encoded, (self._task["agent"], self._task["task_id"]))
        answer = hub_client.ask_running(self._caller.hub, f"/v2/claims?agent={agent}&task_id={task}")
        if answer is None:
            # A stopped hub cannot take a local claim away, so there is no need to start it.
            return not self._is_remote
        listing = answer.document
        for claim in listing["claims"]:
            if claim.get("process") == self._task.get("process") and claim["status"] != "revoked":
                self._task["namespace"] = claim["namespace"]  # the repository may have joined a team
                self._note_expiry(claim, listing["now"], asked_at)
                return True
        return False

    def _has_moved(self, namespace: str) -> bool:
        """Return true if the claim is still held, but has moved out of the project ``namespace``."""
        with suppress(SynapseError):
            return self._is_listed() and self._task["namespace"] != namespace
        return False

    def _has_left_team(self, error: SynapseError) -> bool:
        """Return true if ``error`` came because this machine has left the claim's team, or was removed from it.

        Broken settings cause the same refusals, so the reason code alone is not enough.
        """
        if error.reason == "NOT_AUTHORISED":
            with suppress(SynapseError):
                return not self._is_listed()
        # `UNGOVERNED` means that no hub is known as the owner of the namespace.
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
        """Record when the lease expires, and when to extend it.

        The hub's clock may differ from ours. So take the time that was left at ``hub_now``, and count it from our
        ``asked_at``.
        """
        left_s = claim["lease_expires_at"] - hub_now
        self._expires_at = asked_at + left_s
        self._extend_at = min(self._extend_at, asked_at + left_s / _EXTENSIONS_PER_LEASE)
