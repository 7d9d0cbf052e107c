"""Wait until the hub has recorded the changes of agents' finished tool calls in the edit history.

Recording a large change can take longer than the agent's hook waits for it. The next command would then read an
incomplete history.
"""

import os
import time
from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError, HubUnreachable, Refused
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.history.storage import unrecorded_calls
from synapse_git.history.storage.store import Store

# Most calls are recorded within this time, and are not worth a message.
_SILENT_S = 1.0
_POLL_S = 0.05
_RETRY_S = 0.3
_TIMEOUT_S = 600.0


def wait(context: Context, store: Store, root: str) -> bool:
    """Wait until the tool calls that have ended by now are recorded. Print a message if that takes a while.

    Return false if no hub is recording them. Raises: CheckoutError, after ten minutes.
    """
    began_at = time.time()
    has_printed = False
    while (ended_at := unrecorded_calls.pending_since(store)) and ended_at <= began_at:
        if time.time() < ended_at + _SILENT_S:
            time.sleep(_POLL_S)
            continue
        if time.time() > began_at + _TIMEOUT_S:
            raise CheckoutError("the hub is still recording an agent's changes. Try again, or run: synapse-git doctor")
        if not has_printed and not context.json:
            output.message("Waiting until an agent's latest changes are recorded…")
            has_printed = True
        if not ask_to_record(context, root, _TIMEOUT_S):
            return False
        time.sleep(_RETRY_S)
    return True


def ask_to_record(context: Context, root: str, patience_s: float) -> bool:
    """Ask the hub to record the checkout's pending changes, and return true if it is recording that checkout.

    Return false if no hub runs or the request fails.
    """
    target = f"/v2/history?root={texts.percent_encoded(repo_paths.from_bytes(os.fsencode(root)))}"
    with suppress(HubUnreachable, Refused):
        answer = hub_client.ask_running(context.hub, target, patience_s)
        return bool(answer and answer.document["recording"])
    return False
