"""Hubs that are broken on purpose: each fault suite runs against one of them, and must notice.

Each is an edit of the source text in a copy of the tree (`tree.copy`).

A test says when its edit no longer applies. Adapt the edit so that it removes the same rule. If a broken hub passes,
write the test that catches it, or delete the code that nothing needs.
"""

from tests.faults.tree import breakage

HUB = "hub/synapse_hub/writer.py"
MESSAGES = "hub/synapse_hub/core/message_decisions.py"

ANSWERS_FIRST = breakage(
    "answers before the commit",
    (
        HUB,
        "        batch = uuid.uuid4().hex\n",
        "        for ticket, answer in zip(tickets, answers, strict=True):\n"
        "            self._answer(ticket, answer)\n"
        "        batch = uuid.uuid4().hex\n",
    ),
    (
        HUB,
        "        self._publish(candidate, events)\n"
        "        for ticket, answer in zip(tickets, answers, strict=True):\n"
        "            self._answer(ticket, answer)\n",
        "        self._publish(candidate, events)\n",
    ),
)
IGNORES_FAILED_APPENDS = breakage(
    "takes a failed append for a grant",
    (
        HUB,
        "            self._suspect_batch = batch\n            self._refuse(tickets)\n            return\n",
        "            pass\n",
    ),
)
SYNCS_TOO_LITTLE = breakage(
    "synchronous=NORMAL",
    ("hub/synapse_hub/journal/sqlite_store.py", "PRAGMA synchronous=FULL", "PRAGMA synchronous=NORMAL"),
)
READS_ANY_BODY = breakage(
    "a body may be any size",
    (
        "hub/synapse_hub/api/requests.py",
        "if len(body) > constants.MAX_BODY_BYTES:",
        "if len(body) > 99 * constants.MAX_BODY_BYTES:",
    ),
)
LETS_STALE_EPOCHS_ACT = breakage(
    "stale epochs act",
    (
        "hub/synapse_hub/core/claim_changes.py",
        "if command.epoch is not None and command.epoch != held.epoch:",
        "if command.epoch == 0:",
    ),
)
GIVES_LIVE_TASKS_AWAY = breakage(
    "a live task is given away",
    (
        "hub/synapse_hub/core/grant_claim.py",
        "if held and not is_same_holder(held, command.agent, command.process):",
        "if held and not held.holder:",
    ),
)
LOWERS_WATERMARKS = breakage(
    "a watermark may fall",
    ("hub/synapse_hub/core/messages.py", "upto = max(event.seq, mail.watermark(event.agent))", "upto = event.seq"),
    (MESSAGES, "if upto > before else []", "if upto >= 0 else []"),
)
DROPS_LETTERS = breakage(
    "a letter to one who is away is dropped",
    (
        MESSAGES,
        'return Decided([event], {"timestamp"',
        'return Decided([event] if heard or command.to is None else [], {"timestamp"',
    ),
)
