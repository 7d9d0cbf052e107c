"""The exceptions with which a command can fail, and their exit statuses.

The hub (our background server) may refuse a request, for example because another agent has claimed a file. That is an
expected outcome, so the hub sends it as data: a problem document (RFC 9457) with a reason code. The exceptions here
exist only on the client's side, to carry a failure to the point where the process exits.
"""

from collections.abc import Mapping
from typing import Any

# Maps each reason code to (HTTP status, exit status). An HTTP status of 0 means that the hub never sends this code.
REASONS = {
    "LEASE_LIVE": (409, 1),
    "SCOPE_CONFLICT": (409, 1),
    "STALE_EPOCH": (409, 1),
    "VERSION_MISMATCH": (409, 1),
    "IDEMPOTENCY_CONFLICT": (409, 1),
    "NAME_OWNED": (409, 1),
    "NOT_HELD": (409, 1),
    "WAIT_CYCLE": (409, 1),
    "NOT_OWNER": (403, 1),
    "UNCLAIMED": (403, 1),
    "UNGOVERNED": (403, 1),
    "CONTESTED": (403, 1),
    "NOT_AUTHORISED": (403, 1),
    "EXPIRED": (403, 1),
    "INVALID_SCOPE": (400, 1),
    "INVALID_TASK": (400, 1),
    "INVALID_REQUEST": (400, 1),
    "TOO_LARGE": (413, 1),
    "QUOTA_EXCEEDED": (429, 1),
    "JOURNAL_UNAVAILABLE": (503, 3),
    "OWNER_UNREACHABLE": (503, 3),
    "HUB_UNREACHABLE": (0, 3),
}

EXIT_REFUSED = 1
EXIT_USAGE = 2
EXIT_UNREACHABLE = 3
EXIT_CHECKOUT = 4
EXIT_BUG = 70
EXIT_OUTPUT = 74


class SynapseError(Exception):
    """The base class of our errors.

    Attributes:
        exit_status: the status with which the process exits.
        reason: a key of `REASONS`, or ''.
    """

    exit_status = EXIT_BUG
    reason = ""


class UsageError(SynapseError):
    """The command line is wrong: exit 2."""

    exit_status = EXIT_USAGE

    def __init__(self, text: str, reason: str = "") -> None:
        super().__init__(text)
        self.reason = reason


class CheckoutError(SynapseError):
    """The repository, worktree or path cannot be used: exit 4."""

    exit_status = EXIT_CHECKOUT


class HubUnreachable(SynapseError):
    """No hub answered in time: exit 3. The message tells the user what to do."""

    exit_status = EXIT_UNREACHABLE
    reason = "HUB_UNREACHABLE"


class AnotherHub(HubUnreachable):
    """The hub that granted this repository's claims is not available, and the available hub knows nothing of them."""


class Refused(SynapseError):
    """The hub refused the request. ``problem`` is the hub's problem document, which includes the ``reason`` code."""

    def __init__(self, problem: Mapping[str, Any]) -> None:
        self.problem = dict(problem)
        self.reason = str(problem.get("reason") or "")
        self.exit_status = REASONS.get(self.reason, (0, EXIT_REFUSED))[1]
        super().__init__(str(problem.get("detail") or self.reason))


class InvalidScope(SynapseError):
    """A path cannot be claimed: exit 2. For a path on the command line, the client detects this before the hub does."""

    exit_status = EXIT_USAGE
    reason = "INVALID_SCOPE"
